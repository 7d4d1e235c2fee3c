// The queries that take their values without analysis.
#include "search/query/parser.h"
#include "search/query/query_string.h"
#include "search/time/date_format.h"

namespace sandstore::search::queries {
namespace {

constexpr FlagName kRegexpFlagNames[] = {{"intersection", kRegexpIntersection},
                                         {"complement", kRegexpComplement},
                                         {"empty", kRegexpEmpty},
                                         {"anystring", kRegexpAnyString},
                                         {"interval", kRegexpInterval}};

const Json& required_value(const Parameters& parameters) {
    if (parameters.field().empty()) illegal_argument("field name is null or empty");
    const Json* value = parameters.scalar("value");
    if (value == nullptr) value = parameters.scalar(parameters.query());  // The older name, such as "wildcard".
    if (value == nullptr) illegal_argument("value cannot be null");
    return *value;
}

PatternOptions pattern_options(const Parameters& parameters, const QueryBuilder& builder) {
    PatternOptions options;
    options.ignores_case = parameters.flag("case_insensitive", false);
    const std::string rewrite = parameters.text("rewrite");
    if (!rewrite.empty() && builder.has_mapping()) options.rewrite = parse_rewrite(rewrite);
    return options;
}

void check_terms_lookup(const Json& lookup) {
    std::string missing;
    for (const std::string_view name : {"index", "id", "path"}) {
        if (!lookup.get(name).is_scalar()) str_append(&missing, missing.empty() ? "" : ", ", name);
    }
    for (const Json::Member& member : lookup.members()) {
        // The lookup reads the source, which has the values of stored fields too.
        if (has_word("index id path routing store", member.key)) continue;
        fail(400, "x_content_parse_exception", "[terms_lookup] unknown field [", member.key, "]");
    }
    if (!missing.empty()) illegal_argument("Required [", missing, "]");
}

}  // namespace

QueryPtr parse_term(QueryParser* parser, const Json& body) {
    const Parameters parameters = Parameters::of_field("term", body, "value term case_insensitive");
    QueryBuilder& builder = parser->builder;
    const Json& value = required_value(parameters);
    const bool ignores_case = parameters.flag("case_insensitive", false);
    const Field* field = builder.find(parameters.field());
    if (field == nullptr) return parser->finish(builder.unmapped(parameters.field()), parameters);
    return parser->finish(ignores_case ? builder.term_ignoring_case(*field, value) : builder.term(*field, value),
                          parameters);
}

QueryPtr parse_terms(QueryParser* parser, const Json& body) {
    const Json::Member* list = nullptr;
    Json others = Json::object();
    for (const Json::Member& member : body.members()) {
        if (!member.value.is_array() && !member.value.is_object()) {
            others.add(member.key, member.value);
        } else if (std::exchange(list, &member) != nullptr) {
            parsing_error("[terms] query does not support multiple fields");
        }
    }
    const Parameters parameters("terms", others, "value_type");
    if (parameters.lowercase("value_type", "default") != "default") unsupported("[value_type] in the [terms] query");
    if (list == nullptr) {
        parsing_error(
            "[terms] query requires a field name, followed by array of terms or a document lookup specification");
    }
    QueryBuilder& builder = parser->builder;
    if (list->value.is_object()) {
        check_terms_lookup(list->value);
        if (builder.has_mapping()) unsupported("a terms lookup in this place");
    }
    const std::vector<Json>& values = list->value.items();
    for (const Json& value : values) {
        if (!value.is_scalar()) parsing_error("No value specified for terms query");
    }
    if (builder.has_mapping() && values.size() > builder.context().terms_max) {
        illegal_argument("The number of terms [", values.size(),
                         "] used in the Terms Query request has exceeded the allowed maximum of [",
                         builder.context().terms_max,
                         "]. This maximum can be set by changing the [index.max_terms_count] index level setting.");
    }
    const Field* field = builder.find(list->key);
    if (field == nullptr) return parser->finish(builder.unmapped(list->key), parameters);
    return parser->finish(values.empty() ? builder.none("no terms") : builder.terms(*field, values), parameters);
}

QueryPtr parse_range(QueryParser* parser, const Json& body) {
    const Parameters parameters = Parameters::of_field(
        "range", body, "gt gte lt lte from to include_lower include_upper format time_zone relation");
    if (parameters.field().empty()) illegal_argument("field name is null or empty");
    const Json& object = body.members()[0].value;
    if (!object.is_object()) parsing_error("[range] query does not support [", parameters.field(), "]");
    RangeBounds bounds;
    for (const auto& [name, value] : object.members()) {  // A later bound replaces an earlier one.
        parameters.scalar(name);
        if (has_word("gt gte from", name)) bounds.from = value;
        if (has_word("lt lte to", name)) bounds.to = value;
        if (has_word("gt gte", name)) bounds.includes_from = name == "gte";
        if (has_word("lt lte", name)) bounds.includes_to = name == "lte";
        if (name == "include_lower") bounds.includes_from = parameters.flag(name, true);
        if (name == "include_upper") bounds.includes_to = parameters.flag(name, true);
    }
    const std::string relation = parameters.lowercase("relation", "intersects");
    if (relation == "contains") bounds.relation = RangeRelation::kContains;
    if (relation == "within") bounds.relation = RangeRelation::kWithin;
    if (!has_word("intersects contains within", relation)) {
        illegal_argument("[range] query does not support relation [", parameters.text("relation"), "]");
    }
    DateOptions dates;
    dates.format = parameters.text("format");
    dates.time_zone = parameters.text("time_zone");
    if (!dates.format.empty()) static_cast<void>(DateFormat(dates.format));
    if (!dates.time_zone.empty()) TimeZone::parse(dates.time_zone);
    QueryBuilder& builder = parser->builder;
    if (bounds.from.is_null() && bounds.to.is_null())
        return parser->finish(builder.exists(parameters.field()), parameters);
    const Field* field = builder.find(parameters.field());
    return parser->finish(field ? builder.range(*field, bounds, dates) : builder.unmapped(parameters.field()),
                          parameters);
}

QueryPtr parse_exists(QueryParser* parser, const Json& body) {
    const Parameters parameters("exists", body, "field");
    if (parameters.scalar("field") == nullptr) parsing_error("[exists] must be provided with a [field]");
    const std::string name = parameters.text("field");
    if (name.empty()) illegal_argument("field name is null or empty");
    return parser->finish(parser->builder.exists(name), parameters);
}

QueryPtr parse_ids(QueryParser* parser, const Json& body) {
    const Parameters parameters("ids", body, "values");
    const Json* values = parameters.find("values");
    std::vector<std::string> ids;
    if (values != nullptr) ids = values->as_strings("values");
    return parser->finish(parser->builder.ids(std::move(ids)), parameters);
}

QueryPtr parse_prefix(QueryParser* parser, const Json& body) {
    const Parameters parameters = Parameters::of_field("prefix", body, "value prefix rewrite case_insensitive");
    QueryBuilder& builder = parser->builder;
    const std::string& text = required_value(parameters).text();
    const PatternOptions options = pattern_options(parameters, builder);
    const Field* field = builder.find(parameters.field());
    return parser->finish(field ? builder.prefix(*field, text, options) : builder.unmapped(parameters.field()),
                          parameters);
}

QueryPtr parse_wildcard(QueryParser* parser, const Json& body) {
    const Parameters parameters = Parameters::of_field("wildcard", body, "value wildcard rewrite case_insensitive");
    QueryBuilder& builder = parser->builder;
    const std::string& pattern = required_value(parameters).text();
    const PatternOptions options = pattern_options(parameters, builder);
    const Field* field = builder.find(parameters.field());
    return parser->finish(field ? builder.wildcard(*field, pattern, options) : builder.unmapped(parameters.field()),
                          parameters);
}

void check_regexp_length(std::string_view pattern, std::string_view where, const QueryContext& context) {
    const size_t length = pattern.size() > 4 * context.regexp_length_max ? pattern.size() : code_points(pattern).size();
    if (length <= context.regexp_length_max) return;
    illegal_argument("The length of regex [", length, "] used in the ", where, " has exceeded the allowed maximum of [",
                     context.regexp_length_max,
                     "]. This maximum can be set by changing the [index.max_regex_length] index level setting.");
}

uint32_t parse_regexp_flags(const Parameters& parameters) {
    return parameters.count("flags_value", parse_flags(parameters, kRegexpFlagNames));
}

QueryPtr parse_regexp(QueryParser* parser, const Json& body) {
    const Parameters parameters = Parameters::of_field(
        "regexp", body, "value flags flags_value rewrite case_insensitive max_determinized_states");
    QueryBuilder& builder = parser->builder;
    const std::string& pattern = required_value(parameters).text();
    PatternOptions options = pattern_options(parameters, builder);
    options.regexp_flags = parse_regexp_flags(parameters);
    parameters.count("max_determinized_states", 0);  // RE2 builds states on demand, in bounded memory.
    const Field* field = builder.find(parameters.field());
    if (field == nullptr) return parser->finish(builder.unmapped(parameters.field()), parameters);
    check_regexp_length(pattern, "Regexp Query request", builder.context());
    return parser->finish(builder.regexp(*field, pattern, options), parameters);
}

QueryPtr parse_fuzzy(QueryParser* parser, const Json& body) {
    const Parameters parameters =
        Parameters::of_field("fuzzy", body, "value fuzziness prefix_length max_expansions transpositions rewrite");
    QueryBuilder& builder = parser->builder;
    const std::string& text = required_value(parameters).text();
    FuzzyOptions options;
    options.fuzziness = Fuzziness::parse(parameters.text("fuzziness", "AUTO"));
    options.prefix_length = parameters.count("prefix_length", 0);
    options.expansions_max = parameters.count("max_expansions", options.expansions_max);
    options.has_transpositions = parameters.flag("transpositions", true);
    if (parameters.find("rewrite") != nullptr) options.rewrite = pattern_options(parameters, builder).rewrite;
    const Field* field = builder.find(parameters.field());
    return parser->finish(field ? builder.fuzzy(*field, text, options) : builder.unmapped(parameters.field()),
                          parameters);
}

}  // namespace sandstore::search::queries
