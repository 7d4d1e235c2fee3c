// The structure of an aggregation request: names, types and sub-aggregations.
#include <algorithm>

#include "search/aggregations/script_pipelines.h"
#include "search/aggregations/spec.h"
#include "search/base/error.h"
#include "search/query/query.h"
#include "search/script/script.h"

namespace sandstore::search {

std::optional<size_t> AggregationSpec::find_child(std::string_view child_name) const {
    for (size_t at = 0; at < children.size(); ++at) {
        if (children[at].name == child_name) return at;
    }
    return std::nullopt;
}

namespace aggs {
namespace {

constexpr size_t kAggregationsMax = 2048;
constexpr int kAggregationDepthMax = 32;
constexpr size_t kCompositeSourcesMax = 64;

constexpr std::string_view kSourceOptions = " missing format value_type script ";
constexpr std::string_view kSiblingOptions = " buckets_path gap_policy format ";

// In the order of Type.
constexpr TypeInfo kTypes[] = {
    {"", "", ""},
    {"filter", "filter", ""},
    {"missing", "missing", " field "},
    {"nested", "nested", " path "},
    {"reverse_nested", "reverse_nested", " path "},
    {"global", "global", ""},
    {"terms", "",
     " field size shard_size min_doc_count shard_min_doc_count show_term_doc_count_error order include exclude "
     "collect_mode execution_hint "},
    {"multi_terms", "multi_terms",
     " terms size shard_size min_doc_count shard_min_doc_count show_term_doc_count_error order collect_mode "},
    {"histogram", "histogram", " field interval offset keyed min_doc_count extended_bounds hard_bounds order "},
    {"date_histogram", "date_histogram",
     " field interval calendar_interval fixed_interval time_zone offset keyed min_doc_count extended_bounds "
     "hard_bounds order "},
    {"auto_date_histogram", "auto_date_histogram", " field buckets minimum_interval time_zone "},
    {"range", "range", " field ranges keyed "},
    {"date_range", "date_range", " field ranges keyed time_zone "},
    {"geo_distance", "geo_distance", " field ranges keyed origin unit distance_type "},
    {"geohash_grid", "geohash_grid", " field precision size shard_size bounds "},
    {"geotile_grid", "geotile_grid", " field precision size shard_size bounds "},
    {"filters", "filters", " filters other_bucket other_bucket_key "},
    {"composite", "composite", " sources size after "},
    {"min", "min", " field "},
    {"max", "max", " field "},
    {"sum", "sum", " field "},
    {"avg", "avg", " field "},
    {"value_count", "value_count", " field "},
    {"stats", "stats", " field "},
    {"extended_stats", "extended_stats", " field sigma "},
    {"cardinality", "cardinality", " field precision_threshold execution_hint "},
    {"percentiles", "tdigest_percentiles", " field percents keyed tdigest hdr "},
    {"percentile_ranks", "tdigest_percentile_ranks", " field values keyed tdigest hdr "},
    {"geo_bounds", "geo_bounds", " field wrap_longitude "},
    {"geo_centroid", "geo_centroid", " field "},
    {"top_hits", "top_hits", ""},
    {"derivative", "derivative", " buckets_path gap_policy format unit "},
    {"cumulative_sum", "simple_value", " buckets_path format "},
    {"bucket_sort", "", " sort from size gap_policy "},
    {"bucket_script", "simple_value", " buckets_path script gap_policy format "},
    {"bucket_selector", "", " buckets_path script gap_policy "},
    {"moving_fn", "simple_value", " buckets_path script window shift gap_policy format "},
    {"moving_avg", "simple_value", " buckets_path model settings window predict minimize gap_policy format "},
    {"min_bucket", "bucket_metric_value", kSiblingOptions},
    {"max_bucket", "bucket_metric_value", kSiblingOptions},
    {"sum_bucket", "simple_value", kSiblingOptions},
    {"avg_bucket", "simple_value", kSiblingOptions},
    {"stats_bucket", "stats_bucket", kSiblingOptions},
};
static_assert(std::size(kTypes) == static_cast<size_t>(Type::kStatsBucket) + 1);

constexpr std::string_view kUnsupportedTypes =
    " adjacency_matrix children diversified_sampler "
    "extended_stats_bucket geohex_grid ip_range "
    "matrix_stats median_absolute_deviation parent percentiles_bucket "
    "rare_terms sampler scripted_metric serial_diff significant_terms significant_text "
    "variable_width_histogram weighted_avg ";

bool is_listed(std::string_view list, const std::string& word) {
    return word.find(' ') == std::string::npos && list.find(str_cat(' ', word, ' ')) != std::string_view::npos;
}

Type type_named(const std::string& name) {
    for (size_t at = 1; at < std::size(kTypes); ++at) {
        if (kTypes[at].name == name) return static_cast<Type>(at);
    }
    if (is_listed(kUnsupportedTypes, name)) unsupported("the [", name, "] aggregation");
    parsing_error("Unknown aggregation type [", name, "]");
}

class RequestParser {
 public:
    Spec parse(const Json& json) {
        Spec root;
        parse_children(json, 1, &root);
        link_children(&root);
        root.id = next_id();
        return root;
    }

