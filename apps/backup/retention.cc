#include "apps/backup/retention.h"

#include <algorithm>
#include <ctime>
#include <set>

namespace sandstore {
namespace {

// Empty if the ID does not begin with a date.
std::string period_of(const std::string& id, const char* format) {
    tm day{};
    char text[32] = "";
    if (::strptime(id.c_str(), "%Y%m%dT", &day) == nullptr) return "";
    ::timegm(&day);  // Fills in the day of the week and of the year.
    return {text, std::strftime(text, sizeof(text), format, &day)};
}

}  // namespace

std::vector<std::string> expired_backups(const std::vector<std::string>& ids, const BackupRetention& retention) {
    struct Rule {
        const char* format;
        uint64_t count;
        std::set<std::string> periods = {};
    };
    Rule rules[] = {{"%F", retention.daily}, {"%G-%V", retention.weekly}, {"%Y-%m", retention.monthly}};
    std::vector<std::string> expired;
    uint64_t newer = 0;
    for (auto id = ids.rbegin(); id != ids.rend(); ++id) {
        if (period_of(*id, "%F").empty()) continue;
        bool is_kept = newer++ < std::max<uint64_t>(retention.last, 1);
        for (Rule& rule : rules)
            is_kept |= rule.periods.size() < rule.count && rule.periods.insert(period_of(*id, rule.format)).second;
        if (!is_kept) expired.push_back(*id);
    }
    std::ranges::reverse(expired);
    return expired;
}

}  // namespace sandstore
