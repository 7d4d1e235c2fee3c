#include "actors/chunk/disk_set.h"

#include <algorithm>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "actors/chunk/chunk_digests.h"
#include "runtime/check.h"
#include "runtime/disk/disk_error.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"

namespace sandstore {

namespace {

// Calls `removed` when as many have ended as were begun, with the first failure.
VolumeStore::Removed when_all_end(size_t count, VolumeStore::Removed removed) {
    struct Ends {
        size_t left;
        pb::Status failure;
    };
    return [ends = std::make_shared<Ends>(Ends{count, {}}), removed = std::move(removed)](const pb::Status& status,
                                                                                          Context& context) {
        if (is_ok(ends->failure)) ends->failure = status;
        if (--ends->left == 0 && removed) removed(ends->failure, context);
    };
}

// A chunk that the full index refused says nothing against its disk.
bool was_written(const pb::Status& status, int error) {
    return is_ok(status) || (status.code() == pb::STATUS_ENOSPC && error == 0);
}

template <typename Disks, typename Figure>
uint64_t sum(const Disks& disks, Figure figure) {
    uint64_t all = 0;
    for (const auto& disk : disks) all += figure(*disk);
    return all;
}

}  // namespace

DiskSet::Disk::Disk(uint32_t number, std::string name, ChunkDisk::OnBroken on_broken)
    : directory(std::move(name)),
      disk(kRetryTag | number << kTagDiskShift, number, std::move(on_broken)),
      volumes(disk, index, kVacuumTag | number << kTagDiskShift),
      scrubber(disk, index, volumes, kScrubTag | number << kTagDiskShift),
      space(disk) {}

DiskSet::DiskSet() {
    disks_.push_back(std::make_unique<Disk>(0, "the data directory", ChunkDisk::OnBroken()));
}

void DiskSet::begin(Options options) {
    options_ = std::move(options);
    options_.volumes.is_index_full = [this] { return is_index_full(); };
    for (const std::string& directory : options_.directories) {
        const auto number = static_cast<uint32_t>(disks_.size());
        const auto broken = [this, number](const std::string& why, Context& context) {
            return on_broken(number, why, context);
        };
        disks_.push_back(std::make_unique<Disk>(number, directory, broken));
    }
    for (const auto& disk : disks_) {
        // One that hangs does not keep the others' figures back for long: try_again() tells them, too.
        const auto told = [this](Context& context) {
            const bool more = std::ranges::any_of(disks_, [](const auto& other) { return other->space.is_asked(); });
            if (!more) options_.on_news(context);
        };
        disk->space.begin(options_.reserve_bytes, options_.chunk_bytes_max, has_several() ? disk->directory : "", told);
    }
}

void DiskSet::set_rates(uint64_t vacuum_bytes_per_s, ScrubRate scrub_rate) {
    options_.volumes.vacuum_bytes_per_s = vacuum_bytes_per_s;
    for (const auto& disk : disks_) {
        disk->volumes.set_vacuum_rate(vacuum_bytes_per_s);
        if (scrub_rate.bytes_per_s != 0) disk->scrubber.set_rate(scrub_rate);
    }
}

void DiskSet::keep_free(uint64_t bytes) {
    if (!disks_.empty()) disks_.front()->space.keep_free(bytes);
}

pb::ChunkStats DiskSet::garbage_in_data_directory() const {
    pb::ChunkStats stats;
    stats.set_garbage_bytes(disks_.front()->volumes.garbage_bytes());
    stats.set_garbage_bytes_max(disks_.front()->volumes.garbage_bytes_max());
    return stats;
}

// With several, the data directory keeps what it has.
bool DiskSet::takes_chunks(const Disk& disk) const {
    return disk.state == State::kServing && (!has_several() || &disk != disks_.front().get());
}

size_t DiskSet::working_disks() const {
    if (!has_several()) return 1;
    return sum(std::span(disks_).subspan(1), [](const Disk& disk) { return disk.state == State::kOut ? 0 : 1; });
}

// --- Answers

void DiskSet::on_reply(Message message, Context& context) {
    const uint32_t number = message->from_instance();
    SANDSTORE_CHECK(number < disks_.size(), "disk=", number);
    const int error = message->disk_reply().error();
    disks_[number]->disk.on_reply(std::move(message), context);
    // A bad place, or the whole disk?
    if (has_several() && is_unreadable(error) && takes_chunks(*disks_[number])) disks_[number]->space.doubt(context);
}

bool DiskSet::on_failure(uint64_t request_id, const pb::Status& status, Context& context) {
    return std::ranges::any_of(disks_,
                               [&](const auto& disk) { return disk->disk.on_failure(request_id, status, context); });
}

bool DiskSet::on_timer(const pb::TimerFired& fired, Context& context) {
    const uint32_t number = fired.tag() >> kTagDiskShift;
    const uint32_t tag = fired.tag() - (number << kTagDiskShift);
    if (number >= disks_.size() || tag < kRetryTag || tag > kScrubTag) return false;
    Disk& disk = *disks_[number];
    if (tag == kRetryTag) {
        disk.disk.on_retry(fired.data(), context);
    } else if (disk.state == State::kOut) {
        return true;
    } else if (tag == kVacuumTag) {
        disk.volumes.on_vacuum_timer(context);
    } else {
        disk.scrubber.on_timer(context);
    }
    return true;
}

// --- A disk that is of no use any more

bool DiskSet::on_broken(uint32_t number, const std::string& why, Context& context) {
    Disk& disk = *disks_[number];
    const bool others = std::any_of(disks_.begin() + 1, disks_.end(), [&](const auto& other) {
        return other.get() != &disk && other->state != State::kOut;
    });
    if (!others) return false;
    context.error("Chunk disk taken out of service; its chunks will be repaired from other nodes",
                  {{"directory", disk.directory}, {"chunks", disk.index.size()}, {"reason", why}});
    disk.state = State::kOut;
    disk.problem = why;
    if (!planted("lost-disk-still-listed")) disk.index.clear();
    if (opened_) {
        if (claiming_ == number) claim_next(context);
        end_open_when_all_are(context);
    } else {
        options_.on_news(context);
    }
    return true;
}

// --- Chunks

std::optional<DiskSet::Entry> DiskSet::find(ChunkKey key) const {
    std::optional<Entry> found;
    for (const auto& disk : disks_) {
        const std::optional<Entry> entry = disk->index.find(key);
        if (entry && (!found || found->damaged)) found = entry;
    }
    return found;
}

std::optional<DiskSet::Entry> DiskSet::first_after(ChunkKey key) const {
    std::optional<Entry> first;
    for (const auto& disk : disks_) {
        const std::optional<Entry> entry = disk->index.first_after(key);
        if (!entry) continue;
        const bool better = !first || entry->key < first->key || (entry->key == first->key && first->damaged);
        if (better) first = entry;
    }
    return first;
}

void DiskSet::set_time(ChunkKey key, uint64_t allocated_at_us) {
    const std::optional<Entry> entry = find(key);
    SANDSTORE_CHECK(entry, "chunk=", to_string(key));
    at(*entry).index.set_time(key, allocated_at_us);
}

uint64_t DiskSet::intact() const {
    return sum(disks_, [](const Disk& disk) { return disk.index.intact(); });
}

uint64_t DiskSet::intact_bytes() const {
    return sum(disks_, [](const Disk& disk) { return disk.index.intact_bytes(); });
}

uint64_t DiskSet::damaged() const {
    return sum(disks_, [](const Disk& disk) { return disk.index.damaged(); });
}

size_t DiskSet::memory_bytes() const {
    return sum(disks_, [](const Disk& disk) { return disk.index.memory_bytes(); });
}

// The memory that is left after the largest step by which one more chunk can grow an index.
std::optional<uint64_t> DiskSet::spare_index_bytes() const {
    uint64_t step_bytes = 0;
    for (const auto& disk : disks_) step_bytes = std::max<uint64_t>(step_bytes, disk->index.put_bytes_max());
    const uint64_t needed_bytes = memory_bytes() + step_bytes;
    if (needed_bytes > options_.index_bytes_max) return std::nullopt;
    return options_.index_bytes_max - needed_bytes;
}

// An estimate from the memory that the present chunks take. It is reached exactly when the index is full.
uint64_t DiskSet::chunk_count_max() const {
    if (options_.index_bytes_max == 0) return 0;
    const uint64_t count = intact();
    const std::optional<uint64_t> spare_bytes = spare_index_bytes();
    if (!spare_bytes) return std::max<uint64_t>(count, 1);
    uint64_t bytes_each = ChunkIndex::kPlannedBytesPerChunk;
    if (count > 0) bytes_each = std::min(bytes_each, memory_bytes() / count + 1);
    return count + 1 + *spare_bytes / bytes_each;
}

void DiskSet::fill_digests(ChunkKey after, DigestLevel level, pb::ChunkDigests* page) const {
    page->set_coarse(level == DigestLevel::kCoarse);
    std::map<ChunkKey, uint64_t> merged;
    for (const auto& disk : disks_) {
        const std::map<ChunkKey, uint64_t>& digests = disk->index.digests(level);
        auto at = digests.lower_bound(bucket_of(after, level));
        for (int taken = 0; at != digests.end() && taken <= kDigestsPerPageMax; ++at, ++taken) {
            merged[at->first] += at->second;
        }
    }
    for (const auto& [bucket, digest] : merged) {
        if (!add_digest(bucket, digest, page)) break;
    }
}

uint64_t DiskSet::holdings_version() const {
    return 1 + sum(disks_, [](const Disk& disk) { return disk.index.version(); });
}

// Each with a chance as large as its room is: so disks that were empty catch up with fuller ones, and all are written
// to meanwhile. One that takes no writes now is the last choice.
std::optional<uint32_t> DiskSet::choose(uint64_t record_bytes, uint32_t tried, Context& context) {
    constexpr uint64_t kShareBytes = 1 << 20;
    constexpr uint64_t kSharesMax = uint64_t{1} << 40;  // Also where the room is not known yet.
    if (is_index_full()) return std::nullopt;
    std::vector<std::pair<uint32_t, uint64_t>> possible;
    uint64_t shares = 0;
    for (const bool also_those_with_problems : {false, true}) {
        for (uint32_t number = 0; number < disks_.size(); number++) {
            Disk& disk = *disks_[number];
            if (!takes_chunks(disk) || (tried >> number & 1) != 0) continue;
            if (disk.space.problem().empty() == also_those_with_problems) continue;
            if (!disk.space.has_room(record_bytes, context)) continue;
            possible.emplace_back(number, std::min(disk.space.room_bytes() / kShareBytes + 1, kSharesMax));
            shares += possible.back().second;
        }
        if (!possible.empty()) break;
    }
    if (possible.empty()) return std::nullopt;
    uint64_t drawn = possible.size() == 1 ? 0 : context.random() % shares;
    for (const auto& [number, share] : possible) {
        if (drawn < share) return number;
        drawn -= share;
    }
    return possible.back().first;
}

bool DiskSet::has_room(uint64_t record_bytes, Context& context) {
    if (is_index_full()) return false;
    return std::ranges::any_of(
        disks_, [&](const auto& disk) { return takes_chunks(*disk) && disk->space.has_room(record_bytes, context); });
}

void DiskSet::put(uint32_t number, ChunkHead head, Payload data, VolumeStore::Removed stored, Context& context) {
    Disk& disk = *disks_[number];
    const uint64_t bytes = data.size();
    disk.space.begin_store(bytes, record_bytes(bytes));
    disk.volumes.put(
        std::move(head), std::move(data),
        [&disk, bytes, stored = std::move(stored)](const pb::Status& status, int error, Context& now) {
            disk.space.end_store(bytes, was_written(status, error), error, now);
            stored(status, now);
        },
        context);
}

std::optional<DiskSet::Room> DiskSet::make_room(uint32_t number, uint64_t chunk_length, Context& context) {
    Disk& disk = *disks_[number];
    const std::optional<VolumeStore::Room> place = disk.volumes.make_room(chunk_length, context);
    if (!place) return std::nullopt;
    disk.space.begin_store(chunk_length, record_bytes(chunk_length));
    return Room{number, *place};
}

void DiskSet::write_in_room(const Room& room, ChunkKey key, uint64_t offset, Payload data, ChunkDisk::Done done,
                            Context& context) {
    Disk& disk = *disks_[room.disk];
    disk.volumes.write_in_room(
        room.place, key, offset, std::move(data),
        [&disk, done = std::move(done)](DiskOutcome& outcome, Context& now) {
            if (!outcome.ok()) disk.space.end_store(0, false, outcome.error(), now);
            done(outcome, now);
        },
        context);
}

void DiskSet::put_in_room(const Room& room, ChunkHead head, VolumeStore::Removed stored, Context& context) {
    Disk& disk = *disks_[room.disk];
    const uint64_t bytes = head.length;
    disk.volumes.put_in_room(
        room.place, std::move(head),
        [&disk, bytes, stored = std::move(stored)](const pb::Status& status, int error, Context& now) {
            disk.space.end_store(bytes, was_written(status, error), error, now);
            stored(status, now);
        },
        context);
}

void DiskSet::leave_room(const Room& room, Context& context) {
    Disk& disk = *disks_[room.disk];
    disk.space.give_up_store(room.place.chunk_length);
    disk.volumes.leave_room(room.place, context);
}

void DiskSet::remove(const std::vector<ChunkKey>& keys, VolumeStore::Removed removed, Context& context) {
    if (!has_several()) return disks_[0]->volumes.remove(keys, std::move(removed), context);
    const VolumeStore::Removed ended = when_all_end(disks_.size(), std::move(removed));
    for (const auto& disk : disks_) {
        if (disk->state == State::kOut) {
            ended({}, context);
        } else {
            disk->volumes.remove(keys, ended, context);
        }
    }
}

void DiskSet::keep_one_copy(const std::vector<ChunkKey>& keys, Context& context) {
    if (!has_several()) return;
    std::map<uint32_t, std::vector<ChunkKey>> extra;
    for (const ChunkKey key : keys) {
        const std::optional<Entry> kept = find(key);
        if (!kept || kept->damaged) continue;
        for (const auto& disk : disks_) {
            const std::optional<Entry> copy = disk->index.find(key);
            if (copy && copy->disk != kept->disk) extra[copy->disk].push_back(key);
        }
    }
    for (const auto& [number, copies] : extra) disks_[number]->volumes.remove(copies, {}, context);
}

void DiskSet::set_damaged(ChunkKey key, bool damaged, Context& context) {
    at(*find(key)).volumes.set_damaged(key, damaged, context);
}

void DiskSet::forget(ChunkKey key) {
    if (const std::optional<Entry> entry = find(key)) at(*entry).volumes.forget(key);
}

void DiskSet::flush(VolumeStore::Removed done, Context& context) {
    const VolumeStore::Removed ended = when_all_end(disks_.size(), std::move(done));
    for (const auto& disk : disks_) {
        if (disk->state == State::kOut) {
            ended({}, context);
        } else {
            disk->volumes.flush(ended, context);
        }
    }
}

void DiskSet::try_again(Context& context) {
    for (const auto& disk : disks_) {
        if (disk->state == State::kOut) continue;
        const DiskSpace& space = disk->space;
        if (space.total_bytes() != 0)
            disk->volumes.note_space(space.free_bytes(), space.reserve_bytes(), context.now_us());
        disk->volumes.try_again(context);
    }
}

// --- Scrub

void DiskSet::start_scrub(ScrubRate rate, ChunkScrubber::Owner owner, Context& context) {
    for (const auto& disk : disks_) {
        if (disk->state == State::kOut) continue;
        // Another disk may have the chunk, too, and intact: then this copy alone is given up.
        ChunkScrubber::Owner own = owner;
        own.on_damage = [this, &disk = *disk, told = owner.on_damage](ChunkKey key, const std::string& why,
                                                                      Context& now) {
            if (&at(*find(key)) == &disk) return told(key, why, now);
            disk.volumes.set_damaged(key, true, now);
        };
        own.on_lost = [this, &disk = *disk, told = owner.on_lost](ChunkKey key, Context& now) {
            if (&at(*find(key)) == &disk) return told(key, now);
            disk.volumes.forget(key);
        };
        disk->scrubber.start(rate, std::move(own), context);
    }
}

std::optional<pb::ScrubState> DiskSet::tell_scrub() {
    bool is_known = false;
    std::vector<pb::ScrubState> states;  // Of those disks that have chunks, with the passes not yet counted.
    for (const auto& disk : disks_) {
        if (disk->state != State::kServing || !disk->scrubber.is_known()) continue;
        is_known = true;
        pb::ScrubState state = disk->scrubber.tell_state();
        state.set_passes(state.passes() - disk->counted_passes);
        if (disk->index.size() > 0) states.push_back(std::move(state));
    }
    if (!is_known) return std::nullopt;
    if (states.empty()) states.emplace_back();
    pb::ScrubState all = states.front();
    for (const pb::ScrubState& state : std::span(states).subspan(1)) {
        all.set_passes(std::min(all.passes(), state.passes()));
        all.set_ended_wall_us(std::min(all.ended_wall_us(), state.ended_wall_us()));
        all.set_pass_us(std::max(all.pass_us(), state.pass_us()));
        all.set_damaged(all.damaged() + state.damaged());
        all.set_checked_bytes(all.checked_bytes() + state.checked_bytes());
        all.set_total_bytes(all.total_bytes() + state.total_bytes());
    }
    if (all.passes() > 0) {
        for (const auto& disk : disks_) disk->counted_passes = disk->scrubber.passes();
    }
    scrub_passes_ += all.passes();
    all.set_passes(scrub_passes_);
    return all;
}

DecodedHead DiskSet::decode_head_of(std::string_view bytes, const Entry& entry) const {
    return at(entry).volumes.decode_head_of(bytes, entry);
}

void DiskSet::ask(const Entry& entry, DiskCall call, ChunkDisk::Done done, Context& context) {
    at(entry).disk.ask(std::move(call), std::move(done), context);
}

void DiskSet::note_own_file(const Entry& entry, bool set_aside) {
    disks_[0]->index.put(entry);
    disks_[0]->volumes.note_own_file(entry.key, set_aside);
}

// --- Figures

size_t DiskSet::volumes() const {
    return sum(disks_, [](const Disk& disk) { return disk.state == State::kOut ? 0 : disk.volumes.volumes(); });
}

uint64_t DiskSet::garbage_bytes() const {
    return sum(disks_, [](const Disk& disk) { return disk.state == State::kOut ? 0 : disk.volumes.garbage_bytes(); });
}

uint64_t DiskSet::unencrypted_bytes() const {
    return sum(disks_, [](const Disk& disk) { return disk.volumes.unencrypted_bytes(); });
}

uint64_t DiskSet::moved_bytes() const {
    return sum(disks_, [](const Disk& disk) { return disk.volumes.moved_bytes(); });
}

// When the last one answers, `on_news` follows. One that hangs is told of without its answer the next time.
void DiskSet::ask_space(Context& context) {
    const bool one_hangs = std::ranges::any_of(disks_, [](const auto& disk) { return disk->space.is_asked(); });
    if (has_several() && one_hangs) options_.on_news(context);
    for (const auto& disk : disks_) {
        if (takes_chunks(*disk)) disk->space.ask(context);
    }
}

void DiskSet::describe(pb::ChunkStats* stats) const {
    uint64_t total = 0;
    uint64_t free = 0;
    uint64_t reserve = 0;
    bool any_takes_writes = false;
    for (const auto& disk : disks_) {
        if (takes_chunks(*disk)) {
            total += disk->space.total_bytes();
            free += disk->space.free_bytes();
            reserve += disk->space.reserve_bytes();
            any_takes_writes = any_takes_writes || disk->space.problem().empty();
            if (stats->problem().empty()) stats->set_problem(disk->space.problem());
        }
        // The data directory, as long as it has chunks from before.
        if (!has_several() || (disk == disks_[0] && disk->index.size() == 0)) continue;
        pb::ChunkDiskStats* line = stats->add_disks();
        line->set_directory(escape_invalid_utf8(disk->directory));
        line->set_chunk_count(disk->index.intact());
        line->set_chunk_bytes(disk->index.intact_bytes());
        line->set_problem(escape_invalid_utf8(disk->problem));
        if (disk->state == State::kOut) continue;
        line->set_total_bytes(disk->space.total_bytes());
        line->set_free_bytes(disk->space.free_bytes());
        line->set_reserve_bytes(disk->space.reserve_bytes());
    }
    if (any_takes_writes) stats->clear_problem();
    stats->set_disk_total_bytes(total);
    stats->set_disk_free_bytes(free);
    // With a full index none of the free space is for chunks, so placement and rebalancing avoid the node.
    stats->set_disk_reserve_bytes(is_index_full() ? std::max(reserve, free) : reserve);
    stats->set_chunk_count_max(chunk_count_max());
    stats->set_index_bytes(memory_bytes());
    stats->set_index_bytes_max(options_.index_bytes_max);
}

void DiskSet::show(MetricsRegistry& metrics) const {
    metrics.gauge("sandstore_chunk_disks_out", "Disks of --chunk-dirs taken out of service after a failure.")
        .set(
            static_cast<double>(std::ranges::count(disks_, State::kOut, [](const auto& disk) { return disk->state; })));
    for (size_t number = 1; number < disks_.size(); number++) {
        const Disk& disk = *disks_[number];
        const MetricLabels labels = {{"directory", disk.directory}};
        const uint64_t free_bytes = disk.state == State::kOut ? 0 : disk.space.free_bytes();
        metrics.gauge("sandstore_chunk_disk_bytes", "Bytes of chunks stored on this disk.", labels)
            .set(static_cast<double>(disk.index.intact_bytes()));
        metrics.gauge("sandstore_chunk_disk_free_bytes", "Free bytes on this disk.", labels)
            .set(static_cast<double>(free_bytes));
    }
}

}  // namespace sandstore
