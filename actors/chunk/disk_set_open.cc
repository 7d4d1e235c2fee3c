// DiskSet: whose disks are there, and what is on them.
#include <algorithm>
#include <optional>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/disk_set.h"
#include "actors/cluster/identity.h"
#include "runtime/disk/disk_error.h"
#include "runtime/text.h"

namespace sandstore {

void DiskSet::open(Then opened, Context& context) {
    opened_ = std::move(opened);
    open_volumes(0, context);
    if (has_several()) read_identity(context);
}

void DiskSet::open_volumes(uint32_t number, Context& context) {
    disks_[number]->volumes.open(
        options_.volumes,
        [this, number](Context& now) {
            disks_[number]->state = State::kServing;
            end_open_when_all_are(now);
        },
        [this, number](ChunkKey key, const std::string& why, Context& now) {
            const std::optional<Entry> entry = find(key);  // Another disk may have it intact.
            if (entry && entry->disk == number) options_.on_damage(key, why, now);
        },
        context);
}

void DiskSet::end_open_when_all_are(Context& context) {
    const bool any_opening =
        std::ranges::any_of(disks_, [](const auto& disk) { return disk->state == State::kOpening; });
    if (any_opening || !opened_) return;
    const Then opened = std::exchange(opened_, nullptr);
    opened(context);
}

// --- Whose are they?

// Bootstrap has made sure that the data directory is ours.
void DiskSet::read_identity(Context& context) {
    DiskCall call;
    call.read(kIdentityFile, 0, kIdentityBytesMax + 1);
    data_directory().ask_patiently(
        std::move(call), "read the node identity",
        [this](DiskOutcome& outcome, Context& now) {
            std::string why(outcome.status("read the node identity").message());
            std::optional<pb::Identity> identity;
            if (outcome.ok()) identity = parse_identity(outcome.payload.to_string(), &why);
            if (!identity) return now.fail_stop(str_cat("--chunk-dirs: ", kIdentityFile, ": ", why));
            us_ = {identity->cluster_id(), identity->node_id(), founding_in_force(*identity), ""};
            read_known_disks(now);
        },
        context);
}

void DiskSet::read_known_disks(Context& context) {
    DiskCall call;
    call.read(kKnownDisksFile, 0, kKnownDisksBytesMax + 1);
    data_directory().ask_patiently(
        std::move(call), "read the list of chunk disks",
        [this](DiskOutcome& outcome, Context& now) {
            std::string why(outcome.status("read the file").message());
            std::optional<KnownDisks> known;
            if (is_not_found(outcome.error())) known.emplace();
            if (outcome.ok()) known = parse_known_disks(outcome.payload.to_string(), &why);
            if (!known) {
                return now.fail_stop(str_cat("cannot determine this node's chunk disks: ", kKnownDisksFile,
                                             " in the data directory: ", why,
                                             ". Check that all of --chunk-dirs are mounted, then remove that file"));
            }
            known_ = std::move(*known);
            claim_next(now);
        },
        context);
}

void DiskSet::claim_next(Context& context) {
    do {
        claiming_++;
    } while (claiming_ < disks_.size() && disks_[claiming_]->state == State::kOut);
    if (claiming_ < disks_.size()) return read_mark(context);
    claiming_ = 0;
    remember(context);
}

void DiskSet::read_mark(Context& context) {
    Disk& disk = *disks_[claiming_];
    found_ = FoundDisk();
    found_.directory = disk.directory;
    DiskCall call;
    call.read(kDiskMarkFile, 0, kDiskMarkBytesMax + 1);
    disk.disk.ask_patiently(
        std::move(call), "read the chunk disk's identity",
        [this, &disk](DiskOutcome& outcome, Context& now) {
            if (outcome.ok()) found_.mark = parse_disk_mark(outcome.payload.to_string(), &found_.mark_problem);
            if (outcome.ok() || is_not_found(outcome.error())) return list_disk(now);
            disk.disk.take_out_or_stop(outcome.status("read the chunk disk's identity").message(), now);
        },
        context);
}

void DiskSet::list_disk(Context& context) {
    Disk& disk = *disks_[claiming_];
    DiskCall call;
    call.list("");
    call.list(kChunkDirectory);
    disk.disk.ask_patiently(
        std::move(call), "list the directory",
        [this, &disk](DiskOutcome& outcome, Context& now) {
            if (is_not_found(outcome.error())) {
                return disk.disk.take_out_or_stop(
                    str_cat(disk.directory, " does not exist; mount its disk or create the directory"), now);
            }
            if (!outcome.ok()) return disk.disk.take_out_or_stop(outcome.status("list the directory").message(), now);
            const bool marked = found_.mark || !found_.mark_problem.empty();
            int identities = 0;  // The mark has the same name in its directory as a node's identity has in the data's.
            for (const pb::DiskFile& file : outcome.reply.files()) {
                found_.has_chunks = found_.has_chunks || parse_volume_file_name(file.name()).has_value();
                found_.is_called_new = found_.is_called_new || file.name() == kNewDiskFile;
                identities += file.name() == kIdentityFile ? 1 : 0;
            }
            found_.is_data_directory = identities > (marked ? 1 : 0);
            judge(now);
        },
        context);
}

void DiskSet::judge(Context& context) {
    Disk& disk = *disks_[claiming_];
    std::string why;
    const DiskClaim claim = claim_disk(found_, us_, known_, &why);
    if (claim == DiskClaim::kOurs) {
        const auto copy =
            std::ranges::find_if(claimed_, [&](const auto& other) { return other.second == found_.mark->disk_id; });
        if (copy != claimed_.end())
            why = str_cat(disk.directory, " is a copy of ", copy->first, "; remove one of them from --chunk-dirs");
    }
    if (!why.empty()) {
        if (!disk.disk.take_out(why, context)) context.fail_stop(std::move(why));
        return;
    }
    write_mark(context);
}

void DiskSet::write_mark(Context& context) {
    Disk& disk = *disks_[claiming_];
    DiskMark mark = us_;
    mark.disk_id =
        found_.mark ? found_.mark->disk_id : str_format("%016llx", static_cast<unsigned long long>(context.random()));
    claimed_[disk.directory] = mark.disk_id;
    if (found_.mark == mark) return claim_next(context);
    DiskCall call;
    call.make_directory(kChunkDirectory);
    call.replace(kDiskMarkFile, Payload(disk_mark_text(mark)));
    if (found_.is_called_new) call.remove(kNewDiskFile);
    disk.disk.ask_patiently(
        std::move(call), "write the chunk disk's identity",
        [this, &disk](DiskOutcome& outcome, Context& now) {
            const bool may_wait = found_.mark && is_no_space(outcome.error());  // Until the next start.
            if (outcome.ok() || may_wait) return claim_next(now);
            disk.disk.take_out_or_stop(outcome.status("write the chunk disk's identity").message(), now);
        },
        context);
}

// Before anything is written to them.
void DiskSet::remember(Context& context) {
    KnownDisks now_known = claimed_;
    for (const auto& [directory, disk_id] : known_) {
        if (std::ranges::count(options_.directories, directory) > 0) {
            now_known.emplace(directory, disk_id);  // One that cannot be used now is still missed the next time.
        } else if (std::ranges::none_of(claimed_, [&](const auto& disk) { return disk.second == disk_id; })) {
            context.warn(
                "A directory that held chunks is missing from --chunk-dirs; its chunks will be repaired from other "
                "nodes",
                {{"directory", directory}});
        }
    }
    const auto open_all = [this](Context& now) {
        for (uint32_t number = 1; number < disks_.size(); number++) {
            if (disks_[number]->state == State::kOpening) open_volumes(number, now);
        }
    };
    if (now_known == known_) return open_all(context);
    DiskCall call;
    call.replace(kKnownDisksFile, Payload(known_disks_text(now_known)));
    data_directory().ask_patiently(
        std::move(call), "write the list of chunk disks",
        [open_all](DiskOutcome& outcome, Context& now) {
            if (!outcome.ok()) now.warn(outcome.status("write the list of chunk disks").message());
            open_all(now);
        },
        context);
}

}  // namespace sandstore
