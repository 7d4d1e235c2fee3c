#include "actors/chunk/chunk_scrubber.h"

#include "runtime/metrics.h"
#include "tests/unit/chunk/chunk_fixture.h"

namespace sandstore {
namespace {

constexpr uint64_t kSecondUs = 1'000'000;

class ChunkScrubberTest : public ChunkServiceTest {
 protected:
    static constexpr uint64_t kFast = uint64_t{1} << 40;

    void SetUp() override {
        scrub_bytes_per_s = kFast;
        start();
    }

    // Lets time pass, from timer to timer, with a disk that answers at once.
    void run(uint64_t microseconds) {
        const uint64_t end_us = kit->now_us() + microseconds;
        run_disk();
        while (kit->now_us() < end_us && kit->fire_next_timer()) run_disk();
    }

    // As ChunkService tells it.
    pb::ScrubState state() {
        while (kit->try_take(pb::Envelope::kChunkStats)) {
        }
        kit->deliver(message_of(pb::ClusterView()));
        run_disk();
        return kit->take(pb::Envelope::kChunkStats)->chunk_stats().scrub();
    }

    void run_passes(uint64_t count) {
        const uint64_t wanted = state().passes() + count;
        for (int i = 0; i < 1000 && state().passes() < wanted; i++) run(kSecondUs / 10);
        ASSERT_GE(state().passes(), wanted);
    }

    std::vector<ChunkKey> damaged() {
        std::vector<ChunkKey> keys;
        const pb::ChunkListReply all = list();
        for (const pb::ChunkStatus& chunk : all.chunks()) {
            if (chunk.damaged()) keys.push_back(key_of(chunk.id()));
        }
        return keys;
    }

