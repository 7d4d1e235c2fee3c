// The rules for names, and date math in them. The declarations are in index_expression.h.
#include <algorithm>

#include "search/analysis/analyzer.h"
#include "search/base/error.h"
#include "search/index/index_expression.h"
#include "search/time/date_format.h"

namespace sandstore::search {
namespace {

constexpr size_t kIndexNameBytesMax = 255;

// Empty if the name is valid for an alias.
std::string name_problem(std::string_view name) {
    if (name.empty()) return "must not be empty";
    if (name.find_first_of(" \"*\\<|,>/?") != std::string_view::npos) {
        return R"(must not contain the following characters [ , ", *, \, <, |, ,, >, /, ?])";
    }
    if (name.find('#') != std::string_view::npos) return "must not contain '#'";
    if (name.find(':') != std::string_view::npos) return "must not contain ':'";
    if (name.front() == '_' || name.front() == '-' || name.front() == '+')
        return "must not start with '_', '-', or '+'";
    if (name.size() > kIndexNameBytesMax) {
        return str_cat("index name is too long, (", name.size(), " > ", kIndexNameBytesMax, ")");
    }
    if (name == "." || name == "..") return "must not be '.' or '..'";
    if (std::ranges::any_of(name, [](char letter) { return static_cast<uint8_t>(letter) < 0x20; })) {
        return "must not contain control characters";
    }
    // A response replaces invalid bytes, so the name could not be copied from it.
    if (Json::parse(Json(name).dump()).text() != name) return "must be valid UTF-8";
    return "";
}

bool has_upper_case(std::string_view name) {
    return AnalyzerSet::built_in()->find_normalizer("lowercase")->normalize(name) != name;
}

[[noreturn]] void refuse_date_math(std::string_view expression, std::string_view problem) {
    fail(400, "parse_exception", "invalid dynamic name expression [", expression, "]. ", problem);
}

// `placeholder` is "now/d", "now/d{FORMAT}" or "now/d{FORMAT|ZONE}".
std::string expand_date_placeholder(std::string_view placeholder, std::string_view expression, int64_t now_ms) {
    std::string_view pattern = "yyyy.MM.dd";
    TimeZone zone;
    if (const size_t brace = placeholder.find('{'); brace != std::string_view::npos) {
        if (!placeholder.ends_with('}')) refuse_date_math(expression, "missing closing `}` for date math format");
        pattern = placeholder.substr(brace + 1, placeholder.size() - brace - 2);
        placeholder = placeholder.substr(0, brace);
        if (pattern.empty()) refuse_date_math(expression, "missing date format");
        if (const size_t bar = pattern.find('|'); bar != std::string_view::npos) {
            zone = TimeZone::parse(pattern.substr(bar + 1));
            pattern = pattern.substr(0, bar);
        }
    }
    const DateFormat format(pattern);
    return format.format(format.parse_math(placeholder, now_ms, zone), zone);
}

}  // namespace

void check_index_name(std::string_view name) {
    std::string problem = name_problem(name);
    if (problem.empty() && has_upper_case(name)) problem = "must be lowercase";
    if (problem.empty()) return;
    Error error(400, "invalid_index_name_exception", str_cat("Invalid index name [", name, "], ", problem));
    error.with("index", name).with("index_uuid", "_na_");
    throw Error(std::move(error));
}

void check_alias_name(std::string_view name) {
    const std::string problem = name_problem(name);
    if (!problem.empty()) fail(400, "invalid_alias_name_exception", "Invalid alias name [", name, "]: ", problem);
}

std::string resolve_date_math(std::string_view name, int64_t now_ms) {
    if (name.size() < 2 || name.front() != '<' || name.back() != '>') return std::string(name);
    const std::string_view text = name.substr(1, name.size() - 2);
    if (text.size() > 4 * kIndexNameBytesMax) refuse_date_math(text.substr(0, 64), "it is too long");
    std::string result;
    std::string placeholder;
    int depth = 0;
    for (size_t i = 0; i < text.size(); ++i) {
        const bool is_escaped = text[i] == '\\' && i + 1 < text.size();
        const char letter = is_escaped ? text[++i] : text[i];
        const int step = is_escaped ? 0 : (letter == '{' ? 1 : 0) - (letter == '}' ? 1 : 0);
        depth += step;
        if (depth < 0 || depth > 2) {
            refuse_date_math(text, str_cat("invalid character at position [", i + 1, "]. `{` and `}` are reserved ",
                                           "characters and should be escaped when used as part of the index name"));
        }
        if (depth == 0 && step < 0) {
            result += expand_date_placeholder(placeholder, text, now_ms);
            placeholder.clear();
        } else if (depth != 1 || step <= 0) {
            (depth == 0 ? result : placeholder).push_back(letter);
        }
    }
    if (depth != 0) refuse_date_math(name.substr(1), "date math placeholder is open ended");
    if (result.empty()) fail(400, "parse_exception", "nothing captured");
    return result;
}

}  // namespace sandstore::search
