// Chunks that come in parts, at the chunk service: written as they come, and a chunk only when all of it is there.
#include <cerrno>

#include "tests/unit/chunk/chunk_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

class ChunkPartsTest : public ChunkServiceTest {
 protected:
    static constexpr uint64_t kLength = 200'000;
    static constexpr uint64_t kPart = 70'000;

    void SetUp() override {
        volume_bytes = 8 * kVolumeBytes;
        start();
        store({1, 1}, "x");  // There is a volume now, where chunks have room.
        disk.requests = disk.syncs = 0;
    }

    static pb::ChunkPut part_of(ChunkKey key, uint64_t length, uint64_t offset) {
        pb::ChunkPut put;
        *put.mutable_place() = place_of(key);
        put.mutable_part()->set_chunk_length(length);
        put.mutable_part()->set_offset(offset);
        return put;
    }
    static pb::ChunkPut end_of(ChunkKey key, const std::string& data) {
        pb::ChunkPut put = put_of(key, data);
        put.mutable_part()->set_chunk_length(data.size());
        put.mutable_part()->set_offset(data.size());
        return put;
    }

    uint64_t send_part(ChunkKey key, const std::string& data, uint64_t offset) {
        return send_put(part_of(key, data.size(), offset), data.substr(offset, kPart), {"node-2", pb::ACTOR_CHUNKS});
    }
    pb::StatusCode take_part(ChunkKey key, const std::string& data, uint64_t offset) {
        const uint64_t id = send_part(key, data, offset);
        run_disk();
        return put_answer(id).status().code();
    }
    void take_parts(ChunkKey key, const std::string& data) {
        for (uint64_t offset = 0; offset < data.size(); offset += kPart) {
            EXPECT_EQ(take_part(key, data, offset), pb::STATUS_OK) << offset;
        }
    }
    pb::StatusCode end(ChunkKey key, const std::string& data) {
        const uint64_t id = send_put(end_of(key, data), "", {"node-2", pb::ACTOR_CHUNKS});
        run_disk();
        return put_answer(id).status().code();
    }
    void expect_stored(ChunkKey key, const std::string& data) {
        EXPECT_EQ(get(key, 0, kChunkBytesMax).payload.to_string(), data);
    }

    const std::string data_ = sample_bytes(kLength);
};

TEST_F(ChunkPartsTest, are_sealed_in_whole_blocks_wherever_they_end) {
    disk.has_key = true;
    start();
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    EXPECT_EQ(disk.bytes_of(record_of(kKey).file).find(data_.substr(kPart, 16)), std::string::npos);
    disk.cut_power(MemoryDisk::Unsynced::kLost);
    start();
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, are_written_as_they_come_and_synced_once) {
    take_parts(kKey, data_);
    EXPECT_EQ(disk.requests, 3u);
    EXPECT_EQ(disk.syncs, 0u);
    EXPECT_EQ(get_code(kKey), pb::STATUS_ENOENT) << "it is no chunk yet";
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    EXPECT_EQ(disk.syncs, 1u);
    expect_stored(kKey, data_);
    disk.cut_power(MemoryDisk::Unsynced::kLost);
    start();
    expect_stored(kKey, data_);
    expect_stored({1, 1}, "x");
}

TEST_F(ChunkPartsTest, need_no_volume_to_begin_with) {
    disk = MemoryDisk();
    start();
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, go_to_the_other_replicas_as_they_come) {
    pb::ChunkPut put = part_of(kKey, kLength, 0);
    put.set_forward(true);
    const uint64_t id = send_put(put, data_.substr(0, kPart), client_);
    for (const char* node : {"node-2", "node-3"}) {
        const Message passed_on = kit->take_to(Body::kChunkPut, node);
        EXPECT_EQ(passed_on->chunk_put().part().chunk_length(), kLength);
        EXPECT_FALSE(passed_on->chunk_put().forward());
        EXPECT_EQ(passed_on.payload.to_string(), data_.substr(0, kPart));
        if (node == std::string("node-2")) kit->answer(passed_on, message_of(peer_ok("node-2")));
    }
    EXPECT_FALSE(kit->has(Body::kChunkPutReply));
    run_disk();
    EXPECT_EQ(put_answer(id).stored_on_size(), 2);
}

