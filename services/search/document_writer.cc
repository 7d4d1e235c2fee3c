#include "services/search/document_writer.h"

#include <algorithm>

#include "search/base/values.h"
#include "search/index/stored_scripts.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog.h"
#include "services/search/document_common.h"

namespace sandstore::search {
namespace {

constexpr int64_t kWriteTimeoutMs = 60'000;
constexpr uint64_t kWritePatienceMinUs = 2'000'000;  // A new shard needs a moment, whatever the request's timeout.
constexpr uint64_t kActiveShardsPauseUs = 100'000;
constexpr size_t kWriteResultBytes = 256;  // Of one rendered result.
constexpr size_t kTargetsPerTurn = 64;
constexpr size_t kSentPerTurnBytes = 2 << 20;
constexpr size_t kInsertedScriptsBytesMax = size_t{32} << 20;  // Of one request: every update gets its own copy.
constexpr size_t kIdRandomBytes = 7, kIdNumberBytes = 3;

// An id is 15 bytes: the time, which keeps the ids of a segment close together, the request's random bytes, and the
// write's number in the request.
std::string generated_id_prefix(const cluster::Router& router) {
    const uint64_t ticks = router.wall_us() / 4000;
    std::string prefix;
    for (int shift = 32; shift >= 0; shift -= 8) prefix += static_cast<char>(ticks >> shift);
    return prefix + router.world().random(kIdRandomBytes + kIdNumberBytes);
}

std::string generated_id(std::string_view prefix, uint32_t number) {
    constexpr std::string_view kDigits = "-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
    std::string id;
    id.reserve(prefix.size() / 3 * 4);
    for (size_t at = 0; at < prefix.size(); at += 3) {
        uint32_t bits = 0;
        for (const char byte : prefix.substr(at, 3)) bits = bits << 8 | static_cast<uint8_t>(byte);
        if (at + kIdNumberBytes == prefix.size()) bits += number;
        for (int shift = 18; shift >= 0; shift -= 6) id += kDigits[bits >> shift & 63];
    }
    return id;
}

// Returns -1 for all.
int64_t parse_active_shards(const std::string& text) {
    if (text == "all") return -1;
    const std::optional<int64_t> count = parse_int64(text);
    if (!count) illegal_argument("cannot parse ActiveShardCount[", text, "]");
    if (*count < 0) illegal_argument("shard count cannot be a negative value");
    return *count;
}

uint32_t configured_copies(const IndexDefinition& index, uint32_t reachable) {
    return index.settings().replicas_wanted(std::max(reachable, 1U)) + 1;
}

[[noreturn]] void fail_for_missing_alias(const std::string& name) {
    Error error(404, "index_not_found_exception",
                str_cat("no such index [", name, "] and [require_alias] request flag is [true] and [", name,
                        "] is not an alias"));
    throw Error(error.with("index", name).with("index_uuid", "_na_"));
}

}  // namespace

DocumentWriter::DocumentWriter(Call& call)
    : call_(call), active_shards_(call.text_parameter("wait_for_active_shards")) {
    const std::string refresh = call.text_parameter("refresh", "false");
    is_refresh_forced_ = refresh.empty() || refresh == "true";
    refreshes_ = is_refresh_forced_ || refresh == "wait_for";
    if (!refreshes_ && refresh != "false") illegal_argument("Unknown value for refresh: [", refresh, "].");
    const int64_t timeout_ms = call.duration_parameter_ms("timeout", kWriteTimeoutMs);
    timeout_us_ = 1000 * (timeout_ms < 0 ? kWriteTimeoutMs : std::min(timeout_ms, 10 * kWriteTimeoutMs));
    if (!active_shards_.empty()) parse_active_shards(active_shards_);
}

Task<> DocumentWriter::check_target(std::string name) {
    metadata_ = co_await call_.shared.catalog.read();
    name = resolve_date_math(name, static_cast<int64_t>(call_.shared.router.wall_us() / 1000));
    authorized_target(call_, *metadata_, Permission::kWrite, name);
}

size_t DocumentWriter::add(std::string_view name, DocumentWrite write) {
    auto found = targets_.find(name);
    size_t bytes = sizeof(Entry) + sizeof(WriteItem) + sizeof(WriteResult) + kWriteResultBytes;
    if (found == targets_.end()) {
        found = targets_.emplace(name, Target()).first;
        found->second.name = name;
        bytes *= 2;
    }
    const WriteItem& item = write.item;
    const bool creates = item.action != WriteItem::Action::kDelete || write.has_version;
    if (creates && !write.requires_alias && !write.error) found->second.may_create = true;
    if (item.action == WriteItem::Action::kUpdate && !write.is_body_read) update_bytes_ += item.body.size();
    bytes += 4 * (name.size() + item.id.size() + item.routing.size());  // An error repeats them.
    entries_.push_back({std::move(write), &found->second});
    return bytes;
}

size_t DocumentWriter::work_bytes() const {
    return entries_.size() * kWriteResultBytes + update_bytes_ + reply_bytes_;
}

void DocumentWriter::clear() {
    entries_.clear();
    batches_.clear();
    targets_.clear();
}

Task<> DocumentWriter::run() {
    const cluster::Router& router = call_.shared.router;
    if (!metadata_) metadata_ = co_await call_.shared.catalog.read();
    size_t resolved = 0;
    for (auto& [given, target] : targets_) {
        if (++resolved % kTargetsPerTurn == 0) co_await router.world().sleep(0);
        co_await resolve(&target);
    }
    const std::string id_prefix = generated_id_prefix(router);
    const auto assign_all = [&] {
        uint32_t number = 0;
        for (Entry& entry : entries_) {
            try {
                if (!entry.write.error) assign(&entry, id_prefix, number++);
            } catch (const Error& error) {
                entry.write.error = std::make_shared<const Error>(error);
            }
        }
    };
    const bool may_grow = update_bytes_ > 0 && has_stored_scripts(*metadata_);
    co_await call_.compute(work_bytes() + (may_grow ? Call::kInlineBytesMax : 0), assign_all);
    call_.hold(std::exchange(script_bytes_, 0));
    std::vector<Task<>> sending;
    size_t turn_bytes = 0;
    for (auto& [key, batch] : batches_) {
        turn_bytes += std::clamp<size_t>(batch.bytes, Call::kInlineBytesMax, 2 * kWriteRequestBytes);
        sending.push_back(send(&batch));
        if (turn_bytes < kSentPerTurnBytes) continue;
        turn_bytes = 0;
        co_await router.world().sleep(0);
    }
    for (const Task<>& task : sending) co_await task;
}

Task<> DocumentWriter::resolve(Target* target) {
    try {
        target->name = resolve_date_math(target->name, static_cast<int64_t>(call_.shared.router.wall_us() / 1000));
        target->resolved = authorized_target(call_, *metadata_, Permission::kWrite, target->name);
        if (!target->resolved.index && target->may_create) {
            check_index_name(target->name);
            if (catalog_outage_) throw Error(*catalog_outage_);
            co_await call_.reauthorize(Permission::kWrite, target->name);
            metadata_ = co_await call_.shared.catalog.create_if_missing(target->name);
            target->resolved = authorized_target(call_, *metadata_, Permission::kWrite, target->name);
        }
        if (target->resolved.index) co_await load_mapping(call_, *target->resolved.index);
    } catch (const std::exception&) {
        target->error = std::make_shared<const Error>(current_error());
        if (target->error->status == 503 && target->error->type != kUnavailableShards) catalog_outage_ = target->error;
    }
}

void DocumentWriter::assign(Entry* entry, std::string_view id_prefix, uint32_t id_number) {
    DocumentWrite& write = entry->write;
    WriteItem& item = write.item;
    const Target& target = *entry->target;
    write.error = target.error;
    if (write.error) return;
    if (write.requires_alias && target.resolved.alias == nullptr && item.action != WriteItem::Action::kDelete)
        fail_for_missing_alias(target.name);
    if (!target.resolved.index) index_not_found(target.name);
    if (item.action == WriteItem::Action::kUpdate && !write.is_body_read) write.read_update_body();
    if (write.has_stored_script) insert_stored_script(&item.body);
    if (item.is_id_generated) item.id = generated_id(id_prefix, id_number);
    const uint32_t shard = route_document(target.resolved, item.id, &item.routing);
    const IndexPointer& index = target.resolved.index;
    ShardBatch& batch = batches_[{index->uuid, shard}];
    if (!batch.index) batch.index = index;
    batch.shard = shard;
    batch.bytes += item.body.size();
    entry->batch = &batch;
    entry->position = batch.items.size();
    std::string body = std::exchange(item.body, {});
    batch.items.emplace_back(item).body = std::move(body);
}

void DocumentWriter::insert_stored_script(std::string* update) {
    if (script_bytes_ > kInsertedScriptsBytesMax) {
        fail(429, "rejected_execution_exception", "the stored scripts of the request's updates have more than ",
             kInsertedScriptsBytesMax, " bytes together; send the remaining updates in another request");
    }
    Json body = Json::parse(*update);
    try {
        resolve_stored_script(*metadata_, &body["script"]);
    } catch (const Error& cause) {
        throw Error(Error(400, "illegal_argument_exception", "failed to execute script").caused_by(cause));
    }
    script_bytes_ += body.get("script").get("source").text().size();
    *update = body.dump();
}

Task<> DocumentWriter::send(ShardBatch* batch) {
    try {
        co_await await_active_shards(*batch);
    } catch (const Error& error) {
        batch->outcome.error = error;
        co_return;
    }
    ShardWriteOptions options;
    options.refresh = refreshes_;
    options.timeout_us = std::max(timeout_us_, kWritePatienceMinUs);
    options.guard = std::bind_front(&DocumentWriter::guard, this, batch->index.get());
    options.on_reply = [this](size_t bytes) {
        reply_bytes_ += bytes;
        call_.hold(bytes);  // Updates can return their sources.
    };
    batch->outcome =
        co_await call_.shared.shards.write(batch->index, batch->shard, std::move(batch->items), std::move(options));
}

Task<> DocumentWriter::await_active_shards(const ShardBatch& batch) {
    const cluster::Router& router = call_.shared.router;
    std::string wanted = active_shards_;
    const FlatSettings& settings = batch.index->settings().values;
    const auto setting = settings.find("index.write.wait_for_active_shards");
    if (wanted.empty() && setting != settings.end()) wanted = setting->second.text();
    const int64_t count = wanted.empty() ? 1 : parse_active_shards(wanted);
    if (count == 0 || count == 1) co_return;  // The write itself waits for that.
    const uint64_t until_us = router.now_us() + timeout_us_;
    while (true) {
        const uint32_t active = co_await call_.shared.shards.reachable_replicas(batch.index, batch.shard);
        const int64_t needed = count < 0 ? configured_copies(*batch.index, active) : count;
        if (active >= needed) co_return;
        if (router.now_us() >= until_us) {
            fail(503, kUnavailableShards, "[", batch.index->name, "][", batch.shard,
                 "] Not enough active copies to meet shard count of [", count < 0 ? "ALL" : wanted, "] (have ", active,
                 ", needed ", needed, "). Timeout: [", call_.text_parameter("timeout", "1m"), "]");
        }
        co_await router.world().sleep(kActiveShardsPauseUs);
        co_await guard(batch.index.get(), false);
    }
}

// A retry may be due to the index having been deleted through another node.
Task<> DocumentWriter::guard(const IndexDefinition* index, bool is_retry) {
    MetadataPointer latest = call_.shared.catalog.last_known();
    if (is_retry) latest = co_await call_.shared.catalog.read();
    co_await call_.reauthorize(Permission::kWrite, index->name);
    const IndexPointer current = latest->get(index->name);
    if (current->uuid != index->uuid) index_not_found(index->name);
    current->check_access(IndexDefinition::Access::kWrite);
}

// --- Results

const Error* DocumentWriter::error(size_t number) const {
    const Entry& entry = entries_[number];
    if (entry.batch == nullptr) return entry.write.error.get();
    const ShardWriteOutcome& outcome = entry.batch->outcome;
    const std::optional<Error>& error = outcome.results.empty() ? outcome.error : outcome.results[entry.position].error;
    return error ? &*error : nullptr;
}

int DocumentWriter::status(size_t number) const {
    if (const Error* failure = error(number)) return failure->status;
    const Entry& entry = entries_[number];
    const WriteResult::Outcome outcome = entry.batch->outcome.results[entry.position].outcome;
    return outcome == WriteResult::Outcome::kCreated ? 201 : outcome == WriteResult::Outcome::kNotFound ? 404 : 200;
}

const std::string& DocumentWriter::index_name(size_t number) const {
    const Target& target = *entries_[number].target;
    return target.resolved.index ? target.resolved.index->name : target.name;
}

void DocumentWriter::append_result(size_t number, std::string* out) const {
    constexpr std::string_view kOutcomes[] = {"created", "updated", "deleted", "not_found", "noop"};
    const Entry& entry = entries_[number];
    const WriteItem& item = entry.write.item;
    *out += R"("_index":)";
    append_json_string(out, index_name(number));
    *out += R"(,"_id":)";
    if (item.is_id_generated && item.id.empty()) {
        *out += "null";
    } else {
        append_json_string(out, item.id);
    }
    if (error(number) != nullptr) return;
    const ShardBatch& batch = *entry.batch;
    const WriteResult& result = batch.outcome.results[entry.position];
    const bool is_noop = result.outcome == WriteResult::Outcome::kNoop;
    const uint32_t total = is_noop ? 0 : configured_copies(*batch.index, batch.outcome.replicas);
    str_append(out, R"(,"_version":)", result.version, R"(,"result":")", kOutcomes[static_cast<size_t>(result.outcome)],
               is_refresh_forced_ && !is_noop && !batch.outcome.error ? R"(","forced_refresh":true)" : "\"",
               R"(,"_shards":{"total":)", total, R"(,"successful":)",
               std::min(total, std::max(batch.outcome.replicas, 1U)), R"(,"failed":0})");
    if (result.seq_no == kNoSeqNo) {
        if (item.wants_source) *out += R"(,"get":{"found":false})";
        return;
    }
    str_append(out, R"(,"_seq_no":)", result.seq_no, R"(,"_primary_term":)", kPrimaryTerm);
    if (!item.wants_source) return;
    str_append(out, R"(,"get":{"_seq_no":)", result.seq_no, R"(,"_primary_term":)", kPrimaryTerm, R"(,"found":true)");
    const bool is_deleted = result.outcome == WriteResult::Outcome::kDeleted;
    const Json source = is_deleted ? Json() : source_for_response(*batch.index, *entry.write.source, result.source);
    if (!source.is_null()) source.append_to(&out->append(R"(,"_source":)"));
    *out += '}';
}

}  // namespace sandstore::search
