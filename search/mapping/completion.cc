#include "search/mapping/completion.h"

#include <charconv>
#include <span>

#include "search/analysis/unicode.h"
#include "search/mapping/definition.h"
#include "search/mapping/document_walker.h"

namespace sandstore::search {
namespace {

constexpr char kCompletionSeparator = '\x1F';
constexpr std::string_view kReservedInCompletions("\0\x1E\x1F", 3);
constexpr size_t kWeightDigits = 8;
constexpr size_t kCompletionKeysMax = 256;

template <typename... Pieces>
[[noreturn]] void refuse_completion(const Pieces&... cause) {
    throw Error(Error(400, std::string(kMapperParsing), "failed to parse")
                    .caused_by(Error(400, "illegal_argument_exception", str_cat(cause...))));
}

uint32_t completion_weight(const Json& value) {
    for (const auto& [key, member] : value.members()) {
        if (key == "contexts") refuse_completion("contexts field is not supported for this field");
        if (key != "input" && key != "weight") {
            refuse_completion("unknown field name [", key, "], must be one of [input, weight, contexts]");
        }
    }
    const Json* given = value.find("weight");
    if (given == nullptr) return 1;
    const std::optional<int64_t> weight = parse_int64(given->text());
    if (!weight) refuse_completion("weight must be an integer, but was [", java_preview(*given), "]");
    if (*weight < 0 || *weight > INT32_MAX) {
        refuse_completion("weight must be in the interval [0..2147483647], but was [", *weight, "]");
    }
    return static_cast<uint32_t>(*weight);
}

}  // namespace

std::string CompletionTerm::encode() const {
    return str_cat(key, '\0', str_format("%08x", weight), input);
}

CompletionTerm CompletionTerm::decode(std::string_view term) {
    const size_t end = term.find('\0');
    if (end == std::string_view::npos || term.size() <= end + kWeightDigits) corrupt("a completion has no weight");
    CompletionTerm decoded{term.substr(0, end), 0, term.substr(end + 1 + kWeightDigits)};
    std::from_chars(&term[end + 1], decoded.input.data(), decoded.weight, 16);
    return decoded;
}

std::vector<std::string> completion_keys(const Field& field, const TokenList& tokens) {
    struct Path {
        std::string key;
        uint32_t position = 0;  // Where it continues.
    };
    if (tokens.tokens.empty()) return {};
    const bool separates = field.definition.get("preserve_separators").text() == "true";
    const bool keeps_gaps = separates && field.definition.get("preserve_position_increments").text() == "true";
    std::vector<Path> paths(1);
    for (size_t first = 0, end = 0; first < tokens.tokens.size(); first = end) {
        const uint32_t position = tokens.tokens[first].position;
        while (end < tokens.tokens.size() && tokens.tokens[end].position == position) ++end;
        for (Path& path : std::exchange(paths, {})) {
            if (path.position > position) {
                paths.push_back(std::move(path));
                continue;
            }
            if (separates && path.position > 0) path.key += kCompletionSeparator;
            if (keeps_gaps) path.key.append(position - path.position, kCompletionSeparator);
            for (size_t i = first; i < end; ++i) {
                const Token& token = tokens.tokens[i];
                if (paths.size() >= kCompletionKeysMax || path.key.size() + token.length > kTermBytesMax) {
                    illegal_argument("a text of the completion field [", field.path, "] has more than ",
                                     kCompletionKeysMax, " readings, or one of more than ", kTermBytesMax, " bytes");
                }
                paths.push_back({str_cat(path.key, tokens.term(token)), position + token.position_length});
            }
        }
    }
    std::vector<std::string> keys;
    for (Path& path : paths) {
        if (keeps_gaps && tokens.end_position > path.position) {
            path.key.append(tokens.end_position - path.position, kCompletionSeparator);
        }
        std::erase(path.key, '\0');
        if (!path.key.empty()) keys.push_back(std::move(path.key));
    }
    return keys;
}

void add_completion_defaults(Json* definition) {
    const Json defaults = Json::object({{"analyzer", "simple"},
                                        {"preserve_separators", true},
                                        {"preserve_position_increments", true},
                                        {"max_input_length", 50}});
    for (const auto& [key, value] : defaults.members()) {
        if (definition->find(key) == nullptr) definition->add(key, value);
    }
    if (definition->get("search_analyzer") == definition->get("analyzer")) definition->erase("search_analyzer");
    const int32_t length = definition->get("max_input_length").as_int32("max_input_length");
    if (length <= 0) illegal_argument("[max_input_length] must be > 0 but was [", length, "]");
}

void ValueIndexer::add_completions(const FieldNode& field, const Json& value, std::string_view id) {
    if (value.is_null()) return;
    if (!value.is_object() && !value.is_string() && !field.is_multi_field) {
        refuse_completion("failed to parse [", field.path, "]: expected text or object, but got ", value.token_name());
    }
    const uint32_t weight = completion_weight(value);
    const Json* given = value.is_object() ? value.find("input") : &value;
    if (given == nullptr) return;
    for (const Json& input : given->is_array() ? std::span(given->items()) : std::span(given, 1)) {
        if (!input.is_string() && value.is_object()) {
            refuse_completion("input must be a string or an array of strings, but was [", input.token_name(), "]");
        }
        const Json single = Json::object({{"input", input.text()}, {"weight", weight}});
        add_to_targets(field, single, id);
        for (const Field* multi_field : field.multi_fields) {
            add(*multi_field, multi_field->type == FieldType::kCompletion ? single : input, id);
        }
    }
}

void ValueIndexer::add_completion(const FieldNode& field, const Json& value) {
    const auto length_max = static_cast<size_t>(field.definition.get("max_input_length").as_int32("max_input_length"));
    const auto weight = static_cast<uint32_t>(value.get("weight").as_int32("weight"));
    const std::string_view text = utf16_prefix(value.get("input").text(), length_max);
    if (const size_t at = text.find_first_of(kReservedInCompletions); at != std::string_view::npos) {
        refuse_completion("Illegal input [", text, "]: the character at position ", at, " is reserved");
    }
    field.analyzer->analyze(text, &tokens_);
    charge(1, value.get("input").text().size());
    for (const std::string& key : completion_keys(field, tokens_)) {
        const std::string term = CompletionTerm{key, weight, text}.encode();
        if (term.size() > kTermBytesMax) refuse_completion("an input takes more than ", kTermBytesMax, " bytes");
        charge(1, term.size());
        if (writes(field)) add_term(field, term);
    }
    if (writes(field)) mark_present(field);
}

}  // namespace sandstore::search
