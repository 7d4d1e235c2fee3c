// Copies the content of one version, in the source's own parts and with its kind of checksum, so that the target
// computes the same ETag. Nothing is committed unverified: the target checks the bytes against the source's ETag, or,
// where that is no MD5, against a second reading of the source. It holds two blocks in memory for each thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "apps/s3_import/source_bucket.h"
#include "apps/s3_import/target_bucket.h"

namespace sandstore::s3_import {

struct TransferTerms {
    bool encrypts = false;          // The target has encryption at rest.
    bool allows_plaintext = false;  // Otherwise an encrypted version is refused unless `encrypts`.
    size_t threads = 1;             // For the parts.
    std::function<void(uint64_t bytes)> progress = {};
};

// Appends `version` to the target's history of `key`, whose newest ID must be `after`, and returns the ETag of the copy
// without quotes. Throws SourceChanged, s3::Refused or std::runtime_error.
std::string transfer_version(const SourceBucket& source, const TargetBucket& target, const std::string& key,
                             const Version& version, const std::string& after, const TransferTerms& terms);

}  // namespace sandstore::s3_import
