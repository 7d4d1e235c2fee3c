// Reads the versions of both buckets of a pair, and changes neither. Tasks throw std::runtime_error.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "services/feed/jobs/pair_plan.h"
#include "services/feed/jobs/remote_bucket.h"

namespace sandstore::feed {

struct PairedKeyState {
    KeyVersions own;
    KeyVersions peer;
};

struct PairedPage {
    std::map<std::string, PairedKeyState> keys;  // Each with all its versions.
    std::optional<std::string> last;             // Of the range. Nothing: it reaches the end.
};

class PairComparer {
 public:
    // All must outlive it.
    PairComparer(Site& site, const ReplicationRule& rule, RemoteBucket& peer);

    Task<PairedKeyState> read_key(std::string key);
    Task<PairedPage> read_page(std::string after);

 private:
    Task<pb::ObjectsRead> list(bool is_own, std::string prefix, std::string from_row, uint32_t limit);
    Task<KeyVersions> read_versions(bool is_own, std::string key);

    Site& site_;
    const ReplicationRule& rule_;
    RemoteBucket& peer_;
    const s3::BucketPointer source_;
};

}  // namespace sandstore::feed
