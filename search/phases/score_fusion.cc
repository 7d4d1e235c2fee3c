#include "search/phases/score_fusion.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "search/base/error.h"
#include "search/query/parameters.h"

namespace sandstore::search {
namespace {

constexpr float kLowestNormalizedScore = 0.001F;  // For min_max, which keeps the worst match above a miss.
constexpr float kWeightSumTolerance = 0.01F;

void check_pipeline_keys(const Json& object, std::string_view name, std::string_view known) {
    if (object.is_null()) return;
    for (const Json::Member& member : object.as_object(name)) {
        if (!queries::has_word(known, member.key))
            unsupported("[", member.key, "] in [", name, "] of a search pipeline");
    }
}

size_t parse_technique(const Json& step, std::string_view name, std::initializer_list<std::string_view> known) {
    const Json& technique = step.get("technique");
    if (technique.is_null()) return 0;
    const auto* found = std::ranges::find(known, technique.as_string("technique"));
    if (found == known.end()) unsupported("the ", name, " technique [", technique.text(), "]");
    return static_cast<size_t>(found - known.begin());
}

ScoreFusion parse_normalization_processor(const Json& body) {
    check_pipeline_keys(body, "normalization-processor", "normalization combination tag description ignore_failure");
    const Json& normalization = body.get("normalization");
    const Json& combination = body.get("combination");
    check_pipeline_keys(normalization, "normalization", "technique");
    check_pipeline_keys(combination, "combination", "technique parameters");
    check_pipeline_keys(combination.get("parameters"), "parameters", "weights");
    ScoreFusion fusion;
    fusion.normalization =
        static_cast<ScoreFusion::Normalization>(parse_technique(normalization, "normalization", {"min_max", "l2"}));
    fusion.combination = static_cast<ScoreFusion::Combination>(
        parse_technique(combination, "combination", {"arithmetic_mean", "geometric_mean", "harmonic_mean"}));
    const Json& weights = combination.get("parameters").get("weights");
    if (weights.is_null()) return fusion;
    float sum = 0;
    for (const Json& item : weights.as_array("weights")) {
        const double weight = item.as_double("weights");
        if (weight < 0 || weight > 1) {
            illegal_argument("all weights must be in range [0.0 ... 1.0], submitted weights: ", weights.dump());
        }
        sum += fusion.weights.emplace_back(static_cast<float>(weight));
    }
    if (std::abs(sum - 1) > kWeightSumTolerance) {
        illegal_argument("sum of weights for combination must be equal to 1.0, submitted weights: ", weights.dump());
    }
    return fusion;
}

// A miss becomes 0.
void normalize_part(ScoreFusion::Normalization technique, size_t part, size_t width, std::vector<float>* scores) {
    float min = std::numeric_limits<float>::max();
    float max = std::numeric_limits<float>::denorm_min();
    float squares = 0;
    for (size_t at = part; at < scores->size(); at += width) {
        const float score = (*scores)[at];
        if (std::isnan(score)) continue;
        min = std::min(min, score);
        max = std::max(max, score);
        squares += score * score;
    }
    for (size_t at = part; at < scores->size(); at += width) {
        float& score = (*scores)[at];
        if (std::isnan(score)) {
            score = 0;
        } else if (technique == ScoreFusion::Normalization::kL2) {
            score = squares == 0 ? 0 : score / std::sqrt(squares);
        } else {
            score = min == max ? 1 : (score - min) / (max - min);
            if (score == 0) score = kLowestNormalizedScore;
        }
    }
}

}  // namespace

std::optional<ScoreFusion> ScoreFusion::of_pipeline(const Json& pipeline) {
    std::optional<ScoreFusion> fusion;
    for (const auto& [key, value] : pipeline.as_object("search pipeline")) {
        if (key == "description" || key == "version") continue;
        if (!queries::has_word("request_processors response_processors phase_results_processors", key)) {
            fail(400, "parse_exception", "a search pipeline doesn't support the configuration parameter [", key, "]");
        }
        for (const Json& entry : value.as_array(key)) {
            for (const auto& [type, body] : entry.as_object(key)) {
                if (key != "phase_results_processors" || type != "normalization-processor") {
                    unsupported("the search processor [", type,
                                "]; a search pipeline may have only a "
                                "[normalization-processor] in [phase_results_processors]");
                }
                if (fusion) unsupported("more than one [normalization-processor] in a search pipeline");
                fusion = parse_normalization_processor(body);
            }
        }
    }
    return fusion;
}

std::vector<float> ScoreFusion::fuse(std::vector<float> scores, size_t width) const {
    if (width == 0) return {};
    for (size_t part = 0; part < width; ++part) normalize_part(normalization, part, width, &scores);
    std::vector<float> fused;
    fused.reserve(scores.size() / width);
    for (size_t first = 0; first < scores.size(); first += width) {
        float sum = 0;
        float weight_sum = 0;
        for (size_t part = 0; part < width; ++part) {
            const float score = scores[first + part];
            if (score <= 0 && combination != Combination::kArithmeticMean) continue;
            const float weight = weights.empty() ? 1 : weights[part];
            weight_sum += weight;
            if (combination == Combination::kArithmeticMean) sum += weight * score;
            if (combination == Combination::kGeometricMean) sum += weight * std::log(score);
            if (combination == Combination::kHarmonicMean) sum += weight / score;
        }
        float mean = 0;
        if (weight_sum > 0) mean = combination == Combination::kHarmonicMean ? weight_sum / sum : sum / weight_sum;
        fused.push_back(weight_sum > 0 && combination == Combination::kGeometricMean ? std::exp(mean) : mean);
    }
    return fused;
}

}  // namespace sandstore::search
