// The regular expressions of analyzers and dynamic templates: Java's syntax, run by RE2 in linear time.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace re2 {
class RE2;
}

namespace sandstore::search {

class AnalysisWork;

// Immutable, and safe to use from several threads.
class JavaRegex {
 public:
    using Groups = std::vector<std::string_view>;  // Into the text. A group that took no part has null data.

    // `flags` is such as "CASE_INSENSITIVE|DOTALL". Throws 400 for bad syntax, look-arounds and backreferences.
    explicit JavaRegex(std::string_view pattern, std::string_view flags = {});

    size_t group_count() const;                 // Without group 0, the whole match.
    bool matches(std::string_view text) const;  // The whole of it.

    // Finds the next match from `*at`, which starts as 0, and moves `*at` past it.
    // Adds the most that this may cost to `work`, which throws.
    bool find(std::string_view text, size_t* at, Groups* groups, AnalysisWork* work) const;
    size_t scan_work(size_t bytes) const { return bytes * width_; }  // The most that one pass over a text may cost.

    // Appends `replacement`, in which $1 and ${name} stand for groups and a backslash escapes.
    void expand(std::string_view replacement, const Groups& groups, std::string* out) const;
    void check_replacement(std::string_view replacement) const;  // Throws 400 if expand() would.

 private:
    std::shared_ptr<const re2::RE2> compiled_;
    size_t width_ = 1;         // About the most states that are active at once.
    bool may_rescan_ = false;  // A search may read far beyond the match that it returns.
};

}  // namespace sandstore::search
