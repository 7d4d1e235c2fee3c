// Folds Latin letters, digits and punctuation to ASCII: by Unicode's compatibility decomposition where there is one,
// and otherwise by a table.
#include <utf8proc.h>

#include <map>

#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

struct Folding {
    std::string_view ascii;
    std::string_view characters;
};

constexpr Folding kFoldings[] = {
    {"AE", "Æ"}, {"ae", "æ"}, {"D", "ÐĐ"}, {"d", "ðđ"}, {"O", "Ø"},  {"o", "ø"},  {"TH", "Þ"}, {"th", "þ"},
    {"ss", "ß"}, {"L", "Ł"},  {"l", "ł"},  {"i", "ı"},  {"OE", "Œ"}, {"oe", "œ"}, {"'", "‘’"}, {"\"", "“”"},
};

// The blocks in which a decomposition counts. Elsewhere it would change symbols such as the trade mark sign.
constexpr std::pair<char32_t, char32_t> kFoldedBlocks[] = {
    {0xC0, 0x24F}, {0x1E00, 0x1EFF}, {0x2460, 0x24FF}, {0xFB00, 0xFB06}, {0xFF01, 0xFF5E},
};

std::map<char32_t, std::string> make_foldings() {
    std::map<char32_t, std::string> foldings;
    for (const Folding& folding : kFoldings) {
        for (size_t at = 0; at < folding.characters.size();) {
            foldings.emplace(next_character(folding.characters, &at), folding.ascii);
        }
    }
    constexpr auto kOptions = static_cast<utf8proc_option_t>(UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT | UTF8PROC_STRIPMARK);
    for (const auto& [first, last] : kFoldedBlocks) {
        for (char32_t character = first; character <= last; ++character) {
            int32_t parts[8];
            const auto count = utf8proc_decompose_char(static_cast<int32_t>(character), parts, 8, kOptions, nullptr);
            std::string folded;
            for (int at = 0; at < count && at < 8; ++at) {
                const auto found = foldings.find(static_cast<char32_t>(parts[at]));
                if (found != foldings.end()) {
                    folded += found->second;
                } else {
                    append_character(&folded, static_cast<char32_t>(parts[at]));
                }
            }
            if (!folded.empty() && is_all_ascii(folded)) foldings.emplace(character, folded);
        }
    }
    return foldings;
}

}  // namespace

void append_ascii_folded(std::string_view text, std::string* out) {
    static const std::map<char32_t, std::string> foldings = make_foldings();
    for (size_t at = 0; at < text.size();) {
        const char32_t character = next_character(text, &at);
        const auto found = character < 0x80 ? foldings.end() : foldings.find(character);
        if (found != foldings.end()) {
            *out += found->second;
        } else {
            append_character(out, character);
        }
    }
}

}  // namespace sandstore::search
