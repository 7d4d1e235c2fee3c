// Writes results as JSON text, because a tree of Json values for thousands of buckets would be large and slow.
#include "search/aggregations/geo.h"
#include "search/aggregations/result.h"
#include "search/aggregations/tables.h"
#include "search/base/error.h"

namespace sandstore::search::aggs {
namespace {

class Renderer {
 public:
    explicit Renderer(const Reduction& reduction) : reduction_(reduction) {}

    std::string take() { return std::exchange(out_, {}); }

    std::string name_of(const Spec& spec) const {
        if (!reduction_.options.has_typed_keys) return spec.name;
        if (spec.type != Type::kTerms) return str_cat(info_of(spec.type).typed_name, '#', spec.name);
        const ValueKind kind = reduction_.bindings[spec.id].kind;
        return str_cat(kind == ValueKind::kLong ? 'l' : (kind == ValueKind::kDouble ? 'd' : 's'), "terms#", spec.name);
    }

    void result(const Result& result) {
        const Spec& spec = *result.spec;
        out_ += '{';
        if (!spec.meta.is_null()) raw("meta", spec.meta.dump());
        if (spec.is_single_bucket()) {
            integer("doc_count", result.buckets[0].count);
            children(result.buckets[0]);
        } else if (spec.is_multi_bucket()) {
            buckets(result);
        } else if (spec.type == Type::kStats || spec.type == Type::kExtendedStats || spec.type == Type::kStatsBucket) {
            stats(result);
        } else if (spec.is_percentiles()) {
            percentiles(result);
        } else if (spec.is_geo_metric()) {
            if (result.json != "{}") separate();
            out_.append(result.json, 1, result.json.size() - 2);
        } else if (spec.type == Type::kTopHits) {
            raw("hits", result.json);
        } else if (spec.type == Type::kValueCount || spec.type == Type::kCardinality) {
            integer("value", saturated_long(value_of(result, "")));
        } else {
            single_value(result);
        }
        out_ += '}';
        charge();
    }

    void composite_key(const Spec& spec, const Bucket& bucket) {
        out_ += '{';
        for (size_t at = 0; at < spec.sources.size(); ++at) {
            const Spec& source = spec.sources[at];
            const Key& key = bucket.keys[at];
            const ValueFormat& format = reduction_.format_of(source);
            if (key.kind == ValueKind::kNull) {
                raw(source.name, "null");
            } else if (source.is_grid()) {
                text(source.name, cell_name(source, key.number));
            } else if (key.kind == ValueKind::kString || (!source.format.empty() && !format.is_raw())) {
                text(source.name, format.format(key));
            } else if (format.kind() == ValueFormat::Kind::kBoolean) {
                raw(source.name, format.format(key));
            } else {
                number(source.name, key);
            }
        }
        out_ += '}';
    }

 private:
    void charge() {
        reduction_.options.budget->work(1);
        if (out_.size() > charged_bytes_) {
            reduction_.options.budget->reserve(out_.size() - charged_bytes_, kMemoryPurpose);
        }
        charged_bytes_ = out_.size();
    }

    void separate() {
        if (out_.back() != '{' && out_.back() != '[') out_ += ',';
    }
    void member(std::string_view name) {
        separate();
        append_json_string(&out_, name);
        out_ += ':';
    }
    void raw(std::string_view name, std::string_view json) {
        member(name);
        out_ += json;
    }
    void text(std::string_view name, std::string_view value) {
        member(name);
        append_json_string(&out_, value);
    }
    void integer(std::string_view name, int64_t value) { raw(name, TextPiece(value).text()); }
    void number(std::string_view name, double value) {
        if (!std::isfinite(value)) return text(name, java_text(value));
        raw(name, java_text(value));
    }
    void number(std::string_view name, const Key& key) {
        if (key.kind == ValueKind::kLong) return integer(name, key.number);
        number(name, key.as_double());
    }
    // Null unless `has_value`. With a format, the value follows once more as a string.
    void formatted(std::string_view name, double value, bool has_value, const ValueFormat& format) {
        if (!has_value) return raw(name, "null");
        number(name, value);
        if (!format.is_raw()) text(str_cat(name, "_as_string"), format.format(value));
    }

