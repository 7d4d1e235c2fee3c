// A user name can be reused, but a new user must inherit nothing that was given to an earlier holder of the name.
//
// Removing a user leaves the record "retired/NAME" with a new *epoch*: the time of the removal in microseconds, and
// greater than every earlier epoch. A name that was never removed has epoch 0. Whatever stores a user name outside the
// identities stores its epoch too (pb::Bucket), and does not apply to a user with a greater one. The record also lists
// the stored policies that named the user, until they are written again.
//
// At most kRetiredNamesMax unused names are remembered. The record "retired" keeps the epoch of the newest one that was
// forgotten, and every new name gets that epoch. Earlier releases ignore all these records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "services/access/directory.h"

namespace sandstore {

inline constexpr size_t kRetiredNamesMax = 1024;

// Returns the epoch of the user with this name, or the one that a new user with this name would get.
uint64_t epoch_of_user(const Directory& directory, std::string_view name);

// Returns true if the stored policy `policy` was written for an earlier user called `name`.
bool names_earlier_user(const Directory& directory, std::string_view policy, std::string_view name);

// Each of these adds to `change` the records that must change together with a user or a policy.
void note_user_added(const Directory& directory, std::string_view name, pb::ChangeIdentities* change);
void note_user_removed(const Directory& directory, std::string_view name, uint64_t wall_us,
                       pb::ChangeIdentities* change);
void note_policy_changed(const Directory& directory, std::string_view policy, bool is_removed,
                         pb::ChangeIdentities* change);

}  // namespace sandstore
