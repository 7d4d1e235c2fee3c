#include "apps/backup/chunk_saver.h"

#include <algorithm>

#include "runtime/crc32c.h"

namespace sandstore {
namespace {

constexpr size_t kPackBytes = size_t{8} << 20;
constexpr int kChunksPerPackMax = 8192;
constexpr size_t kPacksPerIndexFile = 256;   // After an interruption, the tables of so many are read singly.
constexpr uint64_t kUnusedShareOfPack = 10;  // A pack is rewritten once a tenth of it is unused.

bool any_chunk(const pb::BackupChunk&) {
    return true;
}

}  // namespace

ChunkSaver::ChunkSaver(StoredChunks& stored, Options options)
    : stored_(stored), index_(stored.index()), options_(std::move(options)) {
    stored_.own_files();
    for (const Pack& pack : index_.packs()) {
        if (pack.is_gone || pack.expected_bytes == 0) continue;
        const bool may_be_torn = !pack.is_indexed && stored_.storage().can_tear_writes();
        if (options_.rereads || may_be_torn || pack.bytes != pack.expected_bytes) examine(pack);
    }
    if (!options_.rescues_first) return;
    // The intact chunks of a damaged pack are rescued first, because the cluster may no longer be able to give them.
    for (size_t i = 0; i < index_.packs().size(); ++i) {  // The loop adds packs.
        Pack& pack = index_.packs()[i];
        if (!pack.is_gone && pack.expected_bytes != 0 && !is_sound(pack)) evacuate(&pack, any_chunk);
    }
}

bool ChunkSaver::is_sound(const Pack& pack) const {
    return !pack.is_gone && !pack.is_leaving && !stored_.damage().has(pack.file);
}

// Damage ends up in the notes.
void ChunkSaver::examine(const Pack& pack) {
    options_.between();
    if (!stored_.check_table(pack).empty()) return;
    const pb::BackupPack contents = index_.contents_of(pack);
    StoredChunks::Location location{pack.file, contents.data_offset(), true};
    for (const pb::BackupChunk& chunk : contents.chunks()) {
        if (Payload bytes; !stored_.read_at(location, chunk, &bytes).empty()) return;
        location.offset += stored_.format().stored_bytes(chunk);
    }
}

// --- Adding

void ChunkSaver::learn(const BackupChunks& earlier) {
    for (size_t i = 0; i < earlier.size() && !options_.rereads; ++i) {
        const pb::BackupChunk chunk = earlier[i];
        const std::string file = own_file_of(chunk);
        if (stored_.own_files().contains(file) && !stored_.damage().has(file)) checksums_.put(file, chunk.crc32c());
    }
}

// No manifest has the checksums of what an interrupted backup has stored.
void ChunkSaver::expect(const pb::BackupChunk& chunk) {
    if (!options_.was_interrupted) return;
    const std::string file = own_file_of(chunk);
    if (stored_.own_files().contains(file) && !checksums_.contains(file))
        stored_.storage().read_ahead(file, 0, stored_.format().header_bytes());
}

bool ChunkSaver::reuse(pb::BackupChunk* chunk) {
    return reuse_packed(chunk) || reuse_own_file(chunk);
}

bool ChunkSaver::reuse_packed(pb::BackupChunk* chunk) {
    for (const PackIndex::Slot& slot : index_.find(*chunk)) {
        chunk->set_crc32c(slot.crc32c);
        if (is_sound(*slot.pack)) return true;
    }
    const auto open = open_checksums_.find(identity_of(*chunk));
    if (open != open_checksums_.end()) chunk->set_crc32c(open->second);
    return open != open_checksums_.end();
}

bool ChunkSaver::reuse_own_file(pb::BackupChunk* chunk) {
    const std::string file = own_file_of(*chunk);
    if (stored_.own_files().find(file) != stored_.format().stored_bytes(*chunk)) return false;
    if (const std::optional<uint64_t> known = checksums_.find(file)) {
        chunk->set_crc32c(static_cast<uint32_t>(*known));
        return true;
    }
    BackupStorage::Range header;
    if (stored_.storage().read(file, 0, stored_.format().header_bytes(), &header) != 0 ||
        !stored_.format().read_header(header.bytes, chunk).empty())
        return false;
    const bool may_be_torn = options_.was_interrupted && stored_.storage().can_tear_writes();
    if (options_.rereads || may_be_torn || stored_.damage().has(file)) {
        if (Payload bytes; !stored_.read_at({file}, *chunk, &bytes).empty()) return false;
        stored_.damage().forget(file);
    }
    checksums_.put(file, chunk->crc32c());
    return true;
}

void ChunkSaver::add(pb::BackupChunk* chunk, const Payload& bytes) {
    SANDSTORE_CHECK(bytes.size() == chunk->length(), "bytes=", bytes.size(), " length=", chunk->length());
    chunk->set_crc32c(crc32c(bytes));
    const std::string file = own_file_of(*chunk);
    // A damaged file is replaced, so that the release that wrote it can read its backups again too.
    if (bytes.size() < kPackedBytesMax && !stored_.own_files().contains(file)) return add_to_pack(*chunk, bytes);
    require_success(stored_.storage().write(file, stored_.format().encode(*chunk, bytes)), stored_.storage(), file);
    stored_.own_files().put(file, stored_.format().stored_bytes(*chunk));
    stored_.damage().forget(file);
    checksums_.put(file, chunk->crc32c());
}

void ChunkSaver::add_to_pack(const pb::BackupChunk& chunk, const Payload& bytes) {
    if (!open_checksums_.emplace(identity_of(chunk), chunk.crc32c()).second) return;
    *open_contents_.add_chunks() = chunk;
    const Payload encoded = stored_.format().encode(chunk, bytes);
    for (const Payload::Piece& piece : encoded.pieces()) open_bytes_ += piece.bytes;
    if (open_bytes_.size() < kPackBytes && open_contents_.chunks_size() < kChunksPerPackMax) return;
    close_pack();
    if (++closed_packs_ % kPacksPerIndexFile != 0) return;
    sync();
    index_.save(false);
}

void ChunkSaver::close_pack() {
    if (open_bytes_.empty()) return;
    index_.write_pack(std::exchange(open_contents_, {}), Payload(std::exchange(open_bytes_, {})));
    open_checksums_.clear();
}

void ChunkSaver::sync() {
    close_pack();
    require_success(stored_.storage().sync(), stored_.storage(), "");
}

// --- Deleting

// Afterwards, each needed chunk that can be read anywhere has been read in a sound pack, or is being written to one.
void ChunkSaver::evacuate(Pack* pack, const IsNeeded& is_needed) {
    options_.between();
    pack->is_leaving = true;
    const pb::BackupPack contents = index_.contents_of(*pack);
    StoredChunks::Location location{pack->file, contents.data_offset(), true};
    for (const pb::BackupChunk& chunk : contents.chunks()) {
        Payload bytes;
        const auto is_intact = [&](const PackIndex::Slot& slot) {
            return is_sound(*slot.pack) &&
                   (slot.pack->is_new || stored_.read_at({slot.pack->file, slot.offset, true}, chunk, &bytes).empty());
        };
        if (is_needed(chunk) && std::ranges::none_of(index_.find(chunk), is_intact)) {
            stored_.read_at(location, chunk, &bytes);
            if (!bytes.empty()) add_to_pack(chunk, bytes);
        }
        location.offset += stored_.format().stored_bytes(chunk);
    }
}

void ChunkSaver::remove(const std::string& file) {
    SANDSTORE_CHECK(open_bytes_.empty(), "deleting ", file, " while rescued chunks are only in memory");
    require_success(stored_.storage().remove(file), stored_.storage(), file);
    stored_.damage().forget(file);
}

// A pack with the only copy of a needed chunk stays even if that is damaged: the fault may be the reader's, or pass.
void ChunkSaver::delete_evacuated(const IsNeeded& is_needed, Freed* freed) {
    sync();
    for (Pack& pack : index_.packs()) {
        if (!pack.is_leaving || pack.is_gone) continue;
        const pb::BackupPack contents = index_.contents_of(pack);
        const auto is_only_here = [&](pb::BackupChunk chunk) { return is_needed(chunk) && !reuse_packed(&chunk); };
        if (std::ranges::any_of(contents.chunks(), is_only_here)) continue;
        remove(pack.file);
        pack.is_gone = true;
        for (const pb::BackupChunk& chunk : contents.chunks()) {
            if (!is_needed(chunk)) *freed = {freed->chunks + 1, freed->bytes + stored_.format().stored_bytes(chunk)};
        }
    }
}

void ChunkSaver::save_index() {
    std::set<std::string> remaining;
    for (const Pack& pack : index_.packs()) {
        if (!pack.is_gone) remaining.insert(pack.file);
    }
    stored_.damage().forget_if([&](const std::string& file) {
        return !file.starts_with("backups/") && !remaining.contains(file) && !stored_.own_files().contains(file);
    });
    index_.save(true);
    sync();
}

void ChunkSaver::finish() {
    Freed freed;
    delete_evacuated(any_chunk, &freed);
    save_index();
}

ChunkSaver::Freed ChunkSaver::keep_only(const ScratchMap<std::string, pb::BackupChunk>& needed) {
    sync();
    const IsNeeded is_needed = [&needed](const pb::BackupChunk& chunk) { return needed.contains(identity_of(chunk)); };
    ScratchMap<std::string> needed_files;
    bool has_all = true;
    needed.for_each([&](const std::string&, pb::BackupChunk chunk) {
        const bool has_own_file = stored_.own_files().contains(own_file_of(chunk));
        if (has_own_file) needed_files.put(own_file_of(chunk));
        has_all = has_all && (has_own_file || reuse_packed(&chunk));
        return true;
    });
    std::multimap<uint64_t, Pack*> sparse;  // By the bytes that must be copied.
    for (Pack& pack : index_.packs()) {
        if (pack.is_gone || pack.is_leaving) continue;
        const pb::BackupPack contents = index_.contents_of(pack);
        uint64_t unused = 0;
        for (const pb::BackupChunk& chunk : contents.chunks())
            unused += is_needed(chunk) ? 0 : stored_.format().stored_bytes(chunk);
        // A pack of unknown contents may hold what is missing.
        if (pack.expected_bytes == 0 ? has_all : (!is_sound(pack) || unused >= pack.bytes / kUnusedShareOfPack))
            sparse.emplace(pack.expected_bytes - unused, &pack);
    }
    // Deleting what needs no copying comes first, so that it works on a full disk.
    Freed freed;
    stored_.own_files().for_each([&](const std::string& file, uint64_t bytes) {
        if (needed_files.contains(file)) return true;
        remove(file);
        freed = {freed.chunks + 1, freed.bytes + bytes};
        return true;
    });
    for (const auto& [used_bytes, pack] : sparse) {
        const pb::BackupPack contents = index_.contents_of(*pack);
        if (std::ranges::any_of(contents.chunks(), is_needed)) continue;
        remove(pack->file);
        pack->is_gone = true;
        freed = {freed.chunks + static_cast<uint64_t>(contents.chunks_size()), freed.bytes + pack->bytes};
    }
    // A batch is one pack, or copies no more than has been freed, so free space for one pack is enough.
    uint64_t batch_bytes = 0;
    for (const auto& [used_bytes, pack] : sparse) {
        if (pack->is_gone) continue;
        if (batch_bytes != 0 && batch_bytes + used_bytes > freed.bytes) {
            delete_evacuated(is_needed, &freed);
            batch_bytes = 0;
        }
        if (batch_bytes == 0) sync();  // A bucket defers its deletes until then.
        evacuate(pack, is_needed);
        batch_bytes += used_bytes;
    }
    delete_evacuated(is_needed, &freed);
    save_index();
    return freed;
}

}  // namespace sandstore
