#include "actors/root/blob_registry.h"

#include <algorithm>

#include "actors/fs/prefetch.h"
#include "actors/log/record.h"
#include "actors/objects/object_keys.h"
#include "actors/objects/stored_blob.h"
#include "runtime/hex.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

// Listings stop waiting then. A block may be two seconds old when its leader fails, and the next one waits six more.
constexpr uint64_t kBlockOverdueUs = 10'000'000;
constexpr uint32_t kBlocksPerEntryMax = 2;

void fill_block(uint64_t id, const GrantTable::Grant& grant, pb::BlobBlock* block) {
    block->set_id(id);
    block->set_table(grant.table);
    block->set_epoch(grant.value);
    block->set_index(grant.holder);
    block->set_since_us(grant.ends_us - kBlockOverdueUs);
}

// If a block is open and its directory is missing, the bucket was deleted. Without the block, a forced recovery may
// have lost both, and objects may still refer to the chunks.
pb::AbandonChunks chunks_of_open_blocks(const GrantTable& grants, const pb::ChangeBlobs& request) {
    pb::AbandonChunks found;
    for (const pb::StoredBlob& stored : request.registered()) {
        if (grants.find(GrantTable::kBlock, block_of(stored.blob())) == nullptr) continue;
        for (const pb::ChunkPlace& place : stored.chunks()) {
            pb::AbandonChunks::Chunk& chunk = *found.add_chunks();
            *chunk.mutable_id() = place.id();
            chunk.set_allocated_at_us(place.allocated_at_us());
        }
    }
    return found;
}

}  // namespace

uint64_t blob_directory_in(const Namespace& files, std::string_view table) {
    const InodeTable& inodes = files.inodes();
    const uint64_t id =
        inodes.find_entry(inodes.find_entry(kRootInode, kObjectData), table.substr(kObjectTables.size()));
    return id != 0 && inodes.at(id).is_directory() ? id : 0;
}

void add_open_blocks(const GrantTable& grants, const pb::ChunksOfNode& query, pb::QueryResult* result) {
    uint64_t since_us = UINT64_MAX;
    for (auto at = grants.all(GrantTable::kBlock).begin(); at.valid(); at.next()) {
        since_us = std::min(since_us, at.value().ends_us - kBlockOverdueUs);
        if (query.every_node() && !query.has_after()) fill_block(at.key(), at.value(), result->add_blocks());
    }
    for (int i = 0; i < result->verdicts_size() && !planted("unregistered-chunk-collected"); ++i) {
        if (result->verdicts(i) == pb::CHUNK_UNKNOWN && query.candidates(i).allocated_at_us() >= since_us) {
            result->set_verdicts(i, pb::CHUNK_WANTED);
        }
    }
}

Outcome BlobRegistry::apply(const pb::ChangeBlobs& request) {
    directory_ = blob_directory_in(files_, request.table());
    if (request.has_written()) return write(request.written());
    if (directory_ != 0) {
        for (const pb::StoredBlob& stored : request.registered())
            files_.inodes().entries().prefetch(EntryView{directory_, to_hex(stored.blob())});
        for (const pb::StoredBlob& stored : request.registered()) register_blob(stored);
        remove(request);
    } else {
        (void)files_.abandon_chunks(chunks_of_open_blocks(grants_, request), when_);
    }
    for (const uint64_t block : request.closed()) grants_.erase(GrantTable::kBlock, block);
    if (directory_ != 0 && request.opened() > 0) open_blocks(request);
    return {};
}

bool BlobRegistry::has_seen(const pb::StoredBlob& stored) const {
    return std::ranges::any_of(stored.chunks(), [this](const pb::ChunkPlace& place) {
        const ChunkTable::Collected collected{place.allocated_at_us(), key_of(place.id())};
        return files_.chunks().find(collected.key) != nullptr || files_.chunks().collected().find(collected) != nullptr;
    });
}

// An object refers to the blob already, so no limit refuses it. The chunk's age does not matter while its block is
// open, or if a forced recovery has lost the block: the Repairer keeps the chunks from before a recovery.
void BlobRegistry::register_blob(const pb::StoredBlob& stored) {
    if (files_.inodes().find_entry(directory_, to_hex(stored.blob())) != 0 || has_seen(stored)) return;
    Extents extents = extents_of(stored);
    const bool is_kept = grants_.find(GrantTable::kBlock, block_of(stored.blob())) != nullptr ||
                         stored.chunks(0).id().term() / kTermsOfALife < when_.term / kTermsOfALife;
    if (is_kept || files_.check_chunks(extents, when_).ok()) add(stored, std::move(extents));
}

