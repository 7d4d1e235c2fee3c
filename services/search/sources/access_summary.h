// What a node knows of the permissions in a directory tree, so that a search can leave out the files that its user may
// not read without asking about each: the directories that not everyone may list, the ACLs of files, and what has
// changed lately. FileClasses keeps it up to date. The index has none of this about directories, so a chmod of one
// needs no document to be written.
//
// It only saves checks. If it lacks something, a search takes longer, and no hit is shown without its own check.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "services/search/sources/protection.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// The keys from `from` on, up to but without `to`. An empty `to` is no bound.
struct KeySpan {
    static KeySpan of_prefix(std::string prefix);

    std::string from;
    std::string to;
};

class AccessSummary {
 public:
    static constexpr size_t kBytesMax = size_t{32} << 20;  // About 150,000 directories. Beyond it, it is incomplete.
    static constexpr size_t kAclsMax = 10'000;
    static constexpr size_t kRecentChangesMax = 20'000;

    // --- Updating. A `position` is a SourceReader::position().

    void restart(uint64_t position);  // Before a walk of the whole tree.
    // Forgets the directories at and below the changed names. The caller notes those that exist.
    void note_changes(const SourceChanges& changes, uint64_t position);
    void note(const SourceEntry& entry, const Protection& protection);  // Of a file, the key may be empty.
    // The directories whose next sibling is unknown, with only their keys and parents. Each needs set_next().
    std::vector<SourceEntry> take_unbounded(size_t count);
    void set_next(const std::string& key, std::string_view name);  // Empty: it is the last in its parent.

    // --- Reading. A `prefix` is empty, or the key of a directory and kKeySeparator. Only what lies below it counts.

    bool is_complete() const { return is_complete_; }
    const std::map<std::string, Protection>& acls() const { return acls_; }  // By their marks. Some may be unused.
    // The keys in directories that the user cannot list, in order. Adjacent directories are one span.
    std::vector<KeySpan> closed_spans(const ActingUser& user, const std::string& prefix) const;
    bool may_reach(const ActingUser& user, const std::string& prefix, const std::string& key) const;
    // Whether the file, or a name on its path, may have changed after `position`.
    bool has_changed(const std::string& key, uint64_t inode, uint64_t position) const;

 private:
    struct Directory {
        Protection protection;
        uint64_t parent = 0;
        std::string end;  // No other entry has a key between the directory's and this. Empty: none at all.
    };
    using Directories = std::map<std::string, Directory>;

    void erase(Directories::iterator directory);
    void unbind(Directories::iterator directory);
    void unbind_previous(const std::string& key);

    Directories directories_;
    std::set<std::string> unbounded_;
    std::map<std::string, Protection> acls_;
    size_t bytes_ = 0;
    bool is_complete_ = true;

    uint64_t changes_since_ = 0;  // The next two have every change after this position, with one that is not earlier.
    std::map<std::string, uint64_t, std::less<>> changed_keys_;
    std::map<uint64_t, uint64_t> changed_inodes_;
};

}  // namespace sandstore::search
