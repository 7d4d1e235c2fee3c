// _plugins/_ism: storing lifecycle policies, attaching them to indices, and showing their progress.
#include <algorithm>

#include "search/base/values.h"
#include "search/index/attached_source.h"
#include "search/index/records.h"
#include "services/search/admin/support.h"
#include "services/search/lifecycle/policy.h"
#include "services/search/lifecycle/policy_runner.h"
#include "services/search/lifecycle/rollover.h"

namespace sandstore::search {
namespace {

constexpr size_t kPoliciesMax = 1000;
constexpr int64_t kPoliciesPerPage = 20;

const Json& stored_policy(const Metadata& metadata, const std::string& id) {
    const Json& record = metadata.record(str_cat(kPolicyRecords, id));
    if (record.is_null()) fail(404, "status_exception", "Policy not found: [", id, "]");
    return record;
}

Json policy_response(const Json& record) {
    return Json::object({{"_id", record.get("policy").get("policy_id")},
                         {"_version", record.get("version")},
                         {"_seq_no", record.get("seq_no")},
                         {"_primary_term", 1},
                         {"policy", record.get("policy")}});
}

// `record` lacks its version and sequence number. Without `if_seq_no` the policy must be new.
void store_policy(const std::shared_ptr<Json>& record, std::optional<int64_t> if_seq_no, Metadata* draft) {
    const std::string id = record->get("policy").get("policy_id").text();
    const Json& old = draft->record(str_cat(kPolicyRecords, id));
    if (old.get("seq_no") != (if_seq_no ? Json(*if_seq_no) : Json())) {
        fail(409, "version_conflict_engine_exception", "[", id, "]: version conflict, ",
             old.is_null()
                 ? "the policy does not exist"
                 : str_cat("document already exists; to replace it, pass if_seq_no=", old.get("seq_no").text(),
                           " and if_primary_term=1"));
    }
    const auto is_policy = [](const auto& entry) { return entry.first.starts_with(kPolicyRecords); };
    if (old.is_null() && static_cast<size_t>(std::ranges::count_if(draft->records, is_policy)) >= kPoliciesMax)
        illegal_argument("the cluster has too many policies (limit ", kPoliciesMax, ")");
    check_policy_templates(*draft, record->get("policy"));
    (*record)["version"] = old.is_null() ? 1 : old.get("version").as_int64("version") + 1;
    (*record)["seq_no"] = draft->version;
    draft->set_record(str_cat(kPolicyRecords, id), *record);
}

Task<> put_policy(Call& call) {
    const std::string& id = call.path_value("id");
    call.audit(id);
    const std::optional<int64_t> if_seq_no = call.int_parameter("if_seq_no");
    if (call.int_parameter("if_primary_term").value_or(0) != (if_seq_no ? 1 : 0))
        illegal_argument("to replace a policy, pass its [if_seq_no] together with [if_primary_term=1]");
    const Json body = co_await call.required_json_body();
    const auto record = std::make_shared<Json>();
    record->add("caller", caller_to_json(call.caller()));
    const int64_t now_ms = admin::wall_ms(call);
    const std::function<void()> parse = [&] { record->add("policy", parse_lifecycle_policy(id, body, now_ms)); };
    co_await call.compute(SIZE_MAX, parse);
    co_await call.reauthorize(Permission::kManageCluster);
    const Catalog::Edit edit = std::bind_front(store_policy, record, if_seq_no);
    co_await call.shared.catalog.change(edit);
    Json response = policy_response(*record);
    response["policy"] = Json::object({{"policy", record->get("policy")}});
    const int status = if_seq_no ? 200 : 201;
    co_await call.respond(std::move(response), status);
}

Task<> get_policy(Call& call) {
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    co_await call.respond(policy_response(stored_policy(*metadata, call.path_value("id"))));
}

Task<> list_policies(Call& call) {
    const int64_t from = call.int_parameter("from").value_or(0);
    const int64_t size = call.int_parameter("size").value_or(kPoliciesPerPage);
    if (from < 0 || size < 0) illegal_argument("[from] and [size] must not be negative");
    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::function<Json()> build = [&] {
        Json policies = Json::array();
        int64_t total = 0;
        for (const auto& [key, record] : metadata->records) {
            if (!key.starts_with(kPolicyRecords)) continue;
            if (total >= from && total - from < size) policies.push(policy_response(*record)).erase("_version");
            ++total;
        }
        return Json::object({{"policies", std::move(policies)}, {"total_policies", total}});
    };
    co_await admin::respond_built(call, build);
}

Task<> delete_policy(Call& call) {
    const std::string& id = call.path_value("id");
    call.audit(id);
    const auto version = std::make_shared<int64_t>();
    const Catalog::Edit edit = [id, version](Metadata* draft) {
        *version = stored_policy(*draft, id).get("version").as_int64("version") + 1;
        draft->set_record(str_cat(kPolicyRecords, id), Json());
    };
    const MetadataPointer metadata = co_await call.shared.catalog.change(edit);
    Json response = Json::object({{"_index", ".opendistro-ism-config"},
                                  {"_id", id},
                                  {"_version", *version},
                                  {"result", "deleted"},
                                  {"forced_refresh", true},
                                  {"_shards", Json::object({{"total", 1}, {"successful", 1}, {"failed", 0}})},
                                  {"_seq_no", metadata->version},
                                  {"_primary_term", 1}});
    co_await call.respond(std::move(response));
}

// --- Managed indices

// One request to add, remove, change_policy or retry.
struct PolicyAssignment {
    enum class Kind : uint8_t { kAdd, kRemove, kChange, kRetry };

