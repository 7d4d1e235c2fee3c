// The queries that analyze their text.
#include <algorithm>

#include "search/query/parser.h"
#include "search/query/query_string.h"
#include "search/time/time_zone.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kQueryStringLengthMax = 32'000;  // search.query.max_query_string_length
constexpr std::string_view kNoTermsReason = "Matching no documents because no terms present";

constexpr FlagName kSimpleFlagNames[] = {{"and", kSimpleAnd},       {"not", kSimpleNot},
                                         {"or", kSimpleOr},         {"prefix", kSimplePrefix},
                                         {"phrase", kSimplePhrase}, {"precedence", kSimplePrecedence},
                                         {"escape", kSimpleEscape}, {"whitespace", kSimpleWhitespace},
                                         {"fuzzy", kSimpleFuzzy},   {"near", kSimpleNear},
                                         {"slop", kSimpleNear}};

struct MultiMatchType {
    std::string_view name;
    TextOptions::Type type;
    float tie_breaker;
};

constexpr MultiMatchType kMultiMatchTypes[] = {
    {"best_fields", TextOptions::Type::kBoolean, 0},        {"most_fields", TextOptions::Type::kBoolean, 1},
    {"cross_fields", TextOptions::Type::kBoolean, 0},       {"phrase", TextOptions::Type::kPhrase, 0},
    {"phrase_prefix", TextOptions::Type::kPhrasePrefix, 0}, {"bool_prefix", TextOptions::Type::kBoolPrefix, 1}};

// Reads whichever of the parameters the query has. The query strings have other names for some.
TextOptions text_options(const Parameters& parameters, const QueryBuilder& builder) {
    TextOptions options;
    options.analyzer = builder.analyzer(parameters.text("analyzer"), parameters.query());
    const std::string conjunction = parameters.lowercase("operator", parameters.text("default_operator", "or"));
    if (conjunction != "and" && conjunction != "or") {
        illegal_argument("unknown operator [", conjunction, "] in [", parameters.query(), "], expected [and] or [or]");
    }
    options.occur = conjunction == "and" ? Occur::kMust : Occur::kShould;
    options.minimum_should_match = parameters.text("minimum_should_match");
    options.is_fuzzy = parameters.find("fuzziness") != nullptr;
    FuzzyOptions& fuzzy = options.fuzzy;
    if (options.is_fuzzy) fuzzy.fuzziness = Fuzziness::parse(parameters.text("fuzziness"));
    fuzzy.prefix_length = parameters.count("prefix_length", parameters.count("fuzzy_prefix_length", 0));
    fuzzy.expansions_max =
        parameters.count("max_expansions", parameters.count("fuzzy_max_expansions", fuzzy.expansions_max));
    fuzzy.has_transpositions = parameters.flag("fuzzy_transpositions", true);
    const std::string rewrite = parameters.text("fuzzy_rewrite");
    if (!rewrite.empty() && builder.has_mapping()) fuzzy.rewrite = parse_rewrite(rewrite);
    options.slop = parameters.count("slop", parameters.count("phrase_slop", 0));
    options.is_lenient = parameters.flag("lenient", false);
    options.has_synonym_phrases = parameters.flag("auto_generate_synonyms_phrase_query", true);
    if (parameters.find("cutoff_frequency") != nullptr) unsupported("the deprecated [cutoff_frequency] parameter");
    return options;
}

void read_multi_match_type(const Parameters& parameters, TextOptions* options) {
    const std::string name = parameters.text("type", "best_fields");
    for (const MultiMatchType& type : kMultiMatchTypes) {
        if (type.name != name) continue;
        options->type = type.type;
        options->blends_fields = name == "cross_fields";
        options->tie_breaker = parameters.number("tie_breaker", type.tie_breaker);
        return;
    }
    fail(400, "parse_exception", "failed to parse [multi_match] query type [", name, "]. unknown type.");
}

// The parameter `fields`, or the index's default. A search over all fields is lenient unless the query says otherwise.
std::vector<std::string> field_patterns(const Parameters& parameters, const QueryBuilder& builder,
                                        TextOptions* options) {
    std::vector<std::string> patterns;
    if (const Json* fields = parameters.find("fields")) patterns = fields->as_strings("fields");
    if (patterns.empty()) patterns = builder.context().default_fields;
    for (const std::string& pattern : patterns) {
        if (pattern == "*" || pattern.starts_with("*^")) options->is_lenient = parameters.flag("lenient", true);
    }
    return patterns;
}

