// Finds the keys that MinIO omits from its listings: those below another key, such as p/q beside p. It reads only the
// names of directories, in which each object is a directory with a file xl.meta.
#pragma once

#include <functional>
#include <string>
#include <vector>

namespace sandstore::s3_import {

// `drives` needs one drive of each erasure set. A key can be visited once per drive. Throws std::runtime_error if a
// drive lacks the bucket or cannot be read.
void find_hidden_keys(const std::vector<std::string>& drives, const std::string& bucket,
                      const std::function<void(const std::string& key)>& visit);

}  // namespace sandstore::s3_import
