// The `_analyze` API.
#include <algorithm>
#include <optional>

#include "search/analysis/analyzer.h"
#include "search/analysis/components.h"
#include "search/analysis/unicode.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kAnalyzeKeys[] = {"text",  "analyzer",   "tokenizer", "filter",    "char_filter",
                                             "field", "normalizer", "explain",   "attributes"};
constexpr size_t kAnalyzeTextBytesMax = size_t{1} << 20;
constexpr size_t kAnalyzeResponseBytesMax = size_t{128} << 20;  // Of the Json tree.
constexpr size_t kAnalyzedTokenBytes = 8 * sizeof(Json::Member);
constexpr size_t kAnalyzeListMax = 10'000;

// Converts byte offsets to UTF-16 units. Each call costs the distance from the offset before.
class Utf16Offsets {
 public:
    explicit Utf16Offsets(std::string_view text) : text_(text) {}
    size_t at(size_t offset) {
        if (offset >= offset_) units_ += utf16_length(text_.substr(offset_, offset - offset_));
        if (offset < offset_) units_ -= utf16_length(text_.substr(offset, offset_ - offset));
        offset_ = offset;
        return units_;
    }

 private:
    std::string_view text_;
    size_t offset_ = 0;
    size_t units_ = 0;
};

struct AnalyzeJob {
    Json tokens(const Analyzer& analyzer) {
        Json all = Json::array();
        size_t offset_base = 0;
        size_t position_base = 0;
        for (const std::string& text : texts) {
            analyzer.analyze(text, &list);
            if (all.items().size() + list.tokens.size() > static_cast<size_t>(token_count_max)) {
                fail(500, "illegal_state_exception",
                     "The number of tokens produced by calling _analyze has exceeded the allowed maximum of [",
                     token_count_max,
                     "]. This limit can be set by changing the [index.analyze.max_token_count] index level setting.");
            }
            Utf16Offsets starts(text);
            Utf16Offsets ends(text);
            for (const Token& token : list.tokens) {
                charge(kAnalyzedTokenBytes + token.length * (explains ? 4 : 1));
                Json& entry = all.push(Json::object({{"token", list.term(token)},
                                                     {"start_offset", offset_base + starts.at(token.start)},
                                                     {"end_offset", offset_base + ends.at(token.end)},
                                                     {"type", token_type_name(token.type)},
                                                     {"position", position_base + token.position}}));
                if (token.position_length > 1) entry.add("positionLength", token.position_length);
                if (explains) add_attributes(list.term(token), token, &entry);
            }
            offset_base += utf16_length(text) + 1;
            position_base += list.end_position + position_gap;
        }
        return all;
    }

    void add_attributes(std::string_view term, const Token& token, Json* entry) const {
        const auto wants = [&](std::string_view name) {
            return attributes.empty() || std::find(attributes.begin(), attributes.end(), name) != attributes.end();
        };
        if (wants("bytes")) {
            std::string hex;
            for (const char byte : term) hex += str_format(hex.empty() ? "%x" : " %x", static_cast<uint8_t>(byte));
            entry->add("bytes", str_cat("[", hex, "]"));
        }
        if (wants("keyword") && (token.is_keyword || !attributes.empty())) entry->add("keyword", token.is_keyword);
        if (wants("positionLength")) (*entry)["positionLength"] = token.position_length;
        if (wants("termFrequency")) entry->add("termFrequency", 1);
    }

    // The text or the tokens after each part of a custom analyzer.
    Json explain_chain(const Analyzer::Chain& chain) {
        Json char_filters = Json::array();
        for (const auto& filter : chain.char_filters) {
            char_filters.push(Json::object({{"name", filter->name}, {"filtered_text", Json::array()}}));
        }
        for (const std::string& text : texts) {
            size_t at = 0;
            for (const EditedText& step : run_char_filters(chain, text, &list.work)) {
                charge(sizeof(Json) + step.text().size());
                char_filters.items()[at++]["filtered_text"].push(step.text());
            }
        }
        Analyzer::Chain partial = chain;
        partial.filters.clear();
        Json tokenizer = Json::object({{"name", chain.tokenizer->name}, {"tokens", tokens(Analyzer(partial))}});
        Json filters = Json::array();
        for (const auto& filter : chain.filters) {
            partial.filters.push_back(filter);
            filters.push(Json::object({{"name", filter->name}, {"tokens", tokens(Analyzer(partial))}}));
        }
        return Json::object({{"custom_analyzer", true},
                             {"charfilters", std::move(char_filters)},
                             {"tokenizer", std::move(tokenizer)},
                             {"tokenfilters", std::move(filters)}});
    }

