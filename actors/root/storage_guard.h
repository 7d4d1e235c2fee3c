// Keeps file and table clients, administrators included, from changing what S3 and the etcd gateway store in the root
// group: the directory /.objects, and the tables of service_tables.h. It applies to the mutations that the leader has
// marked with STORAGE_ACCESS_GUARDED, after permissions have been checked.
//
// Such a mutation can still set replication factors, erasure coding and quotas in /.objects. It can also add what is
// missing there in the way that `backup restore` does, because the restore of an earlier release cannot identify
// itself.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "actors/fs/namespace.h"
#include "actors/root/group_table.h"

namespace sandstore {

class StorageGuard {
 public:
    // Both must outlive the guard, which serves one request.
    StorageGuard(const Namespace& files, const GroupTable& groups);

    // EPERM if the mutation would change a service's storage. Other errors are left to the operation.
    Outcome check(const pb::Mutation& mutation) const;

    // If `request` changes the root's replication factor or erasure coding, and that would weaken a bucket that
    // inherits the setting, returns the change that gives /.objects the current one as its own.
    std::optional<pb::SetAttributes> settings_to_keep(const pb::SetAttributes& request,
                                                      const StorageDefaults& defaults) const;

    // The inode of /.objects if `directory` is the root, or of its copy if `directory` is a snapshot of the root that
    // an earlier release made. Otherwise 0. Listings, clones and snapshots of `directory` leave that inode out.
    uint64_t hidden_in(uint64_t directory) const;
    // As Namespace::list_directory() and stat(), but /.objects is found only by its path from the root. A mount looks
    // names up in an inode, so it never finds it.
    Outcome list_directory(const pb::ListDirectory& query, pb::QueryResult* result) const;
    Outcome stat(const pb::Stat& query, pb::QueryResult* result) const;

 private:
    using AtEnd = Namespace::AtEnd;
    using Located = Namespace::Located;
    enum class Zone : uint8_t {
        kFiles,
        kObjects,  // /.objects and all below it, except:
        kSpare,    // a restore's staging directory, and trash or snapshots that an earlier release has left there.
    };

    bool has_bucket_tables() const;
    bool is_restore_finishing() const;
    bool has_name_with_prefix(uint64_t directory, std::string_view prefix, uint64_t inode = 0) const;
    bool is_restored(uint64_t directory) const;
    Zone zone_of_directory(uint64_t directory) const;
    Zone zone_of_name(const Located& place) const;
    bool is_object_data(uint64_t inode) const;

    bool may_change_name(const pb::At& at) const;
    bool may_remove(const pb::At& at) const;
    bool may_write(const pb::At& at, AtEnd at_end = AtEnd::kFollow) const;
    bool may_make_directory(const pb::MakeDirectory& request) const;
    bool may_rename(const pb::Rename& request) const;
    bool may_set(const pb::SetAttributes& request) const;
    bool may_set(const pb::SetExtendedAttribute& request) const;
    bool allows(const pb::Mutation& mutation) const;
    bool weakens_buckets(const FileCoding& coding, const StorageDefaults& defaults) const;

    const Namespace& files_;
    const GroupTable& groups_;
    uint64_t objects_ = 0;  // /.objects. 0: it does not exist, or it is a user's directory from before S3 was used.
};

}  // namespace sandstore
