// Word boundaries as Unicode defines them (UAX #29).
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

namespace sandstore::search {

// The values of the property Word_Break. The last five refine it with what the standard tokenizer needs.
enum class WordClass : uint8_t {
    kOther,
    kCR,
    kLF,
    kNewline,
    kExtend,
    kZWJ,
    kRegionalIndicator,
    kFormat,
    kKatakana,
    kHebrewLetter,
    kALetter,
    kSingleQuote,
    kDoubleQuote,
    kMidNumLet,
    kMidLetter,
    kMidNum,
    kNumeric,
    kExtendNumLet,
    kWSegSpace,
    kHangul,                // Of kALetter.
    kHan,                   // Of kOther.
    kHiragana,              // Of kOther.
    kSA,                    // Of kOther: scripts of Southeast Asia, which have no spaces between words.
    kExtendedPictographic,  // Independent of the others.
};

struct WordClassRange {
    char32_t first;
    char32_t last;
    WordClass word_class;
};

// Generated from data/word_classes.txt. The refinements come last.
std::span<const WordClassRange> word_class_ranges();

constexpr uint32_t word_bit(WordClass word_class) {
    return 1U << static_cast<unsigned>(word_class);
}
uint32_t word_bits_of(char32_t character);  // The word_bit() of its class, and that of kExtendedPictographic.

struct WordSegment {
    size_t end = 0;
    uint32_t classes = 0;  // The word_bits_of() its characters, without the marks and format characters after them.
};

// The text from `start`, which is a boundary before the end of `text`, to the next boundary.
WordSegment next_word_segment(std::string_view text, size_t start);

}  // namespace sandstore::search
