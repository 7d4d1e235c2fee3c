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
    // `tops` are spellings of the command's directories, for spares().
    PathFilter(const std::string& exclude, const std::string& include, bool covers_contents = true,
               const std::vector<std::string>& tops = {});

    bool is_empty() const { return excluded_.empty(); }
    // The path of a directory ends with a slash.
    bool skips(const std::string& path) const;
    // Whether it skips everything in this directory.
    bool prunes(const std::string& directory) const;
    // Whether a pattern can also mean this path: as rsync and git read it (at any depth, unless it starts with / or
    // ./), as a literal name, or as a path that includes the command's directory. Such a file is never deleted.
    bool spares(const std::string& path) const;

 private:
    std::vector<std::string> excluded_;
    std::vector<std::string> included_;
    std::vector<std::string> spared_;
};

// Throws std::runtime_error for syntax of other tools that would match nothing here.
void check_patterns_can_spare(const std::string& exclude);

}  // namespace sandstore
