#include "services/shards/segment_scrubber.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <iterator>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/event_runtime.h"
#include "search/base/error.h"
#include "search/shard/operations.h"
#include "search/shard/replica_files.h"
#include "search/store/commit.h"
#include "services/shards/commit_check.h"

namespace sandstore::search {
namespace {

// A smaller read counts as this large towards the rate, which bounds the seeks and the CPU time of many small indices.
constexpr uint64_t kScrubReadBytesMin = 256 << 10;
constexpr uint64_t kScrubVerifyTimeoutUs = 3'600'000'000;

}  // namespace

SegmentScrubber::SegmentScrubber(event_base* base, Dispatcher& dispatcher, DiskFiles& disk, ScrubRate rate)
    : dispatcher_(dispatcher), disk_(disk), rate_(rate), pool_(base, 1) {}

SegmentScrubber::~SegmentScrubber() {
    {
        const MutexLock lock(mutex_);
        is_stopping_ = true;
    }
    stopped_.notify_all();
    pool_.stop();
}

void SegmentScrubber::set_rate(ScrubRate rate) {
    const MutexLock lock(mutex_);
    rate_ = rate;
    unmeasured_turns_ = 0;
}

ScrubRate SegmentScrubber::rate() {
    const MutexLock lock(mutex_);
    return rate_;
}

void SegmentScrubber::add(uint32_t group) {
    groups_.insert(group);
    unmeasured_turns_ /= 2;  // Soon, if many are added.
    if (is_running_ || rate().bytes_per_s == 0) return;
    is_running_ = true;
    // The other replicas of a starting node open during the pause, and can then be chosen first.
    const auto rest = [this, bytes = rate().bytes_per_s] {
        try {
            resumed_at_ = std::chrono::steady_clock::now();
            pause(bytes);
        } catch (const Error&) {
            // The node is stopping.
        }
    };
    pool_.post(WorkerPool::Lane::kBackground, rest, [this] { scrub_next(); });
}

void SegmentScrubber::scrub_next() {
    is_running_ = !groups_.empty();
    if (!is_running_) return;
    const uint64_t random = random_seed_of_system();
    const auto next = group_ == 0 ? std::next(groups_.begin(), static_cast<ptrdiff_t>(random % groups_.size()))
                                  : groups_.upper_bound(group_);
    group_ = next == groups_.end() ? *groups_.begin() : *next;
    std::vector<uint32_t> to_measure;
    if (rate().automatic && unmeasured_turns_-- == 0) {
        to_measure.assign(groups_.begin(), groups_.end());
        unmeasured_turns_ = groups_.size() - 1;
    }
    const auto work = [this, group = group_, random, to_measure = std::move(to_measure)] {
        if (!to_measure.empty()) measure(to_measure);
        has_found_damage_ = is_damaged(group, random >> 32);
    };
    pool_.post(WorkerPool::Lane::kBackground, work, [this] {
        if (has_found_damage_ && groups_.contains(group_)) ask_to_verify(group_);
        scrub_next();
    });
}

// The reply does not matter: the replica logs what it finds, and the next pass asks again if the damage remains.
void SegmentScrubber::ask_to_verify(uint32_t group) {
    Message call;
    call->mutable_shard_call()->set_group(group);
    call->mutable_shard_call()->set_kind(pb::ShardCall::MAINTAIN);
    call.payload = Payload(ShardRequest{ShardRequest::Kind::kVerify, 0, {}, {}}.encode());
    dispatcher_.ask(pb::ACTOR_SHARDS, std::move(call), kScrubVerifyTimeoutUs, [](const Message&) {});
}

void SegmentScrubber::measure(const std::vector<uint32_t>& groups) {
    DiskFileSystem files(std::bind_front(&DiskFiles::execute, &disk_));
    pass_bytes_ = 0;
    for (const uint32_t group : groups) {
        try {
            for (const FileSystem::Entry& file : files.list(ReplicaFiles(files, group).path())) {
                pass_bytes_ += file.bytes + kScrubReadBytesMin;
            }
        } catch (const std::exception&) {
            continue;  // The replica was removed.
        }
    }
}

bool SegmentScrubber::is_damaged(uint32_t group, uint64_t first_file) {
    DiskFileSystem files(std::bind_front(&SegmentScrubber::read_slowly, this));
    try {
        pause(kScrubReadBytesMin);
        return !check_commit(files, ReplicaFiles(files, group).path(), first_file).damaged.empty();
    } catch (const std::exception&) {
        return false;  // The node is stopping or short of resources, or the replica was removed.
    }
}

pb::DiskReply SegmentScrubber::read_slowly(const pb::DiskRequest& request, const Payload& in, Payload* out) {
    pb::DiskRequest uncached = request;
    for (auto& operation : *uncached.mutable_operations()) {
        // The commit file is read at once, because a flush after the listing would make it look damaged.
        if (!operation.has_read() || operation.read().file().ends_with(kCommitFileName)) continue;
        operation.mutable_read()->set_from_disk(true);
        pause(std::max(operation.read().length(), kScrubReadBytesMin));
    }
    return disk_.execute(uncached, in, out);
}

// Waits as long as `bytes` take at the scrub rate, less what the last read took. Throws when the node stops.
void SegmentScrubber::pause(uint64_t bytes) {
    MutexLock lock(mutex_);
    const uint64_t delay_us = std::max<uint64_t>(bytes * 1'000'000 / rate_.bytes_per_s_for(pass_bytes_), 1'000);
    if (stopped_.wait_until(lock, resumed_at_ + std::chrono::microseconds(delay_us),
                            [this]() REQUIRES(mutex_) { return is_stopping_; }))
        fail(503, kIoFailure, "the node is stopping");
    resumed_at_ = std::chrono::steady_clock::now();
}

}  // namespace sandstore::search
