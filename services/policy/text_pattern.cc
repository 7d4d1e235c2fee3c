#include "services/policy/text_pattern.h"

#include <algorithm>
#include <array>

#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr std::string_view kVariable = "${";

char lower(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

bool same(std::string_view a, std::string_view b, bool any_case) {
    if (!any_case) return a == b;
    return std::ranges::equal(a, b, [](char x, char y) { return lower(x) == lower(y); });
}

std::string_view trimmed(std::string_view text) {
    while (text.starts_with(' ')) text.remove_prefix(1);
    while (text.ends_with(' ')) text.remove_suffix(1);
    return text;
}

// Follows all ways to read a pattern at once, one bit for each (Baeza-Yates and Gonnet, 1992), so that none is ever
// tried again. Bit i: what was read so far matches the first i bytes of the pattern.
class ParallelSearch {
 public:
    ParallelSearch(size_t bytes_max, bool any_case)
        : any_case_(any_case), words_(bytes_max / 64 + 1), one_(words_), many_(words_), state_(words_), rows_(words_) {}

    void add_text(std::string_view text) {
        for (const char c : text) {
            uint16_t& row = row_of_[index(c)];
            if (row == 0) {
                row = static_cast<uint16_t>(rows_.size() / words_);
                rows_.resize(rows_.size() + words_);
            }
            rows_[row * words_ + size_ / 64] |= bit(size_);
            ++size_;
        }
    }
    void add_one() {
        one_[size_ / 64] |= bit(size_);
        ++size_;
    }
    void add_many() { many_[size_ / 64] |= bit(size_); }

    bool matches(std::string_view text, size_t* steps) {
        state_[0] = 1;
        size_t left = 0;  // Bytes that the character still has.
        for (const char c : text) {
            const auto byte = static_cast<unsigned char>(c);
            const bool continues = left > 0 && (byte & 0xc0) == 0x80;
            left = continues ? left - 1 : byte >= 0xf0 ? 3 : byte >= 0xe0 ? 2 : byte >= 0xc0 ? 1 : 0;
            read(&rows_[row_of_[index(c)] * words_], continues);
            *steps += words_;
        }
        return (state_[size_ / 64] & bit(size_)) != 0;
    }

 private:
    static uint64_t bit(size_t position) { return uint64_t{1} << position % 64; }
    size_t index(char c) const { return static_cast<unsigned char>(any_case_ ? lower(c) : c); }

    // `row`: where the pattern has this byte. One that continues a character belongs to the ? that has its first byte.
    void read(const uint64_t* row, bool continues) {
        uint64_t carry = 0;
        uint64_t one_before = 0;
        for (size_t i = 0; i < words_; ++i) {
            const uint64_t state = state_[i];
            const uint64_t moved = state & (continues ? row[i] : row[i] | one_[i]);
            const uint64_t behind_one = one_[i] << 1 | one_before;
            state_[i] = moved << 1 | carry | (state & (continues ? many_[i] | behind_one : many_[i]));
            carry = moved >> 63;
            one_before = one_[i] >> 63;
        }
    }

    const bool any_case_;
    const size_t words_;
    size_t size_ = 0;
    std::vector<uint64_t> one_;    // A ? is there.
    std::vector<uint64_t> many_;   // A * is before it.
    std::vector<uint64_t> state_;  // The ways that are left.
    std::vector<uint64_t> rows_;   // Where each byte of the pattern stands; the first: bytes that it does not have.
    std::array<uint16_t, 256> row_of_{};  // In rows_, by byte.
};

}  // namespace

size_t variable_length(std::string_view text) {
    bool is_quoted = false;
    for (size_t i = kVariable.size(); i < text.size(); ++i) {
        if (text[i] == '\'') is_quoted = !is_quoted;
        if (text[i] == '}' && !is_quoted) return i + 1;
    }
    return 0;
}

std::optional<TextPattern> TextPattern::parse(std::string_view text, const Rules& rules, std::string* error) {
    TextPattern pattern;
    pattern.any_case_ = rules.any_case;
    while (!text.empty()) {
        if (rules.variables && text.starts_with(kVariable)) {
            if (!pattern.add_variable(&text, error)) return std::nullopt;
            continue;
        }
        const char c = text[0];
        if (!rules.wildcards || (c != '*' && c != '?')) {
            pattern.add_text(text.substr(0, 1));
        } else if (c == '?') {
            pattern.pieces_.emplace_back().kind = Piece::kOne;
        } else if (pattern.pieces_.empty() || pattern.pieces_.back().kind != Piece::kMany) {
            pattern.pieces_.emplace_back().kind = Piece::kMany;
        }
        text.remove_prefix(1);
    }
    pattern.pieces_.shrink_to_fit();
    return pattern;
}

bool TextPattern::can_match_prefix(std::string_view prefix) const {
    if (pieces_.empty()) return prefix.empty();
    if (pieces_.front().kind != Piece::kText) return true;
    const std::string_view lead = pieces_.front().text;
    if (pieces_.size() == 1 && lead.size() < prefix.size()) return false;
    const size_t shared = std::min(lead.size(), prefix.size());
    return same(lead.substr(0, shared), prefix.substr(0, shared), any_case_);
}

