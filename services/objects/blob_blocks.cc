#include "services/objects/blob_blocks.h"

#include <algorithm>
#include <deque>

#include "actors/objects/stored_blob.h"
#include "runtime/async/scope_exit.h"
#include "runtime/async/waiting.h"
#include "runtime/hex.h"
#include "services/objects/blob_registration.h"
#include "services/objects/bucket_import.h"
#include "services/objects/chunk_writer.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kFirstBlockFillUs = 250'000;  // The blob of a single put is registered soon.
constexpr uint64_t kBlockFillUs = 1'000'000;
constexpr uint64_t kLastPutsUs = 2'000'000;  // A put that takes longer is fenced.
constexpr uint64_t kBlockWaitUs = 500'000;   // Then the put reserves its blob.
constexpr uint64_t kRefusalPauseUs = 1'000'000;
constexpr uint64_t kDistantIdleUs = 30'000'000;  // Between distant nodes, blocks stay ready for so long after a put.
constexpr size_t kRotationsMax = 64;
constexpr size_t kBlocksPerRotation = 2;  // One takes puts while the other is closed.

bool is_unapplied(const Error& error) {
    return error.code == kInsufficientStorage || error.code == kAccessDenied || error.code == kImportRefused;
}

}  // namespace

struct BlobBlocks::Block {
    Block(ObjectStore& store, pb::BlobBlock opened) : record(std::move(opened)), writer(store, record.table()) {}

    const pb::BlobBlock record;
    ChunkWriter writer;
    pb::Coding coding;
    int puts = 0;
    int puts_in_flight = 0;
    bool is_in_doubt = false;       // The outcome of a put is unknown.
    pb::ChangeBlobs closing;        // With the committed blobs,
    std::vector<std::string> rows;  // and their rows.
    std::vector<pb::ChunkPlace> unused_chunks;
    ConditionVariable changed;  // It is full, or its last put has ended.
    bool is_closing = false;
    std::optional<Task<>> prefetch;
};

// The blocks of one bucket.
struct BlobBlocks::Rotation {
    std::string table;
    uint64_t epoch = 0;
    uint64_t used_us = 0;
    std::deque<std::shared_ptr<Block>> open;
    bool is_refused = false;
    bool has_ended = false;
    ConditionVariable changed;
    std::optional<Task<>> task;
};

BlobBlocks::BlobBlocks(ObjectStore& store) : store_(store) {}
BlobBlocks::~BlobBlocks() = default;

uint64_t BlobBlocks::distance_us() const {
    return store_.router().world().dispatcher.peers().distance_us();
}

// --- Puts

Task<std::shared_ptr<BlobBlocks::Block>> BlobBlocks::take_block(BucketPointer bucket) {
    const std::string table = bucket->table();
    for (const Deadline deadline(store_.router(), kBlockWaitUs + 8 * distance_us()); !deadline.has_passed();) {
        auto found = rotations_.find(table);
        if (found == rotations_.end() || found->second->has_ended) {
            std::erase_if(rotations_, [](const auto& other) { return other.second->has_ended; });
            if (rotations_.size() >= kRotationsMax) break;
            found = rotations_.emplace(table, std::make_shared<Rotation>()).first;
            found->second->table = table;
        }
        const std::shared_ptr<Rotation> rotation = found->second;
        rotation->epoch = std::max(rotation->epoch, bucket->settings.epoch());
        rotation->used_us = store_.router().now_us();
        if (!rotation->task) rotation->task.emplace(rotate(*rotation));
        for (const std::shared_ptr<Block>& block : rotation->open) {
            if (block->puts == kBlobsPerEntryMax) continue;
            if (++block->puts == kBlobsPerEntryMax) block->changed.notify_all();
            if (block->record.epoch() < rotation->epoch) co_return nullptr;
            ++block->puts_in_flight;
            co_return block;
        }
        if (rotation->is_refused) break;
        co_await rotation->changed.wait(deadline);
    }
    co_return nullptr;
}

