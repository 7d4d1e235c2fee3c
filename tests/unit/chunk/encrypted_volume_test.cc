// Volumes on a disk that has a key: nothing of a chunk is there in the clear, and all else is as without one.
#include <cerrno>

#include "runtime/metrics.h"
#include "tests/unit/chunk/chunk_fixture.h"

namespace sandstore {
namespace {

class EncryptedVolumeTest : public ChunkServiceTest {
 protected:
    void SetUp() override {
        disk.has_key = true;
        start();
    }

    bool is_on_disk(std::string_view bytes) {
        for (uint32_t number = 1; number < 100; number++) {
            const std::string file = volume_file(number);
            if (disk.has(file) && disk.bytes_of(file).find(bytes) != std::string::npos) return true;
        }
        return false;
    }
    std::string all_of(ChunkKey key) { return get(key, 0, kChunkBytesMax).payload.to_string(); }

    const std::string data_ = sample_bytes(200'000);
};

TEST_F(EncryptedVolumeTest, chunks_of_any_length_are_found_again_with_and_without_the_index) {
    const std::vector<size_t> lengths = {1, 7, 65'535, 65'536, 65'537, 131'072, 200'000};
    for (const size_t length : lengths) store({1, length}, sample_bytes(length, length));
    for (const bool stops : {false, true}) {
        if (stops) stop();
        disk.cut_power(MemoryDisk::Unsynced::kLost);
        start();
        for (const size_t length : lengths) {
            EXPECT_EQ(all_of({1, length}), sample_bytes(length, length));
            EXPECT_EQ(get({1, length}, length - 1, 5).payload.to_string(),
                      sample_bytes(length, length).substr(length - 1));
        }
    }
}

TEST_F(EncryptedVolumeTest, neither_the_data_nor_a_checksum_of_it_is_in_the_clear) {
    store(kKey, data_);
    const std::vector<uint32_t> table = block_checksums(Payload(data_));
    for (const uint32_t crc : {table[0], table[3], table_checksum(table)}) {
        EXPECT_FALSE(is_on_disk({reinterpret_cast<const char*>(&crc), sizeof(crc)}));
    }
    for (size_t at = 0; at < data_.size(); at += 10'000) EXPECT_FALSE(is_on_disk(data_.substr(at, 16)));
}

TEST_F(EncryptedVolumeTest, any_changed_byte_of_a_record_is_found_without_the_key) {
    store(kKey, sample_bytes(300));
    const Record record = record_of(kKey);
    const VolumeHeader volume = decode_volume_header(disk.bytes_of(record.file), 1).header;
    const auto is_whole = [&] {
        const std::string_view bytes = std::string_view(disk.bytes_of(record.file)).substr(record.offset);
        const auto header = decode_record_header(bytes, volume.salt, record.offset);
        return header && is_whole_record(bytes, volume, record.offset, *header);
    };
    for (size_t at = 0; at < record.bytes - record_padding(300, true); at++) {
        ASSERT_TRUE(is_whole());
        disk.flip_bit(record.file, record.offset + at);
        EXPECT_FALSE(is_whole()) << at;
        disk.flip_bit(record.file, record.offset + at);
    }
}

// As a power cut may leave it: a new head, before the blocks of a chunk that was never finished.
TEST_F(EncryptedVolumeTest, blocks_of_another_chunk_are_found_without_the_key) {
    const ChunkKey other{kKey.term, kKey.number + 1};
    store(kKey, sample_bytes(300));
    store(other, sample_bytes(300));
    const Record record = record_of(kKey);
    std::string bytes = disk.bytes_of(record.file);
    const VolumeHeader volume = decode_volume_header(bytes, 1).header;
    const auto header = decode_record_header(bytes.substr(record.offset), volume.salt, record.offset);
    ASSERT_TRUE(header && is_whole_record(bytes.substr(record.offset), volume, record.offset, *header));
    bytes.replace(record.data(), sealed_bytes(300), bytes.substr(record_of(other).data(), sealed_bytes(300)));
    EXPECT_FALSE(is_whole_record(bytes.substr(record.offset), volume, record.offset, *header));
}

TEST_F(EncryptedVolumeTest, blocks_that_changed_places_are_damage) {
    store(kKey, data_);
    const Record record = record_of(kKey);
    std::string bytes = disk.bytes_of(record.file);
    const auto first = bytes.begin() + static_cast<ptrdiff_t>(record.data());
    std::swap_ranges(first, first + sealed_bytes(kChunkBlockBytes), first + sealed_bytes(kChunkBlockBytes));
    disk.put_file(record.file, bytes);
    EXPECT_EQ(get_code(kKey), pb::STATUS_CORRUPTED);
    EXPECT_EQ(get(kKey, 150'000, 10).payload.to_string(), data_.substr(150'000, 10));
}

TEST_F(EncryptedVolumeTest, the_scrub_finds_rot_among_short_chunks_and_in_long_ones) {
    scrub_bytes_per_s = uint64_t{1} << 40;
    start();
    for (uint64_t number = 1; number <= 6; number++)
        store({1, number}, sample_bytes(number <= 4 ? 1'000 : 400'000, number));
    disk.rot(volume_file(1), record_of({1, 2}).data() + 5);
    disk.rot(volume_file(1), record_of({1, 3}).offset + 20);
    disk.rot(volume_file(1), record_of({1, 6}).data() + 399'000);
    for (int i = 0; i < 200 && kit->fire_next_timer(); i++) run_disk();
    std::vector<uint64_t> damaged;
    const pb::ChunkListReply all = list();
    for (const pb::ChunkStatus& chunk : all.chunks()) {
        if (chunk.damaged()) damaged.push_back(chunk.id().number());
    }
    EXPECT_EQ(damaged, (std::vector<uint64_t>{2, 3, 6}));
}

TEST_F(EncryptedVolumeTest, what_was_there_before_the_key_is_rewritten_though_vacuum_is_off) {
    disk.has_key = false;
    start();
    for (uint64_t number = 1; number <= 8; number++) store({1, number}, data_);
    ASSERT_TRUE(is_on_disk(data_.substr(0, 16)));
    disk.has_key = true;
    boot();
    run_disk();
    EXPECT_TRUE(kit->logged("A volume was encrypted"));
    EXPECT_FALSE(is_on_disk(data_.substr(0, 16)));
    disk.cut_power(MemoryDisk::Unsynced::kLost);
    start();
    for (uint64_t number = 1; number <= 8; number++) EXPECT_EQ(all_of({1, number}), data_);
}

TEST_F(EncryptedVolumeTest, on_a_full_disk_one_volume_is_tried_and_all_are_when_there_is_room) {
    disk.has_key = false;
    start();
    for (uint64_t number = 1; number <= 20; number++) store({1, number}, data_);
    stop();
    disk.has_key = true;
    disk.fail_next({.operation = pb::DiskOperation::kWrite, .error = ENOSPC, .file_part = ".volume", .times = 1'000});
    disk.bytes_read = 0;
    start();
    EXPECT_LT(disk.bytes_read, 2 * kVolumeBytes);
    disk.fail_next({});
    make_holes();
    EXPECT_FALSE(is_on_disk(data_.substr(0, 16)));
    for (uint64_t number = 1; number <= 20; number++) EXPECT_EQ(all_of({1, number}), data_);
}

TEST_F(EncryptedVolumeTest, a_chunk_that_is_removed_while_vacuum_reads_it_holds_nothing_up) {
    for (uint64_t number = 1; number <= 6; number++) store({1, number}, data_);
    const auto remove = [&](std::vector<uint64_t> numbers) {
        pb::ChunkDelete request;
        for (const uint64_t number : numbers) *request.add_ids() = id_of({1, number});
        kit->request(message_of(request), repairer_);
    };
    remove({1, 2, 3});
    run_disk();
    vacuum_percent = 30;
    disk.fail_next({.operation = pb::DiskOperation::kPunch, .error = EIO});  // So the three remain garbage.
    start();
    kit->advance(5'000'000);
    Message held = kit->take(pb::Envelope::kDiskRequest);
    while (held->disk_request().operations(0).read().sealed().empty()) {
        answer_disk(held);
        held = kit->take(pb::Envelope::kDiskRequest);
    }
    remove({4});
    run_disk();
    make_holes();
    answer_disk(held);
    run_disk();
    EXPECT_FALSE(disk.has(volume_file(1)));
    EXPECT_EQ(all_of({1, 5}), data_);
}

TEST_F(EncryptedVolumeTest, a_node_without_the_key_stops_and_calls_nothing_damaged) {
    store(kKey, data_);
    disk.has_key = false;
    boot();
    run_disk();
    EXPECT_NE(kit->stopped().value_or("").find("its key is missing"), std::string::npos);
    disk.has_key = true;
    start();
    EXPECT_EQ(all_of(kKey), data_);
}

}  // namespace
}  // namespace sandstore
