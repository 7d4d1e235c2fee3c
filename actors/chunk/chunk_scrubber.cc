#include "actors/chunk/chunk_scrubber.h"

#include <algorithm>
#include <optional>
#include <span>
#include <sstream>
#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "runtime/crc32c.h"
#include "runtime/disk/disk_error.h"
#include "runtime/metrics.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

// Of some blocks of a chunk, from `first` on. Empty: they are what was stored.
std::string problem_in(const Payload& blocks, uint64_t wanted_bytes, std::span<const uint32_t> block_crc32c,
                       uint64_t first) {
    if (blocks.size() != wanted_bytes) {
        return str_cat("the file is truncated: ", blocks.size(), " bytes instead of ", wanted_bytes);
    }
    if (planted("scrub-verifies-nothing")) return "";
    const std::vector<uint32_t> checksums = block_checksums(blocks);
    for (size_t i = 0; i < checksums.size(); i++) {
        if (checksums[i] != block_crc32c[i]) return str_cat("checksum mismatch in block ", first + i);
    }
    return "";
}

}  // namespace

void ChunkScrubber::start(ScrubRate rate, Owner owner, Context& context) {
    if (rate.bytes_per_s == 0) return;
    pacer_.set_rate(rate);
    owner_ = std::move(owner);
    saved_at_us_ = context.now_us();
    MetricsRegistry& metrics = context.metrics();
    checked_total_ = &metrics.counter("sandstore_scrub_checked_bytes_total", "Bytes of chunks read and verified.");
    damaged_total_ = &metrics.counter("sandstore_scrub_damaged_total", "Damaged chunks found by the scrubber.");
    passes_total_ = &metrics.counter("sandstore_scrub_passes_total", "Completed scrub passes over a disk.");
    DiskCall call;
    call.read(kFile, 0, 4096);
    disk_.ask(
        std::move(call), [this](DiskOutcome& outcome, Context& now) { on_mark_read(outcome, now); }, context);
}

void ChunkScrubber::on_mark_read(DiskOutcome& outcome, Context& context) {
    const bool is_new = outcome.answered && is_not_found(outcome.error());
    if (const std::optional<Mark> mark = outcome.ok() ? decode(outcome.payload.to_string()) : std::nullopt; mark) {
        mark_ = *mark;
    } else if (!is_new) {
        context.warn("Cannot read the scrub position; restarting the scrub from the beginning", {{"file", kFile}});
    }
    is_known_ = true;
    begin_looking();
    pause(kTurnUs, context);
}

pb::ScrubState ChunkScrubber::tell_state() {
    is_told_ = true;
    pb::ScrubState state;
    state.set_passes(passes_);
    state.set_ended_wall_us(mark_.ended_wall_us);
    state.set_damaged(mark_.found + mark_.found_before);
    state.set_checked_bytes(mark_.checked_bytes);
    state.set_total_bytes(mark_.checked_bytes + left_bytes_);
    update_pass_bytes();
    state.set_pass_us(pacer_.pass_us());
    return state;
}

// As the rate counts them, at most. Deleting chunks that the pass has verified does not slow down the rest of it.
void ChunkScrubber::update_pass_bytes() {
    const uint64_t bytes = std::max(index_.intact_bytes(), mark_.checked_bytes + left_bytes_);
    pacer_.set_pass_bytes(bytes + index_.intact() * kChunkCostBytes);
}

// --- One thing after the other

void ChunkScrubber::pause(uint64_t pause_us, Context& context) {
    context.arm_timer(std::max<uint64_t>(pause_us, 1), timer_tag_);
}

void ChunkScrubber::on_timer(Context& context) {
    if (!is_told_) return pause(kUntoldUs, context);
    if (looking_) return look_for_places(context);
    if (unsorted_ > 0) return sort_places(context);
    if (std::exchange(is_resting_, false)) pacer_.begin_pass(context.now_us());
    if (disk_.is_busy() && pacer_.may_yield(context.now_us())) return pause(kYieldUs, context);
    go_on(context);
}

