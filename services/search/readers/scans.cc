#include "services/search/readers/scans.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include "runtime/hex.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kPageSidePixelsMin = 500;  // The shorter side of A4 has 595 at 72 dots per inch.

// The frame header follows segments that each state their length (ITU-T T.81, annex B).
std::optional<uint64_t> shorter_side_of_jpeg(std::string_view image) {
    constexpr size_t kFrameHeaderBytes = 9;
    constexpr std::string_view kFrameMarkers = "\xC0\xC1\xC2\xC3\xC5\xC6\xC7\xC9\xCA\xCB\xCD\xCE\xCF";
    for (size_t at = 2; at + kFrameHeaderBytes <= image.size() && image[at] == '\xFF';) {
        if (kFrameMarkers.find(image[at + 1]) != std::string_view::npos)
            return std::min(from_big_endian(image.substr(at + 5, 2)), from_big_endian(image.substr(at + 7, 2)));
        at += 2 + from_big_endian(image.substr(at + 2, 2));
    }
    return std::nullopt;
}

std::optional<uint64_t> shorter_side_of(std::string_view image) {
    constexpr size_t kHeaderBytesMin = 24;
    if (image.size() < kHeaderBytesMin) return std::nullopt;
    if (image.starts_with("\x89PNG"))
        return std::min(from_big_endian(image.substr(16, 4)), from_big_endian(image.substr(20, 4)));
    if (image.starts_with("GIF")) {
        const auto side_at = [image](size_t at) {
            return from_big_endian(image.substr(at + 1, 1)) << 8 | from_big_endian(image.substr(at, 1));
        };
        return std::min(side_at(6), side_at(8));
    }
    return image.starts_with("\xFF\xD8") ? shorter_side_of_jpeg(image) : std::nullopt;
}

}  // namespace

bool may_show_a_page(std::string_view image) {
    return shorter_side_of(image).value_or(kPageSidePixelsMin) >= kPageSidePixelsMin;
}

}  // namespace sandstore::search
