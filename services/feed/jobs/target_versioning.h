// Whether the target of a replication rule keeps the versions that the rule overwrites or deletes, and how a new rule
// arranges that. Tasks throw Outage, or RemoteRefusal for an error that may pass.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/feed/jobs/remote_bucket.h"

namespace sandstore::feed {

inline constexpr uint64_t kDefaultKeptDays = 30;
inline constexpr uint64_t kKeptDaysMax = 36'500;

struct TargetVersioning {
    enum class Status : uint8_t { kUnknown, kNever, kSuspended, kEnabled };

    bool keeps_versions() const { return obstacle.empty(); }
    // One or two sentences for the operator on what the rule can destroy. Empty: it destroys nothing for
    // `wanted_days`, as far as the target's settings can be read.
    std::string notice(const std::string& rule_name, uint64_t wanted_days) const;

    Status status = Status::kUnknown;
    std::string obstacle = {};                 // Why an overwrite destroys data. Empty: it does not.
    std::optional<uint64_t> expiry_days = {};  // The shortest expiry of old versions that can apply to a replica.
    bool knows_expiry = false;                 // The lifecycle configuration could be read.
};

Task<TargetVersioning> read_versioning(RemoteBucket& target, std::string prefix);

// Enables versioning on the target's bucket, and adds a lifecycle rule that expires old versions after `days`. Other
// lifecycle rules stay as they are. A bucket that has had versioning may hold versions that somebody needs, so it gets
// an expiry only if `is_requested`, and only below `prefix`. Returns sentences on what was done and what was refused.
Task<std::vector<std::string>> keep_versions(RemoteBucket& target, std::string prefix, uint64_t days,
                                             bool is_requested);

}  // namespace sandstore::feed