    void children(const Bucket& bucket) {
        for (const Result& child : bucket.children) {
            if (child.spec == nullptr) continue;
            member(name_of(*child.spec));
            result(child);
        }
    }

    void buckets(const Result& result) {
        const Spec& spec = *result.spec;
        if (spec.is_terms()) {
            integer("doc_count_error_upper_bound", result.error);
            integer("sum_other_doc_count", result.other_count);
        }
        if (spec.type == Type::kComposite && !result.json.empty()) raw("after_key", result.json);
        raw("buckets", spec.keyed ? "{" : "[");
        for (const Bucket& bucket : result.buckets) {
            if (spec.keyed) {
                member(key_as_string(spec, bucket, reduction_));
            } else {
                separate();
            }
            out_ += '{';
            bucket_key(spec, bucket);
            integer("doc_count", bucket.count);
            if (spec.show_term_doc_count_error) integer("doc_count_error_upper_bound", bucket.error);
            children(bucket);
            out_ += '}';
            charge();
        }
        out_ += spec.keyed ? '}' : ']';
        if (spec.type == Type::kAutoDateHistogram) raw("interval", result.json);
    }

    void multi_terms_key(const Spec& spec, const Bucket& bucket) {
        raw("key", "[");
        for (size_t at = 0; at < spec.sources.size(); ++at) {
            const ValueFormat& format = reduction_.format_of(spec.sources[at]);
            const Key& key = bucket.keys[at];
            separate();
            if (key.kind != ValueKind::kString && (format.is_raw() || format.kind() == ValueFormat::Kind::kBoolean)) {
                out_ += format.format(key);
            } else {
                append_json_string(&out_, format.format(key));
            }
        }
        out_ += ']';
        text("key_as_string", key_as_string(spec, bucket, reduction_));
    }

    void bucket_key(const Spec& spec, const Bucket& bucket) {
        const ValueFormat& format = reduction_.format_of(spec);
        if (spec.type == Type::kComposite) {
            member("key");
            composite_key(spec, bucket);
        } else if (spec.is_range()) {
            const Binding::Range& range = reduction_.bindings[spec.id].ranges[bucket.key.number];
            if (!spec.keyed) text("key", bucket.key.text);
            if (!std::isinf(range.from)) formatted("from", range.from, true, format);
            if (!std::isinf(range.to)) formatted("to", range.to, true, format);
        } else if (spec.is_grid()) {
            text("key", bucket.key.text);
        } else if (spec.type == Type::kMultiTerms) {
            multi_terms_key(spec, bucket);
        } else if (spec.is_histogram() || spec.type == Type::kAutoDateHistogram) {
            if (!format.is_raw()) text("key_as_string", format.format(bucket.key));
            number("key", bucket.key);
        } else if (spec.type == Type::kTerms) {
            if (bucket.key.kind == ValueKind::kString) return text("key", format.format(bucket.key));
            number("key", bucket.key);
            if (!format.is_raw()) text("key_as_string", format.format(bucket.key));
        }
    }

    void single_value(const Result& result) {
        const Spec& spec = *result.spec;
        const ValueFormat& format = reduction_.format_of(spec);
        const double value = value_of(result, "");
        const bool is_plain_sum = spec.type == Type::kSum || (spec.type == Type::kAvg && result.stats.count > 0);
        formatted("value", value, std::isfinite(value) || is_plain_sum, format);
        if (result.values.size() > 1)
            formatted("normalized_value", result.values[1], std::isfinite(result.values[1]), format);
        if (!result.json.empty()) raw("keys", result.json);
    }

