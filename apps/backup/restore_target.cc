#include "apps/backup/restore_target.h"

#include <map>

#include "actors/fs/limits.h"
#include "actors/objects/object_keys.h"
#include "apps/common/remote_path.h"
#include "apps/common/remove_tree.h"
#include "client/calls.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr std::string_view kLossesAttribute = "user.sandstore-restore-losses";

Result<std::vector<pb::DirectoryEntry>> list_page(Client& client, const std::string& path,
                                                  const std::string& after = "") {
    constexpr uint32_t kPageEntries = 1000;
    pb::Query query;
    query.mutable_list_directory()->mutable_at()->set_path(path);
    query.mutable_list_directory()->set_after(after);
    query.mutable_list_directory()->set_limit(kPageEntries);
    const Message reply = ask_cluster(client, message_of(std::move(query)));
    if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return status;
    const auto& entries = reply->query_result().entries();
    return std::vector<pb::DirectoryEntry>(entries.begin(), entries.end());
}

}  // namespace

RestoreTarget::RestoreTarget(Client& client, std::string into, std::string backup_id)
    : client_(client), into_(tidy_path(into)) {
    const std::string parent = into_.substr(0, into_.rfind('/') + 1);
    std::string name = base_name(into_);
    if (str_cat(".restored-", name, "-", backup_id).size() > kNameBytesMax) name = str_format("%08x", crc32c(name));
    work_ = str_cat(parent, ".restore-", name.empty() ? "" : str_cat(name, "-"), backup_id);
    done_ = str_cat(parent, ".restored-", name.empty() ? "" : str_cat(name, "-"), backup_id);
}

std::unique_ptr<RestoreTarget> RestoreTarget::for_buckets(Client& client, const std::string& tag) {
    auto target = std::make_unique<RestoreTarget>(client, std::string(kBlobsDirectory), tag);
    target->is_for_buckets_ = true;
    target->work_ = str_cat(kBlobsDirectory, "/.restore-", tag);
    target->done_ = str_cat(kBlobsDirectory, "/.restored-", tag);
    return target;
}

std::unique_ptr<RestoreTarget> RestoreTarget::for_file(Client& client, const std::string& path,
                                                       const std::string& tag) {
    auto target = std::make_unique<RestoreTarget>(client, path, tag);
    target->is_for_file_ = true;
    target->work_ = str_cat(path.substr(0, path.rfind('/')), "/.restore-", tag);
    return target;
}

bool RestoreTarget::fail(std::string_view what) {
    error_ = what;
    return false;
}

// --- The place -------------------------------------------------------------------------------------------------------

bool RestoreTarget::check_absent() {
    const Result<pb::Attributes> found = client_.stat(into_, false);
    // A run that was interrupted in its last step has left its empty staging directory.
    if (found.ok()) (void)client_.remove_directory(work_);
    return found.code() == pb::STATUS_ENOENT ||
           fail(str_cat(into_, ": ",
                        found.ok() ? "already exists; use --into=/DIRECTORY to restore it elsewhere" : found.text()));
}

bool RestoreTarget::check() {
    if (is_for_file_) return check_absent();
    const Result<pb::Attributes> done = client_.stat(done_);
    moving_ = done.ok();
    if (!done.ok() && done.code() != pb::STATUS_ENOENT) return fail(str_cat(done_, ": ", done.text()));
    return moving_ || is_for_buckets_ || check_empty();
}

bool RestoreTarget::prepare() {
    if (moving_) return true;
    const std::string parent = work_.substr(0, work_.rfind('/'));
    if (!parent.empty()) {
        const Result<pb::Attributes> made = client_.make_directory(parent, true);
        if (!made.ok()) return fail(str_cat(parent, ": ", made.text()));
    }
    Result<pb::Attributes> work = client_.make_directory(work_, false, 0700);
    made_work_ = work.ok();
    if (work.code() == pb::STATUS_EEXIST) work = client_.make_directory(work_, true, 0700);
    if (!work.ok()) return fail(str_cat(work_, ": ", work.text()));
    work_inode_ = work->inode();
    // A default ACL that it has inherited would be passed on to every restored file.
    for (const std::string_view name : {AttributeTable::kDefaultAcl, AttributeTable::kAccessAcl}) {
        const ClientStatus status = work->extended() ? client_.set_extended_attribute(work_, name, {}) : ClientStatus();
        if (!status.ok() && status.code != pb::STATUS_ENODATA) return fail(str_cat(work_, ": ", status.text()));
    }
    writer_ = std::make_unique<TreeWriter>(client_, work_inode_);
    return learn_existing();
}

