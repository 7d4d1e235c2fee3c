// Summarizes who may read a directory tree, so that a request need not walk it.
//
// A file class stands for all files, or all directories, with one owner, group, mode and ACL. Those that everyone may
// read have no class, so most trees have few. The summary follows the tree's change feed. A new class appears at the
// next refresh. A class that is no longer used disappears later, because only a walk can show that.
#pragma once

#include <map>
#include <optional>

#include "search/base/error.h"
#include "services/search/sources/directory_reader.h"
#include "services/search/sources/source_record.h"

namespace sandstore::search {

// Whether the caller may read the files, or list and enter the directories, of a class.
bool may_read_class(const pb::Caller& caller, bool export_squashes, const std::string& file_class);
std::string describe_class(const std::string& file_class);  // "a file with owner 0, group 0 and mode 0600"

class FileClasses {
 public:
    // Of all classes together. Beyond it the tree has one more class, which only root may read.
    static constexpr size_t kBytesMax = 32 << 10;

    FileClasses(cluster::Router& router, std::string path) : router_(router), reader_(router, std::move(path)) {}

    // Makes classes() and identity() include every change before the call. Concurrent calls share the work, which
    // continues after a timeout. Throws Error, with status 503 for a timeout.
    Task<> refresh(uint64_t timeout_us);
    Requirements classes() const;
    std::string identity() const { return reader_.identity(); }

 private:
    // For each class, the key of an entry that had it. An empty key may mean that only the inode was known.
    using Examples = std::map<std::string, std::string>;

    Task<> keep_refreshing();
    Task<> follow_changes();
    Task<> drop_unused();
    Task<> walk_all();
    Task<> add_tree(std::string below, Examples* examples);
    Task<> add(std::vector<SourceEntry> entries, Examples* examples);
    Task<std::string> class_of(const pb::Attributes& attributes);

    cluster::Router& router_;
    DirectoryReader reader_;
    Examples examples_;
    bool needs_walk_ = true;
    bool may_have_unused_ = false;
    uint64_t next_drop_us_ = 0;

    uint64_t wanted_ = 0;  // These count refreshes.
    uint64_t started_ = 0;
    uint64_t finished_ = 0;
    ConditionVariable has_refreshed_;
    std::optional<Error> failure_;  // Of the last one that has finished.
    std::optional<Task<>> refresher_;
};

}  // namespace sandstore::search