    // A round of disk reads of the scrub alone, without the answers.
    Message next_read() {
        while (!kit->has(pb::Envelope::kDiskRequest) && kit->fire_next_timer()) {
        }
        return kit->take(pb::Envelope::kDiskRequest);
    }
};

using Keys = std::vector<ChunkKey>;

TEST_F(ChunkScrubberTest, a_pass_reads_every_chunk_from_the_disk_itself_and_accuses_none_that_is_intact) {
    uint64_t bytes = 0;
    for (uint64_t number = 1; number <= 40; number++) {
        const std::string data = sample_bytes(number * 20'011, number);
        store({1, number}, data);
        bytes += data.size();
    }
    disk.bytes_read_from_disk = 0;
    run_passes(1);
    EXPECT_GE(disk.bytes_read_from_disk, bytes);
    EXPECT_EQ(damaged(), Keys{});
    EXPECT_EQ(state().damaged(), 0u);
    EXPECT_GT(state().ended_wall_us(), 0u);
    EXPECT_EQ(kit->metrics().counter("sandstore_scrub_checked_bytes_total", "").value() % bytes, 0u);
}

TEST_F(ChunkScrubberTest, finds_damage_in_small_and_in_long_chunks_and_in_what_describes_them) {
    for (uint64_t number = 1; number <= 5; number++) store({1, number}, sample_bytes(3'000, number));
    store({1, 6}, sample_bytes(ScrubPacer::kPieceBytesMax + 700'000));
    store({1, 7}, sample_bytes(700'000, 2));
    run_passes(1);
    disk.flip_bit(record_of({1, 2}).file, record_of({1, 2}).data() + 2'999);
    disk.flip_bit(record_of({1, 4}).file, record_of({1, 4}).offset + 57);  // Of the table of checksums.
    disk.flip_bit(record_of({1, 6}).file, record_of({1, 6}).data() + ScrubPacer::kPieceBytesMax + 699'999);
    run_passes(2);
    EXPECT_EQ(damaged(), (Keys{{1, 2}, {1, 4}, {1, 6}}));
    EXPECT_EQ(kit->metrics().counter("sandstore_scrub_damaged_total", "").value(), 3u);
}

TEST_F(ChunkScrubberTest, finds_what_has_rotted_on_the_disk_while_the_system_still_knows_the_bytes) {
    store(kKey, sample_bytes(100'000));
    disk.rot(record_of(kKey).file, record_of(kKey).data() + 70'000);
    EXPECT_EQ(get_code(kKey), pb::STATUS_OK);
    run_passes(1);
    EXPECT_EQ(damaged(), Keys{kKey});
    // Nor does the repair take the copy here for intact: it asks another node for the damaged piece.
    pb::ChunkFetch fetch;
    *fetch.mutable_place() = place_of(kKey);
    kit->request(message_of(fetch), repairer_);
    run_disk();
    EXPECT_TRUE(kit->has(pb::Envelope::kChunkGet));
    EXPECT_EQ(damaged(), Keys{kKey});
}

TEST_F(ChunkScrubberTest, nobody_is_accused_for_a_single_look) {
    store(kKey, sample_bytes(100'000));
    run_passes(1);
    const Record record = record_of(kKey);
    for (Message read = next_read();; read = next_read()) {  // The first look at it is blurred.
        const bool is_it = read->disk_request().operations(0).read().from_disk();
        if (is_it) disk.flip_bit(record.file, record.data());
        answer_disk(read);
        if (is_it) break;
    }
    disk.flip_bit(record.file, record.data());
    run_passes(1);
    EXPECT_EQ(damaged(), Keys{});
}

TEST_F(ChunkScrubberTest, one_place_that_cannot_be_read_costs_only_the_chunk_that_stands_there) {
    for (uint64_t number = 1; number <= 3; number++) store({1, number}, sample_bytes(3'000, number));
    run_passes(1);
    const Record record = record_of({1, 2});
    for (int i = 0; i < 200; i++) {
        const Message read = next_read();
        const pb::DiskOperation::Read& operation = read->disk_request().operations(0).read();
        const bool hits = operation.from_disk() && operation.offset() <= record.offset &&
                          operation.offset() + operation.length() > record.offset;
        if (hits) disk.fail_next({.operation = pb::DiskOperation::kRead, .error = EIO});
        answer_disk(read);
    }
    EXPECT_EQ(damaged(), (Keys{{1, 2}}));
}

TEST_F(ChunkScrubberTest, reads_no_faster_than_it_is_told) {
    scrub_bytes_per_s = 100'000;
    start();
    for (uint64_t number = 1; number <= 20; number++) store({1, number}, sample_bytes(100'000, number));
    run(ChunkScrubber::kRestUs);
    disk.bytes_read_from_disk = 0;
    run(10 * kSecondUs);
    EXPECT_GT(disk.bytes_read_from_disk, 500'000u);
    EXPECT_LE(disk.bytes_read_from_disk, 1'000'000u + 2 * ScrubPacer::kPieceBytesMin);
}

TEST_F(ChunkScrubberTest, waits_for_others_only_while_it_is_on_schedule) {
    scrub_bytes_per_s = 1'000'000;
    start();
    for (uint64_t number = 1; number <= 60; number++) store({1, number}, sample_bytes(100'000, number));
    run(ChunkScrubber::kRestUs + kSecondUs / 2);
    pb::ChunkGet get;
    *get.mutable_id() = id_of({1, 1});
    get.set_length(10);
    kit->request(message_of(get), client_);
    kit->take(pb::Envelope::kDiskRequest);  // Somebody reads, and the disk takes its time.
    disk.bytes_read_from_disk = 0;
    run(ScrubPacer::kYieldMaxUs - 2 * ChunkScrubber::kYieldUs);
    EXPECT_EQ(disk.bytes_read_from_disk, 0u);
    run(3 * kSecondUs);
    EXPECT_GT(disk.bytes_read_from_disk, 2'500'000u);
}

TEST_F(ChunkScrubberTest, what_is_removed_or_moved_while_it_is_read_is_not_damaged) {
    vacuum_percent = 1;
    start();
    for (uint64_t number = 1; number <= 60; number++) store({1, number}, sample_bytes(40'000, number));
    run_passes(1);
    // Vacuum gets to work beside the scrub.
    pb::ChunkDelete request;
    for (uint64_t number = 1; number <= 60; number += 2) *request.add_ids() = id_of({1, number});
    kit->request(message_of(request), repairer_);
    run_passes(3);
    EXPECT_GT(kit->metrics().gauge("sandstore_vacuum_moved_bytes", "").value(), 0);
    EXPECT_EQ(damaged(), Keys{});
    EXPECT_EQ(list().chunks_size(), 30);
}

TEST_F(ChunkScrubberTest, a_new_process_goes_on_where_the_one_before_was) {
    scrub_bytes_per_s = 1'000;
    start();
    for (uint64_t number = 1; number <= 20; number++) store({1, number}, sample_bytes(100'000, number));
    run(2 * ChunkScrubber::kSaveEveryUs);
    const uint64_t checked = state().checked_bytes();
    ASSERT_GE(checked, 300'000u);
    start();
    run(ChunkScrubber::kRestUs + kSecondUs);
    EXPECT_GE(state().checked_bytes(), checked / 2);
    EXPECT_EQ(state().total_bytes(), 2'000'000u);
}

TEST_F(ChunkScrubberTest, begins_anew_when_nobody_can_tell_where_it_was) {
    disk.put_file(std::string(ChunkScrubber::kFile), "scrub 1 9 9 9 9 9 9 9 9 9 9 1234\n");
    start();
    store(kKey, sample_bytes(1'000));
    EXPECT_TRUE(kit->logged("restarting the scrub"));
    run_passes(1);
    EXPECT_EQ(damaged(), Keys{});
}

TEST_F(ChunkScrubberTest, without_a_rate_nothing_is_read) {
    scrub_bytes_per_s = 0;
    start();
    store(kKey, sample_bytes(1'000));
    disk.bytes_read_from_disk = 0;
    run(60 * kSecondUs);
    EXPECT_EQ(disk.bytes_read_from_disk, 0u);
}

TEST(ChunkScrubber, a_mark_that_was_changed_is_none) {
    ChunkScrubber::Mark mark;
    mark.at = {uint64_t{7} << 32 | 12, {3, 4}};
    mark.end = {uint64_t{9} << 32, {5, 6}};
    mark.found = 2;
    const std::string text = ChunkScrubber::encode(mark);
    ASSERT_TRUE(ChunkScrubber::decode(text).has_value());
    EXPECT_EQ(ChunkScrubber::decode(text)->end, mark.end);
    for (size_t i = 0; i < text.size(); i++) {
        std::string changed = text;
        changed[i] = changed[i] == '1' ? '2' : '1';
        EXPECT_FALSE(ChunkScrubber::decode(changed).has_value()) << changed;
        EXPECT_FALSE(ChunkScrubber::decode(text.substr(0, i)).has_value()) << i;
    }
}

TEST_F(ChunkScrubberTest, tiny_chunks_count_towards_the_rate_with_a_minimum_size) {
    constexpr uint64_t kPerSecond = ChunkScrubber::kPieceChunks;
    for (uint64_t number = 1; number <= 8 * kPerSecond; number++) store({1, number}, "x");
    scrub_bytes_per_s = kPerSecond * ChunkScrubber::kChunkCostBytes;
    start();
    state();
    run(2 * kSecondUs);
    const uint64_t checked = state().checked_bytes();
    EXPECT_GT(checked, 0u);
    EXPECT_LE(checked, 4 * kPerSecond);
}

}  // namespace
}  // namespace sandstore