bool RestoreTarget::check_empty() {
    const Result<std::vector<pb::DirectoryEntry>> entries = list_page(client_, into_);
    if (!entries.ok() && entries.code() == pb::STATUS_ENOENT && into_ != "/") return true;
    if (!entries.ok()) return fail(str_cat(into_, ": ", entries.text()));
    for (const pb::DirectoryEntry& entry : *entries) {
        const std::string path = join_path(into_, entry.name());
        // S3 leaves its directory behind when the last bucket is deleted. RestoreJob checks for buckets.
        const bool is_of_s3 = path == kBlobsDirectory && entry.attributes().type() == pb::FILE_TYPE_DIRECTORY;
        if (path == work_ || is_of_s3) continue;
        if (into_ != "/") return fail(str_cat(into_, ": not empty; restore into a directory that does not exist yet"));
        if (entry.name().starts_with(".restore-") || entry.name().starts_with(".restored-")) {
            return fail(str_cat("the cluster is not empty: ", one_line(path),
                                " belongs to another restore that was interrupted; resume that, or remove it"));
        }
        return fail(str_cat("the cluster is not empty: it has ", one_line(path),
                            ". Use --table, --bucket or --into=/DIRECTORY to restore next to existing data"));
    }
    return true;
}

// What an earlier run has left.
bool RestoreTarget::learn_existing() {
    const Result<std::vector<pb::DirectoryEntry>> entries = list_page(client_, work_);
    if (!entries.ok()) return fail(str_cat(work_, ": ", entries.text()));
    if (entries->empty()) return true;
    existing_ = std::make_unique<ExportedNamespace>();
    if (ClientStatus status = export_namespace(client_, existing_.get()); !status.ok()) return fail(status.text());
    comparer_ = std::make_unique<TreeComparer>(*existing_, work_inode_);
    return true;
}

// --- Writing ---------------------------------------------------------------------------------------------------------

bool RestoreTarget::add(const pb::BackupEntry& entry, uint64_t same_as) {
    if (!error_.empty()) return false;
    const uint64_t inode = comparer_ == nullptr ? 0 : comparer_->find(entry);
    if (entry.directory()) {
        writer_->add_directory(entry);
        return false;
    }
    if (entry.other_name()) {
        // The link of an earlier run leads to the incomplete file if that has been written again.
        const bool is_stale =
            inode != 0 && (replaced_inodes_.contains(inode) || !comparer_->difference(entry, inode).empty());
        if (!is_stale || remove_existing(entry, inode)) writer_->add_name(entry);
        return false;
    }
    if (inode != 0 && comparer_->difference(entry, inode).empty()) {
        ++kept_files_;
        writer_->note_existing(entry, inode);
        return false;
    }
    if (inode != 0 && !remove_existing(entry, inode)) return false;
    if (inode != 0 && entry.has_other_names()) replaced_inodes_.put(inode);
    if (entry.type() != pb::FILE_TYPE_NONE) {
        writer_->add_node(entry);
        return false;
    }
    if (same_as != 0) {
        writer_->add_clone(entry, same_as);
        return false;
    }
    writer_->begin_file(entry);
    return writer_->failure().ok();
}

