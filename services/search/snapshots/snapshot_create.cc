// Takes a snapshot. Each shard is read from one replica's pinned reader, so it is saved as of one moment.
#include <algorithm>
#include <cctype>

#include "search/index/attached_source.h"
#include "search/index/records.h"
#include "search/index/stored_scripts.h"
#include "search/index/templates.h"
#include "search/phases/search_request.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/core/backup_rows.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/snapshots/snapshot.h"

namespace sandstore::search {
namespace {

constexpr int kShardExportRetriesMax = 5;
constexpr int kSnapshotVersionId = 136408427;  // OpenSearch's number for its version.
constexpr size_t kSnapshotNameBytesMax = 255;
constexpr size_t kSnapshotMetadataBytesMax = 1024;
constexpr Route kSnapshotTaskRoute = background_route("CreateSnapshotTask", Permission::kManageCluster);

struct SnapshotPlan {
    std::string repository;
    Json record;  // The repository's.
    Json manifest;
    admin::Indices indices;
    bool allows_partial = false;
};

[[noreturn]] void invalid_snapshot_name(const std::string& repository, const std::string& name, std::string_view why) {
    fail(400, "invalid_snapshot_name_exception", "[", repository, ":", name, "] Invalid snapshot name [", name, "], ",
         why);
}

void check_snapshot_name(const std::string& repository, const std::string& name) {
    const auto is_upper = [](unsigned char letter) { return std::isupper(letter) != 0; };
    if (name.empty() || name.size() > kSnapshotNameBytesMax)
        invalid_snapshot_name(repository, name, "must have 1 to 255 bytes");
    if (name.starts_with('_') || name.starts_with('-'))
        invalid_snapshot_name(repository, name, "must not start with '_' or '-'");
    if (std::ranges::any_of(name, is_upper)) invalid_snapshot_name(repository, name, "must be lowercase");
    if (name.find_first_of(" ,#*\\/?\"<>|") != name.npos)
        invalid_snapshot_name(repository, name, "must not contain spaces or any of ,#*\\/?\"<>|");
}

std::string saved_global_state(const Metadata& metadata) {
    Json state = Json::object({{"settings", render_settings(metadata.settings.persistent, true)}});
    for (const SavedTemplates& saved : kSavedTemplates) {
        Json& templates = state.add(saved.key, Json::object());
        for (const auto& entry : metadata.templates(saved.kind))
            templates.add(entry.first, Json::raw(entry.second->text));
    }
    state.add("stored_scripts", all_stored_scripts(metadata));
    return state.dump();
}

std::string saved_definition(const IndexDefinition& index) {
    return Json::object({{"settings", render_settings(index.settings().values, true)},
                         {"mappings", Json::raw(index.mapping_text())},
                         {"aliases", aliases_to_json(index.aliases)}})
        .dump();
}

class SnapshotJob {
 public:
    SnapshotJob(RunningTask& task, SnapshotPlan* plan)
        : task_(task),
          call_(task.call()),
          plan_(*plan),
          manifest_(plan->manifest),
          repository_(call_, plan->repository, plan->record) {}

    Task<Json> run() {
        const std::string name = manifest_.get("snapshot").text();
        call_.audit(name);
        manifest_["task"] = task_.id();
        const std::string etag = co_await repository_.put(kManifestKeys + name, manifest_.dump(), std::string());
        if (etag.empty()) invalid_snapshot_name(plan_.repository, name, "snapshot with the same name already exists");
        task_.has_started = true;
        std::optional<Error> failure;
        try {
            co_await save_all();
        } catch (const std::exception&) {
            failure = current_error();
            manifest_["reason"] = failure->reason;
        }
        manifest_["state"] = failure ? "FAILED" : manifest_.get("failures").items().empty() ? "SUCCESS" : "PARTIAL";
        manifest_["end_time_in_millis"] = admin::wall_ms(call_);
        co_await task_.begin_step();
        const std::string stored = co_await repository_.put(kManifestKeys + name, manifest_.dump(), etag);
        if (failure) throw Error(*failure);
        if (stored.empty())
            fail(500, "snapshot_exception", "[", plan_.repository, ":", name, "] was deleted while it was taken");
        call_.set_outcome(nullptr);
        co_return Json::object({{"snapshot", snapshot_info(std::move(manifest_))}});
    }

