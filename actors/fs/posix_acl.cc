#include "actors/fs/posix_acl.h"

#include <algorithm>

#include "actors/log/little_endian.h"

namespace sandstore {

namespace {

constexpr uint32_t kVersion = 2;
constexpr size_t kHeaderBytes = 4;
constexpr size_t kEntryBytes = 8;
constexpr uint16_t kAllRights = 7;

}  // namespace

std::optional<PosixAcl> PosixAcl::parse(std::string_view value) {
    if (value.size() < kHeaderBytes || (value.size() - kHeaderBytes) % kEntryBytes != 0) return std::nullopt;
    if (get_integer<uint32_t>(value.data()) != kVersion) return std::nullopt;
    PosixAcl acl;
    for (size_t at = kHeaderBytes; at < value.size(); at += kEntryBytes) {
        acl.entries_.push_back({get_integer<uint16_t>(value.data() + at), get_integer<uint16_t>(value.data() + at + 2),
                                get_integer<uint32_t>(value.data() + at + 4)});
    }
    if (!acl.is_valid()) return std::nullopt;
    return acl;
}

std::string PosixAcl::bytes() const {
    std::string value;
    append_integer<uint32_t>(&value, kVersion);
    for (const Entry& entry : entries_) {
        append_integer<uint16_t>(&value, entry.tag);
        append_integer<uint16_t>(&value, entry.rights);
        append_integer<uint32_t>(&value, entry.id);
    }
    return value;
}

// Each of owner, owning group and others once, in the order of the tags; a mask exactly where somebody is named.
bool PosixAcl::is_valid() const {
    const auto count = [this](uint16_t tag) { return std::ranges::count(entries_, tag, &Entry::tag); };
    const bool known = std::ranges::all_of(entries_, [](const Entry& entry) {
        const bool one_tag = entry.tag != 0 && entry.tag <= kOther && (entry.tag & (entry.tag - 1)) == 0;
        return one_tag && entry.rights <= kAllRights;
    });
    const bool names_somebody = count(kUser) + count(kGroup) > 0;
    return known && std::ranges::is_sorted(entries_, {}, &Entry::tag) && count(kOwner) == 1 &&
           count(kOwningGroup) == 1 && count(kOther) == 1 && count(kMask) <= 1 &&
           (count(kMask) == 1 || !names_somebody);
}

const PosixAcl::Entry* PosixAcl::find(Tag tag) const {
    const auto found = std::ranges::find(entries_, tag, &Entry::tag);
    return found == entries_.end() ? nullptr : &*found;
}

PosixAcl::Entry* PosixAcl::find(Tag tag) {
    const auto found = std::ranges::find(entries_, tag, &Entry::tag);
    return found == entries_.end() ? nullptr : &*found;
}

PosixAcl::Entry& PosixAcl::group_class() {
    Entry* mask = find(kMask);
    return mask == nullptr ? *find(kOwningGroup) : *mask;
}

bool PosixAcl::is_extended() const {
    return entries_.size() > 3;
}

uint32_t PosixAcl::mode() const {
    const Entry* mask = find(kMask);
    const Entry* group = mask == nullptr ? find(kOwningGroup) : mask;
    return static_cast<uint32_t>(find(kOwner)->rights << 6 | group->rights << 3 | find(kOther)->rights);
}

// A named user then counts as a member of the owning group or as another user, and a named group as other users.
uint32_t PosixAcl::mode_without_list() const {
    const Entry* mask = find(kMask);
    const uint32_t most = mask == nullptr ? kAllRights : mask->rights;
    uint32_t group = find(kOwningGroup)->rights & most;
    uint32_t other = find(kOther)->rights;
    for (const Entry& entry : entries_) {
        if (entry.tag == kUser) group &= entry.rights;
        if (entry.tag == kUser || entry.tag == kGroup) other &= entry.rights & most;
    }
    return (mode() & 0700) | group << 3 | other;
}

void PosixAcl::set_mode(uint32_t mode) {
    find(kOwner)->rights = mode >> 6 & kAllRights;
    group_class().rights = mode >> 3 & kAllRights;
    find(kOther)->rights = mode & kAllRights;
}

uint32_t PosixAcl::restrict_to(uint32_t mode) {
    find(kOwner)->rights &= mode >> 6 & kAllRights;
    group_class().rights &= mode >> 3 & kAllRights;
    find(kOther)->rights &= mode & kAllRights;
    return (mode & ~0777u) | this->mode();
}

bool PosixAcl::allows(uint32_t rights, uint32_t owning_gid, const IsCaller& is_user,
                      const IsCaller& is_in_group) const {
    const Entry* mask = find(kMask);
    const uint32_t most = mask == nullptr ? kAllRights : mask->rights;
    // Who is named as a user gets nothing by groups, and who is in one of the groups nothing as one of the others.
    for (const bool as_user : {true, false}) {
        bool is_named = false;
        for (const Entry& entry : entries_) {
            const bool matches = as_user ? entry.tag == kUser && is_user(entry.id)
                                         : (entry.tag == kGroup && is_in_group(entry.id)) ||
                                               (entry.tag == kOwningGroup && is_in_group(owning_gid));
            if (matches && (entry.rights & most & rights) == rights) return true;
            is_named |= matches;
        }
        if (is_named) return false;
    }
    return (find(kOther)->rights & rights) == rights;
}

}  // namespace sandstore
