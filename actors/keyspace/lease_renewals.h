// The keepalives that the keyspace's leader has acknowledged without a log entry.
//
// In format 2 a lease expires only in a housekeeping command, and each of those carries all renewals that are not yet
// known to be applied. A renewal is accepted only before the lease's expiry, so no command that is already in flight
// can end the lease. Renewals that are lost with their leader do no harm, because an election renews every lease.
#pragma once

#include <cstdint>
#include <map>

#include "messages/keyspace.pb.h"

namespace sandstore::keyspace {

class LeaseRenewals {
 public:
    static constexpr size_t kBatch = 500;              // Leases for which a command is worth proposing.
    static constexpr size_t kLeasesMax = 32 * kBatch;  // Further keepalives go through the log.

    // Completes the result of a linearizable time-to-live query, and renews the lease if the query asks for that.
    // `clock_us` is the leader's cluster clock.
    void answer(const pb::ReadKeyspace& query, uint64_t clock_us, pb::KeyspaceResult* result);
    bool has_clients() const { return has_clients_; }  // A lease has been renewed here.
    size_t size() const { return renewals_.size(); }
    pb::ChangeKeyspace::Renewals propose();  // For the one housekeeping command in flight.
    void note_applied();                     // That command has succeeded.

 private:
    struct Renewal {
        uint64_t clock_us = 0;
        bool is_proposed = false;
    };

    std::map<int64_t, Renewal> renewals_;  // By lease.
    bool has_clients_ = false;
};

}  // namespace sandstore::keyspace
