// _snapshot: registering repositories, and listing and deleting their snapshots.
#include <algorithm>

#include "search/base/values.h"
#include "search/index/records.h"
#include "services/cluster/router.h"
#include "services/search/admin/cat_table.h"
#include "services/search/admin/cluster_view.h"
#include "services/search/snapshots/snapshot.h"

namespace sandstore::search {
namespace {

constexpr size_t kRepositoriesMax = 100;
constexpr size_t kListedSnapshotShardsMax = 4096;  // In one response to _status.
constexpr int64_t kSnapshotAbortTimeoutMs = 60'000;

// The names that a list of patterns selects. Adds those that it names exactly and that are not known to `missing`.
std::vector<std::string> select_names(std::vector<std::string> known, std::string_view list,
                                      std::vector<std::string>* missing) {
    std::vector<std::string> patterns = split_list(list);
    for (std::string& pattern : patterns) {
        if (pattern == "_all") pattern = "*";
        const bool is_exact = pattern.find('*') == pattern.npos && !pattern.starts_with('-');
        if (is_exact && std::ranges::find(known, pattern) == known.end()) missing->push_back(pattern);
    }
    std::erase_if(known, [&](const std::string& name) { return !admin::is_selected(patterns, name); });
    return known;
}

// Only reads take "_all" for a pattern. To a deletion it is a name, which nothing can have.
bool lists_all(std::string_view list) {
    return std::ranges::count(split_list(list), "_all") > 0;
}

std::vector<std::string> select_repositories(const Metadata& metadata, std::string_view list) {
    std::vector<std::string> known;
    for (const auto& entry : metadata.records) {
        if (entry.first.starts_with(kRepositoryRecords)) known.push_back(entry.first.substr(kRepositoryRecords.size()));
    }
    std::vector<std::string> missing;
    known = select_names(std::move(known), list, &missing);
    if (!missing.empty()) Repository::record_in(metadata, missing[0]);
    return known;
}

Task<> verify_repository_record(Call& call, std::string name, Json record) {
    Repository repository(call, std::move(name), record);
    try {
        co_await repository.verify();
    } catch (const Error& error) {
        if (error.type != kRepositoryFailure) throw;
        fail(500, "repository_verification_exception", error.reason);
    }
}

Task<> put_repository(Call& call) {
    const std::string& name = call.path_value("repository");
    call.audit(name);
    const Json body = co_await call.required_json_body();
    const Json record = Repository::parse(name, body);
    if (call.bool_parameter("verify", true)) co_await verify_repository_record(call, name, record);
    co_await call.reauthorize(Permission::kManageCluster);
    const Catalog::Edit edit = [name, record](Metadata* draft) {
        draft->set_record(str_cat(kRepositoryRecords, name), record);
        if (select_repositories(*draft, "").size() > kRepositoriesMax)
            illegal_argument("the cluster has too many repositories (limit ", kRepositoriesMax, ")");
    };
    co_await call.shared.catalog.change(edit);
    co_await admin::acknowledge(call);
}

Task<> get_repositories(Call& call) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    Json response = Json::object();
    for (const std::string& name : select_repositories(*metadata, call.path_value("repository")))
        response.add(name, Repository::record_in(*metadata, name));
    co_await call.respond(std::move(response));
}

Task<> delete_repositories(Call& call) {
    const std::string& list = call.path_value("repository");
    if (split_list(list).empty()) illegal_argument("the name of the repository is missing");
    call.audit(list);
    const Catalog::Edit edit = [list](Metadata* draft) {
        if (lists_all(list)) Repository::record_in(*draft, "_all");
        for (const std::string& name : select_repositories(*draft, list))
            draft->set_record(str_cat(kRepositoryRecords, name), Json());
    };
    co_await call.shared.catalog.change(edit);
    co_await admin::acknowledge(call);
}

Task<> verify_repository(Call& call) {
    const std::string& name = call.path_value("repository");
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    co_await verify_repository_record(call, name, Repository::record_in(*metadata, name));
    const std::string& node = call.shared.router.world().dispatcher.node_id();
    Json response;
    response["nodes"][node]["name"] = node;
    co_await call.respond(std::move(response));
}

// --- Snapshots

Task<std::vector<std::string>> select_snapshots(Call& call, Repository& repository, std::string list) {
    std::vector<std::string> names = co_await repository.list(kManifestKeys);
    std::vector<std::string> missing;
    names = select_names(std::move(names), list, &missing);
    if (!missing.empty() && !call.bool_parameter("ignore_unavailable", false)) snapshot_missing(repository, missing[0]);
    co_return names;
}

// Ordered by start time. An empty list selects all.
Task<std::vector<Json>> read_manifests(Call& call, std::string name, std::string list) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    Repository repository(call, name, Repository::record_in(*metadata, name));
    const bool only_running = list == "_current";
    if (only_running) list.clear();
    const std::vector<std::string> names = co_await select_snapshots(call, repository, list);
    std::vector<Json> manifests;
    for (const std::string& snapshot : names) {
        Json manifest;
        try {
            manifest = co_await read_manifest(call, repository, snapshot);
        } catch (const Error& error) {
            if (error.type != kCorruptIndex || !call.bool_parameter("ignore_unavailable", false)) throw;
        }
        if (manifest.is_null() || (only_running && manifest.get("state").text() != "IN_PROGRESS")) continue;
        const auto start_of = [](const Json& other) {
            return other.get("start_time_in_millis").as_int64("start_time");
        };
        const auto position = std::ranges::upper_bound(manifests, start_of(manifest), {}, start_of);
        manifests.insert(position, std::move(manifest));
    }
    co_return manifests;
}

