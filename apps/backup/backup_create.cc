// sandstore backup create.
#include <fcntl.h>
#include <gflags/gflags.h>
#include <json/json.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdio>
#include <cstring>
#include <deque>
#include <map>
#include <set>

#include "actors/objects/bucket_name.h"
#include "apps/backup/backup_directory.h"
#include "apps/backup/backup_identities.h"
#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/backup_writer.h"
#include "apps/backup/chunk_stream.h"
#include "apps/backup/cluster_settings.h"
#include "apps/backup/good_backup.h"
#include "apps/backup/loss_records.h"
#include "apps/backup/manifest.h"
#include "apps/backup/namespace_export.h"
#include "apps/backup/table_export.h"
#include "apps/backup/tar_stream.h"
#include "apps/common/await_registration.h"
#include "apps/common/files.h"
#include "apps/common/remote_path.h"
#include "apps/common/table_errors.h"
#include "apps/common/volatile_storage.h"
#include "apps/terminal/progress_bar.h"
#include "apps/terminal/units.h"
#include "runtime/async/scope_exit.h"
#include "runtime/check.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "runtime/version.h"

DEFINE_bool(backup_strict, false,
            "exit with status 1 if a file, object or shard is lost and therefore not in the backup");
DEFINE_bool(
    backup_identities, false,
    "include users, groups, access keys, policies and rate limits; needs an encryption key and --cluster-key-file");
DEFINE_bool(backup_reread, false, "read all stored data before reusing it, and copy what is damaged again");
DEFINE_string(backup_continue_after, "",
              "ID of the newest backup in DIR; confirms that this cluster may add to DIR although it is a new cluster "
              "with the same ID, or has lost recent data");

namespace sandstore {

namespace {

ClientStatus keep_alive(Client& client, HoldKeeper& hold) {
    constexpr uint64_t kRenewalSliceUs = 2000;
    client.run_until([&hold] { return !hold.is_renewing(); }, kRenewalSliceUs);
    return interrupted() ? ClientStatus(pb::STATUS_EINTR, "interrupted") : hold.keep();
}

// What a backup begins with. The hold is older than the namespace, so it keeps every chunk that the namespace or a
// later row names.
struct Snapshot {
    Snapshot(Client& client, HoldKeeper& hold)
        : live(client),
          source(
              {client, exported, live, hold, edits, omissions, [&client, &hold] { return keep_alive(client, hold); }}) {
        exported.on_progress = [&client, &hold] { (void)keep_alive(client, hold); };
    }

    // Call after `edits` has changed.
    void restart_walk() {
        walk = std::make_unique<NamespaceWalk>(exported, &edits);
        header.set_directories(walk->directories());
        header.set_files(walk->files());
        header.set_file_bytes(walk->file_bytes());
        header.set_snapshots(walk->snapshots());
        header.set_trash_entries(walk->trash_entries());
    }

    // Records a chunk's failure. Returns false if the failure concerns the whole backup.
    bool tolerate(const ClientStatus& failure) {
        lacks_unreachable_data |= failure.code != pb::STATUS_EIO;
        return failure.code != pb::STATUS_EACCES;
    }

