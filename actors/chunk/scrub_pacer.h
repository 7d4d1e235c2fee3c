// ScrubPacer: when a ChunkScrubber reads its next piece, and how large that is. Pure arithmetic.
//
// The schedule follows the rate: each piece moves the time at which the next one is due. A piece that is due may wait
// kYieldMaxUs for other work on its disk. Waiting does not move the schedule, so a busy disk is scrubbed at the full
// rate too. A disk that is too slow for the rate is not owed more than kLagMaxUs, which bounds the burst afterwards.
#pragma once

#include <algorithm>
#include <cstdint>

#include "actors/chunk/chunk_file.h"
#include "actors/log/scrub_rate.h"

namespace sandstore {

class ScrubPacer {
 public:
    // Pieces grow with the rate, so that a hard disk spends little of its time on their seeks.
    static constexpr uint64_t kPiecesPerSecond = 8;
    static constexpr uint64_t kPieceBytesMin = 256 << 10;
    static constexpr uint64_t kPieceBytesMax = 2 << 20;
    static constexpr uint64_t kYieldMaxUs = 250'000;
    static constexpr uint64_t kLagMaxUs = 1'000'000;
    static constexpr uint64_t kMeasuredUsMin = 3'600'000'000;  // A shorter slowdown says little about a pass of weeks.

    void set_rate(ScrubRate rate) {
        if (rate != rate_) measured_us_ = measured_bytes_ = 0;
        rate_ = rate;
    }
    void set_pass_bytes(uint64_t bytes) { pass_bytes_ = bytes; }

    uint64_t piece_bytes() const {  // Whole blocks.
        const uint64_t bytes = std::clamp(bytes_per_s() / kPiecesPerSecond, kPieceBytesMin, kPieceBytesMax);
        return bytes - bytes % kChunkBlockBytes;
    }
    bool may_yield(uint64_t now_us) const { return now_us < due_us_ + kYieldMaxUs; }

    void begin_pass(uint64_t now_us) { due_us_ = charged_at_us_ = now_us; }

    // A piece has been read. Returns the time until the next one is due.
    uint64_t charge(uint64_t bytes, uint64_t now_us) {
        due_us_ = std::max(due_us_ + bytes * 1'000'000 / bytes_per_s(), now_us - std::min(now_us, kLagMaxUs));
        measured_us_ += now_us - charged_at_us_;
        measured_bytes_ += bytes;
        charged_at_us_ = now_us;
        if (measured_us_ >= 4 * kMeasuredUsMin) {
            measured_us_ /= 2;
            measured_bytes_ /= 2;
        }
        return due_us_ - std::min(due_us_, now_us);
    }

    // How long a whole pass takes: at the rate, or at the speed of the last hours if that was lower.
    uint64_t pass_us() const {
        constexpr double kPassUsMax = 1e18;
        double us_per_byte = 1e6 / static_cast<double>(bytes_per_s());
        if (measured_us_ >= kMeasuredUsMin && measured_bytes_ > 0) {
            us_per_byte =
                std::max(us_per_byte, static_cast<double>(measured_us_) / static_cast<double>(measured_bytes_));
        }
        return static_cast<uint64_t>(std::min(us_per_byte * static_cast<double>(pass_bytes_), kPassUsMax));
    }

 private:
    uint64_t bytes_per_s() const { return std::max<uint64_t>(rate_.bytes_per_s_for(pass_bytes_), 1); }

    ScrubRate rate_;
    uint64_t pass_bytes_ = 0;
    uint64_t due_us_ = 0;
    uint64_t charged_at_us_ = 0;
    uint64_t measured_us_ = 0;
    uint64_t measured_bytes_ = 0;
};

}  // namespace sandstore
