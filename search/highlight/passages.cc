#include "search/highlight/passages.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <span>
#include <tuple>

#include "search/analysis/unicode.h"
#include "search/highlight/boundaries.h"

namespace sandstore::search {
namespace {

// One value, addressed in UTF-16 units, as the sizes of fragments are.
class PassageText {
 public:
    explicit PassageText(std::string_view text) {
        for (size_t at = 0; at < text.size();) {
            const auto start = static_cast<uint32_t>(at);
            const char32_t character = next_character(text, &at);
            units_.append(character > 0xFFFF ? 2 : 1, character);
            bytes_.resize(units_.size(), start);
        }
        bytes_.push_back(static_cast<uint32_t>(text.size()));
    }

    int64_t size() const { return static_cast<int64_t>(units_.size()); }
    uint32_t byte_of(int64_t unit) const { return bytes_[static_cast<size_t>(unit)]; }
    int64_t unit_of(uint32_t byte) const {
        return std::lower_bound(bytes_.begin(), bytes_.end(), byte) - bytes_.begin();
    }

    // The closest boundary before or after `unit`, or the end of the text.
    int64_t word_before(int64_t unit) { return before(words(), unit); }
    int64_t word_after(int64_t unit) { return after(words(), unit); }
    int64_t sentence_before(int64_t unit) { return before(sentences(), unit); }
    int64_t sentence_after(int64_t unit) { return after(sentences(), unit); }

 private:
    using Boundaries = std::vector<int64_t>;

    static int64_t before(const Boundaries& all, int64_t unit) {
        const auto found = std::lower_bound(all.begin(), all.end(), unit);
        return found == all.begin() ? 0 : *(found - 1);
    }
    static int64_t after(const Boundaries& all, int64_t unit) {
        const auto found = std::upper_bound(all.begin(), all.end(), unit);
        return found == all.end() ? all.back() : *found;
    }
    const Boundaries& words() { return words_.empty() ? words_ = word_boundaries(units_) : words_; }
    const Boundaries& sentences() { return sentences_.empty() ? sentences_ = sentence_boundaries(units_) : sentences_; }

    std::u32string units_;
    std::vector<uint32_t> bytes_;
    Boundaries words_;
    Boundaries sentences_;
};

struct Passage {
    uint32_t value = 0;
    uint32_t start = 0;  // In bytes.
    uint32_t end = 0;
    int64_t offset = 0;  // In UTF-16 units, as if the values were joined by one unit each.
    int64_t length = 0;
    std::span<const HighlightMatch> matches;
    float score = 0;
};

// Chooses the passages of one value, from front to back: as many whole sentences as fit in the fragment size, or whole
// words around the match if its sentence is too long.
struct PassageCutter {
    void cut_around(int64_t unit) {
        const int64_t size_max = options.fragment_size;
        if (options.breaks_at_words) {
            start = text.word_before(unit + 1);
            end = text.word_after(unit);
            return;
        }
        if (unit + 1 < sentences_end) {
            start = end;
        } else {
            start = text.sentence_before(unit + 1);
            sentences_end = text.sentence_after(unit);
            while (sentences_end < text.size() && text.sentence_after(sentences_end) - start <= size_max) {
                sentences_end = text.sentence_after(sentences_end);
            }
        }
        end = sentences_end;
        if (size_max == 0 || end - start <= size_max) return;
        if (unit + 1 - size_max > start) start = std::max(start, text.word_before(unit + 1 - size_max));
        const int64_t reach = std::max(unit + 1, start + size_max);
        if (reach < end) end = std::min(end, text.word_after(reach));
    }

