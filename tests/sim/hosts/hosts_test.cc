// From three hosts and six drives, the cluster keeps serving and loses no acknowledged write when any two drives or any
// one host fail, and then heals onto the remaining drives.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include "runtime/planted.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "services/status/host_checks.h"
#include "services/status/maintenance.h"
#include "tests/sim/hosts/host_site.h"

namespace sandstore {
namespace {

constexpr uint64_t kSiteSecondUs = HostSite::kSecondUs;

// The default delays of ten minutes and four hours, with seconds for minutes.
constexpr uint64_t kDriveDelayUs = 10 * kSiteSecondUs;
constexpr uint64_t kHostDelayUs = 240 * kSiteSecondUs;

SimOptions site_options(uint64_t drive_delay_us, uint64_t host_delay_us) {
    SimOptions options;
    options.voters = 5;
    options.repair_delay_us = drive_delay_us;
    options.host_repair_delay_us = host_delay_us;
    options.rebalance_after_us = drive_delay_us;
    return options;
}

std::string failure_of(const std::function<void()>& story) {
    try {
        story();
    } catch (const std::exception& failure) {
        return failure.what();
    }
    return "";
}

std::string failure_with_bug(const char* bug, const std::function<void()>& story) {
    planted_fault = bug;
    std::string failure = failure_of(story);
    planted_fault.clear();
    return failure;
}

void fill_site(HostSite& site, int files) {
    site.make_table();
    for (int i = 0; i < files; ++i) site.write_file(i % 3 == 2 ? HostSite::kSmallBytes : HostSite::kLargeBytes);
}

uint64_t copied_to(const HostSite& site, const Drives& drives) {
    uint64_t bytes = 0;
    for (const auto& [node, copied] : site.copied_bytes()) bytes += drives.contains(node) ? copied : 0;
    return bytes;
}

// --- Drawn layouts and faults ----------------------------------------------------------------------------------------

class HostsRun {
 public:
    explicit HostsRun(uint64_t seed)
        : random_(seed, 1), site_(draw_drives(), {"h1", "h9", "h9"}, seed, draw_options()) {}

