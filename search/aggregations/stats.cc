#include "search/aggregations/stats.h"

#include <algorithm>

namespace sandstore::search::aggs {

void Stats::merge(const Stats& other) {
    count += other.count;
    min = std::min(min, other.min);
    max = std::max(max, other.max);
    sum.add(other.sum.total);
    squares.add(other.squares.total);
}

std::optional<double> Stats::value(std::string_view name, double sigma) const {
    const auto size = static_cast<double>(count);
    const double avg = count == 0 ? NAN : sum.total / size;
    if (name == "avg") return avg;
    if (name == "count") return size;
    if (name == "min") return min;
    if (name == "max") return max;
    if (name == "sum") return sum.total;
    if (name == "sum_of_squares") return squares.total;

    const bool is_sample = name.ends_with("_sampling");
    if (is_sample || name.ends_with("_population")) name = name.substr(0, name.rfind('_'));
    const double divisor = is_sample ? size - 1 : size;
    const double variance =
        divisor <= 0 ? NAN : std::max((squares.total - sum.total * sum.total / size) / divisor, 0.0);
    if (name == "variance") return variance;
    if (name == "std_deviation") return std::sqrt(variance);
    if (name == "std_upper") return avg + std::sqrt(variance) * sigma;
    if (name == "std_lower") return avg - std::sqrt(variance) * sigma;
    return std::nullopt;
}

std::string_view stat_name(const Spec& spec, std::string_view name) {
    if (spec.type == Type::kExtendedStats) return Stats().value(name, 0) ? name : "";
    if (spec.type == Type::kStats || spec.type == Type::kStatsBucket) {
        return name == "count" || name == "min" || name == "max" || name == "avg" || name == "sum" ? name : "";
    }
    if (!name.empty() && name != "value") return "";
    // The names of the other types start with that of their value: min, max_bucket and so on.
    return spec.type == Type::kValueCount ? "count" : info_of(spec.type).name.substr(0, 3);
}

}  // namespace sandstore::search::aggs