// Half a file from an earlier run: its holes must be holes again.
bool RestoreTarget::remove_existing(const pb::BackupEntry& entry, uint64_t inode) {
    pb::Mutation mutation;
    pb::At& at = *mutation.mutable_remove_file()->mutable_at();
    const uint64_t parent = comparer_->inode_of_directory(entry.parent());
    // The comparer knows only the directories below the staging directory.
    SANDSTORE_CHECK(parent != kRootInode && !moving_, entry.name(), " is outside of ", work_);
    at.set_inode(parent);
    at.set_path(entry.name());
    mutation.mutable_remove_file()->set_inode(inode);  // Nothing that somebody else has put there meanwhile.
    const Message reply = ask_cluster(client_, message_of(std::move(mutation)));
    const ClientStatus status(status_of_reply(reply));
    return status.ok() || status.code == pb::STATUS_ENOENT || fail(str_cat(entry.name(), ": ", status.text()));
}

void RestoreTarget::abandon() {
    if (moving_ || !made_work_) return;
    writer_->settle();
    SANDSTORE_CHECK(base_name(work_).starts_with(".restore-"), work_, " is no staging directory");
    (void)remove_tree(client_, work_);
}

bool RestoreTarget::finish_writing() {
    if (!error_.empty()) return false;
    const ClientStatus status = writer_->finish();
    return status.ok() || fail(status.text());
}

// --- Comparing -------------------------------------------------------------------------------------------------------

bool RestoreTarget::begin_comparing() {
    existing_ = std::make_unique<ExportedNamespace>();
    if (ClientStatus status = export_namespace(client_, existing_.get()); !status.ok()) return fail(status.text());
    comparer_ = std::make_unique<TreeComparer>(*existing_, work_inode_);
    return true;
}

bool RestoreTarget::compare(const pb::BackupEntry& entry) {
    compared_inode_ = comparer_->find(entry);
    if (compared_inode_ == work_inode_) return true;  // Its attributes come with its place.
    const std::string difference = comparer_->difference(entry, compared_inode_);
    return difference.empty() || fail(str_cat(entry.name(), ": differs from the backup: ", difference));
}

bool RestoreTarget::end_comparing() {
    const uint64_t beside = comparer_->entries_beside();
    return beside == 0 ||
           fail(str_cat(work_, ": ", beside, " entries are not in the backup; another client may have written there. ",
                        "Remove that directory and run the command again"));
}

bool RestoreTarget::note_losses() {
    if (!is_for_buckets_ && into_ != "/") return true;  // It appears in one step.
    const ClientStatus status = client_.set_extended_attribute(work_, kLossesAttribute, "1");
    return status.ok() || fail(str_cat(work_, ": ", status.text()));
}

bool RestoreTarget::has_losses() {
    return client_.extended_attribute(done_, kLossesAttribute).code() != pb::STATUS_ENODATA;
}

// --- Into place ------------------------------------------------------------------------------------------------------

bool RestoreTarget::move_file() {
    ClientStatus status = client_.rename(join_path(work_, base_name(into_)), into_, true);
    // A damaged file has been discarded.
    if (status.ok() || status.code == pb::STATUS_ENOENT) status = client_.remove_directory(work_);
    return status.ok() || fail(str_cat(into_, ": ", status.text()));
}

// The root and /.objects cannot be replaced, so their entries move one by one. The new name of the staging directory
// records that everything in it is complete.
bool RestoreTarget::move_into_place(const pb::BackupEntry& root) {
    if (is_for_file_) return move_file();
    const bool is_merged = is_for_buckets_ || into_ == "/";
    if (!is_merged && !set_root_attributes(root, work_)) return false;
    if (!moving_) {
        const std::string& name = is_merged ? done_ : into_;
        const ClientStatus moved = client_.rename(work_, name);
        if (!moved.ok()) return fail(str_cat(name, ": ", moved.text()));
    }
    // The root's settings come first: data that moves below a higher replication factor is raised to it.
    if (is_merged && !is_for_buckets_ && (root.copies() != 0 || root.has_coding())) {
        pb::SetAttributes storage = storage_of(root);
        storage.mutable_at()->set_path(into_);
        const Result<pb::Attributes> set = client_.set_attributes(std::move(storage));
        if (!set.ok()) return fail(str_cat(into_, ": ", set.text()));
    }
    return !is_merged || merge(done_, into_);
}

