#include "apps/backup/backup_writer.h"

#include <stdexcept>

#include "apps/common/files.h"

namespace sandstore {
namespace {

constexpr size_t kHeaderReadsMax = 2;  // With more chunk files in a bucket, reading the last manifest is cheaper.

void stop_if_interrupted() {
    if (interrupted()) throw std::runtime_error("interrupted");
}

// On a local disk, reading the header of each chunk file is cheap, and finds some damage.
void learn_newest_backup(const BackupDirectory& directory, ChunkSaver& saver) {
    const std::vector<std::string> ids = directory.backup_ids();
    size_t files = 0;
    directory.chunks().own_files().for_each(
        [&files](const std::string&, uint64_t) { return ++files <= kHeaderReadsMax; });
    if (ids.empty() || files <= kHeaderReadsMax || directory.chunks().storage().can_tear_writes()) return;
    std::string error;
    const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(ids.back(), &error);
    if (BackupChunks chunks; manifest != nullptr && manifest->read_chunks(&chunks)) saver.learn(chunks);
}

// An interrupted backup may have left torn files that this one did not need, and so has not read. Once the directory is
// no longer marked as unfinished, only a note keeps a later backup from trusting them.
void note_unread_leftovers(const BackupDirectory& directory, const BackupChunks& saved) {
    StoredChunks& stored = directory.chunks();
    if (!directory.was_unfinished() || !stored.storage().can_tear_writes()) return;
    ScratchMap<std::string> durable;
    const auto explains_all_files = [&](const BackupChunks& chunks) {
        for (size_t i = 0; i < chunks.size(); ++i) durable.put(own_file_of(chunks[i]));
        bool has_all = true;
        stored.own_files().for_each(
            [&](const std::string& file, uint64_t) { return has_all = durable.contains(file); });
        return has_all;
    };
    if (explains_all_files(saved)) return;
    for (const std::string& id : directory.backup_ids()) {
        std::string error;
        const std::unique_ptr<ManifestReader> manifest = directory.read_manifest(id, &error);
        if (BackupChunks chunks; manifest && manifest->read_chunks(&chunks) && explains_all_files(chunks)) return;
    }
    stored.own_files().for_each([&](const std::string& file, uint64_t) {
        if (!durable.contains(file)) stored.damage().add(file);
        return true;
    });
}

ChunkSaver begin_saving(BackupDirectory& directory, bool rereads) {
    StoredChunks& stored = directory.chunks();
    require_success(directory.begin(), stored.storage(), "");
    return {stored, {rereads || stored.damage().is_incomplete(), directory.was_unfinished(), stop_if_interrupted}};
}

}  // namespace

BackupWriter::BackupWriter(BackupDirectory& directory, std::string confirmed_id, bool rereads)
    : directory_(directory), guard_(directory, std::move(confirmed_id)), saver_(begin_saving(directory, rereads)) {
    learn_newest_backup(directory_, saver_);
}

void BackupWriter::cancel() {
    saver_.sync();
    // If the mark stays, the next backup only rereads more.
    if (!directory_.was_unfinished()) (void)directory_.finish();
}

// The manifest comes last, so that all chunks that it names are durable.
void BackupWriter::commit(const pb::BackupHeader& header, const std::vector<pb::BackupEntry>& tables,
                          const BackupChunks& chunks, const std::function<bool(pb::BackupEntry*)>& next_entry) {
    saver_.finish();
    note_unread_leftovers(directory_, chunks);
    directory_.repair_manifests();
    guard_.record(header.backup_id());
    RecordFileWriter manifest = directory_.write_manifest(header.backup_id());
    pb::BackupRecord record;
    *record.mutable_header() = header;
    manifest.add(record);
    for (const pb::BackupEntry& table : tables) {
        *record.mutable_entry() = table;
        manifest.add(record);
    }
    for (size_t i = 0; i < chunks.size(); ++i) {
        *record.mutable_chunk() = chunks[i];
        manifest.add(record);
    }
    while (next_entry(record.mutable_entry())) manifest.add(record);
    if (std::string error; !manifest.finish(&error)) throw std::runtime_error(error);
    directory_.chunks().damage().forget_unreadable_notes();
    require_success(directory_.finish(), directory_.chunks().storage(), "");
}

}  // namespace sandstore
