#include "search/aggregations/script_pipelines.h"

#include <cmath>

#include "search/aggregations/tables.h"
#include "search/script/script.h"

namespace sandstore::search::aggs {
namespace {

constexpr size_t kScriptPathsMax = 256;

void read_named_paths(const Json& value, Spec* spec) {
    if (value.items().size() + value.members().size() > kScriptPathsMax) {
        illegal_argument("[buckets_path] may have at most ", kScriptPathsMax, " entries");
    }
    const auto add = [&](std::string name, const Json& path) {
        spec->named_paths.emplace_back(std::move(name), parse_path(path.as_string("buckets_path")));
    };
    if (value.is_scalar()) add("_value", value);
    for (const Json& item : value.items()) add(str_cat("_value", spec->named_paths.size()), item);
    for (const auto& [name, path] : value.members()) add(name, path);
}

int64_t read_positive(const std::string& key, const Json& value, const Spec& spec) {
    const int32_t number = value.as_int32(key);
    if (number <= 0) illegal_argument("[", key, "] must be a positive integer in [", spec.name, "]");
    return number;
}

void read_moving_model(const Json& body, Spec* spec) {
    constexpr std::string_view kModels[] = {"simple", "linear", "ewma", "holt", "holt_winters"};
    constexpr std::string_view kSettings[] = {"", "", " alpha ", " alpha beta ", " alpha beta gamma period type pad "};
    const std::string name = body.find("model") != nullptr ? body.get("model").as_string("model") : "simple";
    const auto kind = static_cast<size_t>(std::ranges::find(kModels, name) - kModels);
    if (kind == std::size(kModels)) parsing_error("Unknown model [", name, "] in [", spec->name, "]");
    MovingModel& model = spec->moving_model;
    model.kind = static_cast<MovingModel::Kind>(kind);
    const bool is_seasonal = model.kind == MovingModel::Kind::kHoltWinters;
    if (body.find("minimize") != nullptr ? body.get("minimize").as_bool("minimize") : is_seasonal) {
        unsupported("[minimize] in [moving_avg], whose result is random; set it to false");
    }
    if (body.find("settings") != nullptr) body.get("settings").as_object("settings");
    for (const auto& [key, value] : body.get("settings").members()) {
        if (key.find(' ') != std::string::npos || kSettings[kind].find(str_cat(' ', key, ' ')) == std::string::npos) {
            parsing_error("Could not parse settings for model [", name, "]: unknown setting [", key, "]");
        }
        if (key == "period") {
            model.period = read_positive(key, value, *spec);
        } else if (key == "type") {
            model.is_multiplicative = value.text() == "mult";
            if (!model.is_multiplicative && value.text() != "add") parsing_error("[type] must be [add] or [mult]");
        } else if (key != "pad") {
            const double factor = value.as_double(key);
            if (factor < 0 || factor > 1) parsing_error("Parameter [", key, "] must be between 0-1 inclusive.");
            (key == "alpha" ? model.alpha : key == "beta" ? model.beta : model.gamma) = factor;
        }
    }
    if (is_seasonal && static_cast<size_t>(spec->window) < model.values_min()) {
        illegal_argument("Field [window] must be at least twice as large as the period when using Holt-Winters.");
    }
}

void set_pipeline_value(Bucket* bucket, size_t position, const Spec& pipeline, double value) {
    bucket->children[position].spec = &pipeline;
    bucket->children[position].values = {value};
}

void run_bucket_script(size_t position, Result* parent, const Reduction& reduction) {
    using painless::Value;
    const Spec& pipeline = parent->spec->children[position];
    const bool selects = pipeline.type == Type::kBucketSelector;
    ScriptRunner runner(*pipeline.script, reduction.options.budget);
    std::vector<Bucket> kept;
    for (Bucket& bucket : parent->buckets) {
        bool is_gap = false;
        for (const auto& [name, path] : pipeline.named_paths) {
            const std::optional<double> value = read_path(pipeline, *parent->spec, bucket, path, reduction);
            is_gap = is_gap || std::isnan(value.value_or(NAN));
            runner.set_param(name, value ? Value::of_double(*value) : Value());
        }
        if (selects) {
            if (runner.evaluate().integer != 0) kept.push_back(std::move(bucket));
        } else if (!is_gap || pipeline.inserts_zeros) {
            runner.run([&](painless::Machine& machine) {
                const Value result = runner.execute();
                if (result.is_null()) return;
                set_pipeline_value(&bucket, position, pipeline,
                                   machine.cast(result, painless::Type::kDouble, true).real);
            });
        }
    }
    if (selects) parent->buckets = std::move(kept);
}

// The buckets that are not gaps.
struct Series {
    // The `size` values before the one at `end`, as far as they exist.
    std::span<const double> window(int64_t end, int64_t size) const {
        const auto clamp = [&](int64_t at) { return std::clamp<int64_t>(at, 0, static_cast<int64_t>(values.size())); };
        return {values.data() + clamp(end - size), values.data() + clamp(end)};
    }

