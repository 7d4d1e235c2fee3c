#include "apps/node/offline_directory.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <stdexcept>
#include <utility>

#include "actors/cluster/identity.h"
#include "actors/groups/group_marks.h"
#include "actors/log/group_log_entry.h"
#include "actors/log/group_logs.h"
#include "actors/log/recovery.h"
#include "actors/log/snapshot_recovery.h"
#include "actors/raft/feature_check.h"
#include "actors/raft/raft_core.h"
#include "messages/log.pb.h"
#include "messages/snapshot.pb.h"
#include "runtime/disk/thread_disk.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Carries out what reads. The rest is answered as if it had been done: that is how a node tidies up when it starts.
pb::DiskReply read_only(const OfflineDirectory::Disk& disk, const DiskCall& call, Payload* out) {
    pb::DiskRequest reads;
    for (const pb::DiskOperation& operation : call.request.operations()) {
        if (operation.has_read() || operation.has_list()) *reads.add_operations() = operation;
    }
    return reads.operations().empty() ? pb::DiskReply() : disk(reads, Payload(), out);
}

// Empty: it is read.
template <typename Recovery>
std::string run_recovery(const OfflineDirectory::Disk& disk, Recovery* recovery) {
    DiskCall call = recovery->begin();
    while (true) {
        Payload read;
        const pb::DiskReply reply = read_only(disk, call, &read);
        DiskCall next;
        switch (recovery->on_reply(call, reply, read, &next)) {
            case Recovery::Progress::kMore:
                call = std::move(next);
                continue;
            case Recovery::Progress::kDone:
                return "";
            case Recovery::Progress::kRefused:
                return recovery->refusal();
        }
    }
}

pb::LogRecovered as_message(const RecoveredLog& log) {
    pb::LogRecovered recovered;
    recovered.set_first_index(log.index.first_index());
    recovered.set_last_index(log.index.last_index());
    for (const LogIndex::Run& run : log.index.term_runs()) {
        pb::TermRun* added = recovered.add_term_runs();
        added->set_first_index(run.first_index);
        added->set_term(run.term);
    }
    *recovered.mutable_hard_state() = log.hard_state;
    for (const auto& [index, configuration] : log.configurations) {
        pb::ConfigurationAt* added = recovered.add_configurations();
        added->set_index(index);
        added->set_configuration(configuration);
    }
    return recovered;
}

}  // namespace

std::string OfflineDirectory::open(const std::string& path) {
    std::error_code unreadable;
    if (!std::filesystem::exists(std::filesystem::path(path) / kIdentityFile, unreadable)) {
        return str_cat("cannot find ", kIdentityFile, " in ", path, "; --data-dir must be a node's data directory");
    }
    if (const std::optional<std::string> problem = lock_directory(path)) {
        return str_cat(*problem, ": stop the node first");
    }
    return open_unlocked(path);
}

std::string OfflineDirectory::open_unlocked(const std::string& path) {
    std::error_code unreadable;
    const bool is_encrypted = std::filesystem::exists(std::filesystem::path(path) / kDiskKeysName, unreadable);
    try {
        const std::shared_ptr<DiskCipher> cipher = is_encrypted ? program_disk_cipher(path) : nullptr;
        if (is_encrypted && !cipher)
            return str_cat(path, " is encrypted; pass the node's key with --encryption-key-file");
        files_ = std::make_unique<DiskFiles>(path, nullptr, cipher);
    } catch (const std::runtime_error& problem) {
        return problem.what();
    }
    return open_on(std::bind_front(&DiskFiles::execute, files_.get()), path);
}

std::string OfflineDirectory::open_on(Disk disk, const std::string& path) {
    disk_ = std::move(disk);
    DiskCall call;
    call.read(kIdentityFile, 0, kIdentityBytesMax + 1);
    Payload text;
    const pb::DiskReply reply = disk_(call.request, Payload(), &text);
    if (reply.error() != 0) return describe_failure(call.request, reply);
    std::string error;
    const std::optional<pb::Identity> identity = parse_identity(text.to_string(), &error);
    if (!identity) return str_cat(kIdentityFile, " in ", path, " is damaged: ", error);
    identity_ = *identity;
    return "";
}

pb::StartLog OfflineDirectory::start_of_log(std::string_view directory) const {
    pb::StartLog start_log;
    start_log.set_cluster_id(identity_.cluster_id());
    start_log.set_node_id(identity_.node_id());
    start_log.set_directory(std::string(directory));
    start_log.set_segment_bytes(kSegmentBytesDefault);
    return start_log;
}

std::string OfflineDirectory::read_raft_log(OfflineLog* found) {
    const pb::StartLog start_log = start_of_log(kLogDirectory);
    found->directory = kLogDirectory;
    LogRecovery log(start_log);
    if (std::string problem = run_recovery(disk_, &log); !problem.empty()) return problem;
    std::vector<pb::SnapshotMeta> kept;
    if (std::string problem = read_snapshots(kSnapshotDirectory, &kept); !problem.empty()) return problem;

    const pb::LogRecovered recovered = as_message(log.result());
    const pb::SnapshotMeta* newest = kept.empty() ? nullptr : &kept.front();
    if (std::string problem = RaftCore::problem_with(recovered, newest); !problem.empty()) return problem;
    RaftOptions options;
    options.node_id = identity_.node_id();
    options.storage = identity_.storage();
    options.join = true;  // It shall begin nothing.
    if (std::string problem = feature_problem(recovered, newest, options.feature_level); !problem.empty())
        return problem;
    const RaftCore core(options, recovered, newest, RaftInput{0, 0});
    found->term = core.term();
    found->last_index = core.last_index();
    found->last_term = core.terms().last_term();
    found->snapshot_index = newest == nullptr ? 0 : newest->index();
    found->configuration = core.configuration().message();
    found->entries = log.result().index;
    return "";
}