void ChunkScrubber::go_on(Context& context) {
    update_pass_bytes();
    if (!single_ && !doubtful_.empty()) {
        single_ = Single{doubtful_.front(), {}, 0, true};
        doubtful_.pop_front();
    }
    if (single_) return read_single(context);
    read_several(context);
}

void ChunkScrubber::end_piece(uint64_t bytes, Context& context) {
    const bool all_judged = !single_ && doubtful_.empty();
    if (all_judged && context.now_us() - saved_at_us_ >= kSaveEveryUs) save(context);
    pause(pacer_.charge(bytes, context.now_us()), context);
}

void ChunkScrubber::end_pass(Context& context) {
    if (index_.size() > 0) {
        if (mark_.found > 0) {
            context.warn("Scrub pass finished and found damaged chunks",
                         {{"damaged", mark_.found}, {"bytes", mark_.checked_bytes}});
        }
        passes_++;
        passes_total_->add();
        const uint64_t found = mark_.found;
        mark_ = {};
        mark_.ended_wall_us = context.wall_us();
        mark_.found_before = found;
        if (context.now_us() - saved_at_us_ >= kSaveEveryUs) save(context);
    }
    is_resting_ = true;
    begin_looking();
    pause(kRestUs, context);
}

// --- Which ones come next

bool ChunkScrubber::is_there(const Entry& entry) const {
    const std::optional<Entry> there = index_.find(entry.key);
    return there && there->place() == entry.place() && !there->damaged;
}

void ChunkScrubber::begin_looking() {
    looking_ = true;
    looked_at_ = {};
    last_ = {};
    more_ = false;
    left_bytes_ = 0;
    window_chunks_ = window_chunks(index_.size());
    places_.clear();
}

// The index is in the order of the ids. Some of its blocks at a time: others wait for their turn.
void ChunkScrubber::look_for_places(Context& context) {
    for (int i = 0; i < kBlocksPerTurn; i++) {
        const std::vector<Entry> some = index_.some_after(looked_at_);
        if (some.empty()) {
            looking_ = false;
            if (mark_.end == Position{}) mark_.end = last_;
            unsorted_ = places_.size();
            return pause(0, context);
        }
        for (const Entry& entry : some) note_place(entry);
        looked_at_ = some.back().key;
    }
    pause(kTurnUs, context);
}

void ChunkScrubber::note_place(const Entry& entry) {
    const Position position = position_of(entry);
    const bool is_later = mark_.end != Position{} && position > mark_.end;
    if (position <= mark_.at || is_later || entry.damaged) return;
    last_ = std::max(last_, position);
    left_bytes_ += entry.length;
    if (places_.size() < window_chunks_) {
        places_.push_back(position);
        std::ranges::push_heap(places_);
        return;
    }
    more_ = true;
    if (position >= places_.front()) return;
    std::ranges::pop_heap(places_);
    places_.back() = position;
    std::ranges::push_heap(places_);
}

// A heap sort, in turns: a window may have millions of places.
void ChunkScrubber::sort_places(Context& context) {
    for (size_t i = 0; i < kSortedPerTurn && unsorted_ > 0; i++) {
        std::pop_heap(places_.begin(), places_.begin() + static_cast<ptrdiff_t>(unsorted_--));
    }
    pause(unsorted_ > 0 ? kTurnUs : 0, context);
}

// What was moved or removed since is left out.
std::optional<ChunkScrubber::Entry> ChunkScrubber::next_chunk() {
    for (; !places_.empty(); places_.pop_front()) {
        const std::optional<Entry> entry = index_.find(places_.front().key);
        if (entry && position_of(*entry) == places_.front() && !entry->damaged) return entry;
    }
    return std::nullopt;
}

void ChunkScrubber::count(const Entry& entry) {
    mark_.at = std::max(mark_.at, position_of(entry));
    mark_.checked_bytes += entry.length;
    left_bytes_ -= std::min<uint64_t>(left_bytes_, entry.length);
    checked_total_->add(entry.length);
}

