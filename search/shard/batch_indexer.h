// Indexes documents and batches into a store, within the node's IndexingMemory. For one thread.
#pragma once

#include <cstdint>

#include "search/shard/batch.h"
#include "search/shard/indexing_memory.h"
#include "search/shard/shard_state.h"

namespace sandstore::search {

// Besides the store's errors, functions throw 429 if a full disk leaves no memory, and 500 for a document that a node
// with more memory has accepted and that this one cannot hold. The store then has a part of the batch.
class BatchIndexer {
 public:
    // `account` is that of `store`. All must outlive the writer.
    BatchIndexer(ShardStore& store, IndexingMemory& memory, IndexingMemory::Account& account)
        : store_(store), memory_(memory), account_(account) {}

    void put(const Mapping& mapping, const StoredDocument& document, bool is_new_id);
    // Applies the batch with the definition in `state`, and advances `state`. If earlier batches were lost
    // (`follows_loss`), a document that the batch adds may exist already.
    void apply(const WriteBatch& batch, ShardState* state, bool follows_loss = false);

 private:
    void check_memory();

    ShardStore& store_;
    IndexingMemory& memory_;
    IndexingMemory::Account& account_;
    IndexedDocument indexed_;
    uint64_t unchecked_bytes_ = 0;
    bool has_spill_failed_ = false;
};

}  // namespace sandstore::search