// Below /.objects an entry that exists is kept: a blob is written once, so the same name means the same content.
bool RestoreTarget::merge(const std::string& from, const std::string& to) {
    for (std::string after;;) {
        const Result<std::vector<pb::DirectoryEntry>> staged = list_page(client_, from, after);
        if (!staged.ok()) return fail(str_cat(from, ": ", staged.text()));
        if (staged->empty()) return true;
        for (const pb::DirectoryEntry& entry : *staged) {
            const std::string source = join_path(from, entry.name());
            const std::string path = join_path(to, entry.name());
            const bool is_of_s3 = path == kBlobsDirectory || to != "/";
            const Result<pb::Attributes> found = client_.stat(path, false);
            if (!found.ok() && found.code() != pb::STATUS_ENOENT) return fail(str_cat(path, ": ", found.text()));
            if (!found.ok() || !is_of_s3 || found->type() != entry.attributes().type()) {
                const ClientStatus moved = client_.rename(source, path, true);
                if (!moved.ok()) return fail(str_cat(path, ": ", moved.text()));
            } else if (found->type() == pb::FILE_TYPE_DIRECTORY) {
                if (!merge(source, path) || !merge_settings(source, entry.attributes(), path)) return false;
            }
        }
        after = staged->back().name();
    }
}

// A directory that exists keeps its settings, and gets those that it lacks.
bool RestoreTarget::merge_settings(const std::string& from, const pb::Attributes& staged, const std::string& to) {
    const Result<pb::Attributes> existing = client_.stat(to);
    if (!existing.ok()) return fail(str_cat(to, ": ", existing.text()));
    pb::SetAttributes storage;
    storage.mutable_at()->set_inode(existing->inode());
    if (existing->copies() == 0 && staged.copies() != 0) storage.set_copies(staged.copies());
    if (existing->coding().data() == 0 && staged.coding().data() != 0) *storage.mutable_coding() = staged.coding();
    ClientStatus status = client_.set_attributes(std::move(storage)).status();
    const Result<std::vector<std::string>> names = client_.extended_attributes(from);
    if (status.ok()) status = names.status();
    for (size_t i = 0; status.ok() && i < names->size(); ++i) {
        status = client_.extended_attribute(to, (*names)[i]).status();
        if (status.code != pb::STATUS_ENODATA) continue;
        const Result<std::string> value = client_.extended_attribute(from, (*names)[i]);
        status = value.ok() ? client_.set_extended_attribute(to, (*names)[i], *value) : value.status();
    }
    return status.ok() || fail(str_cat(to, ": ", status.text()));
}

// An ACL changes the mode too, so the mode comes last.
bool RestoreTarget::set_root_attributes(const pb::BackupEntry& root, const std::string& path) {
    for (const pb::BackupAttribute& attribute : root.attributes()) {
        const ClientStatus set = client_.set_extended_attribute(path, attribute.name(), attribute.value());
        if (!set.ok()) return fail(str_cat(path, ": ", attribute.name(), ": ", set.text()));
    }
    pb::SetAttributes attributes = attributes_of(root);
    attributes.mutable_at()->set_path(path);
    const Result<pb::Attributes> set = client_.set_attributes(std::move(attributes));
    return set.ok() || fail(str_cat(path, ": ", set.text()));
}

bool RestoreTarget::finish(const pb::BackupEntry& root) {
    if (!is_for_buckets_ && into_ != "/") return true;
    // The root's settings must be in place before a new run stops finding this one. The removal changes its times.
    if (!is_for_buckets_ && !set_root_attributes(root, into_)) return false;
    SANDSTORE_CHECK(base_name(done_).starts_with(".restored-"), done_, " is no staging directory");
    if (const std::vector<RemovalFailure> failures = remove_tree(client_, done_); !failures.empty()) {
        return fail(str_cat(failures[0].path, ": ", failures[0].status.text()));
    }
    return is_for_buckets_ || set_root_attributes(root, into_);
}

}  // namespace sandstore
