// The members of a ZIP archive in memory, through minizip. Their names are in lower case.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "services/search/readers/reading.h"

namespace sandstore::search {

using ByteSink = std::function<bool(std::string_view piece)>;  // Returns whether it wants more.

class ZipArchive {
 public:
    static constexpr size_t kMembersMax = 65'536;

    // Both arguments must outlive it. A damaged archive has no members.
    ZipArchive(std::string_view bytes, Reading* reading);
    ZipArchive(const ZipArchive&) = delete;
    ZipArchive& operator=(const ZipArchive&) = delete;
    ~ZipArchive();

    bool has(const std::string& name) const { return offsets_.contains(name); }
    std::vector<std::string> find(const std::string& pattern) const;  // With `*`. "slide2" precedes "slide10".

    // These charge the bytes to the Reading, and note there if the member is missing or damaged.
    void stream(std::string_view name, const ByteSink& sink);
    std::string read(std::string_view name, size_t bytes_max);  // Skips what lies far beyond `bytes_max`.

 private:
    void narrow_zip64_fields(uint64_t entry);

    std::string_view bytes_;
    std::string narrowed_;  // If it is not empty, `bytes_` is a view of it.
    uint64_t position_ = 0;
    Reading& reading_;
    void* file_ = nullptr;
    std::map<std::string, uint64_t> offsets_;  // In the central directory.
};

}  // namespace sandstore::search
