#include "search/script/moving_functions.h"

#include <cmath>
#include <vector>

namespace sandstore::search {
namespace {

// The first trend and the additive season differ from the textbook's. They are those of OpenSearch.
double holt_winters(const MovingModel& model, std::span<const double> values, size_t ahead) {
    const size_t period = model.period;
    if (period == 0) return NAN;
    const auto value = [&](size_t at) { return values[at] + (model.is_multiplicative ? 1e-10 : 0); };
    double level = 0;
    for (size_t at = 0; at < period; ++at) level += value(at);
    level /= static_cast<double>(period);
    std::vector<double> seasons(values.size());
    for (size_t at = 0; at < period && level != 0; ++at) seasons[at] = value(at) / level;
    double trend = 0;
    for (size_t at = period; at < values.size(); ++at) {
        const double season = seasons[at - period];
        const double adjusted = model.is_multiplicative ? value(at) / season : value(at) - season;
        const double observed = model.is_multiplicative ? value(at) / (level + trend) : value(at) - (level - trend);
        const double next = model.alpha * adjusted + (1 - model.alpha) * (level + trend);
        seasons[at] = model.gamma * observed + (1 - model.gamma) * season;
        trend = model.beta * (next - level) + (1 - model.beta) * trend;
        level = next;
    }
    const double base = level + static_cast<double>(ahead + 1) * trend;
    const double season = seasons[values.size() - period + ahead % period];
    return model.is_multiplicative ? base * season : base + season;
}

}  // namespace

double MovingModel::forecast(std::span<const double> values, size_t ahead) const {
    if (values.size() < values_min()) return NAN;
    if (kind == Kind::kHoltWinters) return holt_winters(*this, values, ahead);
    if (kind == Kind::kSimple || kind == Kind::kLinear) {
        double sum = 0;
        double weight = 0;
        double weights = kind == Kind::kLinear ? 1 : 0;  // OpenSearch starts at 1.
        for (const double value : values) {
            weight = kind == Kind::kLinear ? weight + 1 : 1;
            sum += value * weight;
            weights += weight;
        }
        return sum / weights;
    }
    double level = values[0];
    double trend = 0;
    for (const double value : values.subspan(1)) {
        const double next = alpha * value + (1 - alpha) * (level + trend);
        if (kind == Kind::kHolt) trend = beta * (next - level) + (1 - beta) * trend;
        level = next;
    }
    return level + static_cast<double>(ahead) * trend;
}

}  // namespace sandstore::search
