// The one reader for text that an operator supplies: keys, secrets, PEM files and JSON or XML documents. Editors and
// shells add byte-order marks, UTF-16, CRLF line ends and blanks, none of which is part of the content.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

// Converts UTF-16 to UTF-8 and removes a leading byte-order mark. Returns any other input unchanged.
std::string decode_text(std::string_view bytes);

// Removes leading and trailing white space, including no-break spaces, zero-width spaces and byte-order marks. The
// result points into `text`.
std::string_view trim_blanks(std::string_view text);

// Returns the first `bytes_max` bytes of a file or pipe. On failure returns nothing and sets `*error` to the errno
// text.
std::optional<std::string> read_input_bytes(const std::string& path, size_t bytes_max, std::string* error);

// Reads a document and decodes it; "-" is standard input. A document that is longer than `bytes_max` is cut, but to
// more than `bytes_max` bytes, so that the caller can tell. Fails like read_input_bytes().
std::optional<std::string> read_text_file(const std::string& path, size_t bytes_max, std::string* error);

// Reads a PEM file, decodes it and trims every line. Fails like read_input_bytes(), and if the file exceeds 8 MiB.
std::optional<std::string> read_pem_file(const std::string& path, std::string* error);

// Only this much of a key file is significant.
inline constexpr size_t kKeyFileBytesMax = 4096;
// Enough input for a key of that size in UTF-16.
inline constexpr size_t kKeyInputBytesMax = 4 * kKeyFileBytesMax;

// A key or secret, from a file, a command or a flag.
struct KeyText {
    // A text key is decoded and trimmed, and has LF line ends. A binary key equals `legacy`.
    std::string key = {};
    // The key as releases up to feature level 9 read it: the raw bytes without trailing CR and LF. Data that they
    // encrypted or signed needs this form.
    std::string legacy = {};

    // Returns `legacy`, followed by the forms that those releases derived from the same key as common editors save it.
    // The latter open old data after the key file has been replaced by a clean one.
    std::vector<std::string> legacy_forms() const;
};

// Interprets the content of a key file.
KeyText parse_key_text(std::string_view bytes);

}  // namespace sandstore
