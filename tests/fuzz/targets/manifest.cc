// The manifest of a backup (apps/backup/manifest.h): whatever it holds, the entries that are given have places to go
// to, and the bytes that they say.
#include "apps/backup/manifest.h"

#include <set>

#include "apps/backup/local_storage.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/seals.h"

namespace sandstore {
namespace {

void check_entry(const pb::BackupEntry& entry, const BackupChunks& chunks) {
    SANDSTORE_CHECK(entry.name() != ".." && entry.name().find('/') == std::string::npos, "name=", entry.name());
    if (entry.other_name()) return;
    for (const pb::BackupExtent& extent : entry.extents()) {
        SANDSTORE_CHECK(extent.chunk() < chunks.size() && extent.offset() + extent.length() <= entry.size() &&
                            extent.chunk_offset() + extent.length() <= chunks[extent.chunk()].length(),
                        "chunk=", extent.chunk(), " offset=", extent.offset(), " length=", extent.length());
    }
}

void try_manifest(std::string_view bytes) {
    const MemoryFile file(bytes);
    std::string error;
    const std::unique_ptr<BackupStorage> files = local_backup_storage("");
    const std::unique_ptr<ManifestReader> reader = ManifestReader::open(*files, file.path(), &error);
    SANDSTORE_CHECK(reader != nullptr || !error.empty(), "a refusal without a reason");
    if (reader == nullptr) return;
    BackupChunks chunks;
    if (!reader->read_chunks(&chunks)) {
        SANDSTORE_CHECK(!reader->problem().empty(), "a refusal without a reason");
        return;
    }
    std::set<uint64_t> directories;
    for (pb::BackupEntry entry; reader->next(&entry);) {
        check_entry(entry, chunks);
        SANDSTORE_CHECK(directories.empty() || directories.contains(entry.parent()), "parent=", entry.parent());
        if (entry.directory()) directories.insert(entry.inode());
    }
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    using namespace sandstore;
    try_manifest(text_of(data, size));
    try_manifest(seal_length_records(text_of(data, size), sizeof(kManifestMagic)));
    return 0;
}
