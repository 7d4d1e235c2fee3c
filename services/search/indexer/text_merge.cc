#include "services/search/indexer/text_merge.h"

#include <algorithm>
#include <cctype>

#include "runtime/text.h"
#include "services/search/indexer/plain_text.h"
#include "services/search/sources/source_reader.h"

namespace sandstore::search {
namespace {

using WordHashes = std::vector<size_t>;

// Sorted. Readers differ in spacing and punctuation, so any ASCII character but a letter or a digit ends a word.
WordHashes word_hashes_of(std::string_view text) {
    const auto is_separator = [](unsigned char byte) { return isascii(byte) != 0 && std::isalnum(byte) == 0; };
    WordHashes hashes;
    while (!text.empty()) {
        const size_t length = std::ranges::find_if(text, is_separator) - text.begin();
        if (length != 0) hashes.push_back(std::hash<std::string_view>()(text.substr(0, length)));
        text.remove_prefix(std::min(length + 1, text.size()));
    }
    std::ranges::sort(hashes);
    hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
    return hashes;
}

std::string lines_with_other_words(std::string_view text, const WordHashes& known) {
    const auto is_known = [&known](size_t word) { return std::ranges::binary_search(known, word); };
    std::string lines;
    while (!text.empty()) {
        const std::string_view line = text.substr(0, text.find('\n'));
        if (!std::ranges::all_of(word_hashes_of(line), is_known)) str_append(&lines, "\n", line);
        text.remove_prefix(std::min(line.size() + 1, text.size()));
    }
    return lines;
}

// Only what the index will keep counts.
void keep_indexed_text(Extraction* extraction) {
    const std::string_view text = extraction->text;
    const std::string_view given = text.substr(text.find_first_not_of(" \t\r\n"));
    if (given.size() > kIndexedBytesMax) extraction->gaps.insert(kUnreadRest);
    extraction->text = tidy_text(given.substr(0, kIndexedBytesMax));
}

// The index finds a word that is hyphenated at the end of a line both whole and by its pieces.
std::string without_hyphenation(std::string_view text) {
    std::string joined;
    for (size_t at = text.find("-\n"); at != text.npos; at = text.find("-\n")) {
        joined += text.substr(0, at);
        text.remove_prefix(at + 2);
    }
    return joined.append(text);
}

}  // namespace

Extraction merge_extractions(Extraction earlier, Extraction later, bool reports_skips) {
    later.marks.merge(earlier.marks);
    if (!earlier.has_text() && !later.has_text() && !reports_skips &&
        (later.outcome == Extraction::Outcome::kText || earlier.gaps.contains(kUnreadAtLimit)))
        later.gaps.merge(earlier.gaps);
    if (!earlier.has_text()) return later;
    earlier.marks = later.marks;
    if (!later.has_text()) return earlier;
    keep_indexed_text(&later);
    const WordHashes earlier_words = word_hashes_of(earlier.text);
    const std::string added = lines_with_other_words(later.text, earlier_words);
    if (added.empty() && !(reports_skips && later.is_complete())) return earlier;
    const WordHashes later_words = word_hashes_of(later.text);
    // A reader that has found fewer words has not read the whole document, whatever it reports.
    if (earlier.is_complete() || (!reports_skips && later_words.size() < earlier_words.size()))
        later.gaps = earlier.gaps;
    if (added.empty() || later.text.size() < earlier.text.size() || !std::ranges::includes(later_words, earlier_words))
        later.text = earlier.text + added;
    return later;
}

Extraction merge_rereading(Extraction earlier, Extraction later) {
    if (!earlier.has_text() || !later.has_text()) return merge_extractions(std::move(earlier), std::move(later), true);
    keep_indexed_text(&later);
    const WordHashes words = word_hashes_of(str_cat(later.text, "\n", without_hyphenation(later.text)));
    const std::string lost = lines_with_other_words(earlier.text, words);
    if (later.text.size() + lost.size() > kIndexedBytesMax)
        return merge_extractions(std::move(earlier), std::move(later), true);
    if (earlier.is_complete() && word_hashes_of(earlier.text).size() > words.size()) later.gaps.clear();
    later.text += lost;
    later.marks.merge(earlier.marks);
    return later;
}

}  // namespace sandstore::search
