// Who a caller is under one export, and what a file's mode and access control list allow that user.
#pragma once

#include <cstdint>
#include <string>

#include "messages/access.pb.h"

namespace sandstore {

inline constexpr uint32_t kNobody = 65'534;  // As uid and as gid.

class ActingUser {
 public:
    // `caller` must outlive this.
    ActingUser(const pb::Caller& caller, bool export_squashes) : caller_(caller), export_squashes_(export_squashes) {}

    bool is_squashed() const;
    bool is_root() const;
    bool is_user(uint32_t uid) const;
    bool is_in_group(uint32_t gid) const;
    // `rights` is a sum of read (4), write (2) and search (1). `acl` is the inode's access ACL, or null.
    bool has_rights(uint32_t rights, uint32_t uid, uint32_t gid, uint32_t mode, const std::string* acl) const;

 private:
    const pb::Caller& caller_;
    const bool export_squashes_;
};

}  // namespace sandstore
