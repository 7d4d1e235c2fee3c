// Verifies a replica's committed files against their checksums. It only reads, so the replica may be open.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "search/base/file_system.h"

namespace sandstore::search {

struct CommitCheck {
    uint64_t files = 0;
    uint64_t bytes = 0;
    std::vector<std::string> damaged;  // Sentences.
};

// `replica` is a directory such as "group-7/index". The check starts at file number `first`, modulo the number of
// files, and covers all. Throws the FileSystem's errors other than corrupt().
CommitCheck check_commit(FileSystem& files, const std::string& replica, uint64_t first = 0);

}  // namespace sandstore::search