Task<> get_snapshots(Call& call) {
    const bool is_verbose = call.bool_parameter("verbose", true);
    std::vector<Json> manifests =
        co_await read_manifests(call, call.path_value("repository"), call.path_value("snapshot"));
    Json response = Json::object({{"snapshots", Json::array()}});
    for (Json& manifest : manifests) {
        Json& info = response["snapshots"].push(snapshot_info(std::move(manifest)));
        std::erase_if(info.members(), [&](const Json::Member& member) {
            return !is_verbose && !lists_word("snapshot uuid indices data_streams state", member.key);
        });
    }
    co_await admin::respond_with_units(call, std::move(response));
}

Json snapshot_shard_counts(int64_t done, int64_t failed, int64_t total) {
    return Json::object({{"initializing", 0},
                         {"started", total - done - failed},
                         {"finalizing", 0},
                         {"done", done},
                         {"failed", failed},
                         {"total", total}});
}

// The times are those of the whole snapshot.
Json snapshot_stats(const Json& info, int64_t files, int64_t bytes) {
    const Json sizes = Json::object({{"file_count", files}, {"size_in_bytes", bytes}});
    return Json::object({{"incremental", sizes},
                         {"total", sizes},
                         {"start_time_in_millis", info.get("start_time_in_millis")},
                         {"time_in_millis", info.get("duration_in_millis")}});
}

Json snapshot_status(const std::string& repository, const Json& manifest, size_t* shards_left) {
    const Json info = snapshot_info(manifest);
    Json indices = Json::object();
    int64_t all_files = 0;
    int64_t all_bytes = 0;
    for (const auto& [name, content] : manifest.get("contents").members()) {
        const int32_t shards = content.get("shards").as_int32("shards");
        const int64_t files = int64_t{content.get("parts").as_int32("parts")} + 1;
        const int64_t bytes = std::clamp<int64_t>(content.get("bytes").as_int64("bytes"), 0, INT64_MAX - all_bytes);
        Json stages = Json::object();
        for (int32_t shard = 0; *shards_left != 0 && shard < shards; ++shard, --*shards_left)
            stages.add(str_cat(shard), Json::object({{"stage", "DONE"}}));
        indices.add(name, Json::object({{"shards_stats", snapshot_shard_counts(shards, 0, shards)},
                                        {"stats", snapshot_stats(info, files, bytes)},
                                        {"shards", std::move(stages)}}));
        all_files += files;
        all_bytes += bytes;
    }
    const auto count = [&](const char* key) { return info.get("shards").get(key).as_int32(key); };
    return Json::object({{"snapshot", info.get("snapshot")},
                         {"repository", repository},
                         {"uuid", info.get("uuid")},
                         {"state", info.get("state").text() == "IN_PROGRESS" ? Json("STARTED") : info.get("state")},
                         {"include_global_state", info.get("include_global_state")},
                         {"shards_stats", snapshot_shard_counts(count("successful"), count("failed"), count("total"))},
                         {"stats", snapshot_stats(info, all_files, all_bytes)},
                         {"indices", std::move(indices)}});
}

