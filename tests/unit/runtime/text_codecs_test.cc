#include <gtest/gtest.h>

#include "runtime/text/base64.h"
#include "runtime/text/edit_distance.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/text/percent.h"
#include "runtime/text/utf8.h"

namespace sandstore {
namespace {

TEST(TextCodecs, base64_variants_differ_in_alphabet_and_padding) {
    EXPECT_EQ(base64_encode("\xfb\xff"), "+/8=");
    EXPECT_EQ(base64url_encode("\xfb\xff"), "-_8");
    EXPECT_EQ(base64url_decode("-_8"), "\xfb\xff");
    for (const char* text : {"+/8", "+/8=", "+/8===", "+/9"}) EXPECT_EQ(base64_decode_lenient(text), "\xfb\xff");
    for (const char* text : {"+/8", "+/8=====", "+/9=", "-_8="}) EXPECT_FALSE(base64_decode(text)) << text;
    EXPECT_FALSE(base64_decode_lenient("-_8"));
    for (const char* text : {"-_8=", "-_9", "+/8", "AAAAA"}) EXPECT_FALSE(base64url_decode(text)) << text;
}

TEST(TextCodecs, percent_encoding_keeps_every_byte) {
    std::string bytes;
    for (int i = 0; i < 256; ++i) bytes.push_back(static_cast<char>(i));
    EXPECT_EQ(percent_decode(percent_encode(bytes, "-"), true), bytes);
    EXPECT_EQ(percent_encode("a/b c~\xe9", "/"), "a/b%20c%7E%E9");
    EXPECT_EQ(percent_decode("a+b%2b%2525", true), "a b+%25");
    EXPECT_EQ(percent_decode("a+b", false), "a+b");
}

TEST(TextCodecs, a_malformed_escape_is_reported_with_its_offset) {
    for (const char* text : {"%41%", "%41%4", "%41%4g", "%41%-1", "%41%+1", "%41% 1"}) {
        size_t offset = 0;
        EXPECT_FALSE(percent_decode(text, true, &offset)) << text;
        EXPECT_EQ(offset, 3U) << text;
    }
}

TEST(TextCodecs, utf8_is_encoded_in_its_shortest_form_and_no_other_is_valid) {
    std::string text;
    for (const char32_t character : {0x7F, 0x80, 0x7FF, 0x800, 0x10000, 0x10FFFF, 0xD800, 0x110000}) {
        append_utf8(character, &text);
    }
    EXPECT_EQ(text, "\x7f\u0080\u07ff\u0800\U00010000\U0010ffff\ufffd\ufffd");
    EXPECT_TRUE(is_utf8(text));
    for (const char* bad : {"\x80", "\xc0\xaf", "\xe0\x9f\xbf", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xe2\x82"}) {
        EXPECT_EQ(valid_utf8_prefix(text + bad), text.size());
    }
}

TEST(TextCodecs, only_bytes_outside_valid_utf8_are_escaped) {
    EXPECT_EQ(escape_invalid_utf8(""), "");
    EXPECT_EQ(escape_invalid_utf8("caf\u00e9\n"), "caf\u00e9\n");
    EXPECT_EQ(escape_invalid_utf8("\xff\u00e9 \xe2\x82"), "\\xff\u00e9 \\xe2\\x82");
}

TEST(TextCodecs, a_swap_of_neighbours_is_one_edit) {
    EXPECT_EQ(edit_distance("pretty", "pertty"), 1U);
    EXPECT_EQ(edit_distance("kitten", "sitting"), 3U);
    EXPECT_EQ(edit_distance("", "abc"), 3U);
}

}  // namespace
}  // namespace sandstore
