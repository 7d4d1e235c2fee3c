// The reference cluster in virtual time: 4 hosts with 8 drives of 16 TB. bench/reference reads the lines "figure ...".
//
// Sizes, bandwidths and rates are divided by a common scale, so that each chunk takes as long as a real one. Seeks are
// not scaled. The rebuild of some hundred chunks is then multiplied up to a full drive. CPU time is not simulated,
// and a chunk is read in one piece, where a real one of 4 MB takes four.
#include <gtest/gtest.h>

#include <cerrno>
#include <cstdlib>
#include <iostream>

#include "services/status/maintenance.h"
#include "tests/sim/census/chunk_site.h"

namespace sandstore {
namespace {

constexpr double kReferenceDriveBytes = 16e12;
constexpr uint64_t kReferenceDriveBytesPerS = 200'000'000;
constexpr uint64_t kReferenceSeekUs = 8'000;
constexpr uint32_t kReferenceDrives = 8;
// Of --repair-rate=auto. All nodes get that of the node with the failed drive.
constexpr uint64_t kReferenceRepairBytesPerS = (kReferenceDrives - 1) * (uint64_t{32} << 20);

enum class Event : uint8_t { kFullDriveFails, kHalfFullHostDrains };

double hours_of(Event event, uint64_t object_bytes) {
    constexpr uint64_t kScaledChunkBytes = 4096;
    const auto scaled = [&](uint64_t bytes) { return bytes * kScaledChunkBytes / object_bytes; };
    const char* given = std::getenv("SANDSTORE_TEST_CHUNKS_PER_DRIVE");
    const uint64_t per_drive = given != nullptr ? std::strtoull(given, nullptr, 10) : 300;
    SimOptions options;
    options.chunk_disks = kReferenceDrives;
    options.client_chunk_bytes = kScaledChunkBytes;
    options.repair_bytes_per_s = scaled(kReferenceRepairBytesPerS);
    options.volume_bytes = uint64_t{1} << 30;
    options.mover_interval_ms = 10'000;
    options.repairer_interval_ms = 0;  // Its fetches are charged as 8 MiB at first, which is not scaled.
    ChunkSite site(4, 1, options);
    site.write("", per_drive * 4 * kReferenceDrives / kSimCopies);
    EXPECT_TRUE(site.await_health());
    for (const std::string& node : site.cluster().ids()) {
        for (const auto& disk : site.cluster().chunk_disks(node)) {
            disk->set_drive({kReferenceSeekUs, scaled(kReferenceDriveBytesPerS)});
        }
    }
    uint64_t first_us = 0;
    uint64_t last_us = 0;
    uint64_t copies = 0;
    site.cluster().on_deliver = [&](const std::string&, const Message& message) {
        if (message->to_actor() == pb::ACTOR_CHUNKS && message->from_actor() == pb::ACTOR_MOVER &&
            message->has_chunk_fetch() && first_us == 0) {
            first_us = site.now_us();
        }
        if (message->to_actor() == pb::ACTOR_MOVER && message->has_status_reply() &&
            message->status_reply().status().code() == pb::STATUS_OK) {
            last_us = site.now_us();
            ++copies;
        }
    };
    const bool drains = event == Event::kHalfFullHostDrains;
    if (drains) site.change_members(pb::ChangeMembership::Change::LEAVE, "node-4");
    if (!drains) site.cluster().chunk_disks("node-4")[0]->set_broken(ENODEV);
    EXPECT_TRUE(site.await([&] { return copies > 0; }));
    EXPECT_TRUE(site.await([&] { return !drains || is_drained(site.status(), "node-4").yes; }));
    EXPECT_TRUE(site.await_health());
    EXPECT_EQ(site.walk().short_of_replicas(), 0U);
    EXPECT_GT(copies, per_drive / 2);
    const double seconds_per_chunk = static_cast<double>(last_us - first_us) / 1e6 / static_cast<double>(copies);
    const double bytes = drains ? kReferenceDrives * kReferenceDriveBytes / 2 : kReferenceDriveBytes;
    return bytes / static_cast<double>(object_bytes) * seconds_per_chunk / 3600;
}

TEST(SimReferenceCluster, all_hosts_rebuild_a_full_drive_of_large_objects_in_six_hours) {
    const double hours = hours_of(Event::kFullDriveFails, 4'000'000);
    std::cout << "figure rebuild_hours_4MB " << hours << '\n';
    EXPECT_LE(hours, 6);
}

// Seeks limit this, not the rate. One node alone would need 66 hours.
TEST(SimReferenceCluster, all_hosts_rebuild_a_full_drive_of_small_objects) {
    const double hours = hours_of(Event::kFullDriveFails, 100'000);
    std::cout << "figure rebuild_hours_100kB " << hours << '\n';
    EXPECT_LE(hours, 33);
}

// The three other hosts need 25 hours at their rates alone.
TEST(SimReferenceCluster, a_drain_runs_at_nearly_the_rate_of_all_other_hosts) {
    const double hours = hours_of(Event::kHalfFullHostDrains, 4'000'000);
    std::cout << "figure drain_hours_4MB " << hours << '\n';
    EXPECT_LE(hours, 30);
}

}  // namespace
}  // namespace sandstore
