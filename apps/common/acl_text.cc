#include "apps/common/acl_text.h"

#include <charconv>
#include <utility>

#include "actors/log/little_endian.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint32_t kVersion = 2;
constexpr size_t kHeaderBytes = 4;
constexpr size_t kEntryBytes = 8;
constexpr uint32_t kNobody = UINT32_MAX;  // The id of entries that name no one.

enum Tag : uint16_t { kOwner = 1, kUser = 2, kOwningGroup = 4, kGroup = 8, kMask = 16, kOther = 32 };

// Up to the next separator, and leaves what follows it.
std::string_view take_until(std::string_view* text, char separator) {
    const size_t end = std::min(text->find(separator), text->size());
    const std::string_view part = text->substr(0, end);
    text->remove_prefix(std::min(end + 1, text->size()));
    return part;
}

bool read_rights(std::string_view text, uint16_t* rights) {
    *rights = 0;
    for (const char letter : text) {
        const size_t bit = std::string_view("xwr-").find(letter);
        if (bit == std::string_view::npos) return false;
        if (letter != '-') *rights |= static_cast<uint16_t>(1 << bit);
    }
    return !text.empty();
}

uint16_t tag_of(std::string_view word, bool names_somebody) {
    if (word == "u" || word == "user") return names_somebody ? kUser : kOwner;
    if (word == "g" || word == "group") return names_somebody ? kGroup : kOwningGroup;
    if (names_somebody) return 0;
    if (word == "m" || word == "mask") return kMask;
    return word == "o" || word == "other" ? kOther : 0;
}

std::string_view word_of(uint16_t tag) {
    if (tag == kOwner || tag == kUser) return "user";
    if (tag == kOwningGroup || tag == kGroup) return "group";
    return tag == kMask ? "mask" : "other";
}

}  // namespace

AclText AclText::of_mode(uint32_t mode) {
    AclText list;
    list.entries_[{kOwner, kNobody}] = mode >> 6 & 7;
    list.entries_[{kOwningGroup, kNobody}] = mode >> 3 & 7;
    list.entries_[{kOther, kNobody}] = mode & 7;
    return list;
}

AclText AclText::of_bytes(std::string_view value) {
    AclText list;
    for (size_t at = kHeaderBytes; at + kEntryBytes <= value.size(); at += kEntryBytes) {
        const Key key{get_integer<uint16_t>(value.data() + at), get_integer<uint32_t>(value.data() + at + 4)};
        list.entries_[key] = get_integer<uint16_t>(value.data() + at + 2);
    }
    return list;
}

std::string AclText::read_entry(std::string_view text, bool with_rights, Key* key, uint16_t* rights) {
    const std::string whole(text);
    const std::string_view word = take_until(&text, ':');
    const std::string_view id = take_until(&text, ':');
    key->id = kNobody;
    const auto [end, error] = std::from_chars(id.data(), id.data() + id.size(), key->id);
    const bool is_number = id.empty() || (error == std::errc() && end == id.data() + id.size());
    key->tag = tag_of(word, !id.empty());
    const bool good_rights = with_rights ? read_rights(text, rights) : text.empty();
    if (is_number && key->tag != 0 && good_rights) return "";
    return str_cat("bad entry \"", whole, "\": expected ", with_rights ? "u:1000:rw or g::r" : "u:1000 or g:7",
                   ", with numeric user and group IDs");
}

std::string AclText::set(std::string_view entries) {
    Entries changed = entries_;
    bool has_mask = false;
    while (!entries.empty()) {
        Key key;
        uint16_t rights = 0;
        if (std::string wrong = read_entry(take_until(&entries, ','), true, &key, &rights); !wrong.empty())
            return wrong;
        changed[key] = rights;
        has_mask |= key.tag == kMask;
    }
    entries_ = std::move(changed);
    if (!has_mask) fit_mask();
    return "";
}

std::string AclText::remove(std::string_view entries) {
    Entries changed = entries_;
    while (!entries.empty()) {
        Key key;
        const std::string_view entry = take_until(&entries, ',');
        if (std::string wrong = read_entry(entry, false, &key, nullptr); !wrong.empty()) return wrong;
        if (key.tag != kUser && key.tag != kGroup && key.tag != kMask) {
            return str_cat("\"", entry,
                           "\" is a required ACL entry; only entries for named users and groups can be removed");
        }
        changed.erase(key);
    }
    entries_ = std::move(changed);
    fit_mask();
    return "";
}

// Without named users and groups there is none: the mode says all.
void AclText::fit_mask() {
    uint16_t all = 0;
    bool names_somebody = false;
    for (const auto& [key, rights] : entries_) {
        names_somebody |= key.tag == kUser || key.tag == kGroup;
        if (key.tag == kUser || key.tag == kGroup || key.tag == kOwningGroup) all |= rights;
    }
    entries_.erase({kMask, kNobody});
    if (names_somebody) entries_[{kMask, kNobody}] = all;
}

std::string AclText::bytes() const {
    std::string value;
    append_integer<uint32_t>(&value, kVersion);
    for (const auto& [key, rights] : entries_) {
        append_integer<uint16_t>(&value, key.tag);
        append_integer<uint16_t>(&value, rights);
        append_integer<uint32_t>(&value, key.id);
    }
    return value;
}

std::string AclText::lines(std::string_view prefix) const {
    std::string text;
    for (const auto& [key, rights] : entries_) {
        const std::string id = key.id == kNobody ? "" : str_cat(key.id);
        str_append(&text, prefix, word_of(key.tag), ":", id, ":", (rights & 4) != 0 ? "r" : "-",
                   (rights & 2) != 0 ? "w" : "-", (rights & 1) != 0 ? "x" : "-", "\n");
    }
    return text;
}

}  // namespace sandstore
