// Translates the settings of a source bucket into those that its copy gets, and applies them. Everything throws
// std::runtime_error, also if a setting is unreadable.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "apps/s3_import/losses.h"
#include "apps/s3_import/source_bucket.h"
#include "apps/s3_import/target_bucket.h"
#include "messages/buckets.pb.h"

namespace sandstore::s3_import {

struct SettingsPlan {
    // Whether the lifecycle rules delete or hide the version as soon as the bucket opens. It is noncurrent if it has a
    // `replaced_us`, and `newer` noncurrent versions follow it. A current delete marker must be the key's only version.
    bool expires(const std::string& key, const pb::ObjectVersion& version, uint64_t newer) const;
    // Whether they delete all versions of the key together with its current one (ExpiredObjectAllVersions).
    bool expires_all_versions(const std::string& key, const pb::ObjectVersion& current) const;

    std::map<std::string, std::string> documents;  // By subresource.
    uint64_t quota_bytes = 0;                      // 0: none.
    pb::Bucket parsed;                             // What the gateway makes of `documents`.
    std::map<std::string, LossKinds> weakened;     // The subresources that are not copied as they are.
    Losses losses;
};

SettingsPlan plan_settings(const SourceBucket& source, const TargetCluster& cluster);

// Gives the bucket what the copy needs, and takes away what an interrupted switch may have left and could obstruct it.
void apply_settings_for_copy(const SettingsPlan& plan, const TargetBucket& bucket);
void apply_all_settings(const SettingsPlan& plan, const s3::Place& target);

}  // namespace sandstore::s3_import
