// Which backups `prune` keeps. Each rule keeps the newest backup of so many days, ISO weeks or months (UTC) that have
// one. The current time plays no part in these, so a wrong clock or a pause in the backups deletes nothing more.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace sandstore {

// Unless a number of backups is the only rule, `prune` keeps all that are younger than this.
inline constexpr uint64_t kAllBackupsKeptUs = uint64_t{2} * 86'400 * 1'000'000;

struct BackupRetention {
    uint64_t last = 0;
    uint64_t daily = 0;
    uint64_t weekly = 0;
    uint64_t monthly = 0;
    std::string all_since = {};  // Backups with this ID or a later one are kept too. Empty: there is no such rule.

    // Whether the operator has asked for nothing but the newest backup.
    bool is_minimal() const { return last <= 1 && (daily | weekly | monthly) == 0 && all_since.empty(); }
};

// Returns the backups that no rule keeps. Both lists are oldest first. The newest backup is always kept, and so is
// one whose ID is not a date.
std::vector<std::string> expired_backups(const std::vector<std::string>& ids, const BackupRetention& retention);

}  // namespace sandstore
