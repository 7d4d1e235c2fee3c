// Automatic uids, so that no two users are one owner. They apply if Directory::has_own_uids().
//
// A uid is a hash of the user's identity, or the next free number. So the same user normally has the same uid in every
// cluster, and files that are copied or restored to another cluster do not fall to a stranger.
//
// Earlier releases stored no uid, and made such a user nobody. The Directory derives a uid for these records and adds
// "owns_nobody", which keeps their existing files open to them. The next change of the record stores both.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_set>

#include "services/access/directory.h"

namespace sandstore {

bool is_automatic_uid(uint32_t uid);
uint32_t preferred_uid(std::string_view identity);
// Adds the first uid from `preferred` on that is not in `*taken` to it, and returns that uid.
uint32_t take_uid(uint32_t preferred, std::unordered_set<uint32_t>* taken);
// Returns the argument of preferred_uid(). It differs for a later local user of the same name.
std::string identity_of_user(const Directory& directory, std::string_view name, const Json::Value& user);

// Chooses the uids of one change of the identities.
class UidAllocator {
 public:
    explicit UidAllocator(const Directory& directory) : directory_(directory) {}

    uint32_t allocate(std::string_view identity);
    // Adds "uid" and "owns_nobody" to a valid user or provider where a request has left them out.
    void complete(std::string_view collection, std::string_view name, Json::Value* record);

 private:
    const Directory& directory_;
    std::unordered_set<uint32_t> taken_;
    bool has_stored_ids_ = false;  // Whether `taken_` includes those of the directory.
};

// Returns an empty string, or why a member of the cluster may be unable to read the record.
std::string problem_with_owner_fields(const Directory& directory, const Json::Value& record);
// Stores the derived uids that `change` could otherwise shift.
void keep_displaced_uids(const Directory& directory, pb::ChangeIdentities* change);

}  // namespace sandstore