 private:
    size_t next_id() {
        if (ids_ > kAggregationsMax) illegal_argument("a request may have at most ", kAggregationsMax, " aggregations");
        return ids_++;
    }

    void parse_children(const Json& json, int depth, Spec* parent) {
        if (!json.is_object()) parsing_error("Unknown key for a ", json.token_name(), " in [aggs].");
        if (depth > kAggregationDepthMax && !json.members().empty()) {
            illegal_argument("aggregations may be nested at most ", kAggregationDepthMax, " levels deep");
        }
        for (const auto& [name, definition] : json.members()) {
            if (name.empty() || name.find_first_of("[]>") != std::string::npos) {
                parsing_error("Invalid aggregation name [", name,
                              "]. Aggregation names can contain any character except '[', ']', and '>'");
            }
            if (!definition.is_object()) {
                parsing_error("Aggregation definition for [", name, " starts with a [", definition.token_name(),
                              "], expected a [START_OBJECT].");
            }
            Spec& child = parent->children.emplace_back();
            child.name = name;
            child.id = next_id();
            parse_definition(definition, depth, &child);
        }
    }

    void parse_definition(const Json& definition, int depth, Spec* spec) {
        const Json* children = nullptr;
        for (const auto& [key, value] : definition.members()) {
            if (!value.is_object()) {
                parsing_error("Expected [START_OBJECT] under [", key, "], but got a [", value.token_name(), "] in [",
                              spec->name, "]");
            }
            if (key == "meta") {
                spec->meta = value;
            } else if (key == "aggs" || key == "aggregations") {
                if (children != nullptr)
                    parsing_error("Found two sub aggregation definitions under [", spec->name, "]");
                children = &value;
            } else if (spec->type != Type::kRoot) {
                parsing_error("Found two aggregation type definitions in [", spec->name, "]: [",
                              info_of(spec->type).name, "] and [", key, "]");
            } else {
                spec->type = type_named(key);
                parse_body(value, spec);
            }
        }
        if (spec->type == Type::kRoot) parsing_error("Missing definition for aggregation [", spec->name, "]");
        if (children != nullptr) parse_children(*children, depth + 1, spec);
        if (!spec->children.empty() && spec->type > Type::kComposite) {
            fail(400, "aggregation_initialization_exception", "Aggregator [", spec->name, "] of type [",
                 info_of(spec->type).name, "] cannot accept sub-aggregations");
        }
        link_children(spec);
    }

    void parse_body(const Json& body, Spec* spec) {
        spec->min_doc_count = spec->is_terms() ? 1 : 0;
        spec->keyed = spec->is_percentiles();
        if (spec->type == Type::kFilter) {
            spec->filters.push_back({"", body});
        } else if (spec->type == Type::kTopHits) {
            spec->top_hits = body;
        } else if (spec->is_script_pipeline()) {
            read_script_pipeline(body, spec);
        } else {
            const std::string_view options = info_of(spec->type).options;
            read_options(body, options, is_listed(options, "field") ? kSourceOptions : "", spec);
        }
        for (const Json::Member& filter : spec->filters) check_query_syntax(filter.value);
        complete_options(spec);
    }