    std::vector<double> values;
    std::vector<size_t> buckets;
};

double run_moving_function(ScriptRunner* runner, std::span<const double> window) {
    return runner->run([&](painless::Machine& machine) {
        std::vector<painless::Value> values(window.size());
        std::ranges::transform(window, values.begin(), painless::Value::of_double);
        runner->set_input(painless::kValuesInput, machine.make_list(std::move(values), painless::Type::kDoubleArray));
        return runner->execute().real;
    });
}

// Fills the buckets after the last value, and adds more as needed.
void add_predictions(size_t position, const Series& series, Result* parent, const Reduction& reduction) {
    const Spec& histogram = *parent->spec;
    const Spec& pipeline = histogram.children[position];
    std::vector<Bucket>& buckets = parent->buckets;
    const std::span<const double> window = series.window(static_cast<int64_t>(series.values.size()), pipeline.window);
    if (histogram.order.empty() || histogram.order[0].by != SortCriterion::By::kKey ||
        histogram.order[0].is_descending) {
        unsupported("[predict] unless the buckets are those of a histogram or a date_histogram in ascending order");
    }
    const size_t first = series.buckets.empty() ? 1 : series.buckets.back() + 1;
    if (first + pipeline.predict > reduction.options.buckets_max) {
        too_many_buckets(reduction.options.buckets_max, first + pipeline.predict);
    }
    for (size_t ahead = 0; ahead < static_cast<size_t>(pipeline.predict); ++ahead) {
        reduction.options.budget->work(window.size() + 1);
        if (first + ahead == buckets.size()) {
            reduction.options.budget->reserve(sizeof(Bucket) + histogram.children.size() * sizeof(Result),
                                              kMemoryPurpose);
            Key key = buckets.back().key;
            if (histogram.type == Type::kDateHistogram) {
                key.number = histogram.rounding.next(key.number);
            } else {
                const double middle = key.as_double() + histogram.interval * 1.5;
                key.number = sortable_of(histogram_key(histogram, histogram_index(histogram, middle)));
            }
            buckets.emplace_back().key = std::move(key);
            buckets.back().children.resize(histogram.children.size());
        }
        set_pipeline_value(&buckets[first + ahead], position, pipeline, pipeline.moving_model.forecast(window, ahead));
    }
}

void run_moving_window(size_t position, Result* parent, const Reduction& reduction) {
    const Spec& pipeline = parent->spec->children[position];
    Series series;
    for (size_t at = 0; at < parent->buckets.size(); ++at) {
        const double value =
            read_path(pipeline, *parent->spec, parent->buckets[at], pipeline.buckets_path, reduction).value_or(NAN);
        if (std::isnan(value)) continue;
        series.values.push_back(value);
        series.buckets.push_back(at);
    }
    std::optional<ScriptRunner> runner;
    if (pipeline.script) runner.emplace(*pipeline.script, reduction.options.budget);
    for (size_t at = 0; at < series.values.size(); ++at) {
        const std::span<const double> window =
            series.window(static_cast<int64_t>(at) + pipeline.shift, pipeline.window);
        reduction.options.budget->work(window.size());
        if (!runner && window.size() < pipeline.moving_model.values_min()) continue;
        set_pipeline_value(&parent->buckets[series.buckets[at]], position, pipeline,
                           runner ? run_moving_function(&*runner, window) : pipeline.moving_model.forecast(window));
    }
    if (pipeline.predict > 0 && !parent->buckets.empty()) add_predictions(position, series, parent, reduction);
}

}  // namespace

void read_script_pipeline(const Json& body, Spec* spec) {
    const TypeInfo& info = info_of(spec->type);
    for (const auto& [key, value] : body.members()) {
        if (key.find(' ') != std::string::npos || info.options.find(str_cat(' ', key, ' ')) == std::string::npos) {
            fail(400, "x_content_parse_exception", "[", info.name, "] unknown field [", key, "]");
        }
        if (key == "buckets_path" && spec->has_named_paths()) {
            read_named_paths(value, spec);
        } else if (key == "buckets_path" || key == "gap_policy" || key == "format") {
            read_option(key, value, spec);
        } else if (key == "window" || key == "predict") {
            (key == "window" ? spec->window : spec->predict) = read_positive(key, value, *spec);
        } else if (key == "shift") {
            spec->shift = value.as_int32(key);
        }
    }
    const auto require = [&](std::string_view key) {
        if (body.find(key) == nullptr) illegal_argument("Required [", key, "]");
    };
    require("buckets_path");
    if (spec->type == Type::kMovingAvg) return read_moving_model(body, spec);
    require("script");
    if (spec->type == Type::kMovingFn) require("window");
    const ScriptContext of_buckets =
        spec->type == Type::kBucketScript ? ScriptContext::kBucketScript : ScriptContext::kBucketSelector;
    spec->script =
        Script::compile(body.get("script"), spec->has_named_paths() ? of_buckets : ScriptContext::kMovingFunction);
}

void run_script_pipeline(size_t position, Result* parent, const Reduction& reduction) {
    (parent->spec->children[position].has_named_paths() ? run_bucket_script : run_moving_window)(position, parent,
                                                                                                 reduction);
}

}  // namespace sandstore::search::aggs
