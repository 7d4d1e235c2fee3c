// Who gets in over TLS, who does not, and that what travels arrives.
#include <gtest/gtest.h>

#include <fstream>

#include "net/transport.h"
#include "runtime/message_of.h"
#include "tests/unit/net/net_kit.h"
#include "tests/unit/net/tls_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope::BodyCase;
using Use = Security::Use;

TransportOptions options_with(std::shared_ptr<Security> security) {
    TransportOptions options = TestNode::short_options();
    options.security = std::move(security);
    return options;
}

struct Tls : testing::Test {
    // Two nodes that know each other by these names, whatever their certificates say.
    void connect(TestNode& one, TestNode& two) {
        ASSERT_EQ(one.listen(), "");
        ASSERT_EQ(two.listen(), "");
        one.start("node-1");
        two.start("node-2");
        const std::vector<std::pair<std::string, std::string>> members = {{"node-1", one.address()},
                                                                          {"node-2", two.address()}};
        one.view(members);
        two.view(members);
    }

    // The answer to a client's request, or the sentence why there is none.
    std::string ask(TestNode& server, std::shared_ptr<Security> security) {
        TestNode client(loop, options_with(std::move(security)));
        client.send("@" + server.address(), pb::ACTOR_CHUNKS, message_of(pb::ChunkGet()), 1);
        const size_t asked = server.host.count(Body::kChunkGet);
        EXPECT_TRUE(loop.until(
            [&] { return server.host.count(Body::kChunkGet) > asked || client.host.find_reply(1) != nullptr; }));
        const FakeHost::Reply* failure = client.host.find_reply(1);
        return failure == nullptr ? "asked" : failure->message->request_failed().status().message();
    }

    std::string why_not(const TestNode& node, std::string_view peer) {
        for (const auto& [name, why] : node.host.unreachables) {
            if (name == peer) return why;
        }
        return "";
    }

    TestLoop loop;
    TestAuthority authority;
};