    void check() const {
        constexpr const char* kFields[] = {"policy_id", "", "policy_id state include", "state"};  // By kind.
        if (!body.is_null()) body.as_object("request body");
        for (const Json::Member& member : body.members()) {
            if (!lists_word(kFields[static_cast<size_t>(kind)], member.key))
                illegal_argument("Invalid field: [", member.key, "] found in the request.");
        }
        if (needs_policy() && body.get("policy_id").text().empty()) illegal_argument("Missing policy_id");
        if (body.find("include") != nullptr) body.get("include").as_array("include");
    }

    bool needs_policy() const { return kind == Kind::kAdd || kind == Kind::kChange; }

    // Changes `*managed`, or returns why it cannot.
    std::string change(const IndexDefinition& index, const Metadata& metadata, Json* managed) const {
        if (kind == Kind::kAdd) {
            if (!managed->is_null())
                return "This index already has a policy, use the update policy API to update index policies";
            if (index.settings().values.contains(kRestoreSetting)) return "This index is being restored";
            *managed = start_of_policy(stored_policy(metadata, body.get("policy_id").text()), caller, now_ms);
            return "";
        }
        if (managed->is_null())
            return kind == Kind::kRemove ? "This index does not have a policy to remove"
                                         : "This index is not being managed.";
        if (kind == Kind::kRetry && managed->find("failure") == nullptr) return "This index is not in failed state.";
        if (kind == Kind::kRemove) {
            *managed = Json();
            return "";
        }
        const std::vector<Json>& filters = body.get("include").items();
        const auto is_current = [&](const Json& filter) { return filter.get("state") == managed->get("state"); };
        if (!filters.empty() && std::ranges::none_of(filters, is_current))
            return "This index is in a state that is not included";
        Json next = needs_policy()
                        ? start_of_policy(stored_policy(metadata, body.get("policy_id").text()), caller, now_ms)
                        : *managed;
        if (const Json& state = body.get("state"); !state.is_null()) {
            if (policy_state(next.get("policy"), state.text()).is_null())
                return str_cat("The policy has no state [", state.text(), "]");
            next["state"] = state.text();
            next["state_start_ms"] = now_ms;
            next["action"] = 0;
        } else if (!policy_state(next.get("policy"), managed->get("state").text()).is_null()) {
            next["state"] = managed->get("state");
        }
        next["caller"] = caller;
        next.erase("failure");
        *managed = std::move(next);
        return "";
    }

