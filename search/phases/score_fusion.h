// A search pipeline's normalization-processor: it scales the scores of each part of a hybrid query to a common range,
// and combines them. Functions throw 400.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "search/base/json.h"

namespace sandstore::search {

struct ScoreFusion {
    enum class Normalization : uint8_t { kMinMax, kL2 };
    enum class Combination : uint8_t { kArithmeticMean, kGeometricMean, kHarmonicMean };

    // `pipeline` is the definition of a search pipeline. Nothing if it has no processor. Refuses other processors.
    static std::optional<ScoreFusion> of_pipeline(const Json& pipeline);

    // `scores` has `width` scores for each document, with NaN for a part that did not return it. Returns one for each.
    std::vector<float> fuse(std::vector<float> scores, size_t width) const;

    Normalization normalization = Normalization::kMinMax;
    Combination combination = Combination::kArithmeticMean;
    std::vector<float> weights;  // One for each part. Empty: equal.
};

}  // namespace sandstore::search
