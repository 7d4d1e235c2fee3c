// The setuid and setgid bits and the capabilities of a file are granted to one content under one owner. The state
// machine leaves them when root changes either, so the handlers remove them.
#pragma once

#include "services/console/call.h"

namespace sandstore::console {

// Removes the capabilities of `file`, and with `drops_set_id` its setuid and setgid bits. Only root may remove
// capabilities. The change time in `condition`, if it has one, guards these changes and is advanced past them.
Task<> drop_privileges(Call& call, pb::Attributes file, bool drops_set_id, pb::FileCondition* condition);

}  // namespace sandstore::console
