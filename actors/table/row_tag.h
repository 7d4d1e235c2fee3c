// The tag of a bucket's row, from feature level 15 on. A tagged row is counted by its kind (row_usage.h) and may have a
// part index (actors/objects/part_index.h). Older rows are neither, so the sums in older pages stay correct.
//
// The tag is the key of protobuf field 1, written with two bytes instead of one. Every release parses such a row, and a
// program that rewrites it without knowing about the index drops the tag.
#pragma once

#include <string>
#include <string_view>

namespace sandstore {

inline constexpr std::string_view kUntaggedStart = "\x08";
inline constexpr std::string_view kTaggedStart("\x88\x00", 2);

constexpr bool is_tagged(std::string_view value) {
    return value.starts_with(kTaggedStart);
}

inline std::string with_tag(std::string value) {
    if (value.starts_with(kUntaggedStart)) value.replace(0, kUntaggedStart.size(), kTaggedStart);
    return value;
}

inline std::string without_tag(std::string value) {
    if (is_tagged(value)) value.replace(0, kTaggedStart.size(), kUntaggedStart);
    return value;
}

}  // namespace sandstore
