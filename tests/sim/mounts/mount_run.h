// One simulated cluster with two mounts under kernels that cache. A seed draws a sequence of scenarios, each of which
// checks one guarantee of docs/guides/mount.md, and the faults between and inside them: killed nodes, stalled mounts,
// outages, missed changes and lost leases.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "runtime/random.h"
#include "tests/sim/mounts/sim_kernel.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

class MountRun {
 public:
    using Scenario = void (MountRun::*)();

    explicit MountRun(uint64_t seed, bool async_close = false,
                      uint32_t attempt_timeout_ms = SimOptions().attempt_timeout_ms);

    // Each returns the first violation, or an empty string.
    std::string run(int scenarios, Scenario only = nullptr);
    std::string run_with_handovers(int scenarios);
    std::string run_without_faults(Scenario scenario);
    std::string run_below_the_lease_level(int scenarios, uint32_t level);
    std::string run_overload();  // More dirty files than the client library takes requests.

    // The scenarios. Each throws MountViolation.
    void close_to_open();
    void slow_lookup();
    void slow_open();
    void replaced_while_opening();
    void created_while_opening();
    void shared_record();
    void shared_log();
    void missed_changes();
    void lost_lock();
    void locks_end();
    void refused_write();
    void outage();
    void mapped_page();
    void fragmented_file();
    void recalled_file();
    void silent_holder();
    void paused_lock_holder();
    void paused_log_writer();
    void undisturbed_pause();
    void resized_under_readers();  // This and the next thirteen are in mount_run_others.cc.
    void orphaned_beside_hidden_readers();
    void appended_under_slow_reader();
    void extended_under_slow_reader();
    void grown_under_slow_reader();
    void shortened_beside_change();
    void shortened_beside_slow_writer();
    void shortened_beside_held_write();
    void appended_beside_hidden_reader();
    void busy_reader();  // It needs run_without_faults().
    void growing_under_visitors();
    void stat_beside_outdated_append();
    void grown_beside_appender();  // This and the next four need run_without_faults().
    void grown_beside_slow_appender();
    void grown_beside_overwriter();
    void grown_without_inode_lock();
    void truncated_beside_overwriter();
    void growing_beside_writer();
    void moved_under_writer();
    void evicted_holder();
    void closed_to_the_key();  // This and the next two are in mount_run_access.cc.
    void closed_to_a_local_user();
    void signal_in_a_pause();
    void late_reply();  // This and the rest are in mount_run_leases.cc.
    void late_directory();
    void lapsed_name();
    void cached_names();  // This and the next three need run_without_faults().
    void starved_thread();
    void unused_keys();
    void unrelated_paths();
    void leased_tree();
    void leased_across_terms();
    void revealed_change();
    void unchanged_tree();  // The last three need run_without_faults().
    void silent_reader();
    void changing_directory();

 private:
    using File = SimKernel::File;

    void change_tree(SimKernel& kernel, const std::string& path);
    void disturb();
    void write_beside_truncation(const std::string& path, const File& file, uint64_t offset, uint64_t delay_us);
    void grow_under_slow_reader(unsigned flags, const std::function<void(const std::string&, const File&)>& grow);
    void append_without_mount(const std::string& path, const std::string& text);
    bool reader_finds_append(unsigned flags, size_t appended_bytes);
    std::string new_directory();
    void pass_some_time();
    void cut_off(const SimKernel& kernel, bool requests_too);
    std::string new_name();
    std::string random_text();
    static void put(SimKernel& kernel, const std::string& path, const std::string& content);
    void expect_at_open(SimKernel& kernel, const std::string& path);
    std::string stored(const std::string& path);
    void mutate(pb::Mutation mutation, const std::string& what);  // Without a mount.
    void set_quota(const std::string& directory, uint64_t bytes);
    void set_access(const std::string& path, uint32_t mode, uint32_t uid);
    void close_during_fault(const std::string& path);
    std::string new_leased_tree();
    void expect_tree(SimKernel& kernel, const std::string& top);
    void change_leased_tree(const std::string& top, bool is_linked);
    void change_object(const std::string& top, const std::string& key, bool removes);
    void write_by_path(const std::string& path, const std::string& content);
    uint64_t time_to_write(const std::string& path);

    const bool async_close_;
    bool disturbs_ = true;
    RandomStream random_;
    std::unique_ptr<SimKernel> one_;  // The two change places between scenarios.
    std::unique_ptr<SimKernel> two_;
    SimCluster cluster_;
    std::map<std::string, std::string> files_;  // What close_to_open() has written, by path.
    uint64_t names_ = 0;
};

}  // namespace sandstore
