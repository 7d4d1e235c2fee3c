// The settings of a bucket that decide whether it can be rewound, and how far. Everything throws std::runtime_error.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "apps/s3/place.h"

namespace sandstore::s3 {

class BucketVersioning {
 public:
    // Throws with the reason and the remedy unless versioning is enabled.
    static BucketVersioning demand(const Place& bucket);

    uint64_t read_at_us() const { return read_at_us_; }  // By the service's clock, in whole seconds.
    // Whether a write to this key would destroy its version nevertheless. Only MinIO has such keys.
    bool excludes(const std::string& key) const;

 private:
    uint64_t read_at_us_ = 0;
    std::vector<std::string> excluded_patterns_;
    bool excludes_folders_ = false;
};

// How soon lifecycle rules remove noncurrent versions. It errs towards sooner: it ignores filters on tags and sizes,
// and assumes one day if it may not read the rules.
class VersionExpiry {
 public:
    explicit VersionExpiry(const Place& bucket);

    // Returns the time up to which replaced versions of this key may be gone at `now_us`. 0: none expire.
    uint64_t expired_until_us(const std::string& key, uint64_t now_us) const;
    // Likewise for any key that begins with `prefix`.
    uint64_t any_expired_until_us(const std::string& prefix, uint64_t now_us) const;
    bool is_assumed() const { return is_assumed_; }

 private:
    struct Rule {
        std::string prefix;
        uint64_t days = 0;
    };
    uint64_t expired_until_us(const Rule& rule, uint64_t now_us) const;

    std::vector<Rule> rules_;
    uint64_t day_us_;
    bool is_assumed_ = false;
};

// Returns nothing if the caller may not list buckets.
std::optional<uint64_t> bucket_created_us(const Place& bucket);

}  // namespace sandstore::s3