    void run() {
        site_.await_margin(2, 1);
        for (int round = 0; round < kRounds; ++round) {
            if (round < 2) site_.make_table();
            for (int i = 0; i < 3; ++i) write_and_check();
            // The fault comes in the instant after an acknowledgement, while one drive lags.
            SimDisk& slow = site_.cluster().disk(any_of(site_.running()));
            slow.set_delays({.operation_us = 20, .sync_us = 40'000});
            write_something();
            slow.set_delays({.operation_us = 20, .sync_us = 150, .jitter_us = 200});
            inject();
            site_.await_margin(2, 1);
            site_.require_promise(site_.view_disks(), true);
            site_.read_everything();
        }
    }

 private:
    static constexpr int kRounds = 4;
    static constexpr uint64_t kShortDriveDelayUs = 3 * kSiteSecondUs;
    static constexpr uint64_t kShortHostDelayUs = 8 * kSiteSecondUs;

    std::vector<int> draw_drives() {
        std::vector<int> drives(3 + random_.below(3));
        for (int& count : drives) count = 2 + static_cast<int>(random_.below(drives.size() == 5 ? 2 : 3));
        return drives;
    }

    SimOptions draw_options() {
        SimOptions options = site_options(kShortDriveDelayUs, kShortHostDelayUs);
        options.voters = random_.below(2) == 0 ? 3 : 5;
        options.snapshot_log_bytes = random_.below(2) == 0 ? 5'000 : 0;
        return options;
    }

    template <typename Items>
    typename Items::value_type any_of(const Items& items) {
        return *std::next(items.begin(), static_cast<ptrdiff_t>(random_.below(items.size())));
    }

    void write_something() {
        const uint64_t kind = random_.below(4);
        if (kind == 0) return site_.write_rows();
        site_.write_file(kind == 1 ? HostSite::kSmallBytes : HostSite::kLargeBytes, kind == 2);
    }

    void write_and_check() {
        write_something();
        site_.require_promise(site_.view_disks(), true);
    }

    void inject() {
        const uint64_t kind = random_.below(7);
        Drives drives = any_of(site_.hosts()).second;
        if (kind % 2 == 0) drives = {any_of(site_.running()), any_of(site_.running())};
        if (kind < 2) return outage(drives, true);
        if (kind < 4) return outage(drives, false);
        if (kind == 4) return stop_host_beside_lost_drive();
        const std::vector<std::string>& ids = site_.cluster().ids();
        site_.start(kind == 5 ? Drives{ids[ids.size() - 3]} : Drives{ids[ids.size() - 2], ids.back()});
        watch(2 * kSiteSecondUs);
    }

    void outage(const Drives& drives, bool destroys) {
        destroys ? site_.destroy(drives) : site_.cut_power(drives);
        serve();
        if (random_.below(2) == 0) {
            watch(kShortHostDelayUs + 2 * kSiteSecondUs);
            if (can_heal()) {
                site_.await_margin(2, 1);
                site_.require_promise(site_.view_disks(), true);
            }
            serve();
        }
        for (const std::string& drive : drives) {
            site_.start({drive});
            site_.run_for(random_.below(kSiteSecondUs));
        }
        watch(2 * kSiteSecondUs);
    }

    // Whether the running drives can hold the cluster's scheme, 4+2 or 6+2, with at most two fragments on each host.
    bool can_heal() {
        const Drives running = site_.running();
        size_t fragments = 0;
        for (const auto& [host, drives] : site_.hosts()) {
            const auto up =
                std::ranges::count_if(drives, [&running](const auto& one) { return running.contains(one); });
            fragments += std::min<size_t>(static_cast<size_t>(up), 2);
        }
        return fragments >= (site_.hosts().size() >= 5 ? 8U : 6U);
    }

    // The operator trusts the maintenance check.
    void stop_host_beside_lost_drive() {
        const Drives lost = {any_of(site_.running())};
        site_.destroy(lost);
        watch(random_.below(2 * kShortDriveDelayUs) + kSiteSecondUs);
        const auto [host, drives] = any_of(site_.hosts());
        if (host_may_be_stopped(site_.status(), host).yes) {
            site_.cut_power(drives);
            site_.read_everything();
            site_.write_rows();
            site_.start(drives);
        }
        site_.start(lost);
        watch(2 * kSiteSecondUs);
    }

    // What is written during an outage keeps its parity, in at most twice its size.
    void serve() {
        site_.read_everything();
        site_.write_rows();
        for (const uint64_t bytes : {HostSite::kSmallBytes, HostSite::kLargeBytes}) {
            site_.write_file(bytes);
            const DiskView written = site_.view_disks(true);
            site_.require_promise(written, false);
            require(bytes == HostSite::kSmallBytes || written.stored_bytes <= 2 * bytes + bytes / 100,
                    str_cat(bytes, " bytes take ", written.stored_bytes, " during an outage"));
        }
    }

    void watch(uint64_t duration_us) {
        for (uint64_t done_us = 0; done_us < duration_us; done_us += kSiteSecondUs / 2) {
            site_.run_for(kSiteSecondUs / 2);
            site_.require_true_signals();
        }
    }

    RandomStream random_;
    HostSite site_;
};

uint64_t hosts_setting(const char* name, uint64_t usual) {
    const char* given = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): the test has one thread.
    return given == nullptr ? usual : std::stoull(given);
}

TEST(SimHosts, keeps_the_promise_and_gives_true_signals) {
    const uint64_t first = hosts_setting("SANDSTORE_TEST_HOSTS_FIRST_SEED", 1);
    for (uint64_t seed = first; seed < first + hosts_setting("SANDSTORE_TEST_HOSTS_SEEDS", 4); ++seed) {
        EXPECT_EQ(failure_of([seed] { HostsRun(seed).run(); }), "") << "seed " << seed;
    }
}

TEST(SimHosts, four_hosts_of_four_drives_serve_without_any_pair_or_host) {
    const auto story = [] {
        HostSite site({4, 4, 4, 4}, {}, 1, site_options(kHostDelayUs, kHostDelayUs));
        site.await_margin(2, 1);
        fill_site(site, 3);
        const DiskView disks = site.view_disks();
        site.require_promise(disks, true);
        constexpr uint64_t kUserBytes = 2 * HostSite::kLargeBytes + 2 * HostSite::kSmallBytes;  // One is replicated.
        require(disks.stored_bytes <= kUserBytes * 3 / 2, str_cat("the data takes ", disks.stored_bytes, " bytes"));
        std::vector<Drives> faults;
        for (const auto& [host, drives] : site.hosts()) faults.push_back(drives);
        const Drives drives = site.running();
        const uint64_t step = hosts_setting("SANDSTORE_TEST_HOSTS_PAIR_STEP", 15);
        uint64_t pairs = 0;
        for (const std::string& one : drives) {
            for (const std::string& other : drives) {
                if (one < other && pairs++ % step == 0) faults.push_back({one, other});
            }
        }
        for (const Drives& failed : faults) {
            site.cut_power(failed);
            site.write_rows();
            site.write_file(HostSite::kSmallBytes);
            site.read_everything();
            site.start(failed);
            site.await_margin(2, 1);
        }
    };
    EXPECT_EQ(failure_of(story), "");
}

// --- The maintenance check -------------------------------------------------------------------------------------------

// With one drive down, each node of another host may stop, but not all of them together.
void check_hosts_beside_a_lost_drive(bool with_files) {
    HostSite site({2, 2, 2}, {}, 1, site_options(kHostDelayUs, kHostDelayUs));
    site.await_margin(2, 1);
    for (int i = 0; i < 6; ++i) with_files ? site.write_file(HostSite::kLargeBytes) : site.make_table();
    site.await_margin(2, 1);
    for (const std::string& drive : site.running()) {
        site.cut_power({drive});
        site.await("a new count", [](const pb::ClusterStatus& status) {
            const std::optional<pb::FailureMargin> margin = failure_margin(status);
            return margin && margin->drives() == 1 && margin->hosts() == 0;
        });
        site.require_true_signals();
        site.start({drive});
        site.await_margin(2, 1);
    }
}

TEST(SimHosts, no_host_may_stop_whose_stop_costs_data) {
    EXPECT_EQ(failure_of([] { check_hosts_beside_a_lost_drive(true); }), "");
    EXPECT_EQ(failure_of([] { check_hosts_beside_a_lost_drive(false); }), "");
    EXPECT_TRUE(failure_with_bug("host-stop-ignores-chunks", [] {
                    check_hosts_beside_a_lost_drive(true);
                }).starts_with("false signal: the host may be stopped"));
    EXPECT_TRUE(failure_with_bug("host-stop-ignores-ranges", [] {
                    check_hosts_beside_a_lost_drive(false);
                }).starts_with("false signal: the host may be stopped"));
}

// --- Reboots ---------------------------------------------------------------------------------------------------------

void reboot_for_an_hour() {
    HostSite site({3, 3, 3}, {}, 2, site_options(kDriveDelayUs, kHostDelayUs));
    site.set_coding(4, 2);
    site.await_margin(2, 1);
    fill_site(site, 9);
    site.await_margin(2, 1);
    const uint64_t before = copied_to(site, site.running());
    const std::string leader = site.cluster().leader();
    const auto leads = [&leader](const auto& host) { return host.second.contains(leader); };
    const Drives drives = std::ranges::find_if(site.hosts(), leads)->second;
    site.cut_power(drives);
    site.run_for(60 * kSiteSecondUs);
    for (const std::string& drive : drives) {  // A boot is slow too.
        site.start({drive});
        site.run_for(kDriveDelayUs / 3);
    }
    site.await_margin(2, 1);
    require(copied_to(site, site.running()) == before, "a reboot has started a rebuild");
}

TEST(SimHosts, a_silent_host_starts_no_rebuild) {
    EXPECT_EQ(failure_of(reboot_for_an_hour), "");
    EXPECT_EQ(failure_with_bug("silent-host-rebuilt-at-once", reboot_for_an_hour), "a reboot has started a rebuild");
}

TEST(SimHosts, a_drive_that_does_not_return_with_its_host_is_rebuilt) {
    const auto story = [] {
        HostSite site({3, 3, 3}, {}, 3, site_options(kDriveDelayUs, kHostDelayUs));
        site.await_margin(2, 1);
        fill_site(site, 9);
        Drives drives = site.hosts().at("h2");
        site.cut_power(drives);
        site.run_for(2 * kDriveDelayUs);
        drives.erase(drives.begin());
        site.start(drives);
        const uint64_t returned_us = site.cluster().runtime().now_us();
        site.await_margin(2, 1);
        require(site.cluster().runtime().now_us() - returned_us < kHostDelayUs / 2, "it has waited for the host");
        site.require_promise(site.view_disks(), true);
    };
    EXPECT_EQ(failure_of(story), "");
}

void return_after_a_rebuild(uint32_t data) {
    constexpr uint64_t kHostWaitUs = 2 * kDriveDelayUs;
    HostSite site({3, 3, 3, 3}, {}, data, site_options(kDriveDelayUs, kHostWaitUs));
    site.set_coding(data, 2);
    site.await_margin(2, 1);
    site.make_table();
    for (int i = 0; i < 16; ++i) site.write_file(HostSite::kLargeBytes, false);  // Too short for an upload with 6+2.
    site.run_for(3 * kDriveDelayUs);
    site.await_margin(2, 1);
    const Drives drives = site.hosts().at("h4");
    const uint64_t held = site.bytes_on(drives);
    const uint64_t before = copied_to(site, drives);
    site.cut_power(drives);
    site.run_for(kHostWaitUs);
    site.await_margin(2, 0);
    site.require_promise(site.view_disks(), false);
    for (const std::string& drive : drives) {
        site.start({drive});
        site.run_for(kSiteSecondUs);
    }
    site.await_margin(2, 1);
    site.run_for(3 * kDriveDelayUs);  // A rebalance would start.
    site.require_promise(site.view_disks(), true);
    site.read_everything();
    const uint64_t received = copied_to(site, drives) - before;
    require(received * 20 < held && site.bytes_on(drives) * 20 > held * 19,
            str_cat("the host held ", held, " bytes, has received ", received, " and holds ", site.bytes_on(drives)));
}

TEST(SimHosts, a_host_that_returns_after_its_rebuild_keeps_its_data) {
    EXPECT_EQ(failure_of([] { return_after_a_rebuild(4); }), "");
    EXPECT_EQ(failure_of([] { return_after_a_rebuild(6); }), "");
    EXPECT_TRUE(failure_with_bug("silent-host-loses-its-places", [] {
                    return_after_a_rebuild(6);
                }).starts_with("the host held"));
}

}  // namespace
}  // namespace sandstore
