// Which backups `prune` keeps. Each rule keeps the newest backup of so many days, ISO weeks or months (UTC) that have
// one. The current time plays no part, so a wrong clock or a pause in the backups deletes nothing more.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sandstore {

struct BackupRetention {
    uint64_t last = 0;
    uint64_t daily = 0;
    uint64_t weekly = 0;
    uint64_t monthly = 0;
};

// Returns the backups that no rule keeps. Both lists are oldest first. The newest backup is always kept, and so is
// one whose ID is not a date.
std::vector<std::string> expired_backups(const std::vector<std::string>& ids, const BackupRetention& retention);

}  // namespace sandstore
