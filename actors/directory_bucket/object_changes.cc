#include "actors/directory_bucket/object_changes.h"

#include "actors/directory_bucket/object_attributes.h"
#include "actors/directory_bucket/ownership.h"
#include "actors/directory_bucket/pruning.h"
#include "actors/directory_bucket/served_tree.h"
#include "actors/directory_bucket/source_guard.h"
#include "actors/fs/moved_files.h"
#include "actors/objects/lineage.h"
#include "actors/objects/object_keys.h"
#include "runtime/features/objects.h"
#include "runtime/features/replication.h"

namespace sandstore {

class FileObjectChange {
 public:
    FileObjectChange(const pb::Mutation& mutation, const Occasion& when, Namespace* files, pb::MutationResult* result)
        : request_(mutation.has_commit_extents() ? mutation.commit_extents().object() : mutation.change_file_object()),
          step_(request_.change()),
          extents_(mutation.commit_extents().extents()),
          when_(when),
          files_(*files),
          tree_(files_, request_.has_caller() ? &request_.caller() : nullptr),
          result_(result) {
        when_.has_caller = request_.has_caller();
        when_.umask = kUmask;
    }

    Outcome apply() {
        if (request_.has_bind()) return bind();
        if (Outcome outcome = tree_.open(request_.directory()); !outcome.ok()) return outcome;
        const std::string& key = request_.has_lease() ? request_.lease() : step_.key();
        if (Outcome outcome = tree_.find(key, &place_); !outcome.ok()) return outcome;
        exists_ = tree_.is_object(place_.inode);
        if (exists_) describe_file(files_, place_.inode, ObjectDetail::kFull, &current_);
        if (request_.has_lease()) return lease();
        if (step_.put().kept_inode() != 0) return replace_metadata(step_.put());
        if (step_.has_put()) return put(step_.put().object());
        if (step_.has_remove()) return remove();
        if (step_.has_amend()) return amend(step_.amend());
        return {pb::STATUS_INVALID_ARGUMENT, "invalid operation on a directory bucket"};
    }

 private:
    using Attributes = std::map<std::string, std::string>;

    static constexpr uint32_t kUmask = 022;
    static constexpr uint32_t kNewFileMode = 0666;
    static constexpr uint32_t kAccessBits = 0777;
    // Objects leave a part of this limit to the clients of the file system.
    static constexpr size_t kObjectLeasesMax = kLeasesMax / 4 * 3;

    Outcome bind() {
        pb::At at;
        at.set_path(request_.directory().path());
        uint64_t id = 0;
        if (Outcome outcome = files_.locate_existing(at, &id); !outcome.ok()) return outcome;
        if (!files_.inodes_.at(id).is_directory()) return pb::STATUS_ENOTDIR;
        if (!tree_.can_serve(id))
            return {pb::STATUS_EINVAL, "the root, /.objects, snapshots and the trash cannot be served"};
        files_.attributes_.remove(id, AttributeTable::kImplicitDirectory);  // An enclosing bucket must not prune it.
        if (request_.has_pruning())
            files_.attributes_.set(id, AttributeTable::kImplicitDirectory, std::string(kServedMark));
        files_.fill_attributes(id, result_->mutable_attributes());
        return {};
    }

    Outcome lease() {
        if (!exists_) return pb::STATUS_ENOENT;
        if (Outcome outcome = tree_.may_read(place_.directory, place_.inode); !outcome.ok()) return outcome;
        if (current_.file().content() != 0 && files_.lease_count() < kObjectLeasesMax) {
            pb::LeaseFile wanted;
            wanted.mutable_at()->set_inode(place_.inode);
            when_.session = Namespace::kObjectReader;
            if (Outcome outcome = files_.lease_file(wanted, when_, result_); !outcome.ok()) return outcome;
            current_.mutable_file()->set_lease_id(result_->lease_id());
        }
        *result_->mutable_object()->mutable_leased() = std::move(current_);
        return {};
    }

