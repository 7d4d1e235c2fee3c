// A *person* is a user of an identity provider whom no rule maps to a local user. The first sign-on stores a user
// record with the fields "issuer" and "subject", which identify the person, and with a uid (user_ids.h).
//
// A subject need not be human: a build system may have one for each branch. So a record *expires* (the field "expires")
// until its person uses the file system or an administrator changes it. Removing such a record loses nothing: its keys
// keep working, and the next sign-on stores the same record again. Expiring records have a bounded share of the space.
#pragma once

#include <cstdint>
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
bool is_person_name(std::string_view name);               // Whether a person's record could have it.
std::string person_record_name(const std::string& name);  // Shortened, if it is too long for a record.
// Returns the name under which logouts.h ends the person's sessions and keys.
std::string person_revocation_name(std::string_view key);

// Keeps the identity of the stored user in `*record`. Returns an empty string, or why the change is refused.
std::string keep_person(const Directory& directory, std::string_view name, Json::Value* record);
std::string keep_identity(const Json::Value& before, Json::Value* record);  // Likewise, of the user `before`.

inline constexpr uint64_t kPersonLifetimeUs = uint64_t{7} * 86'400'000'000;  // Of an expiring record, from a sign-on.
inline bool is_expiring(const Json::Value& user) {
    return user.isMember("expires");
}
std::string expiry_text(uint64_t wall_us);  // These texts sort by their time.
// Whether the directory has the person of `wanted`, for at least as long as that record would last.
bool is_enrolled(const Directory& directory, const Json::Value& wanted);

// Returns the change after which is_enrolled() holds for `people`, which are records by name. It removes the oldest
// expiring records to make room, and leaves out the new people who do not fit. With `are_owners`, the people have keys
// already, and may use part of the space that is reserved for administrators.
pb::ChangeIdentities plan_people(const Directory& directory, const std::map<std::string, Json::Value>& people,
                                 bool are_owners = false);
// Returns the change that removes some of the records that have expired. It has no records if there are none.
pb::ChangeIdentities plan_expiry(const Directory& directory, uint64_t wall_us);

}  // namespace sandstore
