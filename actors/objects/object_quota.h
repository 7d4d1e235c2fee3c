// Bucket quotas, as a range enforces them when it applies a step.
//
// A range that has all keys of its bucket decides alone. A range of a split bucket first records the step's growth as a
// hold, and returns REFUSAL_QUOTA_HELD. The gateway then sums usage and holds over all ranges, and sends the step again
// if they fit. Of two concurrent writers at least one sees the other's hold or object, so the quota is never exceeded.
// A hold is a reservation row, so the sweeper removes the hold of a gateway that has crashed.
#pragma once

#include <functional>

#include "actors/objects/object_rows.h"

namespace sandstore {

// Returns the field-wise sum.
pb::ObjectUsage add_usage(const pb::ObjectUsage& one, const pb::ObjectUsage& other);

// Returns true if `growth` can be added to `used`. A field that does not grow always fits, even above its limit.
bool fits_quota(const pb::ObjectUsage& used, const pb::ObjectUsage& growth, const pb::ObjectUsage& limit);

// Calls `apply`, which changes `rows` and fills `result`, and undoes the changes if `request.quota()` does not allow
// them. Returns the outcome of `apply`, or EINVAL for a malformed hold id.
Outcome apply_within_quota(const pb::ChangeObject& request, const Occasion& when, RowTable* rows,
                           pb::ObjectChanged* result, const std::function<Outcome()>& apply);

// Answers ReadObjects.usage in logarithmic time. The query's first row must belong to the range.
void read_usage(const pb::ReadObjects& query, const RowTable& rows, pb::ObjectsRead* result);

}  // namespace sandstore
