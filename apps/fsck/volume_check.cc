#include "apps/fsck/volume_check.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstring>
#include <fstream>
#include <map>
#include <sstream>

#include "runtime/disk/direct_read.h"
#include "runtime/disk/disk_error.h"
#include "runtime/disk/disk_files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kScanBytes = 1 << 20;

struct Index {
    std::map<uint64_t, VolumeIndexEntry> newest;  // By offset.
    uint64_t covered_to = kVolumeHeaderBytes;     // Without a gap.

    bool is_gone(uint64_t offset) const {
        const auto found = newest.find(offset);
        return found != newest.end() && found->second.kind == VolumeIndexEntry::Kind::kGone;
    }
};

Index read_index(const std::string& directory, const VolumeHeader& volume) {
    std::ostringstream file;
    file << std::ifstream(str_cat(directory, "/", volume_index_file(volume.number)), std::ios::binary).rdbuf();
    Index index;
    size_t at = kVolumeIndexHeaderBytes;
    while (const std::optional<IndexBatch> batch = next_index_batch(file.view(), false, volume.salt, &at)) {
        if (batch->covered_from <= index.covered_to) index.covered_to = std::max(index.covered_to, batch->covered_to);
        for (const VolumeIndexEntry& entry : batch->entries) index.newest[entry.offset] = entry;
    }
    return index;
}

class Check {
 public:
    Check(const std::string& directory, uint32_t number)
        : directory_(directory),
          number_(number),
          path_(str_cat(directory, "/", volume_file(number))),
          file_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC)) {}

    VolumeReport run(const std::function<void(uint64_t)>& on_read) {
        if (!file_.open()) return {.problem = errno == ENOENT ? "" : std::strerror(errno), .damaged = {}};
        const std::string first = read(0, kVolumeHeaderBytes);
        const DecodedVolumeHeader decoded = decode_volume_header(first, number_);
        if (first.starts_with(DiskCipher::kMagic))
            return {.problem = "the whole volume is encrypted and cannot be checked until its node rewrites it",
                    .damaged = {}};
        if (decoded.problem != HeadProblem::kNone) return {.problem = decoded.why, .damaged = {}};
        volume_ = decoded.header;
        const Index index = read_index(directory_, volume_);
        for (const auto& [offset, entry] : index.newest) {
            if (index.is_gone(offset)) continue;
            if (!look_at(offset, entry.record)) report_.damaged.push_back(entry);
            on_read(entry.record.length);
        }
        scan_behind(index);
        // A node says that a chunk is gone before it gives the room back, or else removes the whole volume.
        const Index now = read_index(directory_, volume_);
        const bool is_removed = access(path_.c_str(), F_OK) != 0;
        if (is_removed) return {};
        std::erase_if(report_.damaged,
                      [&](const auto& entry) { return !report_.problem.empty() || now.is_gone(entry.offset); });
        return report_;
    }

 private:
    // Less, or nothing, where the file ends or cannot be read.
    std::string read(uint64_t offset, uint64_t length) {
        Payload bytes;
        const int error = read_from_disk(AT_FDCWD, path_.c_str(), file_.number(), offset, length, &bytes);
        if (error != 0 && !is_unreadable(error)) report_.problem = std::strerror(error);
        return bytes.to_string();
    }

    bool look_at(uint64_t offset, const ChunkRecordHeader& expected) {
        const std::string bytes = read(offset, record_bytes(expected.length, volume_.encrypted));
        const std::optional<ChunkRecordHeader> header = decode_record_header(bytes, volume_.salt, offset);
        report_.chunks++;
        report_.bytes += expected.length;
        return header && header->key == expected.key && is_whole_record(bytes, volume_, offset, *header);
    }

    void scan_behind(const Index& index) {
        const auto size = static_cast<uint64_t>(std::max<off_t>(lseek(file_.number(), 0, SEEK_END), 0));
        for (uint64_t begin = index.covered_to; begin < size; begin += kScanBytes) {
            const std::string piece = read(begin, kScanBytes + kChunkRecordHeaderBytes - 1);
            for (size_t at = 0; at < piece.size(); at += kRecordAlignment) {
                const auto header = decode_record_header(std::string_view(piece).substr(at), volume_.salt, begin + at);
                if (header && !index.newest.contains(begin + at) && !look_at(begin + at, *header)) report_.unfinished++;
            }
        }
    }

    const std::string directory_;
    const uint32_t number_;
    const std::string path_;
    const FileDescriptor file_;
    VolumeHeader volume_;
    VolumeReport report_;
};

}  // namespace

VolumeReport check_volume(const std::string& directory, uint32_t number, const std::function<void(uint64_t)>& on_read) {
    return Check(directory, number).run(on_read);
}

}  // namespace sandstore
