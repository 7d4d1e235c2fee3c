// ChunkScrubber: reads all chunks of a disk in the background and verifies them, so that damage is found while other
// nodes have good copies. A plain object that ChunkService owns; it changes nothing itself.
//
// A pass takes the chunks in the order in which they stand on the disk, volume by volume, and reads them from the disk
// itself, not from what the system has in memory. It ends with the last one that was there when it began. A chunk that
// vacuum moves meanwhile was verified by that; one that was removed is left out. What fails is read once more, by
// itself, before its owner is told. The next place is written down now and then (kFile): a new process goes on from it,
// and does at most the last kSaveEveryUs again.
//
// One piece is read at a time, at the pace of scrub_pacer.h. While the disk has other work, a piece waits a little for
// it, but only as long as the pass stays on schedule.
//
// The index is sorted by id, so the next places are found by a walk over all of it. Each walk yields a window that
// grows with the index, so a pass walks it at most kWindowsMax times.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_disk.h"
#include "actors/chunk/chunk_index.h"
#include "actors/chunk/scrub_pacer.h"
#include "actors/chunk/volume_store.h"
#include "actors/log/scrub_rate.h"
#include "messages/chunk.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class Counter;

class ChunkScrubber {
 public:
    static constexpr std::string_view kFile = "chunks/scrub";
    static constexpr size_t kPieceChunks = 256;            // Read at once, at most,
    static constexpr uint64_t kGapBytes = 16 * 1024;       // with no more than this of something else between two.
    static constexpr uint64_t kChunkCostBytes = 1024;      // A smaller chunk counts as this large towards the rate.
    static constexpr size_t kWindowChunksMin = 32 * 1024;  // Places known in advance: 24 bytes each.
    static constexpr size_t kWindowsMax = 64;
    static constexpr int kBlocksPerTurn = 32;        // Of the index, when it is looked through for them.
    static constexpr size_t kSortedPerTurn = 1024;   // Of the places found.
    static constexpr uint64_t kUntoldUs = 100'000;   // Between looks whether somebody was told of it.
    static constexpr uint64_t kTurnUs = 1'000;       // Between such turns.
    static constexpr uint64_t kYieldUs = 10'000;     // Between looks whether the disk is still busy.
    static constexpr uint64_t kLaterUs = 1'000'000;  // The disk does not answer, or something is short.
    static constexpr uint64_t kRestUs = 1'000'000;   // Between two passes.
    static constexpr uint64_t kSaveEveryUs = 300'000'000;

    struct Owner {
        std::function<void(ChunkKey, const std::string& why, Context&)> on_damage;
        std::function<void(ChunkKey, Context&)> on_lost;  // Its file is gone.
    };

    // `timer_tag`: of the timer that its owner hands back to on_timer().
    ChunkScrubber(ChunkDisk& disk, const ChunkIndex& index, const VolumeStore& volumes, uint32_t timer_tag)
        : disk_(disk), index_(index), volumes_(volumes), timer_tag_(timer_tag) {}

    // When the index stands. 0 bytes a second: it never does anything.
    void start(ScrubRate rate, Owner owner, Context& context);
    void set_rate(ScrubRate rate) { pacer_.set_rate(rate); }  // Not 0 once it runs.
    void on_timer(Context& context);
    // Whether it is known where an earlier process was.
    bool is_known() const { return is_known_; }
    // The first pass begins when this was told once: so nothing that it finds can be taken for something older.
    pb::ScrubState tell_state();
    uint64_t passes() const { return passes_; }  // Completed by this process while the disk had chunks.

    static size_t window_chunks(size_t indexed) { return std::max(kWindowChunksMin, indexed / kWindowsMax + 1); }

    // Where a pass is. Chunks with a file of their own stand before all volumes, by their ids.
    struct Position {
        uint64_t place = 0;  // As in the index, but for the disk: its number may be another one at the next start.
        ChunkKey key;
        auto operator<=>(const Position&) const = default;
    };
    // What is written down.
    struct Mark {
        Position at;                 // All up to here is done,
        Position end;                // and this is the last one of the pass. {}: none is under way.
        uint64_t checked_bytes = 0;  // In it.
        uint64_t found = 0;
        uint64_t ended_wall_us = 0;  // Of the last complete one.
        uint64_t found_before = 0;
    };
    static std::string encode(const Mark& mark);
    static std::optional<Mark> decode(std::string_view text);

 private:
    using Entry = ChunkIndex::Entry;

    // One chunk that is verified by itself, piece by piece: a long one, or one that has failed once.
    struct Single {
        Entry entry;
        std::vector<uint32_t> block_crc32c;  // Known after the first piece.
        uint64_t done_bytes = 0;
        bool again = false;
    };

    static Position position_of(const Entry& entry) {
        return {uint64_t{entry.volume} << 32 | entry.offset_8, entry.key};
    }
    bool is_there(const Entry& entry) const;  // At the same place, and not known to be damaged.

    void on_mark_read(DiskOutcome& outcome, Context& context);
    void pause(uint64_t pause_us, Context& context);
    void go_on(Context& context);
    void begin_looking();
    void look_for_places(Context& context);
    void note_place(const Entry& entry);
    std::optional<Entry> next_chunk();  // Nothing: none of those known is left.
    void sort_places(Context& context);
    void update_pass_bytes();
    void end_pass(Context& context);

    void read_several(Context& context);
    void on_several_read(const std::vector<Entry>& entries, const std::vector<uint64_t>& positions,
                         DiskOutcome& outcome, Context& context);
    void read_single(Context& context);
    void on_single_read(uint64_t head_bytes, uint64_t wanted, DiskOutcome& outcome, Context& context);
    std::string problem_of(const Entry& entry, const Payload& record) const;  // Empty: it is intact.
    void end_single(std::string problem, uint64_t read_bytes, Context& context);
    void count(const Entry& entry);
    void end_piece(uint64_t bytes, Context& context);
    void save(Context& context);

    ChunkDisk& disk_;
    const ChunkIndex& index_;
    const VolumeStore& volumes_;
    const uint32_t timer_tag_;
    ScrubPacer pacer_;
    Owner owner_;
    Counter* checked_total_ = nullptr;
    Counter* damaged_total_ = nullptr;
    Counter* passes_total_ = nullptr;

    bool is_known_ = false;
    bool is_told_ = false;
    Mark mark_;
    uint64_t passes_ = 0;
    uint64_t saved_at_us_ = 0;
    bool is_resting_ = true;  // No piece of this pass has been read by this process.

    // Looking for the next places: the nearest ones are kept, as a heap with the farthest one on top.
    bool looking_ = false;
    ChunkKey looked_at_;  // Up to here in the index.
    Position last_;       // Of all chunks seen.
    bool more_ = false;   // Behind those kept.
    uint64_t left_bytes_ = 0;
    size_t window_chunks_ = 0;
    std::deque<Position> places_;  // Once that has ended, they are sorted,
    size_t unsorted_ = 0;          // and meanwhile the first so many are still the heap.

    std::deque<Entry> doubtful_;  // Have failed once.
    std::optional<Single> single_;
};

}  // namespace sandstore
