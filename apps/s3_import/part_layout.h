// Finds out in which parts an object was uploaded. Uploading the same parts reproduces its ETag and its checksum.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "apps/s3_import/source_bucket.h"

namespace sandstore::s3_import {

struct Part {
    uint64_t number = 0;
    uint64_t offset = 0;
    uint64_t size = 0;
};

// `count` is the number of parts that the ETag names, or 0. The result always is a valid upload of the whole object.
// Where the server does not reveal the parts, it is a guess. Throws std::runtime_error if the server is unreachable.
std::vector<Part> find_parts(const SourceBucket& source, const std::string& key, const Version& version, uint64_t count,
                             size_t threads);

}  // namespace sandstore::s3_import
