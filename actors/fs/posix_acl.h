// POSIX access control lists, as Linux keeps them in the attributes system.posix_acl_access and
// system.posix_acl_default.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

class PosixAcl {
 public:
    // Nothing when these bytes are no valid list.
    static std::optional<PosixAcl> parse(std::string_view value);
    std::string bytes() const;

    // Whether permission bits cannot say all of it.
    bool is_extended() const;
    uint32_t mode() const;         // The permission bits that stand for it: 0777 at most.
    void set_mode(uint32_t mode);  // As chmod(2) changes it.
    // The permission bits that, without the list, grant no user more than the list does.
    uint32_t mode_without_list() const;
    // What an inode gets that is made with this mode under this default list, and what is left of the mode.
    uint32_t restrict_to(uint32_t mode);
    // Whether somebody who is not the owner has all these rights (read 4, write 2, search 1), as acl(5) decides it.
    using IsCaller = std::function<bool(uint32_t id)>;
    bool allows(uint32_t rights, uint32_t owning_gid, const IsCaller& is_user, const IsCaller& is_in_group) const;

 private:
    enum Tag : uint16_t { kOwner = 1, kUser = 2, kOwningGroup = 4, kGroup = 8, kMask = 16, kOther = 32 };
    struct Entry {
        uint16_t tag = 0;
        uint16_t rights = 0;
        uint32_t id = 0;
    };

    bool is_valid() const;
    Entry* find(Tag tag);
    const Entry* find(Tag tag) const;
    Entry& group_class();  // The mask, or the owning group without one: what the group's bits of a mode stand for.

    std::vector<Entry> entries_;
};

}  // namespace sandstore
