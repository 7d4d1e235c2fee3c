// The web console sessions that were logged out before they expired.
//
// A session is identified by its access key and its id, which is the time of its login in microseconds. The identity
// record "retired-sessions/HASH" of an access key is {"ids": [...], "before": ID}: the listed sessions have ended, and
// so have all with an id below `before`. When there are too many ids, the oldest are folded into `before`, which ends
// older sessions of that key early but never revives one. Earlier releases ignore these records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "services/access/directory.h"

namespace sandstore {

inline constexpr uint64_t kWebSessionUs = uint64_t{12} * 3'600'000'000;
inline constexpr size_t kLogoutsPerKeyMax = 256;
inline constexpr size_t kLogoutsListedMax = 4096;  // Of all keys together.
inline constexpr std::string_view kLoggedOut = "the session was logged out";

struct Logout {
    std::string access_key;
    uint64_t id = 0;

    bool operator==(const Logout&) const = default;
};

bool is_logged_out(const Directory& directory, std::string_view access_key, uint64_t id);
// Returns the lowest id that a new session may have. It can be ahead of this node's clock.
uint64_t lowest_session_id(const Directory& directory, std::string_view access_key);
// Adds the record to `change` that ends all sessions which the key has begun until `wall_us`.
void end_all_sessions(const Directory& directory, std::string_view access_key, uint64_t wall_us,
                      pb::ChangeIdentities* change);

// Returns the change that stores `logouts` and removes the records whose sessions have all expired. It has no records
// if there is nothing to do.
pb::ChangeIdentities plan_logouts(const Directory& directory, std::span<const Logout> logouts, uint64_t wall_us);

}  // namespace sandstore
