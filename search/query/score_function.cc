#include "search/query/score_function.h"

#include <algorithm>
#include <cmath>

#include "search/query/bm25.h"
#include "search/store/hash.h"

namespace sandstore::search::queries {
namespace {

constexpr size_t kExplainedValuesMax = 100;

double apply_modifier(ScoreFunction::Modifier modifier, double value) {
    using Modifier = ScoreFunction::Modifier;
    switch (modifier) {
        case Modifier::kLog:
            return std::log10(value);
        case Modifier::kLog1p:
            return std::log10(value + 1);
        case Modifier::kLog2p:
            return std::log10(value + 2);
        case Modifier::kLn:
            return std::log(value);
        case Modifier::kLn1p:
            return std::log1p(value);
        case Modifier::kLn2p:
            return std::log1p(value + 1);
        case Modifier::kSquare:
            return value * value;
        case Modifier::kSqrt:
            return std::sqrt(value);
        case Modifier::kReciprocal:
            return 1 / value;
        default:
            return value;
    }
}

}  // namespace

FunctionReader::FunctionReader(const ScoreFunction& function, uint32_t level, Workspace* workspace)
    : function_(function), workspace_(workspace) {
    using Column = ScoreFunction::Column;
    const SegmentReader& segment = workspace->segment;
    if (function.kind == ScoreFunction::Kind::kScript) {
        script_ = std::make_unique<DocumentScript>(function.script, level, workspace->budget);
        script_->enter(segment);
    } else if (function.column == Column::kIds) {
        strings_ = segment.ids();
    } else if (function.column == Column::kStrings) {
        strings_ = segment.strings(function.field);
    } else {
        numbers_ = function.column == Column::kSeqNos ? segment.seq_nos() : segment.numbers(function.field);
    }
}

double FunctionReader::number_of(int64_t stored) const {
    if (function_.column == ScoreFunction::Column::kFloating) return double_of_sortable(stored);
    return static_cast<double>(stored);
}

double FunctionReader::field_value(DocId doc, bool throws) {
    const std::optional<int64_t> stored = numbers_.first(doc);
    if (!stored && !function_.missing) {
        if (!throws) return NAN;
        illegal_argument("Missing value for field [", function_.field, "]; set [missing] in [field_value_factor]");
    }
    const double number = stored ? number_of(*stored) : *function_.missing;
    const double result = apply_modifier(function_.modifier, number * function_.factor);
    if (result < 0) {
        if (!throws) return NAN;
        illegal_argument("field value function must not produce negative scores, but got: [", java_text(result),
                         "] for field value: [", java_text(number), "]");
    }
    return result;
}

double FunctionReader::random_value(DocId doc) {
    uint64_t source = 0;
    if (function_.column == ScoreFunction::Column::kIds || function_.column == ScoreFunction::Column::kStrings) {
        const std::optional<int64_t> ordinal = strings_.ordinals().first(doc);
        if (ordinal) source = store_hash(strings_.value(*ordinal), 0);
    } else {
        source = numbers_.first(doc).value_or(INT64_MIN);
    }
    // 24 bits, so that the number is still below 1 as a float.
    return static_cast<double>(store_hash_mix(store_hash_mix(source, function_.salt), 0) >> 40) * 0x1p-24;
}

// A document without a value is at the origin.
double FunctionReader::distance(DocId doc) {
    using Mode = ScoreFunction::Mode;
    distances_.clear();
    double sum = 0;
    for (const int64_t stored : numbers_.values(doc)) {
        const double away = function_.column == ScoreFunction::Column::kPoints
                                ? arc_distance_meters(function_.origin_point, decode_point(stored))
                                : std::abs(number_of(stored) - function_.origin);
        sum += distances_.emplace_back(std::max(0.0, away - function_.offset));
    }
    const size_t count = distances_.size();
    if (count <= 1 || function_.mode == Mode::kSum) return sum;
    if (function_.mode == Mode::kAvg) return sum / static_cast<double>(count);
    std::sort(distances_.begin(), distances_.end());
    if (function_.mode == Mode::kMedian) return (distances_[(count - 1) / 2] + distances_[count / 2]) / 2;
    return function_.mode == Mode::kMin ? distances_.front() : distances_.back();
}

double FunctionReader::script_value(DocId doc, float score) {
    const double result = script_->at(doc).evaluate(score).real;
    if (result >= 0) return result;
    illegal_argument("script score function must not produce negative scores, but got: [", java_text(result), "]");
}

double FunctionReader::unweighted(DocId doc, float score) {
    using Kind = ScoreFunction::Kind;
    if (function_.kind == Kind::kScript) {
        try {
            return script_value(doc, score);
        } catch (const Error& error) {
            workspace_->defer_failure(doc, error);
            return NAN;
        }
    }
    if (function_.kind == Kind::kOne) return 1;
    if (function_.kind == Kind::kFieldValue) return field_value(doc, false);
    if (function_.kind == Kind::kRandom) return random_value(doc);
    const double away = distance(doc);
    if (away == 0) return 1;
    if (function_.kind == Kind::kGauss) return std::exp(0.5 * away * away / function_.rate);
    if (function_.kind == Kind::kExp) return std::exp(function_.rate * away);
    return std::max(0.0, (function_.rate - away) / function_.rate);
}

double FunctionReader::value(DocId doc, float score) {
    return unweighted(doc, score) * function_.weight.value_or(1);
}

std::string FunctionReader::describe_distance(DocId doc) {
    constexpr std::string_view kModes[] = {"MIN", "MAX", "AVG", "SUM", "MEDIAN"};
    const bool has_points = function_.column == ScoreFunction::Column::kPoints;
    std::string text = str_cat(kModes[static_cast<size_t>(function_.mode)], has_points ? " of: [" : "[");
    const std::span<const int64_t> values = numbers_.values(doc);
    for (size_t i = 0; i < std::min(values.size(), kExplainedValuesMax); ++i) {
        if (i > 0) text += ", ";
        if (has_points) {
            const GeoPoint point = decode_point(values[i]);
            str_append(&text, "Math.max(arcDistance(", java_text(point.latitude), ", ", java_text(point.longitude),
                       "(=doc value),", java_text(function_.origin_point.latitude), ", ",
                       java_text(function_.origin_point.longitude), "(=origin))");
        } else {
            str_append(&text, "Math.max(Math.abs(", java_text(number_of(values[i])), "(=doc value) - ",
                       java_text(function_.origin), "(=origin)))");
        }
        str_append(&text, " - ", java_text(function_.offset), "(=offset), 0)");
    }
    return text + (values.empty() ? "0.0]" : "]");
}

Json FunctionReader::explain(DocId doc, float score) {
    using Kind = ScoreFunction::Kind;
    const auto plain = static_cast<float>(function_.kind == Kind::kFieldValue ? field_value(doc, true)
                                          : function_.kind == Kind::kScript   ? script_value(doc, score)
                                                                              : unweighted(doc, score));
    const std::string& field = function_.field;
    const std::string name = function_.name.empty() ? "" : str_cat("(_name: ", function_.name, ")");
    Json tree;
    if (function_.kind == Kind::kOne) {
        tree = explanation(plain, str_cat("constant score 1.0", name, " - no function provided"));
    } else if (function_.kind == Kind::kFieldValue) {
        tree = explanation(
            plain, str_cat("field value function", name, ": ", kModifierNames[static_cast<size_t>(function_.modifier)],
                           "(doc['", field, "'].value", function_.missing ? "?:" + java_text(*function_.missing) : "",
                           " * factor=", java_text(function_.factor), ")"));
    } else if (function_.kind == Kind::kScript) {
        tree = explanation(plain, str_cat("script score function", name, ", computed with script:\"",
                                          function_.script.script->source(), '"'));
    } else if (function_.kind == Kind::kRandom) {
        tree = explanation(plain,
                           str_cat("random score function", name, " (seed: ", function_.seed, ", field: ", field, ")"));
    } else {
        const std::string away = describe_distance(doc);
        const std::string rate = java_text(std::abs(function_.rate));
        std::string formula = str_cat("max(0.0, ((", rate, " - ", away, ")/", rate, ")");
        if (function_.kind == Kind::kGauss) formula = str_cat("exp(-0.5*pow(", away, ",2.0)/", rate, ")");
        if (function_.kind == Kind::kExp) formula = str_cat("exp(- ", away, " * ", rate, ")");
        tree = explanation(plain, str_cat("Function for field ", field, name, ":"),
                           Json::array({explanation(plain, std::move(formula))}));
    }
    if (!function_.weight) return tree;
    return explanation(plain * *function_.weight,
                       "product of:", Json::array({tree, explanation(*function_.weight, "weight")}));
}

}  // namespace sandstore::search::queries