    void operator()(const IndexDefinition& index, Metadata* draft) const {
        index.check_access(IndexDefinition::Access::kReadMetadata);
        Json record = draft->record(index_record_key(index));
        std::string& problem = (*problems)[index.name];
        const bool needs_name = needs_policy() && source_of(index);
        if (needs_name && std::ranges::count(names, index.name) == 0) {
            problem = "This index is attached to a directory or bucket. Name it without a wildcard to give it a policy";
            return;
        }
        problem = change(index, *draft, &record["managed"]);
        if (!problem.empty()) return;
        if (needs_name) record["managed"][kNamedByUser] = true;
        if (record.get("managed").is_null()) record.erase("managed");
        draft->set_record(index_record_key(index), record.members().empty() ? Json() : std::move(record));
    }

    Kind kind = Kind::kAdd;
    Json body;
    Json caller;
    int64_t now_ms = 0;
    std::shared_ptr<std::map<std::string, std::string>> problems;  // By index. Empty: it was changed.
    std::vector<std::string> names;                                // As in the request.
};

Task<> assign_policy(Call& call, PolicyAssignment::Kind kind) {
    Json body = co_await call.json_body();
    const auto problems = std::make_shared<std::map<std::string, std::string>>();
    const PolicyAssignment assignment{kind,
                                      std::move(body),
                                      caller_to_json(call.caller()),
                                      admin::wall_ms(call),
                                      problems,
                                      split_list(call.path_value("index"))};
    assignment.check();
    call.audit(assignment.body.get("policy_id").text());
    const admin::Selection selection =
        co_await admin::select_indices(call, Permission::kManageIndex, admin::expanding_to("open,closed"));
    if (assignment.needs_policy()) stored_policy(*selection.metadata, assignment.body.get("policy_id").text());
    const admin::IndexEdit edit = assignment;
    co_await admin::change_indices(call, selection.indices, edit);
    Json failed = Json::array();
    for (const auto& [name, problem] : *problems) {
        if (problem.empty()) continue;
        failed.push(Json::object(
            {{"index_name", name}, {"index_uuid", selection.metadata->get(name)->uuid}, {"reason", problem}}));
    }
    Json response = Json::object(
        {{"updated_indices", problems->size() - failed.items().size()}, {"failures", !failed.items().empty()}});
    response.add("failed_indices", std::move(failed));
    co_await call.respond(std::move(response));
}

template <PolicyAssignment::Kind kKind>
Task<> handle_assignment(Call& call) {
    return assign_policy(call, kKind);
}

Json explained_index(const IndexDefinition& index, const Json& record, bool shows_policy) {
    const Json& managed = record.get("managed");
    const Json& id = managed.get("policy").get("policy_id");
    Json json = Json::object({{"index.plugins.index_state_management.policy_id", id},
                              {"index.opendistro.index_state_management.policy_id", id},
                              {"enabled", Json()}});
    if (managed.is_null()) return json;
    const Json& state = policy_state(managed.get("policy"), managed.get("state").text());
    const std::vector<Json>& actions = state.get("actions").items();
    const size_t position = managed.get("action").as_int32("action");
    const bool has_failed = managed.find("failure") != nullptr;
    const bool is_complete = position >= actions.size() && state.get("transitions").items().empty();
    const std::string action = position < actions.size() ? action_of(actions[position]).key : "transition";
    json["enabled"] = !is_complete;
    json.add("index", index.name);
    json.add("index_uuid", index.uuid);
    json.add("policy_id", id);
    json.add("policy_seq_no", managed.get("seq_no"));
    json.add("policy_primary_term", 1);
    if (is_complete) json.add("policy_completed", true);
    json.add("rolled_over", record.find("rolled_over_ms") != nullptr);
    json.add("index_creation_date", index.settings().creation_date_ms);
    json.add("state", Json::object({{"name", managed.get("state")}, {"start_time", managed.get("state_start_ms")}}));
    if (!is_complete) {
        const int64_t number = position < actions.size() ? static_cast<int64_t>(position) : -1;
        json.add("action", Json::object({{"name", action}, {"index", number}, {"failed", has_failed}}));
        const Json pending = str_cat("Pending ", action, " of index [index=", index.name, "]");
        json.add("info", Json::object({{"message", has_failed ? managed.get("failure") : pending}}));
    }
    if (shows_policy) json.add("policy", managed.get("policy"));
    return json;
}

Task<> explain_policies(Call& call) {
    const bool shows_policy = call.bool_parameter("show_policy", false);
    const bool shows_unmanaged = !call.path_value("index").empty();
    const admin::Selection selection =
        co_await admin::select_indices(call, Permission::kViewIndex, admin::expanding_to("open,closed"));
    const std::function<Json()> build = [&] {
        Json response = Json::object();
        size_t total = 0;
        for (const IndexPointer& index : selection.indices) {
            const Json& record = selection.metadata->record(index_record_key(*index));
            const bool is_managed = record.find("managed") != nullptr;
            total += is_managed ? 1 : 0;
            if (is_managed || shows_unmanaged) response.add(index->name, explained_index(*index, record, shows_policy));
        }
        response["total_managed_indices"] = total;
        return response;
    };
    co_await admin::respond_built(call, build);
}

#define SEARCH_ISM(path) "/_plugins/_ism/" path " /_opendistro/_ism/" path " "

constexpr Route kLifecycleRoutes[] = {
    {"POST", "/{index}/_rollover /{index}/_rollover/{name}", "Rollover",
     "dry_run wait_for_active_shards timeout master_timeout cluster_manager_timeout", Permission::kManageIndex,
     Body::kJson, handle_rollover},
    {"PUT", SEARCH_ISM("policies/{id}"), "PutPolicy", "if_seq_no if_primary_term refresh", Permission::kManageCluster,
     Body::kJson, put_policy},
    {"GET HEAD", SEARCH_ISM("policies/{id}"), "GetPolicy", "", Permission::kMonitor, Body::kNone, get_policy},
    {"GET", SEARCH_ISM("policies"), "ListPolicies", "from size", Permission::kMonitor, Body::kNone, list_policies},
    {"DELETE", SEARCH_ISM("policies/{id}"), "DeletePolicy", "refresh", Permission::kManageCluster, Body::kNone,
     delete_policy},
    {"POST", SEARCH_ISM("add/{index}"), "AddPolicy", "", Permission::kManageIndex, Body::kJson,
     handle_assignment<PolicyAssignment::Kind::kAdd>},
    {"POST", SEARCH_ISM("remove/{index}"), "RemovePolicy", "", Permission::kManageIndex, Body::kNone,
     handle_assignment<PolicyAssignment::Kind::kRemove>},
    {"POST", SEARCH_ISM("change_policy/{index}"), "ChangePolicy", "", Permission::kManageIndex, Body::kJson,
     handle_assignment<PolicyAssignment::Kind::kChange>},
    {"POST", SEARCH_ISM("retry/{index}"), "RetryPolicy", "", Permission::kManageIndex, Body::kJson,
     handle_assignment<PolicyAssignment::Kind::kRetry>},
    {"GET POST", SEARCH_ISM("explain") SEARCH_ISM("explain/{index}"), "ExplainPolicy", "show_policy",
     Permission::kViewIndex, Body::kNone, explain_policies},
};

#undef SEARCH_ISM

}  // namespace

std::span<const Route> lifecycle_routes() {
    return kLifecycleRoutes;
}

}  // namespace sandstore::search
