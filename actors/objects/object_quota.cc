#include "actors/objects/object_quota.h"
#include "runtime/planted.h"

#include <algorithm>

namespace sandstore {
namespace {

pb::ObjectUsage make_usage(uint64_t bytes, uint64_t objects, uint64_t part_bytes) {
    pb::ObjectUsage usage;
    usage.set_bytes(bytes);
    usage.set_objects(objects);
    usage.set_part_bytes(part_bytes);
    return usage;
}

pb::ObjectUsage used_in(const RowUsage& sum) {
    return make_usage(sum.bytes, sum.objects, sum.part_bytes);
}

pb::ObjectUsage held_in(const RowUsage& sum) {
    return make_usage(sum.held_bytes, sum.held_objects, sum.held_part_bytes);
}

// Counts only the fields that have a limit.
pb::ObjectUsage limited_growth(const RowUsage& before, const RowUsage& after, const pb::ObjectUsage& limit) {
    const auto growth = [](uint64_t from, uint64_t to, uint64_t most) {
        return most != 0 && to > from ? to - from : 0;
    };
    return make_usage(growth(before.bytes, after.bytes, limit.bytes()),
                      growth(before.objects, after.objects, limit.objects()),
                      growth(before.part_bytes, after.part_bytes, limit.part_bytes()));
}

bool usage_covers(const pb::ObjectUsage& room, const pb::ObjectUsage& growth) {
    return growth.bytes() <= room.bytes() && growth.objects() <= room.objects() &&
           growth.part_bytes() <= room.part_bytes();
}

// The rows that a merge has delivered so far lie behind the range and still count in the other one.
RowUsage usage_of_range(const RowTable& rows) {
    return rows.usage_before(rows.to());
}

}  // namespace

pb::ObjectUsage add_usage(const pb::ObjectUsage& one, const pb::ObjectUsage& other) {
    return make_usage(one.bytes() + other.bytes(), one.objects() + other.objects(),
                      one.part_bytes() + other.part_bytes());
}

bool fits_quota(const pb::ObjectUsage& used, const pb::ObjectUsage& growth, const pb::ObjectUsage& limit) {
    const auto fits = [](uint64_t now, uint64_t more, uint64_t most) {
        return most == 0 || more <= most - std::min(most, now);
    };
    return fits(used.bytes(), growth.bytes(), limit.bytes()) &&
           fits(used.objects(), growth.objects(), limit.objects()) &&
           fits(used.part_bytes(), growth.part_bytes(), limit.part_bytes());
}

Outcome apply_within_quota(const pb::ChangeObject& request, const Occasion& when, RowTable* rows,
                           pb::ObjectChanged* result, const std::function<Outcome()>& apply) {
    const pb::QuotaCheck& quota = request.quota();
    if (quota.hold().size() != kBlobIdBytes) return {pb::STATUS_EINVAL, "a quota hold id must be 16 bytes long"};
    const std::string home = row_of(request.key());
    const std::string hold_row = row_of(home, RowKind::kLoose, quota.hold());
    const std::optional<pb::LooseBlob> hold = KeyRows(*rows, home).loose(quota.hold());
    if (hold && !hold->has_held()) return {pb::STATUS_EINVAL, "the quota hold id belongs to a blob"};
    rows->remove_unwatched(hold_row, when.index);

    RowTable unchanged = *rows;
    const RowUsage before = usage_of_range(*rows);
    const Outcome outcome = apply();
    if (!outcome.ok() || result->refusal() != pb::REFUSAL_NONE) return outcome;
    const pb::ObjectUsage growth = limited_growth(before, usage_of_range(*rows), quota.limit());
    const bool is_granted = usage_covers(quota.granted(), growth) &&
                            usage_covers(hold ? hold->held() : pb::ObjectUsage::default_instance(), growth);
    const bool is_whole_bucket = (rows->from().empty() && rows->to().empty()) || planted("quota-counts-one-range");
    if (is_granted) return {};
    if (is_whole_bucket && fits_quota(add_usage(used_in(before), held_in(before)), growth, quota.limit())) return {};

    *rows = std::move(unchanged);
    result->Clear();
    *result->mutable_growth() = growth;
    *result->mutable_used() = used_in(before);
    if (!fits_quota(used_in(before), growth, quota.limit())) {
        result->set_refusal(pb::REFUSAL_OVER_QUOTA);
        return {};
    }
    pb::LooseBlob made;
    made.set_since_us(when.time_us);
    made.set_reserved(true);
    *made.mutable_held() = growth;
    rows->put_unwatched(hold_row, made.SerializeAsString(), when.index);
    result->set_refusal(pb::REFUSAL_QUOTA_HELD);
    return {};
}

void read_usage(const pb::ReadObjects& query, const RowTable& rows, pb::ObjectsRead* result) {
    const std::string& to = query.usage().to();
    const bool continues = !rows.to().empty() && (to.empty() || rows.to() < to);
    if (continues) result->set_next(rows.to());
    const std::string& end = continues ? rows.to() : to;
    RowUsage sum;
    if (end.empty() || query.key() < end) {
        sum = rows.usage_before(end);
        if (!query.key().empty()) sum -= rows.usage_before(query.key());
    }
    *result->mutable_used() = used_in(sum);
    if (!planted("quota-holds-not-counted")) *result->mutable_held() = held_in(sum);
    if (query.key() == rows.from() && end == rows.to()) result->set_rows_hash(rows.rows().weight());
}

}  // namespace sandstore