    void charge(size_t bytes) {
        response_bytes += bytes;
        if (response_bytes > kAnalyzeResponseBytesMax) {
            illegal_argument("the tokens of this _analyze request exceed ", kAnalyzeResponseBytesMax, " bytes");
        }
    }

    std::vector<std::string> texts;
    std::vector<std::string> attributes;
    bool explains = false;
    int token_count_max = 0;
    size_t position_gap = 0;
    size_t response_bytes = 0;
    TokenList list;
};

void validate_analyze_request(const Json& request, bool has_index) {
    for (const Json::Member& member : request.members()) {
        if (std::find(std::begin(kAnalyzeKeys), std::end(kAnalyzeKeys), member.key) == std::end(kAnalyzeKeys)) {
            fail(400, "x_content_parse_exception", "[analyze_request] unknown field [", member.key, "]");
        }
        if (member.value.items().size() > kAnalyzeListMax)
            illegal_argument("[", member.key, "] has more than ", kAnalyzeListMax, " entries");
    }
    const auto has = [&](std::string_view key) {
        const Json& value = request.get(key);
        return !value.is_null() && !(value.is_array() && value.items().empty());
    };
    const auto invalid = [](std::string_view problem) {
        fail(400, "action_request_validation_exception", "Validation Failed: 1: ", problem, ";");
    };
    const bool has_parts = has("tokenizer") || has("filter") || has("char_filter");
    if (!has("text")) invalid("text is missing");
    if (has("normalizer") && !has_index) invalid("index is required if normalizer is specified");
    if (has("normalizer") && (has("tokenizer") || has("analyzer"))) {
        invalid("tokenizer/analyze should be null if normalizer is specified");
    }
    if (has("analyzer") && has_parts) invalid("cannot define extra components on a named analyzer");
    if (has("normalizer") && has_parts) invalid("cannot define extra components on a named normalizer");
    if (has("field") && has_parts) invalid("cannot define extra components on a field-specific analyzer");
    if (has("field") && !has_index && !has("analyzer")) {
        illegal_argument("analysis based on a specific field requires an index");
    }
}

}  // namespace

Json analyze_request(const Json& request, const AnalyzerSet* analyzers, const Analyzer* field_analyzer) {
    validate_analyze_request(request, analyzers != nullptr);
    const AnalyzerSet& set = analyzers != nullptr ? *analyzers : *AnalyzerSet::built_in();
    AnalyzeJob job;
    job.texts = request.get("text").as_strings("text");
    size_t text_bytes = 0;
    for (const std::string& text : job.texts) text_bytes += text.size() + 1;
    if (text_bytes > kAnalyzeTextBytesMax) {
        illegal_argument("the [text] of an _analyze request may have at most ", kAnalyzeTextBytesMax, " bytes");
    }
    job.token_count_max = set.limits().max_token_count;
    if (const Json* value = request.find("explain")) job.explains = value->as_bool("explain");
    if (const Json* value = request.find("attributes")) job.attributes = value->as_strings("attributes");

    std::optional<Analyzer> custom;
    std::string name = analyzers != nullptr ? "default" : "standard";
    const Analyzer* analyzer = field_analyzer != nullptr ? field_analyzer : set.find("default");
    if (!request.get("analyzer").is_null()) {
        name = request.get("analyzer").as_string("analyzer");
        analyzer = set.find(name);
        if (analyzer == nullptr) {
            refuse_if_unsupported_analysis("analyzer", name);
            illegal_argument("failed to find ", analyzers != nullptr ? "" : "global ", "analyzer [", name, "]");
        }
    } else if (!request.get("normalizer").is_null()) {
        name = request.get("normalizer").as_string("normalizer");
        analyzer = set.find_normalizer(name);
        if (analyzer == nullptr) illegal_argument("failed to find normalizer under [", name, "]");
    } else if (request.find("tokenizer") || !request.get("filter").items().empty() ||
               !request.get("char_filter").items().empty()) {
        const bool is_normalizer = request.get("tokenizer").is_null();
        BuiltComponents built;
        analyzer = &custom.emplace(make_chain(request, set.definitions(), set.limits(), {}, is_normalizer, &built));
    }
    if (analyzers != nullptr || custom) job.position_gap = analyzer->chain().position_gap;

    if (!job.explains) return Json::object({{"tokens", job.tokens(*analyzer)}});
    // The parts of built-in analyzers have no names.
    if (!analyzer->chain().tokenizer->name.empty())
        return Json::object({{"detail", job.explain_chain(analyzer->chain())}});
    const Json whole = Json::object({{"name", name}, {"tokens", job.tokens(*analyzer)}});
    return Json::object({{"detail", Json::object({{"custom_analyzer", false}, {"analyzer", whole}})}});
}

}  // namespace sandstore::search
