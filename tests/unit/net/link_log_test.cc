// Which connection problems between peers are logged as warnings.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "runtime/text.h"
#include "tests/unit/net/net_kit.h"

namespace sandstore {
namespace {

class LinkLogTest : public testing::Test {
 protected:
    ~LinkLogTest() override { std::filesystem::remove_all(folder_); }

    // Starts node-a, which logs to a file and expects node-b at the address of `peer_`.
    void start(uint64_t start_grace_us, uint64_t restart_grace_us) {
        TransportOptions options = TestNode::short_options();
        options.peer_start_grace_us = start_grace_us;
        options.peer_restart_grace_us = restart_grace_us;
        ASSERT_EQ(peer_->listen(), "");
        node_ = std::make_unique<TestNode>(loop_, options);
        node_->host.log_to = &logger_;
        node_->view({{"node-b", peer_->address()}});
        node_->start("node-a");
    }

    bool logged(std::string_view part) {
        logger_.flush();
        std::ostringstream text;
        text << std::ifstream(folder_ + "/node-a.log").rdbuf();
        return text.str().find(part) != std::string::npos;
    }

    static constexpr uint64_t kHourUs = 3'600'000'000;

    const std::string folder_ = str_cat(testing::TempDir(), "link-log-", getpid());
    Logger logger_{LogOptions{.directory = folder_, .node_id = "node-a", .to_stdout = false}};
    TestLoop loop_;
    std::unique_ptr<TestNode> peer_ = std::make_unique<TestNode>(loop_);
    std::unique_ptr<TestNode> node_;
};

TEST_F(LinkLogTest, peer_that_starts_late_or_shuts_down_causes_no_warning) {
    start(kHourUs, kHourUs);
    ASSERT_TRUE(loop_.until([&] { return logged("waiting for peer"); }));
    peer_->start("node-b");
    ASSERT_TRUE(loop_.until([&] { return logged("connected peer=node-b link=control"); }));
    ASSERT_TRUE(loop_.until([&] { return logged("connected peer=node-b link=bulk"); }));
    peer_.reset();
    ASSERT_TRUE(loop_.until([&] { return logged("Connection refused"); }));
    EXPECT_TRUE(logged("connection lost"));
    EXPECT_FALSE(logged(" warning "));
}

TEST_F(LinkLogTest, peer_that_never_starts_causes_a_warning) {
    start(100'000, kHourUs);
    ASSERT_TRUE(loop_.until([&] { return logged(" warning "); }));
    EXPECT_TRUE(logged("cannot connect peer=node-b"));
}

TEST_F(LinkLogTest, peer_that_does_not_return_causes_a_warning) {
    start(kHourUs, 100'000);
    peer_->start("node-b");
    ASSERT_TRUE(loop_.until([&] { return node_->up("node-b"); }));
    peer_.reset();
    ASSERT_TRUE(loop_.until([&] { return logged(" warning "); }));
    EXPECT_TRUE(logged("cannot connect peer=node-b"));
}

TEST_F(LinkLogTest, wrong_node_at_the_address_causes_a_warning_at_once) {
    start(kHourUs, kHourUs);
    peer_->start("node-c");
    ASSERT_TRUE(loop_.until([&] { return logged(" warning "); }));
    EXPECT_TRUE(logged("check the member list"));
}

}  // namespace
}  // namespace sandstore
