// Holds the lease of one job, and publishes the job's state with each renewal.
//
// The lease is the job's record. Its holder rewrites the row every second. Another node takes it over after it has seen
// the same version for kExpiryUs on its own clock, and the holder stops writing documents before that.
#pragma once

#include "services/search/sources/source_record.h"

namespace sandstore::search {

class SourceLease {
 public:
    static constexpr uint64_t kExpiryUs = 5'000'000;

    // Starts to take over from `previous`, the record as it was read.
    SourceLease(s3::Router& router, std::string uuid, SourceRecord previous);

    bool is_lost() const { return is_lost_; }  // Another job has the lease, so this one must end.
    bool is_held() const;
    Task<> save();  // Stores `record` now. Throws s3::Error, also if the lease is lost.

    SourceRecord record;

 private:
    Task<> keep_renewing();

    s3::Router& router_;
    const std::string uuid_;
    uint64_t renewed_us_ = 0;  // When the last write that succeeded was sent.
    bool is_saving_ = false;
    bool is_lost_ = false;
    std::optional<Task<>> renewer_;
};

}  // namespace sandstore::search