    void read_options(const Json& body, std::string_view options, std::string_view more_options, Spec* spec) {
        const std::string_view type = info_of(spec->type).name;
        for (const auto& [key, value] : body.members()) {
            if (!is_listed(options, key) && !is_listed(more_options, key)) {
                fail(400, "x_content_parse_exception", "[", type, "] unknown field [", key, "]");
            }
            if (key == "script") {
                // Only the sources of a composite list it among their own options.
                if (is_listed(options, "script")) unsupported("a script in a source of [composite]");
                spec->script = Script::compile(value, ScriptContext::kAggregation);
                continue;
            }
            if (key == "minimum_interval" && value.is_null()) continue;  // Java clients send it when it is unset.
            if (key == "hdr") unsupported("the [hdr] method of [", type, "]");
            if (key == "sources") {
                parse_sources(value, spec);
                continue;
            }
            if (key == "terms") {
                parse_term_sources(value, spec);
                continue;
            }
            try {
                read_option(key, value, spec);
            } catch (const Error& cause) {
                Error error(400, "x_content_parse_exception",
                            str_cat("[", type, "] failed to parse field [", key, "]"));
                error.caused_by(cause);
                throw Error(std::move(error));
            }
        }
    }

    void parse_sources(const Json& sources, Spec* spec) {
        if (sources.items().empty())
            fail(400, "x_content_parse_exception", "[composite] failed to parse field [sources]");
        if (sources.items().size() > kCompositeSourcesMax) {
            illegal_argument("a composite aggregation may have at most ", kCompositeSourcesMax, " sources");
        }
        for (const Json& item : sources.items()) {
            const auto& named = item.members();
            if (named.size() != 1 || named[0].value.members().size() != 1 ||
                !named[0].value.members()[0].value.is_object()) {
                parsing_error("a source of [composite] must have the form {\"name\": {\"type\": {...}}}");
            }
            for (const Spec& other : spec->sources) {
                if (other.name != named[0].key) continue;
                illegal_argument("Composite source names must be unique, found duplicates: [", other.name, "]");
            }
            Spec& source = spec->sources.emplace_back();
            source.name = named[0].key;
            source.id = next_id();
            parse_source(named[0].value.members()[0], &source);
        }
    }

    void parse_term_sources(const Json& terms, Spec* spec) {
        if (terms.items().size() > kCompositeSourcesMax) {
            illegal_argument("a multi_terms aggregation may have at most ", kCompositeSourcesMax, " terms");
        }
        for (const Json& item : terms.as_array("terms")) {
            Spec& source = spec->sources.emplace_back();
            source.type = Type::kTerms;
            source.name = spec->name;
            source.id = next_id();
            read_options(item, " field time_zone exclude ", kSourceOptions, &source);
            complete_options(&source);
        }
    }

    void parse_source(const Json::Member& definition, Spec* source) {
        source->type = type_named(definition.key);
        if (source->type != Type::kTerms && source->type != Type::kGeotileGrid && !source->is_histogram()) {
            parsing_error("invalid source type: ", definition.key);
        }
        Json body = definition.value;
        if (const Json* order = body.find("order")) {
            read_option("source_order", *order, source);
            body.erase("order");
        }
        std::string_view options = source->type == Type::kTerms ? "" : " interval ";
        if (source->is_grid()) options = " precision bounds ";
        if (source->type == Type::kDateHistogram) {
            options = " interval calendar_interval fixed_interval time_zone offset ";
        }
        read_options(body, " field format value_type script missing_bucket missing_order ", options, source);
        if (source->is_missing_last && !source->missing_bucket) {
            illegal_argument("missing_order require missing_bucket is true");
        }
        complete_options(source);
    }

    size_t ids_ = 0;
};

}  // namespace

const TypeInfo& info_of(Type type) {
    return kTypes[static_cast<size_t>(type)];
}

Spec parse_request(const Json& json) {
    return RequestParser().parse(json);
}

void execution_error(std::string reason) {
    throw_error(400, "aggregation_execution_exception", std::move(reason));
}

}  // namespace aggs
}  // namespace sandstore::search
