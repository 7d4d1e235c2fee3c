#include "actors/root/file_journal.h"

#include "actors/directory_bucket/object_attributes.h"
#include "actors/directory_bucket/object_changes.h"
#include "actors/directory_bucket/served_tree.h"
#include "actors/directory_bucket/source_guard.h"
#include "actors/fs/file_events.h"
#include "actors/fs/prefetch.h"
#include "actors/journal/subscriptions.h"
#include "actors/objects/object_keys.h"
#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kStoredNumberBytes = sizeof(uint64_t);
constexpr uint64_t kTreeRecordsMax = 256;     // For the files of one directory, in all its subscriptions together.
constexpr size_t kUnclosedStepsMax = 16'384;  // Files and directories that one read examines.
constexpr int kUnclosedListedMax = 1024;
constexpr std::string_view kReplicationReaders = "replication/";

std::string unclosed_key(uint64_t inode) {
    return "p" + big_endian(inode);
}

// The entry of an unclosed file begins with its due time, which the latest possible one follows.
std::string due_key(std::string_view unclosed, uint64_t inode) {
    return "q" + std::string(unclosed.substr(0, kStoredNumberBytes)) + big_endian(inode);
}

uint64_t latest_due_us(std::string_view unclosed) {
    return from_big_endian(unclosed.substr(kStoredNumberBytes, kStoredNumberBytes));
}

pb::JournalRecord record_in(const FileEvent& event) {
    pb::JournalRecord record;
    record.ParseFromString(event.record);
    return record;
}

const pb::ChangeFileObject& object_change_in(const pb::Mutation& mutation) {
    return mutation.has_commit_extents() ? mutation.commit_extents().object() : mutation.change_file_object();
}

// Differs after every change that a replica must follow.
std::string ownership_state(const Namespace& files, uint64_t id) {
    const Inode inode = files.inodes().at(id);
    const std::string* acl = files.attributes().find(id, AttributeTable::kAccessAcl);
    return str_cat(uint32_t{inode.mode}, ":", inode.uid, ":", inode.gid, ":",
                   inode.is_file() ? inode.modify_time_us : 0, ":", acl == nullptr ? "" : *acl);
}

}  // namespace

Outcome FileJournal::change(const pb::ChangeJournal& request, pb::JournalPage* page) {
    Outcome outcome;
    if (request.has_subscribe()) outcome = ServedTree(files_, nullptr).open(request.subscribe().directory());
    if (!outcome.ok()) return outcome;
    journal::despite_damage(&store_, files_.index_, [&] {
        outcome = journal::change(&store_, request, files_.clock_us_, page);
        for (const pb::JournalRecord::UnknownName& found : request.acknowledge().names()) {
            const uint64_t inode = files_.inodes_.find_entry(found.directory(), found.name());
            if (inode != 0 && page->has_subscription()) FileEvents(&files_).remember_name(inode, found.name());
        }
    });
    return outcome;
}

Outcome FileJournal::check_guards(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    if (store_.empty() || when.level < feature::kSourceGuard) return {};
    Namespace::Located removed;
    if (mutation.has_remove_directory() || mutation.has_remove_tree()) {
        const pb::At& at = mutation.has_remove_tree() ? mutation.remove_tree().at() : mutation.remove_directory().at();
        if (!files_.locate(at, &removed).ok()) return {};
    } else if (const pb::Rename& rename = mutation.rename(); mutation.has_rename() && !rename.exchange()) {
        Namespace::Located moved;
        if (!files_.locate(rename.from(), &moved).ok() || !files_.locate(rename.to(), &removed).ok() ||
            moved.inode == removed.inode || !files_.check_rename(moved, removed, rename).ok())
            return {};
    }
    return check_unguarded(files_, &store_, removed.inode, when, result);
}

void FileJournal::record(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) {
    const std::vector<FileEvent> events = std::exchange(files_.events_, {});
    if (store_.empty()) return;
    const bool is_object = changes_file_object(mutation);
    time_us_ = when.time_us;
    origin_ = object_change_in(mutation).change().origin();
    if (!is_object) origin_.set_principal(mutation.caller().name());
    const bool is_whole = is_object || mutation.commit_extents().truncate() || mutation.has_publish_file() ||
                          mutation.has_rename() || mutation.has_link_file();
    journal::despite_damage(&store_, files_.index_, [&] {
        // The only trees that S3 removes are empty directories.
        record_events(events, !is_whole && files_.open_files_.is_client(when.session), is_object);
        if (result == nullptr) return;
        record_attributes(mutation, *result);
        if (noted_inode_ != 0 && std::ranges::count(events, noted_inode_, &FileEvent::inode) == 0) record_ownership();
        for (const uint64_t inode : mutation.keep_files().finished()) finish(inode);
        if (!events.empty() && !is_whole && is_unclosed(result->attributes().inode()))
            result->mutable_attributes()->set_awaits_close(true);
    });
}