    PassageText text;
    const HighlightOptions& options;
    int64_t start = 0;
    int64_t end = 0;
    int64_t sentences_end = 0;
};

// BM25, with the passages as the documents and the field as the corpus. Early passages get a bonus.
void score_passages(const std::vector<HighlightMatch>& matches, int64_t field_length, std::vector<Passage>* passages) {
    constexpr float kSaturation = 1.2F;
    constexpr float kLengthWeight = 0.75F;
    constexpr float kTypicalLength = 87;
    struct Counts {
        float in_field = 0;
        float in_passage = 0;
    };
    std::map<const void*, Counts> counts;  // Never iterated.
    for (const HighlightMatch& match : matches) ++counts[match.term].in_field;
    const float passage_count = 1 + static_cast<float>(field_length) / kTypicalLength;
    for (Passage& passage : *passages) {
        const float norm =
            kSaturation * (1 - kLengthWeight + kLengthWeight * static_cast<float>(passage.length) / kTypicalLength);
        for (const HighlightMatch& match : passage.matches) ++counts[match.term].in_passage;
        for (const HighlightMatch& match : passage.matches) {
            Counts& term = counts[match.term];
            const float weight = (kSaturation + 1) * std::log(1 + (passage_count + 0.5F) / (term.in_field + 0.5F));
            passage.score += weight * term.in_passage / (term.in_passage + norm);
            term.in_passage = 0;
        }
        passage.score *= 1 + 1 / std::log(kTypicalLength + static_cast<float>(passage.offset));
    }
}

std::vector<Passage> cut_passages(const std::vector<std::string_view>& values,
                                  const std::vector<HighlightMatch>& matches, const HighlightOptions& options,
                                  bool keeps_values_whole) {
    std::vector<Passage> passages;
    int64_t value_offset = 0;
    auto match = matches.begin();
    for (uint32_t value = 0; value < values.size(); ++value) {
        const auto is_in_value = [&] { return match != matches.end() && match->value == value; };
        PassageCutter cutter{PassageText(is_in_value() ? values[value] : ""), options};
        while (is_in_value()) {
            if (keeps_values_whole) {
                cutter.end = cutter.text.size();
            } else {
                cutter.cut_around(cutter.text.unit_of(match->start));
            }
            const uint32_t end = cutter.text.byte_of(cutter.end);
            const auto first = match++;
            while (is_in_value() && match->start < end) ++match;
            passages.push_back({value,
                                cutter.text.byte_of(cutter.start),
                                end,
                                value_offset + cutter.start,
                                cutter.end - cutter.start,
                                {first, match}});
        }
        value_offset += static_cast<int64_t>(utf16_length(values[value])) + 1;
    }
    if (passages.size() > 1) score_passages(matches, value_offset - 1, &passages);
    return passages;
}

void append_fragment_text(std::string_view text, bool escapes_html, std::string* out) {
    static constexpr std::string_view kEscaped[] = {"&quot;", "&amp;", "&lt;", "&gt;", "&#x27;", "&#x2F;"};
    if (!escapes_html) {
        *out += text;
        return;
    }
    for (const char& byte : text) {
        const size_t special = std::string_view("\"&<>'/").find(byte);
        *out += special == std::string_view::npos ? std::string_view(&byte, 1) : kEscaped[special];
    }
}

std::string format_passage(std::string_view text, const Passage& passage, const HighlightOptions& options,
                           Budget* budget) {
    constexpr size_t kEscapedBytesMax = 6;
    budget->reserve(size_t{passage.end - passage.start} * (options.escapes_html ? kEscapedBytesMax : 1) +
                        passage.matches.size() * (options.pre_tag.size() + options.post_tag.size()),
                    "highlighted fragments");
    std::string out;
    uint32_t written = passage.start;
    const auto write_until = [&](uint32_t end) {
        end = std::clamp(end, written, passage.end);
        append_fragment_text(text.substr(written, end - written), options.escapes_html, &out);
        written = end;
    };
    for (auto match = passage.matches.begin(); match != passage.matches.end();) {
        write_until(match->start);
        uint32_t end = match->end;
        for (++match; match != passage.matches.end() && match->start < end; ++match) end = std::max(end, match->end);
        out += options.pre_tag;
        write_until(end);
        out += options.post_tag;
    }
    write_until(passage.end);
    const auto is_visible = [](char byte) { return static_cast<uint8_t>(byte) > ' '; };
    out.erase(std::find_if(out.rbegin(), out.rend(), is_visible).base(), out.end());
    out.erase(out.begin(), std::find_if(out.begin(), out.end(), is_visible));
    return out;
}

// The beginning of the first value that is not empty, up to the end of a word.
std::vector<Passage> leading_passage(const std::vector<std::string_view>& values, int64_t size) {
    for (uint32_t value = 0; value < values.size(); ++value) {
        if (values[value].empty()) continue;
        PassageText text(values[value]);
        Passage passage;
        passage.value = value;
        passage.end = text.byte_of(size < text.size() ? text.word_after(size) : text.size());
        return {passage};
    }
    return {};
}

}  // namespace

Json make_fragments(const std::vector<std::string_view>& values, std::vector<HighlightMatch> matches,
                    const HighlightOptions& options, bool keeps_values_whole, Budget* budget) {
    std::erase_if(matches, [](const HighlightMatch& match) { return match.start >= match.end; });
    std::stable_sort(matches.begin(), matches.end(), [](const HighlightMatch& left, const HighlightMatch& right) {
        return std::tie(left.value, left.start, left.end) < std::tie(right.value, right.start, right.end);
    });
    const auto is_same = [](const HighlightMatch& left, const HighlightMatch& right) {
        return left.value == right.value && left.start == right.start && left.term == right.term;
    };
    matches.erase(std::unique(matches.begin(), matches.end(), is_same), matches.end());
    if (matches.empty() && options.no_match_size == 0) return {};
    std::vector<Passage> passages = matches.empty() ? leading_passage(values, options.no_match_size)
                                                    : cut_passages(values, matches, options, keeps_values_whole);

    const auto sort_passages = [&](bool by_score) {
        std::sort(passages.begin(), passages.end(), [by_score](const Passage& left, const Passage& right) {
            return by_score && left.score != right.score ? left.score > right.score : left.offset < right.offset;
        });
    };
    if (options.fragment_count > 0 && passages.size() > static_cast<size_t>(options.fragment_count)) {
        sort_passages(true);
        passages.resize(static_cast<size_t>(options.fragment_count));
    }
    sort_passages(options.orders_by_score);
    Json fragments;
    for (const Passage& passage : passages) {
        std::string fragment = format_passage(values[passage.value], passage, options, budget);
        if (!fragment.empty()) fragments.push(std::move(fragment));
    }
    return fragments;
}

}  // namespace sandstore::search
