// A gateway's lifecycle passes over one bucket. Every gateway makes a short pass itself. A pass that turns out to be
// long continues only under a JobLease, and resumes after an error; the other gateways wait, and take its result from
// the lease's row. The lease only saves work: passes may overlap, so one that cannot reach the row runs without it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "services/cluster/job_lease.h"
#include "services/cluster/lease_watch.h"
#include "services/objects/lifecycle_pass.h"

namespace sandstore::s3 {

class LifecycleRunner {
 public:
    struct Result {
        LifecyclePass pass;
        // When the pass began:
        uint64_t settings_version = 0;
        uint64_t day = 0;
        uint64_t rows_hash = 0;
    };

    // A pass is long once it has listed `long_pass_entries`. Its lease is renewed every `renewal_us`.
    LifecycleRunner(ObjectStore& store, uint64_t long_pass_entries, uint64_t renewal_us)
        : store_(store), long_pass_entries_(long_pass_entries), renewal_us_(renewal_us) {}

    bool has_unfinished_pass() const { return own_.has_value() && is_long(); }
    // Begins or resumes a pass. Returns nothing while another gateway runs it. One call at a time. Throws Error.
    Task<std::optional<Result>> run(BucketPointer bucket, uint32_t level, uint64_t rows_hash);

 private:
    bool is_long() const { return cursor_.pass.listed >= long_pass_entries_; }
    uint64_t today() const;
    Task<bool> may_continue();
    Task<bool> hold_lease();
    std::string encode() const;

    ObjectStore& store_;
    const uint64_t long_pass_entries_;
    const uint64_t renewal_us_;
    std::string key_;               // Of the lease's row.
    std::optional<Result> own_;     // The pass that has begun. Its `pass` is in the cursor until it ends.
    std::optional<Result> others_;  // Another gateway's pass, which makes that one needless.
    LifecycleCursor cursor_;
    uint64_t advanced_day_ = 0;  // When the cursor last moved.
    bool has_failed_ = false;
    bool is_done_ = false;
    std::optional<cluster::JobLease> lease_;
    cluster::LeaseWatch watch_;
    uint64_t renew_at_us_ = 0;
};

}  // namespace sandstore::s3
