#include "search/highlight/excerpts.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "search/analysis/unicode.h"
#include "search/query/term_set.h"

namespace sandstore::search {
namespace {

constexpr size_t kWholeTextBytesMax = 8 << 10;
constexpr size_t kExcerptBytes = 512;
constexpr size_t kExcerptOverlapBytes = 256;  // For a phrase that crosses the end.
constexpr size_t kExcerptAttemptsMin = 8;     // After so many, one part with a match is enough.

struct TextWindow {
    size_t start = 0;
    size_t end = 0;
    double promise = 0;      // Each term that it has adds the reciprocal of the number of such windows.
    bool may_match = false;  // Without any promise, it may still have a term of a pattern.
};

// A place shortly after `at`: after a line, a sentence, a word or at least a character.
size_t window_break_after(std::string_view text, size_t at) {
    if (at + kExcerptOverlapBytes >= text.size()) return text.size();
    for (const std::string_view separator : {"\n", ". ", " ", ","}) {
        const size_t found = text.substr(at, kExcerptOverlapBytes).find(separator);
        if (found != std::string_view::npos) return at + found + separator.size();
    }
    while (at < text.size() && (text[at] & 0xC0) == 0x80) ++at;
    return at;
}

// It makes ASCII letters lower case. Other bytes may become equal too, which only adds candidates.
constexpr char kCaseBit = 0x20;

// Calls `visit` with the offset of each occurrence of `term`, which is not empty. It returns where to continue.
template <typename Visit>
void for_each_occurrence(std::string_view text, std::string_view term, Visit visit) {
    using Bytes [[gnu::vector_size(16)]] = char;
    const auto is_alike = [](char left, char right) { return (left | kCaseBit) == (right | kCaseBit); };
    const auto repeated = [](char byte) { return Bytes{} | static_cast<char>(byte | kCaseBit); };
    const Bytes first = repeated(term.front());
    const Bytes last = repeated(term.back());
    const auto load = [text](size_t at) {
        Bytes bytes;
        std::memcpy(&bytes, text.data() + at, sizeof(bytes));
        return bytes | kCaseBit;
    };
    for (size_t at = 0; at + term.size() <= text.size();) {
        for (; at + term.size() + sizeof(Bytes) <= text.size(); at += sizeof(Bytes)) {
            const auto halves =
                std::bit_cast<std::array<uint64_t, 2>>((load(at) == first) & (load(at + term.size() - 1) == last));
            if ((halves[0] | halves[1]) == 0) continue;
            at += (halves[0] != 0 ? std::countr_zero(halves[0]) : 64 + std::countr_zero(halves[1])) / 8;
            break;
        }
        at = std::ranges::equal(text.substr(at, term.size()), term, is_alike) ? visit(at) : at + 1;
    }
}

bool is_word_byte(char byte) {
    return (byte | kCaseBit) >= 'a' && (byte | kCaseBit) <= 'z';
}

// The bytes [start, end) with the ASCII letters around them, in lower case.
std::string word_around(std::string_view text, size_t start, size_t end) {
    for (size_t left = kExcerptOverlapBytes; left > 0 && start > 0 && is_word_byte(text[start - 1]); --left) --start;
    for (size_t left = kExcerptOverlapBytes; left > 0 && end < text.size() && is_word_byte(text[end]); --left) ++end;
    std::string word(text.substr(start, end - start));
    for (char& byte : word) byte |= is_word_byte(byte) ? kCaseBit : 0;
    return word;
}

std::vector<TextWindow> windows_by_promise(std::string_view text, const HighlightMatcher& matcher, Budget* budget) {
    std::vector<TextWindow> windows;
    for (size_t at = 0; at < text.size(); at = windows.back().end)
        windows.push_back({at, window_break_after(text, at + kExcerptBytes)});
    // `clue` is a term, or a part of the terms of `pattern`.
    const auto look_for = [&](std::string_view clue, const TermPredicate* pattern) {
        budget->work(text.size() / 64);
        if (clue.empty()) {
            for (TextWindow& window : windows) window.may_match = true;
            return;
        }
        std::vector<TextWindow*> having;
        auto window = windows.begin();
        for_each_occurrence(text, clue, [&](size_t at) {
            while (window->end <= at) ++window;
            if (pattern != nullptr) window->may_match = true;
            const bool is_word = pattern != nullptr ? pattern->matches(word_around(text, at, at + clue.size()))
                                                    : at == 0 || !is_word_byte(clue[0]) || !is_word_byte(text[at - 1]);
            if (is_word) having.push_back(&*window);
            return is_word ? window->end : at + 1;
        });
        for (TextWindow* found : having) found->promise += 1 / static_cast<double>(having.size());
    };
    for (const std::string_view literal : matcher.literals()) look_for(literal, nullptr);
    for (const auto& pattern : matcher.patterns()) {
        const auto* set = dynamic_cast<const queries::TermSet*>(pattern.get());
        for (const std::string& clue : set != nullptr ? set->clues() : std::vector<std::string>(1)) look_for(clue, set);
    }
    std::ranges::stable_sort(windows, std::greater(), &TextWindow::promise);
    return windows;
}

// Accents, the case of other scripts and hyphenation hide a term from the search for its bytes.
bool may_hide_terms(std::string_view text) {
    for (size_t at = text.find('-'); at != text.npos; at = text.find('-', at + 1)) {
        const size_t next = text.find_first_not_of(" \t\r", at + 1);
        if (next != text.npos && (text[next] == '\n' || text[next] == '\f')) return true;
    }
    return !is_all_ascii(text);
}

}  // namespace

std::vector<std::string_view> find_excerpts(std::string_view text, const Field& field, const HighlightMatcher& matcher,
                                            size_t count, Budget* budget) {
    if (text.size() <= kWholeTextBytesMax) return {text};
    std::vector<std::string_view> excerpts;
    size_t attempts = 0;
    bool has_plain_match = false;  // One that the search for bytes has found.
    for (const TextWindow& window : windows_by_promise(text, matcher, budget)) {
        if (excerpts.size() == count || (!excerpts.empty() && attempts >= kExcerptAttemptsMin)) break;
        if (has_plain_match && window.promise == 0) break;
        const std::string_view part =
            text.substr(window.start, window_break_after(text, window.end + kExcerptOverlapBytes) - window.start);
        const auto overlaps = [part](std::string_view other) {
            return part.begin() < other.end() && other.begin() < part.end();
        };
        if (window.promise == 0 && !window.may_match && !may_hide_terms(part)) continue;
        if (std::ranges::any_of(excerpts, overlaps)) continue;
        ++attempts;
        std::vector<HighlightMatch> matches;
        matcher.find(field, {part}, budget, &matches);
        if (matches.empty()) continue;
        excerpts.push_back(part);
        has_plain_match = window.promise > 0;
    }
    std::ranges::sort(excerpts, {}, [](std::string_view part) { return part.begin(); });
    return excerpts;
}

}  // namespace sandstore::search
