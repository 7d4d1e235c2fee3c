// Extended attributes of inodes, by name; and under the empty name the target of a symbolic link. Copying a table costs
// nothing (cow_map.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "actors/fs/inode.h"
#include "actors/state/cow_map.h"

namespace sandstore {

class AttributeTable {
 public:
    using Values = CowMap<EntryKey, std::string, EntryOrder>;

    static constexpr std::string_view kLinkTarget = "";
    static constexpr std::string_view kAccessAcl = "system.posix_acl_access";
    static constexpr std::string_view kDefaultAcl = "system.posix_acl_default";
    // Of a file that is open without a name, where there are identities: the directories above it, as varints.
    static constexpr std::string_view kRemovedFrom = "sandstore.removed-from";
    // Of a file without a name that was moved away (moved_files.h): the name that it had.
    static constexpr std::string_view kMovedName = "sandstore.moved-name";
    // Of the root, and not listed: Namespace::last_backup_us(). Earlier releases copy it into their backups, and could
    // not restore a name that begins with kOwnAttributes.
    static constexpr std::string_view kLastBackup = "trusted.sandstore.last-backup";
    static constexpr std::string_view kObjectMetadata = "user.s3.x-amz-meta-";  // A prefix.
    // Of objects in directory buckets (actors/directory_bucket/). They are not listed, so no tool copies them.
    static constexpr std::string_view kObjectDigests = "sandstore.s3.sums";  // Every write removes it.
    static constexpr std::string_view kObjectSettings = "sandstore.s3.settings";
    static constexpr std::string_view kImplicitDirectory = "sandstore.s3.implicit";
    static bool is_of_object(std::string_view name) {
        return name == kObjectDigests || name == kObjectSettings || name == kImplicitDirectory;
    }

    const std::string* find(uint64_t inode, std::string_view name) const;
    void set(uint64_t inode, std::string_view name, std::string value);  // In the place of what was there.
    bool remove(uint64_t inode, std::string_view name);                  // False: there is none.
    void remove_all(uint64_t inode) { remove_with_prefix(inode, ""); }
    void remove_with_prefix(uint64_t inode, std::string_view prefix);
    // Calls visit(name, value) in byte order of the names, until it returns false.
    template <typename Visit>
    void for_each(uint64_t inode, Visit visit) const {
        for (auto at = values_.lower_bound(EntryView{inode, ""}); at.valid() && at.key().directory == inode;
             at.next()) {
            if (!visit(at.key().name, at.value())) return;
        }
    }
    bool has_any(uint64_t inode) const;

    bool empty() const { return values_.empty(); }
    uint64_t bytes() const { return bytes_; }         // Names and values of all of them.
    const Values& values() const { return values_; }  // By inode, then name.
    uint64_t hash() const { return hash_; }           // 0 when there is nothing.
    uint64_t walk_hash() const;                       // The same, computed from scratch.

    void persist(auto& archive) { archive(values_, bytes_, hash_); }
    bool discard(size_t* nodes) { return values_.discard(nodes); }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    static uint64_t hash_of(uint64_t inode, std::string_view name, std::string_view value);

    Values values_;
    uint64_t bytes_ = 0;
    uint64_t hash_ = 0;
};

}  // namespace sandstore
