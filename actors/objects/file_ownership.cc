#include "actors/objects/file_ownership.h"

#include <charconv>
#include <span>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kKeyDirectoriesMax = 512;
constexpr size_t kMergedRunBytesMax = std::string_view("/1777:0:0x512").size();

std::string ownership_run(const ModeAndOwner& each, size_t count) {
    return str_format("/%o:%u:%u", each.mode, each.uid, each.gid) + (count == 1 ? "" : str_cat("x", count));
}

ModeAndOwner strictest_of(std::span<const ModeAndOwner> directories) {
    uint32_t common = 07;
    uint32_t sticky = 0;
    for (const ModeAndOwner& each : directories) {
        common &= each.mode & each.mode >> 3 & each.mode >> 6;
        sticky |= each.mode & 01000;
    }
    return {.mode = sticky | 0700 | common << 3 | common};
}

// Removes `separator` and a number from the start of `text`.
bool take_field(std::string_view* text, std::string_view separator, auto* number, int base = 10) {
    if (!text->starts_with(separator)) return false;
    const auto parsed = std::from_chars(text->data() + separator.size(), text->data() + text->size(), *number, base);
    text->remove_prefix(static_cast<size_t>(parsed.ptr - text->data()));
    return parsed.ec == std::errc();
}

bool take_mode_and_owner(std::string_view* text, ModeAndOwner* taken) {
    return take_field(text, "/", &taken->mode, 8) && taken->mode <= 07777 && take_field(text, ":", &taken->uid) &&
           take_field(text, ":", &taken->gid);
}

}  // namespace

std::string encode_ownership(const FileOwnership& ownership) {
    std::string value = str_cat(ownership.modify_time_us, ownership_run(ownership.file, 1));
    for (std::span<const ModeAndOwner> left = ownership.directories; !left.empty();) {
        size_t count = 1;
        while (count < left.size() && left[count] == left[0]) ++count;
        const std::string run = ownership_run(left[0], count);
        if (value.size() + run.size() + kMergedRunBytesMax > kOwnershipBytesMax)
            return value + ownership_run(strictest_of(left), left.size());
        value += run;
        left = left.subspan(count);
    }
    return value;
}

std::optional<FileOwnership> parse_ownership(std::string_view value) {
    FileOwnership ownership;
    if (value.size() > kOwnershipBytesMax || !take_field(&value, "", &ownership.modify_time_us) ||
        !take_mode_and_owner(&value, &ownership.file))
        return std::nullopt;
    while (!value.empty()) {
        ModeAndOwner each;
        size_t count = 1;
        if (!take_mode_and_owner(&value, &each) || (value.starts_with('x') && !take_field(&value, "x", &count)) ||
            count == 0 || count > kKeyDirectoriesMax - ownership.directories.size())
            return std::nullopt;
        ownership.directories.insert(ownership.directories.end(), count, each);
    }
    return ownership;
}

std::optional<uint64_t> modify_time_in(std::string_view value) {
    const std::optional<FileOwnership> ownership = parse_ownership(value);
    return ownership ? std::optional(ownership->modify_time_us) : std::nullopt;
}

}  // namespace sandstore
