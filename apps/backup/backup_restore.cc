// sandstore backup restore.
#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <set>

#include "actors/objects/bucket_name.h"
#include "apps/backup/backup_directory.h"
#include "apps/backup/backup_identities.h"
#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/cluster_settings.h"
#include "apps/backup/directory_restore.h"
#include "apps/backup/lineage_restore.h"
#include "apps/backup/manifest.h"
#include "apps/backup/restore_job.h"
#include "apps/backup/tar_stream.h"
#include "apps/common/common_flags.h"
#include "apps/common/files.h"
#include "apps/common/remote_path.h"
#include "apps/common/table_errors.h"
#include "apps/operator/command_record.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/crc32c.h"
#include "runtime/event_runtime.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_string(backup, "", "ID of the backup to restore; empty: the newest");
DEFINE_string(into, "/", "destination directory, which must be new or empty; / needs an empty cluster");
DEFINE_string(
    restore_only, "",
    "files: restore only files; tables: only the missing tables, buckets and indices; indices: only the missing "
    "indices; identities: only users, keys and policies; empty: everything, or only files with --into");
DEFINE_string(restore_path, "/", "restore only this file or directory, to its own place or with --into to another");
DEFINE_bool(restore_partial_files, false,
            "restore a damaged file with holes for its lost bytes, instead of leaving it out");
DEFINE_string(restore_table, "", "restore only these tables, separated by commas, next to the existing data");
DEFINE_string(restore_bucket, "", "restore only these buckets, separated by commas, next to the existing data");
DEFINE_string(restore_index, "", "restore only these search indices, separated by commas, next to the existing data");
DEFINE_string(restore_as, "", "new name of the one restored table, bucket or index; empty: its name in the backup");
DEFINE_bool(restore_identities, true,
            "when restoring everything, also restore users, keys and policies if the backup has them");
DEFINE_bool(restore_strict, false, "exit with status 1 if the backup lacks a file or object that could not be read");