QueryPtr finish_text_query(QueryParser* parser, const Parameters& parameters, const FieldList& fields,
                           const TextOptions& options) {
    QueryBuilder& builder = parser->builder;
    const std::string zero_terms = parameters.lowercase("zero_terms_query", "none");
    if (zero_terms != "none" && zero_terms != "all") {
        parsing_error("Unsupported zero_terms_query value [", parameters.text("zero_terms_query"), "]");
    }
    if (fields.empty()) return parser->finish(builder.unmapped(parameters.field()), parameters);
    QueryPtr query = text_query(&builder, fields, parameters.text("query"), options);
    if (query == nullptr) query = zero_terms == "all" ? builder.all() : builder.none(std::string(kNoTermsReason));
    return parser->finish(query, parameters);
}

QueryPtr parse_single_field(QueryParser* parser, const Parameters& parameters, TextOptions::Type type) {
    if (parameters.scalar("query") == nullptr) {
        if (parameters.query() == "match") parsing_error("No text specified for text query");
        illegal_argument("[", parameters.query(), "] requires query value");
    }
    TextOptions options = text_options(parameters, parser->builder);
    options.type = type;
    FieldList fields;
    if (const Field* field = parser->builder.find(parameters.field())) fields.push_back({field, 1});
    return finish_text_query(parser, parameters, fields, options);
}

QueryStringOptions query_string_options(const Parameters& parameters, const QueryBuilder& builder) {
    QueryStringOptions options;
    options.text = text_options(parameters, builder);
    options.text.is_fuzzy = false;              // Only for terms with "~".
    options.text.minimum_should_match.clear();  // It applies to the whole query.
    options.text.is_lenient = parameters.flag("lenient", builder.context().is_lenient);
    options.default_field = parameters.text("default_field");
    if (options.default_field.empty()) options.fields = field_patterns(parameters, builder, &options.text);
    if (options.default_field == "*") options.text.is_lenient = parameters.flag("lenient", true);
    options.quote_field_suffix = parameters.text("quote_field_suffix");
    options.analyzes_wildcards = parameters.flag("analyze_wildcard", false);
    return options;
}

std::string query_string_text(const Parameters& parameters, const QueryBuilder& builder) {
    std::string text = parameters.text("query");
    const size_t length = text.size() > 4 * kQueryStringLengthMax ? text.size() : code_points(text).size();
    if (length > kQueryStringLengthMax && builder.has_mapping()) {
        illegal_argument("Query string length ", length, " exceeds max allowed length ", kQueryStringLengthMax);
    }
    return text;
}

QueryPtr finish_query_string(QueryParser* parser, const Parameters& parameters, QueryPtr query) {
    QueryBuilder& builder = parser->builder;
    if (query == nullptr) query = builder.none(std::string(kNoTermsReason));
    return parser->finish(builder.with_minimum_should_match(query, parameters.text("minimum_should_match")),
                          parameters);
}

std::string escape_query_string(std::string_view text) {
    std::string escaped;
    for (const char letter : text) {
        if (std::string_view("\\+-!():^[]\"{}~*?|&/").find(letter) != std::string_view::npos) escaped += '\\';
        escaped += letter;
    }
    return escaped;
}

}  // namespace

QueryPtr parse_match(QueryParser* parser, const Json& body) {
    constexpr std::string_view kKnown =
        "query analyzer operator minimum_should_match fuzziness prefix_length max_expansions fuzzy_transpositions "
        "fuzzy_rewrite lenient zero_terms_query auto_generate_synonyms_phrase_query cutoff_frequency";
    return parse_single_field(parser, Parameters::of_field("match", body, kKnown), TextOptions::Type::kBoolean);
}

QueryPtr parse_match_phrase(QueryParser* parser, const Json& body) {
    return parse_single_field(parser,
                              Parameters::of_field("match_phrase", body, "query analyzer slop zero_terms_query"),
                              TextOptions::Type::kPhrase);
}

QueryPtr parse_match_phrase_prefix(QueryParser* parser, const Json& body) {
    constexpr std::string_view kKnown = "query analyzer slop max_expansions zero_terms_query";
    return parse_single_field(parser, Parameters::of_field("match_phrase_prefix", body, kKnown),
                              TextOptions::Type::kPhrasePrefix);
}

QueryPtr parse_match_bool_prefix(QueryParser* parser, const Json& body) {
    constexpr std::string_view kKnown =
        "query analyzer operator minimum_should_match fuzziness prefix_length max_expansions fuzzy_transpositions "
        "fuzzy_rewrite";
    return parse_single_field(parser, Parameters::of_field("match_bool_prefix", body, kKnown),
                              TextOptions::Type::kBoolPrefix);
}