    Outcome check_conditions() const {
        if (!exists_) return step_.has_if_match() ? Outcome(pb::STATUS_ENOENT) : Outcome();
        const bool matches = !step_.has_if_match() || step_.if_match() == "*" || step_.if_match() == etag_of(current_);
        return matches && !step_.put().if_absent() ? Outcome() : Outcome(pb::STATUS_EEXIST);
    }

    // --- Attributes

    static Outcome check_fits(const Attributes& attributes) {
        for (const auto& [name, value] : attributes) {
            if (name.size() > kNameBytesMax || value.size() > kAttributeValueBytesMax) return pb::STATUS_E2BIG;
        }
        if (attributes.size() > kAttributesPerInodeMax / 2) return pb::STATUS_E2BIG;
        return {};
    }

    void add_lineage(Attributes* attributes) const {
        pb::ObjectVersion next;
        if (when_.level >= feature::kLineage) set_lineage(step_.origin(), &current_, &next);
        if (next.has_lineage()) store_lineage(next.lineage(), attributes);
    }

    void replace_attributes(uint64_t id, const Attributes& attributes) {
        std::vector<std::string> old;
        files_.attributes_.for_each(id, [&old](const std::string& name, const std::string&) {
            if (name.starts_with(kHeaderAttributes) || AttributeTable::is_of_object(name)) old.push_back(name);
            return true;
        });
        for (const std::string& name : old) files_.attributes_.remove(id, name);
        for (const auto& [name, value] : attributes) files_.attributes_.set(id, name, value);
        files_.inodes_.edit(id)->touch(when_.time_us);
    }

    // An inode that stays is changed only by a new value. Otherwise a client that sends all headers back with another
    // Content-Type would undo a later chmod.
    void choose_ownership(const Attributes& attributes, uint64_t kept_inode) {
        if (!request_.restores_ownership()) return;
        const auto header = attributes.find(std::string(kHeaderAttributes) + kOwnershipHeader);
        if (header == attributes.end()) return;
        const std::string* stored = kept_inode == 0 ? nullptr : files_.attributes_.find(kept_inode, header->first);
        if (stored == nullptr || *stored != header->second) ownership_ = parse_ownership(header->second);
    }

    // Existing directories follow a change of the header, which is how a chmod of the original directory arrives.
    // Other content may come from anywhere, so it never opens a directory further.
    void follow_directory_changes(bool is_in_place) {
        if (!ownership_ || !exists_) return;
        const std::string* stored =
            files_.attributes_.find(place_.inode, std::string(kHeaderAttributes) + kOwnershipHeader);
        if (stored == nullptr && !is_in_place) return;
        const FileOwnership before = parse_ownership(stored == nullptr ? "" : *stored).value_or(FileOwnership());
        uint64_t id = place_.directory;
        for (size_t height = 0; height < ownership_->directories.size() && id != tree_.top(); ++height) {
            const ModeAndOwner& wanted = ownership_->directories[height];
            const bool is_new = height >= before.directories.size() || before.directories[height] != wanted;
            const bool widens = (wanted.mode & ~files_.inodes_.at(id).mode) != 0;
            if (is_new && (is_in_place || !widens)) restore_owner(id, wanted);
            id = files_.inodes_.at(id).parent;
        }
    }

    // An inherited ACL could admit users whom the original did not.
    void restore_owner(uint64_t id, const ModeAndOwner& wanted) {
        if (place_.inode == 0) files_.attributes_.remove(id, AttributeTable::kAccessAcl);
        set_mode_and_owner(id, wanted, &files_.inodes_, &files_.attributes_);
    }

    void restore_ownership(uint64_t id) {
        if (!ownership_) return;
        restore_owner(id, ownership_->file);
        auto edit = files_.inodes_.edit(id);
        if (edit->modify_time_us != ownership_->modify_time_us) edit->modify_time_rest_ns = 0;
        edit->modify_time_us = ownership_->modify_time_us;
        ++edit->change_time_us;  // Other content may have had this time, so the file must not count as is_as_uploaded.
    }

