#include "apps/fsck/offline_replica.h"

#include <algorithm>
#include <filesystem>
#include <thread>
#include <utility>

#include "actors/groups/group_marks.h"
#include "actors/log/snapshot_format.h"
#include "runtime/message_of.h"
#include "runtime/pages/page_store.h"

namespace sandstore {
namespace {

std::string snapshot_folder(uint32_t group) {
    return std::filesystem::path(page_database_folder(group, 0)).parent_path();
}

// An unreadable block counts as damaged, and salvage gives its rows up. One failed read is too little proof of that.
ExecuteOnDisk with_second_read(const OfflineDirectory::Disk& disk) {
    return [disk](const pb::DiskRequest& request, const Payload& in, Payload* out) {
        const auto reads = [](const pb::DiskOperation& operation) {
            return operation.has_read() || operation.has_list();
        };
        if (!std::ranges::all_of(request.operations(), reads)) return disk(request, in, out);
        Payload bytes;
        pb::DiskReply reply = disk(request, in, &bytes);
        if (reply.error() != 0) return disk(request, in, out);
        if (out != nullptr) out->append(std::move(bytes));
        return reply;
    };
}

}  // namespace

std::vector<uint32_t> paged_groups(const std::string& path) {
    std::error_code absent;
    std::vector<uint32_t> groups = {0};
    for (const auto& entry : std::filesystem::directory_iterator(str_cat(path, "/", kGroupMarksDirectory), absent)) {
        const std::optional<GroupMark> mark = GroupMark::parse(entry.path().filename().string());
        if (mark && mark->since != 0) groups.push_back(mark->group);
    }
    // A checkpoint whose whole database is missing shows in the size of its file.
    constexpr uint64_t kCheckpointFileBytesMax = 64 << 10;
    const bool is_encrypted = std::filesystem::exists(std::filesystem::path(path) / kDiskKeysName, absent);
    const auto may_be_paged = [&](const std::filesystem::directory_entry& entry) {
        return entry.is_directory(absent) || (!is_encrypted && entry.file_size(absent) < kCheckpointFileBytesMax);
    };
    std::erase_if(groups, [&](uint32_t group) {
        return std::none_of(std::filesystem::directory_iterator(str_cat(path, "/", snapshot_folder(group)), absent), {},
                            may_be_paged);
    });
    std::ranges::sort(groups);
    return groups;
}

std::string thrown_by(const std::function<void()>& work) {
    try {
        work();
    } catch (const ClientStatus& failure) {
        return failure.text();
    } catch (const PageFailure& failure) {
        return failure.why;
    }
    return "";
}

OfflineReplica::OfflineReplica(OfflineDirectory& directory, uint32_t group)
    : directory_(directory), disk_(with_second_read(directory.disk())) {
    read_marker(group);
    reload();
}

void OfflineReplica::read_marker(uint32_t group) {
    group_.set_id(group);
    if (group == 0) return;
    DiskCall list;
    list.list(kGroupMarksDirectory);
    Payload bytes;
    const pb::DiskReply listed = execute(list, &bytes);
    for (const pb::DiskFile& file : listed.files()) {
        const std::optional<GroupMark> mark = GroupMark::parse(file.name());
        if (!mark || mark->group != group) continue;
        DiskCall read;
        read.read(mark->path(), 0, file.size());
        execute(read, &bytes);
        if (pb::Group stored; stored.ParseFromString(bytes.to_string()) && stored.id() == group) group_ = stored;
    }
}

pb::DiskReply OfflineReplica::execute(const DiskCall& call, Payload* out) const {
    pb::DiskReply reply = disk_(call.request, call.payload, out);
    if (reply.error() != 0) throw PageFailure{pb::STATUS_UNAVAILABLE, describe_failure(call.request, reply)};
    return reply;
}

void OfflineReplica::reload() {
    std::vector<pb::SnapshotMeta> found;
    if (std::string problem = directory_.read_snapshots(snapshot_folder(group_.id()), &found, &has_damaged_snapshot_);
        !problem.empty())
        throw PageFailure{pb::STATUS_UNAVAILABLE, std::move(problem)};
    if (found.empty()) found.emplace_back();
    snapshots_ = std::move(found);
    database_ = database(snapshot().checkpoint().database());
}

bool OfflineReplica::is_only_replica() const {
    const pb::RaftConfiguration& members = snapshot().configuration();
    return members.voters_size() < 2 && members.learners().empty() && members.old_voters().empty();
}

std::string OfflineReplica::find_damage(bool node_may_run) {
    constexpr uint64_t kStepBytes = uint64_t{1} << 20;
    constexpr int kFailuresMax = 5;  // A running node deletes the files that it has compacted.
    constexpr std::chrono::milliseconds kPause(50);
    int failures = 0;
    // Damaged garbage loses nothing, but cannot be collected.
    for (uint64_t offset = 0, id = 0; id < snapshot().checkpoint().page();) {
        try {
            if (offset < snapshot().checkpoint().bytes()) {
                export_pages(*database_, root_of(snapshot().checkpoint()), offset, kStepBytes);
                offset += kStepBytes;
            } else {
                const std::vector<uint64_t> ids = database_->list(id, UINT64_MAX, kStepBytes);
                id = ids.empty() ? UINT64_MAX : ids.back() + 1;
            }
            failures = 0;
        } catch (const PageFailure& failure) {
            if (++failures == kFailuresMax && failure.code != pb::STATUS_CORRUPTED) throw;
            if (failures == kFailuresMax) return failure.why;
            if (node_may_run) std::this_thread::sleep_for(kPause);
            reload();
        }
    }
    return "";
}

std::string OfflineReplica::read(uint64_t page) {
    try {
        return database_->get(page);
    } catch (const PageFailure& failure) {
        if (failure.code != pb::STATUS_CORRUPTED) throw;
        return database_->salvage(page).value_or("");
    }
}

std::unique_ptr<PageDatabase> OfflineReplica::database(uint64_t number) const {
    return std::make_unique<PageDatabase>(disk_, page_database_folder(group_.id(), number));
}

void OfflineReplica::remove_unused_databases() const {
    const Message listed = PageStore(disk_, 1, 0).run(message_of(page_job(pb::PageJob::LIST, group_.id(), 0)));
    for (const uint64_t number : listed->page_job_done().databases()) {
        const auto uses_it = [number](const pb::SnapshotMeta& meta) { return meta.checkpoint().database() == number; };
        if (std::ranges::none_of(snapshots_, uses_it)) database(number)->destroy();
    }
}

void OfflineReplica::replace_snapshots(pb::SnapshotMeta meta) {
    SANDSTORE_CHECK(
        meta.index() >= snapshot().index() && meta.checkpoint().database() != snapshot().checkpoint().database(),
        "index=", meta.index());
    const auto path_of = [this](const pb::SnapshotMeta& of) {
        return str_cat(snapshot_folder(group_.id()), "/", snapshot_file(of.index(), of.term()));
    };
    DiskCall call;
    call.replace(path_of(meta), Payload(encode_checkpoint_file(directory_.identity().cluster_id(), &meta)));
    for (const pb::SnapshotMeta& old : snapshots_) {
        if (path_of(old) != path_of(meta)) call.remove(path_of(old));
    }
    Payload unused;
    execute(call, &unused);
    database_->destroy();
}

}  // namespace sandstore
