// The completion suggester. It reads the terms under a prefix (search/mapping/completion.h), which hold their weights,
// and opens the postings only of those that can be among the best.
#include <algorithm>
#include <set>

#include "search/base/error.h"
#include "search/mapping/completion.h"
#include "search/query/term_set.h"
#include "search/suggest/suggesters.h"

namespace sandstore::search {
namespace {

constexpr size_t kFuzzyPrefixUnitsMax = 255;
constexpr uint64_t kCompletionSeekWork = 32;  // In the units of Budget::work().

// Tests whether a key starts with something that is within a few edits of the typed prefix.
class FuzzyPrefix {
 public:
    struct Verdict {
        bool matches = false;
        size_t bytes = 0;   // Every key that starts with so many bytes of this one has the same verdict. 0: none.
        size_t shared = 0;  // The bytes with which the match and the typed prefix both start.
    };

    FuzzyPrefix(const Suggester& suggester, std::string_view typed) : suggester_(suggester), typed_(typed) {
        for (size_t at = 0; at < typed.size();) {
            units_ += next_unit(typed, &at);
            if (units_.size() <= suggester.prefix_length || !suggester.is_fuzzy) exact_ = typed.substr(0, at);
        }
        if (units_.size() < suggester.length_min) exact_ = typed;
        units_.erase(0, exact_.size() == typed.size() ? units_.size() : suggester.prefix_length);
        if (units_.size() > kFuzzyPrefixUnitsMax) {
            illegal_argument("the fuzzy prefix of suggestion [", suggester.name, "] is longer than the limit of [",
                             kFuzzyPrefixUnitsMax, "]");
        }
    }

    std::string_view exact() const { return exact_; }  // Every match starts with it.

    // The Damerau-Levenshtein table, a row per character, up to the shortest start of `key` that matches.
    Verdict test(std::string_view key, Budget* budget) {
        const size_t width = units_.size() + 1;
        table_.resize(width);
        for (size_t j = 0; j < width; ++j) table_[j] = j;
        size_t at = exact_.size();
        for (char32_t previous = 0; table_.back() > suggester_.edits_max;) {
            if (at >= key.size()) return {};
            budget->work(1 + width / 8);
            const char32_t unit = next_unit(key, &at);
            const size_t row = table_.size();
            size_t best = table_.emplace_back(table_[row - width] + 1);
            for (size_t j = 1; j < width; ++j) {
                const size_t above = row - width + j;
                size_t edits = std::min(
                    {table_[above] + 1, table_.back() + 1, table_[above - 1] + (units_[j - 1] == unit ? 0 : 1)});
                if (suggester_.has_transpositions && row > width && j > 1 && units_[j - 2] == unit &&
                    units_[j - 1] == previous) {
                    edits = std::min(edits, table_[above - width - 2] + 1);
                }
                best = std::min(best, table_.emplace_back(edits));
            }
            if (best > suggester_.edits_max) return {false, at, 0};
            previous = unit;
        }
        size_t shared = 0;
        while (shared < std::min(at, typed_.size()) && key[shared] == typed_[shared]) ++shared;
        return {true, at, shared};
    }

 private:
    char32_t next_unit(std::string_view text, size_t* at) const {
        return suggester_.is_unicode_aware ? queries::read_code_point(text, at) : static_cast<uint8_t>(text[(*at)++]);
    }

    const Suggester& suggester_;
    std::string_view typed_;
    std::string_view exact_;
    std::u32string units_;  // After `exact_`.
    std::vector<size_t> table_;
};

// Keeps the best completions, one per document. Ties go to the lower term and then to the earlier document.
class BestCompletions {
 public:
    BestCompletions(const Suggester& suggester, Budget* budget)
        : suggester_(suggester), budget_(budget), size_(suggester.shard_size * (suggester.skips_duplicates ? 2 : 1)) {}

