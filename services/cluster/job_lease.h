// The right to run a background job on one node. The lease is a row, whose value is the job's own state.
//
// The row's version is the fencing token: every write of the holder compares it, so after a takeover no write of the
// earlier holder succeeds, however late it arrives. Work outside the table is limited by time instead. The holder
// stops when is_held() turns false, and another node takes over only after the row has been unchanged for longer.
//
// While only the times in its state advance, the holder sends heartbeats (Rows::send_heartbeat) instead of writes. They
// count as changes of the row (lease_watch.h), and extend only a lease that is still held.
#pragma once

#include "services/cluster/rows.h"

namespace sandstore::cluster {

class JobLease {
 public:
    static constexpr uint64_t kStoredAgeMaxUs = 300'000'000;  // So a crash sets the stored times back by at most this.

    struct Terms {
        std::string key;
        uint64_t valid_us = 0;     // From the start of a renewal.
        bool deletes_row = false;  // The table deletes the row when the lease expires.
        // Returns the row's value. It may add changes of other rows, which are then fenced too.
        std::function<std::string(pb::ChangeRows* request)> encode;
        // Receives the row if its version is not the token, and returns whether the job is still this holder's, as
        // after a write whose reply was lost. Null: it never is.
        std::function<bool(const pb::TableRow& row)> adopt;
        // Returns the value just encoded, without the times that a crash may set back. Null: every renewal is a write.
        std::function<std::string()> durable_part = nullptr;
    };

    // `token` is the version of the row to take over, or 0 if there is no row. The first renew() acquires the lease.
    JobLease(Rows rows, Terms terms, uint64_t token)
        : rows_(std::move(rows)), terms_(std::move(terms)), token_(token) {}

    // Writes the row, and returns whether it has. Concurrent calls take turns. Throws Error.
    Task<bool> renew() { return extend(Renewal::kWrite); }
    Task<bool> keep_alive() { return extend(Renewal::kHeartbeat); }  // The same, with a heartbeat if that is enough.
    Task<> wait_until_held();
    Task<> wait_until_stored();  // Until it is held, and the times of all renewals so far are durable.

    uint64_t token() const { return token_; }
    bool has_begun() const { return renewed_us_ != 0; }  // The table may have the row.
    bool is_lost() const { return is_lost_; }            // Permanently: the job must end.
    bool is_held() const { return !is_lost_ && has_begun() && rows_.router().now_us() < renewed_us_ + terms_.valid_us; }

 private:
    enum class Renewal : uint8_t { kWrite, kHeartbeat, kWriteAfterHeartbeat };

    Task<bool> extend(Renewal renewal);
    Task<bool> send_heartbeat(std::string value);

    const Rows rows_;
    const Terms terms_;
    uint64_t token_;
    uint64_t table_lease_ = 0;
    uint64_t renewed_us_ = 0;            // When the last successful renewal was sent.
    uint64_t stored_us_ = 0;             // The same of the last write.
    std::optional<std::string> stored_;  // Its durable part, unless another write was tried since.
    bool has_sent_heartbeat_ = false;    // Since that write.
    bool is_lost_ = false;
    Mutex renewals_;
    ConditionVariable has_renewed_;
};

}  // namespace sandstore::cluster
