// Summarizes who may read a directory tree, so that a request need not walk it.
//
// A file class stands for all files, or all directories, with one owner, group, mode and ACL. Those that everyone may
// read have no class, so most trees have few. The summary follows the tree's change feed. A new class appears at the
// next refresh. A class that is no longer used disappears later, because only a walk can show that. No
// refresh waits for such a walk. The same feed keeps an AccessSummary up to date.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "search/base/error.h"
#include "services/search/sources/access_summary.h"
#include "services/search/sources/directory_reader.h"
#include "services/search/sources/source_record.h"

namespace sandstore::search {

// Whether the caller may read the files, or list and enter the directories, of a class.
bool may_read_class(const pb::Caller& caller, bool export_squashes, const std::string& file_class);

class FileClasses {
 public:
    // Of all classes together. Beyond it the tree has one more class, which only root may read.
    static constexpr size_t kBytesMax = 32 << 10;
    // For so long after a refresh, it keeps reading the feed, so that the next one need not walk the tree.
    static constexpr uint64_t kFollowsForUs = uint64_t{4} * 24 * 3'600'000'000;

    FileClasses(cluster::Router& router, std::string path) : router_(router), reader_(router, std::move(path)) {}

    // Makes classes() and identity() include every change before the call. Concurrent calls share the work, which
    // continues after a timeout. Throws Error, with status 503 for a timeout.
    Task<> refresh(uint64_t timeout_us);
    Task<> await_unused_dropped(uint64_t timeout_us);  // For the walk that the last refresh may have started.
    Requirements classes() const;
    bool has_class(const std::function<bool(const std::string&)>& matches) const;
    // As of the last refresh or later. Null while it is being changed. Valid until the next co_await.
    const AccessSummary* summary() const { return needs_walk_ ? nullptr : &summary_; }
    std::string identity() const { return reader_.identity(); }

 private:
    // For each class, the key of an entry that had it. An empty key may mean that only the inode was known.
    using Examples = std::map<std::string, std::string>;

    Task<> keep_refreshing();
    Task<> follow_changes();
    Task<> keep_following();
    Task<> add_changes(SourceChanges changes);
    Task<> bound_directories();
    Task<> drop_unused();
    Task<> walk_all();
    // These add to `examples`, or if that is null, to all that follows the feed.
    Task<> add_tree(std::string below, Examples* examples);
    Task<> add(std::vector<SourceEntry> entries, Examples* examples);

    cluster::Router& router_;
    DirectoryReader reader_;
    Examples examples_;
    std::optional<Examples> in_use_;  // What drop_unused() has found so far.
    AccessSummary summary_;
    bool needs_walk_ = true;
    bool may_have_unused_ = false;
    uint64_t next_drop_us_ = 0;

    uint64_t wanted_ = 0;  // These count refreshes.
    uint64_t started_ = 0;
    uint64_t finished_ = 0;
    ConditionVariable has_refreshed_;
    ConditionVariable has_dropped_;
    std::optional<Error> failure_;  // Of the last one that has finished.
    uint64_t asked_us_ = 0;
    std::optional<Task<>> dropper_;
    std::optional<Task<>> refresher_;
    std::optional<Task<>> follower_;
};

}  // namespace sandstore::search
