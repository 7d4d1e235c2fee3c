// Bounds the repair traffic into one node (--repair-rate), for all requesters together. A part of the ChunkService.
//
// A transfer may begin unless the node is more than kBurstUs ahead of its rate, and is charged in full when it begins.
// Over any period the node thus receives at most the rate, plus kBurstUs of it, plus one chunk.
// While the node serves clients, transfers that only rebalance are bound in the same way by a share of the rate.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

namespace sandstore {

inline constexpr uint64_t kAutoRepairBytesPerSecondPerDisk = uint64_t{32} << 20;
inline constexpr uint64_t kAutoRepairBytesPerSecondMin = uint64_t{64} << 20;

// --repair-rate=auto. It leaves most of each hard disk to clients, and half of the link, whose speed is 0 if unknown.
inline uint64_t auto_repair_bytes_per_s(uint64_t bytes_per_s_min, uint64_t disks, uint64_t link_bytes_per_s) {
    const uint64_t rate = std::max(bytes_per_s_min, disks * kAutoRepairBytesPerSecondPerDisk);
    return link_bytes_per_s == 0 ? rate : std::clamp<uint64_t>(link_bytes_per_s / 2, 1, rate);
}

class RepairBudget {
 public:
    static constexpr uint64_t kBurstUs = 500'000;
    // Charged for a chunk until its length is known.
    static constexpr uint64_t kAssumedChunkBytes = uint64_t{8} << 20;
    static constexpr uint64_t kClientsActiveUs = 1'000'000;  // For so long after a client's request,
    static constexpr uint64_t kRebalanceShare = 4;           // rebalancing gets this fraction of the rate.

    // What one transfer has been charged.
    struct Charge {
        uint64_t bytes = 0;
        bool yields = false;  // It counts against the share for rebalancing too.
    };

    void set_rate(uint64_t bytes_per_s) { bytes_per_s_ = bytes_per_s; }  // 0: no limit.
    uint64_t rate() const { return bytes_per_s_; }

    void note_client(uint64_t now_us) { clients_until_us_ = now_us + kClientsActiveUs; }
    bool has_clients(uint64_t now_us) const { return now_us < clients_until_us_; }

    // The time until all that was charged is within the rate, and for a transfer that `yields` within its share.
    uint64_t ahead_us(uint64_t now_us, bool yields = false) const {
        const uint64_t until_us = std::max(paid_until_us_, yields ? share_paid_until_us_ : 0);
        return until_us - std::min(until_us, now_us);
    }

    void charge(uint64_t bytes, uint64_t now_us) { move(&paid_until_us_, 0, cost_us(bytes), now_us); }

    // Replaces the earlier charge by `bytes`.
    void correct(Charge* charged, uint64_t bytes, uint64_t now_us) {
        const uint64_t old_us = cost_us(std::exchange(charged->bytes, bytes));
        const uint64_t new_us = cost_us(bytes);
        move(&paid_until_us_, old_us, new_us, now_us);
        if (charged->yields) move(&share_paid_until_us_, old_us * kRebalanceShare, new_us * kRebalanceShare, now_us);
    }

 private:
    uint64_t cost_us(uint64_t bytes) const { return bytes_per_s_ == 0 ? 0 : bytes * 1'000'000 / bytes_per_s_; }

    static void move(uint64_t* until_us, uint64_t old_us, uint64_t new_us, uint64_t now_us) {
        if (new_us > old_us) *until_us = std::max(*until_us, now_us) + new_us - old_us;
        if (new_us < old_us) *until_us -= std::min(*until_us, old_us - new_us);
    }

    uint64_t bytes_per_s_ = 0;
    uint64_t paid_until_us_ = 0;
    uint64_t share_paid_until_us_ = 0;
    uint64_t clients_until_us_ = 0;
};

}  // namespace sandstore
