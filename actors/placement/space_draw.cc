#include "actors/placement/space_draw.h"

#include <algorithm>

namespace sandstore {

namespace {

// Divides `total` in proportion to the weights, which are positive. What exceeds a limit goes to the others.
std::vector<double> divide(double total, const std::vector<double>& weights, const std::vector<double>& limits) {
    std::vector<double> parts(weights.size(), 0);
    for (bool is_limited = true; is_limited;) {
        double left = total;
        double weight = 0;
        for (size_t i = 0; i < parts.size(); ++i) {
            if (parts[i] < limits[i]) weight += weights[i];
            if (parts[i] >= limits[i]) left -= limits[i];
        }
        is_limited = false;
        for (size_t i = 0; i < parts.size(); ++i) {
            if (parts[i] >= limits[i]) continue;
            parts[i] = std::min(left * weights[i] / weight, limits[i]);
            is_limited = is_limited || parts[i] >= limits[i];
        }
    }
    return parts;
}

}  // namespace

std::vector<double> chances_by_space(std::span<const NodeSpace> nodes, size_t pieces) {
    const NodeSpace* fullest = nullptr;
    for (const NodeSpace& node : nodes) {
        if (node.total_bytes > 0 && (fullest == nullptr || node.free_bytes < fullest->free_bytes)) fullest = &node;
    }
    if (fullest == nullptr) return {};
    std::vector<double> capacities;
    std::vector<double> frees;
    for (const NodeSpace& node : nodes) {
        const NodeSpace& space = node.total_bytes > 0 ? node : *fullest;
        capacities.push_back(static_cast<double>(space.total_bytes));
        frees.push_back(static_cast<double>(std::max<uint64_t>(space.free_bytes, 1)));
    }
    const auto total = static_cast<double>(pieces);
    std::vector<double> limits = divide(total, capacities, std::vector<double>(nodes.size(), 1));
    for (double& limit : limits) limit = std::min(limit * kChanceOverShareMax, 1.0);
    return divide(total, frees, limits);
}

double draw_by_chance(double chance, uint64_t lot) {
    // Nodes that are all but certain still need an order among themselves, as within one zone.
    constexpr double kChanceMin = 1e-12;
    constexpr double kChanceMax = 0.999;
    const auto odds = [](double probability) { return probability / (1 - probability); };
    const double uniform = static_cast<double>(lot >> 11) * 0x1p-53;
    return odds(uniform) / odds(std::clamp(chance, kChanceMin, kChanceMax));
}

}  // namespace sandstore