// --- Several short chunks with one read

void ChunkScrubber::read_several(Context& context) {
    std::vector<Entry> entries;
    std::string file;
    uint64_t begin = 0;
    uint64_t end = 0;
    std::vector<uint64_t> positions;  // In what is read: seals are not part of it.
    uint64_t length = 0;
    SealedParts sealed;
    const uint64_t piece_bytes = pacer_.piece_bytes();
    for (std::optional<Entry> next = next_chunk(); next && entries.size() < kPieceChunks; next = next_chunk()) {
        const VolumeStore::Place place = volumes_.place_of(*next);
        const uint64_t next_end = place.offset_of(place.head_bytes + next->length);
        const bool joins = !entries.empty() && place.file == file && place.head_at >= end &&
                           place.head_at - end <= kGapBytes && next_end - begin <= piece_bytes;
        if (!entries.empty() && !joins) break;
        if (next_end - place.head_at > piece_bytes) {  // The first one, and a long one.
            single_ = Single{*next, {}, 0, false};
            places_.pop_front();
            return read_single(context);
        }
        if (entries.empty()) {
            file = place.file;
            begin = end = place.head_at;
        }
        positions.push_back(length + place.head_at - end);
        place.mark(0, place.head_bytes + next->length, positions.back(), &sealed);
        length = positions.back() + place.head_bytes + next->length;
        end = next_end;
        entries.push_back(*next);
        places_.pop_front();
    }
    if (entries.empty()) {
        if (!more_) return end_pass(context);
        begin_looking();
        return look_for_places(context);
    }
    DiskCall call;
    call.read(file, begin, length, true);
    *call.request.mutable_operations(0)->mutable_read()->mutable_sealed() = std::move(sealed);
    disk_.ask(
        std::move(call),
        [this, positions = std::move(positions), entries = std::move(entries)](DiskOutcome& outcome, Context& now) {
            on_several_read(entries, positions, outcome, now);
        },
        context);
}

void ChunkScrubber::on_several_read(const std::vector<Entry>& entries, const std::vector<uint64_t>& positions,
                                    DiskOutcome& outcome, Context& context) {
    if (!outcome.answered || is_passing_disk_error(outcome.error())) {
        for (size_t i = entries.size(); i-- > 0;) places_.push_front(position_of(entries[i]));
        return pause(kLaterUs, context);
    }
    for (size_t i = 0; i < entries.size(); i++) {
        const Entry& entry = entries[i];
        const Payload record = outcome.payload.slice(positions[i], volumes_.place_of(entry).head_bytes + entry.length);
        // What has been moved or removed meanwhile may be anything.
        if (is_there(entry) && (!outcome.ok() || !problem_of(entry, record).empty())) doubtful_.push_back(entry);
        count(entry);
    }
    // The CPU time goes with the number of chunks, so a rate in bytes alone would not bound it.
    end_piece(std::max<uint64_t>(outcome.payload.size(), entries.size() * kChunkCostBytes), context);
}

std::string ChunkScrubber::problem_of(const Entry& entry, const Payload& record) const {
    const uint64_t head_bytes = volumes_.place_of(entry).head_bytes;
    const DecodedHead decoded = volumes_.decode_head_of(record.slice(0, head_bytes).flat().flat_view(), entry);
    if (decoded.problem == HeadProblem::kUnknownVersion) return "";  // No damage: who reads it knows what to do.
    if (decoded.problem != HeadProblem::kNone) return decoded.why;
    return problem_in(record.slice(head_bytes, entry.length), entry.length, decoded.head.block_crc32c, 0);
}

// --- One chunk by itself, piece by piece

