// Names of the marker files that say which groups may have data on a node (docs/reference/formats.md).
//
//   groups/7-123             the node holds group 7, assigned to it by root entry 123
//   groups/7-0               the data of group 7 is being deleted
//   groups/7-123@FOUNDING    as 7-123, but from the cluster incarnation FOUNDING, which `cluster recover` ended
//   groups/recovered         `cluster recover` has run on this directory
//
// A marker holds the root group's record of the group, a serialized pb::Group. Earlier releases wrote "1".
#pragma once

#include <charconv>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "runtime/text.h"

namespace sandstore {

inline constexpr std::string_view kGroupMarksDirectory = "groups";
inline constexpr std::string_view kRecoveredMark = "recovered";

struct GroupMark {
    uint32_t group = 0;
    uint64_t since = 0;
    std::optional<std::string> founding = {};  // Set if the marker is from before a recovery.

    // Relative to the data directory.
    std::string path() const {
        return str_cat(kGroupMarksDirectory, "/", group, "-", since, founding ? "@" : "", founding.value_or(""));
    }

    // Returns nothing if `name` is not the file name of a marker.
    static std::optional<GroupMark> parse(std::string_view name) {
        GroupMark mark;
        if (const size_t at = name.find('@'); at != std::string_view::npos) {
            mark.founding = name.substr(at + 1);
            name = name.substr(0, at);
        }
        const char* end = name.data() + name.size();
        const auto group = std::from_chars(name.data(), end, mark.group);
        if (group.ec != std::errc() || mark.group == 0 || group.ptr == end || *group.ptr != '-') return std::nullopt;
        const auto since = std::from_chars(group.ptr + 1, end, mark.since);
        if (since.ec != std::errc() || since.ptr != end) return std::nullopt;
        return mark;
    }
};

}  // namespace sandstore
