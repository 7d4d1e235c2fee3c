// VolumeStore: what is found at start.
#include <algorithm>
#include <optional>
#include <utility>

#include "actors/chunk/volume_store.h"
#include "runtime/text.h"

namespace sandstore {

void VolumeStore::open(const Options& options, Opened opened, OnDamage on_damage, Context& context) {
    options_ = options;
    opened_ = std::move(opened);
    on_damage_ = std::move(on_damage);
    DiskCall call;
    call.list(kChunkDirectory);
    disk_.ask_patiently(
        std::move(call), "list the volumes", [this](DiskOutcome& outcome, Context& now) { on_listed(outcome, now); },
        context);
}

void VolumeStore::on_listed(DiskOutcome& outcome, Context& context) {
    if (!outcome.ok()) {
        // Going on would mean to tell others that chunks are missing which may be there.
        return disk_.take_out_or_stop(outcome.status("list the volumes").message(), context);
    }
    encrypts_ = outcome.reply.seals();
    std::map<uint32_t, VolumeLoader::Files> found;
    std::set<uint32_t> volumes;
    for (const pb::DiskFile& file : outcome.reply.files()) {
        const std::optional<VolumeFileName> name = parse_volume_file_name(file.name());
        if (!name) continue;
        VolumeLoader::Files& files = found[name->number];
        files.number = name->number;
        (name->is_index ? files.index_bytes : files.volume_bytes) = file.size();
        if (!name->is_index) volumes.insert(name->number);
        taken_.insert(name->number);
    }
    DiskCall clean;  // A volume goes before its index.
    for (const auto& [number, files] : found) {
        if (volumes.contains(number)) {
            to_load_.push_back(files);
        } else {
            clean.remove(volume_index_file(number));
        }
    }
    if (clean.request.operations_size() > 0) {
        disk_.ask(
            std::move(clean),
            [this](DiskOutcome& done, Context& now) {
                if (!done.ok()) disk_.warn(done.status("remove the index of a deleted volume").message(), now);
            },
            context);
    }
    advance_loads(context);
}

void VolumeStore::advance_loads(Context& context) {
    if (are_loads_yielding_) return;
    size_t entries_left = kLoadEntriesPerTurn;
    while (true) {
        while (!to_load_.empty() && loads_.size() < kLoadsMax) begin_load(context);
        if (loads_.empty()) return end_open(context);
        Load& load = loads_.front();
        for (; !load.ahead.empty(); load.ahead.pop_front()) {
            if (entries_left-- == 0) return continue_loads_later(context);
            take_entry(load, load.ahead.front().first, load.ahead.front().second);
        }
        if (!load.result) return load.loader.resume(context);
        if (load.result->problem.empty()) {
            settle_loaded(load.files, *load.result, context);
        } else {
            on_unreadable(load.files.number, *load.result, context);
        }
        loads_.pop_front();
    }
}

void VolumeStore::begin_load(Context& context) {
    Load& load = loads_.emplace_back(disk_, to_load_.front());
    to_load_.pop_front();
    Volume& volume = volumes_[load.files.number];
    volume.number = load.files.number;
    volume.begun = volume.sealed = true;
    load.loader.load(
        load.files,
        [this, &load](const VolumeIndexEntry& entry, bool scanned) {
            if (&load == &loads_.front() && load.ahead.empty()) return take_entry(load, entry, scanned);
            load.ahead.emplace_back(entry, scanned);
            if (load.ahead.size() >= kLoadAheadEntries) load.loader.pause();
        },
        [this, &load](const VolumeLoader::Result& result, Context& now) { on_loaded(load, result, now); }, context);
}

// The empty read only ends the turn. Unlike a timer, it never returns from a disk that is taken out.
void VolumeStore::continue_loads_later(Context& context) {
    are_loads_yielding_ = true;
    const std::string file = volume_file(loads_.front().files.number);
    DiskCall call;
    call.read(file, 0, 0);
    disk_.ask_patiently(
        std::move(call), str_cat("read ", file),
        [this](DiskOutcome&, Context& now) {
            are_loads_yielding_ = false;
            advance_loads(now);
        },
        context);
}

void VolumeStore::take_entry(const Load& load, const VolumeIndexEntry& entry, bool scanned) {
    const uint32_t number = load.files.number;
    Volume& volume = volumes_.at(number);
    volume.encrypted = load.loader.header().encrypted;
    if (scanned) volume.pending.push_back(entry);
    ChunkIndex::Entry stored;
    stored.key = entry.record.key;
    stored.allocated_at_us = entry.record.allocated_at_us;
    stored.length = static_cast<uint32_t>(entry.record.length);
    stored.volume = number;
    stored.disk = disk_.number();
    stored.offset_8 = static_cast<uint32_t>(entry.offset / 8);
    stored.damaged = entry.kind == VolumeIndexEntry::Kind::kDamaged;
    const std::optional<ChunkIndex::Entry> there = index_.find(stored.key);
    const bool same_place = there && there->place() == stored.place();
    if (entry.kind == VolumeIndexEntry::Kind::kGone) {
        if (!same_place || there->length != stored.length) return;
        volume.live--;
        volume.live_bytes -= volume.bytes_of(there->length);
        if (volume.bytes_of(there->length) >= kPunchBytes) {
            volume.holes.emplace_back(entry.offset, entry.offset + volume.bytes_of(there->length));
            volume.holes_bytes += volume.bytes_of(there->length);
        }
        index_.erase(stored.key);
        return;
    }
    if (same_place && there->length != stored.length) return;  // Nobody writes that.
    if (!same_place) {
        if (superseded_.erase({stored.key, stored.place()}) == 0) {
            volume.live++;
            volume.live_bytes += volume.bytes_of(stored.length);
        }
        if (there) superseded_[{there->key, there->place()}] = *there;
    }
    index_.put(stored);
}

void VolumeStore::on_loaded(Load& load, const VolumeLoader::Result& result, Context& context) {
    const VolumeLoader::Files& files = load.files;
    const auto end_load = [this, &load](const VolumeLoader::Result& last, Context& now) {
        load.result = last;
        advance_loads(now);
    };
    if (result.unknown_version) {
        return context.fail_stop(
            str_cat(volume_file(files.number), ": ", result.problem,
                    ". The data directory was written by a newer version of Sandstore; run that version"));
    }
    if (!result.problem.empty()) return end_load(result, context);
    if (result.header.encrypted && !encrypts_) {
        return context.fail_stop(
            str_cat(volume_file(files.number),
                    " is encrypted, but its key is missing; restore keys.json and pass --encryption-key-file"));
    }
    // What was found may be in the memory of the system alone, and others are to be dropped for it.
    DiskCall call;
    if (result.records > 0) call.sync(volume_file(files.number));
    if (files.index_bytes > 0) call.sync(volume_index_file(files.number));
    if (call.request.operations_size() == 0) return end_load(result, context);
    disk_.ask_patiently(
        std::move(call), str_cat("sync ", volume_file(files.number)),
        [end_load, result](DiskOutcome& outcome, Context& now) {
            VolumeLoader::Result synced = result;
            synced.unreadable = synced.unreadable || !outcome.ok();
            end_load(synced, now);
        },
        context);
}

// Left where it is; its chunks come from other nodes.
void VolumeStore::on_unreadable(uint32_t number, const VolumeLoader::Result& result, Context& context) {
    volumes_.erase(number);
    if (!result.never_begun) {
        context.error("Cannot read a volume", {{"file", volume_file(number)}, {"reason", result.problem}});
        return;
    }
    DiskCall call;
    call.remove(volume_file(number));
    call.remove(volume_index_file(number));
    disk_.ask(
        std::move(call),
        [this, number](DiskOutcome& outcome, Context& now) {
            if (!outcome.ok()) disk_.warn(outcome.status(str_cat("remove ", volume_file(number))).message(), now);
        },
        context);
}

void VolumeStore::settle_loaded(const VolumeLoader::Files& files, const VolumeLoader::Result& result,
                                Context& context) {
    for (const auto& [where, entry] : std::exchange(superseded_, {})) drop_place(entry, context);
    last_number_ = std::max(last_number_, files.number);
    Volume& volume = volumes_.at(files.number);
    volume.salt = result.header.salt;
    volume.encrypted = result.header.encrypted;
    volume.end = result.end;
    volume.zeroed_to = files.volume_bytes;
    volume.index_begun = result.index_usable;
    volume.index_end = result.index_end;
    volume.index_room_to = files.index_bytes;
    volume.kept = volume.unreadable = result.unreadable;
    if (result.index_usable) volume.covered_to = result.covered_to;
    if (result.damaged > 0) {
        context.warn("Volume has incomplete or damaged records",
                     {{"file", volume_file(files.number)}, {"records", result.damaged}});
    }
}

// The last one goes on being filled, unless it was made shorter than it has been, or its index could not be used: what
// stands in there counts again when it has a new header, and may cover more than the records that were found.
void VolumeStore::end_open(Context& context) {
    if (!volumes_.empty()) {
        Volume& last = volumes_.rbegin()->second;
        const bool has_lost_index = !last.index_begun && last.index_room_to > 0;
        const bool is_usable = !last.unreadable && !has_lost_index && !is_to_be_encrypted(last);
        if (is_usable && last.end < options_.volume_bytes && last.zeroed_to >= last.end) {
            last.sealed = false;
            open_volume_ = last.number;
        }
    }
    std::vector<uint32_t> numbers;
    for (const auto& [number, volume] : volumes_) numbers.push_back(number);
    open_ = garbage_came_ = true;
    for (const uint32_t number : numbers) {
        Volume& volume = volumes_.at(number);
        if (volume.live == 0) emptied_.insert(number);
        if (!volume.pending.empty()) write_index(number, false, {}, context);
    }
    punch_holes_from(0, context);
    const Opened opened = std::move(opened_);
    opened(context);
    consider_vacuum(context);
}

}  // namespace sandstore
