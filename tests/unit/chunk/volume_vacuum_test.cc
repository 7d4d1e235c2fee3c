// When compaction runs, and how fast.
#include <cstdint>
#include <optional>
#include <vector>

#include "tests/unit/chunk/volume_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

TEST_F(VacuumTest, holes_that_are_being_punched_or_were_refused_are_not_garbage) {
    store_some(1, 30, 100'000);
    std::vector<ChunkKey> keys;
    for (uint64_t number = 1; number <= 30; number += 2) keys.push_back({1, number});
    vacuum_percent = 0;
    start();
    ASSERT_EQ(remove(keys).code(), pb::STATUS_OK);
    vacuum_percent = 30;
    boot();
    while (const std::optional<Message> asked = kit->try_take(Body::kDiskRequest)) {
        if ((*asked)->disk_request().operations(0).has_punch()) {
            kit->fail(*asked, pb::STATUS_RESOURCE_EXHAUSTED, "the queue is full");
        } else {
            answer_disk(*asked);
        }
    }
    EXPECT_LT(fresh_stats().garbage_bytes(), 100'000u);
    make_holes();
    EXPECT_EQ(disk.punches, keys.size());
    EXPECT_LT(fresh_stats().garbage_bytes(), keys.size() * 2 * VolumeStore::kPageBytes);
    EXPECT_TRUE(disk.has(volume_file(1)) && disk.has(volume_file(2))) << "nothing was worth rewriting";
}

TEST_F(VacuumTest, yields_to_writers_only_while_there_is_space) {
    constexpr uint64_t kPieceUs = 100'000;
    settings.set_vacuum_bytes_per_s(64 << 20);
    settings.set_disk_reserve_bytes(10'000'000);
    volume_bytes = 8 << 20;
    const auto pauses_after_a_piece = [&](uint64_t free_bytes) {
        disk = MemoryDisk();
        disk.total_bytes = 1'000'000'000;
        disk.free_bytes = 500'000'000;
        start();
        store_some(1, 180, 50'000);
        disk.free_bytes = free_bytes;
        make_holes();
        make_holes();
        pb::ChunkDelete half;
        for (uint64_t number = 1; number <= 160; number += 2) *half.add_ids() = id_of({1, number});
        kit->request(message_of(half), repairer_);
        while (const std::optional<Message> asked = kit->try_take(Body::kDiskRequest)) {
            const auto& operations = (*asked)->disk_request().operations();
            if (operations.size() > 10 && operations[0].has_read()) kit->advance(kPieceUs);
            answer_disk(*asked);
        }
        const uint64_t bytes_read = disk.bytes_read;
        kit->advance(kPieceUs);
        run_disk();
        return disk.bytes_read == bytes_read;
    };
    EXPECT_TRUE(pauses_after_a_piece(500'000'000));
    EXPECT_FALSE(pauses_after_a_piece(15'000'000));
}

}  // namespace
}  // namespace sandstore
