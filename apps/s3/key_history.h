// What `sandstore s3 rewind` needs to know of a key's versions, and what it does with the key. Nothing here does I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "actors/objects/ancestry.h"
#include "messages/objects.pb.h"

namespace sandstore::s3 {

inline constexpr const char* kNullVersionId = "null";

// An object version or a delete marker, as ListObjectVersions describes it.
struct ListedVersion {
    std::string id;
    bool is_marker = false;
    bool is_latest = false;
    uint64_t time_us = 0;
    bool has_whole_seconds = false;  // The service has cut off the fraction of time_us.
    // The listing has this key's versions and markers in their true order, even if a clock was set back.
    bool is_in_order = false;
    uint64_t size = 0;
    std::string etag;
    pb::PairedVersion paired = {};  // Only in a bucket with two-way replication.
};

// Takes the same memory for any number of versions.
class KeyHistory {
 public:
    KeyHistory(std::string key, uint64_t to_us) : key_(std::move(key)), to_us_(to_us) {}

    // Call it in the listing's order, which has the newest first. Some services list the markers separately.
    void add(const ListedVersion& version);

    const std::string& key() const { return key_; }
    const ListedVersion& latest() const { return latest_; }
    // What was current at the time `to_us`. Nothing: the key has no version of that age.
    const std::optional<ListedVersion>& wanted() const { return wanted_; }
    // These describe the versions that count as later than `to_us`.
    uint64_t oldest_later_us() const { return oldest_later_us_; }
    bool has_later_null() const { return has_later_null_; }
    bool has_later_in_same_second() const { return has_later_in_same_second_; }

 private:
    bool has_beaten_wanted(const ListedVersion& version) const;

    std::string key_;
    uint64_t to_us_;
    ListedVersion latest_;
    std::optional<ListedVersion> wanted_;
    VersionVector replaced_;  // The writes that the versions up to `to_us` follow.
    uint64_t oldest_later_us_ = UINT64_MAX;
    bool has_later_null_ = false;
    bool has_later_in_same_second_ = false;
};

enum class RewindStep {
    kNone,
    kRestore,          // Copy wanted(), unless latest() turns out to be such a copy.
    kDelete,           // Add a delete marker.
    kMayHaveExpired,   // The key seems new, but a lifecycle rule may have removed its earlier versions.
    kWasNotVersioned,  // The key seems new, but a write without versioning may have replaced its earlier version.
};

// Versions that were replaced at or before `expired_until_us` may have expired. 0: none can have.
RewindStep rewind_step_for(const KeyHistory& history, uint64_t expired_until_us);

}  // namespace sandstore::s3
