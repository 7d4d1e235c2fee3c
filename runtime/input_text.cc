#include "runtime/input_text.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdint>
#include <system_error>

#include "runtime/text.h"
#include "runtime/text/utf8.h"

namespace sandstore {

namespace {

constexpr std::string_view kUtf16LittleMark = "\xff\xfe";
constexpr std::string_view kUtf16BigMark = "\xfe\xff";
constexpr std::array<std::string_view, 9> kBlanks = {" ",  "\t",       "\r",           "\n",          "\v",
                                                     "\f", "\xc2\xa0", "\xe2\x80\x8b", kByteOrderMark};
constexpr size_t kPemFileBytesMax = size_t{8} << 20;

// Returns nothing if `bytes` is not UTF-16 text. Nearly any random bytes are valid UTF-16, so at least half of the
// characters must be below `common_below`.
std::optional<std::string> decode_utf16(std::string_view bytes, bool big_endian, uint32_t common_below) {
    if (bytes.size() % 2 != 0) return std::nullopt;
    const auto unit_at = [&](size_t at) {
        const uint32_t first = static_cast<unsigned char>(bytes[at]);
        const uint32_t second = static_cast<unsigned char>(bytes[at + 1]);
        return big_endian ? first << 8 | second : second << 8 | first;
    };
    std::string text;
    size_t common = 0;
    for (size_t at = 0; at < bytes.size(); at += 2) {
        uint32_t code_point = unit_at(at);
        if (code_point >= 0xd800 && code_point < 0xe000) {
            at += 2;
            if (code_point >= 0xdc00 || at == bytes.size() || (unit_at(at) & 0xfc00) != 0xdc00) return std::nullopt;
            code_point = 0x10000 + ((code_point & 0x3ff) << 10 | (unit_at(at) & 0x3ff));
        }
        if (code_point == 0) return std::nullopt;
        common += code_point < common_below ? 1 : 0;
        append_utf8(code_point, &text);
    }
    if (4 * common < bytes.size()) return std::nullopt;
    return text;
}

std::string ascii_as_utf16(std::string_view text, bool big_endian) {
    std::string bytes(big_endian ? kUtf16BigMark : kUtf16LittleMark);
    for (const char c : text) bytes.append({big_endian ? '\0' : c, big_endian ? c : '\0'});
    return bytes;
}

// Whether `text` has the structure of UTF-8 and no control characters other than tabs and line ends. The chance that 32
// random bytes pass is below 1e-11.
bool is_key_text(std::string_view text) {
    int continuations = 0;
    for (const char c : text) {
        const auto byte = static_cast<unsigned char>(c);
        if (((byte & 0xc0) == 0x80) != (continuations > 0)) return false;
        if (continuations > 0) {
            --continuations;
        } else if (byte >= 0xc2 && byte <= 0xf4) {
            continuations = 1 + (byte >= 0xe0 ? 1 : 0) + (byte >= 0xf0 ? 1 : 0);
        } else if (byte >= 0x7f || (byte < ' ' && c != '\t' && c != '\r' && c != '\n')) {
            return false;
        }
    }
    return continuations == 0;
}

std::string significant_key_bytes(std::string_view bytes) {
    bytes = bytes.substr(0, kKeyFileBytesMax);
    return std::string(bytes.substr(0, bytes.find_last_not_of("\r\n") + 1));
}

std::string with_line_ends(std::string_view text, std::string_view line_end) {
    std::string result;
    for (const char c : text) {
        if (c == '\n') {
            result += line_end;
        } else if (c != '\r') {
            result += c;
        }
    }
    return result;
}

std::optional<std::string> read_descriptor(int descriptor, size_t bytes_max, std::string* error) {
    std::string bytes;
    std::array<char, 4096> block{};
    while (bytes.size() < bytes_max) {
        const ssize_t count = ::read(descriptor, block.data(), std::min(block.size(), bytes_max - bytes.size()));
        if (count == 0) break;
        if (count > 0) {
            bytes.append(block.data(), static_cast<size_t>(count));
        } else if (errno != EINTR) {
            *error = std::generic_category().message(errno);
            return std::nullopt;
        }
    }
    return bytes;
}

}  // namespace

std::string decode_text(std::string_view bytes) {
    constexpr uint32_t kAsciiEnd = 0x80;
    constexpr uint32_t kAlphabetsEnd = 0x800;
    if (bytes.starts_with(kByteOrderMark)) return std::string(bytes.substr(kByteOrderMark.size()));
    std::optional<std::string> text;
    if (bytes.starts_with(kUtf16LittleMark) || bytes.starts_with(kUtf16BigMark)) {
        text = decode_utf16(bytes.substr(2), bytes.starts_with(kUtf16BigMark), kAlphabetsEnd);
    } else if (bytes.size() >= 2 && (bytes[0] == '\0' || bytes[1] == '\0')) {
        text = decode_utf16(bytes, bytes[0] == '\0', kAsciiEnd);
    }
    return text ? std::move(*text) : std::string(bytes);
}

std::string_view trim_blanks(std::string_view text) {
    for (size_t before = 0; before != text.size();) {
        before = text.size();
        for (const std::string_view blank : kBlanks) {
            if (text.starts_with(blank)) text.remove_prefix(blank.size());
            if (text.ends_with(blank)) text.remove_suffix(blank.size());
        }
    }
    return text;
}

std::optional<std::string> read_input_bytes(const std::string& path, size_t bytes_max, std::string* error) {
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) {
        *error = std::generic_category().message(errno);
        return std::nullopt;
    }
    std::optional<std::string> bytes = read_descriptor(descriptor, bytes_max, error);
    ::close(descriptor);
    return bytes;
}