 private:
    void count_shards(const char* outcome, int64_t count) {
        Json& counter = manifest_["shards"][outcome];
        counter = counter.as_int64(outcome) + count;
        task_.status["shards"] = manifest_.get("shards");
    }

    Task<> save_all() {
        for (; number_ < plan_.indices.size(); ++number_) {
            const IndexPointer& index = plan_.indices[number_];
            try {
                co_await save_index(index);
                count_shards("successful", index->settings().shards);
            } catch (const Error& error) {
                count_shards("failed", index->settings().shards);
                manifest_["failures"].push(Json::object({{"index", index->name},
                                                         {"index_uuid", index->uuid},
                                                         {"shard_id", shard_},
                                                         {"reason", error.reason},
                                                         {"status", "INTERNAL_SERVER_ERROR"}}));
                if (!plan_.allows_partial || (error.type != kUnavailableShards && error.status != 404)) throw;
            }
        }
        if (!manifest_.get("include_global_state").as_bool("include_global_state")) co_return;
        const MetadataPointer metadata = co_await call_.shared.catalog.read_latest();
        std::string state;
        const std::function<void()> render = [&] { state = saved_global_state(*metadata); };
        co_await call_.compute(SIZE_MAX, render);
        co_await repository_.put(snapshot_data_key(manifest_, "global"), std::move(state), std::nullopt);
    }

    Task<IndexPointer> begin_step(const IndexPointer& index) {
        task_.demand_not_cancelled();
        co_await task_.begin_step();
        const MetadataPointer metadata = co_await call_.shared.catalog.read_latest();
        IndexPointer latest = metadata->get(index->name);
        if (latest->uuid != index->uuid) index_not_found(index->name);
        call_.authorize(Permission::kManageCluster);
        co_await call_.reauthorize(Permission::kRead, index->name);
        co_return latest;
    }

    // An attached index is saved without its documents, because the readers of the bucket need not be allowed to read
    // its source. It is rebuilt from the source after a restore.
    Task<> save_index(const IndexPointer& index) {
        parts_ = bytes_ = 0;
        const uint32_t shards = source_of(*index) ? 0 : index->settings().shards;
        for (shard_ = 0; shard_ < shards; ++shard_) {
            for (int retries = 0;; ++retries) {
                const std::optional<Error> failure = co_await save_shard(index);
                if (!failure) break;
                if (retries == kShardExportRetriesMax) throw Error(*failure);
                co_await task_.pause(retry_delay_us(retries));
            }
        }
        // The definition is read last, so that its mapping has the fields of all the documents.
        const IndexPointer latest = co_await begin_step(index);
        std::string definition = saved_definition(*latest);
        bytes_ += definition.size();
        co_await repository_.put(snapshot_data_key(manifest_, str_cat(number_, "/index")), std::move(definition),
                                 std::nullopt);
        manifest_["contents"].add(
            index->name,
            Json::object(
                {{"number", number_}, {"shards", index->settings().shards}, {"parts", parts_}, {"bytes", bytes_}}));
    }

    // Returns the error of a replica that has failed. The next attempt then overwrites the shard's parts.
    Task<std::optional<Error>> save_shard(const IndexPointer& index) {
        uint64_t parts = parts_;
        uint64_t bytes = bytes_;
        ShardCallOptions options;
        ExportRequest request;
        do {
            co_await begin_step(index);
            ShardAnswer answer = co_await call_.shared.shards.call(index, shard_, ShardRequest::Kind::kExport,
                                                                   request.encode(), options);
            if (answer.error) co_return std::move(answer.error);
            options.node = answer.node;
            call_.hold(2 * answer.body.size());
            std::string part;
            const std::function<void()> convert = [&] {
                const ExportReply page = ExportReply::decode(answer.body);
                pb::RowsRead rows;
                for (const StoredDocument& document : page.documents) add_document_row(&rows, document);
                part = rows.SerializeAsString();
                request.cursor = page.cursor;
            };
            co_await call_.compute(answer.body.size(), convert);
            if (part.empty()) continue;
            bytes += part.size();
            const std::string key = snapshot_data_key(manifest_, str_cat(number_, "/", parts++));
            co_await repository_.put(key, std::move(part), std::nullopt);
        } while (!request.cursor.empty());
        parts_ = parts;
        bytes_ = bytes;
        co_return std::nullopt;
    }