    // The change time stays, because an ETag may be derived from it.
    Outcome amend(const pb::ChangeObject::Amend& wanted) {
        if (!exists_) return pb::STATUS_ENOENT;
        if (Outcome outcome = tree_.may_write(place_.directory, place_.inode); !outcome.ok()) return outcome;
        if (Outcome outcome = check_conditions(); !outcome.ok()) return outcome;
        if (wanted.has_tags()) *current_.mutable_tags() = wanted.tags().tags();
        if (wanted.has_acl()) current_.set_acl(wanted.acl());
        const std::string name(AttributeTable::kObjectSettings);
        const std::string settings = settings_attribute(current_);
        if (!wanted.tags().tags().empty()) {
            if (Outcome outcome = check_fits({{name, settings}}); !outcome.ok()) return outcome;
        }
        files_.attributes_.remove(place_.inode, name);
        if (!settings.empty()) files_.attributes_.set(place_.inode, name, settings);
        return {};
    }

    // The file keeps its inode and content, whatever was written since the gateway read it.
    Outcome replace_metadata(const pb::ChangeObject::Put& put) {
        if (!exists_) return pb::STATUS_ENOENT;
        if (Outcome outcome = tree_.may_write(place_.directory, place_.inode); !outcome.ok()) return outcome;
        if (Outcome outcome = check_conditions(); !outcome.ok()) return outcome;
        if (place_.inode != put.kept_inode()) return pb::STATUS_EEXIST;
        Attributes attributes = attributes_for_object(put.object());
        if (put.kept_change_time_us() != current_.file().change_time_us()) {
            const std::string name(AttributeTable::kObjectDigests);
            attributes.erase(name);
            if (const std::string* digests = files_.attributes_.find(place_.inode, name)) attributes[name] = *digests;
        }
        add_lineage(&attributes);
        if (Outcome outcome = check_fits(attributes); !outcome.ok()) return outcome;
        choose_ownership(attributes, place_.inode);
        follow_directory_changes(true);
        replace_attributes(place_.inode, attributes);
        restore_ownership(place_.inode);
        files_.fill_attributes(place_.inode, result_->mutable_attributes());
        pb::ObjectVersion& changed = *result_->mutable_object()->mutable_leased();
        describe_file(files_, place_.inode, ObjectDetail::kFull, &changed);
        changed.clear_parts();
        changed.clear_headers();
        return {};
    }

    // --- Putting

    Outcome put(const pb::ObjectVersion& object) {
        if (Outcome outcome = tree_.may_put(place_, object.size(), when_.level); !outcome.ok()) return outcome;
        // An upload ends in a later entry of another group, so its completion can arrive twice.
        if (object.upload() != 0 && object.upload() == current_.upload() && object.etag() == current_.etag()) {
            files_.fill_attributes(place_.inode, result_->mutable_attributes());
            return {};
        }
        Attributes attributes = attributes_for_object(object);
        add_lineage(&attributes);
        if (Outcome outcome = check_conditions(); !outcome.ok()) return outcome;
        if (Outcome outcome = check_fits(attributes); !outcome.ok()) return outcome;
        if (Outcome outcome = check_content(object.size()); !outcome.ok()) return outcome;

        choose_ownership(attributes, place_.wants_directory ? place_.inode : 0);
        follow_directory_changes(false);
        tree_.choose_owner(place_.directory, &when_);
        if (request_.caller().anonymous()) choose_anonymous_modes();
        uint64_t id = 0;
        if (Outcome outcome = make_directories(&id); !outcome.ok()) return outcome;
        if (!place_.wants_directory) {
            id = make_file(id);
            add_content(id, object.size());
        }
        replace_attributes(id, attributes);
        restore_ownership(id);
        // An HTTP date cannot tell two contents of one second apart, so the file must not count as is_as_uploaded.
        if (exists_ && when_.level >= feature::kFileIdentity &&
            current_.modified_us() / 1'000'000 == when_.time_us / 1'000'000)
            ++files_.inodes_.edit(id)->change_time_us;
        if (exists_ && when_.level >= feature::kOverwriteCounts) result_->mutable_object()->set_overwrote(true);
        files_.fill_attributes(id, result_->mutable_attributes());
        return {};
    }

