// Lists the versions and delete markers of any S3 service, key by key. Everything throws std::runtime_error.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "apps/s3/place.h"

namespace sandstore::s3 {

// Also behind a proxy that replaces the Server header, if the response is a listing with owners.
bool is_from_minio(const Reply& reply);

struct ListedKey {
    std::string key;
    std::vector<Element> versions;  // Version and DeleteMarker elements, the newest first. Each ID occurs once.
};

// Returns "null" for the null version, and for an object of a service without versions.
std::string listed_version_id(const Element& version);

// Visits the keys that begin with `prefix.path`, about a page at a time, and each with all its versions. `extras` adds
// parameters and headers to the requests. A service without ListObjectVersions gives one Contents element per key.
void list_key_histories(const Place& prefix, Ask extras, const std::function<void(std::vector<ListedKey>&)>& visit);

// Returns the number of multipart uploads in progress whose keys begin with `prefix.path`.
uint64_t count_uploads(const Place& prefix);

}  // namespace sandstore::s3
