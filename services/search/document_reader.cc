#include "services/search/document_reader.h"

#include <algorithm>
#include <map>

#include "search/base/json_size.h"
#include "search/mapping/mapping.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog.h"
#include "services/search/document_common.h"

namespace sandstore::search {
namespace {

constexpr size_t kReadResultBytes = 256;
constexpr size_t kReadStepsPerTurn = 64;
constexpr size_t kInlinePatternsMax = 8;  // With more, even a small document is rendered on a worker.
// Aliases and multi-fields can repeat a document's values a thousand times.
constexpr size_t kStoredFieldsBytesMax = size_t{256} << 20;
constexpr uint64_t kGetRefreshTimeoutUs = 5'000'000;

struct ReadTarget {
    DocumentTarget resolved;
    std::shared_ptr<const Error> error;
};

struct ShardReads {
    IndexPointer index;
    uint32_t shard = 0;
    std::vector<std::string> ids;
    std::vector<DocumentRead*> reads;
    std::vector<std::optional<StoredDocument>> documents;
    std::shared_ptr<const Error> error;
};

// Every replica gives a realtime get the same answer, so a preference that only orders them is a hint.
void check_get_preference(const std::string& preference) {
    const std::string kind = preference.substr(0, preference.find(':'));
    if (!kind.starts_with('_') ||
        lists_word("_local _primary _primary_first _replica _replica_first _prefer_nodes", kind))
        return;
    if (lists_word("_only_local _only_nodes _shards", kind)) unsupported("the preference [", kind, "] for gets");
    illegal_argument("no Preference for [", kind, "]");
}

Task<> read_shard(Call& call, ShardReads* batch, bool refreshes, bool realtime, size_t* bytes) {
    try {
        if (refreshes) {
            ShardWriteOptions options;
            options.refresh = true;
            options.timeout_us = kGetRefreshTimeoutUs;
            std::vector<WriteItem> none;
            const ShardWriteOutcome outcome =
                co_await call.shared.shards.write(batch->index, batch->shard, std::move(none), std::move(options));
            if (outcome.error) throw Error(*outcome.error);
        }
        const auto count = [&call, bytes](size_t more) {
            call.hold(more);
            *bytes += more;
        };
        batch->documents =
            co_await call.shared.shards.get(batch->index, batch->shard, std::move(batch->ids), realtime, count);
        co_await call.authorize_source(*batch->index);
    } catch (const Error& error) {
        batch->error = std::make_shared<const Error>(error);
    }
}

void take_documents(ShardReads* batch) {
    for (size_t i = 0; i < batch->reads.size(); ++i) {
        DocumentRead& read = *batch->reads[i];
        read.error = batch->error;
        if (read.error) continue;
        read.document = std::move(batch->documents[i]);
        if (!read.document || !read.version || *read.version == read.document->version) continue;
        Error error(409, "version_conflict_engine_exception",
                    str_cat("[", read.id, "]: version conflict, current version [", read.document->version,
                            "] is different than the one provided [", *read.version, "]"));
        error.with("index", read.index_name).with("shard", str_cat(batch->shard)).with("index_uuid", read.index->uuid);
        read.error = std::make_shared<const Error>(std::move(error));
    }
}

bool has_many_patterns(const DocumentRead::Selection& selection) {
    const size_t of_source =
        selection.source ? selection.source->includes.size() + selection.source->excludes.size() : 0;
    return selection.stored_fields || of_source > kInlinePatternsMax;
}

Json stored_fields_of(const Mapping& mapping, const std::vector<std::string>& names, const std::string& text) {
    Json fields;
    std::optional<Json> source;
    size_t bytes = 0;
    for (const std::string& name : names) {
        if (mapping.find_object(name) != nullptr) illegal_argument("field [", name, "] isn't a leaf field");
        for (const Mapping::Match& match : mapping.fields_matching(name)) {
            if (!match.field->is_stored) continue;
            if (!source) source = Json::parse(text);
            Json values = mapping.fetch(*match.field, *source);
            bytes += json_size(values).memory_bytes() + source->members().size();
            if (bytes > kStoredFieldsBytesMax)
                illegal_argument("[stored_fields] selects more than ", kStoredFieldsBytesMax, " bytes of one document");
            if (!values.items().empty()) fields[match.name] = std::move(values);
        }
    }
    return fields;
}

}  // namespace

Task<size_t> read_documents(Call& call, std::vector<DocumentRead>* reads) {
    const cluster::Router& router = call.shared.router;
    const bool refreshes = call.bool_parameter("refresh", false);
    const bool realtime = call.bool_parameter("realtime", true);
    check_get_preference(call.text_parameter("preference"));
    size_t bytes = reads->size() * kReadResultBytes;
    std::map<std::string, ReadTarget> targets;
    const auto collect_names = [&] {
        for (const DocumentRead& read : *reads) {
            targets.try_emplace(read.index_name);
            if (has_many_patterns(*read.selection)) bytes = std::max(bytes, Call::kInlineBytesMax + 1);
        }
    };
    co_await call.compute(bytes, collect_names);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    size_t steps = 0;
    for (auto& [given, target] : targets) {
        if (++steps % kReadStepsPerTurn == 0) co_await router.world().sleep(0);
        try {
            const std::string name = resolve_date_math(given, static_cast<int64_t>(router.wall_us() / 1000));
            target.resolved = authorized_target(call, *metadata, Permission::kRead, name);
            co_await call.authorize_source(*target.resolved.index);
            co_await load_mapping(call, *target.resolved.index);
        } catch (const Error& error) {
            target.error = std::make_shared<const Error>(error);
        }
    }
    std::map<std::pair<std::string_view, uint32_t>, ShardReads> batches;
    const auto assign = [&] {
        for (DocumentRead& read : *reads) {
            const ReadTarget& target = targets.at(read.index_name);
            read.error = target.error;
            if (read.error) continue;
            read.index = target.resolved.index;
            read.index_name = read.index->name;
            try {
                const uint32_t shard = route_document(target.resolved, read.id, &read.routing);
                ShardReads& batch = batches[{read.index->uuid, shard}];
                batch.index = read.index;
                batch.shard = shard;
                batch.ids.push_back(read.id);
                batch.reads.push_back(&read);
            } catch (const Error& error) {
                read.error = std::make_shared<const Error>(error);
            }
        }
    };
    co_await call.compute(bytes, assign);
    std::vector<Task<>> tasks;
    for (auto& [key, batch] : batches) {
        if (++steps % kReadStepsPerTurn == 0) co_await router.world().sleep(0);
        tasks.push_back(read_shard(call, &batch, refreshes, realtime, &bytes));
    }
    for (const Task<>& task : tasks) co_await task;
    const auto take_all = [&batches] {
        for (auto& [key, batch] : batches) take_documents(&batch);
        batches.clear();
    };
    co_await call.compute(reads->size() * kReadResultBytes, take_all);
    co_return bytes;
}

Json render_read(DocumentRead* read) {
    Json json = Json::object();
    json.add("_index", read->index_name);
    json.add("_id", read->id);
    if (!read->document) {
        json.add("found", false);
        return json;
    }
    StoredDocument& document = *read->document;
    const auto& [source_filter, stored_names] = *read->selection;
    json.add("_version", document.version);
    json.add("_seq_no", document.seq_no);
    json.add("_primary_term", kPrimaryTerm);
    if (!document.routing.empty()) json.add("_routing", document.routing);
    json.add("found", true);
    Json fields = stored_names ? stored_fields_of(*read->index->mapping(), *stored_names, document.source) : Json();
    if (source_filter || !stored_names || std::ranges::count(*stored_names, "_source") > 0) {
        Json source =
            source_for_response(*read->index, source_filter.value_or(SourceFilter()), std::move(document.source));
        if (!source.is_null()) json.add("_source", std::move(source));
    }
    if (!fields.is_null()) json.add("fields", std::move(fields));
    return json;
}

}  // namespace sandstore::search
