// The engine behind all commands that copy, synchronize, move or remove. A command is a set of CopyOptions.
//
// The planner (planner.h) merges both listings into steps, the guards (guards.h) refuse what could lose data, and only
// then does the executor (executor.h) change anything. So a job never lists its own output, and a dry run has the same
// steps as the real one.
#pragma once

#include "apps/copy/path_filter.h"
#include "apps/copy/tree.h"

namespace sandstore {

struct FileCopy;

// How a file of equal size is found to be up to date.
enum class CopyComparison { kNever, kTime, kContent, kTimeOrContent, kBytes };

struct CopyOptions {
    CopyComparison comparison = CopyComparison::kNever;
    bool deletes = false;              // What only the destination has.
    bool moves = false;                // A source is deleted once its copy is verified, or it is renamed.
    bool migrates = false;             // Also compares metadata, copies directory markers, and verifies each copy.
    bool keeps_newer = false;          // A different file that is not older than its source is an error.
    bool overwrites = true;            // Otherwise a different file stays, with a warning. Only with buckets.
    bool in_place = false;             // Existing files keep their inodes and ACLs, as with cp(1).
    bool makes_parents = true;         // Of a single file.
    bool sets_top_mode = true;         // A new destination directory gets the mode of the source.
    bool allows_empty_source = false;  // With `deletes`.
    bool allows_changing_source = false;
    bool follows_aws_cli = false;  // Its filters, its silence about missing keys, and directories stay after a move.
    bool has_servers = false;      // The user has named a cluster, so any job may ask it where a directory is.
    bool dry_run = false;
    bool quiet = false;
    bool verbose = false;
    bool summarizes = false;              // Prints totals for a directory, unless a bucket is involved.
    size_t threads = 8;                   // Used only with buckets.
    uint64_t large_file_bytes = 8 << 20;  // Larger files are copied one at a time, with their parts in parallel.
    std::string content_type = {};        // Of new objects. Empty: that of the source, or by the name.
    std::string exclude = {};
    std::string include = {};
    // Called for each object that was copied or is up to date, on any thread. What it throws fails that object.
    std::function<void(const FileCopy&)> inspect = {};
};

struct CopyJob {
    bool has_bucket() const { return from.is_bucket() || to.is_bucket(); }
    bool is_removal() const { return from.tree == nullptr; }
    bool destroys() const { return options.deletes || options.moves; }

    CopyEnd from;  // Without a tree here, the job removes `to`.
    CopyEnd to;
    bool is_tree = false;  // The ends are directories.
    CopyOptions options;
    SharedTree* cluster = nullptr;

    // Set by run_job().
    PathFilter filter = {};
    bool renames = false;
    std::vector<std::string> mounted_paths = {};  // The local ends that a job which renames has replaced.
    bool keeps_top = false;                       // Of the source of a move,
    bool keeps_directories = false;               // and all below it.
};

struct CopyCounts {
    uint64_t copied = 0;
    uint64_t bytes = 0;  // Of the copied files.
    uint64_t unchanged = 0;
    uint64_t skipped = 0;  // Devices, pipes and sockets.
    uint64_t removed = 0;
    uint64_t failed = 0;
};

struct IncompleteJob : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// An entry that fails is printed and stops no other, but `deletes` then deletes nothing, and the job ends by throwing
// IncompleteJob. A job that is refused throws std::runtime_error or std::invalid_argument, and has changed nothing.
CopyCounts run_job(CopyJob job);

}  // namespace sandstore