TEST_F(Tls, nodes_connect_and_all_bytes_arrive) {
    TestNode one(loop, options_with(authority.security(authority.node("node-1"))));
    TestNode two(loop, options_with(authority.security(authority.node("node-2"))));
    connect(one, two);
    ASSERT_TRUE(loop.until([&] { return one.up("node-2") && two.up("node-1"); }));
    // Of all sizes around those of records and buffers, and many at once.
    std::vector<std::string> payloads;
    for (const size_t size : {0, 1, 16'359, 16'360, 16'384, 16'385, 100'000, 262'144, 262'145, 3'000'000, 16'000'000}) {
        std::string payload(size, '\0');
        for (size_t i = 0; i < size; i++) payload[i] = static_cast<char>(i * 2'654'435'761u >> 13);
        payloads.push_back(std::move(payload));
    }
    for (size_t i = 0; i < payloads.size(); i++) {
        one.send("node-2", pb::ACTOR_CHUNKS, message_of(pb::ChunkPut(), Payload(std::string(payloads[i]))), i + 1);
        for (int small = 0; small < 100; small++) one.send("node-2", pb::ACTOR_CHUNKS, message_of(pb::ChunkGet()));
    }
    ASSERT_TRUE(loop.until([&] {
        return two.host.count(Body::kChunkPut) == payloads.size() &&
               two.host.count(Body::kChunkGet) == 100 * payloads.size();
    }));
    size_t next = 0;
    for (const Message& message : two.host.delivered) {
        if (!message->has_chunk_put()) continue;
        EXPECT_EQ(message->from_node(), "node-1");
        EXPECT_TRUE(message.payload.to_string() == payloads[next]) << "payload of " << payloads[next].size();
        next++;
    }
}

TEST_F(Tls, nobody_speaks_as_another_node) {
    TestNode one(loop, options_with(authority.security(authority.node("node-1"))));
    TestNode thief(loop, options_with(authority.security(authority.node("node-3"))));
    connect(one, thief);
    const auto refused = [&] { return one.host.counter("sandstore_net_refused_total", "reason", "hello") > 0; };
    ASSERT_TRUE(loop.until(refused)) << "it calls itself node-2";
    // And the other way: what node-1 dials does not prove to be node-2.
    for (int turn = 0; turn < 100; turn++) loop.turn();
    EXPECT_FALSE(one.up("node-2"));
    EXPECT_FALSE(thief.up("node-1"));
}

TEST_F(Tls, a_client_needs_a_certificate_of_the_same_authority) {
    TestNode node(loop, options_with(authority.security(authority.node("node-1"))));
    ASSERT_EQ(node.listen(), "");
    node.start("node-1");
    EXPECT_EQ(ask(node, authority.security(authority.client("alice"))), "asked");
    EXPECT_NE(ask(node, authority.security("")).find("this node requires a client certificate"), std::string::npos);
    EXPECT_NE(ask(node, nullptr).find("this node requires TLS"), std::string::npos);
    TestAuthority other;
    EXPECT_NE(ask(node, other.security(other.client("alice"))).find("cannot verify the peer's certificate"),
              std::string::npos);
    // It believes us, and we do not believe it.
    TlsOptions stranger = other.options(other.client("alice"));
    stranger.ca = authority.ca();
    std::string error;
    EXPECT_NE(ask(node, make_tls(stranger, &error)).find("unknown ca"), std::string::npos);
}

TEST_F(Tls, a_client_s_certificate_cannot_stand_in_for_a_node) {
    TestNode impostor(loop, options_with(authority.security(authority.client("mallory"))));
    ASSERT_EQ(impostor.listen(), "");
    const std::string why = ask(impostor, authority.security(authority.client("alice")));
    EXPECT_NE(why.find("cannot verify the peer's certificate"), std::string::npos) << why;
}

TEST_F(Tls, an_expired_certificate_is_refused_on_both_sides) {
    TestNode expired(loop, options_with(authority.security(authority.node("node-1", 31))));
    ASSERT_EQ(expired.listen(), "");
    expired.start("node-1");
    const std::string why = ask(expired, authority.security(authority.client("alice")));
    EXPECT_NE(why.find("certificate has expired"), std::string::npos) << why;
    TestNode node(loop, options_with(authority.security(authority.node("node-1"))));
    ASSERT_EQ(node.listen(), "");
    node.start("node-1");
    EXPECT_NE(ask(node, authority.security(authority.node("node-2", 31))).find("expired"), std::string::npos);
}

TEST_F(Tls, where_it_is_optional_plain_clients_and_nodes_still_work) {
    TestNode one(loop, options_with(authority.security(authority.node("node-1"), Use::kOptional)));
    TestNode two(loop, options_with(nullptr));
    connect(one, two);
    ASSERT_TRUE(loop.until([&] { return one.up("node-2") && two.up("node-1"); }));
    EXPECT_EQ(ask(one, nullptr), "asked");
    EXPECT_EQ(ask(one, authority.security("")), "asked") << "without a certificate of its own";
    const double plain = one.host.metrics().gauge("sandstore_net_plain_connections", "").value();
    EXPECT_GE(plain, 2) << "control and bulk of node-2";
}

TEST_F(Tls, the_way_from_optional_to_required_has_no_gap) {
    TestNode one(loop, options_with(authority.security(authority.node("node-1"), Use::kOptional)));
    TestNode two(loop, options_with(authority.security(authority.node("node-2"), Use::kRequired)));
    connect(one, two);
    ASSERT_TRUE(loop.until([&] { return one.up("node-2") && two.up("node-1"); }));
    EXPECT_EQ(one.host.metrics().gauge("sandstore_net_plain_connections", "").value(), 0);
}

TEST_F(Tls, a_revoked_certificate_is_refused) {
    const std::string stolen = authority.client("alice");
    const std::string mine = authority.client("alice");
    authority.revoke(authority.client("bob"));
    authority.revoke(stolen);
    TestNode node(loop, options_with(authority.security(authority.node("node-1"))));
    ASSERT_EQ(node.listen(), "");
    node.start("node-1");
    EXPECT_NE(ask(node, authority.security(stolen)).find("revoked"), std::string::npos);
    EXPECT_EQ(ask(node, authority.security(mine)), "asked");
}

TEST_F(Tls, changed_files_are_taken_without_a_restart_and_bad_ones_are_not) {
    const std::string prefix = authority.node("node-1", 20);
    const std::shared_ptr<Security> security = authority.security(prefix);
    const Security::Files before = security->look_at_files();
    EXPECT_FALSE(before.changed);
    EXPECT_EQ(before.problem, "");

    std::ofstream(prefix + ".crt") << "half a certifica";
    const Security::Files broken = security->look_at_files();
    EXPECT_FALSE(broken.changed);
    EXPECT_NE(broken.problem.find(prefix + ".crt"), std::string::npos) << broken.problem;
    EXPECT_EQ(broken.expires_us, before.expires_us);
    TestNode node(loop, options_with(security));
    ASSERT_EQ(node.listen(), "");
    node.start("node-1");
    EXPECT_EQ(ask(node, authority.security(authority.client("alice"))), "asked") << "with the one before";

    const std::string renewed = authority.node("node-1");
    std::ofstream(prefix + ".crt") << std::ifstream(renewed + ".crt").rdbuf();
    std::ofstream(prefix + ".key") << std::ifstream(renewed + ".key").rdbuf();
    const Security::Files after = security->look_at_files();
    EXPECT_TRUE(after.changed);
    EXPECT_EQ(after.problem, "");
    EXPECT_GT(after.expires_us, before.expires_us);
}

TEST_F(Tls, files_that_cannot_be_used_are_named) {
    std::string error;
    TlsOptions options = authority.options(authority.node("node-1"));
    options.ca = "/no/such/file";
    EXPECT_EQ(make_tls(options, &error), nullptr);
    EXPECT_NE(error.find("/no/such/file"), std::string::npos) << error;
    options = authority.options(authority.node("node-1"));
    options.key = authority.node("node-2") + ".key";
    EXPECT_EQ(make_tls(options, &error), nullptr);
    EXPECT_NE(error.find("key values mismatch"), std::string::npos) << error;
}

TEST_F(Tls, garbage_in_the_handshake_ends_the_connection_and_nothing_else) {
    TestNode node(loop, options_with(authority.security(authority.node("node-1"))));
    ASSERT_EQ(node.listen(), "");
    node.start("node-1");
    RawSocket socket(node.transport->port());
    socket.send(std::string("\x16\x03\x01\x02\x00\x01", 6) + std::string(600, 'x'));
    ASSERT_TRUE(loop.until([&] { return socket.closed(); }));
    EXPECT_EQ(ask(node, authority.security(authority.client("alice"))), "asked");
}

}  // namespace
}  // namespace sandstore
