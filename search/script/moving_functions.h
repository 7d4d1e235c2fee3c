// OpenSearch's moving averages, for the moving_avg aggregation and for MovingFunctions in scripts.
#pragma once

#include <cstdint>
#include <span>

namespace sandstore::search {

struct MovingModel {
    enum class Kind : uint8_t { kSimple, kLinear, kEwma, kHolt, kHoltWinters };

    size_t values_min() const { return kind == Kind::kHoltWinters ? 2 * period : 1; }
    // The value that the model expects `ahead` buckets after the next one. NaN with fewer than values_min() values.
    double forecast(std::span<const double> values, size_t ahead = 0) const;

    Kind kind = Kind::kSimple;
    double alpha = 0.3;
    double beta = 0.1;
    double gamma = 0.3;
    size_t period = 1;  // At least 1.
    bool is_multiplicative = false;
};

}  // namespace sandstore::search
