// Returns a bucket or prefix to an earlier time (docs/operations/rewind.md), and prints what it does.
// It works on one page of the listing at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "apps/s3/place.h"

namespace sandstore::s3 {

struct RewindOptions {
    std::string to;  // As parse_rewind_time() accepts it.
    bool dry_run = false;
    bool force = false;  // Deletes the keys without a version of that time, even if their history may be incomplete.
    bool quiet = false;
    size_t threads = 1;
};

// Throws std::invalid_argument for a wrong time, and std::runtime_error unless every key is as it was at that time.
void rewind_bucket(const Place& scope, const RewindOptions& options);

// sandstore s3 rewind, in rewind_command.cc.
int rewind_command(int argc, char** argv);

}  // namespace sandstore::s3
