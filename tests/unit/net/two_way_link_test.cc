// The connections of a large cluster: one control connection for two nodes, and further ones only when needed.
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "net/listener.h"
#include "runtime/disk/disk_files.h"
#include "runtime/message_of.h"
#include "tests/unit/net/net_kit.h"

namespace sandstore {
namespace {

// Nodes a and b, among eight members that do not run.
class TwoWayLinkTest : public testing::Test {
 protected:
    static TransportOptions patient_options(bool is_new_release = true) {
        TransportOptions options = TestNode::short_options();
        options.has_peer_monitor = true;
        options.takes_request_link = is_new_release;
        options.hello_timeout_us = options.connect_timeout_us = 600'000'000;
        return options;
    }

    void SetUp() override {
        sockaddr_in address{};
        address.sin_family = AF_INET;
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        ASSERT_EQ(::bind(unused_.number(), reinterpret_cast<sockaddr*>(&address), sizeof(address)), 0);
        nowhere = str_cat("127.0.0.1:", port_of_socket(unused_.number()));
        ASSERT_EQ(a.listen(), "");
        ASSERT_EQ(b.listen(), "");
    }

    void list_members(TestNode& node, const std::string& address_of_a, const std::string& address_of_b) const {
        std::vector<std::pair<std::string, std::string>> members = {{"a", address_of_a}, {"b", address_of_b}};
        for (int number = 0; number < 8; ++number) members.emplace_back(str_cat("z", number), nowhere);
        node.view(members);
    }

    // The caller's hello waits at b, which has not started, so the two do not dial at once.
    void call_b_before_it_starts(TestNode& caller) {
        caller.start("a");
        ASSERT_TRUE(loop.until([this] { return b.host.counter("sandstore_net_received_messages_total") > 0; }));
        b.start("b");
    }

    void connect() {
        for (TestNode* node : {&a, &b}) list_members(*node, a.address(), b.address());
        call_b_before_it_starts(a);
        ASSERT_TRUE(loop.until([this] { return is_up(a) && is_up(b); }));
    }

    static bool is_up(const TestNode& node) {
        return node.host.count(pb::Envelope::kPeerUp) > node.host.count(pb::Envelope::kPeerDown);
    }

    bool await_inbound(size_t at_a, size_t at_b) {
        return loop.until(
            [&] { return a.transport->inbound_connections() == at_a && b.transport->inbound_connections() == at_b; });
    }

    bool carries(TestNode& from, TestNode& to, const std::string& id, Message message) {
        const pb::Envelope::BodyCase body = message->body_case();
        const size_t before = to.host.count(body);
        from.send(id, body == pb::Envelope::kHeartbeat ? pb::ACTOR_RAFT : pb::ACTOR_CHUNKS, std::move(message), 1);
        return loop.until([&] { return to.host.count(body) > before; });
    }

