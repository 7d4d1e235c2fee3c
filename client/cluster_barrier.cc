#include "client/cluster_barrier.h"

#include <utility>

#include "runtime/check.h"
#include "runtime/event_runtime.h"

namespace sandstore {

namespace {

constexpr uint64_t kBarrierPauseUs = 100'000;

// A change of leader, or a cluster that does not answer for a while.
bool is_transient(pb::StatusCode code) {
    return code == pb::STATUS_DEADLINE_EXCEEDED || code == pb::STATUS_UNAVAILABLE;
}

}  // namespace

ClusterBarrier::ClusterBarrier(Client& client, std::string name, uint32_t parties)
    : client_(client), name_(std::move(name)), parties_(parties) {
    SANDSTORE_CHECK(parties >= 1, "a barrier needs at least one party");
}

ClientStatus ClusterBarrier::wait(uint64_t wait_us, const std::function<bool()>& stop) {
    const SystemClock clock;
    const uint64_t until_us = clock.monotonic_us() + wait_us;
    const Result<pb::Attributes> joined = client_.create_file(name_);
    if (!joined.ok()) return joined.status();
    // Its place among all that have come says in which round it is.
    const Result<pb::ClientWriteReply> come = client_.append(name_, Payload::copy_of("."));
    if (!come.ok()) return come.status();
    const uint64_t round_end = (come->offset() / parties_ + 1) * parties_;
    while (true) {
        const Result<pb::Attributes> file = client_.stat(name_);
        if (!file.ok() && !is_transient(file.code())) return file.status();
        if (file.ok() && file->inode() != joined->inode()) {
            return ClientStatus(pb::STATUS_ESTALE, "the barrier's file was replaced while waiting");
        }
        if (file.ok() && file->size() >= round_end) return {};
        if (clock.monotonic_us() >= until_us || (stop && stop())) return ClientStatus(pb::STATUS_EAGAIN);
        client_.run_until([] { return false; }, kBarrierPauseUs);
    }
}

}  // namespace sandstore
