// The steps of a key rotation, and the file that records them.
#include "services/crypto/key_rotation.h"

#include <gtest/gtest.h>

#include <stdexcept>

#include "services/crypto/certificate_chain.h"
#include "services/crypto/node_certificate.h"

namespace sandstore {
namespace {

class KeyRotationTest : public testing::Test {
 protected:
    static constexpr int64_t kNowS = 1'800'000'000;

    NodeKeys founded(bool may_cross_sign = true) {
        return {KeyRing::parse(std::string(32, 'a') + "\n"),
                make_authority("ca", {kNowS, 100}, &error, may_cross_sign).value()};
    }
    static NewKeys next_for(const NodeKeys& node, char letter, uint64_t attempt) {
        return {attempt, "", std::string(32, letter), make_next_authority(node.authority, attempt, kNowS)};
    }
    // The node before and after each step, each taken twice and from the stored file.
    static std::vector<NodeKeys> rotate(NodeKeys node, const NewKeys& next) {
        std::vector<NodeKeys> states = {node};
        const std::string id = KeyRing::single(next.cluster_key).id();
        for (int last = 0; last < 3; ++last) {
            for (int repeat = 0; repeat < 2; ++repeat) {
                node.distribute(next, kNowS);
                if (last >= 1) node.switch_to(id);
                if (last >= 2) node.retire_all_but(id, 1'000);
                node.ring = KeyRing::parse(node.ring.text());
            }
            states.push_back(node);
        }
        return states;
    }
    static bool accepts_key(const NodeKeys& node, const NodeKeys& caller) {
        const std::string proof = credentials_of(caller.ring.cluster_key().root())->prove("hello");
        return credentials_of(node.ring.cluster_key().root())->form_that_verifies("hello", proof) != nullptr;
    }
    bool accepts_certificate(const NodeKeys& node, const NodeKeys& caller) {
        const Certificate shown = make_node_certificate(caller.authority, "n", {}, {kNowS, 1}, &error).value();
        return verify_certificate(shown.certificate, node.authority.certificate, CertificateUse::kAny, kNowS).empty();
    }

    std::string error;
};

TEST_F(KeyRotationTest, nodes_one_step_apart_accept_each_other_and_the_old_keys_end) {
    for (const bool may_cross_sign : {true, false}) {
        const NodeKeys old = founded(may_cross_sign);
        EXPECT_EQ(can_cross_sign(old.authority, kNowS), may_cross_sign);
        const std::vector<NodeKeys> states = rotate(old, next_for(old, 'b', 1));
        for (size_t i = 1; i < states.size(); ++i) {
            EXPECT_TRUE(accepts_key(states[i], states[i - 1]) && accepts_key(states[i - 1], states[i])) << i;
            EXPECT_TRUE(accepts_certificate(states[i], states[i - 1])) << i;
            EXPECT_TRUE(accepts_certificate(states[i - 1], states[i])) << i;
        }
        EXPECT_FALSE(accepts_key(states.back(), old));
        EXPECT_FALSE(accepts_certificate(states.back(), old));
        EXPECT_TRUE(accepts_certificate(old, states.back())) << "a client that has only the old CA";
    }
}

TEST_F(KeyRotationTest, secrets_and_clients_survive_several_rotations) {
    const NodeKeys old = founded();
    const std::string sealed = old.ring.cluster_key().seal_secret({"id", "secret"}, "ada");
    NodeKeys node = old;
    for (const char letter : {'b', 'c', 'd'}) node = rotate(node, next_for(node, letter, node.ring.attempt + 1)).back();
    const ClusterKey key = node.ring.cluster_key();
    EXPECT_EQ(key.open_secret("id", "ada", sealed), "secret");
    EXPECT_FALSE(old.ring.cluster_key().open_secret("id", "ada", key.seal_secret({"id", "secret"}, "ada")));
    EXPECT_TRUE(accepts_certificate(old, node));
    EXPECT_EQ(key.accepted(999).size(), 4U);
    EXPECT_EQ(key.accepted(1'000).size(), 1U);
}

TEST_F(KeyRotationTest, a_higher_attempt_replaces_only_an_unused_key_and_other_cas_stay) {
    NodeKeys node = founded();
    const std::string other = make_authority("webhooks", {kNowS, 1}, &error).value().certificate;
    node.authority.certificate += other;
    const NewKeys abandoned = next_for(node, 'b', 1), next = next_for(node, 'c', 2);
    node.distribute(abandoned, kNowS);
    const std::string abandoned_id = node.ring.newest_id();
    EXPECT_THROW(node.distribute(next_for(node, 'x', 1), kNowS), std::runtime_error);
    EXPECT_THROW(node.retire_all_but(abandoned_id, 1), std::runtime_error);
    std::vector<NodeKeys> states = rotate(node, next);
    EXPECT_THROW(states[1].switch_to(abandoned_id), std::runtime_error);
    EXPECT_THROW(states[2].distribute(next_for(node, 'x', 3), kNowS), std::runtime_error);
    EXPECT_EQ(states[3].authority.certificate, other + next.ca.certificate);
    EXPECT_EQ(states[3].ring.keys.size(), 2U);
}

TEST(KeyRingFile, format_1_is_read_and_a_damaged_file_is_never_taken_for_a_key) {
    const std::string file =
        "sandstore cluster keys\n"
        R"({"attempt":1,"format":1,"keys":[{"key":"YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWEK","retired_us":5},)"
        R"({"key":"YmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmIK"}],"purpose":"","stage":0})";
    EXPECT_EQ(KeyRing::parse(file).cluster_key().id(), ClusterKey(std::string(32, 'b')).id());
    EXPECT_EQ(KeyRing::parse(file).oldest_id(), ClusterKey(std::string(32, 'a')).id());
    for (size_t size = file.find('{'); size < file.size(); ++size)
        EXPECT_THROW(KeyRing::parse(file.substr(0, size)), std::runtime_error) << size;
    for (const std::string field : {"\"format\":", "\"stage\":"}) {
        std::string changed = file;
        changed[file.find(field) + field.size()] = '2';
        EXPECT_THROW(KeyRing::parse(changed), std::runtime_error) << field;
    }
}

}  // namespace
}  // namespace sandstore
