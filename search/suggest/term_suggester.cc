// The term suggester: for each token of a text, the terms of a field that are at most two edits away.
#include <algorithm>
#include <cmath>
#include <map>

#include "search/analysis/unicode.h"
#include "search/base/error.h"
#include "search/query/node.h"
#include "search/query/term_set.h"
#include "search/suggest/suggesters.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kSuggestLookupWork = 32;  // In the units of Budget::work().

// Finds the corrections of one word.
class Speller {
 public:
    Speller(const Suggester& suggester, const Field& field, const ShardReader& reader, Budget* budget,
            std::string_view word)
        : suggester_(suggester), field_(field), reader_(reader), budget_(budget), word_(word) {}
    ~Speller() { budget_->release(reserved_bytes_); }

    std::vector<SuggestOption> corrections() {
        if (queries::code_points(word_).size() < suggester_.length_min) return {};
        const uint64_t own = frequency_of(word_);
        const auto documents = static_cast<float>(reader_.doc_count());
        const float most = suggester_.term_frequency_max;
        if (own > 0 && suggester_.mode == Suggester::Mode::kMissing) return {};
        if (static_cast<float>(own) > (most >= 1 ? most : std::ceil(most * documents))) return {};
        const float least = suggester_.doc_frequency_min;
        frequency_above_ = static_cast<uint64_t>(least >= 1 ? least : std::max(least * documents - 1, 0.0F));
        if (suggester_.mode == Suggester::Mode::kPopular) frequency_above_ = std::max(frequency_above_, own);

        // As in Lucene, terms at one edit are considered first, and those at two only if there is room left.
        const size_t room = size_t{suggester_.shard_size} * suggester_.inspections;
        inspect(1, room);
        if (suggester_.edits_max > 1 && options_.size() < room) inspect(2, room - options_.size());
        keep_best_options(suggester_, suggester_.shard_size, &options_);
        return std::move(options_);
    }

 private:
    uint64_t frequency_of(std::string_view term) const {
        budget_->work(kSuggestLookupWork * reader_.segments().size());
        uint64_t frequency = 0;
        for (const ShardSegment& segment : reader_.segments()) {
            frequency += segment.reader->find_term(field_.path, term).value_or(TermInfo{}).doc_frequency;
        }
        return frequency;
    }

    bool is_in_live_document(std::string_view term) const {
        for (const ShardSegment& segment : reader_.segments()) {
            Postings postings =
                segment.reader->postings(segment.reader->find_term(field_.path, term).value_or(TermInfo{}));
            for (DocId doc = postings.doc(); doc != kNoMoreDocs; doc = postings.next()) {
                if (segment.is_live(doc)) return true;
                budget_->work(1);
            }
        }
        return false;
    }

    // The terms of the set with their frequencies, most similar first.
    std::vector<SuggestOption> neighbors(const queries::TermSet& set) {
        std::map<std::string, size_t> frequencies;
        for (const ShardSegment& segment : reader_.segments()) {
            TermCursor terms = segment.reader->terms(field_.path);
            for (bool has_term = set.first(&terms, budget_); has_term; has_term = set.next(&terms, budget_)) {
                const uint64_t bytes = 2 * (sizeof(SuggestOption) + terms.term().size());
                budget_->reserve(bytes, "suggestions");
                reserved_bytes_ += bytes;
                frequencies[std::string(terms.term())] += terms.info().doc_frequency;
            }
        }
        std::vector<SuggestOption> found;
        for (const auto& [term, frequency] : frequencies) {
            if (term != word_ && frequency > frequency_above_) found.push_back({term, set.similarity(term)});
        }
        keep_best_options(suggester_, SIZE_MAX, &found);
        for (SuggestOption& option : found) option.frequency = frequencies[option.text];
        return found;
    }

    // Adds the `room` most similar terms that are accurate enough.
    void inspect(uint32_t edits, size_t room) {
        const queries::TermSetPtr set =
            queries::fuzzy_terms({word_, edits, std::max(suggester_.prefix_length, edits - 1), true});
        const queries::TermSetPtr earlier = queries::fuzzy_terms({word_, 1, suggester_.prefix_length, true});
        for (SuggestOption& option : neighbors(*set)) {
            if (suggester_.distance > Suggester::Distance::kDamerauLevenshtein) {
                budget_->work(word_.size() * option.text.size() / 16);
                option.score = word_similarity(suggester_.distance, queries::code_points(word_),
                                               queries::code_points(option.text));
            }
            if (option.score < suggester_.accuracy || !is_in_live_document(option.text)) continue;
            if (edits == 1 || !earlier->matches(option.text)) options_.push_back(std::move(option));
            if (--room == 0) break;
        }
    }

    const Suggester& suggester_;
    const Field& field_;
    const ShardReader& reader_;
    Budget* budget_;
    std::string word_;
    uint64_t frequency_above_ = 0;  // A correction is in more documents than this.
    uint64_t reserved_bytes_ = 0;
    std::vector<SuggestOption> options_;
};

}  // namespace

std::vector<SuggestEntry> suggest_terms(const Suggester& suggester, const Field& field, const Analyzer& analyzer,
                                        const ShardReader& reader, Budget* budget) {
    TokenList tokens;
    analyzer.analyze(suggester.text, &tokens);
    if (tokens.tokens.size() > queries::kClausesMax) {
        illegal_argument("the text of suggestion [", suggester.name, "] has [", tokens.tokens.size(),
                         "] tokens; the limit is [", queries::kClausesMax, "]");
    }
    const std::string_view text = suggester.text;
    std::vector<SuggestEntry> entries;
    entries.reserve(tokens.tokens.size());
    for (const Token& token : tokens.tokens) {
        const size_t start = utf16_length(text.substr(0, token.start));
        entries.push_back({std::string(tokens.term(token)), start, utf16_length(text.substr(0, token.end)) - start,
                           Speller(suggester, field, reader, budget, tokens.term(token)).corrections()});
        budget->reserve(entries.back().options.size() * (sizeof(SuggestOption) + 2 * token.length), "suggestions");
    }
    return entries;
}

}  // namespace sandstore::search
