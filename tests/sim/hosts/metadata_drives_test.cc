// Three hosts, each with an SSD for metadata and spinning drives for chunks. Time is simulated and CPUs cost nothing,
// so a latency shows only which disks a write waits for.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "actors/raft/raft_options.h"
#include "tests/sim/hosts/host_site.h"

namespace sandstore {
namespace {

constexpr uint64_t kSsdRepairDelayUs = 5 * HostSite::kSecondUs;
constexpr uint64_t kSpinningSyncUs = 10'000;

// The last drive of each host, so that the first voters are mostly spinning drives.
Drives ssds_of_site() {
    return {"node-3", "node-6", "node-9"};
}

SimOptions ssd_site_options(const Drives& ssds) {
    SimOptions options;
    options.voters = 5;
    options.probe_ms = 250;
    options.repair_delay_us = options.rebalance_after_us = kSsdRepairDelayUs;
    options.metadata_drives = ssds;
    for (const std::string& ssd : ssds) options.priorities[ssd] = kElectionPriorityDefault + kMetadataDrivePriority;
    return options;
}

uint64_t median_row_write_us(HostSite& site) {
    std::vector<uint64_t> times_us;
    for (int i = 0; i < 21; ++i) {
        const uint64_t began_us = site.cluster().runtime().now_us();
        site.write_rows();
        times_us.push_back(site.cluster().runtime().now_us() - began_us);
    }
    std::ranges::sort(times_us);
    return times_us[times_us.size() / 2];
}

void await_metadata_on_ssds(HostSite& site) {
    const Drives ssds = ssds_of_site();
    site.await("the SSDs to hold the metadata", [&](const pb::ClusterStatus& status) {
        const auto has_all = [&ssds](const auto& entry) {
            Drives voters;
            for (const Drives& piece : entry.first.pieces) voters.insert(piece.begin(), piece.end());
            return !entry.second.starts_with("group") || std::ranges::includes(voters, ssds);
        };
        return ssds.contains(status.leader_id()) && std::ranges::all_of(site.view_disks().items, has_all);
    });
    site.run_for(30 * HostSite::kSecondUs);  // For the table's leadership to follow.
    site.await_margin(2, 1);
}

void fill_ssd_site(HostSite& site) {
    for (const std::string& drive : site.running()) {
        if (!ssds_of_site().contains(drive))
            site.cluster().disk(drive).set_delays({.operation_us = 20, .sync_us = kSpinningSyncUs});
    }
    site.await_margin(2, 1);
    site.make_table();
    for (int i = 0; i < 4; ++i) site.write_file(i % 2 == 0 ? HostSite::kLargeBytes : HostSite::kSmallBytes);
    await_metadata_on_ssds(site);
}

TEST(SimMetadataDrives, a_small_write_waits_for_no_spinning_drive) {
    HostSite alone({1, 1, 1}, {}, 1, ssd_site_options({}));
    alone.make_table();
    const uint64_t alone_us = median_row_write_us(alone);
    ASSERT_LT(alone_us, kSpinningSyncUs / 4);

    HostSite site({3, 3, 3}, {}, 1, ssd_site_options(ssds_of_site()));
    fill_ssd_site(site);
    const uint64_t beside_us = median_row_write_us(site);
    RecordProperty("alone_us", std::to_string(alone_us));
    RecordProperty("beside_us", std::to_string(beside_us));
    // It waits for the slowest of the three SSDs, whereas three replicas wait for the second.
    EXPECT_LE(beside_us, alone_us * 3 / 2);
}

TEST(SimMetadataDrives, lost_ssds_cost_no_write_and_copy_no_chunk) {
    HostSite site({3, 3, 3}, {}, 2, ssd_site_options(ssds_of_site()));
    fill_ssd_site(site);
    const auto copied = site.copied_bytes();
    for (const Drives& lost : {Drives{site.cluster().leader()}, Drives{"node-3", "node-9"}}) {
        site.write_rows();  // The SSDs alone have acknowledged it.
        site.destroy(lost);
        site.read_everything();
        site.write_rows();
        site.run_for(2 * kSsdRepairDelayUs);
        site.await_margin(2, 1);
        site.require_promise(site.view_disks(), true);
        site.require_true_signals();
        site.start(lost);
        await_metadata_on_ssds(site);
        site.read_everything();
    }
    EXPECT_EQ(site.copied_bytes(), copied);
    EXPECT_EQ(site.bytes_on(ssds_of_site()), 0U);
}

}  // namespace
}  // namespace sandstore
