#include "search/analysis/word_break.h"

#include <vector>

#include "search/analysis/unicode.h"

namespace sandstore::search {
namespace {

constexpr uint32_t kLetterBits =
    word_bit(WordClass::kALetter) | word_bit(WordClass::kHangul) | word_bit(WordClass::kHebrewLetter);
constexpr uint32_t kHebrewBit = word_bit(WordClass::kHebrewLetter);
constexpr uint32_t kNumericBit = word_bit(WordClass::kNumeric);
constexpr uint32_t kConnectorBit = word_bit(WordClass::kExtendNumLet);
constexpr uint32_t kKatakanaBit = word_bit(WordClass::kKatakana);
constexpr uint32_t kPictographBit = word_bit(WordClass::kExtendedPictographic);
constexpr uint32_t kLineEndBits = word_bit(WordClass::kCR) | word_bit(WordClass::kLF) | word_bit(WordClass::kNewline);
constexpr uint32_t kAttachedBits =
    word_bit(WordClass::kExtend) | word_bit(WordClass::kFormat) | word_bit(WordClass::kZWJ);
constexpr uint32_t kInWordOrNumberBits = word_bit(WordClass::kMidNumLet) | word_bit(WordClass::kSingleQuote);

class WordClassTable {
 public:
    WordClassTable() : entries_(kTableEnd) {
        for (const WordClassRange& range : word_class_ranges()) {
            if (range.first >= kTableEnd) high_ranges_.push_back(range);
            for (char32_t at = range.first; at <= range.last && at < kTableEnd; ++at) set(at, range.word_class);
        }
    }

    uint32_t bits(char32_t character) const {
        if (character < kTableEnd) {
            const uint8_t entry = entries_[character];
            return (1U << (entry & ~kPictograph)) | ((entry & kPictograph) ? kPictographBit : 0);
        }
        for (const WordClassRange& range : high_ranges_) {
            if (character >= range.first && character <= range.last) return word_bit(range.word_class);
        }
        return word_bit(WordClass::kOther);
    }

 private:
    static constexpr char32_t kTableEnd = 0x40000;
    static constexpr uint8_t kPictograph = 0x80;

    void set(char32_t character, WordClass word_class) {
        const WordClass refined = word_class == WordClass::kHangul ? WordClass::kALetter : WordClass::kOther;
        uint8_t& entry = entries_[character];
        if (word_class == WordClass::kExtendedPictographic) {
            entry |= kPictograph;
        } else if (entry == static_cast<uint8_t>(refined)) {
            entry = static_cast<uint8_t>(word_class);
        }
    }

    std::vector<uint8_t> entries_;
    std::vector<WordClassRange> high_ranges_;  // A few, in the plane of tags and variation selectors.
};

// Rules WB5, WB7a, WB8 to WB10, and WB13 to WB13b.
bool are_joined(uint32_t left, uint32_t right) {
    constexpr uint32_t kAlphanumeric = kLetterBits | kNumericBit | kConnectorBit;
    constexpr uint32_t kKatakana = kKatakanaBit | kConnectorBit;
    return ((left & kAlphanumeric) && (right & kAlphanumeric)) || ((left & kKatakana) && (right & kKatakana)) ||
           ((left & kHebrewBit) && (right & word_bit(WordClass::kSingleQuote)));
}

// Rules WB6, WB7, WB7b, WB7c, WB11 and WB12: the classes that must follow `middle` for it to join them to `left`.
uint32_t classes_after_middle(uint32_t left, uint32_t middle) {
    if ((left & kLetterBits) && (middle & (kInWordOrNumberBits | word_bit(WordClass::kMidLetter)))) return kLetterBits;
    if ((left & kNumericBit) && (middle & (kInWordOrNumberBits | word_bit(WordClass::kMidNum)))) return kNumericBit;
    return (left & kHebrewBit) && (middle & word_bit(WordClass::kDoubleQuote)) ? kHebrewBit : 0;
}

}  // namespace

uint32_t word_bits_of(char32_t character) {
    static const WordClassTable table;
    return table.bits(character);
}

WordSegment next_word_segment(std::string_view text, size_t start) {
    size_t end = start;
    uint32_t left = word_bits_of(next_character(text, &end));  // The last character that WB4 does not hide.
    uint32_t classes = left;
    if (left & kLineEndBits) {
        const bool is_pair = text[start] == '\r' && end < text.size() && text[end] == '\n';
        return {end + is_pair, classes};
    }
    uint32_t adjacent = left;
    bool awaits_flag_half = left & word_bit(WordClass::kRegionalIndicator);
    while (end < text.size()) {
        size_t next = end;
        uint32_t right = word_bits_of(next_character(text, &next));
        if (right & kAttachedBits) {
            adjacent = right;
            end = next;
            continue;
        }
        bool is_joined = false;
        if (const uint32_t wanted = classes_after_middle(left, right)) {
            size_t after = next;
            uint32_t following = kAttachedBits;
            while ((following & kAttachedBits) && after < text.size()) {
                following = word_bits_of(next_character(text, &after));
            }
            if (following & wanted) {
                is_joined = true;
                classes |= right;
                right = following;
                next = after;
            }
        }
        is_joined = is_joined || are_joined(left, right) ||
                    ((adjacent & word_bit(WordClass::kZWJ)) && (right & kPictographBit)) ||   // WB3c
                    (adjacent & right & word_bit(WordClass::kWSegSpace)) ||                   // WB3d
                    (awaits_flag_half && (right & word_bit(WordClass::kRegionalIndicator)));  // WB15, WB16
        if (!is_joined) break;
        awaits_flag_half = false;
        classes |= right;
        left = adjacent = right;
        end = next;
    }
    return {end, classes};
}

}  // namespace sandstore::search
