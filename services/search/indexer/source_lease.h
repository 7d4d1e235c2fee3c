// Holds the lease of one job, and publishes the job's state with each renewal.
//
// The lease is the job's record. Its holder renews it every second. Another node takes it over after it has seen
// no renewal for kExpiryUs on its own clock, and the holder stops writing documents before that.
#pragma once

#include "services/search/sources/source_record.h"

namespace sandstore::search {

class SourceLease {
 public:
    static constexpr uint64_t kExpiryUs = 5'000'000;

    // Starts to take over from `previous`, the record as it was read.
    SourceLease(cluster::Router& router, const std::string& uuid, SourceRecord previous);

    bool is_lost() const { return lease_.is_lost(); }  // Another job has the lease, so this one must end.
    bool is_held() const { return lease_.is_held(); }
    Task<> wait_until_held() { return lease_.wait_until_held(); }
    Task<> save();  // Stores `record` now. Throws cluster::Error, also if the lease is lost.

    SourceRecord record;

 private:
    Task<> keep_renewing(const AsyncClock& clock);

    cluster::JobLease lease_;
    std::optional<Task<>> renewer_;
};

}  // namespace sandstore::search
