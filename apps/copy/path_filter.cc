#include "apps/copy/path_filter.h"

#include <fnmatch.h>

#include <algorithm>
#include <set>
#include <sstream>
#include <stdexcept>

#include "apps/common/remote_path.h"
#include "runtime/input_text.h"

namespace sandstore {
namespace {

std::vector<std::string> patterns_in(const std::string& list) {
    std::vector<std::string> patterns;
    std::istringstream all(list);
    for (std::string one; std::getline(all, one, ',');) {
        if (!trim_blanks(one).empty()) patterns.emplace_back(trim_blanks(one));
    }
    if (patterns.size() > 1) patterns.push_back(list);  // The comma may be part of a name.
    return patterns;
}

std::string without_anchor(const std::string& pattern) {
    return pattern.starts_with('/') || pattern.starts_with("./") ? pattern.substr(pattern.find('/') + 1) : pattern;
}

void add_glob(const std::string& pattern, bool covers_contents, std::vector<std::string>* globs) {
    globs->push_back(pattern);
    if (covers_contents) globs->push_back(pattern + (pattern.ends_with('/') ? "*" : "/*"));
}

void add_readings(const std::string& pattern, bool is_anchored, std::vector<std::string>* globs) {
    // Without its final slash, a name also matches a link to a directory.
    const std::string tidy = tidy_path(pattern) + (pattern.ends_with("*/") ? "/" : "");
    std::string literal;
    for (const char c : tidy) literal += c == '[' || c == '\\' ? std::string{'\\', c} : std::string{c};
    std::string shortest = tidy;  // "**" can stand for no directory, and a leading "*" for the top.
    for (size_t at = 0; (at = shortest.find("/**/")) != std::string::npos;) shortest.erase(at, 3);
    if (shortest.starts_with("/*/") && !shortest.starts_with("/*/*") && shortest != "/*/") shortest.erase(0, 2);
    for (const std::string& reading : std::set{tidy, literal, shortest}) {
        add_glob(reading.substr(1), true, globs);
        if (!is_anchored) add_glob("*" + reading, true, globs);
    }
}

bool matches_any(const std::vector<std::string>& globs, const std::string& path) {
    return std::ranges::any_of(globs, [&](const auto& glob) { return fnmatch(glob.c_str(), path.c_str(), 0) == 0; });
}

}  // namespace

PathFilter::PathFilter(const std::string& exclude, const std::string& include, bool covers_contents,
                       const std::vector<std::string>& tops) {
    for (const std::string& pattern : patterns_in(include))
        add_glob(covers_contents ? without_anchor(pattern) : pattern, covers_contents, &included_);
    for (const std::string& pattern : patterns_in(exclude)) {
        const std::string relative = without_anchor(pattern);
        add_glob(relative, covers_contents, &excluded_);
        add_readings(pattern, relative != pattern, &spared_);
        for (const std::string& top : tops) {
            if (relative.starts_with(top)) add_readings(relative.substr(top.size()), true, &spared_);
        }
    }
}

bool PathFilter::skips(const std::string& path) const {
    return matches_any(excluded_, path) && !matches_any(included_, path);
}

bool PathFilter::prunes(const std::string& directory) const {
    return included_.empty() && std::ranges::any_of(excluded_, [&](const std::string& glob) {
               return glob.ends_with('*') && matches_any({glob}, directory);
           });
}

bool PathFilter::spares(const std::string& path) const {
    return (matches_any(excluded_, path) || matches_any(spared_, path)) && !matches_any(included_, path);
}

void check_patterns_can_spare(const std::string& exclude) {
    if (matches_any({"*{*,*}*", "~/*", "*,~/*"}, exclude))
        throw std::runtime_error("--exclude does not expand {a,b} or ~/; write out each pattern");
}

}  // namespace sandstore
