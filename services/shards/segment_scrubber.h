// Reads the segment files of a node's data replicas in the background, one replica after another, so that damage is
// found while another replica is intact. It changes nothing: it asks a suspect replica to verify itself, as fsck does,
// and the replica then starts its rebuild.
//
// It keeps no position on disk. It starts at a random replica and file, so a node that restarts often still covers all.
#pragma once

#include <chrono>
#include <cstdint>
#include <set>
#include <vector>

#include "actors/log/scrub_rate.h"
#include "runtime/thread_mutex.h"
#include "services/shards/disk_file_system.h"
#include "services/shards/worker_pool.h"

namespace sandstore {
class Dispatcher;
}

namespace sandstore::search {

// For the loop's thread. The loop, the dispatcher and the disk must outlive it.
class SegmentScrubber {
 public:
    // With a rate of 0 it does nothing.
    SegmentScrubber(event_base* base, Dispatcher& dispatcher, DiskFiles& disk, ScrubRate rate);
    ~SegmentScrubber();

    void set_rate(ScrubRate rate);  // 0 only if it has always been.
    void add(uint32_t group);
    void remove(uint32_t group) { groups_.erase(group); }

 private:
    ScrubRate rate();
    void scrub_next();
    void ask_to_verify(uint32_t group);
    // These run on the worker.
    void measure(const std::vector<uint32_t>& groups);
    bool is_damaged(uint32_t group, uint64_t first_file);
    pb::DiskReply read_slowly(const pb::DiskRequest& request, const Payload& in, Payload* out);
    void pause(uint64_t bytes);

    Dispatcher& dispatcher_;
    DiskFiles& disk_;
    std::set<uint32_t> groups_;
    uint32_t group_ = 0;  // The latest; 0 before the first.
    bool is_running_ = false;
    bool has_found_damage_ = false;  // The worker's result.
    size_t unmeasured_turns_ = 0;    // Replicas to scrub before the sizes of all are measured again.

    // Only the worker uses these.
    uint64_t pass_bytes_ = 0;                           // Of all replicas, as the rate counts them.
    std::chrono::steady_clock::time_point resumed_at_;  // When the last pause ended.

    ThreadMutex mutex_;
    ThreadCondition stopped_;
    bool is_stopping_ GUARDED_BY(mutex_) = false;
    ScrubRate rate_ GUARDED_BY(mutex_);
    WorkerPool pool_;  // Its own, because the worker sleeps most of the time.
};

}  // namespace sandstore::search
