#include "services/search/lifecycle/policy_runner.h"

#include <algorithm>
#include <cstdlib>

#include "runtime/async/job_runner.h"
#include "runtime/planted.h"
#include "search/index/index_changes.h"
#include "search/index/records.h"
#include "services/cluster/router.h"
#include "services/search/admin/support.h"
#include "services/search/lifecycle/conditions.h"
#include "services/search/lifecycle/policy.h"
#include "services/search/lifecycle/rollover.h"
#include "services/search/tasks/task_manager.h"

namespace sandstore::search {
namespace {

constexpr const char* kPolicyRoundRow = "lifecycle";
constexpr int64_t kRoundsPerRetry = 6;  // Of a failed step, each of which leaves an audit record.
constexpr size_t kPolicyFailureBytesMax = 1024;
constexpr Route kPolicyCheckRoute = background_route("PolicyCheck", Permission::kAuthenticated);
constexpr Route kPolicyActionRoute = background_route("PolicyAction", Permission::kManageIndex);

// A change of one managed index. It does nothing if the index or its progress has changed since it was decided.
struct PolicyChange {
    void operator()(Metadata* draft) const {
        const IndexPointer now = draft->find(index->name);
        Json record = draft->record(index_record_key(*index));
        if (!now || now->uuid != index->uuid) return;
        if (record.get("managed") != before && !planted("policy-step-without-comparison")) return;
        if (deletes) {
            now->check_access(IndexDefinition::Access::kDeleteIndex);
            return draft->remove(now->name);
        }
        if (!settings.empty()) {
            if (!settings.contains("index.blocks.write")) now->check_access(IndexDefinition::Access::kWriteMetadata);
            IndexDefinition changed = *now;
            changed.set_settings(
                updated_index_settings(now->settings().values, settings, now->is_open(), now->name, now->uuid));
            const uint64_t counted = shards_counted(*now);
            check_shard_limit(*draft, std::max(counted, shards_counted(changed)) - counted, data_nodes);
            draft->put_next_version(std::move(changed));
        }
        record["managed"] = after;
        if (after.is_null()) record.erase("managed");
        draft->set_record(index_record_key(*index), record.members().empty() ? Json() : std::move(record));
    }

    IndexPointer index;
    Json before;
    Json after;
    FlatSettings settings;
    size_t data_nodes = 0;
    bool deletes = false;
};

std::string ism_setting(const IndexDefinition& index, std::string_view name) {
    for (const char* plugin : {"plugins", "opendistro"}) {
        const auto found = index.settings().values.find(str_cat("index.", plugin, ".index_state_management.", name));
        if (found != index.settings().values.end()) return found->second.text();
    }
    return "";
}

// The next action or transition of one index.
class PolicyStep {
 public:
    PolicyStep(Shared& shared, MetadataPointer metadata, const IndexPointer& index)
        : shared_(shared),
          metadata_(std::move(metadata)),
          record_(metadata_->record(index_record_key(*index))),
          managed_(record_.get("managed")),
          state_(policy_state(managed_.get("policy"), managed_.get("state").text())),
          position_(managed_.get("action").as_int32("action")),
          call_(shared, caller_of_json(managed_.get("caller")), kPolicyCheckRoute, "", {}) {
        change_.index = index;
        change_.before = change_.after = managed_;
        change_.after.erase("failure");
    }

    bool is_transition() const { return position_ >= state_.get("actions").items().size(); }

