// Conditional changes of files, so that an editor does not overwrite a change that it has not seen.
#pragma once

#include "services/console/call.h"

namespace sandstore::console {

// Makes the mutation depend on the condition. Returns false below feature level 14, where the state machine cannot
// check it, so that only the handler's own comparison protects the change.
Task<bool> add_condition(Call& call, pb::FileCondition condition, Message* request);

// Call::ask(), which also throws PreconditionFailed if the mutation's condition does not hold.
Task<Message> ask_conditionally(Call& call, Message request);

}  // namespace sandstore::console
