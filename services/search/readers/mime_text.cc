#include "services/search/readers/mime_text.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>

#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "runtime/text/percent.h"
#include "runtime/text/utf8.h"
#include "services/search/indexer/charsets.h"
#include "services/search/indexer/plain_text.h"

namespace sandstore::search {
namespace {

// Removes "name=value" from the start of `rest`, up to the next semicolon outside quotes, and returns the value.
std::string take_parameter(std::string_view* rest, std::string* name) {
    std::string value;
    bool is_quoted = false;
    std::string* out = name;
    while (!rest->empty()) {
        const char letter = rest->front();
        rest->remove_prefix(1);
        if (letter == ';' && !is_quoted) break;
        if (letter == '"') {
            is_quoted = !is_quoted;
        } else if (letter == '\\' && rest->starts_with('"')) {
            *out += '"';
            rest->remove_prefix(1);
        } else if (letter == '=' && out == name) {
            out = &value;
        } else if (is_quoted || (letter != ' ' && letter != '\t')) {
            *out += letter;
        }
    }
    return value;
}

}  // namespace

std::string_view take_line(std::string_view* text) {
    std::string_view line = text->substr(0, text->find('\n'));
    text->remove_prefix(std::min(line.size() + 1, text->size()));
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

std::string ascii_lowered(std::string_view text) {
    std::string lower(text);
    for (char& letter : lower) letter = static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
    return lower;
}

std::string decode_quoted_printable(std::string_view text) {
    std::string bytes;
    for (size_t at = text.find('='); at != text.npos; at = text.find('=')) {
        bytes += text.substr(0, at);
        text.remove_prefix(at + 1);
        const size_t end = text.find_first_not_of(" \t\r");
        const std::optional<std::string> byte = from_hex(ascii_lowered(text.substr(0, 2)));
        if (end == text.npos || text[end] == '\n') {
            take_line(&text);
        } else if (byte) {
            bytes += *byte;
            text.remove_prefix(2);
        } else {
            bytes += '=';
        }
    }
    return bytes.append(text);
}

// Some programs pad each line. A line that is not Base64, such as a mailing list's footer, ends the data.
std::string decode_mime_base64(std::string_view text) {
    std::string bytes;
    bytes.reserve(text.size() / 4 * 3);
    std::string digits;
    while (!text.empty()) {
        const std::string_view line = take_line(&text);
        const size_t start = std::min(line.find_first_not_of(" \t"), line.size());
        digits += line.substr(start, line.find_last_not_of(" \t") + 1 - start);
        const size_t whole = digits.ends_with('=') ? digits.size() : digits.size() / 4 * 4;
        const std::optional<std::string> piece = base64_decode_lenient(std::string_view(digits).substr(0, whole));
        if (!piece) return bytes;
        bytes += *piece;
        digits.erase(0, whole);
    }
    return bytes.append(base64_decode_lenient(digits).value_or(""));
}

std::string decode_labelled(std::string_view charset, std::string_view bytes, Reading* reading) {
    const std::string name = declared_charset(str_cat("charset=", charset), "");
    std::optional<DecodedText> decoded = decode_charset(name, bytes, false);
    if (!decoded)
        decoded = {to_utf8(bytes), name == "cp1252" || is_utf8(bytes) || (name.empty() && looks_western(bytes))};
    if (!decoded->is_exact || name == "utf7") reading->has_skipped = true;
    return std::move(decoded->text);
}

// Adjacent encoded words are decoded together, because some programs split a character between them.
std::string decode_header(std::string_view value, Reading* reading) {
    std::string text;
    std::string charset;
    std::string bytes;
    const auto flush = [&] { text += decode_labelled(charset, std::exchange(bytes, {}), reading); };
    for (size_t start = value.find("=?"); start != value.npos; start = value.find("=?")) {
        const size_t mark = value.find('?', start + 2);
        const size_t end = mark == value.npos ? mark : value.find("?=", mark + 3);
        if (end == value.npos) break;
        const std::string_view before = value.substr(0, start);
        const std::string_view label = value.substr(start + 2, mark - start - 2);
        const bool is_adjacent = !bytes.empty() && before.find_first_not_of(" \t") == before.npos;
        if (!is_adjacent || label != charset) flush();
        if (!is_adjacent) text += decode_labelled("", before, reading);
        charset = label;
        std::string word(value.substr(mark + 3, end - mark - 3));
        std::ranges::replace(word, '_', ' ');
        bytes +=
            value[mark + 1] == 'B' || value[mark + 1] == 'b' ? decode_mime_base64(word) : decode_quoted_printable(word);
        value.remove_prefix(end + 2);
    }
    flush();
    return text + decode_labelled("", value, reading);
}

// RFC 2231 splits a value into name*0, name*1 and so on. A final star marks percent encoding, which starts with
// "charset'language'".
std::string header_parameter(std::string_view header, std::string_view name, Reading* reading) {
    std::string plain;
    std::string extended;
    std::string charset;
    while (!header.empty()) {
        std::string key;
        std::string value = take_parameter(&header, &key);
        key = ascii_lowered(key);
        if (key == name) plain = value;
        if (!key.starts_with(str_cat(name, "*"))) continue;
        const size_t language_end = value.find('\'', value.find('\'') + 1);
        if (key.ends_with('*') && extended.empty() && language_end != value.npos) {
            charset = value.substr(0, value.find('\''));
            value.erase(0, language_end + 1);
        }
        extended += key.ends_with('*') ? percent_decode(value, false).value_or(value) : value;
    }
    return extended.empty() ? plain : decode_labelled(charset, extended, reading);
}

}  // namespace sandstore::search
