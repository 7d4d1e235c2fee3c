#include "search/analysis/unicode_data.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <memory>

#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

uint8_t search_category(char32_t character) {
    const auto first_of = [](CategoryRun run) -> char32_t { return run.first; };
    return std::prev(std::ranges::upper_bound(category_runs(), character, {}, first_of))->category;
}

// Unicode's stability policy keeps the case pairs and the normal forms of assigned characters. So a later utf8proc
// differs only where a character is involved that version 15.0 lacks.
bool is_assigned(char32_t character) {
    return category_of(character) != UTF8PROC_CATEGORY_CN;
}

char32_t mapped_if_assigned(char32_t character, int32_t mapping) {
    const auto mapped = static_cast<char32_t>(mapping);
    return mapped != character && is_assigned(character) && is_assigned(mapped) ? mapped : character;
}

bool append_composed_by_library(std::string_view text, std::string* out) {
    if (text.empty()) return true;
    utf8proc_uint8_t* result = nullptr;
    const utf8proc_ssize_t size =
        utf8proc_map(reinterpret_cast<const utf8proc_uint8_t*>(text.data()), static_cast<utf8proc_ssize_t>(text.size()),
                     &result, static_cast<utf8proc_option_t>(UTF8PROC_STABLE | UTF8PROC_COMPOSE));
    const std::unique_ptr<utf8proc_uint8_t, void (*)(void*)> owner(result, std::free);
    if (size >= 0) out->append(result, result + size);
    return size >= 0;
}

}  // namespace

utf8proc_category_t category_of(char32_t character) {
    static const auto kBasicPlane = [] {
        std::array<uint8_t, 0x10000> table{};
        for (char32_t at = 0; at < table.size(); ++at) table[at] = search_category(at);
        return table;
    }();
    return static_cast<utf8proc_category_t>(character < kBasicPlane.size() ? kBasicPlane[character]
                                                                           : search_category(character));
}

std::string_view category_name(utf8proc_category_t category) {
    constexpr std::string_view kNames = "CnLuLlLtLmLoMnMcMeNdNlNoPcPdPsPePiPfPoSmScSkSoZsZlZpCcCfCsCo";
    return kNames.substr(2 * static_cast<size_t>(category), 2);
}

char32_t simple_lower_case(char32_t character) {
    return mapped_if_assigned(character, utf8proc_tolower(static_cast<int32_t>(character)));
}

char32_t simple_upper_case(char32_t character) {
    if (character == U'ß') return character;  // Unlike Unicode's simple case mapping, utf8proc changes it.
    return mapped_if_assigned(character, utf8proc_toupper(static_cast<int32_t>(character)));
}

bool append_composed(std::string_view text, std::string* out) {
    size_t start = 0;
    for (size_t at = 0; at < text.size();) {
        const size_t end = at;
        if (is_assigned(next_character(text, &at))) continue;
        if (!append_composed_by_library(text.substr(start, end - start), out)) return false;
        *out += text.substr(end, at - end);
        start = at;
    }
    return append_composed_by_library(text.substr(start), out);
}

}  // namespace sandstore::search