void FileJournal::record_events(const std::vector<FileEvent>& events, bool awaits_close, bool skips_trees) {
    for (const FileEvent& event : events) {
        pb::JournalRecord record = record_in(event);
        const auto replaces = [&](const FileEvent& other) {
            const pb::JournalRecord added = record_in(other);
            const auto inode_of = &pb::JournalRecord::UnknownName::inode;
            return other.kind == FileEvent::Kind::kNamed && other.top == event.top && added.key() == record.key() &&
                   std::ranges::equal(added.unknown_names(), record.unknown_names(), {}, inode_of, inode_of);
        };
        if (record.has_tree()) {
            if (!skips_trees) record_tree(event, std::move(record));
        } else if (event.kind == FileEvent::Kind::kUnnamed) {
            if (std::ranges::none_of(events, replaces)) append(event, std::move(record), readers_of(event));
        } else if (awaits_close) {
            await_close(event.inode);
        } else if (event.kind == FileEvent::Kind::kWritten) {
            record_file(event.inode, pb::JournalRecord::PUT);
        } else if (!is_unclosed(event.inode)) {
            append(event, std::move(record), readers_of(event));
        }
    }
}

// A reader of keys compares the whole prefix with its own copy, so one record always serves it.
void FileJournal::record_tree(const FileEvent& event, pb::JournalRecord record) {
    Names of_keys, of_events;
    for (const std::string& name : readers_of(event))
        (journal::find_subscription(store_, name).value().keys_only() ? of_keys : of_events).push_back(name);
    append(event, record, of_keys);
    const bool is_small = files_.inodes_.find(record.tree().inode()) != nullptr &&
                          files_.usage_.below(event.inode).names * of_events.size() <= kTreeRecordsMax;
    if (!is_small || of_events.empty()) return append(event, std::move(record), of_events);
    prefetch_tree(files_, files_.usage_, event.inode, kTreeRecordsMax);
    record.clear_tree();
    record.set_kind(event.kind == FileEvent::Kind::kUnnamed ? pb::JournalRecord::REMOVED : pb::JournalRecord::PUT);
    record_files_in(event, record, of_events, files_.is_apart(event.inode));
}

// `record` has the key of the event's inode. A directory that is no object gets it only with `has_own_record`.
void FileJournal::record_files_in(const FileEvent& event, const pb::JournalRecord& record, const Names& readers,
                                  bool has_own_record) {
    const Inode inode = files_.inodes_.at(event.inode);
    if (inode.is_apart() || record.key().size() > kPathBytesMax) return;
    if (inode.is_directory()) {
        files_.inodes_.for_each_entry(event.inode, "", [&](const std::string& name, uint64_t child) {
            pb::JournalRecord below = record;
            below.mutable_key()->append(files_.inodes_.at(child).is_directory() ? name + "/" : name);
            record_files_in({event.kind, child, event.top, {}}, below, readers, false);
            return true;
        });
        has_own_record |= files_.attributes_.find(event.inode, AttributeTable::kObjectDigests) != nullptr;
    } else {
        has_own_record = inode.is_file() && (event.kind == FileEvent::Kind::kUnnamed || !is_unclosed(event.inode));
    }
    if (has_own_record) append(event, record, readers);
}

// The changes of an object that touch neither a file's name nor its bytes.
void FileJournal::record_attributes(const pb::Mutation& mutation, const pb::MutationResult& result) {
    const pb::ChangeFileObject& object = object_change_in(mutation);
    const pb::ChangeObject& step = object.change();
    if (step.put().kept_inode() != 0 || (step.has_put() && step.key().ends_with('/')))
        return record_file(result.attributes().inode(), pb::JournalRecord::PUT);
    if (step.has_amend()) {
        ServedTree tree(files_, nullptr);
        ServedTree::Place place;
        if (tree.open(object.directory()).ok() && tree.find(step.key(), &place).ok())
            record_file(place.inode, journal::kind_of(step.amend()));
    }
    const pb::SetExtendedAttribute& attribute = mutation.set_extended_attribute();
    uint64_t inode = 0;
    if ((attribute.name().starts_with(kHeaderAttributes) || AttributeTable::is_of_object(attribute.name())) &&
        files_.locate_file(attribute.at(), &inode).ok() && !is_unclosed(inode))
        record_file(inode, pb::JournalRecord::METADATA_CHANGED);
}