std::string OfflineDirectory::read_entry(const OfflineLog& log, uint64_t index, Record* record) {
    const EntryPlace& place = log.entries.place(index);
    DiskCall call;
    call.read(segment_file(log.directory, place.segment), place.offset, place.bytes);
    Payload bytes;
    if (const pb::DiskReply reply = read_only(disk_, call, &bytes); reply.error() != 0)
        return describe_failure(call.request, reply);
    RecordReader reader(std::move(bytes));
    return reader.next(record) && record->index == index ? "" : str_cat("log entry ", index, " is damaged");
}

std::string OfflineDirectory::read_group_entries(uint32_t group, uint64_t after, std::vector<Record>* records) {
    const pb::StartLog start_log = start_of_log(GroupLogs::kDirectory);
    LogRecovery recovery(start_log);
    if (std::string problem = run_recovery(disk_, &recovery); !problem.empty()) return problem;
    OfflineLog log;
    log.entries = recovery.result().index;
    log.directory = start_log.directory();
    std::map<uint64_t, Record> found;
    for (uint64_t place = log.entries.first_index(); place <= log.entries.last_index(); ++place) {
        Record record;
        if (std::string problem = read_entry(log, place, &record); !problem.empty()) return problem;
        pb::GroupLogEntry entry;
        Payload own;
        if (!decode_group_log_entry(record.data, &entry, &own)) return str_cat("log entry ", place, " is damaged");
        if (entry.group() != group) continue;
        if (entry.closed() || entry.has_restart()) found.clear();
        if (entry.first_index() != 0 && !entry.moved())
            found.erase(found.lower_bound(entry.first_index()), found.end());
        for (RecordReader reader(own); reader.next(&record);) {
            if (record.index > after) found[record.index] = record;
        }
    }
    for (auto& [index, record] : found) {
        if (index != ++after) return str_cat("log entry ", after, " of Raft group ", group, " is missing");
        records->push_back(std::move(record));
    }
    return "";
}

std::string OfflineDirectory::read_snapshots(std::string_view folder, std::vector<pb::SnapshotMeta>* found,
                                             bool* has_damaged) {
    pb::StartSnapshots start_snapshots;
    start_snapshots.set_cluster_id(identity_.cluster_id());
    start_snapshots.set_node_id(identity_.node_id());
    start_snapshots.set_directory(std::string(folder));
    SnapshotRecovery snapshots(start_snapshots);
    if (std::string problem = run_recovery(disk_, &snapshots); !problem.empty()) return problem;
    for (const KeptSnapshot& kept : snapshots.result().kept) found->push_back(kept.meta);
    if (has_damaged != nullptr) *has_damaged = !snapshots.result().damaged.empty();
    return "";
}

std::string OfflineDirectory::write_identity(const pb::Identity& identity) {
    DiskCall call;
    call.replace(kIdentityFile, Payload(identity_text(identity)));
    Payload nothing;
    const pb::DiskReply reply = disk_(call.request, call.payload, &nothing);
    if (reply.error() != 0) return describe_failure(call.request, reply);
    identity_ = identity;
    return "";
}

std::string OfflineDirectory::set_aside(std::string_view directory, std::string* name) {
    name->clear();
    DiskCall look;
    look.list_directories("");
    Payload nothing;
    const pb::DiskReply listed = disk_(look.request, Payload(), &nothing);
    if (listed.error() != 0) return describe_failure(look.request, listed);
    const auto exists = [&listed](std::string_view folder) {
        return std::ranges::count(listed.files(), str_cat(folder, "/"), &pb::DiskFile::name) > 0;
    };
    if (!exists(directory)) return "";
    std::string free = str_cat(directory, ".before-recover");
    for (int i = 2; exists(free); i++) free = str_cat(directory, ".before-recover-", i);
    DiskCall call;
    call.rename(directory, free);
    const pb::DiskReply reply = disk_(call.request, Payload(), &nothing);
    if (reply.error() != 0) return describe_failure(call.request, reply);
    *name = std::move(free);
    return "";
}

std::string OfflineDirectory::set_replicas_aside(const std::string& founding) {
    DiskCall look;
    look.make_directory(kGroupMarksDirectory);
    look.list(kGroupMarksDirectory);
    Payload nothing;
    const pb::DiskReply listed = disk_(look.request, Payload(), &nothing);
    if (listed.error() != 0) return describe_failure(look.request, listed);
    DiskCall call;
    call.replace(str_cat(kGroupMarksDirectory, "/", kRecoveredMark), Payload(std::string("1")));
    for (const pb::DiskFile& file : listed.files()) {
        const std::optional<GroupMark> mark = GroupMark::parse(file.name());
        if (!mark || mark->founding || mark->since == 0) continue;
        call.rename(mark->path(), GroupMark{mark->group, mark->since, founding}.path());
    }
    const pb::DiskReply reply = disk_(call.request, call.payload, &nothing);
    return reply.error() == 0 ? "" : describe_failure(call.request, reply);
}

}  // namespace sandstore
