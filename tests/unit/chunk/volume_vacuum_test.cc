// When compaction runs, and how fast.
#include <cstdint>
#include <optional>
#include <vector>

#include "tests/unit/chunk/volume_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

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