void FileJournal::record_file(uint64_t inode, pb::JournalRecord::Kind kind) {
    const Inode* found = files_.inodes_.find(inode);
    if (found == nullptr) return;
    pb::JournalRecord record;
    record.set_kind(kind);
    record.set_time_us(time_us_ != 0 ? time_us_ : found->change_time_us);
    for (const FileEvent& event : FileEvents(&files_).events_of(inode, record))
        append(event, record_in(event), readers_of(event));
}

FileJournal::Names FileJournal::readers_of(const FileEvent& event) const {
    return journal::keys_after(store_, journal::keys_of_directory(event.top));
}

void FileJournal::append(const FileEvent& event, pb::JournalRecord record, const Names& readers) {
    if (event.kind != FileEvent::Kind::kUnnamed && !record.has_tree() && files_.inodes_.find(event.inode) != nullptr) {
        pb::ObjectVersion object;
        describe_file(files_, event.inode, ObjectDetail::kFull, &object);
        journal::describe(object, etag_of(object), &record);
    }
    record.set_sequencer(files_.index_);
    *record.mutable_origin() = origin_;
    for (const std::string& name : readers) journal::append(&store_, name, record, files_.clock_us_);
}

// --- Modes and owners

// Returns the inode whose ownership_state() may change without a write, or 0.
uint64_t FileJournal::ownership_target(const pb::Mutation& mutation) const {
    if (changes_file_object(mutation)) {
        const pb::ChangeFileObject& object = object_change_in(mutation);
        if (!object.restores_ownership() || !object.change().key().ends_with('/')) return 0;
        ServedTree tree(files_, nullptr);
        ServedTree::Place place;
        return tree.open(object.directory()).ok() && tree.find(object.change().key(), &place).ok() ? place.inode : 0;
    }
    const pb::At* at = nullptr;
    if (mutation.has_set_attributes()) at = &mutation.set_attributes().at();
    if (mutation.has_change_range()) at = &mutation.change_range().at();
    if (mutation.has_commit_extents() && mutation.commit_extents().extents().empty())
        at = &mutation.commit_extents().at();
    if (mutation.set_extended_attribute().name() == AttributeTable::kAccessAcl)
        at = &mutation.set_extended_attribute().at();
    uint64_t inode = 0;
    return at != nullptr && files_.locate_existing(*at, &inode).ok() ? inode : 0;
}

void FileJournal::note_ownership(const pb::Mutation& mutation, const Occasion& when) {
    if (store_.empty() || when.level < feature::kFileOwnership) return;
    noted_inode_ = ownership_target(mutation);
    if (noted_inode_ != 0) noted_ownership_ = ownership_state(files_, noted_inode_);
}

// The replica of each file below a directory carries that directory's mode and owner.
void FileJournal::record_ownership() {
    const Inode inode = files_.inodes_.at(noted_inode_);
    if (noted_inode_ == kRootInode || inode.is_apart() || (!inode.is_file() && !inode.is_directory())) return;
    if (ownership_state(files_, noted_inode_) == noted_ownership_ || is_unclosed(noted_inode_)) return;
    pb::JournalRecord record;
    record.set_kind(inode.is_file() ? pb::JournalRecord::METADATA_CHANGED : pb::JournalRecord::TREE_ADDED);
    record.set_time_us(time_us_);
    if (inode.is_directory()) {
        record.mutable_tree()->set_inode(noted_inode_);
        record.mutable_tree()->set_birth_time_us(inode.birth_time_us);
    }
    for (const FileEvent& event : FileEvents(&files_).events_of(noted_inode_, record)) {
        Names readers = readers_of(event);
        std::erase_if(readers, [](const std::string& name) { return !name.starts_with(kReplicationReaders); });
        if (!readers.empty()) append(event, record_in(event), readers);
    }
}

// --- Files that are open for writing

