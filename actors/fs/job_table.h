// The jobs that are under way (pb::Job): work of the whole cluster that outlasts whoever leads it. A part of the
// replicated state: it says what is to be done, and the Mover of the leader does it. At most one of each kind. Copying
// it costs nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>

#include "actors/state/cow_map.h"
#include "actors/state/outcome.h"
#include "messages/chunk.pb.h"

namespace sandstore {

class JobTable {
 public:
    struct Job {
        pb::JobKind kind = pb::JOB_NONE;
        uint64_t began_us = 0;  // By the cluster's clock.
    };
    using Jobs = CowMap<uint64_t, Job>;  // By the entry that began it.

    Outcome start(pb::JobKind kind, uint64_t index, uint64_t clock_us);
    Outcome end(uint64_t id);
    // From a snapshot. False: a job of no known kind, or a second one of its kind.
    bool restore(uint64_t id, const Job& job);

    const Jobs& jobs() const { return jobs_; }
    bool has(pb::JobKind kind) const;
    bool empty() const { return jobs_.empty(); }
    uint64_t hash() const;  // 0 without any.
    void persist(auto& archive) { archive(jobs_); }
    bool discard(size_t* nodes) { return jobs_.discard(nodes); }

 private:
    Jobs jobs_;
};

}  // namespace sandstore
