#include "search/highlight/matcher.h"

#include <algorithm>

namespace sandstore::search {

constexpr size_t kHighlightMatchesMax = size_t{1} << 20;

void HighlightMatcher::add(const HighlightTerms& terms) {
    for (const HighlightTerms::Term& term : terms.terms) terms_[term.text].matches_alone = true;
    predicates_.insert(predicates_.end(), terms.predicates.begin(), terms.predicates.end());
    for (const HighlightTerms::Phrase& given : terms.phrases) {
        if (given.slots.empty()) continue;
        Phrase phrase{{}, {}, given.slop};
        for (const HighlightTerms::Phrase::Slot& slot : given.slots) {
            phrase.positions.push_back(slot.position);
            phrase.lists.push_back(list_of(slot.terms, given.ends_with_prefix && &slot == &given.slots.back()));
        }
        phrases_.push_back(std::move(phrase));
    }
}

std::vector<std::string_view> HighlightMatcher::literals() const {
    std::vector<std::string_view> all;
    all.reserve(terms_.size() + prefixes_.size());
    for (const auto& term : terms_) all.emplace_back(term.first);
    for (const Prefix& prefix : prefixes_) all.emplace_back(prefix.text);
    return all;
}

size_t HighlightMatcher::list_of(const std::vector<std::string>& terms, bool are_prefixes) {
    const auto [entry, is_new] = lists_.try_emplace({terms, are_prefixes}, lists_.size());
    if (!is_new) return entry->second;
    for (const std::string& term : terms) {
        if (are_prefixes) {
            prefixes_.push_back({term, entry->second});
        } else {
            terms_[term].lists.push_back(entry->second);
        }
    }
    return entry->second;
}

void HighlightMatcher::find(const Field& field, const std::vector<std::string_view>& values, Budget* budget,
                            std::vector<HighlightMatch>* out) const {
    budget->work(lists_.size());
    std::vector<Occurrences> lists(lists_.size());
    size_t occurrence_count = 0;
    // One long document must not fail the search, so only its beginning is highlighted.
    const auto is_full = [&] { return out->size() + occurrence_count >= kHighlightMatchesMax; };
    TokenList list;
    int64_t base_position = 0;
    for (uint32_t value = 0; value < values.size() && !is_full(); ++value) {
        budget->work(1 + values[value].size());
        field.analyzer->analyze(values[value], &list);
        for (const Token& token : list.tokens) {
            budget->work(1 + prefixes_.size());
            const std::string_view term = list.term(token);
            const auto match_of = [&](const void* key) { return HighlightMatch{value, token.start, token.end, key}; };
            const auto add_to_list = [&](size_t number, const void* key) {
                lists[number].push_back({base_position + token.position, match_of(key)});
                ++occurrence_count;
            };
            if (const auto found = terms_.find(term); found != terms_.end()) {
                if (found->second.matches_alone) out->push_back(match_of(&found->second));
                for (const size_t number : found->second.lists) add_to_list(number, &found->second);
            }
            for (const Prefix& prefix : prefixes_) {
                if (term.starts_with(prefix.text)) add_to_list(prefix.list, &prefix);
            }
            for (const auto& predicate : predicates_) {
                budget->work(1 + term.size());
                if (predicate->matches(term)) out->push_back(match_of(predicate.get()));
            }
            if (is_full()) break;
        }
        base_position += int64_t{list.end_position} + field.position_gap;
    }
    for (const Phrase& phrase : phrases_) {
        budget->work(phrase.lists.size());
        std::vector<Occurrences*> slots;
        slots.reserve(phrase.lists.size());
        for (const size_t number : phrase.lists) slots.push_back(&lists[number]);
        (phrase.slop == 0 ? mark_exact : mark_sloppy)(phrase, slots, budget);
    }
    for (const Occurrences& occurrences : lists) {
        for (const Occurrence& occurrence : occurrences) {
            if (occurrence.is_in_phrase) out->push_back(occurrence.match);
        }
    }
}

void HighlightMatcher::mark_exact(const Phrase& phrase, std::span<Occurrences* const> slots, Budget* budget) {
    const size_t count = phrase.positions.size();
    std::vector<size_t> next(count);
    for (; next[0] < slots[0]->size(); ++next[0]) {
        budget->work(count);
        const int64_t origin = (*slots[0])[next[0]].position - phrase.positions[0];
        size_t slot = 1;
        for (; slot < count; ++slot) {
            const int64_t wanted = origin + phrase.positions[slot];
            while (next[slot] < slots[slot]->size() && (*slots[slot])[next[slot]].position < wanted) ++next[slot];
            if (next[slot] == slots[slot]->size() || (*slots[slot])[next[slot]].position != wanted) break;
        }
        if (slot < count) continue;
        for (slot = 0; slot < count; ++slot) (*slots[slot])[next[slot]].is_in_phrase = true;
    }
}

// As in OpenSearch, the words may come in any order, with up to `slop` other words among them.
void HighlightMatcher::mark_sloppy(const Phrase& phrase, std::span<Occurrences* const> slots, Budget* budget) {
    const size_t count = phrase.positions.size();
    const int64_t width_max = int64_t{phrase.positions.back()} - phrase.positions.front() + phrase.slop;
    std::vector<size_t> next(count);
    const auto position = [&](size_t slot) { return (*slots[slot])[next[slot]].position; };
    for (;;) {
        budget->work(count);
        size_t first = 0;
        size_t last = 0;
        for (size_t slot = 0; slot < count; ++slot) {
            if (next[slot] == slots[slot]->size()) return;
            if (position(slot) < position(first)) first = slot;
            if (position(slot) > position(last)) last = slot;
        }
        if (position(last) - position(first) <= width_max) {
            for (size_t slot = 0; slot < count; ++slot) (*slots[slot])[next[slot]].is_in_phrase = true;
        }
        ++next[first];
    }
}

}  // namespace sandstore::search
