// Restores a snapshot, by the steps in services/search/core/index_staging.h. All its indices appear at the end, and a
// closed index that one of them replaces is kept until then. A restore that fails removes what it has staged.
#include <algorithm>

#include "runtime/hex.h"
#include "search/analysis/java_regex.h"
#include "search/analysis/token.h"
#include "search/base/values.h"
#include "search/index/attached_source.h"
#include "search/index/index_changes.h"
#include "search/index/records.h"
#include "search/index/stored_scripts.h"
#include "search/index/templates.h"
#include "services/search/admin/support.h"
#include "services/search/core/backup_rows.h"
#include "services/search/core/index_staging.h"
#include "services/search/snapshots/snapshot.h"

namespace sandstore::search {
namespace {

constexpr int kRestoreWriteRetriesMax = 10;
constexpr size_t kRenameBytesMax = 1024;
constexpr std::string_view kSnapshotMark = "snapshot ";  // In kRestoreSetting, before the task's id.
constexpr Route kRestoreTaskRoute = background_route("RestoreSnapshotTask", Permission::kManageCluster);

struct RestoredIndex {
    Json content;  // Its entry in the manifest.
    std::string target;
    IndexPointer saved;     // As it will be published.
    IndexPointer staged;    // Null before it is created and after it is published.
    IndexPointer replaced;  // The closed index of the target's name, if there is one.
};

struct RestorePlan {
    [[noreturn]] void refuse(std::string_view reason) const {
        fail(500, "snapshot_restore_exception", "[", repository, ":", manifest.get("snapshot").text(), "/",
             manifest.get("uuid").text(), "] ", reason);
    }

