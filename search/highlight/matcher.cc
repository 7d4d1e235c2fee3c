#include "search/highlight/matcher.h"

#include <algorithm>

#include "search/base/error.h"

namespace sandstore::search {

constexpr size_t kHighlightMatchesMax = size_t{1} << 20;

void HighlightMatcher::add(const HighlightTerms& terms) {
    for (const HighlightTerms::Term& term : terms.terms) terms_[term.text].matches_alone = true;
    predicates_.insert(predicates_.end(), terms.predicates.begin(), terms.predicates.end());
    for (const HighlightTerms::Phrase& given : terms.phrases) {
        if (given.slots.empty()) continue;
        Phrase phrase{slot_count_, {}, given.slop};
        for (const HighlightTerms::Phrase::Slot& slot : given.slots) {
            phrase.positions.push_back(slot.position);
            for (const std::string& term : slot.terms) {
                if (given.ends_with_prefix && &slot == &given.slots.back()) {
                    prefixes_.push_back({term, slot_count_});
                } else {
                    terms_[term].slots.push_back(slot_count_);
                }
            }
            ++slot_count_;
        }
        phrases_.push_back(std::move(phrase));
    }
}

void HighlightMatcher::find(const Field& field, const std::vector<std::string_view>& values, Budget* budget,
                            std::vector<HighlightMatch>* out) const {
    budget->work(slot_count_);
    std::vector<Occurrences> slots(slot_count_);
    size_t occurrence_count = 0;
    TokenList list;
    int64_t base_position = 0;
    for (uint32_t value = 0; value < values.size(); ++value) {
        budget->work(1 + values[value].size());
        field.analyzer->analyze(values[value], &list);
        for (const Token& token : list.tokens) {
            budget->work(1 + prefixes_.size());
            const std::string_view term = list.term(token);
            const auto match_of = [&](const void* key) { return HighlightMatch{value, token.start, token.end, key}; };
            const auto add_to_slot = [&](size_t slot, const void* key) {
                slots[slot].push_back({base_position + token.position, match_of(key)});
                ++occurrence_count;
            };
            if (const auto found = terms_.find(term); found != terms_.end()) {
                if (found->second.matches_alone) out->push_back(match_of(&found->second));
                for (const size_t slot : found->second.slots) add_to_slot(slot, &found->second);
            }
            for (const Prefix& prefix : prefixes_) {
                if (term.starts_with(prefix.text)) add_to_slot(prefix.slot, &prefix);
            }
            for (const auto& predicate : predicates_) {
                budget->work(1 + term.size());
                if (predicate->matches(term)) out->push_back(match_of(predicate.get()));
            }
            if (out->size() + occurrence_count > kHighlightMatchesMax) {
                illegal_argument("field [", field.path, "] has more than ", kHighlightMatchesMax,
                                 " matches to highlight in one document; set [max_analyzer_offset]");
            }
        }
        base_position += int64_t{list.end_position} + field.position_gap;
    }
    for (const Phrase& phrase : phrases_) {
        (phrase.slop == 0 ? mark_exact : mark_sloppy)(phrase, &slots[phrase.first_slot], budget);
    }
    for (const Occurrences& slot : slots) {
        for (const Occurrence& occurrence : slot) {
            if (occurrence.is_in_phrase) out->push_back(occurrence.match);
        }
    }
}

void HighlightMatcher::mark_exact(const Phrase& phrase, Occurrences* slots, Budget* budget) {
    const size_t count = phrase.positions.size();
    std::vector<size_t> next(count);
    for (; next[0] < slots[0].size(); ++next[0]) {
        budget->work(count);
        const int64_t origin = slots[0][next[0]].position - phrase.positions[0];
        size_t slot = 1;
        for (; slot < count; ++slot) {
            const int64_t wanted = origin + phrase.positions[slot];
            while (next[slot] < slots[slot].size() && slots[slot][next[slot]].position < wanted) ++next[slot];
            if (next[slot] == slots[slot].size() || slots[slot][next[slot]].position != wanted) break;
        }
        if (slot < count) continue;
        for (slot = 0; slot < count; ++slot) slots[slot][next[slot]].is_in_phrase = true;
    }
}

// As in OpenSearch, the words may come in any order, with up to `slop` other words among them.
void HighlightMatcher::mark_sloppy(const Phrase& phrase, Occurrences* slots, Budget* budget) {
    const size_t count = phrase.positions.size();
    const int64_t width_max = int64_t{phrase.positions.back()} - phrase.positions.front() + phrase.slop;
    std::vector<size_t> next(count);
    const auto position = [&](size_t slot) { return slots[slot][next[slot]].position; };
    for (;;) {
        budget->work(count);
        size_t first = 0;
        size_t last = 0;
        for (size_t slot = 0; slot < count; ++slot) {
            if (next[slot] == slots[slot].size()) return;
            if (position(slot) < position(first)) first = slot;
            if (position(slot) > position(last)) last = slot;
        }
        if (position(last) - position(first) <= width_max) {
            for (size_t slot = 0; slot < count; ++slot) slots[slot][next[slot]].is_in_phrase = true;
        }
        ++next[first];
    }
}

}  // namespace sandstore::search