    // Returns whether the index has advanced. A failure is stored for _ism/explain, unless a retry will do.
    Task<bool> run() {
        if (was_adopted_by_template(managed_, *change_.index)) {
            change_.after = Json();
            co_await commit();
            co_return false;
        }
        bool has_advanced = false;
        std::optional<Error> failure;
        try {
            const Task<bool> step = is_transition() ? transition() : act();
            has_advanced = co_await step;
            if (change_.deletes || change_.after != managed_) co_await commit();
        } catch (const std::exception&) {
            failure = current_error();
        }
        if (audited_) audited_->set_outcome(failure ? &*failure : nullptr);
        if (!failure) co_return has_advanced;
        change_.deletes = false;
        change_.settings.clear();
        change_.after = managed_;
        change_.after["failure"] = failure->reason.substr(0, kPolicyFailureBytesMax);
        const bool lacks_space = failure->status == 429 && failure->type == "cluster_block_exception";
        if ((lacks_space || !is_transient(*failure)) && change_.after != managed_) co_await commit();
        co_return false;
    }

 private:
    Task<> commit() {
        Catalog::Edit edit = change_;
        co_await shared_.catalog.change(std::move(edit));
    }

    Task<bool> transition() {
        for (const Json& transition : state_.get("transitions").items()) {
            const Json results =
                co_await evaluate_conditions(call_, *metadata_, change_.index, transition.get("conditions"));
            if (!is_any_met(results)) continue;
            change_.after["state"] = transition.get("state_name");
            change_.after["state_start_ms"] = admin::wall_ms(call_);
            change_.after["action"] = 0;
            co_return true;
        }
        co_return false;
    }

    Task<> begin_action(const std::string& type) {
        const std::string id = str_cat("policy ", managed_.get("policy").get("policy_id").text(), ": ", type);
        audited_.emplace(shared_, caller_of_json(managed_.get("caller")), kPolicyActionRoute, id, Call::Values());
        return audited_->reauthorize(Permission::kManageIndex, change_.index->name);
    }

    Task<bool> act() {
        const Json& action = state_.get("actions").items()[position_];
        const Json::Member& kind = action_of(action);
        if (kind.key == "rollover") {
            const bool is_done = co_await roll_over(kind);
            if (!is_done) co_return false;
        } else {
            change_.data_nodes = co_await shared_.catalog.count_data_nodes();
            co_await begin_action(kind.key);
            change_.deletes = kind.key == "delete";
            change_.settings = settings_of_action(action);
        }
        change_.after["action"] = position_ + 1;
        co_return true;
    }

    Task<bool> roll_over(const Json::Member& action) {
        const IndexPointer& index = change_.index;
        if (record_.find("rolled_over_ms") != nullptr || ism_setting(*index, "rollover_skip") == "true") co_return true;
        const std::string alias = ism_setting(*index, "rollover_alias");
        if (alias.empty()) illegal_argument("Missing rollover_alias index setting [index=", index->name, "]");
        if (write_index_of(*metadata_, alias) != index)
            illegal_argument("Missing alias or not the write index when rollover [index=", index->name, "]");
        const Json results = co_await evaluate_conditions(call_, *metadata_, index, action.value);
        if (!is_any_met(results)) co_return false;
        co_await begin_action(action.key);
        const IndexPointer next = co_await plan_rollover(*audited_, metadata_, alias, index, "", Json());
        co_await carry_out_rollover(*audited_, next);
        co_return true;
    }

