// A bucket of the server that is being left. It is only ever read. Everything throws std::runtime_error.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>

#include "apps/s3/place.h"
#include "apps/s3_import/history.h"
#include "runtime/thread_mutex.h"

namespace sandstore::s3_import {

// The source is no longer as it was listed. The next pass tries again.
struct SourceChanged : std::runtime_error {
    using std::runtime_error::runtime_error;
};

struct ServerListing {
    bool is_minio = false;
    // By bucket name. It has the time of creation, so another server at the same address has other identities.
    std::map<std::string, std::string> identities;
};
ServerListing list_source_buckets(s3::Endpoint& server);

class SourceBucket {
 public:
    using Visitor = std::function<void(const std::string& key, History history)>;

    SourceBucket(s3::Place bucket, const ServerListing& server);

    const s3::Place& place() const { return bucket_; }
    const std::string& name() const { return bucket_.bucket; }
    const std::string& identity() const { return identity_; }
    bool is_minio() const { return is_minio_; }
    bool has_versions() const { return has_versions_; }

    // Call it before each pass, with what the bucket's settings say.
    void set_features(bool has_versions, bool has_locks);
    void check_identity() const;

    // MinIO's listing has all that is needed. Other servers get several requests for each version, `threads` at a time.
    // A version with a customer-provided key (SSE-C) is given as a delete marker with that `encryption`. It fails if
    // tags or locks are unreadable.
    void list(size_t threads, const Visitor& visit) const;

    // Reads one version without a listing, so that its time has whole seconds. An empty `id` is the current version.
    // Returns nothing if the server denies having it.
    std::optional<Version> look_up(const std::string& key, const std::string& id) const;

    // Sends a GET or HEAD for that version.
    s3::Reply read(const std::string& key, const std::string& id, s3::Ask ask) const;

 private:
    bool read_details(const std::string& key, const std::string& id, Version* version) const;
    Annotations read_annotations(const std::string& key, const std::string& id) const;
    s3::Element read_subresource(const std::string& key, const std::string& id, const char* name) const;

    const s3::Place bucket_;
    const std::string identity_;
    const bool is_minio_;
    bool has_versions_ = false;
    bool has_locks_ = false;
    mutable ThreadMutex mutex_;
    mutable std::set<std::string> unimplemented_ GUARDED_BY(mutex_);  // Subresources of objects, since set_features().
};

Encryption encryption_in(const Fields& headers);
bool is_kept_storage_class(std::string_view label);  // Not STANDARD, which needs no label.

}  // namespace sandstore::s3_import
