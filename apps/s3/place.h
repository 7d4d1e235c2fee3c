// Where the commands read and write: s3://BUCKET/KEY of an endpoint, a path of this machine, :/PATH in the cluster,
// or `-`. Everything throws std::runtime_error.
#pragma once

#include <map>

#include "apps/copy/tree.h"
#include "apps/s3/endpoint.h"
#include "services/s3/protocol/attributes.h"

namespace sandstore::s3 {

using Entry = TreeEntry;
using Entries = std::map<std::string, Entry>;

struct Place {
    static Place parse(std::string_view text, Endpoint* endpoint);

    Endpoint* endpoint = nullptr;  // Null: a file.
    std::string bucket;
    std::string path;
    Tree* files = nullptr;  // Of a file.

    bool is_local() const { return files != nullptr && files->scheme().empty(); }
    bool is_stream() const { return endpoint == nullptr && path == "-"; }
    std::string text() const;
    Place as_directory() const;  // So that s3://b/a does not take in s3://b/ab.
    Place below(const std::string& name) const;
    bool serves_directory() const;  // Of a bucket: its objects are files of its cluster.
    Reply list_first_key() const;
    Reply call(const Ask& ask) const { return endpoint->call(bucket, path, ask); }
    Reply call_bucket(const Ask& ask) const { return endpoint->call(bucket, "", ask); }

    // All that begins so, by whole keys, page by page.
    void list(bool recursive, const std::function<void(const std::string& key, const Entry&)>& each) const;
    Entries walk() const;  // Of a small prefix, by what follows it.
    Entry look(Fields* headers = nullptr) const;
    NamedValues tags() const;
    bool is_directory() const;                  // In a bucket: it is the whole bucket, or a key is below it.
    bool has_changed(const Entry& seen) const;  // Since look() returned `seen`.
    void remove() const { call({"DELETE"}); }
    bool has_versions() const;       // Of a bucket: any object, noncurrent version or delete marker.
    void abort_all_uploads() const;  // Of a bucket, including those of other clients.
};

}  // namespace sandstore::s3
