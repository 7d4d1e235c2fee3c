// Only for a target without versions: the keys whose replicas a rule has replaced by other data within an hour.
//
// Each counts as one loss of content, however often it is written, so a few busy keys never look like an accident. The
// first few get no spare, so that a rule with occasional updates pays nothing. It is kept in memory: after a restart
// of the job, a key counts once more.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <unordered_map>

#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/running_rule.h"

namespace sandstore::feed {

class OverwrittenKeys {
 public:
    // Both must outlive it.
    OverwrittenKeys(const RunningRule& running, PendingDeletes& deletes) : running_(running), deletes_(deletes) {}

    // Call before each attempt to replace the replica. Returns true if it needs a spare, whose pending delete then
    // counts as the loss. Otherwise the loss has been counted.
    bool note_overwrite(std::string_view key);
    void note_replaced(std::string_view key);

 private:
    const RunningRule& running_;
    PendingDeletes& deletes_;
    std::unordered_map<size_t, bool> needs_spare_;  // By the hash of the key.
    uint64_t since_us_ = 0;                         // When the first of them was noted.
    uint64_t confirmed_us_ = 0;                     // As in DeleteProgress, at that time.
};

}  // namespace sandstore::feed
