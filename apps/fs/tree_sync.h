// Makes one directory tree like another one. A file that has the other's size and time of change is taken for the same,
// so that a synchronisation that was broken off goes on where it was. What cannot be done is told, and the rest is
// done.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "apps/fs/path_filter.h"
#include "apps/fs/tree.h"

namespace sandstore {

// What it needs done with the content of files, and whom it tells.
class SyncHands {
 public:
    virtual ~SyncHands() = default;
    // Copies the content, the mode and the extended attributes. False: it has said why not.
    virtual bool copy(const std::string& from, const std::string& to) = 0;
    // Small files may be copied side by side, with mode and time of change. False: this one is not. `done` is called
    // once, at the end of end_copies() at the latest; false has said why not. `target` is null if `to` does not exist.
    virtual bool begin_copy(const std::string& /*from*/, const std::string& /*to*/, const TreeEntry& /*source*/,
                            const TreeEntry* /*target*/, std::function<void(bool)> /*done*/) {
        return false;
    }
    virtual void end_copies() {}
    virtual bool is_same(const std::string& from, const std::string& to) = 0;  // Byte by byte.
    virtual void tell(const std::string& path, std::string_view what) = 0;     // "copied"
    virtual void fail(const std::string& path, const std::string& why) = 0;
    virtual bool is_interrupted() = 0;
};

struct SyncOptions {
    bool removes = false;     // What only the target has.
    bool copies_all = false;  // Also what seems to be the same.
    bool by_content = false;  // Reads files of the same size, whatever their times.
    bool dry_run = false;     // Only tells.
    bool keeps_acls = false;  // The mode is not set where that could alter an ACL of the target.
    bool replaces = false;    // SyncHands::copy() gives an existing file a new inode.
    PathFilter filter = {};   // What it skips is neither copied nor removed.
};

struct SyncCounts {
    uint64_t copied = 0;  // Files,
    uint64_t bytes = 0;   // and theirs.
    uint64_t same = 0;
    uint64_t left_out = 0;  // Devices, pipes and sockets.
    uint64_t removed = 0;   // Entries; a directory with all below it is one.
};

class TreeSync {
 public:
    TreeSync(Tree& from, Tree& to, SyncOptions options, SyncHands& hands)
        : from_(from), to_(to), options_(std::move(options)), hands_(hands) {}

    // What `from` holds is what `to` holds afterwards; `to` is made when it is not there.
    SyncCounts run(const std::string& from, const std::string& to, bool target_exists);

 private:
    void directory(const std::string& from, const std::string& to, bool target_exists, size_t depth);
    void entry(const std::string& from, const std::string& to, const TreeEntry& source, const TreeEntry* target,
               size_t depth);
    void file_or_hard_link(const std::string& from, const std::string& to, const TreeEntry& source,
                           const TreeEntry* target);
    bool hard_link(const std::string& first, const std::string& to, const TreeEntry* target);
    enum class FileResult { kFailed, kUnchanged, kWritten };
    FileResult file(const std::string& from, const std::string& to, const TreeEntry& source, const TreeEntry* target,
                    bool must_copy);
    bool is_unchanged(const std::string& from, const std::string& to, const TreeEntry& source, const TreeEntry* target);
    bool copy_attributes(const std::string& from, const std::string& to);
    void link(const std::string& from, const std::string& to, const TreeEntry* target);
    void copied(const std::string& to, const TreeEntry& source);
    bool remove(const std::string& path, bool is_directory);
    bool did(const std::string& path, std::string_view what, const std::string& problem);

    Tree& from_;
    Tree& to_;
    const SyncOptions options_;
    SyncHands& hands_;
    size_t target_prefix_bytes_ = 0;  // What precedes the relative path in a path of the target.
    SyncCounts counts_;
    // Both hold only files with several names.
    std::map<FileIdentity, std::string> first_copies_;  // By source.
    std::map<FileIdentity, FileResult> used_targets_;
};

}  // namespace sandstore
