// A directory tree as a source. It follows no symbolic link, and leaves out the trash, snapshots and object data.
#pragma once

#include <optional>

#include "services/cluster/router.h"
#include "services/search/sources/protection.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {

// What the SourceEntry::stamp of a file records. The inode is 0 if it is no such stamp.
pb::Attributes attributes_in_stamp(std::string_view stamp);
// Ends with a slash.
inline std::string as_directory(const std::string& path) {
    return path.ends_with('/') ? path : path + "/";
}

class DirectoryReader final : public SourceReader {
 public:
    static constexpr size_t kKeyBytesMax = 16'000;  // Longer paths are left out: in hexadecimal, a key is one term.

    // `path` is absolute and has no symbolic links.
    DirectoryReader(cluster::Router& router, std::string path, std::vector<std::string> exclude = {})
        : router_(router), path_(std::move(path)), exclude_(std::move(exclude)) {}

    Task<SourceChanges> poll() override;
    std::string identity() const override;
    uint64_t position() const override { return index_; }
    Task<SourcePage> list(std::string below, std::string after, size_t limit) override;
    Task<std::vector<SourceEntry>> look_up(std::vector<std::string> keys) override;  // The empty key is the source.
    Task<> read(SourceItem* item) override;
    Task<std::string> layout_of(SourceEntry entry, uint64_t length) override;

    // The entries of those `inodes` that exist. Their keys are empty.
    Task<std::vector<SourceEntry>> look_up_inodes(std::vector<uint64_t> inodes);
    Task<Protection> protection_of(pb::Attributes attributes);
    // The key of a directory, unless it is not in the source. Sets `*is_lost` if the cluster cannot tell.
    Task<std::optional<std::string>> key_of_directory(uint64_t inode, bool* is_lost);
    // The name that follows the entry in its parent. Empty: none does.
    Task<std::string> name_after(SourceEntry entry);

 private:
    struct Level;

    Task<pb::QueryResult> ask(Message query);
    Task<std::string> attribute(uint64_t inode, std::string name);  // An extended attribute. Empty: there is none.
    Task<std::optional<SourceEntry>> find(uint64_t directory, std::string key);
    Task<std::vector<Level>> descend(std::string below, std::string after);
    Task<> add_changed_names(const pb::Changes& feed, SourceChanges* changes);
    bool is_left_out(std::string_view key) const;

    cluster::Router& router_;
    const std::string path_;
    const std::vector<std::string> exclude_;
    uint64_t root_ = 0;   // Its inode. 0: it does not exist.
    uint64_t index_ = 0;  // Of the root group's log, at the last poll.
};

}  // namespace sandstore::search
