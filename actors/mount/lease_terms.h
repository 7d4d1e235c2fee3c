// Until when each read lease of a mount lasts, and which of them the next query renews (docs/design/read-leases.md).
//
// A mount that uses few keys renews only those. The others expire, so that their changes no longer wait for this mount.
// They stay cached: one query that renews everything also reports which of them have changed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>

#include "actors/fs/lease_key.h"
#include "messages/fs.pb.h"

namespace sandstore {

class LeaseTerms {
 public:
    // Both clocks at one moment.
    struct Time {
        uint64_t now_us = 0;
        uint64_t wall_us = 0;
    };

    // Returns the end of the lease on a cached key, or 0 if it has ended. The key counts as being in use.
    uint64_t use(const LeaseKey& key, Time now);
    void note_use(const LeaseKey& key);

    // Restricts the request to the keys in use, unless they are many or an expired one is needed again.
    void choose_renewal(pb::ReadLeaseRequest* request, Time now);
    // `sent`: when the query was sent. The leader counts from a later time.
    void renew_all(Time sent, uint64_t duration_us);
    void renew(const LeaseKey& key, Time sent, uint64_t duration_us);
    void end_all();

 private:
    struct Term {
        // The monotonic clock stands still during a suspend. A step of the wall clock only ends the lease early.
        uint64_t until_us(Time now) const;
        void extend(Time sent, uint64_t new_duration_us);

        Time from;
        uint64_t duration_us = 0;
    };
    // The keys that were used between two renewals.
    struct Period {
        std::set<LeaseKey> keys;
        bool is_full = false;  // There were more than kKeysInUseMax, and `keys` is empty.
    };

    Term all_;                          // Covers every key.
    std::map<LeaseKey, Term> renewed_;  // Keys that were renewed alone since.
    Period current_;
    Period previous_;
    // When current_ first used a valid lease. The wait for a slow query thus does not count as lack of use.
    std::optional<uint64_t> period_began_us_;
    bool needs_all_ = false;  // A key was needed that had expired for lack of use.
};

}  // namespace sandstore
