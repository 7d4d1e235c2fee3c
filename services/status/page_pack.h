// The web pages as the build embeds them (scripts/cmake/pages.cmake): all files concatenated into one gzip stream.
// Use page_files.h to read them.
#pragma once

#include <cstddef>
#include <span>
#include <string_view>

namespace sandstore {

struct PackedPage {
    std::string_view path;
    std::string_view content_type;
    std::string_view etag;  // With its quotes.
    size_t offset;          // In the decompressed stream.
    size_t bytes;
};

struct PagePack {
    std::span<const PackedPage> pages;
    std::span<const unsigned char> gzip;
    size_t decompressed_bytes;
};

extern const PagePack kPagePack;

}  // namespace sandstore