    RunningTask& task_;
    Call& call_;
    const SnapshotPlan& plan_;
    Json& manifest_;
    Repository repository_;
    size_t number_ = 0;  // Of the current index. The other members are that index's.
    uint32_t shard_ = 0;
    uint64_t parts_ = 0;
    uint64_t bytes_ = 0;
};

Task<Json> run_snapshot(std::shared_ptr<SnapshotPlan> plan, RunningTask& task) {
    SnapshotJob job(task, plan.get());
    co_return co_await job.run();
}

Json new_manifest(const Call& call, const std::string& name, const Json& body, const admin::Indices& indices) {
    Json names = Json::array();
    uint64_t shards = 0;
    for (const IndexPointer& index : indices) {
        names.push(index->name);
        shards += index->settings().shards;
    }
    Json manifest = Json::object({{"snapshot", name},
                                  {"uuid", call.shared.catalog.new_uuid()},
                                  {"version_id", kSnapshotVersionId},
                                  {"version", admin::kOpenSearchVersion},
                                  {"indices", std::move(names)},
                                  {"include_global_state", snapshot_option(body, "include_global_state", true)},
                                  {"state", "IN_PROGRESS"},
                                  {"start_time_in_millis", admin::wall_ms(call)},
                                  {"end_time_in_millis", 0},
                                  {"failures", Json::array()},
                                  {"shards", Json::object({{"total", shards}, {"failed", 0}, {"successful", 0}})},
                                  {"contents", Json::object()}});
    if (const Json& metadata = body.get("metadata"); !metadata.is_null()) {
        metadata.as_object("metadata");
        if (metadata.dump().size() > kSnapshotMetadataBytesMax)
            validation_failed(str_cat("metadata must be smaller than ", kSnapshotMetadataBytesMax, " bytes"));
        manifest.add("metadata", metadata);
    }
    return manifest;
}

}  // namespace

Task<> create_snapshot(Call& call) {
    const Json body = co_await call.json_body();
    ResolveOptions options;
    const std::string expression = snapshot_indices(body, "include_global_state partial metadata", &options);
    const auto plan = std::make_shared<SnapshotPlan>();
    plan->repository = call.path_value("repository");
    plan->allows_partial = snapshot_option(body, "partial", false);
    const std::string name = resolve_date_math(call.path_value("snapshot"), admin::wall_ms(call));
    if (name == "_cleanup") unsupported("cleaning up a repository; deleting a snapshot removes all of its objects");
    check_snapshot_name(plan->repository, name);
    call.audit(name);
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    plan->record = Repository::record_in(*metadata, plan->repository);
    Repository repository(call, plan->repository, plan->record);
    repository.demand_writable();
    const std::vector<std::string> existing = co_await repository.list(kManifestKeys);
    if (existing.size() >= kSnapshotsMax)
        illegal_argument("repository [", plan->repository, "] has too many snapshots (limit ", kSnapshotsMax,
                         "); delete some");
    co_await call.inspect_sources(*metadata, expression);
    TaskSpec spec;
    for (const ResolvedIndex& resolved : resolve_permitted(call, Permission::kRead, *metadata, expression, options)) {
        if (resolved.index->settings().values.contains(kRestoreSetting)) {
            if (options.ignore_unavailable) continue;
            illegal_argument("index [", resolved.index->name, "] is being restored; wait, or set ignore_unavailable");
        }
        resolved.index->check_access(IndexDefinition::Access::kReadMetadata);
        plan->indices.push_back(resolved.index);
        spec.indices.push_back(resolved.index->name);
    }
    plan->manifest = new_manifest(call, name, body, plan->indices);
    spec.audit = &kSnapshotTaskRoute;
    spec.action = "cluster:admin/snapshot/create";
    spec.description = str_cat("snapshot [", plan->repository, ":", name, "]");
    spec.work = std::bind_front(run_snapshot, plan);
    co_await respond_to_snapshot_task(call, std::move(spec));
}

}  // namespace sandstore::search
