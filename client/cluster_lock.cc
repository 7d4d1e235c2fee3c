#include "client/cluster_lock.h"

#include <algorithm>
#include <random>
#include <utility>

#include "runtime/check.h"
#include "runtime/event_runtime.h"

namespace sandstore {

namespace {

constexpr uint64_t kPauseUs = 100'000;
constexpr uint64_t kAnswerUs = 3'000'000;  // For one request that keeps the lock.
// Of the minute that the cluster waits. The rest is for clocks that go wrong, and for ending what is done under it.
constexpr uint64_t kTrustedUs = 30'000'000;

// Not the client's: the lease goes on while this process is stopped.
uint64_t now_us() {
    return SystemClock().monotonic_us();
}

uint64_t new_owner() {
    std::random_device device;
    return (uint64_t{device()} << 32 | device()) | 1;
}

bool may_pass(pb::StatusCode code) {
    return code == pb::STATUS_DEADLINE_EXCEEDED || code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_ENOENT ||
           code == pb::STATUS_ESTALE || code == pb::STATUS_ENOLCK;
}

}  // namespace

ClusterLock::ClusterLock(Client& client, std::string name, uint32_t slots)
    : client_(client), name_(std::move(name)), slots_(slots), owner_(new_owner()) {
    SANDSTORE_CHECK(slots >= 1 && slots <= kSlotsMax, "a lock of ", slots, " slots");
}

ClientStatus ClusterLock::take(uint64_t wait_us, const std::function<bool()>& stop) {
    SANDSTORE_CHECK(!held_, name_, " is taken twice");
    const uint64_t until_us = now_us() + wait_us;
    while (true) {
        const ClientStatus status = take_once(until_us, stop);
        // Who waits for long outlives a change of leader, a removed file, and having been forgotten by the cluster.
        const bool goes_on = known_at_us_ != 0 && may_pass(status.code) && now_us() < until_us && !(stop && stop());
        if (!goes_on) return status;
        client_.run_until([] { return false; }, kPauseUs);
    }
}

ClientStatus ClusterLock::take_once(uint64_t until_us, const std::function<bool()>& stop) {
    if (const ClientStatus status = open_file(); !status.ok()) return status;
    if (const ClientStatus status = be_known(); !status.ok()) return status;
    const ClientStatus status = slots_ == 1 ? take_place({}, until_us, stop) : take_any_slot(until_us, stop);
    if (!status.ok()) return status;
    // Somebody may have removed the file meanwhile: those who come now would lock another one. And a client that was
    // away for long waits no more, without having got anything.
    const Result<pb::Attributes> found = client_.stat(name_);
    const Result<bool> there = is_there();
    if (found.ok() && found->inode() == inode_ && there.ok() && *there) return {};
    release();
    if (!found.ok()) return found.status();
    return there.ok() ? ClientStatus(pb::STATUS_ESTALE) : there.status();
}

ClientStatus ClusterLock::open_file() {
    Result<pb::Attributes> file = client_.stat(name_);
    if (file.code() == pb::STATUS_ENOENT) file = client_.create_file(name_);
    if (!file.ok()) return file.status();
    if (file->type() != pb::FILE_TYPE_REGULAR) return ClientStatus(pb::STATUS_EINVAL, "a lock must be a regular file");
    inode_ = file->inode();
    return {};
}

// One after the other: whoever is at the gate looks for a free slot, and the next one waits behind it. Who does not
// wait needs no gate.
ClientStatus ClusterLock::take_any_slot(uint64_t until_us, const std::function<bool()>& stop) {
    const Place gate{0, true};
    const bool waits = now_us() < until_us;
    if (waits) {
        if (const ClientStatus status = take_place(gate, until_us, stop); !status.ok()) return status;
        held_ = false;
    }
    ClientStatus status;
    while (true) {
        status = ClientStatus(pb::STATUS_EAGAIN);
        for (uint32_t slot = 0; slot < slots_ && status.code == pb::STATUS_EAGAIN; ++slot) {
            status = take_place({slot, false}, 0, {});
        }
        if (status.code != pb::STATUS_EAGAIN || now_us() >= until_us || (stop && stop())) break;
        pause();
    }
    if (waits) unlock(gate);
    return status;
}

ClientStatus ClusterLock::take_place(const Place& place, uint64_t until_us, const std::function<bool()>& stop) {
    pb::Mutation mutation;
    *mutation.mutable_lock_file()->mutable_lock() = lock_at(place, pb::LOCK_TYPE_WRITE);
    mutation.mutable_lock_file()->set_wait(until_us > now_us());
    const Result<pb::MutationResult> result = client_.mutate_fully(std::move(mutation));
    if (!result.ok()) return result.status();
    if (result->waiting() != 0) {
        if (const ClientStatus status = await_turn(result->waiting(), until_us, stop); !status.ok()) return status;
    }
    held_ = true;
    held_place_ = place;
    token_ = std::max(result->index(), result->waiting());
    return {};
}

ClientStatus ClusterLock::await_turn(uint64_t number, uint64_t until_us, const std::function<bool()>& stop) {
    while (true) {
        const Result<bool> waiting = is_waiting(number);
        if (waiting.ok() && !*waiting) return {};
        if (now_us() >= until_us || (stop && stop())) {
            pb::Mutation mutation;
            mutation.mutable_lock_file()->set_stop_waiting(number);
            const Result<pb::MutationResult> stopped = client_.mutate_fully(std::move(mutation));
            if (stopped.code() == pb::STATUS_ENOENT) return {};  // It was our turn just now.
            return ClientStatus(pb::STATUS_EAGAIN);
        }
        pause();
    }
}

// What keeps its place in the queue may fail once: it is repeated after the next pause.
void ClusterLock::pause() {
    client_.run_until([] { return false; }, kPauseUs);
    if (now_us() - known_at_us_ >= kKeepEveryUs) static_cast<void>(be_known());
}

Result<bool> ClusterLock::is_waiting(uint64_t number) {
    pb::Query query;
    query.mutable_watch_changes();
    const Result<pb::QueryResult> result = client_.query(std::move(query));
    if (!result.ok()) return result.status();
    const auto& waiting = result->changes().waiting();
    return std::ranges::find(waiting, number) != waiting.end();
}

ClientStatus ClusterLock::be_known() {
    const uint64_t asked_us = now_us();
    pb::Mutation mutation;
    mutation.mutable_keep_files()->set_seen_index(UINT64_MAX);  // It has no files open that could be removed.
    const Result<pb::MutationResult> result = client_.mutate_fully(std::move(mutation), kAnswerUs);
    if (result.ok()) known_at_us_ = asked_us;
    return result.status();
}

// The client library begins a new session when the cluster has forgotten the old one, and the lock with it: that it is
// heard is not enough, the lock has to be there.
bool ClusterLock::keep() {
    if (!held_) return false;
    const uint64_t before_us = known_at_us_;
    const bool heard = be_known().ok();
    const Result<bool> there = is_there();
    if (!heard || !there.ok()) known_at_us_ = before_us;
    held_ = (!there.ok() || *there) && now_us() - known_at_us_ <= kTrustedUs;
    return held_;
}

Result<bool> ClusterLock::is_there() {
    pb::Query query;
    pb::Lock& test = *query.mutable_test_lock()->mutable_lock();
    test = lock_at(held_place_, pb::LOCK_TYPE_WRITE);
    test.set_owner(owner_ + 1);  // Whose way it is in.
    const Result<pb::QueryResult> found = client_.query(std::move(query), kAnswerUs);
    if (found.code() == pb::STATUS_ENOENT || found.code() == pb::STATUS_ESTALE) return false;  // The file is gone.
    if (!found.ok()) return found.status();
    return found->lock().owner() == owner_;
}

void ClusterLock::release() {
    if (std::exchange(held_, false)) unlock(held_place_);
}

pb::Lock ClusterLock::lock_at(const Place& place, pb::LockType type) const {
    pb::Lock lock;
    lock.set_inode(inode_);
    lock.set_owner(owner_);
    lock.set_type(type);
    lock.set_whole_file(place.is_gate);
    if (!place.is_gate) {
        lock.set_begin(place.begin);
        lock.set_end(place.begin + 1);
    }
    return lock;
}

void ClusterLock::unlock(const Place& place) {
    pb::Mutation mutation;
    *mutation.mutable_lock_file()->mutable_lock() = lock_at(place, pb::LOCK_TYPE_NONE);
    // If that fails, whoever waits gets it when the client ends or is not heard of any more.
    static_cast<void>(client_.mutate_fully(std::move(mutation)));
}

}  // namespace sandstore
