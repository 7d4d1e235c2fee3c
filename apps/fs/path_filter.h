// --exclude and --include. Patterns are shell globs, separated by commas, in which `*` also matches a slash. They apply
// to paths relative to the directory or prefix that a command was given.
#pragma once

#include <string>
#include <vector>

namespace sandstore {

class PathFilter {
 public:
    PathFilter() = default;  // Skips nothing.
    // With `covers_contents`, a pattern that matches a directory also matches all below it. `aws s3` lacks that rule.
    PathFilter(const std::string& exclude, const std::string& include, bool covers_contents = true);

    bool is_empty() const { return excluded_.empty(); }
    // The path of a directory ends with a slash.
    bool skips(const std::string& path) const { return matches(excluded_, path) && !matches(included_, path); }
    // Likewise, but false for a directory that may hold something that is included.
    bool prunes(const std::string& path) const { return skips(path) && (included_.empty() || !path.ends_with('/')); }

 private:
    bool matches(const std::vector<std::string>& patterns, const std::string& path) const;

    std::vector<std::string> excluded_;
    std::vector<std::string> included_;
    bool covers_contents_ = true;
};

}  // namespace sandstore
