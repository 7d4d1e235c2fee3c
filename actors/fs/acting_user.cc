#include "actors/fs/acting_user.h"

#include <algorithm>

#include "actors/fs/posix_acl.h"

namespace sandstore {

bool ActingUser::is_squashed() const {
    return export_squashes_ || (caller_.root_squash() && caller_.uid() == 0 && !caller_.trusted_host());
}

bool ActingUser::is_root() const {
    return !is_squashed() && !caller_.root_squash() && (caller_.trusted_host() || caller_.uid() == 0);
}

// A trusted host could name any user: so it is each of them, as with NFS, and keeps them apart itself.
bool ActingUser::is_user(uint32_t uid) const {
    if (is_squashed()) return uid == kNobody && !caller_.anonymous();
    if (uid == kNobody && caller_.owns_nobody()) return true;
    return caller_.trusted_host() ? uid != 0 : uid == caller_.uid();
}

bool ActingUser::is_in_group(uint32_t gid) const {
    if (is_squashed()) return gid == kNobody && !caller_.anonymous();
    if (gid == kNobody && caller_.owns_nobody() && caller_.gid() == caller_.uid()) return true;
    if (gid == 0 && caller_.root_squash()) return false;
    return caller_.trusted_host() || gid == caller_.gid() || std::ranges::count(caller_.groups(), gid) > 0;
}

bool ActingUser::has_rights(uint32_t rights, uint32_t uid, uint32_t gid, uint32_t mode, const std::string* acl) const {
    if (is_root()) return true;
    const auto allows = [rights](uint32_t bits) { return (bits & rights) == rights; };
    if (caller_.trusted_host() && !is_squashed() && (uid != 0 || allows(mode))) return true;
    if (is_user(uid)) return allows(mode >> 6);
    std::optional<PosixAcl> list = acl == nullptr ? std::nullopt : PosixAcl::parse(*acl);
    if (!list) return allows(is_in_group(gid) ? mode >> 3 : mode);
    list->set_mode(mode);
    return list->allows(
        rights, gid, [this](uint32_t id) { return is_user(id); }, [this](uint32_t id) { return is_in_group(id); });
}

}  // namespace sandstore