std::optional<std::string> read_text_file(const std::string& path, size_t bytes_max, std::string* error) {
    const size_t input_max = 2 * (bytes_max + 2);  // UTF-16 with a mark and one character too many.
    const std::optional<std::string> bytes =
        path == "-" ? read_descriptor(STDIN_FILENO, input_max, error) : read_input_bytes(path, input_max, error);
    if (!bytes) return std::nullopt;
    return decode_text(*bytes);
}

std::optional<std::string> read_pem_file(const std::string& path, std::string* error) {
    const std::optional<std::string> bytes = read_input_bytes(path, kPemFileBytesMax + 1, error);
    if (!bytes) return std::nullopt;
    if (bytes->size() > kPemFileBytesMax) {
        *error = str_cat("the file is larger than ", kPemFileBytesMax, " bytes");
        return std::nullopt;
    }
    // Concatenated files have byte-order marks in the middle, where OpenSSL would skip the block without an error.
    const std::string decoded = decode_text(*bytes);
    std::string text;
    for (std::string_view rest = decoded; !rest.empty();) {
        const std::string_view line = rest.substr(0, rest.find('\n'));
        str_append(&text, trim_blanks(line), "\n");
        rest.remove_prefix(std::min(rest.size(), line.size() + 1));
    }
    return text;
}

KeyText parse_key_text(std::string_view bytes) {
    const std::string text = decode_text(bytes);
    const std::string legacy = significant_key_bytes(bytes);
    if (!is_key_text(text)) return {legacy, legacy};
    return {significant_key_bytes(with_line_ends(trim_blanks(text), "\n")), legacy};
}

std::vector<std::string> KeyText::legacy_forms() const {
    std::vector<std::string> forms = {legacy};
    if (!is_key_text(key)) return forms;
    const std::string windows = with_line_ends(key, "\r\n");
    for (const std::string& saved :
         {str_cat(kByteOrderMark, key), str_cat(kByteOrderMark, windows), windows, str_cat(key, " "), str_cat(" ", key),
          ascii_as_utf16(windows + "\r\n", false), ascii_as_utf16(key + "\n", false), ascii_as_utf16(windows, false)}) {
        std::string form = significant_key_bytes(saved);
        if (form != key && std::ranges::find(forms, form) == forms.end()) forms.push_back(std::move(form));
    }
    return forms;
}

}  // namespace sandstore