namespace sandstore {

namespace {

const FlagRule kOnlyRule("restore_only", one_of({"files", "tables", "indices", "identities"}));

RestoreSelection selection_from_flags() {
    RestoreSelection selection;
    selection.tables = split_list(FLAGS_restore_table);
    selection.buckets = split_list(FLAGS_restore_bucket);
    selection.indices = split_list(FLAGS_restore_index);
    selection.new_name = FLAGS_restore_as;
    if (!selection.tables.empty() || !selection.buckets.empty() || !selection.indices.empty()) return selection;
    selection.all_indices = FLAGS_restore_only == "indices";
    if (selection.all_indices) return selection;
    selection.files = FLAGS_restore_only != "tables";
    selection.into = tidy_path(FLAGS_into);
    if (tidy_path(FLAGS_restore_path) != "/") selection.path = tidy_path(FLAGS_restore_path);
    selection.all_tables =
        !selection.files || (FLAGS_restore_only.empty() && selection.into == "/" && flag_source("path") == "default");
    selection.all_indices = selection.all_tables;
    return selection;
}

// Empty, or why the flags contradict each other.
std::string problem_with(const RestoreSelection& selection) {
    const size_t names = selection.tables.size() + selection.buckets.size() + selection.indices.size();
    // An unset shell variable must not turn the restore of one table into the restore of everything.
    const auto is_blank = [](std::string_view flag, const std::vector<std::string>& list) {
        return list.empty() && flag_source(flag) != "default";
    };
    if (is_blank("table", selection.tables)) return "--table needs the name of a table";
    if (is_blank("bucket", selection.buckets)) return "--bucket needs the name of a bucket";
    if (is_blank("index", selection.indices)) return "--index needs the name of an index";
    if (flag_source("path") != "default" &&
        (names > 0 || (!FLAGS_restore_only.empty() && FLAGS_restore_only != "files"))) {
        return "--path restores only files, and cannot be combined with --table, --bucket, --index or --only";
    }
    if (FLAGS_restore_only == "identities" && (names > 0 || FLAGS_into != "/" || !FLAGS_restore_identities)) {
        return "--only=identities cannot be combined with --table, --bucket, --index, --into or --no-identities";
    }
    if (FLAGS_restore_only == "indices" && (names > selection.indices.size() || FLAGS_into != "/")) {
        return "--only=indices cannot be combined with --table, --bucket or --into";
    }
    if (names > 0 && (FLAGS_restore_only == "files" || FLAGS_into != "/")) {
        return "--index, --table and --bucket cannot be combined with --into or --only=files; use --as for another "
               "name";
    }
    if (std::ranges::any_of(selection.tables, [](const std::string& name) { return is_object_table(name); })) {
        return "tables whose names begin with s3. belong to S3; restore a bucket with --bucket=NAME";
    }
    if (selection.new_name.empty()) return {};
    if (names != 1) return "--as needs exactly one --table or --bucket or --index";
    if (!selection.buckets.empty() && !is_valid_bucket_name(selection.new_name)) {
        return str_cat("--as: ", one_line(selection.new_name),
                       " is not a valid bucket name; use 3 to 63 lower-case letters, digits, dots and hyphens");
    }
    if (!selection.tables.empty() && is_object_table(selection.new_name)) {
        return "--as: table names that begin with s3. are reserved";
    }
    return {};
}

constexpr uint64_t kPieceBytes = 8ull << 20;  // Of one write.

bool is_plain_absolute_path(std::string_view text) {
    const std::string padded = str_cat(text, "/");
    return text.starts_with('/') && padded.find("/./") == std::string::npos && padded.find("/../") == std::string::npos;
}

const FlagRule kIntoRule("into", {"an absolute path without . or .. components", is_plain_absolute_path});
const FlagRule kRestorePathRule("restore_path",
                                {"an absolute path without . or .. components", is_plain_absolute_path});

int failed_or_interrupted(std::string_view what) {
    backup_failed(interrupted() ? "interrupted; run the command again to resume" : what);
    return interrupted() ? kInterruptedStatus : 1;
}

// A missing file is noticed, but an index without one of its shards looks complete and gives wrong results.
int restore_exit_status(const RestoreJob& job) {
    const auto is_of_index = [](const std::string& path) { return path.starts_with(kIndexEntryPrefix); };
    if (std::ranges::any_of(job.omitted(), is_of_index)) {
        return backup_failed(
            "everything else is restored, but those indices lack documents; to use an earlier backup, delete them and "
            "restore them with --index and --backup");
    }
    return FLAGS_restore_strict && !job.omitted().empty() ? 1 : 0;
}

// A run that resumes the restore has the same record.
std::string record_id_of(const RestoreSelection& selection, const std::string& backup_id) {
    std::string key = str_cat(backup_id, " ", selection.into, " ", selection.path, " ", selection.new_name, " ");
    for (const bool all : {selection.files, selection.all_tables, selection.all_indices}) key += all ? '+' : '-';
    for (const std::vector<std::string>* names : {&selection.tables, &selection.buckets, &selection.indices}) {
        key += '/';
        for (const std::string& name : std::set(names->begin(), names->end())) str_append(&key, " ", name);
    }
    return str_format("restore-%08x", crc32c(key));
}

CommandRecord record_restore(const Client& client, const RestoreSelection& selection, const std::string& backup_id) {
    // The record is short and printable ASCII (runtime/unfinished_commands.h).
    constexpr size_t kDestinationBytesShown = 400;
    std::string into = selection.into.substr(0, kDestinationBytesShown);
    std::ranges::replace_if(
        into, [](char letter) { return letter < ' ' || letter > '~'; }, '?');
    if (into.size() < selection.into.size()) into += "...";
    return {
        client.options().servers, record_id_of(selection, backup_id),
        str_cat("the restore of backup ", backup_id, selection.files && !into.empty() ? " into " + into : ""),
        str_cat("If it is no longer running, run the same `sandstore backup restore` with --backup=", backup_id, ".")};
}

int finish_restore(RestoreJob& job, CommandRecord& record, const RestoreSelection& selection,
                   const pb::BackupHeader& header, const pb::BackupEntry& root, uint64_t began_us) {
    const ClientStatus status = job.finish(header, root);
    if (!job.is_resumable()) record.finish();
    if (!status.ok()) return failed_or_interrupted(status.message.empty() ? status.text() : status.message);
    if (selection.all_tables && header.identities().empty()) {
        backup_says("notice: the backup has no users, access keys, user policies or identity providers");
    } else if (selection.all_tables && !(selection.files && FLAGS_restore_identities)) {
        backup_says("notice: users, keys and policies are not restored; --only=identities restores them");
    }
    if (!selection.files) return restore_exit_status(job);
    const uint64_t kept_files = job.target()->kept_files();
    const std::string kept = kept_files == 0 ? "" : str_cat(" (", kept_files, " already restored)");
    std::fprintf(stderr, "%s: %llu files%s, %s restored and verified, %s\n", selection.into.c_str(),
                 static_cast<unsigned long long>(header.files()), kept.c_str(),
                 format_bytes(header.file_bytes()).c_str(),
                 format_duration(SystemClock().monotonic_us() - began_us).c_str());
    return restore_exit_status(job);
}

int refused_restore(const ClientStatus& status) {
    return backup_failed(status.message.empty() ? status.text() : status.message);
}

// A run that was interrupted after its last marker was gone has left only its record, and health says to run it again.
int refused_plan(Client& client, const RestoreSelection& selection, const pb::BackupHeader& header,
                 const std::string& backup_id, const ClientStatus& status) {
    const int exit_status = refused_restore(status);
    if (status.code != pb::STATUS_EEXIST) return exit_status;
    const std::string id = record_id_of(selection, backup_id);
    const Result<pb::ClusterStatus> cluster = client.cluster_status();
    const auto has_record = [&id](const pb::NodeStatus& node) {
        return std::ranges::count(node.raft().configuration().unfinished_commands(), id, &pb::UnfinishedCommand::id) >
               0;
    };
    if (!cluster.ok() || std::ranges::none_of(cluster->nodes(), has_record)) return exit_status;
    const bool has_identities = selection.files && selection.all_tables && !header.identities().empty();
    backup_says(
        str_cat("notice: an earlier run of this restore was interrupted, perhaps after it had put all data in "
                "place. If the data is there, ",
                has_identities ? "restore users, keys and policies with --only=identities, and " : "",
                "run `sandstore cluster dismiss ", id, "`"));
    return exit_status;
}

bool needs_entries(RestoreJob& job) {
    return job.target() != nullptr && !job.target()->only_to_be_moved();
}

// Whether the entry is restored. False too if it cannot be, and then `error` says why.
bool select_entry(RestoreJob& job, pb::BackupEntry* entry, std::string* error) {
    const Result<bool> selected = job.select(entry);
    if (!selected.ok()) *error = selected.status().message;
    return selected.ok() && *selected;
}

// --- From a directory ------------------------------------------------------------------------------------------------

// Creates the missing directories above a path that returns to its place, so that it is as private as it was.
ClientStatus restore_parents(Client& client, const std::vector<pb::BackupEntry>& chain) {
    std::string path;
    for (size_t i = 1; i + 1 < chain.size(); ++i) {
        const std::string staged = str_cat(path, str_format("/.restore-parent-%08x", crc32c(chain[i].name())));
        str_append(&path, "/", chain[i].name());
        ClientStatus status = client.stat(path).status();
        if (status.ok()) continue;
        // It gets its name last, because a later run leaves an existing directory as it is.
        if (status.code == pb::STATUS_ENOENT) status = client.make_directory(staged, true, 0700).status();
        for (const pb::BackupAttribute& attribute : chain[i].attributes()) {
            if (status.ok()) status = client.set_extended_attribute(staged, attribute.name(), attribute.value());
        }
        pb::SetAttributes attributes = attributes_of(chain[i]);
        attributes.mutable_at()->set_path(staged);
        if (status.ok()) status = client.set_attributes(std::move(attributes)).status();
        if (status.ok()) status = client.rename(staged, path, true);
        // Another client, such as the restore of a second path, has created it concurrently.
        if (!status.ok() && client.stat(path).ok()) {
            (void)client.remove_directory(staged);
            continue;
        }
        if (!status.ok()) return ClientStatus(status.code, str_cat(one_line(path), ": ", status.text()));
    }
    return {};
}

ClientStatus place_path(Client& client, const PathSelector& path, RestoreSelection* selection) {
    if (!path.is_found())
        return ClientStatus(pb::STATUS_ENOENT,
                            str_cat("the backup has no ", one_line(selection->path), "; --backup selects another"));
    selection->is_one_file = !path.chain().back().directory();
    if (selection->into == "/") {
        selection->into = selection->path;
        return restore_parents(client, path.chain());
    }
    if (selection->is_one_file) selection->into = join_path(selection->into, base_name(selection->path));
    return {};
}

// These come last, so that the old clients cannot write to a cluster that is still being restored.
int finish_identities(const Client& client, const pb::BackupHeader& header, int status) {
    const std::string error =
        status == 0 ? restore_identities(client.options(), header) : "users, keys and policies are not restored yet";
    if (error.empty()) return 0;
    backup_says(str_cat(error, "; --only=identities restores them"));
    return std::max(status, 1);
}

int restore_from_directory(const std::string& path, Client& client, RestoreSelection selection) {
    const uint64_t began_us = SystemClock().monotonic_us();
    std::string error;
    const std::unique_ptr<BackupDirectory> directory =
        BackupDirectory::open(path, BackupDirectory::Use::kRead, "", &error);
    if (directory == nullptr) return backup_failed(error);
    const std::vector<std::string> ids = directory->backup_ids();
    if (ids.empty()) return backup_failed(str_cat(path, ": contains no complete backup"));
    if (FLAGS_backup.empty() && directory->is_from_the_future(ids.back()) &&
        !directory->is_from_the_future(ids.front())) {
        return backup_failed(str_cat(path, ": backup ", ids.back(),
                                     " is dated in the future and may not be the newest; ",
                                     "check the clock, or select a backup with --backup"));
    }
    if (const std::string doubt = FLAGS_backup.empty() ? check_newest_backup(*directory) : ""; !doubt.empty())
        return backup_failed(doubt);
    const std::string id = FLAGS_backup.empty() ? ids.back() : FLAGS_backup;
    if (std::ranges::find(ids, id) == ids.end()) {
        return backup_failed(str_cat(path, ": no such backup: ", id, "; `sandstore backup list` shows the IDs"));
    }
    const auto selector = selection.path.empty() ? nullptr : std::make_unique<PathSelector>(selection.path);
    DirectoryRestore backup(*directory, id, selector.get(), FLAGS_restore_partial_files);
    if (!backup.open()) return backup_failed(backup.error());
    if (const ClientStatus placed = selector ? place_path(client, *selector, &selection) : ClientStatus(); !placed.ok())
        return refused_restore(placed);
    const pb::BackupHeader& header = backup.header();
    if (FLAGS_restore_only == "identities") {
        if (header.identities().empty())
            return backup_failed(
                str_cat("backup ", id, " has no users, keys or policies; see `backup create --identities`"));
        error = check_identities(client.options(), header);
        if (error.empty()) error = restore_identities(client.options(), header);
        return error.empty() ? 0 : backup_failed(error);
    }
    const bool with_identities =
        FLAGS_restore_identities && selection.files && selection.all_tables && !header.identities().empty();
    if (with_identities) error = check_identities(client.options(), header);
    if (!error.empty())
        return backup_failed(str_cat(error, "; nothing was restored, and --no-identities restores only the data"));
    RestoreJob job(client, selection, id);
    const ClientStatus planned = job.plan(backup.table_names());
    if (!planned.ok()) return refused_plan(client, selection, header, id, planned);
    CommandRecord record = record_restore(client, selection, id);
    const bool is_staged = backup.stage(job);
    directory->record_damage();
    if (!is_staged) return failed_or_interrupted(backup.error());
    int status = finish_restore(job, record, selection, header, backup.root(), began_us);
    if (with_identities) status = finish_identities(client, header, status);
    if (status == 0 && selection.files && selection.all_tables)
        hand_over_directory(*directory, id, backup.root(), backup.has_losses(), client);
    if (status != 0 || !backup.has_losses()) return status;
    return backup_failed(
        str_cat("backup ", id,
                " is damaged. Everything is restored except what is named above, which an earlier backup may have"));
}

// --- From a tar stream -----------------------------------------------------------------------------------------------

int64_t read_stdin(char* buffer, size_t size) {
    while (true) {
        if (interrupted()) return -EINTR;
        const ssize_t count = ::read(STDIN_FILENO, buffer, size);
        if (count >= 0) return count;
        if (errno != EINTR) return -errno;
    }
}

// The stream's paths as the entries of a backup: each with a number, and that of its directory.
class StreamEntries {
 public:
    // Empty, or what is wrong.
    std::string take(TarMember* member) {
        pb::BackupEntry& entry = member->entry;
        entry.set_inode(++last_);
        if ((entries_.size() == 0) != member->path.empty())
            return "the root directory must be the first member, and only the first";
        if (entries_.size() != 0) {
            const size_t slash = member->path.rfind('/');
            const std::string parent = slash == std::string::npos ? "" : member->path.substr(0, slash);
            const auto found = directories_.find(parent);
            if (!found) return "a member comes before its directory";
            entry.set_parent(*found);
            entry.set_name(slash == std::string::npos ? member->path : member->path.substr(slash + 1));
        }
        if (entry.other_name()) {
            const auto first = files_.find(member->first_path);
            if (!first) return "a hard link comes before its target";
            entry.set_inode(*first);
        }
        if (std::string problem = checker_.check(entry); !problem.empty()) return problem;
        if (!entry.directory() && !entry.other_name()) files_.put(member->path, entry.inode());
        if (entry.directory()) directories_.put(member->path, entry.inode());
        for (const DataRange& range : member->ranges) {
            pb::BackupExtent* extent = entry.add_extents();
            extent->set_offset(range.offset);
            extent->set_length(range.length);
        }
        entries_.push_back(entry);
        return {};
    }
    const ScratchList<pb::BackupEntry>& all() const { return entries_; }
    std::string path_of(const pb::BackupEntry& entry) const { return checker_.path_of(entry); }