    // An anonymous caller does not own what it creates. So that it can continue there, new entries are as open as
    // their directory, in which everybody may replace them anyway unless it is sticky.
    void choose_anonymous_modes() {
        constexpr uint32_t kSticky = 01000;
        directory_mode_ = files_.inodes_.at(place_.directory).mode & (kAccessBits | kSticky);
        if ((directory_mode_ & kSticky) != 0) file_mode_ &= ~kUmask;
        when_.umask = 0;
    }

    Outcome check_content(uint64_t size) {
        if (request_.blob_path().empty()) {
            uint64_t end = 0;
            for (const pb::Extent& extent : extents_) end = std::max(end, extent.offset() + extent.length());
            if (end != size) return {pb::STATUS_INVALID_ARGUMENT, "the extents do not have the object's size"};
            return files_.check_chunks(extents_, when_);
        }
        blob_at_.set_path(request_.blob_path());
        if (!files_.locate(blob_at_, &blob_).ok() || blob_.inode == 0) return pb::STATUS_ETIMEDOUT;
        const Inode& blob = files_.inodes_.at(blob_.inode);
        const bool is_blob = blob.is_file() && blob.links == 1 && !blob.is_frozen() && !tree_.can_serve(blob_.parent);
        return is_blob && blob.size == size && blob.stored_bytes == size ? Outcome() : Outcome(pb::STATUS_ETIMEDOUT);
    }

    // Creates the key's missing directories, and returns its innermost one.
    Outcome make_directories(uint64_t* innermost) {
        *innermost = place_.wants_directory ? place_.inode : place_.directory;
        if (place_.found + (place_.wants_directory ? 0 : 1) >= place_.names.size()) return {};
        pb::MakeDirectory make;
        make.mutable_at()->set_inode(tree_.top());
        make.mutable_at()->set_path(step_.key().substr(0, step_.key().rfind('/')));
        make.set_mode(directory_mode_);
        if (Outcome outcome = files_.make_missing_directories(make, when_, innermost); !outcome.ok()) return outcome;
        size_t height = place_.wants_directory ? 0 : 1;  // Above the object.
        for (uint64_t id = *innermost; id != place_.directory; id = files_.inodes_.at(id).parent, ++height) {
            if (ownership_ && height > 0 && height <= ownership_->directories.size())
                restore_owner(id, ownership_->directories[height - 1]);
            files_.attributes_.set(id, AttributeTable::kImplicitDirectory, implicit_mark(files_.inodes_.at(id)));
        }
        return {};
    }

    // The new file is open to the same users as the one that it replaces.
    uint64_t make_file(uint64_t directory) {
        const std::string_view name = place_.names.back();
        if (!exists_) return files_.add_child(directory, name, InodeKind::kFile, file_mode_, when_);
        const Inode old = files_.inodes_.at(place_.inode);
        const uint32_t copies = files_.inodes_.copies_of(place_.inode);
        const std::string* old_acl = files_.attributes_.find(place_.inode, AttributeTable::kAccessAcl);
        const std::string acl = old_acl == nullptr ? "" : *old_acl;
        files_.remove_child(directory, name, place_.inode, when_);
        const uint64_t id = files_.add_child(directory, name, InodeKind::kFile, kNewFileMode, when_);
        files_.attributes_.remove(id, AttributeTable::kAccessAcl);
        if (!acl.empty()) files_.attributes_.set(id, AttributeTable::kAccessAcl, acl);
        files_.inodes_.set_copies(id, copies);
        auto edit = files_.inodes_.edit(id);
        edit->uid = old.uid;
        edit->gid = old.gid;
        edit->mode = static_cast<uint16_t>(old.mode & kAccessBits);
        return id;
    }

