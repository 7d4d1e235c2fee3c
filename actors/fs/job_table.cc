#include "actors/fs/job_table.h"

#include "actors/state/state_hasher.h"

namespace sandstore {

bool JobTable::has(pb::JobKind kind) const {
    for (auto at = jobs_.begin(); at.valid(); at.next()) {
        if (at.value().kind == kind) return true;
    }
    return false;
}

bool JobTable::restore(uint64_t id, const Job& job) {
    return job.kind != pb::JOB_NONE && pb::JobKind_IsValid(job.kind) && !has(job.kind) && jobs_.insert(id, job);
}

Outcome JobTable::start(pb::JobKind kind, uint64_t index, uint64_t clock_us) {
    if (restore(index, {kind, clock_us})) return {};
    return {pb::STATUS_EEXIST, "a job of this kind is already in progress"};
}

Outcome JobTable::end(uint64_t id) {
    if (jobs_.erase(id)) return {};
    return {pb::STATUS_ENOENT, "the job has already ended"};
}

uint64_t JobTable::hash() const {
    uint64_t sum = 0;
    for (auto at = jobs_.begin(); at.valid(); at.next()) {
        StateHasher hasher(StateHasher::Kind::kJob);
        sum += hasher.add(at.key()).add(static_cast<uint64_t>(at.value().kind)).add(at.value().began_us).value();
    }
    return sum;
}

}  // namespace sandstore
