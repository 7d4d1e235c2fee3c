// The standard tokenizer: the segments between Unicode's word boundaries that have letters, digits or emoji.
#include <array>
#include <optional>

#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/analysis/word_break.h"

namespace sandstore::search {
namespace {

// What the fast path needs to know of a byte.
enum AsciiRole : uint8_t {
    kAsciiSeparator = 0,
    kAsciiLetter = 1,
    kAsciiDigit = 2,
    kAsciiMiddle = 4,  // Part of a word only between two letters or two digits.
    kNeedsFullRules = 8,
};

constexpr std::array<uint8_t, 256> kAsciiRoles = [] {
    std::array<uint8_t, 256> roles{};
    for (size_t byte = 0x80; byte < roles.size(); ++byte) roles[byte] = kNeedsFullRules;
    for (size_t at = 0; at < 26; ++at) roles['a' + at] = roles['A' + at] = kAsciiLetter;
    for (size_t at = 0; at < 10; ++at) roles['0' + at] = kAsciiDigit;
    for (const char byte : std::string_view(".,:;'")) roles[static_cast<uint8_t>(byte)] = kAsciiMiddle;
    for (const char byte : std::string_view("_#*")) roles[static_cast<uint8_t>(byte)] = kNeedsFullRules;
    return roles;
}();

std::optional<TokenType> type_of_segment(std::string_view segment, uint32_t classes) {
    using enum WordClass;
    constexpr uint32_t kLetters =
        word_bit(kALetter) | word_bit(kHebrewLetter) | word_bit(kHangul) | word_bit(kKatakana);
    size_t first_end = 0;
    const char32_t first = next_character(segment, &first_end);
    const bool is_keycap = (first == '#' || first == '*' || (first >= '0' && first <= '9')) &&
                           (segment.substr(1) == "\u20E3" || segment.substr(1) == "\uFE0F\u20E3");
    const bool is_skin_tone = first >= 0x1F3FB && first <= 0x1F3FF;
    const bool is_one_pictograph = (classes & word_bit(kExtendedPictographic)) && first_end == segment.size();
    if (is_keycap || is_skin_tone || is_one_pictograph) return TokenType::kEmoji;
    if (classes == word_bit(kHangul)) return TokenType::kHangul;
    if (classes == word_bit(kKatakana)) return TokenType::kKatakana;
    if (classes & kLetters) return TokenType::kAlphanumeric;
    if (classes & word_bit(kNumeric)) return TokenType::kNumber;
    if (classes & word_bit(kHan)) return TokenType::kIdeographic;
    if (classes & word_bit(kHiragana)) return TokenType::kHiragana;
    if (classes & word_bit(kSA)) return TokenType::kSoutheastAsian;
    if (word_bits_of(first) & word_bit(kExtendedPictographic)) return TokenType::kEmoji;
    if (classes == word_bit(kRegionalIndicator) && first_end < segment.size() &&
        word_bits_of(next_character(segment, &first_end)) == classes) {
        return TokenType::kEmoji;  // A flag.
    }
    return std::nullopt;
}

// Scripts that need a dictionary to find their words stay in one piece.
WordSegment scan_word(std::string_view text) {
    WordSegment segment = next_word_segment(text, 0);
    while (segment.classes == word_bit(WordClass::kSA) && segment.end < text.size()) {
        const WordSegment next = next_word_segment(text, segment.end);
        if (next.classes != segment.classes) break;
        segment.end = next.end;
    }
    return segment;
}

class StandardTokenizer : public Tokenizer {
 public:
    explicit StandardTokenizer(size_t length_max) : length_max_(length_max) {}

    void tokenize(std::string_view text, TokenList* out) const override {
        // The list's copy ends with a zero byte, which stops the scans without a check of the length.
        const auto* bytes = reinterpret_cast<const uint8_t*>(out->bytes.c_str());
        size_t slow_until = 0;  // Keeps a very long word from being scanned again for each of its pieces.
        for (size_t at = 0; at < text.size();) {
            uint8_t roles = kAsciiRoles[bytes[at]];
            if (roles == kAsciiSeparator || roles == kAsciiMiddle) {
                ++at;
                continue;
            }
            if (roles != kNeedsFullRules && at >= slow_until) {
                size_t end = at + 1;
                uint8_t next = kAsciiRoles[bytes[end]];
                for (; next & (kAsciiLetter | kAsciiDigit); next = kAsciiRoles[bytes[++end]]) roles |= next;
                const bool is_complete =
                    next == kAsciiSeparator || (next == kAsciiMiddle && kAsciiRoles[bytes[end + 1]] == kAsciiSeparator);
                if (is_complete && end - at <= length_max_) {
                    add_text_token(out, at, end, roles == kAsciiDigit ? TokenType::kNumber : TokenType::kAlphanumeric);
                    at = end;
                    continue;
                }
                slow_until = end;
            }
            at = add_word_segment(text, at, length_max_, out);
        }
    }

 private:
    size_t length_max_;
};

}  // namespace

// A longer word is split as if the text ended after `length_max` UTF-16 units.
size_t add_word_segment(std::string_view text, size_t start, size_t length_max, TokenList* out) {
    const std::string_view window = text.substr(start, 4 * length_max);
    WordSegment segment = scan_word(window);
    const std::string_view allowed = utf16_prefix(window.substr(0, segment.end), length_max);
    if (allowed.size() < segment.end && !allowed.empty()) segment = scan_word(allowed);
    if (const auto type = type_of_segment(window.substr(0, segment.end), segment.classes)) {
        add_text_token(out, start, start + segment.end, *type);
    }
    return start + segment.end;
}

std::shared_ptr<Tokenizer> make_standard_tokenizer(size_t length_max) {
    return std::make_shared<StandardTokenizer>(length_max);
}

}  // namespace sandstore::search