    std::string repository;
    Json record;  // The repository's.
    Json manifest;
    Json request;
    std::vector<RestoredIndex> indices;
};

// `prefix` is "rename_" or "rename_alias_".
std::string renamed_in_restore(const Json& request, const std::string& prefix, const std::string& name) {
    const Json& pattern = request.get(prefix + "pattern");
    const Json& replacement = request.get(prefix + "replacement");
    if (pattern.is_null() && replacement.is_null()) return name;
    if (pattern.as_string(prefix + "pattern").size() + replacement.as_string(prefix + "replacement").size() >
        kRenameBytesMax)
        illegal_argument("[", prefix, "pattern] and its replacement may have at most ", kRenameBytesMax, " bytes");
    const JavaRegex regex(pattern.text());
    regex.check_replacement(replacement.text());
    AnalysisWork work;
    JavaRegex::Groups groups;
    std::string result;
    size_t copied = 0;
    for (size_t at = 0; regex.find(name, &at, &groups, &work);) {
        const auto begin = static_cast<size_t>(groups[0].data() - name.data());
        result.append(name, copied, begin - copied);
        regex.expand(replacement.text(), groups, &result);
        copied = begin + groups[0].size();
    }
    return result + name.substr(copied);
}

void choose_restored_indices(const std::string& expression, const ResolveOptions& options, RestorePlan* plan) {
    const std::string& state = plan->manifest.get("state").text();
    if (state != "SUCCESS" && state != "PARTIAL") plan->refuse(str_cat("unsupported snapshot state [", state, "]"));
    Metadata names;
    for (const Json& name : plan->manifest.get("indices").items()) {
        const auto index = std::make_shared<IndexDefinition>();
        index->name = name.text();
        names.put(index);
    }
    std::set<std::string> targets;
    for (const ResolvedIndex& resolved : resolve_indices(names, expression, options)) {
        const std::string& name = resolved.index->name;
        RestoredIndex index;
        index.content = plan->manifest.get("contents").get(name);
        if (index.content.is_null())
            plan->refuse(str_cat("index [", name, "] wasn't fully snapshotted - cannot restore"));
        index.target = renamed_in_restore(plan->request, "rename_", name);
        check_index_name(index.target);
        if (!targets.insert(index.target).second)
            plan->refuse(str_cat("several indices are renamed into the same index [", index.target, "]"));
        plan->indices.push_back(std::move(index));
    }
}

// Checks the saved definition like a request to create an index.
IndexDefinition restored_definition(const RestorePlan& plan, const std::string& name, const std::string& uuid,
                                    Json saved) {
    FlatSettings values = flatten_settings(saved.get("settings"), "index.");
    const std::optional<AttachedSource> source = source_in(values);
    const Json shards = values["index.number_of_shards"];
    const AnalysisVersion analysis = IndexSettings::from(values).analysis_version;
    std::vector<std::string> ignored = split_list("index.uuid,index.provided_name,index.version.*,index.source.*");
    if (const Json& list = plan.request.get("ignore_index_settings"); !list.is_null()) {
        for (std::string& pattern : list_setting(list)) ignored.push_back(std::move(pattern));
    }
    std::erase_if(values, [&](const auto& setting) { return admin::is_selected(ignored, setting.first); });
    values["index.number_of_shards"] = shards;
    apply_settings(flatten_settings(plan.request.get("index_settings"), "index."), &values);
    if (values["index.number_of_shards"].text() != shards.text())
        plan.refuse("cannot modify setting [index.number_of_shards] on restore");
    saved["settings"] = render_settings(values, true);
    Json aliases = Json::object();
    if (snapshot_option(plan.request, "include_aliases", true)) {
        for (const auto& [alias, body] : saved.get("aliases").members())
            aliases[renamed_in_restore(plan.request, "rename_alias_", alias)] = body;
    }
    admin::check_alias_filters(aliases);
    saved["aliases"] = std::move(aliases);
    IndexDefinition index = IndexDefinition::create(name, uuid, saved, 0, analysis);
    if (source) set_source(&index, *source);
    return index;
}

void restore_global_state(const std::string& text, Metadata* draft) {
    const Json state = Json::parse(text);
    for (const SavedTemplates& saved : kSavedTemplates) {
        for (const auto& [name, body] : state.get(saved.key).members())
            put_template(draft, Template::parse(saved.kind, name, body), false);
    }
    for (const auto& [id, script] : state.get("stored_scripts").members()) put_stored_script(draft, id, script);
    FlatSettings persistent = draft->settings.persistent;
    apply_settings(flatten_settings(state.get("settings")), &persistent);
    draft->settings = ClusterSettings::from(std::move(persistent), draft->settings.transient);
}

void publish_restored_index(const RestoredIndex& index, const std::shared_ptr<std::vector<std::string>>& notices,
                            Metadata* draft) {
    const IndexPointer old = draft->find(index.target);
    if (old && index.replaced && old->uuid == index.replaced->uuid && !old->is_open()) {
        old->check_access(IndexDefinition::Access::kDeleteIndex);
        draft->remove(index.target);
    }
    *notices = publish_staged(draft, index.staged->name, *index.saved);
}

class RestoreJob {
 public:
    RestoreJob(RunningTask& task, RestorePlan* plan)
        : task_(task),
          call_(task.call()),
          catalog_(call_.shared.catalog),
          plan_(*plan),
          repository_(call_, plan->repository, plan->record) {}

    Task<Json> run() {
        call_.audit(plan_.manifest.get("snapshot").text());
        std::optional<Error> failure;
        try {
            co_await restore_all();
        } catch (const std::exception&) {
            failure = current_error();
        }
        for (const RestoredIndex& index : plan_.indices) {
            if (!index.staged) continue;
            const Catalog::Edit discard = [staged = index.staged](Metadata* draft) {
                const IndexPointer found = draft->find(staged->name);
                if (found && found->uuid == staged->uuid && found->settings().values.contains(kRestoreSetting))
                    draft->remove(staged->name);
            };
            co_await catalog_.change(discard);
        }
        if (failure) throw Error(*failure);
        call_.set_outcome(nullptr);
        co_return response();
    }

