// Splits a query in Lucene's classic syntax into lexemes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "search/base/error.h"

namespace sandstore::search::queries {

struct Lexeme {
    enum class Kind : uint8_t {
        kEnd,
        kAnd,
        kOr,
        kNot,  // Also "-" and "!".
        kPlus,
        kOpen,
        kClose,
        kColon,
        kBoost,  // "^2"; the text is the number.
        kTilde,  // "~1"; the text is what follows the tilde.
        kTerm,
        kBareSign,  // "+", "-" or "!" before a space, which is searched for as text.
        kPrefix,    // The text ends with its only "*".
        kWildcard,  // Also a single "*".
        kRegexp,
        kQuoted,
        kRangeOpen,  // "[" or "{", followed by two bounds and kRangeClose. A bound is a kTerm or a kQuoted.
        kRangeClose,
    };

    Kind kind = Kind::kEnd;
    std::string_view text;  // With its escapes, and without quotes or slashes.
    size_t offset = 0;
};

inline constexpr std::string_view kQuerySyntaxError = "query_syntax_error";  // An Error's type, never sent to a client.

template <typename... Pieces>
[[noreturn]] void syntax_error(const Pieces&... reason) {
    fail(400, kQuerySyntaxError, reason...);
}

// The result views `text`, and ends with kEnd. These throw syntax_error().
std::vector<Lexeme> split_query_string(std::string_view text);
std::string unescape_query_text(std::string_view text);

}  // namespace sandstore::search::queries