 private:
    ScratchMap<std::string, uint64_t> directories_;
    ScratchMap<std::string, uint64_t> files_;
    ScratchList<pb::BackupEntry> entries_;
    const BackupChunks no_chunks_;  // A stream names none.
    EntryChecker checker_{no_chunks_};
    uint64_t last_ = 0;
};

// The tables come first. False: no more members. `member` is the first file's then.
bool restore_rows(TarReader& tar, RestoreJob& job, TarMember* member, std::string* error) {
    std::string table;
    std::string piece;
    while (tar.next(member)) {
        if (member->table.empty()) return true;
        if (!job.wants_table(member->table)) continue;  // What is not read is passed over.
        ClientStatus status;
        if (member->table != table) status = job.begin_table(table = member->table);
        if (!tar.read(&piece, member->entry.size())) break;
        if (status.ok()) status = job.add_rows(piece);
        if (status.ok()) continue;
        *error = str_cat(label_of_entry(table), ": ", table_error_text(status));
        return false;
    }
    *error = tar.problem().empty() ? "the stream has no root directory" : tar.problem();
    return false;
}

// `member` is the first one.
bool restore_members(TarReader& tar, TarMember member, RestoreJob& job, StreamEntries* entries, uint64_t total,
                     std::string* error) {
    RestoreTarget& target = *job.target();
    ProgressBar bar("restoring", total);
    std::string bytes;
    uint64_t done = 0;
    do {
        *error = entries->take(&member);
        const bool wanted = error->empty() && select_entry(job, &member.entry, error) && target.add(member.entry);
        if (!error->empty()) return false;
        if (!target.error().empty() || !target.writer().failure().ok()) break;
        if (!wanted) continue;  // What is not read is passed over.
        for (const DataRange& range : member.ranges) {
            for (uint64_t at = 0; at < range.length && target.writer().failure().ok();) {
                const uint64_t length = std::min(kPieceBytes, range.length - at);
                if (!tar.read(&bytes, length)) break;
                target.writer().write(range.offset + at, Payload(std::exchange(bytes, {})));
                at += length;
                bar.update(done += length);
            }
            if (!tar.problem().empty()) break;
        }
        if (!tar.problem().empty()) break;
        target.writer().end_file();
    } while (tar.next(&member));
    *error = tar.problem();
    if (!error->empty()) return false;
    if (target.finish_writing()) return true;
    *error = target.error();
    return false;
}

// Compares the staged files with the stream, and removes those whose bytes the stream declares invalid at its end.
bool compare_members(const TarReader& tar, const StreamEntries& entries, RestoreJob& job, pb::BackupHeader* header,
                     std::string* error) {
    RestoreTarget& target = *job.target();
    std::set<std::string> omitted;
    for (const pb::BackupOmission& omission : tar.omissions()) omitted.insert(omission.path());
    header->set_files(0);  // The counts at the stream's beginning were estimates.
    header->set_file_bytes(0);
    bool same = target.begin_comparing();
    for (size_t i = 0; same && i < entries.all().size(); ++i) {
        pb::BackupEntry entry = entries.all()[i];
        const bool is_invalid = !omitted.empty() && !entry.directory() && omitted.contains(entries.path_of(entry));
        if (!select_entry(job, &entry, error)) continue;
        same = target.compare(entry) && (!is_invalid || target.discard(entry));
        if (is_invalid || entry.directory()) continue;
        header->set_files(header->files() + 1);
        for (const pb::BackupExtent& extent : entry.extents()) {
            header->set_file_bytes(header->file_bytes() + extent.length());
        }
    }
    same = same && target.end_comparing();
    *error = target.error();
    return same;
}

// All but what makes it appear.
bool restore_stream(TarReader& tar, pb::BackupHeader* header, RestoreJob& job, pb::BackupEntry* root,
                    std::string* error) {
    TarMember first;
    if (!restore_rows(tar, job, &first, error)) return false;
    job.note_dropped_coding(drop_default_coding(*header, &first.entry));
    *root = first.entry;
    if (!needs_entries(job)) {
        while (tar.next(&first)) {
        }
        *error = tar.problem();
        return error->empty();
    }
    StreamEntries entries;
    return restore_members(tar, std::move(first), job, &entries, header->file_bytes(), error) &&
           compare_members(tar, entries, job, header, error);
}

int restore_from_stream(Client& client, const RestoreSelection& selection) {
    const uint64_t began_us = SystemClock().monotonic_us();
    TarReader tar(read_stdin);
    pb::BackupHeader header;
    std::vector<std::string> names;
    if (!tar.begin(&header, &names)) return backup_failed(tar.problem());
    RestoreJob job(client, selection, header.backup_id());
    if (const ClientStatus planned = job.plan(names); !planned.ok())
        return refused_plan(client, selection, header, header.backup_id(), planned);
    CommandRecord record = record_restore(client, selection, header.backup_id());
    std::string error;
    pb::BackupEntry root;
    if (!restore_stream(tar, &header, job, &root, &error)) {
        // A damaged stream is of no use a second time either.
        if (!tar.problem().empty() && !interrupted()) job.abandon();
        if (!job.is_resumable()) record.finish();
        return failed_or_interrupted(error);
    }
    header.mutable_omitted()->Add(tar.omissions().begin(), tar.omissions().end());
    return finish_restore(job, record, selection, header, root, began_us);
}

}  // namespace

int backup_restore(int argc, char** argv) {
    CommandSpec spec;
    spec.name = "backup restore";
    spec.summary = "Restore a backup into a cluster and verify it.";
    spec.usage =
        "sandstore backup restore DIR|- [--path=/PATH] [--table=NAME] [--bucket=NAME] [--index=NAME] "
        "[--into=/DIRECTORY] "
        "[--only=KIND]";
    spec.groups = {{"Restore",
                    {"backup", "path=restore_path", "table=restore_table", "bucket=restore_bucket",
                     "index=restore_index", "as=restore_as", "into", "only=restore_only",
                     "identities=restore_identities", "strict=restore_strict", "partial_files=restore_partial_files"}},
                   cluster_flags()};
    spec.command_line_only = {"path", "table", "bucket", "index", "as", "partial_files"};
    add_storage_flags(&spec);
    spec.positionals_min = spec.positionals_max = 1;
    spec.positionals_name = "DIR|-";
    spec.notes =
        "Restores everything into a cluster without user data, or with --table, --bucket, --index or --into next to\n"
        "existing data. Nothing is overwritten. Files and buckets appear, and indices open, only when they are\n"
        "complete. Lifecycle rules are disabled, and webhooks and replication rules are stopped.\n"
        "Run an interrupted restore again to resume it. With -, a tar stream\n"
        "is read from standard input. From a damaged backup, everything intact is restored and the rest is named.\n"
        "Exit status: 0 success, 1 failure, data lost to damage, or an index that lacks a shard, 2 usage error.\n";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const RestoreSelection selection = selection_from_flags();
    if (const std::string problem = problem_with(selection); !problem.empty()) return usage_error(spec, problem);
    if (parsed.positionals[0] == "-" && FLAGS_restore_only == "identities")
        return usage_error(spec, "a tar stream has no users, keys or policies");
    if (parsed.positionals[0] == "-" && (!selection.path.empty() || FLAGS_restore_partial_files))
        return usage_error(
            spec, "--path and --partial-files need a backup directory; use tar to extract files from a stream");
    catch_interrupts();
    Client client(backup_client_options());
    if (parsed.positionals[0] == "-") return restore_from_stream(client, selection);
    const std::string path = without_slashes(parsed.positionals[0]);
    return restore_from_directory(path, client, selection);
}

}  // namespace sandstore
