// Compare-and-swap for files (pb::FileCondition). The state machine checks the condition in the step that applies the
// mutation, so of several writers that have read the same version, one succeeds.
#pragma once

#include "actors/fs/namespace.h"

namespace sandstore {

// Returns the file to which the mutation's condition refers, or null if the operation cannot have one.
const pb::At* conditional_target(const pb::Mutation& mutation);

// Returns ECANCELED unless the condition holds. The mutation must have a condition and a conditional_target().
Outcome check_condition(const pb::Mutation& mutation, const Namespace& files);

}  // namespace sandstore
