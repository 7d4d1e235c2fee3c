// Where the commands read and write: s3://BUCKET/KEY of an endpoint, a path of this machine, or `-`. Everything throws
// std::runtime_error.
#pragma once

#include <map>

#include "apps/s3/endpoint.h"

namespace sandstore::s3 {

struct Entry {
    uint64_t size = 0;
    uint64_t modified_us = 0;
    std::string etag = {};  // With its quotes. Of a file: none.
    bool is_prefix = false;
};
using Entries = std::map<std::string, Entry>;

struct Place {
    static Place parse(std::string_view text, Endpoint* endpoint);

    Endpoint* endpoint = nullptr;  // Null: of this machine.
    std::string bucket;
    std::string path;

    bool is_stream() const { return endpoint == nullptr && path == "-"; }
    std::string text() const;
    Place as_directory() const;                  // So that s3://b/a does not take in s3://b/ab.
    Place below(const std::string& name) const;  // Throws for a key that is no path within this directory.
    bool overlaps(const Place& other) const;     // Of directories: one is within the other.
    Reply call(const Ask& ask) const { return endpoint->call(bucket, path, ask); }
    Reply call_bucket(const Ask& ask) const { return endpoint->call(bucket, "", ask); }

    // All that begins so, by whole keys, page by page.
    void list(bool recursive, const std::function<void(const std::string& key, const Entry&)>& each) const;
    Entries walk() const;  // Of a directory, by what follows its name. A link to a directory is_prefix.
    Entry look(Fields* headers = nullptr) const;
    void remove(const Entry* if_still = nullptr) const;
    void abort_uploads(bool of_prefix) const;
};

}  // namespace sandstore::s3