 private:
    Task<> restore_all() {
        for (RestoredIndex& index : plan_.indices) co_await prepare(&index);
        std::string global;
        if (snapshot_option(plan_.request, "include_global_state", false)) {
            if (!snapshot_option(plan_.manifest, "include_global_state", false))
                plan_.refuse("the snapshot has no global state");
            global = co_await repository_.get_required(snapshot_data_key(plan_.manifest, "global"));
        }
        for (RestoredIndex& index : plan_.indices) co_await stage(&index);
        task_.has_started = true;
        for (const RestoredIndex& index : plan_.indices) co_await fill(index);
        if (!global.empty()) {
            co_await call_.reauthorize(Permission::kManageCluster);
            const Catalog::Edit edit = std::bind_front(restore_global_state, std::move(global));
            co_await catalog_.change(edit);
        }
        for (RestoredIndex& index : plan_.indices) {
            co_await begin_step(index);
            const auto notices = std::make_shared<std::vector<std::string>>();
            const Catalog::Edit edit = std::bind_front(publish_restored_index, index, notices);
            co_await catalog_.change(edit);
            index.staged = nullptr;
            for (const std::string& notice : *notices) warnings_.push(str_cat("index ", index.target, ": ", notice));
        }
    }

    Task<> begin_step(const RestoredIndex& index) {
        task_.demand_not_cancelled();
        co_await task_.begin_step();
        call_.authorize(Permission::kManageCluster);
        call_.authorize(Permission::kManageIndex, index.target);
    }

    std::string key_of(const RestoredIndex& index, std::string_view rest) const {
        return snapshot_data_key(plan_.manifest, str_cat(index.content.get("number").text(), "/", rest));
    }

    Task<> prepare(RestoredIndex* index) {
        co_await begin_step(*index);
        const std::string text = co_await repository_.get_required(key_of(*index, "index"));
        const std::string uuid = catalog_.new_uuid();
        const std::function<void()> parse = [&] {
            index->saved =
                std::make_shared<IndexDefinition>(restored_definition(plan_, index->target, uuid, Json::parse(text)));
        };
        co_await call_.compute(SIZE_MAX, parse);
        for (const Alias& alias : index->saved->aliases) call_.authorize(Permission::kManageIndex, alias.name);
        const std::optional<AttachedSource> source = source_of(*index->saved);
        if (source) co_await call_.authorize_source(*source);
        const MetadataPointer metadata = co_await catalog_.read_latest();
        index->replaced = metadata->find(index->target);
        if (!index->replaced) co_return;
        if (index->replaced->is_open()) {
            plan_.refuse(str_cat("cannot restore index [", index->target,
                                 "] because an open index with same name already exists ",
                                 "in the cluster. Close or delete it, or use rename_pattern and rename_replacement"));
        }
        index->replaced->check_access(IndexDefinition::Access::kDeleteIndex);
        const auto mark = index->replaced->settings().values.find(kRestoreSetting);
        if (mark == index->replaced->settings().values.end()) co_return;
        bool is_busy = true;
        const std::string& owner = mark->second.text();
        if (owner.starts_with(kSnapshotMark))
            is_busy = co_await call_.shared.tasks->is_running(owner.substr(kSnapshotMark.size()));
        if (is_busy) plan_.refuse(str_cat("index [", index->target, "] is already being restored"));
    }

    Task<> stage(RestoredIndex* index) {
        co_await begin_step(*index);
        const IndexDefinition& saved = *index->saved;
        const size_t data_nodes = co_await catalog_.count_data_nodes();
        check_shard_limit(*catalog_.last_known(), shards_counted(saved), data_nodes);
        const AnalysisVersion supported = co_await catalog_.analysis_version();
        saved.settings().require_analysis_version(supported);
        const std::string name = index->replaced ? ".restoring-" + to_hex(saved.uuid) : saved.name;
        index->staged = std::make_shared<IndexDefinition>(
            while_restoring(with_identity(saved, name, saved.uuid), str_cat(kSnapshotMark, task_.id())));
        const IndexPointer created = co_await catalog_.add_index(index->staged);
        if (created->uuid != saved.uuid) plan_.refuse(str_cat("another request has created index [", name, "]"));
    }

