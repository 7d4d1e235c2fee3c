#include "services/objects/lifecycle.h"

#include <algorithm>

namespace sandstore::s3 {
namespace {

constexpr uint64_t kNever = UINT64_MAX;

bool concerns(const pb::LifecycleRule& rule, std::string_view key, const pb::ObjectVersion& object) {
    const auto is_there = [&object](const pb::NamedValue& wanted) {
        return std::ranges::any_of(object.tags(), [&wanted](const pb::NamedValue& tag) {
            return tag.name() == wanted.name() && tag.value() == wanted.value();
        });
    };
    return key.starts_with(rule.prefix()) && std::ranges::all_of(rule.tags(), is_there) &&
           (!rule.has_larger_than() || object.size() > rule.larger_than()) &&
           (!rule.has_smaller_than() || object.size() < rule.smaller_than());
}

}  // namespace

template <typename When>
Expiry Lifecycle::earliest(std::string_view key, const pb::ObjectVersion& object, const When& when) const {
    Expiry expiry;
    for (const pb::LifecycleRule& rule : bucket_.lifecycle()) {
        if (concerns(rule, key, object) && when(rule) < expiry.at_us) expiry = {when(rule), rule.id()};
    }
    return expiry;
}

uint64_t Lifecycle::after(uint64_t since_us, uint64_t days) const {
    const uint64_t day = (since_us + day_us_ - 1) / day_us_ + days;
    return days == 0 || day > kNever / day_us_ ? kNever : day * day_us_;
}

Expiry Lifecycle::of_current(std::string_view key, const pb::ObjectVersion& object) const {
    return earliest(key, object, [&](const pb::LifecycleRule& rule) {
        if (object.marker() && rule.lone_markers()) return object.modified_us();
        return rule.date_us() != 0 ? rule.date_us() : after(object.modified_us(), rule.days());
    });
}

Expiry Lifecycle::of_all_versions(std::string_view key, const pb::ObjectVersion& current) const {
    if (current.marker() || bucket_.object_lock()) return {};
    return earliest(key, current, [&](const pb::LifecycleRule& rule) {
        return rule.all_versions() ? after(current.modified_us(), rule.days()) : kNever;
    });
}

Expiry Lifecycle::of_noncurrent(std::string_view key, const pb::ObjectVersion& object, uint64_t newer) const {
    return earliest(key, object, [&](const pb::LifecycleRule& rule) {
        if (newer < rule.noncurrent_kept()) return kNever;
        return rule.noncurrent_at_once() ? object.replaced_us() : after(object.replaced_us(), rule.noncurrent_days());
    });
}

Expiry Lifecycle::of_upload(std::string_view key, const pb::ObjectVersion& upload) const {
    const Expiry expiry = earliest(
        key, upload, [&](const pb::LifecycleRule& rule) { return after(upload.modified_us(), rule.upload_days()); });
    if (expiry.at_us != kNever || bucket_.dialect() != pb::DIALECT_MINIO) return expiry;
    return {after(upload.modified_us(), 1), ""};
}

}  // namespace sandstore::s3
