// The eight bytes that start each of the store's files: a magic number and the format's version.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/base/bytes.h"
#include "search/base/error.h"

namespace sandstore::search {

inline constexpr std::string_view kSegmentMagic = "SSEG";
inline constexpr std::string_view kDeletesMagic = "SDEL";
inline constexpr std::string_view kCommitMagic = "SCMT";
inline constexpr uint32_t kStoreFormatVersion = 1;
inline constexpr uint64_t kStoreHeaderBytes = 8;

inline std::string store_file_header(std::string_view magic) {
    std::string header(magic);
    ByteWriter(&header).fixed(kStoreFormatVersion);
    return header;
}

inline void check_store_file_header(ByteReader& reader, std::string_view magic) {
    if (reader.raw(magic.size()) != magic) corrupt("a search index file does not start with ", magic);
    const auto version = reader.fixed<uint32_t>();
    // Not corrupt(), because the replica is intact and must not be erased.
    if (version != kStoreFormatVersion) {
        fail(500, "index_format_too_new_exception", "a search index file has format version ", version,
             ", and this release reads version ", kStoreFormatVersion, ". Upgrade Sandstore on this node.");
    }
}

}  // namespace sandstore::search