Task<> get_snapshot_status(Call& call) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::string list = call.path_value("snapshot").empty() ? "_current" : call.path_value("snapshot");
    const std::vector<std::string> repositories = select_repositories(*metadata, call.path_value("repository"));
    Json response = Json::object({{"snapshots", Json::array()}});
    size_t shards_left = kListedSnapshotShardsMax;
    for (const std::string& repository : repositories) {
        const std::vector<Json> manifests = co_await read_manifests(call, repository, list);
        for (const Json& manifest : manifests)
            response["snapshots"].push(snapshot_status(repository, manifest, &shards_left));
    }
    co_await admin::respond_with_units(call, std::move(response));
}

Task<> abort_snapshot(Call& call, std::string task) {
    TaskManager::Control cancellation;
    cancellation.cancels = true;
    co_await call.shared.tasks->control(task, cancellation);
    admin::Poller poller(call, kSnapshotAbortTimeoutMs);
    while (true) {
        const bool is_running = co_await call.shared.tasks->is_running(task);
        if (!is_running) break;
        const bool has_time = co_await poller.pause();
        if (!has_time)
            fail(503, "concurrent_snapshot_execution_exception", "task [", task, "] has not stopped yet; try again");
    }
}

// The manifest is marked first and removed last, so an interrupted deletion can be repeated but not restored.
// Without space for the mark it is removed first, and an interruption leaves objects in the bucket.
Task<> delete_snapshot(Call& call, Repository& repository, const std::string& name) {
    Json manifest = co_await read_manifest(call, repository, name);
    if (manifest.is_null()) co_return;
    co_await repository.demand_deletable(kManifestKeys + name);
    if (manifest.get("state").text() == "IN_PROGRESS") co_await abort_snapshot(call, manifest.get("task").text());
    manifest["state"] = "FAILED";
    manifest["reason"] = "the snapshot is being deleted";
    bool is_marked = false;
    try {
        co_await repository.put(kManifestKeys + name, manifest.dump(), std::nullopt);
        is_marked = true;
    } catch (const cluster::Error& error) {
        if (error.code.http != cluster::kNoSpace.http) throw;
    }
    if (!is_marked) co_await repository.remove(kManifestKeys + name);
    const std::string prefix = snapshot_data_key(manifest, "");
    while (true) {
        const std::vector<std::string> keys = co_await repository.list(prefix);
        if (keys.empty()) break;
        for (const std::string& key : keys) co_await repository.remove(prefix + key);
    }
    if (is_marked) co_await repository.remove(kManifestKeys + name);
}

Task<> delete_snapshots(Call& call) {
    const std::string& list = call.path_value("snapshot");
    if (split_list(list).empty()) illegal_argument("the name of the snapshot is missing");
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    Repository repository(call, call.path_value("repository"),
                          Repository::record_in(*metadata, call.path_value("repository")));
    repository.demand_writable();
    if (lists_all(list)) snapshot_missing(repository, "_all");
    const std::vector<std::string> names = co_await select_snapshots(call, repository, list);
    for (const std::string& name : names) {
        call.audit(name);
        co_await call.reauthorize(Permission::kManageCluster);
        co_await delete_snapshot(call, repository, name);
        call.release(SIZE_MAX);
    }
    co_await admin::acknowledge(call);
}

using SnapshotCell = admin::CatColumn::Kind;
constexpr admin::CatColumn kRepositoryColumns[] = {{"id", "repoId", "unique repository id"},
                                                   {"type", "t", "repository type"}};
constexpr admin::CatColumn kSnapshotColumns[] = {
    {"id", "snapshot", "unique snapshot"},
    {"status", "s", "snapshot state"},
    {"start_epoch", "ste,startEpoch", "start time in seconds since 1970", SnapshotCell::kNumber},
    {"start_time", "sti,startTime", "start time in HH:MM:SS"},
    {"end_epoch", "ete,endEpoch", "end time in seconds since 1970", SnapshotCell::kNumber},
    {"end_time", "eti,endTime", "end time in HH:MM:SS"},
    {"duration", "dur", "duration", SnapshotCell::kMillis},
    {"indices", "i", "number of indices", SnapshotCell::kNumber},
    {"successful_shards", "ss", "number of successful shards", SnapshotCell::kNumber},
    {"failed_shards", "fs", "number of failed shards", SnapshotCell::kNumber},
    {"total_shards", "ts", "number of all shards", SnapshotCell::kNumber},
    {"reason", "r", "reason for failures", SnapshotCell::kText, false},
};

