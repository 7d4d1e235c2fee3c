// Finds the delegations and blocks for which a request must wait, because it could miss or disturb a file that only a
// mount or a gateway knows so far. Such a request is refused with kGrantConflict, and the client library repeats it.
#pragma once

#include <optional>

#include "actors/fs/namespace.h"
#include "actors/root/grant_table.h"

namespace sandstore {

inline constexpr std::string_view kGrantConflict =
    "a mount or an S3 gateway has yet to commit its new files in this directory; try again";

// For one request. The namespace and the table must outlive it.
class GrantConflicts {
 public:
    GrantConflicts(const Namespace& files, const GrantTable& grants, uint64_t holder)
        : files_(files), grants_(grants), holder_(holder) {}

    std::optional<pb::Conflict> of(const pb::Mutation& mutation);
    std::optional<pb::Conflict> of(const pb::Query& query, pb::StatusCode outcome);
    // Whether a recall covers the directory, which need not exist.
    bool is_recalled(uint64_t directory) const;

 private:
    enum class Reach : uint8_t { kName, kDirectory, kSubtree };  // Each includes the one before.

    void check_paths(const google::protobuf::Message& request, Reach reach);
    void check_key(const pb::BucketDirectory& bucket, std::string_view key, Reach reach);
    void check_path(const pb::At& at, Reach reach);
    void check_directory(uint64_t directory);
    void check_subtree(uint64_t top);
    void check_blob(std::string_view blob);
    void check_blocks(uint64_t directory);
    bool is_blob_directory(uint64_t directory) const;
    uint64_t all_buckets() const { return files_.inodes().find_entry(kRootInode, kObjectData); }
    template <typename Test>
    bool is_or_is_below(uint64_t directory, const Test& test) const;
    void add(uint64_t directory, bool subtree, uint64_t until_us);

    const Namespace& files_;
    const GrantTable& grants_;
    const uint64_t holder_;
    bool is_change_ = false;
    bool awaits_blocks_ = false;
    bool sets_quota_ = false;
    std::optional<pb::Conflict> conflict_;
};

}  // namespace sandstore