    // Writes the values with these names, as strings unless `format` is null. Stats knows each as `prefix` + name.
    void stat_values(const Result& result, std::initializer_list<std::string_view> names, const ValueFormat* format,
                     std::string_view prefix = "") {
        for (const std::string_view name : names) {
            const double value = value_of(result, str_cat(prefix, name));
            if (format != nullptr && format->kind() == ValueFormat::Kind::kBoolean && prefix.empty()) {
                raw(str_cat(name, "_as_string"), format->format(value));  // OpenSearch leaves out the quotes.
            } else if (format != nullptr) {
                text(str_cat(name, prefix.empty() ? "_as_string" : ""), format->format(value));
            } else if (result.stats.count == 0 && name != "sum") {
                raw(name, "null");
            } else {
                number(name, value);
            }
        }
    }

    void stats(const Result& result) {
        std::vector<const ValueFormat*> formats = {nullptr};
        const ValueFormat& own_format = reduction_.format_of(*result.spec);
        if (result.stats.count > 0 && !own_format.is_raw()) formats.push_back(&own_format);
        integer("count", result.stats.count);
        for (const ValueFormat* format : formats) stat_values(result, {"min", "max", "avg", "sum"}, format);
        if (result.spec->type != Type::kExtendedStats) return;
        for (const ValueFormat* format : formats) {
            stat_values(result,
                        {"sum_of_squares", "variance", "variance_population", "variance_sampling", "std_deviation",
                         "std_deviation_population", "std_deviation_sampling"},
                        format);
            raw(format == nullptr ? "std_deviation_bounds" : "std_deviation_bounds_as_string", "{");
            stat_values(result,
                        {"upper", "lower", "upper_population", "lower_population", "upper_sampling", "lower_sampling"},
                        format, "std_");
            out_ += '}';
        }
    }

    void percentiles(const Result& result) {
        const Spec& spec = *result.spec;
        raw("values", spec.keyed ? "{" : "[");
        for (size_t at = 0; at < spec.percents.size(); ++at) {
            if (!spec.keyed) {
                separate();
                out_ += '{';
                number("key", spec.percents[at]);
            }
            const double value = result.values[at];
            formatted(spec.keyed ? java_text(spec.percents[at]) : "value", value, !std::isnan(value),
                      reduction_.format_of(spec));
            if (!spec.keyed) out_ += '}';
        }
        out_ += spec.keyed ? '}' : ']';
    }

    const Reduction& reduction_;
    std::string out_;
    size_t charged_bytes_ = 0;
};

}  // namespace

Json render_results(const std::vector<Result>& results, const Reduction& reduction) {
    Json json = Json::object();
    for (const Result& result : results) {
        Renderer renderer(reduction);
        renderer.result(result);
        json.add(renderer.name_of(*result.spec), Json::raw(renderer.take()));
    }
    return json;
}

std::string render_composite_key(const Spec& composite, const Bucket& bucket, const Reduction& reduction) {
    Renderer renderer(reduction);
    renderer.composite_key(composite, bucket);
    return renderer.take();
}

std::string key_as_string(const Spec& spec, const Bucket& bucket, const Reduction& reduction) {
    if (spec.is_grid()) return bucket.key.text;
    if (spec.sources.empty()) return reduction.format_of(spec).format(bucket.key);
    std::string text;
    if (spec.type == Type::kMultiTerms) {
        for (size_t at = 0; at < spec.sources.size(); ++at) {
            str_append(&text, at == 0 ? "" : "|", reduction.format_of(spec.sources[at]).format(bucket.keys[at]));
        }
        return text;
    }
    for (size_t at = 0; at < spec.sources.size(); ++at) {
        const Key& key = bucket.keys[at];
        str_append(&text, at == 0 ? "{" : ", ", spec.sources[at].name, '=',
                   key.kind == ValueKind::kNull ? "null" : reduction.format_of(spec.sources[at]).format(key));
    }
    return text + '}';
}

}  // namespace sandstore::search::aggs
