// The regular expressions of analyzers and dynamic templates: Java's syntax and meaning, without backtracking.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "search/analysis/analyzer.h"

namespace re2 {
class RE2;
}

namespace sandstore::search {

struct RegexProgram;

// Immutable, and safe to use from several threads.
class JavaRegex {
 public:
    using Groups = std::vector<std::string_view>;  // Into the text. A group that took no part has null data.

    // `flags` is such as "CASE_INSENSITIVE|DOTALL". Throws 400 for bad syntax and for what RegexProgram lacks. A
    // pattern that is invalid in Java but valid in AnalysisVersion::kOriginal keeps the meaning that it has there.
    explicit JavaRegex(std::string_view pattern, std::string_view flags = {},
                       AnalysisVersion version = AnalysisVersion::kLatest);
    // For the tokenizers simple_pattern and simple_pattern_split. find() gives the longest match, and no empty one.
    static JavaRegex of_lucene_syntax(std::string_view pattern);

    size_t group_count() const;                                     // Without group 0, the whole match.
    bool matches(std::string_view text, AnalysisWork* work) const;  // The whole of it.

    // Finds the next match from `*at`, which starts as 0, and moves `*at` past it.
    // Adds the most that this may cost to `work`, which throws.
    bool find(std::string_view text, size_t* at, Groups* groups, AnalysisWork* work) const;

    // Appends `replacement`, in which $1 and ${name} stand for groups and a backslash escapes.
    void expand(std::string_view replacement, const Groups& groups, std::string* out) const;
    void check_replacement(std::string_view replacement) const;  // Throws 400 if expand() would.

 private:
    JavaRegex() = default;
    void use_original_translation(std::string_view pattern, std::string_view flags);
    bool search(std::string_view text, size_t from, Groups* groups, AnalysisWork* work) const;

    std::shared_ptr<const RegexProgram> program_;
    // The rest is for RE2, which runs the pattern if there is no program.
    std::shared_ptr<const re2::RE2> compiled_;
    size_t width_ = 1;         // About the most states that are active at once.
    bool may_rescan_ = false;  // A search may read far beyond the match that it returns.
    bool skips_empty_matches_ = false;
};

}  // namespace sandstore::search
