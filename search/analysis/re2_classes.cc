#include "search/analysis/re2_classes.h"

#include <algorithm>

#include "runtime/text.h"
#include "search/analysis/character_set.h"
#include "search/analysis/regex_program.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

void append_re2_character(char32_t character, std::string* out) {
    if (character >= 0x80 && (character < 0xD800 || character > 0xDFFF)) {
        append_character(out, character);
    } else {
        *out += str_format("\\x{%X}", static_cast<unsigned>(character));
    }
}

std::string re2_ranges(const CharacterSet& set) {
    std::string out;
    for (const auto& [first, last] : set.ranges()) {
        append_re2_character(first, &out);
        out += '-';
        append_re2_character(last, &out);
    }
    return out;
}

CharacterSet named_set(std::string_view name) {
    return java_character_class(str_cat("Is", name), false, false).value_or(CharacterSet());
}

// `escape` is \pL, \p{Name} or \p{^Name}, or one of these with \P.
std::string pinned_class(std::string_view escape, bool is_in_class) {
    std::string_view name = escape.ends_with('}') ? escape.substr(3, escape.size() - 4) : escape.substr(2);
    const bool is_negated = (escape[1] == 'P') != name.starts_with('^');
    if (name.starts_with('^')) name.remove_prefix(1);
    if (name == "Any") return std::string(escape);
    const CharacterSet unassigned = named_set("Cn");  // RE2's class C lacks these, unlike Java's.
    const CharacterSet set = named_set(name) & ~unassigned;
    if (set.ranges().empty()) fail(400, kPatternSyntaxError, "invalid character class range: ", escape);
    if (!is_in_class) return str_cat(is_negated ? "[^" : "[", re2_ranges(set), "]");
    // RE2 folds the case of a class before it negates it, which a list of ranges cannot express.
    return is_negated ? str_cat(escape, re2_ranges(unassigned)) : re2_ranges(set);
}

size_t length_through(std::string_view text, std::string_view end) {
    return std::min(text.find(end, 2), text.size()) + end.size();
}

}  // namespace

std::string pin_unicode_classes(std::string_view pattern) {
    std::string out;
    bool is_in_class = false;
    for (size_t at = 0, length = 0; at < pattern.size(); at += length) {
        const std::string_view rest = pattern.substr(at);
        length = 1;
        if (rest.starts_with("\\p") || rest.starts_with("\\P")) {
            length = rest.substr(2).starts_with('{') ? length_through(rest, "}") : 3;
            out += pinned_class(rest.substr(0, length), is_in_class);
            continue;
        }
        if (rest[0] == '\\') {
            length = rest.starts_with("\\Q") ? length_through(rest, "\\E") : 2;
        } else if (is_in_class && rest.starts_with("[:") && rest.find(":]", 2) != std::string_view::npos) {
            length = length_through(rest, ":]");
        } else if (is_in_class) {
            is_in_class = rest[0] != ']';
        } else if (rest[0] == '[') {
            is_in_class = true;
            if (rest.starts_with("[^")) ++length;
            if (rest.substr(length).starts_with(']')) ++length;  // As the first member it is literal.
        }
        out += rest.substr(0, length);
    }
    return out;
}

}  // namespace sandstore::search
