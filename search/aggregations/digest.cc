#include "search/aggregations/digest.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search::aggs {
namespace {

double digest_compression(const Spec& spec) {
    return std::clamp(spec.compression, 20.0, 2000.0);
}

size_t digest_values_max(const Spec& spec) {
    return static_cast<size_t>(20 * digest_compression(spec));
}

// A radix sort by the highest 24 bits in which the values differ, which leaves little for comparisons to do.
void sort_digest_values(std::vector<double>* values) {
    constexpr size_t kRadixValuesMin = 256;
    if (values->size() < kRadixValuesMin) return std::sort(values->begin(), values->end());
    int64_t min = INT64_MAX;
    int64_t max = INT64_MIN;
    for (const double value : *values) {
        min = std::min(min, sortable_of(value));
        max = std::max(max, sortable_of(value));
    }
    const auto distance = [min](int64_t key) { return static_cast<uint64_t>(key) - static_cast<uint64_t>(min); };
    const uint64_t shift = std::max<uint64_t>(std::bit_width(distance(max)), 24) - 24;
    const auto prefix = [&](double value) { return distance(sortable_of(value)) >> shift; };
    uint32_t places[3][256] = {};
    for (const double value : *values) {
        for (uint32_t digit = 0; digit < 3; ++digit) ++places[digit][prefix(value) >> 8 * digit & 255];
    }
    std::vector<double> moved(values->size());
    for (uint32_t digit = 0; digit < 3; ++digit) {
        uint32_t total = 0;
        for (uint32_t& place : places[digit]) total += std::exchange(place, total);
        for (const double value : *values) moved[places[digit][prefix(value) >> 8 * digit & 255]++] = value;
        values->swap(moved);
    }
    for (auto at = values->begin(); (at = std::is_sorted_until(at, values->end())) != values->end();) {
        const uint64_t shared = prefix(*at);
        auto begin = at;
        while (begin != values->begin() && prefix(begin[-1]) == shared) --begin;
        while (at != values->end() && prefix(*at) == shared) ++at;
        std::sort(begin, at);
    }
}

}  // namespace

std::vector<Digest::Centroid> Digest::all_sorted() const {
    std::vector<double> values = values_;
    sort_digest_values(&values);
    std::vector<Centroid> all;
    all.reserve(values.size() + centroids_.size());
    auto centroid = centroids_.begin();
    for (const double value : values) {
        while (centroid != centroids_.end() && centroid->mean < value) all.push_back(*centroid++);
        all.push_back({value, 1});
    }
    all.insert(all.end(), centroid, centroids_.end());
    return all;
}

void Digest::make_room(const Spec& spec, Budget* budget) {
    if (values_.size() >= digest_values_max(spec)) return compress(spec, budget);
    reserve_charged(&values_, std::max<size_t>(4, values_.size() + 1), budget);
}

void Digest::compress(const Spec& spec, Budget* budget) {
    const std::vector<Centroid> all = all_sorted();
    budget->work(all.size());
    double total = 0;
    for (const Centroid& centroid : all) total += centroid.weight;
    const double scale = 4 / (total * digest_compression(spec));
    values_.clear();
    centroids_.clear();
    double before = 0;  // The weight before the last centroid.
    for (const Centroid& next : all) {
        if (!centroids_.empty()) {
            Centroid& last = centroids_.back();
            const double weight = last.weight + next.weight;
            const double after = before + weight;
            // A centroid at the quantile q weighs at most 4 * total * q * (1 - q) / compression.
            if (weight <= scale * std::min(before * (total - before), after * (total - after))) {
                const double share = next.weight / weight;
                last = {std::clamp(last.mean * (1 - share) + next.mean * share, last.mean, next.mean), weight};
                continue;
            }
            before += last.weight;
        }
        reserve_charged(&centroids_, centroids_.size() + 1, budget);
        centroids_.push_back(next);
    }
}

void Digest::encode(ByteWriter* out) const {
    out->varint(centroids_.size());
    for (const Centroid& centroid : centroids_) out->fixed(centroid);
    out->varint(values_.size());
    for (const double value : values_) out->fixed(value);
}

void Digest::merge(ByteReader* encoded, const Spec& spec, Budget* budget) {
    const size_t count = encoded->count();
    reserve_charged(&centroids_, centroids_.size() + count, budget);
    for (size_t at = 0; at < count; ++at) {
        const Centroid& centroid = centroids_.emplace_back(encoded->fixed<Centroid>());
        if (!std::isfinite(centroid.mean) || !(centroid.weight >= 1)) corrupt("a t-digest has an invalid centroid");
    }
    if (count > 0) {
        std::sort(centroids_.begin(), centroids_.end(), [](const Centroid& a, const Centroid& b) {
            return a.mean != b.mean ? a.mean < b.mean : a.weight < b.weight;
        });
        if (centroids_.size() > digest_values_max(spec)) compress(spec, budget);
    }
    for (size_t left = encoded->count(); left > 0; --left) {
        const auto value = encoded->fixed<double>();
        if (!std::isfinite(value)) corrupt("a t-digest has an invalid value");
        add(value, spec, budget);
    }
}

std::vector<double> Digest::evaluate(const Spec& spec, const std::vector<double>& arguments) const {
    const std::vector<Centroid> all = all_sorted();
    double total = 0;
    for (const Centroid& centroid : all) total += centroid.weight;
    std::vector<double> results;
    size_t at = 0;
    double before = 0;  // The weight before all[at].
    const auto half_gap = [&](size_t left) { return (all[left + 1].mean - all[left].mean) / 2; };
    for (const double argument : arguments) {
        if (all.empty()) {
            results.push_back(NAN);
        } else if (spec.type == Type::kPercentiles) {
            // Each centroid stands at the middle of its weight, and ranks between two are interpolated.
            const double rank = argument / 100 * total;
            for (; at + 1 < all.size() && before + all[at].weight + all[at + 1].weight / 2 <= rank; ++at) {
                before += all[at].weight;
            }
            const double beyond = rank - (before + all[at].weight / 2);
            if (beyond <= 0 || at + 1 == all.size()) {
                results.push_back(all[at].mean);
                continue;
            }
            const double distance = (all[at].weight + all[at + 1].weight) / 2;
            const double value = (all[at].mean * (distance - beyond) + all[at + 1].mean * beyond) / distance;
            results.push_back(std::clamp(value, all[at].mean, all[at + 1].mean));
        } else {
            // Each centroid spreads halfway to its neighbours. As in OpenSearch, the last one's share has the rank 100.
            for (; at + 1 < all.size() && argument >= all[at].mean + half_gap(at); ++at) before += all[at].weight;
            if (at + 1 == all.size()) {
                results.push_back(all.size() == 1 && argument < all[0].mean ? 0 : 100);
                continue;
            }
            const double low = all[at].mean - half_gap(at == 0 ? 0 : at - 1);
            const double share = argument <= low ? 0 : (argument - low) / (all[at].mean + half_gap(at) - low);
            results.push_back((before + all[at].weight * share) / total * 100);
        }
    }
    return results;
}

}  // namespace sandstore::search::aggs
