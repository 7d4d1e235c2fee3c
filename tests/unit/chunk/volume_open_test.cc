// A start loads several volumes at once.
#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "tests/unit/chunk/volume_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

class VolumeLoadTest : public VolumeTest {
 protected:
    // Answers all requests that are in flight, the newest first, until none is left. Returns how often it did.
    size_t run_rounds() {
        for (size_t rounds = 0;; rounds++) {
            std::vector<Message> round;
            while (std::optional<Message> asked = kit->try_take(Body::kDiskRequest)) round.push_back(std::move(*asked));
            if (round.empty()) return rounds;
            in_flight_max = std::max(in_flight_max, round.size());
            for (; !round.empty(); round.pop_back()) answer_disk(round.back());
        }
    }

    // Answers all requests but those of which `holds` is true for some operation.
    std::vector<Message> run_all_but(auto holds) {
        std::vector<Message> held;
        while (std::optional<Message> asked = kit->try_take(Body::kDiskRequest)) {
            if (std::ranges::any_of((*asked)->disk_request().operations(), holds)) {
                held.push_back(std::move(*asked));
            } else {
                answer_disk(*asked);
            }
        }
        return held;
    }

    size_t in_flight_max = 0;
};

TEST_F(VolumeLoadTest, a_start_overlaps_the_requests_of_a_few_volumes) {
    constexpr uint64_t kVolumes = 40;
    volume_bytes = 64 << 10;
    start();
    store_some(1, kVolumes, 40'000);
    stop();
    ASSERT_EQ(disk.files_with(".volume"), kVolumes);
    boot();
    disk.syncs = 0;
    EXPECT_LT(run_rounds(), 2 * kVolumes);
    EXPECT_LE(in_flight_max, 6u);
    EXPECT_EQ(disk.syncs, kVolumes);
    expect_chunks(numbers(1, kVolumes), 40'000);
}

TEST_F(VolumeLoadTest, the_newer_record_wins_and_the_older_stays_until_the_newer_is_synced) {
    store_some(1, 10, 100'000);
    stop();
    start();
    const MemoryDisk before = disk.clone();
    ASSERT_EQ(remove({{1, 3}}).code(), pb::STATUS_OK);
    store({1, 3}, sample_bytes(100'000, 33));
    ASSERT_EQ(record_of({1, 3}).file, volume_file(2));
    disk.put_file(volume_index_file(1), before.bytes_of(volume_index_file(1)));
    for (const uint32_t slow : {1, 2}) {
        MemoryDisk saved = disk.clone();
        boot();
        const std::vector<Message> held = run_all_but(
            [&](const pb::DiskOperation& operation) { return operation.sync().file() == volume_index_file(slow); });
        ASSERT_EQ(held.size(), 1u);
        EXPECT_EQ(disk.bytes_of(volume_index_file(1)), before.bytes_of(volume_index_file(1)));
        answer_disk(held[0]);
        run_disk();
        EXPECT_EQ(get({1, 3}, 0, 100'000).payload.to_string(), sample_bytes(100'000, 33));
        EXPECT_NE(disk.bytes_of(volume_index_file(1)), before.bytes_of(volume_index_file(1)));
        disk = std::move(saved);
    }
}

TEST_F(VolumeLoadTest, a_volume_with_many_records_is_read_ahead_only_in_part) {
    constexpr uint64_t kChunks = 40'000;
    volume_bytes = 8 << 20;
    start();
    store({2, 1}, sample_bytes(kChunkBytesMax));
    for (uint64_t number = 1; number <= kChunks; number++) {
        send_put(put_of({1, number}, "x"), "x", client_);
        if (number % 100 != 0) continue;
        run_disk();
        kit->drop_effects();
    }
    stop();
    ASSERT_EQ(disk.files_with(".volume"), 2u);
    boot();
    disk.bytes_read = 0;
    const std::vector<Message> held =
        run_all_but([](const pb::DiskOperation& operation) { return operation.sync().file() == volume_index_file(1); });
    ASSERT_EQ(held.size(), 1u);
    EXPECT_GT(disk.bytes_read, kChunks * kIndexEntryBytes / 4);
    EXPECT_LT(disk.bytes_read, kChunks * kIndexEntryBytes);
    answer_disk(held[0]);
    run_disk();
    EXPECT_EQ(fresh_stats().chunk_count(), kChunks + 1);
}

}  // namespace
}  // namespace sandstore