    Task<> fill(const RestoredIndex& index) {
        const int64_t parts = source_of(*index.saved) ? 0 : index.content.get("parts").as_int64("parts");
        for (int64_t number = 0; number < parts; ++number) {
            co_await begin_step(index);
            const std::string part = co_await repository_.get_required(key_of(index, str_cat(number)));
            call_.hold(2 * part.size());
            std::map<uint32_t, std::vector<WriteItem>> by_shard;
            const std::function<void()> convert = [&] {
                pb::RowsRead rows;
                if (!rows.ParseFromString(part)) corrupt("a part of index [", index.target, "] cannot be read");
                by_shard = restoring_writes(*index.staged, rows);
            };
            co_await call_.compute(part.size(), convert);
            for (const auto& entry : by_shard) co_await write(index, entry.first, entry.second);
        }
        const std::vector<WriteItem> none;
        for (uint32_t shard = 0; shard < index.staged->settings().shards; ++shard) co_await write(index, shard, none);
        task_.status["restored_indices"] = ++filled_;
    }

    // Without writes it refreshes the shard. Repeating them is harmless, so overload and outages are waited out.
    Task<> write(const RestoredIndex& index, uint32_t shard, const std::vector<WriteItem>& writes) {
        ShardWriteOptions options;
        options.refresh = writes.empty();
        for (int retries = 0;; ++retries) {
            const ShardWriteOutcome outcome = co_await call_.shared.shards.write(index.staged, shard, writes, options);
            if (!outcome.error) co_return check_restored(writes, outcome.results);
            const MetadataPointer metadata = co_await catalog_.read();
            same_index_in(*metadata, *index.staged);
            if (!is_transient(*outcome.error) || retries == kRestoreWriteRetriesMax) throw Error(*outcome.error);
            co_await task_.pause(retry_delay_us(retries));
            co_await begin_step(index);
        }
    }

    Json response() {
        Json names = Json::array();
        uint64_t shards = 0;
        for (const RestoredIndex& index : plan_.indices) {
            names.push(index.target);
            shards += index.saved->settings().shards;
        }
        Json info =
            Json::object({{"snapshot", plan_.manifest.get("snapshot")},
                          {"indices", std::move(names)},
                          {"shards", Json::object({{"total", shards}, {"failed", 0}, {"successful", shards}})}});
        if (!warnings_.is_null()) info.add("warnings", std::move(warnings_));
        return Json::object({{"snapshot", std::move(info)}});
    }

    RunningTask& task_;
    Call& call_;
    Catalog& catalog_;
    RestorePlan& plan_;
    Repository repository_;
    size_t filled_ = 0;
    Json warnings_;
};

Task<Json> run_restore(std::shared_ptr<RestorePlan> plan, RunningTask& task) {
    RestoreJob job(task, plan.get());
    co_return co_await job.run();
}

}  // namespace

Task<> restore_snapshot(Call& call) {
    const auto plan = std::make_shared<RestorePlan>();
    plan->request = co_await call.json_body();
    ResolveOptions options;
    const std::string expression = snapshot_indices(
        plan->request,
        "include_global_state include_aliases partial rename_pattern rename_replacement rename_alias_pattern "
        "rename_alias_replacement index_settings ignore_index_settings",
        &options);
    // "partial" has no effect: a snapshot has each index either completely or not at all.
    snapshot_option(plan->request, "partial", false);
    plan->repository = call.path_value("repository");
    const std::string& name = call.path_value("snapshot");
    call.audit(name);
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    plan->record = Repository::record_in(*metadata, plan->repository);
    Repository repository(call, plan->repository, plan->record);
    plan->manifest = co_await read_manifest(call, repository, name);
    if (plan->manifest.is_null())
        fail(500, "snapshot_restore_exception", "[", plan->repository, ":", name, "] snapshot does not exist");
    const std::function<void()> choose = [&] { choose_restored_indices(expression, options, plan.get()); };
    co_await call.compute(SIZE_MAX, choose);
    TaskSpec spec;
    for (const RestoredIndex& index : plan->indices) {
        call.authorize(Permission::kManageIndex, index.target);
        spec.indices.push_back(index.target);
    }
    spec.audit = &kRestoreTaskRoute;
    spec.action = "cluster:admin/snapshot/restore";
    spec.description = str_cat("restore [", plan->repository, ":", name, "]");
    spec.work = std::bind_front(run_restore, plan);
    co_await respond_to_snapshot_task(call, std::move(spec));
}

}  // namespace sandstore::search