    const uint64_t began_us = SystemClock().monotonic_us();
    pb::BackupHeader header;
    ExportedNamespace exported;
    WalkEdits edits;
    Omissions omissions;
    bool lacks_unreachable_data = false;  // Something was omitted that may be readable later.
    LiveNamespace live;
    ClusterTables source;
    std::unique_ptr<NamespaceWalk> walk;
    std::vector<pb::BackupEntry> tables;  // Into a directory.
};

ClientStatus take_snapshot(Client& client, HoldKeeper& hold, const pb::ClusterStatus& cluster, Snapshot* snapshot) {
    // After `cluster recover-tables`, the root group does not know the content of the newest objects at once. If it
    // still does not after the timeout, the backup lists them as omitted.
    if (const ClientStatus status = await_registration(client); !status.ok()) backup_says(status.text());
    // A damaged node may refuse the hold. A file whose chunks are then deleted is reported as unreadable.
    if (ClientStatus status = hold.take(); !status.ok() && status.code != pb::STATUS_EIO) return status;
    if (ClientStatus status = export_namespace(client, &snapshot->exported, snapshot->omissions.recorder());
        !status.ok())
        return status;
    const ChunkTable& chunks = snapshot->exported.state.files().chunks();
    hold.narrow(chunks.size() == 0 ? ChunkKey() : chunks.chunks().last().key());
    if (ClientStatus status = snapshot->source.begin(); !status.ok()) return status;
    pb::BackupHeader& header = snapshot->header;
    header.set_format(kBackupFormat);
    header.set_cluster_id(cluster.cluster_id());
    header.set_created_at_us(SystemClock().wall_us());
    header.set_applied_index(snapshot->exported.index);
    header.set_term(cluster.term());
    header.set_version(version_text());
    header.set_default_copies(default_copies_of(cluster));
    save_cluster_settings(snapshot->exported.state, cluster, &header);
    return {};
}

constexpr std::string_view kUnreadableData = "its data cannot be read";

// Operators know objects by their keys, not by the paths of their content. A failure leaves only the path.
void name_unreadable_objects(Client& client, Snapshot& snapshot) {
    const std::map<std::string, std::string>& reasons = snapshot.omissions.reasons();
    for (const std::string& name : snapshot.source.names()) {
        if (bucket_of_table(name).empty()) continue;
        const std::string prefix = blob_directory(name) + "/";
        bool is_affected = false;
        for (auto at = reasons.lower_bound(prefix); at != reasons.end() && at->first.starts_with(prefix); ++at) {
            is_affected |= at->second == kUnreadableData;
        }
        if (!is_affected) continue;
        Table table(client, name);
        (void)for_each_row(table, [&](const pb::TableRow& row) {
            for (const pb::ObjectPart& part : blob_parts_of(row)) {
                const std::string path = blob_path(name, part.blob());
                if (!reasons.contains(path) || reasons.at(path) != kUnreadableData) continue;
                const std::string reason =
                    str_cat("the content of ", describe_object(name, row.key()), " cannot be read");
                // The path must stay recorded even if the longer reason does not fit.
                if (!snapshot.omissions.add(path, reason).ok()) return snapshot.omissions.add(path, "unreadable");
            }
            return ClientStatus();
        });
    }
}

void record_omissions(Client& client, Snapshot& snapshot) {
    name_unreadable_objects(client, snapshot);
    for (const auto& [path, reason] : snapshot.omissions.reasons()) {
        pb::BackupOmission* omission = snapshot.header.add_omitted();
        omission->set_path(path);
        omission->set_reason(reason);
    }
    snapshot.header.set_leased_rows(snapshot.source.leased_rows());
}

// Reports what a finished backup lacks, and returns the exit status.
int report_gaps(Client& client, const Snapshot& snapshot) {
    if (snapshot.header.omitted().empty())
        announce_good_backup(client, SystemClock().monotonic_us() - snapshot.began_us);
    report_exclusions(snapshot.header);
    report_omissions(snapshot.header);
    if (snapshot.lacks_unreachable_data || snapshot.source.lacks_unreachable_shards()) {
        return backup_failed("some of that data is on nodes that did not answer; back up again when they are running");
    }
    return FLAGS_backup_strict && !snapshot.header.omitted().empty() ? 1 : 0;
}

// --- Into a directory ------------------------------------------------------------------------------------------------

void count_new_chunk(const pb::BackupChunk& chunk, pb::BackupHeader* header) {
    header->set_new_chunks(header->new_chunks() + 1);
    header->set_new_chunk_bytes(header->new_chunk_bytes() + chunk.length());
}

// Returns the numbers of the chunks that are not in the directory yet. In `checked` the others have their checksums.
ScratchList<size_t> missing_chunks(ChunkSaver& saver, const BackupChunks& chunks, BackupChunks* checked, Client& client,
                                   HoldKeeper& hold, ClientStatus* status) {
    constexpr size_t kLookUpEvery = 256;
    ScratchList<size_t> missing;
    *checked = {};
    std::deque<pb::BackupChunk> ahead;
    for (size_t i = 0; i < chunks.size() && status->ok(); ++i, ahead.pop_front()) {
        while (ahead.size() < std::min(chunks.size() - i, BackupStorage::kReadsAheadMax))
            saver.expect(ahead.emplace_back(chunks[i + ahead.size()]));
        pb::BackupChunk& chunk = ahead.front();
        if (!saver.reuse(&chunk)) missing.push_back(i);
        checked->push_back(chunk);
        if (i % kLookUpEvery == 0) *status = keep_alive(client, hold);
    }
    return missing;
}

ClientStatus copy_chunks(ChunkSaver& saver, Client& client, HoldKeeper& hold, Snapshot& snapshot, BackupChunks* chunks,
                         const ScratchList<size_t>& missing, std::set<uint64_t>* unreadable) {
    constexpr size_t kFailuresShownMax = 20;
    uint64_t total = 0;
    for (size_t i = 0; i < missing.size(); ++i) total += (*chunks)[missing[i]].length();
    ProgressBar bar("copying", total);
    ChunkStream stream(client, hold, *snapshot.walk, missing);
    uint64_t done = 0;
    while (!stream.at_end()) {
        const size_t number = stream.next_number();
        Result<Payload> bytes = stream.next();
        if (stream.broken() || (!bytes.ok() && !snapshot.tolerate(bytes.status()))) return bytes.status();
        if (!bytes.ok()) {
            if (unreadable->size() < kFailuresShownMax) backup_says(bytes.text());
            unreadable->insert(number);
            continue;
        }
        pb::BackupChunk chunk = (*chunks)[number];
        saver.add(&chunk, *bytes);
        chunks->set(number, chunk);
        count_new_chunk(chunk, &snapshot.header);
        bar.update(done += bytes->size());
    }
    return {};
}

// Leaves out every name of the files that need one of these chunks. A file is restored completely or not at all.
ClientStatus omit_unreadable_files(Snapshot& snapshot, const std::set<uint64_t>& chunks) {
    EntryChecker paths(snapshot.walk->chunks());
    std::set<uint64_t> inodes;
    pb::BackupEntry entry;
    while (snapshot.walk->next(&entry)) {
        (void)paths.check(entry);
        for (const pb::BackupExtent& extent : entry.extents()) {
            if (chunks.contains(extent.chunk())) inodes.insert(entry.inode());
        }
        if (!inodes.contains(entry.inode())) continue;
        const ClientStatus status = snapshot.omissions.add(paths.path_of(entry), std::string(kUnreadableData));
        if (!status.ok()) return status;
    }
    for (const uint64_t inode : inodes) snapshot.edits.omitted.put(inode);
    return {};
}

// Copies the chunks of all readable files. `chunks` receives those of the walk, with their checksums.
ClientStatus save_files(ChunkSaver& saver, Client& client, HoldKeeper& hold, Snapshot& snapshot, BackupChunks* chunks) {
    // A round with failures leaves out at least one more file, and the next round finds the other chunks on disk.
    while (true) {
        snapshot.restart_walk();
        ClientStatus status;
        const ScratchList<size_t> missing =
            missing_chunks(saver, snapshot.walk->chunks(), chunks, client, hold, &status);
        std::set<uint64_t> unreadable;
        if (status.ok()) status = copy_chunks(saver, client, hold, snapshot, chunks, missing, &unreadable);
        if (!status.ok()) return status;
        if (unreadable.empty()) return {};
        if (status = omit_unreadable_files(snapshot, unreadable); !status.ok()) return status;
    }
}

void tell_result(const Snapshot& snapshot, const std::string& path, uint64_t took_us) {
    const pb::BackupHeader& header = snapshot.header;
    if (FLAGS_json) {
        Json::Value line;
        line["backup"] = header.backup_id();
        line["cluster_id"] = header.cluster_id();
        line["applied_index"] = Json::UInt64(header.applied_index());
        tell_counts(header, snapshot.tables, &line);
        line["took_us"] = Json::UInt64(took_us);
        Json::StreamWriterBuilder builder;
        builder["indentation"] = "";
        std::puts(Json::writeString(builder, line).c_str());
        return;
    }
    std::printf("%s\n", header.backup_id().c_str());
    const TableCounts counts = count_tables(snapshot.tables);
    const std::string indices =
        counts.indices == 0 ? "" : str_cat(counts.indices, " indices, ", counts.documents, " documents; ");
    const std::string summary =
        str_cat(path, ": ", header.files(), " files, ", format_bytes(header.file_bytes()), "; ", counts.tables,
                " tables, ", counts.rows, " rows; ", indices, header.new_chunks(), " of ", header.chunks(),
                " chunks are new (", format_bytes(header.new_chunk_bytes()), "), ", format_duration(took_us), "\n");
    std::fputs(summary.c_str(), stderr);
}

bool may_have_bucket(Client& client, const std::string& bucket) {
    const Result<std::vector<pb::Group>> groups = Table::list(client);
    return !groups.ok() || std::ranges::any_of(table_names(*groups), [&](const std::string& table) {
        return bucket_of_table(table) == bucket;
    });
}

// Returns an empty string, or why this cluster may not add to the directory.
std::string admit_snapshot(BackupWriter& writer, Client& client, pb::ClusterStatus cluster, Snapshot& snapshot) {
    // Without a leader, the status may have come from a node that knew neither the term nor the configuration.
    if (cluster.leader_id().empty()) {
        const Result<pb::ClusterStatus> later = client.cluster_status();
        if (!later.ok()) return str_cat("cannot get the cluster status: ", later.text());
        cluster = *later;
        snapshot.header.set_term(std::max(snapshot.header.term(), cluster.term()));
    }
    return writer.admit(origin_of_root(snapshot.exported.state.files().began_us()), snapshot.header, cluster);
}

int create_in_directory(const std::string& path, Client& client, const pb::ClusterStatus& cluster) {
    const SystemClock clock;
    const uint64_t began_us = clock.monotonic_us();
    const SecretOpener open_secret = FLAGS_backup_identities ? secret_opener_from_flags() : nullptr;
    const BackupOrigin origin{cluster, std::bind_front(may_have_bucket, std::ref(client))};
    std::string error;
    const std::unique_ptr<BackupDirectory> directory =
        BackupDirectory::open(path, BackupDirectory::Use::kWrite, cluster.cluster_id(), &error, &origin);
    if (directory == nullptr) return backup_failed(error);
    // Whatever only concerns the destination comes before the hold, which keeps deleted data in the cluster.
    BackupWriter writer(*directory, FLAGS_backup_continue_after,
                        FLAGS_backup_reread || has_unrecorded_losses(cluster, *directory));
    ChunkSaver& saver = writer.saver();
    HoldKeeper hold(client);
    BackupStorage& storage = directory->chunks().storage();
    storage.while_waiting([&] { (void)keep_alive(client, hold); });
    const ScopeExit forget_hold([&storage] { storage.while_waiting(nullptr); });
    Snapshot snapshot(client, hold);
    ClientStatus status = take_snapshot(client, hold, cluster, &snapshot);
    if (!status.ok()) return backup_failed(str_cat("backup failed: ", status.text()));
    if (error = admit_snapshot(writer, client, cluster, snapshot); !error.empty()) {
        hold.release();
        backup_failed(error);
        writer.cancel();
        return 1;
    }
    if (open_secret) {
        SANDSTORE_CHECK(directory->is_encrypted(), "secret keys would be stored in plaintext in ", path);
        save_identities(snapshot.exported.state, open_secret, &snapshot.header);
    }
    std::vector<pb::BackupChunk> table_chunks;
    std::vector<size_t> new_table_chunks;
    BackupChunks chunks;
    LossRecorder losses(*directory, writer.earlier_backups());
    status = save_tables(saver, snapshot.source, losses.sampler(), &table_chunks, &new_table_chunks, &snapshot.tables);
    if (status.ok()) status = save_files(saver, client, hold, snapshot, &chunks);
    hold.release();
    if (!status.ok()) {
        backup_failed(status.text());
        saver.sync();  // For the next run.
        return interrupted() ? kInterruptedStatus : 1;
    }
    snapshot.header.set_backup_id(directory->new_backup_id(snapshot.header.created_at_us()));
    snapshot.header.set_format(kBackupFormatWithPacks);
    record_omissions(client, snapshot);
    // The header precedes the entries in the manifest, so their sample takes a walk of its own.
    for (pb::BackupEntry entry; snapshot.walk->next(&entry);) losses.sampler().add_entry(entry, chunks);
    snapshot.walk->restart();
    losses.record(&snapshot.header);
    // The walk numbers the chunks of files from 0, so those of tables follow them.
    for (pb::BackupEntry& table : snapshot.tables) {
        for (pb::BackupExtent& extent : *table.mutable_extents()) extent.set_chunk(extent.chunk() + chunks.size());
    }
    for (const pb::BackupChunk& chunk : table_chunks) chunks.push_back(chunk);
    for (const size_t number : new_table_chunks) count_new_chunk(table_chunks[number], &snapshot.header);
    snapshot.header.set_chunks(chunks.size());
    snapshot.header.set_chunk_bytes(snapshot.walk->chunk_bytes());
    for (const pb::BackupChunk& chunk : table_chunks) {
        snapshot.header.set_chunk_bytes(snapshot.header.chunk_bytes() + chunk.length());
    }
    writer.commit(snapshot.header, snapshot.tables, chunks,
                  [&](pb::BackupEntry* entry) { return snapshot.walk->next(entry); });
    tell_result(snapshot, path, clock.monotonic_us() - began_us);
    return report_gaps(client, snapshot);
}

// --- As a tar stream -------------------------------------------------------------------------------------------------

// What was written cannot be taken back: who gives the rows must not go away meanwhile.
ClientStatus stream_tables(ClusterTables& source, TarWriter& tar) {
    for (const std::string& name : source.names()) {
        bool has_rows = false;
        const auto add = [&](const std::string& piece, uint64_t) {
            has_rows = true;
            tar.rows(name, piece);
            if (tar.error() == 0) return ClientStatus();
            return ClientStatus(pb::STATUS_EIO, str_cat("standard output: ", strerror(tar.error())));
        };
        const ClientStatus status = source.give(name, add, [](size_t) { return false; });
        if (status.code == pb::STATUS_ENOENT && !has_rows) continue;  // Somebody has dropped it.
        if (!status.ok())
            return ClientStatus(status.code, str_cat(label_of_entry(name), ": ", table_error_text(status)));
        if (!has_rows) tar.rows(name, "");
    }
    return source.finish();
}

// Writes one regular file, unless its first chunk is unreadable. After a later failure the member is filled with zeros,
// because its header has been written. `is_readable` is false in both cases.
ClientStatus stream_file(const std::string& path, const pb::BackupEntry& entry, Snapshot& snapshot, ChunkStream& stream,
                         TarWriter& tar, bool* is_readable) {
    *is_readable = true;
    bool has_begun = entry.extents().empty();
    if (has_begun) tar.file(path, entry);
    for (const pb::BackupExtent& extent : entry.extents()) {
        const Result<Payload> bytes = stream.next();
        if (stream.broken() || (!bytes.ok() && !snapshot.tolerate(bytes.status()))) {
            return ClientStatus(bytes.code(), str_cat("/", one_line(path), ": ", bytes.text()));
        }
        *is_readable = *is_readable && bytes.ok();
        if (*is_readable && !std::exchange(has_begun, true)) tar.file(path, entry);
        if (!has_begun) continue;
        const Payload run = bytes.ok() ? bytes->slice(extent.chunk_offset(), extent.length())
                                       : Payload(std::string(extent.length(), 0));
        for (const Payload::Piece& piece : run.pieces()) tar.data(piece.bytes);
        if (tar.error() != 0) return ClientStatus(pb::STATUS_EIO, str_cat("standard output: ", strerror(tar.error())));
    }
    if (has_begun) tar.end_file();
    if (has_begun && !*is_readable) {
        backup_says(str_cat("/", one_line(path), ": the stream has zeros in place of its unreadable bytes; ",
                            "`backup restore` skips the file, but tar extracts it"));
    }
    return {};
}

ClientStatus stream_entries(Client& client, HoldKeeper& hold, Snapshot& snapshot, TarWriter& tar) {
    // In which order chunks are read: a chunk in several runs of a file is read once for each.
    ScratchList<size_t> order;
    NamespaceWalk first(snapshot.exported, &snapshot.edits);
    pb::BackupEntry entry;
    while (first.next(&entry)) {
        for (const pb::BackupExtent& extent : entry.extents()) order.push_back(extent.chunk());
    }
    ChunkStream stream(client, hold, *snapshot.walk, order);
    EntryChecker paths(snapshot.walk->chunks());
    ProgressBar bar("streaming", snapshot.header.file_bytes());
    uint64_t done = 0;
    ScratchMap<uint64_t> first_names;  // Of what has several.
    std::set<uint64_t> unreadable;
    std::set<uint64_t> sockets;
    while (snapshot.walk->next(&entry)) {
        (void)paths.check(entry);
        const std::string path = paths.path_of(entry).substr(1);
        if (entry.has_other_names()) first_names.put(entry.inode(), path);
        if (entry.type() == pb::FILE_TYPE_SOCKET) sockets.insert(entry.inode());
        ClientStatus status;
        if (entry.directory()) {
            tar.directory(path, entry);
        } else if (sockets.contains(entry.inode())) {
            backup_says(str_cat("/", one_line(path), ": skipping a socket"));
        } else if (entry.other_name()) {
            if (!unreadable.contains(entry.inode())) tar.name(path, first_names.at(entry.inode()));
        } else if (entry.type() != pb::FILE_TYPE_NONE) {
            tar.node(path, entry);
        } else {
            bool is_readable = false;
            status = stream_file(path, entry, snapshot, stream, tar, &is_readable);
            if (!is_readable) unreadable.insert(entry.inode());
            for (const pb::BackupExtent& extent : entry.extents()) done += extent.length();
            bar.update(done);
        }
        if (status.ok() && unreadable.contains(entry.inode())) {
            status = snapshot.omissions.add("/" + path, std::string(kUnreadableData));
        }
        if (!status.ok()) return status;
    }
    return {};
}

ClientStatus stream_tree(Client& client, HoldKeeper& hold, Snapshot& snapshot, TarWriter& tar) {
    const std::vector<std::string>& tables = snapshot.source.names();
    snapshot.header.set_format(format_for(tables));
    snapshot.restart_walk();  // For the counts in the header, which reading the buckets may still change.
    tar.begin(snapshot.header, tables);
    if (const ClientStatus status = stream_tables(snapshot.source, tar); !status.ok()) return status;
    snapshot.restart_walk();
    if (const ClientStatus status = stream_entries(client, hold, snapshot, tar); !status.ok()) return status;
    record_omissions(client, snapshot);
    for (const pb::BackupOmission& omission : snapshot.header.omitted()) tar.omission(omission);
    tar.finish();
    if (tar.error() != 0) return ClientStatus(pb::STATUS_EIO, str_cat("standard output: ", strerror(tar.error())));
    return {};
}

// The shell creates the file of a redirection for all users to read.
void make_output_private() {
    struct stat facts {};
    if (::fstat(STDOUT_FILENO, &facts) == 0 && S_ISREG(facts.st_mode)) (void)::fchmod(STDOUT_FILENO, 0600);
}

// While the reader of the stream stalls, a narrowed hold goes on freeing what the backup cannot reach. Any other
// expires.
int write_output(std::string_view bytes, Client& client, HoldKeeper& hold) {
    constexpr int kPollMs = 500;
    const int flags = ::fcntl(STDOUT_FILENO, F_GETFL);
    (void)::fcntl(STDOUT_FILENO, F_SETFL, flags | O_NONBLOCK);
    const ScopeExit restore([flags] { (void)::fcntl(STDOUT_FILENO, F_SETFL, flags); });
    while (!bytes.empty() && !interrupted()) {
        if (const ssize_t count = ::write(STDOUT_FILENO, bytes.data(), bytes.size()); count >= 0) {
            bytes.remove_prefix(static_cast<size_t>(count));
            continue;
        }
        if (errno != EAGAIN && errno != EINTR) return errno;
        pollfd output{STDOUT_FILENO, POLLOUT, 0};
        if (::poll(&output, 1, kPollMs) == 0 && hold.is_narrowed()) (void)keep_alive(client, hold);
    }
    return bytes.empty() ? 0 : EINTR;
}

int create_as_stream(Client& client, const pb::ClusterStatus& cluster) {
    if (isatty(STDOUT_FILENO) != 0)
        return backup_failed("refusing to write a tar stream to a terminal; redirect standard output");
    make_output_private();
    HoldKeeper hold(client);
    Snapshot snapshot(client, hold);
    ClientStatus status = take_snapshot(client, hold, cluster, &snapshot);
    if (!status.ok()) return backup_failed(str_cat("backup failed: ", status.text()));
    const uint64_t created_us = snapshot.header.created_at_us();
    snapshot.header.set_backup_id(str_cat("stream-", created_us));
    TarWriter tar([&](std::string_view bytes) { return write_output(bytes, client, hold); });
    status = stream_tree(client, hold, snapshot, tar);
    if (status.ok()) return report_gaps(client, snapshot);
    backup_failed(str_cat(status.text(), "; the stream is incomplete and cannot be restored"));
    return interrupted() ? kInterruptedStatus : 1;
}

// A node of an older version does not know holds: its state would be another one.
bool versions_agree(const pb::ClusterStatus& cluster) {
    std::set<std::string> versions;
    for (const pb::NodeStatus& node : cluster.nodes()) {
        if (!node.version().empty()) versions.insert(node.version());
    }
    return versions.size() < 2;
}

}  // namespace

int backup_create(int argc, char** argv) {
    CommandSpec spec;
    spec.name = "backup create";
    spec.summary =
        "Back up a running cluster: a point-in-time copy of the files, and the buckets, tables and search indices.";
    spec.usage = "sandstore backup create DIR|s3://BUCKET/PREFIX|-";
    spec.groups = {{"Backup",
                    {"strict=backup_strict", "identities=backup_identities", "reread=backup_reread",
                     "continue_after=backup_continue_after"}},
                   cluster_flags(),
                   {"Output", {"json"}}};
    spec.command_line_only = {"continue_after"};
    add_storage_flags(&spec);
    spec.positionals_min = spec.positionals_max = 1;
    spec.positionals_name = "DIR|-";
    spec.notes =
        "Clients may continue to write. DIR is created if necessary, and later backups into it are incremental. An\n"
        "interrupted backup is not listed; run the command again to resume it. With -, a tar stream is written to\n"
        "standard output. Prints the backup ID. An unreadable file, object or shard is reported and left out.\n"
        "A cluster that has lost its data is refused, so that it does not displace the backups in DIR.\n"
        "Exit status: 0 success, 1 failure or data on unreachable nodes was left out, 2 usage error.\n";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (std::string key; parsed.positionals[0] == "-" && program_backup_cipher(&key)) {
        return usage_error(
            spec, "a tar stream cannot be encrypted; omit the key and pipe the stream through an encryption tool");
    }
    if (parsed.positionals[0] == "-" && !FLAGS_backup_continue_after.empty())
        return usage_error(spec, "--continue-after needs a backup directory; a tar stream continues nothing");
    if (std::string key; FLAGS_backup_identities && !program_backup_cipher(&key)) {
        return usage_error(
            spec, "--identities stores secret keys, so it needs a backup directory with --encryption-key-file");
    }
    const std::string key_file = flag_value("encryption_key_file");
    const bool is_in_bucket = parsed.positionals[0].starts_with("s3://");
    if (!risk_of_key_file(key_file, is_in_bucket ? "" : parsed.positionals[0]).empty())
        warn_if_volatile("the key of the backups", key_file);
    catch_interrupts();
    Client client(backup_client_options());
    const Result<pb::ClusterStatus> cluster = client.cluster_status();
    if (!cluster.ok()) return backup_failed(str_cat("cannot get the cluster status: ", cluster.text()));
    if (!versions_agree(*cluster)) {
        return backup_failed("the nodes run different versions: finish the upgrade, then back up");
    }
    if (parsed.positionals[0] == "-") return create_as_stream(client, *cluster);
    const std::string path = without_slashes(parsed.positionals[0]);
    return create_in_directory(path, client, *cluster);
}

}  // namespace sandstore
