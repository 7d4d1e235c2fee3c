#include "search/aggregations/distinct_counter.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <numbers>

#include "search/aggregations/tables.h"

namespace sandstore::search::aggs {
namespace {

constexpr int kRegisterIndexBits = 14;
constexpr size_t kRegisters = size_t{1} << kRegisterIndexBits;
constexpr int kRegisterMax = 64 - kRegisterIndexBits + 1;

}  // namespace

void DistinctCounter::insert(uint64_t hash) {
    if (!registers_.empty()) {
        const int rank = std::min(std::countl_zero(hash << kRegisterIndexBits) + 1, kRegisterMax);
        uint8_t& value = registers_[hash >> (64 - kRegisterIndexBits)];
        value = std::max(value, static_cast<uint8_t>(rank));
        return;
    }
    size_t slot = hash & (slots_.size() - 1);
    while (slots_[slot] != 0 && slots_[slot] != hash) slot = (slot + 1) & (slots_.size() - 1);
    size_ += slots_[slot] == 0 ? 1 : 0;
    slots_[slot] = hash;
}

void DistinctCounter::rebuild(bool as_sketch, Budget* budget) {
    const std::vector<uint64_t> old = std::exchange(slots_, {});
    const size_t slots = std::max<size_t>(4, 2 * old.size());
    budget->reserve(as_sketch ? kRegisters : slots * sizeof(uint64_t), kMemoryPurpose);
    if (as_sketch) {
        registers_.resize(kRegisters);
    } else {
        slots_.resize(slots);
    }
    size_ = 0;
    for (const uint64_t hash : old) {
        if (hash != 0) insert(hash);
    }
    budget->release(old.size() * sizeof(uint64_t));
}

void DistinctCounter::add(uint64_t hash, const Spec& spec, Budget* budget) {
    constexpr uint64_t kInPlaceOfZero = 0x9E37'79B9'7F4A'7C15;
    if (registers_.empty() && 2 * size_ >= slots_.size()) rebuild(false, budget);
    insert(hash != 0 ? hash : kInPlaceOfZero);
    if (size_ > static_cast<size_t>(std::clamp<int64_t>(spec.precision_threshold, 3000, 40'000))) rebuild(true, budget);
}

// The estimator of Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", which needs no tables
// of biases. Its term for saturated registers is left out, because 64-bit hashes do not saturate them.
int64_t DistinctCounter::count() const {
    if (registers_.empty()) return static_cast<int64_t>(size_);
    double frequencies[kRegisterMax + 1] = {};
    for (const uint8_t value : registers_) ++frequencies[value];
    constexpr auto kSize = static_cast<double>(kRegisters);
    if (frequencies[0] == kSize) return 0;
    double denominator = 0;
    for (int value = kRegisterMax; value > 0; --value) denominator = (denominator + frequencies[value]) / 2;
    double power = frequencies[0] / kSize;
    denominator += frequencies[0];
    for (int step = 0; power > 0; ++step) {
        power *= power;
        denominator += std::ldexp(kSize * power, step);
    }
    return std::llround(kSize * kSize / (2 * std::numbers::ln2 * denominator));
}

void DistinctCounter::encode(ByteWriter* out) const {
    out->boolean(!registers_.empty());
    if (!registers_.empty()) return out->raw({reinterpret_cast<const char*>(registers_.data()), kRegisters});
    out->varint(size_);
    for (const uint64_t hash : slots_) {
        if (hash != 0) out->fixed(hash);
    }
}

void DistinctCounter::merge(ByteReader* encoded, const Spec& spec, Budget* budget) {
    if (!encoded->boolean()) {
        const size_t count = encoded->count();
        // The hashes come in the order of their slots, which would form long runs in a table that is still growing.
        while (registers_.empty() && slots_.size() < 2 * count) rebuild(false, budget);
        for (size_t at = 0; at < count; ++at) add(encoded->fixed<uint64_t>(), spec, budget);
        return;
    }
    if (registers_.empty()) rebuild(true, budget);
    const std::string_view other = encoded->raw(kRegisters);
    for (size_t at = 0; at < kRegisters; ++at) {
        registers_[at] = std::max(registers_[at], std::min<uint8_t>(other[at], kRegisterMax));
    }
}

}  // namespace sandstore::search::aggs
