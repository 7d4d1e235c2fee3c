#include "actors/fs/recoding.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

uint32_t data_that_fits(const pb::CodingPolicy& policy, uint32_t parity) {
    const int index = static_cast<int>(parity) - 1;
    return index >= 0 && index < policy.data_max_size() ? policy.data_max(index) : kCodedDataMax;
}

}  // namespace

FileCoding first_scheme(const pb::Coding& wanted, uint64_t bytes, const RecodeRules& rules) {
    uint32_t data = data_for_length(wanted.data(), bytes, rules.part_bytes_min);
    if (data < (wanted.narrows() ? kCodedDataMin : wanted.data())) return {};
    // If nothing fits, the allocation fails, and the Coder reports why and retries.
    const uint32_t fitting = data_that_fits(rules.policy, wanted.parity());
    if (wanted.narrows() && fitting >= kCodedDataMin) data = std::min(data, fitting);
    return {data, wanted.parity()};
}

FileCoding next_scheme(const pb::Coding& wanted, const StripeUse& use, const RecodeRules& rules) {
    const bool is_ordered = rules.mode == pb::RangesToCode::RECODE_ALL;
    if (!is_ordered && (rules.mode != pb::RangesToCode::RECODE_AUTOMATIC || !wanted.narrows())) return {};
    const FileCoding& old = use.scheme;
    FileCoding next;
    next.parity = planted("recoding-lowers-parity") ? wanted.parity() : std::max(wanted.parity(), old.parity);
    next.data = std::max(data_for_length(wanted.data(), use.bytes, rules.part_bytes_min), kCodedDataMin);
    next.data = std::min(next.data, data_that_fits(rules.policy, next.parity));
    if (!is_coded(next) || next == old) return {};
    const bool is_shared = use.is_shared && !planted("shared-stripe-recoded");
    const bool gains_protection = next.parity > old.parity || old.data > data_that_fits(rules.policy, old.parity);
    if (gains_protection) return is_shared && use.is_in_snapshot ? FileCoding() : next;
    const bool is_wasteful = old.data < 2 * old.parity && next.data > old.data;
    return !is_shared && (is_ordered || is_wasteful) ? next : FileCoding();
}

// A row has only the sum of its lengths, so both extremes are tried.
bool may_be_recoded(const pb::Coding& wanted, const pb::Census::Row& row, const RecodeRules& rules) {
    if (row.data() == 0 || row.count() == 0) return false;
    const FileCoding scheme{row.data(), static_cast<uint32_t>(row.pieces_size()) - row.data()};
    const uint64_t shortest = std::min(rules.part_bytes_min, row.bytes() / row.count());
    const uint64_t longest = row.bytes() - (row.count() - 1) * shortest;
    return is_coded(next_scheme(wanted, {.scheme = scheme, .bytes = shortest * scheme.data}, rules)) ||
           is_coded(next_scheme(wanted, {.scheme = scheme, .bytes = longest * scheme.data}, rules));
}

}  // namespace sandstore
