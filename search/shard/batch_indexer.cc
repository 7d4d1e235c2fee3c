#include "search/shard/batch_indexer.h"

namespace sandstore::search {
namespace {

// What is in the log must be applied, so it may exceed the limit by which writes are refused.
constexpr uint64_t kLoggedMemoryFactor = 2;
constexpr uint64_t kMemoryChecksPerLimit = 256;
constexpr uint64_t kBufferedTermBytes = 64;

uint64_t count_terms(const IndexedDocument& document) {
    uint64_t count = 0;
    for (const IndexedField& field : document.fields) {
        count += 1 + field.terms.size() + field.numbers.size() + field.strings.size();
    }
    for (const IndexedDocument& object : document.nested) count += count_terms(object);
    return count;
}

}  // namespace

void BatchIndexer::put(const Mapping& mapping, const StoredDocument& document, bool is_new_id) {
    const uint64_t document_bytes_max = kLoggedMemoryFactor * memory_.bytes_max();
    const auto index = [&](DocumentMemory* limit) {
        mapping.index(Json::parse(document.source), &indexed_, document.routing, limit);
        if (limit->is_exceeded) return;
        store_.put(document, indexed_, is_new_id);
        unchecked_bytes_ += document.source.size() + count_terms(indexed_) * kBufferedTermBytes;
        if (unchecked_bytes_ >= memory_.bytes_max() / kMemoryChecksPerLimit) check_memory();
    };
    if (memory_.run_document(document_bytes_max, index)) return;
    fail(500, "circuit_breaking_exception", "indexing document [", document.id, "] takes more than the ",
         document_bytes_max,
         " bytes of memory that this node has for it. Give the node more memory, or delete the index");
}

void BatchIndexer::check_memory() {
    unchecked_bytes_ = 0;
    indexed_ = {};
    account_.update();
    const auto is_far_over = [this] { return memory_.used_bytes() > kLoggedMemoryFactor * memory_.bytes_max(); };
    if (has_spill_failed_ && !is_far_over()) return;
    try {
        memory_.make_room();
        has_spill_failed_ = false;
    } catch (const Error&) {
        if (is_far_over()) throw;
        has_spill_failed_ = true;
    }
}

void BatchIndexer::apply(const WriteBatch& batch, ShardState* state, bool follows_loss) {
    using Kind = WriteBatch::Operation::Kind;
    const Mapping& mapping = *state->definition->mapping();
    StoredDocument stored;
    state->next_seq_no = batch.first_seq_no;
    for (const WriteBatch::Operation& operation : batch.operations) {
        stored.seq_no = state->next_seq_no++;
        if (operation.kind == Kind::kDelete) {
            store_.remove(operation.id);
            state->tombstones.put(operation.id, str_cat(operation.version), batch.wall_ms);
            continue;
        }
        stored.id = operation.id;
        stored.routing = operation.routing;
        stored.version = operation.version;
        stored.source = operation.source;
        put(mapping, stored, operation.kind == Kind::kAdd && !follows_loss);
        state->tombstones.erase(operation.id);
    }
    check_memory();
    state->advance_clock(batch.wall_ms);
    for (const WriteBatch::Reply& reply : batch.replies)
        state->replies.put(reply.request_id, reply.bytes, state->clock_ms);
    state->replies.forget_before(state->clock_ms - ShardState::kRepliesKeptMs);
    state->tombstones.forget_before(batch.wall_ms - state->definition->settings().gc_deletes_ms);
    state->batches = batch.number + 1;
    state->history = batch.id;
}

}  // namespace sandstore::search
