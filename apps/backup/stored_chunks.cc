#include "apps/backup/stored_chunks.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr size_t kRecentFilesMax = 3;
constexpr uint64_t kStoredFileBytesMax = 2 * kManifestRecordBytesMax;
constexpr const char* kChunkIsMissing = "the chunk is missing";
constexpr const char* kChunkHasWrongLength = "the chunk has the wrong length";

}  // namespace

PackIndex& StoredChunks::index() {
    return index_ ? *index_ : index_.emplace(storage_, cipher_);
}

ScratchMap<std::string, uint64_t>& StoredChunks::own_files() {
    if (own_files_) return *own_files_;
    ScratchMap<std::string, uint64_t> files;
    const auto add = [&files](const std::string& name, uint64_t bytes) {
        if (std::ranges::count(name, '/') == 2 && (name.ends_with(".chunk") || name.ends_with(".chunk.tmp")))
            files.put(name, bytes);
    };
    require_success(storage_.list("chunks", add), storage_, "chunks");
    return own_files_.emplace(std::move(files));
}

std::vector<StoredChunks::Location> StoredChunks::locate(const pb::BackupChunk& chunk) {
    std::vector<PackIndex::Slot> slots = index().find(chunk);
    std::ranges::sort(slots, {}, [this](const PackIndex::Slot& slot) {
        return std::pair(slot.pack->is_gone, damage_.has(slot.pack->file));
    });
    std::vector<Location> locations;
    locations.reserve(slots.size() + 1);
    for (const PackIndex::Slot& slot : slots) locations.push_back({slot.pack->file, slot.offset, true});
    // An earlier release that continues the directory stores every chunk in a file of its own.
    const bool is_suspect = !slots.empty() && (slots[0].pack->is_gone || damage_.has(slots[0].pack->file));
    if (slots.empty() || (is_suspect && own_files().contains(own_file_of(chunk))))
        locations.insert(locations.begin(), {own_file_of(chunk)});
    return locations;
}

const StoredChunks::File& StoredChunks::load(const std::string& name) {
    if (const auto found = std::ranges::find(recent_, name, &File::name); found != recent_.end()) return *found;
    if (recent_.size() == kRecentFilesMax) recent_.pop_front();
    BackupStorage::Range range;
    const int error = storage_.read(name, 0, kStoredFileBytesMax, &range);
    return recent_.emplace_back(File{name, error, Payload(std::move(range.bytes))});
}

std::string StoredChunks::read_at(const Location& location, const pb::BackupChunk& chunk, Payload* bytes) {
    *bytes = {};
    const File& file = load(location.file);
    if (file.error == ENOENT) return str_cat(storage_.address_of(file.name), ": ", kChunkIsMissing);
    std::string problem =
        file.error != 0 ? strerror(file.error) : format().decode(chunk, file.bytes, location.offset, bytes);
    if (problem.empty() && !location.is_packed && file.bytes.size() != format().stored_bytes(chunk))
        problem = kChunkHasWrongLength;
    if (problem.empty()) return problem;
    damage_.add(file.name);
    return str_cat(storage_.address_of(file.name), ": ", problem);
}

std::string StoredChunks::read(const pb::BackupChunk& chunk, Payload* bytes) {
    const Location first = locate(chunk).front();
    std::string problem = read_at(first, chunk, bytes);
    if (problem.empty()) return problem;
    // A concurrent `prune` may have moved the chunk into a new pack.
    const auto was_listed = [&](const PackIndex::Slot& slot) {
        return slot.pack->file == first.file && !slot.pack->is_gone;
    };
    if (load(first.file).error == ENOENT && std::ranges::any_of(index().find(chunk), was_listed) &&
        vanished_.insert(first.file).second)
        index_.reset();
    for (const Location& other : locate(chunk)) {
        Payload found;
        if (other.file != first.file && read_at(other, chunk, &found).empty()) problem.clear();
        if (!found.empty()) *bytes = found;
        if (problem.empty()) break;
    }
    if (bytes->empty() && chunk.spare().size() == chunk.length()) *bytes = Payload::copy_of(chunk.spare());
    return problem;
}

bool StoredChunks::is_listed(const pb::BackupChunk& chunk) {
    const uint64_t bytes = format().stored_bytes(chunk);
    const auto is_there = [bytes](const PackIndex::Slot& slot) { return slot.offset + bytes <= slot.pack->bytes; };
    return std::ranges::any_of(index().find(chunk), is_there) || own_files().find(own_file_of(chunk)) == bytes;
}

bool StoredChunks::is_in_doubt(const pb::BackupChunk& chunk) {
    return damage_.is_incomplete() || !is_listed(chunk) || damage_.has(locate(chunk).front().file);
}

std::string StoredChunks::check_table(const PackIndex::Pack& pack) {
    if (pack.bytes == pack.expected_bytes && index().read_contents(pack.file)) return "";
    damage_.add(pack.file);
    return str_cat(storage_.address_of(pack.file), pack.bytes == pack.expected_bytes
                                                       ? ": the table of contents is damaged"
                                                       : ": the pack has the wrong length");
}

}  // namespace sandstore
