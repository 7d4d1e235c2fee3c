// Which privileges a copy of a file may have. A program with the setuid or setgid bit runs as its owner or group, so a
// copy keeps setuid only if it has the source's owner, and setgid only if it has the source's group, as with `cp -p`.
// Whoever writes a copy leaves the bits off until its content is complete and its actual owner is known.
#pragma once

#include <sys/stat.h>

#include <cstdint>

namespace sandstore {

inline constexpr uint32_t kSetIdBits = S_ISUID | S_ISGID;
inline constexpr const char* kCapabilityAttribute = "security.capability";

// The default describes content that has no owner, such as an object or a pipe, and so confers no privileges.
struct Ownership {
    static constexpr uint32_t kNoId = UINT32_MAX;

    uint32_t mode = 0;  // Permission bits.
    uint32_t uid = kNoId;
    uint32_t gid = kNoId;
};

inline Ownership ownership_of(const struct stat& facts) {
    return {facts.st_mode & ALLPERMS, facts.st_uid, facts.st_gid};
}

// Returns `mode` without the setuid and setgid bits that `copy` must not have as a copy of `source`. A directory also
// keeps the bits that it has already, such as the setgid bit of a shared directory, which the copy did not confer.
inline uint32_t mode_for_copy(uint32_t mode, const Ownership& source, const Ownership& copy,
                              bool is_directory = false) {
    uint32_t allowed = is_directory ? copy.mode : 0;
    if (copy.uid == source.uid) allowed |= source.mode & S_ISUID;
    if (copy.gid == source.gid) allowed |= source.mode & S_ISGID;
    return mode & (~kSetIdBits | allowed);
}

// Linux removes a file's capabilities when its owner or group changes, and so does a copy.
inline bool keeps_capabilities(const Ownership& source, const Ownership& copy) {
    return copy.uid == source.uid && copy.gid == source.gid;
}

}  // namespace sandstore