void ChunkScrubber::read_single(Context& context) {
    const Single& single = *single_;
    const Entry& entry = single.entry;
    if (!is_there(entry)) return end_single("", 0, context);
    const VolumeStore::Place place = volumes_.place_of(entry);
    const uint64_t head_bytes = single.done_bytes == 0 ? place.head_bytes : 0;
    const uint64_t from = head_bytes > 0 ? 0 : place.head_bytes + single.done_bytes;
    const uint64_t wanted = std::min(pacer_.piece_bytes(), entry.length - single.done_bytes);
    DiskCall call;
    place.read(from, head_bytes + wanted, true, &call);
    disk_.ask(
        std::move(call),
        [this, head_bytes, wanted](DiskOutcome& outcome, Context& now) {
            on_single_read(head_bytes, wanted, outcome, now);
        },
        context);
}

void ChunkScrubber::on_single_read(uint64_t head_bytes, uint64_t wanted, DiskOutcome& outcome, Context& context) {
    Single& single = *single_;
    const Entry entry = single.entry;
    if (!outcome.answered || is_passing_disk_error(outcome.error())) return pause(kLaterUs, context);
    if (!is_there(entry)) return end_single("", 0, context);
    if (is_not_found(outcome.error())) {
        single_.reset();
        owner_.on_lost(entry.key, context);
        return end_piece(0, context);
    }
    if (!outcome.ok()) return end_single(outcome.status("read the chunk").message(), wanted, context);
    if (head_bytes > 0) {
        const Payload head = outcome.payload.slice(0, head_bytes).flat();
        DecodedHead decoded = volumes_.decode_head_of(head.flat_view(), entry);
        if (decoded.problem == HeadProblem::kUnknownVersion) decoded.why.clear();
        if (decoded.problem != HeadProblem::kNone) return end_single(std::move(decoded.why), wanted, context);
        single.block_crc32c = std::move(decoded.head.block_crc32c);
    }
    const uint64_t first = single.done_bytes / kChunkBlockBytes;
    const Payload blocks = outcome.payload.slice(head_bytes, wanted);
    std::string problem = problem_in(blocks, wanted, std::span(single.block_crc32c).subspan(first), first);
    single.done_bytes += wanted;
    if (!problem.empty() || single.done_bytes == entry.length) return end_single(std::move(problem), wanted, context);
    end_piece(outcome.payload.size(), context);
}

// Nobody is accused for a single look.
void ChunkScrubber::end_single(std::string problem, uint64_t read_bytes, Context& context) {
    const Single single = std::move(*std::exchange(single_, std::nullopt));
    if (!single.again) count(single.entry);
    if (!problem.empty() && !single.again) {
        doubtful_.push_back(single.entry);
    } else if (!problem.empty()) {
        mark_.found++;
        damaged_total_->add();
        owner_.on_damage(single.entry.key, problem, context);
    }
    end_piece(read_bytes, context);
}

// --- What a new process goes on from

std::string ChunkScrubber::encode(const Mark& mark) {
    std::string text = "scrub 1";
    for (const Position& position : {mark.at, mark.end}) {
        str_append(&text, " ", position.place, " ", position.key.term, " ", position.key.number);
    }
    str_append(&text, " ", mark.checked_bytes, " ", mark.found, " ", mark.ended_wall_us, " ", mark.found_before);
    return str_cat(text, " ", crc32c(text), "\n");
}

std::optional<ChunkScrubber::Mark> ChunkScrubber::decode(std::string_view text) {
    std::istringstream words{std::string(text)};
    std::string name;
    int version = 0;
    Mark mark;
    words >> name >> version;
    for (Position* position : {&mark.at, &mark.end}) {
        words >> position->place >> position->key.term >> position->key.number;
    }
    words >> mark.checked_bytes >> mark.found >> mark.ended_wall_us >> mark.found_before;
    // The checksum is right when the same comes out again.
    if (!words || encode(mark) != text) return std::nullopt;
    return mark;
}

void ChunkScrubber::save(Context& context) {
    saved_at_us_ = context.now_us();
    DiskCall call;
    call.replace(kFile, Payload(encode(mark_)));
    disk_.ask(
        std::move(call),
        [](DiskOutcome& outcome, Context& now) {
            if (!outcome.ok()) now.debug(outcome.status("save the scrub position").message());
        },
        context);
}

}  // namespace sandstore