QueryPtr parse_multi_match(QueryParser* parser, const Json& body) {
    const Parameters parameters(
        "multi_match", body,
        "query fields type tie_breaker analyzer operator minimum_should_match fuzziness prefix_length max_expansions "
        "fuzzy_transpositions fuzzy_rewrite slop lenient zero_terms_query auto_generate_synonyms_phrase_query "
        "cutoff_frequency");
    if (parameters.scalar("query") == nullptr) parsing_error("No text specified for multi_match query");
    TextOptions options = text_options(parameters, parser->builder);
    read_multi_match_type(parameters, &options);
    const std::string type = parameters.text("type");
    if (options.is_fuzzy && has_word("cross_fields phrase phrase_prefix", type)) {
        parsing_error("Fuzziness not allowed for type [", type, "]");
    }
    if (options.slop != 0 && type == "bool_prefix") parsing_error("[slop] not allowed for type [bool_prefix]");
    const FieldList fields = parser->builder.expand(field_patterns(parameters, parser->builder, &options));
    return finish_text_query(parser, parameters, fields, options);
}

QueryPtr parse_query_string(QueryParser* parser, const Json& body) {
    const Parameters parameters(
        "query_string", body,
        "query fields default_field default_operator type tie_breaker analyzer quote_analyzer quote_field_suffix "
        "allow_leading_wildcard analyze_wildcard enable_position_increments escape fuzziness fuzzy_prefix_length "
        "fuzzy_max_expansions fuzzy_transpositions fuzzy_rewrite rewrite phrase_slop lenient minimum_should_match "
        "max_determinized_states time_zone auto_generate_synonyms_phrase_query");
    if (parameters.scalar("query") == nullptr) parsing_error("[query_string] must be provided with a [query]");
    QueryBuilder& builder = parser->builder;
    QueryStringOptions options = query_string_options(parameters, builder);
    read_multi_match_type(parameters, &options.text);
    options.quote_analyzer = builder.analyzer(parameters.text("quote_analyzer"), "query_string");
    options.allows_leading_wildcard = parameters.flag("allow_leading_wildcard", true);
    options.time_zone = parameters.text("time_zone");
    if (!options.time_zone.empty()) TimeZone::parse(options.time_zone);
    parameters.count("max_determinized_states", 0);  // RE2 builds states on demand, in bounded memory.
    if (!parameters.flag("enable_position_increments", true)) unsupported("[enable_position_increments: false]");
    const bool escapes = parameters.flag("escape", false);
    const std::string rewrite = parameters.text("rewrite");
    if (!builder.has_mapping()) return finish_query_string(parser, parameters, nullptr);

    const bool has_fields = !body.get("fields").items().empty() || body.get("fields").is_scalar();
    if (has_fields && !options.default_field.empty()) {
        illegal_argument("Validation Failed: 1: [query_string] cannot use [fields] parameter in conjunction with ",
                         "[default_field];");
    }
    if (!has_fields && std::find(options.fields.begin(), options.fields.end(), "*") != options.fields.end()) {
        options.default_field = "*";
    }
    if (!rewrite.empty()) options.rewrite = parse_rewrite(rewrite);
    const std::string text = query_string_text(parameters, builder);
    return finish_query_string(parser, parameters,
                               classic_query(&builder, escapes ? escape_query_string(text) : text, options));
}

QueryPtr parse_simple_query_string(QueryParser* parser, const Json& body) {
    const Parameters parameters(
        "simple_query_string", body,
        "query fields default_operator analyzer flags quote_field_suffix analyze_wildcard fuzzy_prefix_length "
        "fuzzy_max_expansions fuzzy_transpositions lenient minimum_should_match auto_generate_synonyms_phrase_query");
    if (parameters.scalar("query") == nullptr) parsing_error("[simple_query_string] query text missing");
    QueryBuilder& builder = parser->builder;
    QueryStringOptions options = query_string_options(parameters, builder);
    options.text.tie_breaker = 1;
    const uint32_t operators = parse_flags(parameters, kSimpleFlagNames);
    if (!builder.has_mapping()) return finish_query_string(parser, parameters, nullptr);
    return finish_query_string(parser, parameters,
                               simple_query(&builder, query_string_text(parameters, builder), options, operators));
}

}  // namespace sandstore::search::queries
