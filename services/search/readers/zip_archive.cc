#include "services/search/readers/zip_archive.h"

#include <minizip/unzip.h>

#include <algorithm>
#include <array>

#include "search/analysis/unicode.h"
#include "search/base/values.h"
#include "services/search/indexer/plain_text.h"

namespace sandstore::search {
namespace {

constexpr size_t kMemberNameBytesMax = 1024;
constexpr unsigned kInflatedPieceBytes = 64 << 10;

std::string member_key(std::string_view name) {
    std::string key;
    append_lower_case(to_utf8(name), &key);
    std::ranges::replace(key, '\\', '/');
    return key;
}

}  // namespace

ZipArchive::ZipArchive(std::string_view bytes, Reading* reading) : bytes_(bytes), reading_(*reading) {
    zlib_filefunc64_def memory = {};
    memory.opaque = this;
    memory.zopen64_file = [](void* self, const void*, int) { return self; };
    memory.zclose_file = memory.zerror_file = [](void*, void*) { return 0; };
    memory.ztell64_file = [](void* self, void*) -> ZPOS64_T { return static_cast<ZipArchive*>(self)->position_; };
    memory.zread_file = [](void* self, void*, void* buffer, uLong size) -> uLong {
        ZipArchive& zip = *static_cast<ZipArchive*>(self);
        const size_t copied = zip.bytes_.copy(static_cast<char*>(buffer), size, zip.position_);
        zip.position_ += copied;
        return copied;
    };
    memory.zseek64_file = [](void* self, void*, ZPOS64_T offset, int origin) -> long {
        ZipArchive& zip = *static_cast<ZipArchive*>(self);
        if (origin != ZLIB_FILEFUNC_SEEK_SET)
            offset += origin == ZLIB_FILEFUNC_SEEK_END ? zip.bytes_.size() : zip.position_;
        if (offset > zip.bytes_.size()) return -1;
        zip.position_ = offset;
        return 0;
    };
    file_ = unzOpen2_64("", &memory);
    int status = unzGoToFirstFile(file_);
    for (size_t members = 0; status == UNZ_OK && members < kMembersMax; status = unzGoToNextFile(file_), ++members) {
        std::array<char, kMemberNameBytesMax + 1> name = {};
        unzGetCurrentFileInfo64(file_, nullptr, name.data(), kMemberNameBytesMax, nullptr, 0, nullptr, 0);
        offsets_.emplace(member_key(name.data()), unzGetOffset64(file_));
    }
    if (status != UNZ_END_OF_LIST_OF_FILE) reading_.has_skipped = true;
}

ZipArchive::~ZipArchive() {
    unzClose(file_);
}

std::vector<std::string> ZipArchive::find(const std::string& pattern) const {
    std::vector<std::string> names;
    for (const auto& member : offsets_) {
        if (matches_pattern(pattern, member.first)) names.push_back(member.first);
    }
    std::ranges::stable_sort(names, {}, &std::string::size);
    return names;
}

void ZipArchive::stream(std::string_view name, const ByteSink& sink) {
    if (reading_.is_cut) return;
    const auto member = offsets_.find(member_key(name));
    if (member == offsets_.end() || unzSetOffset64(file_, member->second) != UNZ_OK ||
        unzOpenCurrentFile(file_) != UNZ_OK) {
        reading_.has_skipped = true;
        return;
    }
    std::string piece(kInflatedPieceBytes, '\0');
    int length = 0;
    while (!reading_.is_cut && (length = unzReadCurrentFile(file_, piece.data(), kInflatedPieceBytes)) > 0) {
        reading_.expanded_bytes += length;
        if (reading_.expanded_bytes > Reading::kExpandedBytesMax) reading_.is_cut = true;
        if (!sink({piece.data(), static_cast<size_t>(length)})) break;
    }
    if (unzCloseCurrentFile(file_) != UNZ_OK || length < 0) reading_.has_skipped = true;  // It checks the CRC.
}

std::string ZipArchive::read(std::string_view name, size_t bytes_max) {
    std::string bytes;
    stream(name, [&](std::string_view piece) { return bytes.append(piece).size() <= bytes_max; });
    return bytes;
}

}  // namespace sandstore::search
