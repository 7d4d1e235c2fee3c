// The conflicts that one site of a pair has resolved, for the operator. Tasks throw cluster::Error.
//
// Each is a row conflict/NAME/~NUMBER of the feed table, so the newest comes first. Only the rule's job adds rows, and
// `replicate confirm` stores the number of the last one that the operator has seen.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "runtime/async/waiting.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

inline constexpr uint32_t kConflictsKeptMax = 1000;

struct KeyConflict {
    std::string key;
    pb::PairConflict versions;
    uint64_t time_us = 0;  // When this site resolved it. Of tags that it overrules there: when those were set.
};

class ConflictLog {
 public:
    ConflictLog(Site& site, std::string name) : site_(site), name_(std::move(name)) {}

    // Ignores those that the log has. A scan finds every loser again, so with `is_from_scan` it also ignores those
    // that it may have dropped.
    Task<> record(std::vector<KeyConflict> conflicts, bool is_from_scan);

 private:
    struct Entry {
        std::string id;
        uint64_t noted_us = 0;
    };

    Task<> load();
    void remember(Entry entry);

    Site& site_;
    const std::string name_;
    Mutex writing_;
    bool is_loaded_ = false;
    uint64_t last_number_ = 0;
    std::deque<Entry> entries_;  // The oldest first.
    std::set<std::string> ids_;  // Of those.
};

struct OpenConflicts {
    uint64_t count = 0;                     // That are not confirmed.
    Json::Value newest = Json::arrayValue;  // Of those, as `replicate status --json` shows them.
};
Task<OpenConflicts> read_conflicts(Site& site, std::string name, uint32_t limit);
Task<uint64_t> confirm_conflicts(Site& site, std::string name);  // Returns how many were open.
Task<> remove_conflicts(Site& site, std::string name);

}  // namespace sandstore::feed