    void add_content(uint64_t id, uint64_t size) {
        Namespace::Content content;
        if (blob_.inode != 0) {
            content = files_.give_up_content(blob_.inode);
            files_.remove_child(blob_.parent, blob_.name, blob_.inode, when_);
        } else {
            for (const pb::Extent& extent : extents_) files_.add_extent(id, 0, extent, &content);
        }
        {
            auto edit = files_.inodes_.edit(id);
            Namespace::store(content, edit);
            edit->size = size;
        }
        files_.count_size(id, 0);
        if (blob_.inode == 0) return result_->set_raises_copies(files_.protect_extents(id, extents_, when_));
        files_.adopt_content(content, blob_.inode, id, when_);
        const std::optional<Protection> before = files_.protection_before_move(blob_.parent, when_);
        const std::optional<Protection> now = files_.protection_before_move(id, when_);
        result_->set_raises_copies(before && now && now->exceeds(*before));
    }

    // --- Removing

    Outcome remove() {
        if (step_.remove().moved() && place_.wants_directory) {  // As if its last file had just been deleted.
            if (place_.inode != 0) prune_parents(true);
            return {};
        }
        if (!exists_ || step_.remove().version() > kNullVersion) {
            exists_ = false;
            return check_conditions();
        }
        if (Outcome outcome = tree_.may_remove(place_.directory, place_.inode); !outcome.ok()) return outcome;
        if (Outcome outcome = check_conditions(); !outcome.ok()) return outcome;
        if (place_.wants_directory && files_.inodes_.at(place_.inode).entries != 0) {
            if (files_.is_empty(place_.inode)) return {pb::STATUS_ENOTDIR, "the directory has files in its trash"};
            if (Outcome outcome = tree_.may_write(place_.directory, place_.inode); !outcome.ok()) return outcome;
            replace_attributes(place_.inode, {{std::string(AttributeTable::kImplicitDirectory),
                                               implicit_mark(files_.inodes_.at(place_.inode))}});
            if (request_.has_pruning()) prune_parents(true);
            return {};
        }
        if (Outcome guard = check_unguarded(files_, &files_.journal_, place_.inode, when_, result_); !guard.ok())
            return guard;
        if (step_.remove().moved()) {
            MovedFiles(&files_).remove(place_.directory, place_.names.back(), place_.inode, when_);
            // The file may need its directory again. The client has that pruned when it is sure.
            if (files_.open_files_.is_removed(place_.inode)) return {};
        } else {
            files_.remove_child(place_.directory, place_.names.back(), place_.inode, when_);
        }
        prune_parents(false);
        return {};
    }

    // Detaches the whole chain of empty directories at once: one by one, the cost would be quadratic in its length.
    void prune_parents(bool stays) {
        const auto [top, depth] = find_pruned(tree_, request_, place_, stays);
        if (top != 0 && guarding_rule(files_, &files_.journal_, top, when_).empty())
            files_.remove_for_good(files_.inodes_.at(top).parent, place_.names[depth], top, when_);
    }

    const pb::ChangeFileObject& request_;
    const pb::ChangeObject& step_;
    const Namespace::RequestedExtents& extents_;
    Occasion when_;
    Namespace& files_;
    ServedTree tree_;
    uint32_t directory_mode_ = kAccessBits;  // Of new ones, before the umask.
    uint32_t file_mode_ = kNewFileMode;
    pb::MutationResult* result_;
    ServedTree::Place place_;
    bool exists_ = false;
    pb::ObjectVersion current_;
    std::optional<FileOwnership> ownership_;  // That a put restores.
    pb::At blob_at_;
    Namespace::Located blob_;  // Points into `blob_at_`.
};

Outcome change_file_object(const pb::Mutation& mutation, const Occasion& when, Namespace* files,
                           pb::MutationResult* result) {
    return FileObjectChange(mutation, when, files, result).apply();
}

}  // namespace sandstore
