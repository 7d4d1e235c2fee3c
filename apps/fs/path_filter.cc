#include "apps/fs/path_filter.h"

#include <fnmatch.h>

#include <algorithm>
#include <sstream>

#include "runtime/input_text.h"

namespace sandstore {
namespace {

std::vector<std::string> patterns_in(const std::string& list, bool is_lenient) {
    std::vector<std::string> patterns;
    std::istringstream all(list);
    for (std::string one; std::getline(all, one, ',');) {
        if (!trim_blanks(one).empty()) patterns.emplace_back(trim_blanks(one));
    }
    if (patterns.size() > 1) patterns.push_back(list);  // The comma may be part of a name.
    for (std::string& pattern : patterns) {
        if (is_lenient && (pattern.starts_with('/') || pattern.starts_with("./")))
            pattern.erase(0, pattern.find('/') + 1);
    }
    return patterns;
}

}  // namespace

PathFilter::PathFilter(const std::string& exclude, const std::string& include, bool covers_contents)
    : excluded_(patterns_in(exclude, covers_contents)),
      included_(patterns_in(include, covers_contents)),
      covers_contents_(covers_contents) {}

bool PathFilter::matches(const std::vector<std::string>& patterns, const std::string& path) const {
    return std::ranges::any_of(patterns, [&](const std::string& pattern) {
        if (!covers_contents_) return fnmatch(pattern.c_str(), path.c_str(), 0) == 0;
        const std::string contents = pattern + (pattern.ends_with('/') ? "*" : "/*");
        return fnmatch(pattern.c_str(), path.c_str(), 0) == 0 || fnmatch(contents.c_str(), path.c_str(), 0) == 0;
    });
}

}  // namespace sandstore
