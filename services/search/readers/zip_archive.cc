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

uint64_t little_endian_at(std::string_view bytes, size_t offset, size_t length) {
    uint64_t number = 0;
    const std::string_view field = bytes.substr(std::min(offset, bytes.size()), length);
    for (size_t at = field.size(); at-- > 0;) number = number << 8 | static_cast<uint8_t>(field[at]);
    return number;
}

}  // namespace

// Minizip 1.1 does not decode the ZIP64 fields of the central directory (APPNOTE 4.5.3), which an archive of any size
// may have. So their values are written to the 32-bit fields that they stand for, in a copy of the archive.
void ZipArchive::narrow_zip64_fields(uint64_t entry) {
    constexpr size_t kNameLengthAt = 28, kExtraLengthAt = 30, kNameAt = 46;
    constexpr std::array<size_t, 3> kWidenedFields = {24, 20, 42};  // The size, the compressed size and the offset.
    constexpr uint64_t kZip64Tag = 1;
    size_t at = entry + kNameAt + little_endian_at(bytes_, entry + kNameLengthAt, 2);
    const size_t end = at + little_endian_at(bytes_, entry + kExtraLengthAt, 2);
    while (at < end && little_endian_at(bytes_, at, 2) != kZip64Tag) at += 4 + little_endian_at(bytes_, at + 2, 2);
    at += 4;
    for (const size_t field : kWidenedFields) {
        if (at + sizeof(uint64_t) > std::min(end, bytes_.size())) return;
        if (little_endian_at(bytes_, entry + field, 4) != UINT32_MAX) continue;
        if (narrowed_.empty()) bytes_ = narrowed_.assign(bytes_);
        // A member of 4 GiB is cut long before its end.
        const uint64_t value = std::min<uint64_t>(little_endian_at(bytes_, at, sizeof(uint64_t)), UINT32_MAX - 1);
        for (size_t byte = 0; byte < 4; ++byte) narrowed_[entry + field + byte] = static_cast<char>(value >> 8 * byte);
        at += sizeof(uint64_t);
    }
}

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
        narrow_zip64_fields(unzGetOffset64(file_));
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
    if (bytes.size() > bytes_max) reading_.has_skipped = true;
    return bytes;
}

}  // namespace sandstore::search
