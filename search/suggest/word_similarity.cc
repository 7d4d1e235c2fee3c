// The `string_distance` measures of the term suggester.
#include <algorithm>

#include "search/suggest/suggesters.h"

namespace sandstore::search {
namespace {

// The edit distance as a share of the longer word. With `by_bigrams`, replacing a character costs the share of the two
// characters up to it that differ (Kondrak, "N-gram similarity and distance", 2005).
float edit_similarity(std::u32string_view a, std::u32string_view b, bool by_bigrams) {
    std::vector<float> row(a.size() + 1);
    for (size_t i = 0; i < row.size(); ++i) row[i] = static_cast<float>(i);
    for (size_t j = 0; j < b.size(); ++j) {
        float diagonal = std::exchange(row[0], static_cast<float>(j + 1));
        for (size_t i = 0; i < a.size(); ++i) {
            float cost = a[i] == b[j] ? 0 : 1;
            if (by_bigrams && i + j > 0) cost = (cost + (i > 0 && j > 0 && a[i - 1] == b[j - 1] ? 0.0F : 1.0F)) / 2;
            diagonal = std::exchange(row[i + 1], std::min({row[i] + 1, row[i + 1] + 1, diagonal + cost}));
        }
    }
    return 1 - row.back() / static_cast<float>(std::max(a.size(), b.size()));
}

float jaro_winkler_similarity(std::u32string_view a, std::u32string_view b) {
    if (a.size() > b.size()) std::swap(a, b);
    const size_t reach = std::max<size_t>(b.size() / 2, 1) - 1;
    std::string is_matched(b.size(), 0);
    std::u32string matches;
    for (size_t i = 0; i < a.size(); ++i) {
        for (size_t j = i - std::min(i, reach); j < std::min(i + reach + 1, b.size()); ++j) {
            if (is_matched[j] != 0 || a[i] != b[j]) continue;
            is_matched[j] = 1;
            matches += a[i];
            break;
        }
    }
    if (matches.empty()) return 0;
    size_t misplaced = 0;
    for (size_t j = 0, next = 0; j < b.size(); ++j) {
        if (is_matched[j] != 0 && b[j] != matches[next++]) ++misplaced;
    }
    const size_t transposed = misplaced / 2;
    const auto count = static_cast<float>(matches.size());
    const auto longer = static_cast<float>(b.size());
    const float jaro =
        (count / static_cast<float>(a.size()) + count / longer + (count - static_cast<float>(transposed)) / count) / 3;
    const auto prefix = static_cast<float>(std::mismatch(a.begin(), a.end(), b.begin()).first - a.begin());
    return jaro < 0.7F ? jaro : jaro + std::min(0.1F, 1 / longer) * prefix * (1 - jaro);
}

}  // namespace

float word_similarity(Suggester::Distance distance, std::u32string_view a, std::u32string_view b) {
    if (distance == Suggester::Distance::kJaroWinkler) return jaro_winkler_similarity(a, b);
    return edit_similarity(a, b, distance == Suggester::Distance::kNgram);
}

}  // namespace sandstore::search