    static Message large_chunk() { return message_of(pb::ChunkPut(), Payload(std::string(100'000, 'x'))); }

    void make_b_vote() {
        pb::ConfigurationChanged changed;
        changed.mutable_configuration()->add_voters("b");
        b.transport->handle(message_of(std::move(changed)));
    }

    TestLoop loop;
    TestNode a{loop, patient_options()};
    TestNode b{loop, patient_options()};
    std::string nowhere;  // Bound by this test, and refuses connections.

 private:
    FileDescriptor unused_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
};

TEST_F(TwoWayLinkTest, one_handshake_serves_both_directions_and_a_few_small_requests) {
    connect();
    EXPECT_TRUE(carries(a, b, "b", message_of(pb::Heartbeat())));
    EXPECT_TRUE(carries(b, a, "a", message_of(pb::Heartbeat())));
    EXPECT_TRUE(carries(b, a, "a", message_of(pb::ChunkGet())));
    EXPECT_EQ((*a.host.find(pb::Envelope::kChunkGet))->from_node(), "b");
    EXPECT_TRUE(await_inbound(0, 0));
    EXPECT_EQ(b.host.counter("sandstore_net_refused_total", "reason", "starting"), 0U);
}

TEST_F(TwoWayLinkTest, a_large_message_gets_links_of_its_own) {
    connect();
    EXPECT_TRUE(carries(b, a, "a", large_chunk()));
    EXPECT_TRUE(await_inbound(2, 0));
}

TEST_F(TwoWayLinkTest, many_small_requests_get_links_of_their_own) {
    connect();
    constexpr size_t kRequests = 1000;
    for (size_t id = 1; id <= kRequests; ++id) a.send("b", pb::ACTOR_CHUNKS, message_of(pb::ChunkGet()), id);
    EXPECT_TRUE(loop.until([this] { return b.host.count(pb::Envelope::kChunkGet) == kRequests; }));
    EXPECT_TRUE(await_inbound(0, 2));
}

TEST_F(TwoWayLinkTest, neither_end_takes_a_message_that_is_local_to_a_node) {
    connect();
    a.send("b", pb::ACTOR_RAFT, message_of(pb::Drain()), 1);
    b.send("a", pb::ACTOR_RAFT, message_of(pb::Drain()), 1);
    for (TestNode* node : {&a, &b}) {
        EXPECT_TRUE(loop.until([node] { return node->host.count(pb::Envelope::kRequestFailed) == 1; }));
        EXPECT_EQ(node->host.count(pb::Envelope::kDrain), 0U);
    }
}

TEST_F(TwoWayLinkTest, a_node_that_makes_no_offer_is_dialed_back) {
    TestNode earlier(loop, patient_options(false));
    ASSERT_EQ(earlier.listen(), "");
    for (TestNode* node : {&earlier, &b}) list_members(*node, earlier.address(), b.address());
    call_b_before_it_starts(earlier);
    ASSERT_TRUE(loop.until([&] { return is_up(earlier) && is_up(b); }));
    EXPECT_TRUE(carries(b, earlier, "a", message_of(pb::Heartbeat())));
    EXPECT_TRUE(loop.until([&] { return earlier.transport->inbound_connections() == 1; }));
}

TEST_F(TwoWayLinkTest, a_clone_at_another_address_receives_nothing) {
    connect();
    for (const bool lists_itself : {true, false}) {
        TestNode clone(loop, patient_options());
        ASSERT_EQ(clone.listen(), "");
        list_members(clone, lists_itself ? clone.address() : a.address(), b.address());
        clone.start("a", "cluster-a", "clone");
        ASSERT_TRUE(loop.until([&clone] { return is_up(clone); }));
        EXPECT_TRUE(carries(b, a, "a", message_of(pb::Heartbeat())));
        EXPECT_EQ(b.host.count(pb::Envelope::kPeerDown), 0U);
    }
}

TEST_F(TwoWayLinkTest, a_new_process_at_the_address_replaces_a_connection_that_looks_alive) {
    connect();
    const uint16_t port = a.transport->port();
    a.transport->close_listener();
    TestNode next(loop, patient_options());
    ASSERT_EQ(next.listen(port), "");
    list_members(next, next.address(), b.address());
    next.start("a", "cluster-a", "next");
    ASSERT_TRUE(loop.until([&next] { return is_up(next); }));
    // The earlier process calls again, and must not take the link back.
    ASSERT_TRUE(loop.until([this] { return a.host.count(pb::Envelope::kPeerDown) > 0 && is_up(a); }));
    EXPECT_TRUE(carries(b, next, "a", message_of(pb::Heartbeat())));
}

TEST_F(TwoWayLinkTest, a_peer_that_cannot_be_dialed_counts_as_down) {
    connect();
    a.transport->close_listener();
    b.send("a", pb::ACTOR_CHUNKS, large_chunk(), 1);
    ASSERT_TRUE(loop.until([this] { return a.host.count(pb::Envelope::kPeerDown) > 0 && is_up(a); }));
    EXPECT_FALSE(is_up(b));
}

TEST_F(TwoWayLinkTest, a_node_that_gets_a_vote_tests_the_address) {
    connect();
    a.transport->close_listener();
    make_b_vote();
    EXPECT_TRUE(loop.until([this] { return !is_up(b); }));
}

TEST_F(TwoWayLinkTest, both_ends_can_force_a_new_handshake_after_a_key_rotation) {
    connect();
    ASSERT_TRUE(await_inbound(0, 0));
    const uint64_t last = a.transport->last_inbound();
    EXPECT_TRUE(a.transport->close_privileged_inbound(last));
    EXPECT_TRUE(await_inbound(1, 1));
    EXPECT_TRUE(loop.until([this] { return is_up(a) && is_up(b); }));
    EXPECT_FALSE(a.transport->close_privileged_inbound(last));
}

}  // namespace
}  // namespace sandstore