TEST_F(ChunkPartsTest, a_chunk_that_lacks_one_is_none) {
    EXPECT_EQ(take_part(kKey, data_, kPart), pb::STATUS_UNAVAILABLE) << "the first one is missing";
    EXPECT_EQ(end(kKey, data_), pb::STATUS_UNAVAILABLE);
    EXPECT_EQ(take_part(kKey, data_, 0), pb::STATUS_OK);
    EXPECT_EQ(take_part(kKey, data_, 2 * kPart), pb::STATUS_UNAVAILABLE);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_UNAVAILABLE);
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, what_came_before_is_not_written_again) {
    take_parts(kKey, data_);
    const uint64_t requests = disk.requests;
    take_parts(kKey, data_);
    EXPECT_EQ(disk.requests, requests);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK) << "the chunk stands there already";
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, the_end_waits_for_what_is_still_being_written) {
    for (uint64_t offset = 0; offset < kLength; offset += kPart) send_part(kKey, data_, offset);
    const uint64_t id = send_put(end_of(kKey, data_), "", {"node-2", pb::ACTOR_CHUNKS});
    std::vector<Message> writes;
    while (auto asked = kit->try_take(Body::kDiskRequest)) writes.push_back(std::move(*asked));
    ASSERT_EQ(writes.size(), 3u);
    answer_disk(writes[2]);
    answer_disk(writes[0]);
    EXPECT_FALSE(kit->has(Body::kDiskRequest)) << "nothing says that it is whole before it is";
    answer_disk(writes[1]);
    run_disk();
    EXPECT_EQ(put_answer(id).status().code(), pb::STATUS_OK);
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, other_bytes_than_the_checksums_say_are_refused) {
    std::string other = data_;
    other[100'000] ^= 1;
    take_parts(kKey, other);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_CORRUPTED);
    EXPECT_EQ(get_code(kKey), pb::STATUS_ENOENT);
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, a_full_disk_costs_the_chunk_and_leaves_nothing) {
    EXPECT_EQ(take_part(kKey, data_, 0), pb::STATUS_OK);
    disk.fail_next({.operation = pb::DiskOperation::kWrite, .error = ENOSPC});
    EXPECT_EQ(take_part(kKey, data_, kPart), pb::STATUS_ENOSPC);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_UNAVAILABLE);
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    expect_stored(kKey, data_);
    make_holes();
    EXPECT_GE(disk.punched_bytes, kLength - 2 * VolumeStore::kPageBytes) << "the room of the first attempt";
}

TEST_F(ChunkPartsTest, what_nobody_goes_on_with_is_given_up) {
    EXPECT_EQ(take_part(kKey, data_, 0), pb::STATUS_OK);
    for (uint64_t passed = 0; passed <= ChunkParts::kIdleUs + 5'000'000; passed += 5'000'000) make_holes();
    EXPECT_GE(disk.punched_bytes, kPart - 2 * VolumeStore::kPageBytes);
    EXPECT_EQ(take_part(kKey, data_, kPart), pb::STATUS_UNAVAILABLE);
}

TEST_F(ChunkPartsTest, several_chunks_that_end_together_share_a_sync) {
    constexpr uint64_t kChunks = 6;
    for (uint64_t number = 1; number <= kChunks; ++number) take_parts({3, number}, sample_bytes(kLength, number));
    std::vector<uint64_t> ends;
    for (uint64_t number = 1; number <= kChunks; ++number) {
        ends.push_back(send_put(end_of({3, number}, sample_bytes(kLength, number)), "", {"node-2", pb::ACTOR_CHUNKS}));
    }
    run_disk();
    EXPECT_LE(disk.syncs, VolumeStore::kBulkWritesMax + 1);
    for (const uint64_t id : ends) EXPECT_EQ(put_answer(id).status().code(), pb::STATUS_OK);
    disk.cut_power(MemoryDisk::Unsynced::kLost);
    start();
    for (uint64_t number = 1; number <= kChunks; ++number) expect_stored({3, number}, sample_bytes(kLength, number));
}

TEST_F(ChunkPartsTest, a_start_in_between_forgets_them_and_nothing_else) {
    take_parts(kKey, data_);
    store({1, 2}, "behind its room");
    for (const MemoryDisk::Unsynced unsynced : {MemoryDisk::Unsynced::kTorn, MemoryDisk::Unsynced::kLost}) {
        disk.cut_power(unsynced);
        start();
        EXPECT_EQ(end(kKey, data_), pb::STATUS_UNAVAILABLE);
        expect_stored({1, 1}, "x");
        expect_stored({1, 2}, "behind its room");
    }
    take_parts(kKey, data_);
    EXPECT_EQ(end(kKey, data_), pb::STATUS_OK);
    expect_stored(kKey, data_);
}

TEST_F(ChunkPartsTest, that_make_no_sense_are_refused) {
    const auto code = [&](const pb::ChunkPut& put, const std::string& bytes) {
        const uint64_t id = send_put(put, bytes, client_);
        return put_answer(id).status().code();
    };
    const std::string part = data_.substr(0, kPart);
    EXPECT_EQ(code(part_of(kKey, kLength, 0), ""), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(code(part_of(kKey, kLength, kLength + 1), part), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(code(part_of(kKey, kLength, kLength - 1), part), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(code(part_of(kKey, kChunkBytesMax + 1, 0), part), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(code(part_of(kKey, 0, 0), ""), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(code(end_of(kKey, data_), part), pb::STATUS_INVALID_ARGUMENT);
    pb::ChunkPut end = end_of(kKey, data_);
    end.mutable_checksums()->add_block_crc32c(1);
    EXPECT_EQ(code(end, ""), pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(take_part(kKey, data_, 0), pb::STATUS_OK);
    EXPECT_EQ(take_part(kKey, data_ + "more", kPart), pb::STATUS_EEXIST);
}

}  // namespace
}  // namespace sandstore