// Also true once the steps are used up.
bool FileJournal::may_be_below(const Namespace& files, uint64_t file, uint64_t top, size_t* steps) {
    const auto leads_to_top = [&](uint64_t directory) {
        for (; ++*steps <= kUnclosedStepsMax && directory != top; directory = files.inodes_.at(directory).parent) {
            if (directory == kRootInode || files.inodes_.at(directory).is_apart()) return false;
        }
        return true;
    };
    if (++*steps > kUnclosedStepsMax) return true;
    const Inode* found = files.inodes_.find(file);
    if (found == nullptr || !found->is_file() || found->links == 0) return false;
    if (found->home != 0) return leads_to_top(found->home);
    for (uint64_t at = files.usage_.first_home(file).directory; at != 0;
         at = files.usage_.first_home(file, at + 1).directory) {
        if (leads_to_top(at)) return true;
    }
    return false;
}

void FileJournal::read(const Namespace& files, const pb::ReadJournal& query, pb::JournalPage* page) {
    journal::read(files.journal_, query, page);
    if (!query.with_open_files() || !page->subscription().has_directory()) return;
    page->set_clock_us(files.clock_us_);
    size_t steps = 0;
    for (auto at = files.journal_.entries.lower_bound(std::string_view("p"));
         steps <= kUnclosedStepsMax && at.valid() && at.key().text.starts_with('p'); at.next()) {
        const uint64_t file = from_big_endian(at.key().text.substr(1));
        if (!may_be_below(files, file, page->subscription().directory().inode(), &steps)) continue;
        // No file's latest possible due time is before the first due time.
        const uint64_t latest_us = steps > kUnclosedStepsMax ? due_us(files) : latest_due_us(at.value().text);
        const uint64_t since_us = std::max(latest_us, kUnclosedMaxUs + 1) - kUnclosedMaxUs;
        if (page->open_files() == 0 || since_us < page->open_since_us()) page->set_open_since_us(since_us);
        page->set_open_files(page->open_files() + 1);
        if (query.limit() != 0 || steps > kUnclosedStepsMax || page->records_size() == kUnclosedListedMax) continue;
        pb::JournalRecord& listed = *page->add_records();
        listed.set_size(files.inodes_.at(file).size);
        listed.set_time_us(since_us);
        listed.mutable_tree()->set_inode(file);
    }
}

bool FileJournal::is_unclosed(uint64_t inode) const {
    return journal::find_entry(store_, unclosed_key(inode)) != nullptr;
}

void FileJournal::await_close(uint64_t inode) {
    if (!FileEvents(&files_).is_subscribed(inode)) return;
    uint64_t latest_us = files_.clock_us_ + kUnclosedMaxUs;
    if (const std::string* earlier = journal::find_entry(store_, unclosed_key(inode))) {
        latest_us = latest_due_us(*earlier);
        store_.entries.erase(due_key(*earlier, inode));
    }
    std::string unclosed =
        big_endian(std::min(files_.clock_us_ + kQuietUs, latest_us)) + big_endian(latest_us) + origin_.principal();
    journal::set_entry(&store_, due_key(unclosed, inode), "");
    journal::set_entry(&store_, unclosed_key(inode), std::move(unclosed));
}

void FileJournal::finish(uint64_t inode) {
    const std::string* unclosed = journal::find_entry(store_, unclosed_key(inode));
    if (unclosed == nullptr) return;
    origin_.set_principal(unclosed->substr(2 * kStoredNumberBytes));
    const bool was_due = store_.entries.erase(due_key(*unclosed, inode));
    SANDSTORE_CHECK(was_due, "the unclosed file ", inode, " has no due time");
    store_.entries.erase(unclosed_key(inode));
    record_file(inode, pb::JournalRecord::PUT);
}

uint64_t FileJournal::due_us(const Namespace& files) {
    const auto first = files.journal_.entries.lower_bound(std::string_view("q"));
    if (!first.valid() || !first.key().text.starts_with('q')) return 0;
    return from_big_endian(first.key().text.substr(1, kStoredNumberBytes));
}

void FileJournal::record_quiet_files() {
    journal::despite_damage(&store_, files_.index_, [this] {
        for (int files = 0; files < journal::kFinishedFilesMax; ++files) {
            if (const uint64_t at_us = due_us(files_); at_us == 0 || at_us > files_.clock_us_) return;
            const std::string& key = store_.entries.lower_bound(std::string_view("q")).key().text;
            finish(from_big_endian(key.substr(1 + kStoredNumberBytes)));
        }
    });
}

}  // namespace sandstore
