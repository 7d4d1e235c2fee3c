#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <future>

#include "runtime/json/strict_json.h"
#include "services/access/audit_log.h"

namespace sandstore {
namespace {

AuditEvent event(std::string subject = "/a") {
    AuditEvent made;
    made.subject = std::move(subject);
    return made;
}

struct Audit : testing::Test {
    Audit() {
        std::filesystem::create_directory(folder);
        options.file = {path, 1000, 1000};
    }
    ~Audit() override { std::filesystem::remove_all(folder); }
    void write(int count) {
        AuditLog log(options, "key");
        for (int i = 0; i < count; i++) log.write(event());
    }
    const std::string folder = testing::TempDir() + "sandstore-audit-" + to_hex(random_bytes(8));
    const std::string path = folder + "/audit";
    AuditLog::Options options;
};

TEST_F(Audit, the_chain_goes_on_through_rotation_restart_and_a_torn_line) {
    write(30);
    std::ofstream(path, std::ios::app) << "{\"n\":31,\"ti";
    write(30);
    const AuditCheck check = verify_audit_log(path, "key");
    EXPECT_EQ(check.problem, "");
    EXPECT_EQ(check.first, 1u);
    EXPECT_EQ(check.last, 60u);
    EXPECT_NE(verify_audit_log(path, "another key").problem, "");
    ASSERT_TRUE(std::filesystem::remove(path + ".2"));
    EXPECT_NE(verify_audit_log(path, "key").problem.find("lines are missing"), std::string::npos);
}

TEST_F(Audit, no_byte_is_changed_and_no_line_exchanged_unseen) {
    AuditChain one("key"), other("key"), reader("key");
    ASSERT_EQ(reader.follow(one.add("node-1", event())), "");
    other.add("node-2", event());
    EXPECT_NE(reader.follow(other.add("node-1", event())), "");
    const std::string line = one.add("node-1", event(std::string("\"}\n\0\xff,\"hash\":\"", 14)));
    std::string error;
    EXPECT_TRUE(parse_json(line, &error)) << error;
    EXPECT_EQ(line.find('\n'), std::string::npos);
    for (size_t at = 0; at < line.size(); at++) {
        std::string changed = line;
        changed[at] ^= 1;
        EXPECT_NE(reader.follow(changed), "") << at;
    }
    EXPECT_EQ(reader.follow(line), "");
}

TEST_F(Audit, somebody_else_s_file_is_not_cut) {
    std::ofstream(path) << "a diary";
    EXPECT_THROW(write(1), std::runtime_error);
    EXPECT_EQ(std::filesystem::file_size(path), 7u);
}

TEST_F(Audit, a_webhook_that_failed_gets_the_lines_again) {
    std::promise<std::string> taken;
    options.retry_us = 1;
    options.webhook = [&, tries = 0](const std::string& json) mutable {
        if (++tries == 3) taken.set_value(json);
        return tries < 3 ? "away" : "";
    };
    AuditLog log(options, "key");
    log.write(event());
    EXPECT_TRUE(taken.get_future().get().starts_with("[{\"n\":1,"));
    EXPECT_EQ(log.take_news().problem, "away");
}

TEST_F(Audit, a_webhook_that_hangs_holds_nobody_up_and_what_is_lost_is_counted) {
    std::promise<void> back;
    options.waiting_bytes_max = 2000;
    options.file.bytes_max = 0;
    options.webhook = [answered = back.get_future().share()](const std::string&) {
        answered.wait();
        return "";
    };
    {
        AuditLog log(options, "key");
        for (int i = 0; i < 1000; i++) log.write(event());
        EXPECT_GT(log.take_news().lost, 900u);
        back.set_value();
    }
    EXPECT_EQ(verify_audit_log(path, "key").problem, "");
}

TEST(AuditChainKeys, a_chain_continues_across_the_normalization_of_its_key) {
    const std::string first = AuditChain("raw").add("node-1", {});
    AuditChain writer("normalized", {"raw"}), reader("normalized", {"raw"});
    ASSERT_EQ(writer.follow(first), "");
    EXPECT_EQ(reader.follow(first), "");
    EXPECT_EQ(reader.follow(writer.add("node-1", {})), "");
    EXPECT_NE(AuditChain("normalized").follow(first), "");
}

}  // namespace
}  // namespace sandstore