Outcome BlobRegistry::write(const pb::StoredBlob& stored) {
    if (directory_ == 0) return pb::STATUS_ENOENT;
    const uint64_t id = files_.inodes().find_entry(directory_, to_hex(stored.blob()));
    if (id == 0 ? stored.offset() != 0 : !files_.inodes().at(id).is_file()) return pb::STATUS_ENOENT;
    if (id == 0 && files_.inode_count() >= inodes_max(when_.level)) return pb::STATUS_ENOSPC;
    if (id != 0 && files_.inodes().at(id).extents + 2 * kCodedDataMax > kFileExtentsMax) return pb::STATUS_EFBIG;
    if (has_seen(stored)) return pb::STATUS_ESTALE;
    Extents extents = extents_of(stored);
    Outcome outcome = files_.check_chunks(extents, when_);
    if (!outcome.ok()) return outcome;
    const uint64_t end = stored.offset() + stored.length();
    outcome = id == 0 ? files_.check_room(directory_, {end, 1}, {}, when_) : files_.check_size(id, end, when_);
    if (outcome.ok()) add(stored, std::move(extents));
    return outcome;
}

void BlobRegistry::add(const pb::StoredBlob& stored, Extents extents) {
    const std::string name = to_hex(stored.blob());
    SANDSTORE_CHECK(directory_ != 0 && !has_seen(stored), "blob ", name,
                    " has no bucket, or chunks that were used before");
    uint64_t id = files_.inodes().find_entry(directory_, name);
    if (id == 0) id = files_.add_child(directory_, name, InodeKind::kFile, kBlobMode, when_);
    const uint64_t size_before = files_.inodes().at(id).size;
    if (files_.add_new_chunks(id, std::move(extents), stored.data_fragments(), when_)) result_->set_raises_copies(true);
    files_.inodes_.edit(id)->size = std::max(size_before, stored.offset() + stored.length());
    files_.count_size(id, size_before);
}

void BlobRegistry::remove(const pb::ChangeBlobs& request) {
    for (const std::string& blob : request.removed()) {
        prefetch_by([&] {
            if (const uint64_t id = files_.inodes().find_entry(directory_, to_hex(blob))) prefetch_file(files_, id);
        });
    }
    for (const std::string& blob : request.removed()) {
        const std::string name = to_hex(blob);
        const uint64_t id = files_.inodes().find_entry(directory_, name);
        if (id == 0 || files_.inodes().at(id).is_directory()) continue;
        SANDSTORE_CHECK(files_.inodes().at(directory_).parent == files_.inodes().find_entry(kRootInode, kObjectData),
                        "blob ", name, " is removed from outside the object store");
        files_.remove_child(directory_, name, id, when_);
        result_->set_removed_blobs(result_->removed_blobs() + 1);
    }
}

// A quota above the bucket must be able to refuse a blob. A chunk with a single replica must be counted before its
// node may stop.
void BlobRegistry::open_blocks(const pb::ChangeBlobs& request) {
    constexpr uint64_t kBeyondAnyQuota = uint64_t{1} << 62;
    constexpr uint64_t kPendingBlobsMax = GrantTable::kCountMax[GrantTable::kBlock] * kBlobsPerEntryMax;
    pb::At at;
    at.set_inode(directory_);
    if (grants_.find(GrantTable::kRecall, directory_) != nullptr ||
        grants_.find(GrantTable::kRecall, files_.inodes().at(directory_).parent) != nullptr ||
        files_.copies_at(at) == 1 || files_.inode_count() + kPendingBlobsMax > inodes_max(when_.level) ||
        !files_.check_room(directory_, {kBeyondAnyQuota, kBeyondAnyQuota}, {}, when_).ok()) {
        return;
    }
    *result_->mutable_coding() = to_message(files_.coding_for_new(at, defaults_of(when_)));
    for (uint32_t i = 0; i < std::min(request.opened(), kBlocksPerEntryMax); ++i) {
        if (grants_.is_full(GrantTable::kBlock)) return;
        // Ids rise, so the blobs of a bucket are appended to its directory.
        const uint64_t id = when_.clock_us + kBlocksPerEntryMax * when_.index + i;
        const GrantTable::Grant block{when_.index, when_.clock_us + kBlockOverdueUs, request.epoch(), request.table()};
        grants_.set(GrantTable::kBlock, id, block);
        fill_block(id, block, result_->add_blocks());
    }
}

}  // namespace sandstore
