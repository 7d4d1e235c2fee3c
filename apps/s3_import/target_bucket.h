// The Sandstore bucket that receives an import (services/s3/protocol/imports.h). Everything throws std::runtime_error.
// Threads may share it between two calls of begin_run().
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "apps/s3/place.h"
#include "apps/s3_import/history.h"

namespace sandstore::s3_import {

struct TargetCluster {
    static TargetCluster read(s3::Endpoint& endpoint);

    bool encrypts_disks = false;
    uint64_t free_bytes = 0;  // Of objects, at the default redundancy.
    std::set<std::string> webhooks;
};

class TargetBucket {
 public:
    enum class State { kAbsent, kClosed, kOpen };

    // Refuses a bucket that exists but was not created for the source bucket with this identity.
    TargetBucket(s3::Place bucket, std::string source_identity);

    const s3::Place& place() const { return bucket_; }
    State state() const { return state_; }
    uint64_t stored_bytes() const;

    // Creates the bucket if it is absent. Afterwards no request of an earlier run takes effect.
    void begin_run(bool follows_minio);
    // Admits clients, permanently. Returns the cluster's time from before that, in whole seconds.
    uint64_t open();

    void list(const std::function<void(const std::string& key, const History& history)>& visit) const;

    // The value of the header that makes a put append `version` after the version `after`, which may be empty.
    std::string append_header(const Version& version, const std::string& after) const;
    std::string step_header() const;  // For any other step.

    void append_marker(const std::string& key, const Version& marker, const std::string& after) const;
    void remove(const std::string& key, const std::string& id) const;
    void amend(const std::string& key, const std::string& id, const Annotations& before,
               const Annotations& after) const;

 private:
    s3::Reply advance(const char* action) const;

    const s3::Place bucket_;
    const std::string source_identity_;
    State state_ = State::kAbsent;
    std::string run_;
};

// Deletes a closed bucket with all that it has, whichever source it was created for.
void abandon_bucket(const s3::Place& bucket);

}  // namespace sandstore::s3_import
