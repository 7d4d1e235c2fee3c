#include "search/highlight/excerpts.h"

#include <algorithm>
#include <cstring>

#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

constexpr size_t kWholeTextBytesMax = 8 << 10;
constexpr size_t kExcerptBytes = 1024;
constexpr size_t kExcerptOverlapBytes = 256;  // For a phrase that crosses the end.
constexpr size_t kExcerptAttemptsMin = 8;     // After so many, one part with a match is enough.

struct TextWindow {
    size_t start = 0;
    size_t end = 0;
    double promise = 0;  // Each term that it has adds the reciprocal of the number of such windows.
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

// Makes ASCII letters lower case. Other bytes may become equal too, which only adds candidates.
std::string with_case_bit(std::string_view text) {
    std::string folded(text);
    char* bytes = folded.data();
    size_t at = 0;
    for (uint64_t word = 0; at + sizeof(word) <= text.size(); at += sizeof(word)) {
        std::memcpy(&word, bytes + at, sizeof(word));
        word |= 0x2020'2020'2020'2020;
        std::memcpy(bytes + at, &word, sizeof(word));
    }
    for (; at < text.size(); ++at) bytes[at] |= 0x20;
    return folded;
}

bool has_word_start(std::string_view folded, const std::string& term) {
    const auto is_letter = [](char byte) { return byte >= 'a' && byte <= 'z'; };
    for (size_t at = 0; at < folded.size(); ++at) {
        const void* found = memmem(&folded[at], folded.size() - at, term.data(), term.size());
        if (found == nullptr) break;
        at = static_cast<size_t>(static_cast<const char*>(found) - folded.data());
        if (at == 0 || !is_letter(term[0]) || !is_letter(folded[at - 1])) return true;
    }
    return false;
}

std::vector<TextWindow> windows_by_promise(std::string_view text, const HighlightMatcher& matcher, Budget* budget) {
    std::vector<TextWindow> windows;
    for (size_t at = 0; at < text.size(); at = windows.back().end)
        windows.push_back({at, window_break_after(text, at + kExcerptBytes)});
    const std::string folded = with_case_bit(text);
    for (const std::string_view literal : matcher.literals()) {
        budget->work(text.size() / 64);
        const std::string term = with_case_bit(literal);
        std::vector<TextWindow*> having;
        for (TextWindow& window : windows) {
            if (has_word_start(std::string_view(folded).substr(window.start, window.end - window.start + term.size()),
                               term))
                having.push_back(&window);
        }
        for (TextWindow* window : having) window->promise += 1 / static_cast<double>(having.size());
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
    for (const TextWindow& window : windows_by_promise(text, matcher, budget)) {
        if (excerpts.size() == count || (!excerpts.empty() && attempts >= kExcerptAttemptsMin)) break;
        const std::string_view part =
            text.substr(window.start, window_break_after(text, window.end + kExcerptOverlapBytes) - window.start);
        const auto overlaps = [part](std::string_view other) {
            return part.begin() < other.end() && other.begin() < part.end();
        };
        if (window.promise == 0 && !matcher.has_patterns() && !may_hide_terms(part)) continue;
        if (std::ranges::any_of(excerpts, overlaps)) continue;
        ++attempts;
        std::vector<HighlightMatch> matches;
        matcher.find(field, {part}, budget, &matches);
        if (!matches.empty()) excerpts.push_back(part);
    }
    std::ranges::sort(excerpts, {}, [](std::string_view part) { return part.begin(); });
    return excerpts;
}

}  // namespace sandstore::search
