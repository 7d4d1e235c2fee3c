#include "services/search/catalog/index_lifecycle.h"

#include <algorithm>

#include "actors/table/search_tables.h"
#include "runtime/async/deadline.h"
#include "runtime/async/job_runner.h"
#include "search/index/index_changes.h"
#include "search/index/records.h"
#include "services/search/catalog/catalog_errors.h"
#include "services/search/catalog/shard_tables.h"

namespace sandstore::search {
namespace {

// A task stays for so many of the Router's timeouts, because a slower node may still be creating a table, or sending an
// older placement, on the strength of what it read before.
constexpr uint64_t kTaskLifetimeInTimeouts = 4;
constexpr uint64_t kFencePollMinUs = 5'000;
constexpr uint64_t kFencePollMaxUs = 200'000;
constexpr size_t kTasksEndedAtOnce = 500;
constexpr uint64_t kRepairsPerUnload = 10;

bool is_being_created(const CatalogState& state, const IndexDefinition& index) {
    const auto found = state.creating.find(index.name);
    return found != state.creating.end() && found->second->uuid == index.uuid;
}

// The root group reports all of these causes as ENOSPC.
Error shard_creation_error(const IndexDefinition& index, const cluster::Error& error) {
    const std::string_view why = error.what();
    const std::string reason = str_cat("cannot create the shards of index [", index.name, "]: ", why);
    if (error.code != cluster::kNoSpace || error.has_reason(pb::Status::NO_DATA_NODE)) {
        return {503, "unavailable_shards_exception", reason};
    }
    const bool is_at_limit = error.has_reason(pb::Status::GROUP_LIMIT) && !error.has_reason(pb::Status::NODES_FULL);
    if (!is_at_limit) return {429, "cluster_block_exception", reason};
    return {400, "validation_exception",
            str_cat("Validation Failed: 1: this action would add [", shards_counted(index),
                    "] total shards, but this cluster has reached its maximum shards open (", why, ");")};
}

ShardTask task_for(ShardTask::Kind kind, const IndexDefinition& index) {
    return {kind, index.settings().shards, index.version};
}

std::map<std::string_view, IndexPointer> indices_by_uuid(const Metadata& metadata) {
    std::map<std::string_view, IndexPointer> indices;
    for (const auto& entry : metadata.indices()) indices.emplace(entry.second->uuid, entry.second);
    return indices;
}

}  // namespace

IndexLifecycle::IndexLifecycle(cluster::Router& router, CatalogMirror& mirror, CatalogWriter& writer,
                               uint64_t repair_interval_us)
    : router_(router), mirror_(mirror), writer_(writer) {
    repairer_.emplace(keep_repairing(repair_interval_us));
}

// A gateway that reaches no majority of the catalog still writes to the index that it knows under this name.
Task<> IndexLifecycle::await_former_shards(CatalogPointer state, std::string name) {
    Backoff backoff(Deadline(router_, router_.world().timeout_us), kFencePollMinUs, kFencePollMaxUs);
    for (const auto& [uuid, task] : state->tasks) {
        if (task.index_name != name) continue;
        std::vector<std::string> tables;
        tables.reserve(task.shards);
        for (uint32_t shard = 0; shard < task.shards; ++shard) tables.push_back(shard_table(uuid, shard));
        co_await remove_shard_tables(router_, std::move(tables));  // The node that deleted the index may have died.
        while (true) {
            const bool is_fenced = co_await are_shards_fenced(router_, uuid);
            if (is_fenced) break;
            const bool is_in_time = co_await backoff.pause();
            if (is_in_time) continue;
            fail(503, "unavailable_shards_exception", "cannot create index [", name,
                 "] yet: the shards of a deleted index with this name may still accept writes; `sandstore status` "
                 "shows which node is slow");
        }
    }
}

Task<CatalogPointer> IndexLifecycle::finish_creation(IndexPointer index) {
    const auto refusal = std::make_shared<std::optional<Error>>();
    for (uint32_t first = 0; first < index->settings().shards && !*refusal; first += kShardTablesAtOnce) {
        const CatalogPointer state = co_await mirror_.read(false);
        if (!is_being_created(*state, *index)) co_return state;
        try {
            if (first == 0) co_await await_former_shards(state, index->name);
            co_await make_shard_tables(router_, index, first);
        } catch (const cluster::Error& error) {
            if (error.code == cluster::kUnavailable || error.code == cluster::kOverloaded) throw catalog_error(error);
            refusal->emplace(shard_creation_error(*index, error));
        }
    }
    const auto conflict = std::make_shared<std::optional<Error>>();
    const auto now_ms = static_cast<int64_t>(router_.wall_us() / 1000);
    const auto finish = [index, is_refused = refusal->has_value(), conflict, now_ms](CatalogState* draft) {
        conflict->reset();
        if (!is_being_created(*draft, *index)) return;
        draft->creating.erase(index->name);
        try {
            if (!is_refused) add_created_index(&draft->metadata, index, now_ms);
        } catch (const Error& error) {
            conflict->emplace(error);
        }
        if (is_refused || conflict->has_value()) draft->tasks[index->uuid] = task_for(ShardTask::Kind::kRemove, *index);
    };
    const CatalogPointer state = co_await writer_.commit(finish);
    const IndexPointer visible = state->metadata.find(index->name);
    if ((visible && visible->uuid == index->uuid) || (!*refusal && !*conflict)) co_return state;
    co_await run_new_tasks(state);
    throw Error(*conflict ? **conflict : **refusal);
}

// --- Tasks

void IndexLifecycle::add_tasks(const Metadata& before, CatalogState* draft) {
    std::map<std::string_view, IndexPointer> by_uuid;
    for (const auto& [name, old] : before.indices()) {
        IndexPointer now = draft->metadata.find(name);
        if (!now || now->uuid != old->uuid) {  // A restore renames the index that replaces another one.
            if (by_uuid.empty()) by_uuid = indices_by_uuid(draft->metadata);
            now = by_uuid.contains(old->uuid) ? by_uuid.at(old->uuid) : nullptr;
        }
        if (!now) {
            draft->metadata.records.erase(index_record_key(*old));
            draft->tasks[old->uuid] = task_for(ShardTask::Kind::kRemove, *old);
            draft->tasks[old->uuid].index_name = old->name;
        } else if (now != old && !is_same_placement(placement_of(old->settings()), placement_of(now->settings()))) {
            draft->tasks[old->uuid] = task_for(ShardTask::Kind::kPlace, *now);
        }
    }
}

bool IndexLifecycle::note_task(const std::string& uuid, const ShardTask& task) {
    const auto seen = seen_.find(uuid);
    if (seen != seen_.end() && seen->second.task == task) return false;
    seen_[uuid] = {task, router_.now_us()};
    return true;
}

Task<> IndexLifecycle::run_new_tasks(CatalogPointer state) {
    if (state->tasks.empty()) co_return;
    const auto live = indices_by_uuid(state->metadata);
    std::vector<std::string> removed;
    std::vector<Task<>> steps;
    for (const auto& [uuid, task] : state->tasks) {
        if (!note_task(uuid, task)) continue;
        if (const auto index = live.find(uuid); index != live.end()) {
            steps.push_back(place_shard_tables(router_, index->second));
        } else if (task.kind == ShardTask::Kind::kRemove) {
            for (uint32_t shard = 0; shard < task.shards; ++shard) removed.push_back(shard_table(uuid, shard));
        }
    }
    steps.push_back(remove_shard_tables(router_, std::move(removed)));
    try {
        for (const Task<>& step : steps) co_await step;
    } catch (const cluster::Error&) {
        // The change itself is stored, and so are its tasks.
    }
}

// --- Repair

Task<> IndexLifecycle::keep_repairing(uint64_t interval_us) {
    const auto pause = [this, interval_us] { return router_.sleep(interval_us); };
    const auto round = [this, rounds = uint64_t{0}]() mutable -> Task<std::string> {
        if (++rounds % kRepairsPerUnload == 0) mirror_.unload_idle_mappings();
        co_await repair();
        co_return "";
    };
    return run_job(router_.world().dispatcher, {"search_catalog", pause, round});
}

Task<> IndexLifecycle::repair() {
    const CatalogPointer state = co_await mirror_.read(false);
    std::erase_if(seen_, [&](const auto& seen) { return !state->tasks.contains(seen.first); });
    if (!state->tasks.empty()) co_await check_tasks();
    std::optional<Error> failure;  // An index whose name is reserved must not hold up the others.
    for (const auto& entry : state->creating) {
        try {
            co_await finish_creation(entry.second);
        } catch (const Error& error) {
            failure = error;
        }
    }
    if (failure) throw Error(*failure);
}

// Compares the tables with the tasks, and ends the tasks that are old enough and leave nothing to do.
Task<> IndexLifecycle::check_tasks() {
    const uint64_t listed_us = router_.now_us();
    const std::vector<pb::Group> groups = co_await router_.groups("");
    const CatalogPointer state = co_await mirror_.read(false);
    const auto live = indices_by_uuid(state->metadata);
    std::set<std::string> unfinished;
    std::vector<std::string> removed;
    for (const pb::Group& group : groups) {
        if (!is_shard_table(group.name()) || group.gone_at_us() != 0) continue;
        const auto task = state->tasks.find(std::string(index_uuid_of(group.name())));
        if (task == state->tasks.end()) continue;
        if (const auto index = live.find(task->first); index != live.end()) {
            if (!is_same_placement(group.shard(), placement_of(index->second->settings())))
                unfinished.insert(task->first);
        } else if (task->second.kind == ShardTask::Kind::kRemove) {
            unfinished.insert(task->first);
            removed.push_back(group.name());
        }
    }
    std::map<std::string, ShardTask> ended;
    for (const auto& [uuid, task] : state->tasks) {
        if (unfinished.contains(uuid)) seen_.erase(uuid);
        note_task(uuid, task);
        const bool is_old = seen_[uuid].since_us + kTaskLifetimeInTimeouts * router_.world().timeout_us <= listed_us;
        if (!is_old || ended.size() >= kTasksEndedAtOnce) continue;
        bool is_fenced = true;  // Until then the task reserves the index's name.
        if (!task.index_name.empty()) is_fenced = co_await are_shards_fenced(router_, uuid);
        if (is_fenced) ended.emplace(uuid, task);
    }
    std::vector<Task<>> steps;
    for (const std::string& uuid : unfinished) {
        if (const auto index = live.find(uuid); index != live.end())
            steps.push_back(place_shard_tables(router_, index->second));
    }
    steps.push_back(remove_shard_tables(router_, std::move(removed)));
    for (const Task<>& step : steps) co_await step;
    if (ended.empty()) co_return;
    const auto end = [ended](CatalogState* draft) {
        std::erase_if(draft->tasks, [&](const auto& stored) {
            const auto found = ended.find(stored.first);
            return found != ended.end() && found->second == stored.second;
        });
    };
    co_await writer_.commit(end);
}

}  // namespace sandstore::search
