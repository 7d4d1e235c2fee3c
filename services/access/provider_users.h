// The users that one identity provider has enrolled (people.h), as part of the API under /access/ (access_api.h). The
// provider itself may have been removed.
//
//   GET     providers/NAME/users   returns {"removable": N, "kept": N}
//   DELETE  providers/NAME/users   removes a page of the removable ones, and adds "removed" to what is left then
//
// A user is kept if an administrator has changed or disabled them, or if their next sign-on would give them another
// uid. So a removal grants nothing and takes no file from its owner, and it need not end keys and sessions.
#pragma once

#include <json/value.h>

#include <string_view>

#include "services/access/access_api.h"

namespace sandstore {

bool is_provider_users_call(const pb::AccessCall& call);
AccessPlan plan_provider_users_call(const pb::AccessCall& call, const Directory& directory);

// Returns the issuer and subject of the person who would get this name at their next sign-on, and has no record now.
// They may still hold keys. Null: the name is nobody's, or is shortened, which hides the subject.
Json::Value unstored_person(const Directory& directory, std::string_view name);

}  // namespace sandstore
