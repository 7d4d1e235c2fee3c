#include "apps/search_readers/pdf_text.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <unordered_set>
#include <vector>

#include "runtime/text.h"
#include "services/search/readers/mime_text.h"

namespace sandstore {
namespace {

constexpr std::string_view kPdfSpaces = " \n";

std::string_view take_page(std::string_view* text) {
    const std::string_view page = text->substr(0, text->find('\f'));
    text->remove_prefix(std::min(page.size() + 1, text->size()));
    return page;
}

// Turns each "INV-20240417" of `read` back into "INV-2024-", a line break and "0417", if `drawn` has that.
std::string with_hyphens_restored(std::string_view read, std::string_view drawn) {
    std::map<std::string, std::string_view, std::less<>> wrapped;  // By the joined word.
    for (size_t at = drawn.find("-\n"); at != drawn.npos; at = drawn.find("-\n", at + 1)) {
        const size_t start = drawn.find_last_of(kPdfSpaces, at) + 1;
        const size_t end = std::min(drawn.find_first_of(kPdfSpaces, at + 2), drawn.size());
        if (start < at) {
            wrapped.emplace(str_cat(drawn.substr(start, at - start), drawn.substr(at + 2, end - at - 2)),
                            drawn.substr(start, end - start));
        }
    }
    std::string restored;
    while (!read.empty()) {
        const std::string_view word = read.substr(0, std::max<size_t>(read.find_first_of(kPdfSpaces), 1));
        const auto found = wrapped.find(word);
        restored += found == wrapped.end() ? word : found->second;
        read.remove_prefix(word.size());
    }
    return restored;
}

// Hashes of each word of `text`, and of each pair of adjacent ones.
std::vector<size_t> words_and_pairs(std::string_view text) {
    constexpr size_t kPairFactor = 1'000'003;
    const auto is_separator = [](unsigned char byte) { return byte < 0x80 && std::isalnum(byte) == 0; };
    std::vector<size_t> hashes;
    for (size_t previous = 0; !text.empty();) {
        const size_t length = std::ranges::find_if(text, is_separator) - text.begin();
        if (length != 0) {
            const size_t word = std::hash<std::string_view>()(text.substr(0, length));
            hashes.push_back(word);
            if (previous != 0) hashes.push_back(previous * kPairFactor + word);
            previous = word;
        }
        text.remove_prefix(std::min(length + 1, text.size()));
    }
    return hashes;
}

// Poppler divides a spaced-out heading or a steep watermark into its letters. Returns each such run as one word.
std::string joined_letters(std::string_view drawn) {
    constexpr size_t kSpacedLettersMin = 4;
    const auto is_letter = [](std::string_view word) {
        const auto first = static_cast<unsigned char>(word[0]);
        const bool has_two_bytes = first >= 0xC3 && first < 0xE0;  // As in the alphabets of Europe.
        return word.size() == 1 ? std::isalpha(first) != 0 : word.size() == 2 && has_two_bytes;
    };
    std::string joined;
    std::string run;
    size_t letters = 0;
    const auto end_run = [&] {
        if (letters >= kSpacedLettersMin) str_append(&joined, run, "\n");
        run.clear();
        letters = 0;
    };
    // A run is a part of one line, or has a line for each letter.
    for (bool was_alone = false; !drawn.empty();) {
        std::string_view line = search::take_line(&drawn);
        const bool is_alone = !line.empty() && is_letter(line);
        if (!is_alone || !was_alone) end_run();
        was_alone = is_alone;
        while (!line.empty()) {
            const std::string_view word = line.substr(0, line.find(' '));
            line.remove_prefix(std::min(word.size() + 1, line.size()));
            if (word.empty() || !is_letter(word)) {
                end_run();
                continue;
            }
            run += word;
            ++letters;
        }
    }
    end_run();
    return joined;
}

std::string combine_pages(std::string_view read, std::string_view drawn) {
    const std::string page = with_hyphens_restored(read, drawn);
    const std::vector<size_t> hashes = words_and_pairs(page);
    const std::unordered_set<size_t> known(hashes.begin(), hashes.end());
    std::string added;
    for (std::string_view rest = drawn; !rest.empty();) {
        std::string line(search::take_line(&rest));
        while (line.ends_with('-') && !rest.empty()) str_append(&line, "\n", search::take_line(&rest));
        if (!std::ranges::all_of(words_and_pairs(line), [&known](size_t hash) { return known.contains(hash); }))
            str_append(&added, line, "\n");
    }
    // A page with so many differences is probably tilted. Its phrases then also span the lines that do not differ.
    return 3 * added.size() > drawn.size() ? str_cat(drawn, "\n", page) : page + added;
}

}  // namespace

std::string combine_pdf_texts(std::string_view read, std::string_view drawn) {
    std::string text;
    while (!read.empty()) {
        const std::string_view page = take_page(&read);
        const std::string_view drawn_page = take_page(&drawn);
        const std::string joined = joined_letters(drawn_page);
        str_append(&text, combine_pages(page, drawn_page), joined.empty() ? "" : "\n", joined, "\f");
    }
    return text;
}

}  // namespace sandstore
