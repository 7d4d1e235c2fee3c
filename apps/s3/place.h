// Where the commands read and write: s3://BUCKET/KEY of an endpoint, a path of this machine, :/PATH in the cluster,
// or `-`. Everything throws std::runtime_error.
#pragma once

#include <map>

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

struct Entry {
    uint64_t size = 0;
    uint64_t modified_us = 0;
    std::string etag = {};  // With its quotes. Of a file: none.
    bool is_prefix = false;
    // Of a file. The change time also moves when a writer restores the modification time.
    uint64_t inode = 0;
    uint64_t links = 0;
    uint64_t changed_ns = 0;
};
using Entries = std::map<std::string, Entry>;

class ClusterFiles;

struct Place {
    static Place parse(std::string_view text, Endpoint* endpoint);

    Endpoint* endpoint = nullptr;  // Null: a file.
    std::string bucket;
    std::string path;
    std::shared_ptr<ClusterFiles> cluster = {};  // Not null: a file in the cluster.

    bool is_local() const { return endpoint == nullptr && cluster == nullptr; }
    bool is_stream() const { return endpoint == nullptr && path == "-"; }
    std::string text() const;
    Place as_directory() const;                  // So that s3://b/a does not take in s3://b/ab.
    Place below(const std::string& name) const;  // Throws for a key that is no path within this directory.
    bool overlaps(const Place& other) const;     // Of directories: one is within the other.
    bool serves_directory() const;               // Of a bucket: its objects are files of its cluster.
    bool lists_files() const;                    // The same, from a listing of this prefix. Throws if that is denied.
    Reply call(const Ask& ask) const { return endpoint->call(bucket, path, ask); }
    Reply call_bucket(const Ask& ask) const { return endpoint->call(bucket, "", ask); }

    // All that begins so, by whole keys, page by page. Returns true in a directory bucket.
    bool list(bool recursive, const std::function<void(const std::string& key, const Entry&)>& each) const;
    // Of a directory, by what follows its name. A link to a directory is_prefix. Only a bucket sets the argument.
    Entries walk(bool* is_directory_bucket = nullptr) const;
    Entry look(Fields* headers = nullptr) const;
    std::optional<Entry> find() const;          // Of an object: look(), or nothing if it does not exist.
    bool is_directory() const;                  // In a bucket: it is the whole bucket, or a key is below it.
    bool has_changed(const Entry& seen) const;  // Since look() returned `seen`.
    void remove(const Entry* if_still = nullptr) const;
    bool has_versions() const;       // Of a bucket: any object, noncurrent version or delete marker.
    void abort_all_uploads() const;  // Of a bucket, including those of other clients.
};

}  // namespace sandstore::s3