Task<> cat_repositories(Call& call) {
    admin::CatTable table(call, kRepositoryColumns);
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    for (const std::string& name : select_repositories(*metadata, "")) table.add_row({name, "s3"});
    co_await table.respond();
}

Task<> cat_snapshots(Call& call) {
    admin::CatTable table(call, kSnapshotColumns);
    std::vector<Json> manifests = co_await read_manifests(call, call.path_value("repository"), "");
    for (Json& manifest : manifests) {
        const Json info = snapshot_info(std::move(manifest));
        const int64_t start_ms = info.get("start_time_in_millis").as_int64("start_time");
        const int64_t end_ms = info.get("end_time_in_millis").as_int64("end_time");
        const Json& shards = info.get("shards");
        table.add_row({info.get("snapshot"), info.get("state"), start_ms / 1000, admin::cat_time_of_day(start_ms),
                       end_ms / 1000, admin::cat_time_of_day(end_ms), info.get("duration_in_millis"),
                       info.get("indices").items().size(), shards.get("successful"), shards.get("failed"),
                       shards.get("total"), info.get("reason")});
    }
    co_await table.respond();
}

#define SEARCH_SNAPSHOT "master_timeout cluster_manager_timeout "

constexpr Route kSnapshotRoutes[] = {
    {"PUT POST", "/_snapshot/{repository}", "PutRepository", SEARCH_SNAPSHOT "timeout verify",
     Permission::kManageCluster, Body::kJson, put_repository},
    {"GET", "/_snapshot /_snapshot/{repository}", "GetRepositories", SEARCH_SNAPSHOT "local", Permission::kMonitor,
     Body::kNone, get_repositories},
    {"DELETE", "/_snapshot/{repository}", "DeleteRepositories", SEARCH_SNAPSHOT "timeout", Permission::kManageCluster,
     Body::kNone, delete_repositories},
    {"POST", "/_snapshot/{repository}/_verify", "VerifyRepository", SEARCH_SNAPSHOT "timeout",
     Permission::kManageCluster, Body::kNone, verify_repository},
    {"PUT POST", "/_snapshot/{repository}/{snapshot}", "CreateSnapshot", SEARCH_SNAPSHOT "wait_for_completion",
     Permission::kManageCluster, Body::kJson, create_snapshot},
    {"GET", "/_snapshot/{repository}/{snapshot}", "GetSnapshots", SEARCH_SNAPSHOT "ignore_unavailable verbose",
     Permission::kMonitor, Body::kNone, get_snapshots},
    {"DELETE", "/_snapshot/{repository}/{snapshot}", "DeleteSnapshots", SEARCH_SNAPSHOT, Permission::kManageCluster,
     Body::kNone, delete_snapshots},
    {"POST", "/_snapshot/{repository}/{snapshot}/_restore", "RestoreSnapshot", SEARCH_SNAPSHOT "wait_for_completion",
     Permission::kManageCluster, Body::kJson, restore_snapshot},
    {"GET", "/_snapshot/_status /_snapshot/{repository}/_status /_snapshot/{repository}/{snapshot}/_status",
     "SnapshotStatus", SEARCH_SNAPSHOT "ignore_unavailable", Permission::kMonitor, Body::kNone, get_snapshot_status},
    {"GET", "/_cat/repositories", "CatRepositories", SEARCH_SNAPSHOT "v h s help local", Permission::kMonitor,
     Body::kNone, cat_repositories},
    {"GET", "/_cat/snapshots/{repository}", "CatSnapshots", SEARCH_SNAPSHOT "v h s help time ignore_unavailable",
     Permission::kMonitor, Body::kNone, cat_snapshots},
};

#undef SEARCH_SNAPSHOT

}  // namespace

std::span<const Route> snapshot_routes() {
    return kSnapshotRoutes;
}

}  // namespace sandstore::search
