// A Shard's reads and maintenance.
#include <algorithm>
#include <utility>

#include "runtime/crc32c.h"
#include "search/base/budget.h"
#include "search/shard/shard.h"
#include "search/store/nested_objects.h"

namespace sandstore::search {
namespace {

constexpr size_t kExportedDocumentOverheadBytes = 32;

uint64_t hash_of_document(std::string_view id, int64_t seq_no) {
    const uint64_t mixed = (uint64_t{crc32c(id)} << 32 ^ static_cast<uint64_t>(seq_no)) * 0x9E3779B97F4A7C15;
    return mixed ^ mixed >> 29;
}

}  // namespace

std::string Shard::serve(std::string_view bytes, const JobInputs& inputs) {
    try {
        const ShardRequest request = ShardRequest::decode(bytes);
        const bool is_search = request.kind == ShardRequest::Kind::kSearch;
        if (!learn_definition(request) || (is_search && newest_definition() == nullptr)) {
            return ShardResponse{ShardResponse::Status::kNeedsDefinition, {}}.encode();
        }
        return ShardResponse{ShardResponse::Status::kOk, answer(request, inputs)}.encode();
    } catch (const Error& error) {
        // A malformed request gives the same error as a damaged file, and must not take the replica out of service.
        if (error.type == kCorruptIndex) store_.verify();
        return ShardResponse{ShardResponse::Status::kFailed, error.encode()}.encode();
    }
}

std::string Shard::answer(const ShardRequest& request, const JobInputs& inputs) {
    switch (request.kind) {
        case ShardRequest::Kind::kSearch: {
            refresh_if_due(inputs.wall_ms);
            {
                const MutexLock lock(mutex_);
                ++counters_.search_total;
            }
            return run_with_budget(inputs.is_expired, [&](Budget* budget) {
                return searcher_.handle(request.body, {store_.reader(), newest_definition(), budget, inputs.wall_ms,
                                                       inputs.random, inputs.clock_ms});
            });
        }
        case ShardRequest::Kind::kGet:
            return get(GetRequest::decode(request.body), inputs.wall_ms).encode();
        case ShardRequest::Kind::kStats:
            return stats(inputs.wall_ms).encode();
        case ShardRequest::Kind::kFlush:
            flush();
            return "";
        case ShardRequest::Kind::kMerge: {
            const uint64_t segments_max = ByteReader(request.body).varint();
            flush();
            store_.force_merge(static_cast<uint32_t>(std::min<uint64_t>(segments_max, UINT32_MAX)), inputs.is_expired);
            if (inputs.is_expired && inputs.is_expired()) fail(503, kIoFailure, "the node is stopping");
            return "";
        }
        case ShardRequest::Kind::kVerify:
            return verify().encode();
        case ShardRequest::Kind::kExport:
            return export_page(ExportRequest::decode(request.body), inputs).encode();
        case ShardRequest::Kind::kWrite:
            break;
    }
    illegal_argument("a write was sent to a shard as a read");
}

GetReply Shard::get(const GetRequest& request, int64_t wall_ms) {
    if (!request.realtime) refresh_if_due(wall_ms);
    GetReply reply;
    size_t bytes = 0;
    for (const std::string& id : request.ids) {
        if (bytes >= kShardReplyBytes) break;
        const auto& found = reply.documents.emplace_back(request.realtime ? store_.get(id) : store_.reader()->get(id));
        if (found) bytes += found->source.size() + id.size();
    }
    const MutexLock lock(mutex_);
    counters_.get_total += reply.documents.size();
    return reply;
}

ShardStats Shard::stats(int64_t wall_ms) {
    refresh_if_due(wall_ms);
    const std::shared_ptr<const ShardReader> reader = store_.reader();
    const StoreStats stored = store_.stats();
    const uint64_t memory_bytes = store_.memory_bytes();
    const NestedCounts nested = count_nested_objects(*reader);  // OpenSearch's statistics count them as documents.
    const MutexLock lock(mutex_);
    ShardStats stats = counters_;
    stats.documents = reader->live_count() + nested.live;
    stats.deleted_documents = reader->doc_count() - reader->live_count() + nested.deleted;
    stats.segments = reader->segments().size();
    stats.disk_bytes = stored.disk_bytes + progress_.unflushed_bytes;  // The latter are in the log.
    stats.memory_bytes = memory_bytes;
    stats.merge_total = stored.merges;
    return stats;
}

VerifyReply Shard::verify() {
    store_.verify();
    VerifyReply reply;
    std::shared_ptr<const ShardReader> reader;
    {
        const MutexLock lock(writer_mutex_);
        reader = store_.realtime_reader();
        reply.next_seq_no = state_.next_seq_no;
    }
    reply.documents = reader->live_count();
    for (const ShardSegment& segment : reader->segments()) {
        for (DocId doc = 0; doc < segment.reader->doc_count(); ++doc) {
            if (!segment.is_live(doc)) continue;
            reply.hash += hash_of_document(segment.reader->id(doc), segment.reader->version(doc).seq_no);
        }
    }
    return reply;
}

ExportReply Shard::export_page(const ExportRequest& request, const JobInputs& inputs) {
    uint64_t id = inputs.random;
    uint64_t next = 0;
    if (request.cursor.empty()) {
        const MutexLock lock(writer_mutex_);
        add_hold(id, {inputs.wall_ms + kHoldMs, nullptr, store_.realtime_reader()});
    } else {
        ByteReader cursor(request.cursor);
        id = cursor.varint();
        next = cursor.varint();
    }
    const std::shared_ptr<const ShardReader> reader = renew_hold(id, inputs.wall_ms).reader;
    if (reader == nullptr) illegal_argument("the cursor does not belong to an export");
    ExportReply reply;
    for (size_t bytes = 0; next < reader->doc_count() && bytes < kShardReplyBytes; ++next) {
        const DocAddress address = reader->address_of(static_cast<DocId>(next));
        const ShardSegment& segment = reader->segments()[address.segment];
        if (!segment.is_live(address.doc)) continue;
        const StoredDocument& document = reply.documents.emplace_back(segment.reader->document(address.doc));
        bytes += document.id.size() + document.routing.size() + document.source.size() + kExportedDocumentOverheadBytes;
    }
    if (next < reader->doc_count()) {
        ByteWriter cursor(&reply.cursor);
        cursor.varint(id);
        cursor.varint(next);
    } else if (request.cursor.empty()) {
        const MutexLock lock(mutex_);
        holds_.erase(id);
    }
    return reply;
}

uint64_t Shard::hold_files(uint64_t hold, int64_t wall_ms, std::vector<FileSystem::Entry>* files) {
    std::optional<HeldCommit> commit = store_.hold_commit();
    if (!commit) return 0;
    *files = commit->files;
    files->push_back({kCopiedCommit, commit->commit_bytes.size()});
    const uint64_t batches = ShardState::batches_in(commit->user_data);
    add_hold(hold, {wall_ms + kHoldMs, std::make_shared<const HeldCommit>(std::move(*commit)), nullptr});
    return batches;
}

std::string Shard::read_held_file(uint64_t hold, const std::string& name, uint64_t offset, int64_t wall_ms) {
    const std::shared_ptr<const HeldCommit> commit = renew_hold(hold, wall_ms).commit;
    if (commit != nullptr && name == kCopiedCommit && offset < commit->commit_bytes.size()) {
        return commit->commit_bytes.substr(offset, kFilePartBytes);
    }
    if (commit == nullptr || std::ranges::find(commit->files, name, &FileSystem::Entry::name) == commit->files.end()) {
        illegal_argument("the file ", name, " is not held");
    }
    return files_.read(str_cat(directory_, "/", name), offset, kFilePartBytes);
}

// At the limit, the hold that has been unused for longest makes room.
void Shard::add_hold(uint64_t id, Hold hold) {
    const MutexLock lock(mutex_);
    if (holds_.size() >= kHoldsMax) {
        holds_.erase(std::ranges::min_element(holds_, {}, [](const auto& entry) { return entry.second.until_ms; }));
    }
    holds_[id] = std::move(hold);
}

Shard::Hold Shard::renew_hold(uint64_t id, int64_t wall_ms) {
    const MutexLock lock(mutex_);
    const auto hold = holds_.find(id);
    if (hold == holds_.end()) fail(404, "search_context_missing_exception", "the export or copy has expired");
    hold->second.until_ms = wall_ms + kHoldMs;
    return hold->second;
}

void Shard::expire(int64_t wall_ms) {
    searcher_.expire(wall_ms);
    const MutexLock lock(mutex_);
    std::erase_if(holds_, [wall_ms](const auto& entry) { return entry.second.until_ms < wall_ms; });
}

bool Shard::has_contexts() const {
    if (searcher_.has_contexts()) return true;
    const MutexLock lock(mutex_);
    return !holds_.empty();
}

}  // namespace sandstore::search