    Shared& shared_;
    const MetadataPointer metadata_;
    const Json& record_;
    const Json& managed_;
    const Json& state_;
    const size_t position_;        // Of the state's next action.
    Call call_;                    // For reading statistics.
    std::optional<Call> audited_;  // From when an action is due.
    PolicyChange change_;
};

const Json& managed_record(const Metadata& metadata, const IndexDefinition& index) {
    return metadata.record(index_record_key(index)).get("managed");
}

std::string first_policy_failure(const Metadata& metadata) {
    for (const auto& [name, index] : metadata.indices()) {
        const Json* failure = managed_record(metadata, *index).find("failure");
        if (failure != nullptr && metadata.settings.applies_policies)
            return str_cat("index ", name, ": ", failure->text());
    }
    return "";
}

// One round makes at most one transition, which bounds the work of a policy with a cycle.
Task<> advance_index(Shared& shared, std::string name) {
    for (int transitions = 0;;) {
        const MetadataPointer metadata = shared.catalog.last_known();
        const IndexPointer index = metadata->find(name);
        if (!index || !metadata->settings.applies_policies || managed_record(*metadata, *index).is_null()) break;
        PolicyStep step(shared, metadata, index);
        if (step.is_transition() && ++transitions > 1) break;
        const bool has_advanced = co_await step.run();
        if (!has_advanced || shared.catalog.last_known()->version == metadata->version) break;
    }
}

}  // namespace

PolicyRunner::PolicyRunner(Shared& shared, uint64_t interval_us) : shared_(shared), interval_us_(interval_us) {
    loop_.emplace(keep_running());
}

uint64_t PolicyRunner::interval_us() const {
    constexpr uint64_t kMinuteUs = 60'000'000;
    const uint64_t longest_us = shared_.catalog.last_known()->settings.policy_interval_minutes * kMinuteUs;
    return interval_us_ == 0 ? longest_us : std::min(interval_us_, longest_us);
}

Task<> PolicyRunner::keep_running() {
    const auto pause = [this] { return shared_.router.sleep(interval_us()); };
    const auto round = [this]() -> Task<std::string> {
        co_await run_round();
        co_return first_policy_failure(*shared_.catalog.last_known());
    };
    return run_job(shared_.router.world().dispatcher, {"search_lifecycle", pause, round});
}

Task<int64_t> PolicyRunner::claim_round() {
    TaskTable& table = shared_.tasks->table();
    pb::TableRow row = co_await table.get(kPolicyRoundRow);
    const auto now_us = static_cast<int64_t>(shared_.router.wall_us());
    int64_t round = 1;
    if (row.version() != 0) {
        const Json last = TaskTable::value_of(row);
        if (std::abs(now_us - last.get("time_us").as_int64("time_us")) < static_cast<int64_t>(interval_us()))
            co_return 0;
        round += last.get("round").as_int64("round");
    }
    row.set_value(TaskTable::encode(Json::object({{"round", round}, {"time_us", now_us}})));
    if (row.heartbeat() != 0) {  // If a new leader forgets the claim, the next round merely begins early.
        const bool is_accepted = co_await table.rows().send_heartbeat(row);
        if (is_accepted) co_return round;
        const pb::TableRow latest = co_await table.get(kPolicyRoundRow);
        if (latest.heartbeat() != row.heartbeat()) co_return 0;
    }
    cluster::JobLease::Terms terms;
    terms.key = kPolicyRoundRow;
    terms.encode = [&row](pb::ChangeRows*) { return row.value(); };
    cluster::JobLease lease(table.rows(), std::move(terms), row.version());
    const bool is_claimed = co_await lease.renew();
    co_return is_claimed ? round : 0;
}

Task<> PolicyRunner::run_round() {
    const MetadataPointer metadata = co_await shared_.catalog.read_latest();
    const auto is_managed = [](const auto& record) { return record.second->find("managed") != nullptr; };
    if (!metadata->settings.applies_policies || std::ranges::none_of(metadata->records, is_managed)) co_return;
    int64_t round = 0;
    try {
        if (unclaimed_rounds_ == 0) round = co_await claim_round();
    } catch (const std::exception&) {
        // On a full disk the table of tasks may be unwritable, or unable to start. Rounds may overlap and may free
        // space, so the next ones run without waiting for a claim.
        unclaimed_rounds_ = kRoundsPerRetry;
    }
    if (unclaimed_rounds_ > 0) round = unclaimed_rounds_--;
    if (round == 0) co_return;
    for (const auto& entry : metadata->indices()) {
        const Json& managed = managed_record(*metadata, *entry.second);
        if (managed.is_null() || (managed.find("failure") != nullptr && round % kRoundsPerRetry != 0)) continue;
        co_await advance_index(shared_, entry.first);
        co_await shared_.router.world().sleep(0);  // A step that only compares times does not wait.
    }
}

}  // namespace sandstore::search
