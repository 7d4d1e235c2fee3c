// Counts what a source bucket holds, and what of it an import loses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "apps/s3_import/settings_plan.h"

namespace sandstore::s3_import {

struct Survey {
    uint64_t keys = 0;
    uint64_t versions = 0;  // Without delete markers.
    uint64_t markers = 0;
    uint64_t locked = 0;  // Versions with a retention or a legal hold.
    uint64_t hidden_keys = 0;
    uint64_t bytes = 0;
    Losses losses;  // With those of the settings.
};

struct SurveyTerms {
    const SourceBucket& source;
    const SettingsPlan& settings;
    const TargetCluster& cluster;
    const std::vector<std::string>& drives;  // MinIO's, for find_hidden_keys().
    size_t threads = 1;
};

// Lists the bucket once, and visits each key with the history that its copy should have. A hidden key gets an empty
// one, because only its current version can be found. Throws std::runtime_error, also if the identity has changed.
Survey survey_bucket(const SurveyTerms& terms, const SourceBucket::Visitor& visit);

}  // namespace sandstore::s3_import
