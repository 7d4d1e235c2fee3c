// Whether a caller (messages/access.proto) may do something with files: exports first, then what POSIX says of modes,
// access control lists, sticky directories and owners. Asked where the operation is applied or read, so that nothing
// changes between the decision and the deed. It only looks; one is made for each request.
//
// Inode numbers can be guessed, so naming one gives no more than a path would: there must be a way to it from the root,
// through directories that the caller may search. What is wrong with a request apart from rights is left for the
// operation to say.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <vector>

#include "actors/fs/acting_user.h"
#include "actors/fs/namespace.h"

namespace sandstore {

class Permissions {
 public:
    // Of a tree that somebody without root's rights removes or copies in one step: each name is looked at.
    static constexpr uint64_t kTreeNamesMax = 2048;

    // Both must outlive it. `session`: the caller's own, or 0.
    Permissions(const Namespace& files, const pb::Caller& caller, uint64_t session);

    // EACCES, EPERM or EROFS when it is not allowed. Sets in `when` whose it is that the mutation makes.
    Outcome check(const pb::Mutation& mutation, Occasion* when);
    // After check(): the file that is to lose its set-id bits by the change; 0: none.
    uint64_t loses_set_id() const { return loses_set_id_; }
    Outcome check(const pb::Query& query);
    // After a successful check() of a query: adds what must stay as it is for the query to remain allowed.
    void add_conditions(pb::LeaseConditions* conditions) const;
    void conceal(pb::Changes* changes);  // The names that the caller could not list.
    // Drops the changes outside the caller's exports, in snapshots, and of trash directories.
    void keep_exported(pb::Changes* changes);

 private:
    friend class ServedTree;  // It walks paths without following symbolic links.

    enum Right : uint32_t { kSearch = 1, kWrite = 2, kRead = 4 };
    using AtEnd = Namespace::AtEnd;

    // An inode as the caller comes to it.
    struct Reached {
        uint64_t id = 0;                   // 0: there is none.
        const pb::Export* rule = nullptr;  // The nearest one above. Null: none.
        bool is_reachable = false;
        bool is_upload = false;       // Of this session.
        bool is_object_data = false;  // /.objects, or its copy in a snapshot. No export covers it.
        bool reserves_name = false;   // Of Place::directory: the caller may not create the name that was looked up.
    };
    struct Place {
        Reached directory;  // Not there when the inode was named by its number.
        Reached target;
    };

    // Who is where, and with which rights (permissions.cc).
    void add_export(const pb::Export& rule);
    Reached below(const Reached& directory, uint64_t id) const;
    bool is_object_data(uint64_t directory, uint64_t id) const;
    bool holds_object_data(uint64_t id) const;
    bool is_reserved(const Reached& directory, std::string_view name) const;
    Reached reach_directory(uint64_t id);
    Reached reach(uint64_t id);
    Reached reach_removed(uint64_t id);
    Outcome find(const pb::At& at, AtEnd at_end, Place* place);
    const Inode& inode_of(const Reached& reached) const { return files_.inodes_.at(reached.id); }
    Reached ruling(Reached what) const;
    ActingUser user_at(const Reached& where) const;
    bool is_squashed(const Reached& where) const { return user_at(where).is_squashed(); }
    bool is_root(const Reached& where) const { return user_at(where).is_root(); }
    bool is_user(const Reached& where, uint32_t uid) const { return user_at(where).is_user(uid); }
    bool is_in_group(const Reached& where, uint32_t gid) const { return user_at(where).is_in_group(gid); }
    bool owns(const Reached& what) const { return is_root(what) || is_user(what, inode_of(what).uid); }
    bool has_rights(const Reached& what, uint32_t rights) const;
    Outcome check_exported(const Reached& what, bool to_change) const;
    Outcome may(const Reached& what, uint32_t rights) const;
    Outcome may_use_content(const Place& place, uint32_t rights) const;
    Outcome may_look(const pb::At& at, AtEnd at_end, uint32_t rights);
    Outcome may_see_path(const pb::At& at);
    bool has_lease(uint64_t inode, uint64_t content) const;
    Outcome may_get_attribute(const pb::GetExtendedAttribute& query);

    // What each change needs (permissions_changes.cc).
    Outcome check_operation(const pb::Mutation& mutation);
    void choose_owner(const Reached& where);
    Outcome may_add(const Reached& directory, uint32_t file_mode = 0);
    Outcome may_make(const pb::At& at, AtEnd at_end, uint32_t file_mode = 0);
    Outcome may_make_directories(const pb::At& at);
    Outcome may_make_node(const pb::MakeNode& request);
    Outcome may_take_away(const Place& place) const;
    Outcome may_trash(const Place& place, uint64_t keep_us) const;
    Outcome may_remove(const pb::At& at, uint64_t keep_us);
    Outcome may_rename(const pb::Rename& request);
    Outcome may_link(const pb::LinkFile& request);
    Outcome may_write(const Place& place);
    Outcome may_write(const pb::At& at);
    Outcome may_set_mode(const Reached& what, uint32_t mode) const;
    Outcome may_set(const Place& place, const pb::SetAttributes& request);
    Outcome may_commit(const pb::CommitExtents& request);
    Outcome may_use_lease(uint64_t id) const;
    Outcome may_put(const pb::At& at, Place* place);
    Outcome may_lease(const pb::LeaseFile& request);
    Outcome may_publish(const pb::PublishFile& request);
    Outcome may_set_attribute(const pb::SetExtendedAttribute& request);
    Outcome may_lock(const pb::LockFile& request);
    Outcome may_remove_tree(const pb::At& at, uint64_t keep_us);
    Outcome may_copy_tree(const pb::CopyTree& request);
    Outcome may_snapshot(const pb::At& at);
    template <typename Check>
    Outcome check_all_below(const Reached& top, Check check) const;

    const Namespace& files_;
    const pb::Caller& caller_;
    const uint64_t session_;
    std::map<uint64_t, const pb::Export*> exports_;  // By their directories.
    std::set<uint64_t> above_exports_;               // Directories that lead to one.
    std::set<uint64_t> above_squashed_;              // Likewise, to one with squash.
    std::vector<EntryView> export_names_;            // In the paths of exports, up to the first that is missing.
    std::map<uint64_t, Reached> directories_;        // That were reached before.
    uint32_t uid_ = 0;                               // Of what is made.
    uint32_t gid_ = 0;
    uint64_t loses_set_id_ = 0;
    bool publishes_in_place_ = false;  // kPublishInPlaceLevel
    bool protects_reserved_ = true;    // False for log entries below kReservedNamesLevel.
};

}  // namespace sandstore