    // A fuzzy match has the length of the correctly typed start as its `boost`, and others have 0.
    void offer(const ShardSegment& segment, const TermCursor& terms, size_t boost) {
        budget_->work(1);
        const CompletionTerm term = CompletionTerm::decode(terms.term());
        auto score = static_cast<float>(term.weight);
        if (boost > 0) score = std::max(score, 1.0F) * static_cast<float>(boost);
        if (score < limit_.score || (score == limit_.score && terms.term() > limit_.term)) return;
        Postings postings = segment.reader->postings(terms.info());
        size_t room = suggester_.skips_duplicates ? 1 : size_;
        for (DocId doc = postings.doc(); doc != kNoMoreDocs && room > 0; doc = postings.next()) {
            budget_->work(1);
            if (!segment.is_live(doc)) continue;
            --room;
            budget_->reserve(bytes_of(found_.emplace_back(Found{score, std::string(terms.term()), segment.base + doc})),
                             "suggestions");
        }
        if (found_.size() >= 2 * size_ + 64) cut_back();
    }

    std::vector<SuggestOption> finish() {
        cut_back();
        std::vector<SuggestOption> options;
        for (const Found& found : found_) {
            if (options.size() == suggester_.shard_size) break;
            options.push_back({std::string(CompletionTerm::decode(found.term).input), found.score, 0, found.document});
        }
        keep_best_options(suggester_, options.size(), &options);
        return options;
    }

 private:
    struct Found {
        float score = -1;
        std::string term;
        DocId document = 0;
    };

    static uint64_t bytes_of(const Found& found) { return sizeof(Found) + 2 * found.term.size(); }

    void cut_back() {
        std::sort(found_.begin(), found_.end(), [](const Found& a, const Found& b) {
            if (a.score != b.score) return a.score > b.score;
            return a.term != b.term ? a.term < b.term : a.document < b.document;
        });
        std::set<std::string> inputs;
        std::set<DocId> documents;
        for (Found& found : std::exchange(found_, {})) {
            if (found_.size() < size_ &&
                (!suggester_.skips_duplicates || inputs.emplace(CompletionTerm::decode(found.term).input).second) &&
                documents.insert(found.document).second) {
                found_.push_back(std::move(found));
            } else {
                budget_->release(bytes_of(found));
            }
        }
        if (found_.size() == size_) limit_ = found_.back();
    }

    const Suggester& suggester_;
    Budget* budget_;
    // With skip_duplicates one later completion can displace two, one by its text and one by its document, so spare
    // ones are kept.
    size_t size_;
    std::vector<Found> found_;
    Found limit_;
};

void complete_prefix(const Suggester& suggester, FuzzyPrefix* prefix, const ShardSegment& segment, TermCursor terms,
                     BestCompletions* best, Budget* budget) {
    bool has_term = terms.seek(prefix->exact());
    while (has_term && terms.term().starts_with(prefix->exact())) {
        budget->work(kCompletionSeekWork);
        const FuzzyPrefix::Verdict verdict = prefix->test(CompletionTerm::decode(terms.term()).key, budget);
        const std::string start(terms.term().substr(0, verdict.bytes));
        if (!verdict.matches) {
            has_term = start.empty() ? terms.next() : terms.seek(start + '\xFF');  // UTF-8 has no byte 0xFF.
            continue;
        }
        for (; has_term && terms.term().starts_with(start); has_term = terms.next()) {
            best->offer(segment, terms, suggester.is_fuzzy ? verdict.shared : 0);
        }
    }
}

}  // namespace

std::vector<SuggestOption> suggest_completions(const Suggester& suggester, const Field& field, const Analyzer& analyzer,
                                               const ShardReader& reader, Budget* budget) {
    BestCompletions best(suggester, budget);
    if (suggester.is_regexp) {
        if (suggester.text.empty()) return {};
        const queries::TermSetPtr set =
            queries::regexp_terms(str_cat("(", suggester.text, ").*"), suggester.regexp_flags, false, budget);
        for (const ShardSegment& segment : reader.segments()) {
            TermCursor terms = segment.reader->terms(field.path);
            for (bool has_term = set->first(&terms, budget); has_term; has_term = set->next(&terms, budget)) {
                if (set->matches(CompletionTerm::decode(terms.term()).key)) best.offer(segment, terms, 0);
            }
        }
        return best.finish();
    }
    TokenList tokens;
    analyzer.analyze(suggester.text, &tokens);
    for (const std::string& key : completion_keys(field, tokens)) {
        FuzzyPrefix prefix(suggester, key);
        for (const ShardSegment& segment : reader.segments()) {
            complete_prefix(suggester, &prefix, segment, segment.reader->terms(field.path), &best, budget);
        }
    }
    return best.finish();
}

}  // namespace sandstore::search
