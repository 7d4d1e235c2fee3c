// How much room one disk has for chunks, and whether it takes writes. A plain object of StoreDisk.
//
// A part of the disk is left free: for the log where it is the log's disk too, and for vacuum. A disk that nobody
// writes to says nothing about itself: a small file is written then.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string>

#include "actors/chunk/chunk_disk.h"

namespace sandstore {

class DiskSpace {
 public:
    static constexpr uint64_t kAgainUs = 200'000;          // Between questions for the free space, at least.
    static constexpr uint64_t kProbeAfterUs = 10'000'000;  // Without a write for so long, one is made.
    static constexpr uint64_t kScarceChunks = 16;          // Room for fewer of the largest chunks is watched closely.

    using Told = std::function<void(Context&)>;

    explicit DiskSpace(ChunkDisk& disk) : disk_(disk) {}

    // `reserve_bytes`: 0: none, and room is never asked for. `name` of the disk, in the log; empty: it is the only one.
    void begin(uint64_t reserve_bytes, uint64_t chunk_bytes_max, std::string name, Told told);
    void ask(Context& context);    // `told` follows, when there is something to tell.
    void doubt(Context& context);  // Something could not be read or written: would other things be?
    void keep_free(uint64_t bytes) { kept_bytes_ = bytes; }  // Raises the reserve, from the next measurement on.
    bool is_asked() const { return asked_; }

    bool has_room(uint64_t bytes, Context& context);  // False: the figures are asked for again.
    uint64_t room_bytes() const { return room_bytes_; }
    void begin_store(uint64_t data_bytes, uint64_t record_bytes);
    void end_store(uint64_t data_bytes, bool ok, int error, Context& context);
    void give_up_store(uint64_t data_bytes) { storing_bytes_ -= std::min(storing_bytes_, data_bytes); }

    uint64_t total_bytes() const { return total_bytes_; }
    uint64_t free_bytes() const { return free_bytes_; }
    uint64_t reserve_bytes() const { return reserved_bytes_; }
    const std::string& problem() const { return problem_; }  // Why no write becomes durable; empty: one did lately.

 private:
    void on_answer(bool probe, DiskOutcome& outcome, Context& context);
    void note(const pb::DiskReply& reply);
    void note_write(bool ok, Context& context);

    ChunkDisk& disk_;
    uint64_t reserve_wanted_ = 0;  // As configured; less on a small disk.
    uint64_t chunk_bytes_max_ = 0;
    std::string name_;
    Told told_;
    bool asked_ = false;
    uint64_t asked_at_us_ = 0;
    uint64_t wrote_at_us_ = 0;  // When a write became durable last; 0: another one failed since.
    std::string problem_;
    uint64_t storing_bytes_ = 0;        // Not on the disk yet, perhaps.
    uint64_t room_bytes_ = UINT64_MAX;  // As last asked, less what was accepted since. Unknown at first.
    uint64_t total_bytes_ = 0;
    uint64_t free_bytes_ = 0;
    uint64_t reserved_bytes_ = 0;
    uint64_t kept_bytes_ = 0;
};

}  // namespace sandstore
