// The MountActor's reads, and the sizes that readers see.
#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "tests/unit/mount/mount_fixture.h"

namespace sandstore {
namespace {

class MountReadTest : public MountTest {
 protected:
    uint64_t read(uint64_t handle, uint64_t offset) {
        pb::KernelCall request;
        request.mutable_read()->set_handle(handle);
        request.mutable_read()->set_offset(offset);
        request.mutable_read()->set_length(4);
        request.mutable_read()->set_fills_cache(true);
        return call(request);
    }
    void give(const Message& asked, std::string bytes) {
        kit_.answer(asked, message_of(pb::ClientReadReply(), Payload(std::move(bytes))));
    }
};

TEST_F(MountReadTest, a_read_that_a_truncation_cuts_short_waits_until_the_kernel_has_the_new_size) {
    pb::KernelCall request;
    request.mutable_open()->set_inode(5);
    const uint64_t opened = call(request);
    answer_stat(attributes(5, 100));
    const uint64_t reader = reply(opened).handle();
    pb::KernelCall fstat;
    fstat.mutable_question()->mutable_stat()->mutable_at()->set_inode(5);
    EXPECT_EQ(reply(call(fstat)).attributes().size(), 100U);
    request.mutable_open()->set_truncate(true);
    const uint64_t truncated = call(request);
    answer_stat(attributes(5, 100));
    const uint64_t cut = read(reader, 0);
    give(kit_.take(Body::kClientRead), "");
    EXPECT_FALSE(kit_.has(Body::kKernelReply));
    pb::MutationResult result;
    *result.mutable_attributes() = attributes(5);
    kit_.answer(kit_.take(Body::kMutation), message_of(std::move(result)));
    EXPECT_EQ(code(truncated), pb::STATUS_OK);
    kit_.advance(1'000'000);
    EXPECT_FALSE(kit_.has(Body::kKernelReply));
    kit_.answer(kit_.take(Body::kForgetCached), message_of(pb::KernelReply()));  // The probe finds the size 0.
    EXPECT_EQ(code(cut), pb::STATUS_OK);
}

TEST_F(MountReadTest, a_create_that_meets_a_file_with_readers_does_not_change_its_size) {
    pb::KernelCall lookup;
    lookup.mutable_question()->mutable_stat()->mutable_at()->set_inode(1);
    lookup.mutable_question()->mutable_stat()->mutable_at()->set_path("old");
    const uint64_t found = call(lookup);
    answer_stat(attributes(5, 100));
    EXPECT_EQ(code(found), pb::STATUS_OK);
    pb::KernelCall request;
    request.mutable_open()->set_inode(5);
    request.mutable_open()->set_read(true);
    const uint64_t opened = call(request);
    answer_stat(attributes(5, 100));
    EXPECT_EQ(code(opened), pb::STATUS_OK);
    request.mutable_open()->mutable_create()->mutable_at()->set_inode(1);
    request.mutable_open()->mutable_create()->mutable_at()->set_path("new");
    const auto create_beside = [&](pb::Attributes existing) {
        existing.set_mode(0644);
        const uint64_t created = call(request);
        pb::MutationResult refused;
        refused.mutable_status()->set_code(pb::STATUS_EEXIST);
        kit_.answer(kit_.take(Body::kMutation), message_of(std::move(refused)));
        answer_stat(existing);
        return code(created);
    };
    EXPECT_EQ(create_beside(attributes(5, 200)), pb::STATUS_ESTALE);
    EXPECT_EQ(create_beside(attributes(5, 100)), pb::STATUS_OK);
}

TEST_F(MountReadTest, a_file_that_was_read_to_its_end_earns_read_ahead_for_the_next_one_only) {
    constexpr uint64_t kFileBytes = 4 * ReadAhead::kBlockBytes;
    constexpr uint64_t kReadBytes = 128 << 10;
    // Returns the bytes that the mount requests for reading the beginning of a file.
    const auto fetched_for = [this](uint64_t inode, uint64_t bytes) {
        pb::KernelCall request;
        request.mutable_open()->set_inode(inode);
        const uint64_t opened = call(request);
        answer_stat(attributes(inode, kFileBytes));
        request.mutable_read()->set_handle(reply(opened).handle());
        request.mutable_read()->set_length(kReadBytes);
        for (uint64_t offset = 0; offset < bytes; offset += kReadBytes) {
            request.mutable_read()->set_offset(offset);
            call(request);
        }
        uint64_t fetched = 0;
        while (kit_.has(Body::kClientRead)) fetched += kit_.take(Body::kClientRead)->client_read().length();
        return fetched;
    };
    fetched_for(5, kFileBytes);
    EXPECT_GT(fetched_for(6, 2 * kReadBytes), kFileBytes);
    EXPECT_EQ(fetched_for(7, 2 * kReadBytes), 2 * kReadBytes);
    fetched_for(8, kFileBytes);
    EXPECT_EQ(fetched_for(9, kReadBytes), kReadBytes);
}

TEST_F(MountReadTest, what_was_read_ahead_for_an_earlier_open_is_not_used) {
    const auto read_ahead = [this](uint64_t handle) {
        pb::KernelCall earning;
        earning.mutable_read()->set_handle(handle);
        earning.mutable_read()->set_length(ReadAhead::kBlockBytes / 2);
        const uint64_t first = call(earning);
        give(kit_.take(Body::kClientRead), "1234");
        EXPECT_EQ(code(first), pb::STATUS_OK);
        return read(handle, 4);
    };
    const uint64_t earlier = open(5);
    read_ahead(earlier);
    const Message late = kit_.take(Body::kClientRead);
    close(earlier);
    kit_.drop_effects();
    const uint64_t waiting = read_ahead(open(5));
    give(late, "");
    EXPECT_FALSE(kit_.has(Body::kKernelReply));
    give(kit_.take(Body::kClientRead), "12345678");
    EXPECT_EQ(kit_.take_answer(waiting).payload.to_string(), "5678");
}

}  // namespace
}  // namespace sandstore
