#include "services/search/sources/file_selection.h"

#include <fnmatch.h>

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"
#include "services/policy/request_context.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {
namespace {

constexpr size_t kExclusionsMax = 64;
constexpr size_t kExclusionBytesMax = 256;

bool matches_exclusion(std::string glob, const std::string& path, const std::vector<std::string>& names) {
    glob.erase(glob.find_last_not_of('/') + 1);
    if (glob.starts_with("**/") && glob.rfind('/') == 2) glob.erase(0, 3);
    const auto matches = [&glob](const std::string& text) {
        return fnmatch(glob.c_str(), text.c_str(), FNM_LEADING_DIR) == 0;
    };
    if (glob.find('/') == glob.npos) return std::ranges::any_of(names, matches);
    glob.erase(0, glob.starts_with("./") ? 2 : glob.find_first_not_of('/'));
    return matches(path) || (glob.starts_with("**/") && matches("/" + path));
}

}  // namespace

bool may_hold_secrets(std::string_view path) {
    const std::vector<std::string> secrets = split_list(kSecretNames, ' ');
    return std::ranges::any_of(split_list(lower_case(path), '/'), [&secrets](std::string_view name) {
        for (const std::string_view suffix : {"~", ".bak", ".old", ".orig"}) {
            if (name.ends_with(suffix)) name.remove_suffix(suffix.size());
        }
        return std::ranges::any_of(secrets, [&name](std::string_view secret) { return matches_pattern(secret, name); });
    });
}

void check_exclusions(const std::vector<std::string>& patterns) {
    if (patterns.size() > kExclusionsMax) illegal_argument("[exclude] has more than ", kExclusionsMax, " patterns");
    for (const std::string& pattern : patterns) {
        if (pattern.size() > kExclusionBytesMax)
            illegal_argument("a pattern in [exclude] is longer than ", kExclusionBytesMax, " bytes");
        if (pattern.find_first_not_of("./") == pattern.npos || pattern.find('\0') != pattern.npos)
            illegal_argument("the pattern [", pattern, "] in [exclude] can match no name");
    }
}

bool is_excluded(const std::vector<std::string>& patterns, std::string_view path) {
    if (patterns.empty()) return false;
    std::string slashed(path.substr(path.starts_with('/') ? 1 : 0));
    std::ranges::replace(slashed, kKeySeparator, '/');
    const std::vector<std::string> names = split_list(slashed, '/');
    return std::ranges::any_of(patterns,
                               [&](const std::string& glob) { return matches_exclusion(glob, slashed, names); });
}

}  // namespace sandstore::search