Task<std::optional<pb::ObjectChanged>> BlobBlocks::put(BucketPointer bucket, std::string key, pb::ChangeObject step,
                                                       Payload content, pb::Acknowledge acknowledge) {
    const std::shared_ptr<Block> block = co_await take_block(bucket);
    if (block == nullptr) co_return std::nullopt;
    std::optional<pb::StoredBlob> stored;  // While it is not known to be committed.
    bool is_in_doubt = false;
    const ScopeExit end([&] {
        if (stored) std::ranges::copy(stored->chunks(), std::back_inserter(block->unused_chunks));
        block->is_in_doubt = block->is_in_doubt || is_in_doubt;
        if (--block->puts_in_flight == 0 && block->is_closing) block->changed.notify_all();
    });
    if (block->coding.data() != 0) stored = co_await block->writer.store_stripe(content, block->coding);
    if (!stored) stored = co_await block->writer.store_replicas(std::move(content), acknowledge);
    if (!stored || stored->chunks(0).allocated_at_us() < block->record.since_us()) co_return std::nullopt;

    stored->set_blob(big_endian(block->record.id()) + store_.router().world().random(kBlobIdBytes - sizeof(uint64_t)));
    stored->set_epoch(block->record.epoch());
    *step.mutable_put()->mutable_unregistered() = *stored;
    pb::ObjectPart& part = *step.mutable_put()->mutable_object()->add_parts();
    part.set_blob(stored->blob());
    part.set_size(stored->length());
    std::string row = row_of(row_of(key), RowKind::kUnregistered, stored->blob());
    pb::ObjectChanged changed;
    try {
        is_in_doubt = true;
        changed = co_await store_.change(std::move(bucket), std::move(key), std::move(step));
        is_in_doubt = false;
    } catch (const Error& error) {
        // A range reaches the root group's feature level with a delay.
        const bool is_too_early = error.has_reason(pb::Status::NEEDS_LEVEL);
        is_in_doubt = !is_too_early && !is_unapplied(error);
        if (!is_too_early) throw;
        co_return std::nullopt;
    }
    if (changed.refusal() == pb::REFUSAL_NOT_RESERVED) co_return std::nullopt;
    if (changed.refusal() == pb::REFUSAL_NONE) {
        *block->closing.add_registered() = std::move(*stored);
        block->rows.push_back(std::move(row));
        stored.reset();
    }
    co_return changed;
}

// --- Opening and closing. A block that a failure leaves open is closed by keep_closing_abandoned_blocks().

Task<> BlobBlocks::rotate(Rotation& rotation) {
    try {
        pb::ChangeBlobs first;
        first.set_opened(distance_us() == 0 ? 1 : kBlocksPerRotation);
        co_await send(rotation, std::move(first));
        for (uint64_t fill_us = kFirstBlockFillUs; !rotation.open.empty(); fill_us = kBlockFillUs) {
            co_await close_first(rotation, fill_us);
        }
    } catch (const Error&) {
        rotation.open.clear();
        rotation.is_refused = true;
    }
    rotation.changed.notify_all();
    if (rotation.is_refused) co_await store_.router().sleep(kRefusalPauseUs);
    rotation.has_ended = true;
}

Task<> BlobBlocks::close_first(Rotation& rotation, uint64_t fill_us) {
    const std::shared_ptr<Block> block = rotation.open.front();
    if (block->puts < kBlobsPerEntryMax) co_await block->changed.wait(Deadline(store_.router(), fill_us));
    rotation.open.pop_front();
    block->is_closing = true;
    if (block->puts_in_flight > 0) co_await block->changed.wait(Deadline(store_.router(), kLastPutsUs));
    block->is_in_doubt = block->is_in_doubt || block->puts_in_flight > 0;
    pb::ChangeBlobs request = std::exchange(block->closing, {});
    if (!block->is_in_doubt) request.add_closed(block->record.id());
    if (block->puts > 1 || (distance_us() != 0 && store_.router().now_us() < rotation.used_us + kDistantIdleUs)) {
        request.set_opened(static_cast<uint32_t>(kBlocksPerRotation - rotation.open.size()));
    } else if (!rotation.open.empty() && rotation.open.front()->puts == 0) {
        request.add_closed(rotation.open.front()->record.id());
        rotation.open.pop_front();
    }
    co_await send(rotation, std::move(request));
    errands_.add(finish(block));
}

Task<> BlobBlocks::send(Rotation& rotation, pb::ChangeBlobs request) {
    const bool opens = request.opened() > 0;
    request.set_epoch(rotation.epoch);
    const pb::MutationResult result = co_await change_blobs(store_.router(), rotation.table, std::move(request));
    for (const pb::BlobBlock& opened : result.blocks()) {
        rotation.open.push_back(std::make_shared<Block>(store_, opened));
        Block& block = *rotation.open.back();
        block.coding = result.coding();
        if (distance_us() != 0) block.prefetch.emplace(block.writer.prefetch_places());
    }
    if (opens) rotation.is_refused = result.blocks().empty();
    rotation.changed.notify_all();
}

// Once the block is closed, all of its chunks that an object refers to are in use, and cannot be abandoned.
Task<> BlobBlocks::finish(std::shared_ptr<Block> block) {
    if (block->is_in_doubt) {
        std::vector<pb::BlobBlock> blocks(1, block->record);
        co_await fence_and_close(store_.router(), std::move(blocks));
    }
    co_await abandon_chunks(store_.router(), block->unused_chunks);
    // This comes last because it throws if the bucket was deleted.
    if (!block->is_in_doubt) co_await forget_rows(store_.router(), block->record.table(), std::move(block->rows));
}

}  // namespace sandstore::s3
