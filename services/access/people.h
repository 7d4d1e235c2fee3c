// A *person* is a user of an identity provider whom no rule maps to a local user. The first sign-on stores a user
// record with the fields "issuer" and "subject", which identify the person, and with a uid (user_ids.h).
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "services/access/directory.h"

namespace sandstore {

// Returns "HASH:SUBJECT", where HASH stands for the issuer. A person's name is "PROVIDER-" followed by this key.
std::string person_key(std::string_view issuer, std::string_view subject);
std::string person_key(const Json::Value& user);
inline bool is_person(const Json::Value& user) {
    return user.isMember("subject");
}
bool is_person_name(std::string_view name);  // Whether a person's record could have it.
// Returns the name under which logouts.h ends the person's sessions and keys.
std::string person_revocation_name(std::string_view key);

// Keeps the identity of the stored user in `*record`. Returns an empty string, or why the change is refused.
std::string keep_person(const Directory& directory, std::string_view name, Json::Value* record);

// Returns the change that adds those of `people`, records by name, who are still missing. It leaves out those who do
// not fit: a quarter of the identities' space is reserved for administrators.
pb::ChangeIdentities plan_people(const Directory& directory, const std::map<std::string, Json::Value>& people);

}  // namespace sandstore
