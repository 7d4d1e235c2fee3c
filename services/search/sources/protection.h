// All that decides who may read a file or directory, apart from the way to it.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "actors/fs/acting_user.h"
#include "messages/fs.pb.h"

namespace sandstore::search {

inline constexpr uint32_t kRightsToRead = 4;
inline constexpr uint32_t kRightsToList = 5;
inline constexpr std::string_view kAclMarkStart = "|acl:";

struct Protection {
    // `acl` is the access ACL, or empty.
    static Protection of(const pb::Attributes& attributes, std::string acl);

    bool allows(const ActingUser& user, uint32_t rights) const {
        return user.has_rights(rights, uid, gid, mode, acl.empty() ? nullptr : &acl);
    }
    bool allows_everyone(uint32_t rights) const { return acl.empty() && (mode & rights * 0111) == rights * 0111; }
    // The term that stands for all of this in the document of a file with extended attributes, because an index has no
    // field for ACLs. It is a value of `sync.stamp`.
    std::string acl_mark() const;

    uint32_t uid = 0;
    uint32_t gid = 0;
    uint32_t mode = 0;  // Without the set-id and sticky bits.
    std::string acl = {};
};

}  // namespace sandstore::search
