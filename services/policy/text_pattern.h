// A text of a policy that stands for many: with wildcards and variables.
//
//   *                  any characters, slashes and colons too, or none
//   ?                  one character
//   ${key}             the request's value of that key; ${key, 'text'}: this text when it has none
//   ${*}, ${?}, ${$}   these characters themselves
//
// What comes from a variable is plain text: a user called * is no wildcard. A variable without a value, or with
// several, stands for nothing at all: no text matches then.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "services/policy/request_context.h"

namespace sandstore {

class TextPattern {
 public:
    struct Rules {
        bool wildcards = true;  // Otherwise * and ? are characters like others,
        bool variables = true;  // and likewise ${...}.
        bool any_case = false;  // ASCII letters match those of the other case.
    };

    // Nothing, and in *error what is wrong with a variable.
    static std::optional<TextPattern> parse(std::string_view text, const Rules& rules, std::string* error);

    // At most one step for each byte of the text and each 64 bytes of the pattern. *steps grows by those taken.
    bool matches(std::string_view text, const RequestContext& context, size_t* steps = nullptr) const;

    // Returns false only if no text that starts with `prefix` can match.
    bool can_match_prefix(std::string_view prefix) const;
    // Returns a text with which every match starts: up to the first wildcard or variable without a value.
    std::string fixed_start(const RequestContext& context) const;
    // Returns true only if every text that starts with `prefix` matches.
    bool covers_prefix(std::string_view prefix) const;
    // Appends the keys, in lower case, of the variables that have no default.
    void add_required_keys(std::vector<std::string>* keys) const;

 private:
    struct Piece {
        enum Kind : uint8_t { kText, kOne, kMany, kVariable };
        Kind kind = kText;
        bool has_fallback = false;
        uint32_t key_bytes = 0;
        std::string text;  // Of a variable: its key, in lower case, and behind it what it is without a value.
    };

    // What a piece that is no wildcard stands for in this request; nothing when there is no value.
    static std::optional<std::string_view> plain_text(const Piece& piece, const RequestContext& context);

    void add_text(std::string_view text);
    // Reads the variable at the beginning of *text and takes it off.
    bool add_variable(std::string_view* text, std::string* error);
    bool search(std::string_view text, size_t first, size_t last, const RequestContext& context, size_t* steps) const;

    bool any_case_ = false;
    std::vector<Piece> pieces_;
};

// Where the ${...} at the beginning of the text ends, behind its brace; 0 when it does not. A default may hold braces.
size_t variable_length(std::string_view text);

}  // namespace sandstore
