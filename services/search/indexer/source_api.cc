// The routes under /_sources, which attach, list and detach indices (docs/guides/search-files.md).
#include <algorithm>

#include "actors/fs/limits.h"
#include "actors/objects/bucket_name.h"
#include "runtime/features/search.h"
#include "search/base/values.h"
#include "search/index/index_changes.h"
#include "services/objects/directory_store.h"
#include "services/search/admin/support.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/indexer/indexer.h"
#include "services/search/indexer/source_document.h"
#include "services/search/semantic/embeddings.h"
#include "services/search/sources/bucket_reader.h"
#include "services/search/sources/file_selection.h"
#include "services/search/sources/source_record.h"

namespace sandstore::search {
namespace {

// Removes repeated and trailing slashes, and "." components.
std::string normalized_directory(const std::string& given) {
    if (!given.starts_with('/')) illegal_argument("[directory] must be an absolute path, but is [", given, "]");
    if (given.size() > kPathBytesMax) illegal_argument("[directory] is longer than ", kPathBytesMax, " bytes");
    std::string path;
    for (const std::string& name : split_list(given, '/')) {
        if (name == ".." || name.size() > kNameBytesMax || name.find('\0') != name.npos)
            illegal_argument("[directory] has the invalid component [", name, "]");
        if (name != ".") str_append(&path, "/", name);
    }
    if ((path + "/").starts_with("/.objects/") || (path + "/").starts_with("/.buckets/"))
        illegal_argument("[", path, "] holds objects; attach the bucket instead");
    return path.empty() ? "/" : path;
}

AttachedSource parse_attached_source(const Json& body) {
    AttachedSource source;
    for (const auto& [key, value] : body.as_object("request body")) {
        if (key == "directory") {
            source.directory = normalized_directory(value.as_string(key));
        } else if (key == "bucket") {
            source.bucket = value.as_string(key);
            if (!is_valid_bucket_name(source.bucket)) illegal_argument("invalid bucket name [", source.bucket, "]");
        } else if (key == "prefix") {
            source.prefix = value.as_string(key);
        } else if (key == "exclude") {
            source.exclude = value.as_strings(key);
            check_exclusions(source.exclude);
            std::ranges::sort(source.exclude);
        } else if (key == "send_secrets") {
            source.sends_secrets = value.as_bool(key);
        } else if (key != "settings" && key != "semantic") {
            fail(400, "parse_exception", "unknown key [", key, "] for a source");
        }
    }
    if (source.directory.empty() == source.bucket.empty() || (!source.is_bucket() && !source.prefix.empty()))
        illegal_argument("a source is either a [directory], or a [bucket] with an optional [prefix]");
    if (source.prefix.size() > kObjectKeyBytesMax)
        illegal_argument("[prefix] is longer than ", kObjectKeyBytesMax, " bytes");
    return source;
}

[[noreturn]] void source_not_found(const AttachedSource& source) {
    fail(404, "resource_not_found_exception", source.is_bucket() ? "no such bucket [" : "no such directory [",
         source.is_bucket() ? source.bucket : source.directory, "]");
}

[[noreturn]] void name_is_taken(const IndexDefinition& index, const AttachedSource& wanted) {
    if (const std::optional<AttachedSource> source = source_of(index); source && source->text() == wanted.text()) {
        fail(400, kIndexExists, "index [", index.name,
             "] is already attached with other values of [exclude] or [send_secrets]; detach it first, or choose "
             "another index name");
    }
    fail(400, kIndexExists, "index [", index.name, "/", index.uuid, "] already exists and ",
         source_of(index) ? "is attached to another source" : "is not attached", "; choose another index name");
}

Task<> demand_source(Call& call, AttachedSource source) {
    if (source.is_bucket()) {
        try {
            const s3::BucketPointer bucket = co_await call.shared.objects.buckets().find(source.bucket);
            if (bucket->is_directory())
                fail(400, "illegal_argument_exception", "bucket [", source.bucket,
                     "] serves a directory; attach that directory instead");
        } catch (const cluster::Error& error) {
            if (error.code != s3::kNoSuchBucket) throw;
            source_not_found(source);
        }
        co_return;
    }
    for (size_t end = 0; end < source.directory.size();) {
        end = std::min(source.directory.find('/', end + 1), source.directory.size());
        const std::string path = source.directory.substr(0, end);
        Message request;
        request->mutable_query()->mutable_stat()->mutable_at()->set_path(path);
        request->mutable_query()->mutable_stat()->mutable_at()->set_no_follow(true);
        const Message reply = co_await call.shared.router.ask_root(std::move(request), pb::STATUS_ENOENT);
        const pb::FileType type = reply->query_result().attributes().type();
        if (type == pb::FILE_TYPE_NONE) source_not_found(source);
        if (type == pb::FILE_TYPE_SYMBOLIC_LINK)
            illegal_argument("[", path, "] is a symbolic link; attach the directory by its own path");
        if (type != pb::FILE_TYPE_DIRECTORY) illegal_argument("[", path, "] is not a directory");
    }
}

void check_can_attach(const Metadata& metadata, const IndexDefinition& index, size_t data_nodes) {
    if (metadata.settings.blocks_create_index)
        fail(403, "cluster_block_exception", "blocked by: [FORBIDDEN/10/cluster create-index blocked (api)];");
    check_can_add(metadata, index);
    check_shard_limit(metadata, shards_counted(index), data_nodes);
    size_t attached = 0;
    for (const auto& other : metadata.indices()) attached += source_of(*other.second).has_value();
    if (attached >= kAttachedIndicesMax)
        illegal_argument("the cluster already has ", kAttachedIndicesMax, " attached indices, which is the limit");
}

// A snapshot's index is restored only where its analysis version is known, which thus guards the passages too.
Task<EmbeddingModel> model_for_new_index(Call& call, AnalysisVersion analysis) {
    static_assert(analysis_version_at(feature::kSemanticSearch) > analysis_version_at(feature::kSemanticSearch - 1));
    if (analysis < analysis_version_at(feature::kSemanticSearch)) {
        illegal_argument("a semantic index needs feature level ", feature::kSemanticSearch,
                         ": upgrade all nodes, then run `sandstore cluster raise-features`");
    }
    if (call.shared.embeddings == nullptr) illegal_argument("cannot attach a semantic index: ", kNoEmbeddingsServer);
    co_return co_await call.shared.embeddings->identify();
}

// Repeating it for the same source changes nothing.
Task<> attach_index(Call& call) {
    const std::string& name = call.path_value("index");
    call.authorize(Permission::kManageIndex, name);
    check_index_name(name);
    const Json body = co_await call.required_json_body();
    const AttachedSource source = parse_attached_source(body);
    const bool is_semantic = body.find("semantic") != nullptr && body.get("semantic").as_bool("semantic");
    call.audit(source.text());
    co_await call.authorize_source(source);
    co_await demand_source(call, source);
    const bool selects_files = co_await call.shared.objects.directories().has_level(feature::kFileSelection);
    if (!selects_files && !source.exclude.empty()) {
        illegal_argument("[exclude] needs feature level ", feature::kFileSelection,
                         ": upgrade all nodes, then run `sandstore cluster raise-features`");
    }
    Catalog& catalog = call.shared.catalog;
    const MetadataPointer metadata = co_await catalog.read_latest();
    IndexPointer index = metadata->find(name);
    const bool is_new = !index || source_of(*index) != source;
    if (is_new && index) name_is_taken(*index, source);
    if (is_new) {
        const size_t data_nodes = co_await catalog.count_data_nodes();
        const std::string uuid = catalog.new_uuid();
        const int64_t now_ms = admin::wall_ms(call);
        const AnalysisVersion analysis = co_await catalog.analysis_version();
        std::optional<EmbeddingModel> model;
        if (is_semantic) model = co_await model_for_new_index(call, analysis);
        const std::function<void()> define = [&] {
            index = std::make_shared<IndexDefinition>(define_attached_index(name, uuid, source, body.get("settings"),
                                                                            metadata->settings.default_replicas, now_ms,
                                                                            analysis, model ? &*model : nullptr));
            check_can_attach(*metadata, *index, data_nodes);
        };
        co_await call.compute(Call::kInlineBytesMax + 1, define);
        co_await call.reauthorize(Permission::kManageIndex, name);
        index = co_await catalog.add_index(index);
        if (source_of(*index) != source) name_is_taken(*index, source);
    }
    if (is_semantic && !embedding_model_of(*index)) {
        fail(400, kIndexExists, "index [", name,
             "] is already attached without semantic search; detach it first, or choose another index name");
    }
    Json response = Json::object({{"acknowledged", true}, {"index", name}, {"source", source.text()}});
    response.add("created", is_new);
    if (selects_files && !source.sends_secrets) {
        response.add("withheld", admin::to_json_array(split_list(kSecretNames, ' ')));
    }
    co_await call.respond(std::move(response));
}

// The index goes too: without its source, nothing could decide who may read it.
Task<> detach_index(Call& call) {
    const std::string& name = call.path_value("index");
    call.authorize(Permission::kManageIndex, name);
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    const admin::Indices indices(1, metadata->get(name));
    if (!source_of(*indices[0])) illegal_argument("index [", name, "] is not attached to a directory or bucket");
    const auto remove = [](const IndexDefinition& index, Metadata* draft) {
        index.check_access(IndexDefinition::Access::kDeleteIndex);
        draft->remove(index.name);
    };
    co_await admin::change_indices(call, indices, remove);
    co_await admin::acknowledge(call);
}

Json lag_since(int64_t since_ms, int64_t now_ms) {
    return since_ms == 0 ? Json() : Json(std::max<int64_t>(0, now_ms - since_ms));
}

Json describe_embedding(const EmbeddingModel& model, const EmbeddingProgress& progress, int64_t now_ms) {
    Json json = Json::object({{"model", model.name},
                              {"dimension", model.probe.size()},
                              {"lag_ms", lag_since(progress.embedded_ms, now_ms)},
                              {"pending", progress.pending},
                              {"truncated", progress.truncated},
                              {"partial", progress.partial}});
    if (!progress.error.empty()) json.add("error", progress.error);
    return json;
}

Task<> list_sources(Call& call) {
    const std::string& expression = call.path_value("index");
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    co_await call.inspect_sources(*metadata, expression);
    const ResolveOptions options = admin::expanding_to("all");
    Json list = Json::array();
    for (const ResolvedIndex& resolved : resolve_permitted(call, Permission::kRead, *metadata, expression, options)) {
        if (!source_of(*resolved.index)) continue;
        const SourceRecord record = co_await read_source_record(call.shared.router, resolved.index->uuid);
        list.push(describe_source(*resolved.index, record, admin::wall_ms(call)));
    }
    Json response;
    response.add("sources", std::move(list));
    co_await call.respond(std::move(response));
}

constexpr Route kSourceRoutes[] = {
    {"GET", "/_sources /_sources/{index}", "ListSources", "", Permission::kRead, Body::kNone, list_sources},
    {"PUT", "/_sources/{index}", "AttachIndex", "", Permission::kManageIndex, Body::kJson, attach_index},
    {"DELETE", "/_sources/{index}", "DetachIndex", "", Permission::kManageIndex, Body::kNone, detach_index},
};

}  // namespace

Json describe_source(const IndexDefinition& index, const SourceRecord& record, int64_t now_ms) {
    const AttachedSource source = source_of(index).value();
    Json json;
    json.add("index", index.name);
    json.add("source", source.text());
    json.add("type", source.is_bucket() ? "bucket" : "directory");
    json.add(source.is_bucket() ? "bucket" : "directory", source.is_bucket() ? source.bucket : source.directory);
    if (source.is_bucket()) json.add("prefix", source.prefix);
    if (!source.exclude.empty()) json.add("exclude", admin::to_json_array(source.exclude));
    if (source.sends_secrets) json.add("send_secrets", true);
    json.add("state", record.state);
    if (!record.error.empty()) json.add("error", record.error);
    json.add("node", record.node.empty() ? Json() : Json(record.node));
    json.add("lag_ms", lag_since(record.synced_ms, now_ms));
    json.add("documents", record.documents);
    json.add("unreadable", record.unreadable);
    json.add("unread", record.unread ? Json(*record.unread) : Json());
    json.add("analysis_version", static_cast<int>(index.settings().analysis_version));
    if (const std::optional<EmbeddingModel> model = embedding_model_of(index))
        json.add("semantic", describe_embedding(*model, record.embedding.value_or(EmbeddingProgress()), now_ms));
    return json;
}

std::span<const Route> source_routes() {
    return kSourceRoutes;
}

}  // namespace sandstore::search
