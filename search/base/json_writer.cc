// Json as text, and Java's text for floating-point numbers.
#include <charconv>
#include <cmath>
#include <utility>

#include "runtime/text/utf8.h"
#include "search/base/error.h"
#include "search/base/json.h"

namespace sandstore::search {
namespace {

template <typename Number>
std::string java_text_of(Number value) {
    if (std::isnan(value)) return "NaN";
    if (std::isinf(value)) return value > 0 ? "Infinity" : "-Infinity";
    const bool is_plain = value == 0 || (std::abs(value) >= 1e-3 && std::abs(value) < 1e7);
    char buffer[48];
    const auto format = is_plain ? std::chars_format::fixed : std::chars_format::scientific;
    const std::string_view text(buffer, std::to_chars(buffer, buffer + sizeof(buffer), value, format).ptr);
    const size_t exponent_at = text.find('e');
    std::string out(text.substr(0, exponent_at));
    if (out.find('.') == std::string::npos) out += ".0";
    if (is_plain) return out;
    out += text[exponent_at + 1] == '-' ? "E-" : "E";
    out += text.substr(text.find_first_not_of('0', exponent_at + 2));
    return out;
}

void append_escape(std::string* out, char letter) {
    constexpr std::string_view kLetters = "\"\\\n\r\t\b\f";
    constexpr std::string_view kEscapes = "\"\\nrtbf";
    if (const size_t at = kLetters.find(letter); at != std::string_view::npos) {
        str_append(out, '\\', kEscapes[at]);
    } else {
        *out += str_format("\\u%04X", static_cast<unsigned>(letter));
    }
}

void append_line_break(std::string* out, size_t depth) {
    constexpr size_t kPrettyBytesMax = size_t{128} << 20;  // Indentation can make a deep value 200 times as long.
    if (out->size() > kPrettyBytesMax)
        illegal_argument("the indented response is larger than ", kPrettyBytesMax, " bytes; leave out [pretty]");
    out->push_back('\n');
    out->append(2 * depth, ' ');
}

void append_pretty(const Json& value, size_t depth, std::string* out) {
    if (value.kind() == Json::Kind::kRaw) return append_pretty(Json::parse(value.text()), depth, out);
    if (!value.is_array() && !value.is_object()) return value.append_to(out);
    out->push_back(value.is_array() ? '[' : '{');
    bool is_empty = true;
    const auto begin_element = [&] {
        if (!std::exchange(is_empty, false)) out->push_back(',');
        append_line_break(out, depth + 1);
    };
    for (const Json& item : value.items()) {
        begin_element();
        append_pretty(item, depth + 1, out);
    }
    for (const Json::Member& member : value.members()) {
        begin_element();
        append_json_string(out, member.key);
        *out += " : ";
        append_pretty(member.value, depth + 1, out);
    }
    if (is_empty) {
        out->push_back(' ');
    } else {
        append_line_break(out, depth);
    }
    out->push_back(value.is_array() ? ']' : '}');
}

}  // namespace

std::string java_text(double value) {
    return java_text_of(value);
}

std::string java_text(float value) {
    return java_text_of(value);
}

void append_json_string(std::string* out, std::string_view text) {
    out->push_back('"');
    size_t copied = 0;
    for (size_t at = 0; at < text.size();) {
        const auto byte = static_cast<uint8_t>(text[at]);
        const bool is_escaped = byte < 0x20 || byte == '"' || byte == '\\';
        const size_t size = byte < 0x80 ? 1 : utf8_sequence_bytes(text.substr(at));
        if (!is_escaped && size != 0) {
            at += size;
            continue;
        }
        out->append(text, copied, at - copied);
        if (is_escaped) {
            append_escape(out, text[at]);
        } else {
            *out += "\xEF\xBF\xBD";
        }
        copied = ++at;
    }
    out->append(text, copied);
    out->push_back('"');
}

void Json::append_to(std::string* out) const {
    if (is_null()) {
        *out += "null";
    } else if (is_string()) {
        append_json_string(out, text_);
    } else if (is_array()) {
        out->push_back('[');
        for (const Json& item : items_) {
            if (&item != items_.data()) out->push_back(',');
            item.append_to(out);
        }
        out->push_back(']');
    } else if (is_object()) {
        out->push_back('{');
        for (const Member& member : members_) {
            if (&member != members_.data()) out->push_back(',');
            append_json_string(out, member.key);
            out->push_back(':');
            member.value.append_to(out);
        }
        out->push_back('}');
    } else {
        *out += text_;
    }
}

std::string Json::dump(bool pretty) const {
    std::string out;
    if (pretty) {
        append_pretty(*this, 0, &out);
        out.push_back('\n');
    } else {
        append_to(&out);
    }
    return out;
}

}  // namespace sandstore::search