std::string TextPattern::fixed_start(const RequestContext& context) const {
    std::string start;
    for (const Piece& piece : pieces_) {
        if (any_case_ || piece.kind == Piece::kOne || piece.kind == Piece::kMany) break;
        const std::optional<std::string_view> text = plain_text(piece, context);
        if (!text) break;
        start += *text;
    }
    return start;
}

bool TextPattern::covers_prefix(std::string_view prefix) const {
    return !pieces_.empty() && pieces_.back().kind == Piece::kMany &&
           std::ranges::count(pieces_, Piece::kVariable, &Piece::kind) == 0 && matches(prefix, {});
}

void TextPattern::add_required_keys(std::vector<std::string>* keys) const {
    for (const Piece& piece : pieces_) {
        if (piece.kind == Piece::kVariable && !piece.has_fallback) keys->push_back(piece.text);
    }
}

void TextPattern::add_text(std::string_view text) {
    if (pieces_.empty() || pieces_.back().kind != Piece::kText) pieces_.emplace_back();
    pieces_.back().text += text;
}

bool TextPattern::add_variable(std::string_view* text, std::string* error) {
    const size_t length = variable_length(*text);
    const std::string_view whole = text->substr(0, length);
    *error =
        str_cat("\"", length == 0 ? *text : whole, "\" is not a valid policy variable; examples: ${aws:username}, ",
                "${aws:username, 'nobody'}, ${*}, ${?} or ${$}");
    if (length == 0) return false;
    text->remove_prefix(length);
    const std::string_view inside = whole.substr(kVariable.size(), length - kVariable.size() - 1);
    if (inside == "*" || inside == "?" || inside == "$") {
        add_text(inside);
        return true;
    }
    const size_t comma = inside.find(',');
    std::string key = lower_case(trimmed(inside.substr(0, comma)));
    if (key.empty() || key.find_first_of("*?$' ") != std::string::npos) return false;
    std::string_view fallback;
    if (comma != std::string_view::npos) {
        const std::string_view quoted = trimmed(inside.substr(comma + 1));
        if (quoted.size() < 2 || !quoted.starts_with('\'') || !quoted.ends_with('\'')) return false;
        fallback = quoted.substr(1, quoted.size() - 2);
        if (fallback.find('\'') != std::string_view::npos) return false;
    }
    Piece& piece = pieces_.emplace_back();
    piece.kind = Piece::kVariable;
    piece.has_fallback = comma != std::string_view::npos;
    piece.key_bytes = static_cast<uint32_t>(key.size());
    piece.text = str_cat(key, fallback);
    return true;
}

std::optional<std::string_view> TextPattern::plain_text(const Piece& piece, const RequestContext& context) {
    const std::string_view text = piece.text;
    if (piece.kind != Piece::kVariable) return text;
    const RequestContext::Values* values = context.find(text.substr(0, piece.key_bytes));
    if (values != nullptr && values->size() == 1) return values->front();
    if (piece.has_fallback) return text.substr(piece.key_bytes);
    return std::nullopt;
}

bool TextPattern::matches(std::string_view text, const RequestContext& context, size_t* steps) const {
    size_t uncounted = 0;
    if (steps == nullptr) steps = &uncounted;
    const auto is_plain = [](const Piece& piece) {
        return piece.kind == Piece::kText || piece.kind == Piece::kVariable;
    };
    // Most patterns are plain but for a * at the end: what is plain at either end is compared at once.
    size_t first = 0;
    size_t last = pieces_.size();
    while (first < last && (is_plain(pieces_[first]) || is_plain(pieces_[last - 1]))) {
        const bool at_front = is_plain(pieces_[first]);
        const Piece& piece = at_front ? pieces_[first++] : pieces_[--last];
        const std::optional<std::string_view> plain = plain_text(piece, context);
        if (!plain || plain->size() > text.size()) return false;
        const size_t rest = text.size() - plain->size();
        *steps += plain->size();
        if (!same(text.substr(at_front ? 0 : rest, plain->size()), *plain, any_case_)) return false;
        text = text.substr(at_front ? plain->size() : 0, rest);
    }
    if (first == last) return text.empty();
    if (last - first == 1 && pieces_[first].kind == Piece::kMany) return true;
    return search(text, first, last, context, steps);
}

bool TextPattern::search(std::string_view text, size_t first, size_t last, const RequestContext& context,
                         size_t* steps) const {
    std::vector<std::string_view> plain(last - first);
    size_t bytes = 0;
    for (size_t i = first; i < last; ++i) {
        const std::optional<std::string_view> value = plain_text(pieces_[i], context);
        if (!value) return false;
        plain[i - first] = *value;
        bytes += pieces_[i].kind == Piece::kOne ? 1 : value->size();
    }
    if (bytes > text.size()) return false;
    ParallelSearch pattern(bytes, any_case_);
    for (size_t i = first; i < last; ++i) {
        if (pieces_[i].kind == Piece::kOne) {
            pattern.add_one();
        } else if (pieces_[i].kind == Piece::kMany) {
            pattern.add_many();
        } else {
            pattern.add_text(plain[i - first]);
        }
    }
    return pattern.matches(text, steps);
}

}  // namespace sandstore
