#include "services/search/lifecycle/rollover.h"

#include "search/base/values.h"
#include "search/index/index_changes.h"
#include "search/index/records.h"
#include "services/search/admin/active_shards.h"
#include "services/search/lifecycle/conditions.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr const char* kProvidedName = "index.provided_name";

// "logs-1" becomes "logs-000002", and "<logs-{now/d}-1>" becomes "<logs-{now/d}-000002>".
std::string next_index_name(const IndexDefinition& old) {
    const auto provided = old.settings().values.find(kProvidedName);
    const bool has_date_math = provided != old.settings().values.end() && provided->second.text().starts_with('<');
    std::string name = has_date_math ? provided->second.text() : old.name;
    if (has_date_math) name.pop_back();
    const size_t dash = name.rfind('-');
    const bool has_digits = dash != name.npos && name.find_first_not_of("0123456789", dash + 1) == name.npos;
    const int64_t number = has_digits ? parse_int64(name.substr(dash + 1)).value_or(INT64_MAX) : INT64_MAX;
    if (number == INT64_MAX) illegal_argument("index name [", old.name, R"(] does not match pattern '^.*-\d+$')");
    const std::string digits = str_cat(number + 1);
    constexpr size_t kDigits = 6;
    return str_cat(name.substr(0, dash + 1), std::string(kDigits - std::min(kDigits, digits.size()), '0'), digits,
                   has_date_math ? ">" : "");
}

IndexPointer index_to_roll_over(Call& call, const Metadata& metadata, const std::string& alias) {
    call.authorize(Permission::kManageIndex, alias);
    if (metadata.find(alias))
        illegal_argument("rollover target is a [concrete index] but one of [alias,data_stream] was expected");
    if (!metadata.aliases().contains(alias)) illegal_argument("rollover target [", alias, "] does not exist");
    IndexPointer old = write_index_of(metadata, alias);
    if (!old) illegal_argument("rollover target [", alias, "] does not point to a write index");
    return old;
}

// Leaves the members that describe the new index in `body`.
Json take_rollover_conditions(Json* body) {
    if (body->is_null()) return {};
    for (const Json::Member& member : body->as_object("rollover")) {
        if (!lists_word("conditions settings mappings aliases", member.key))
            fail(400, "x_content_parse_exception", "[rollover] unknown field [", member.key, "]");
    }
    Json conditions = body->get("conditions");
    if (body->erase("conditions")) check_conditions(conditions, "conditions", "max_age max_docs max_size");
    return conditions;
}

}  // namespace

Task<IndexPointer> plan_rollover(Call& call, MetadataPointer metadata, std::string alias, IndexPointer old,
                                 std::string name, Json body) {
    const int64_t now_ms = admin::wall_ms(call);
    co_await call.reauthorize(Permission::kManageIndex, old->name);
    const std::string provided = name.empty() ? next_index_name(*old) : std::move(name);
    const std::string resolved = resolve_date_math(provided, now_ms);
    call.authorize(Permission::kManageIndex, resolved);
    call.authorize(Permission::kManageIndex, alias);
    for (const Json::Member& added : body.get("aliases").members())
        call.authorize(Permission::kManageIndex, resolve_date_math(added.key, now_ms));
    old->check_access(IndexDefinition::Access::kWriteMetadata);
    const std::string uuid = call.shared.catalog.new_uuid();
    const AnalysisVersion analysis = co_await call.shared.catalog.analysis_version();
    const auto plan = [&]() -> IndexPointer {
        if (body.find("aliases") != nullptr) admin::check_alias_filters(body.get("aliases"));
        IndexDefinition index = plan_index(*metadata, resolved, uuid, body, now_ms, analysis);
        if (index.find_alias(alias) != nullptr) {
            illegal_argument("Rollover alias [", alias, "] can point to multiple indices, found duplicated alias [",
                             alias, "] in the request or in an index template");
        }
        FlatSettings values = index.settings().values;
        values[kProvidedName] = provided;
        values[kRolloverSetting] = Json::array({alias, old->uuid});
        index.set_settings(std::move(values));
        return std::make_shared<IndexDefinition>(std::move(index));
    };
    co_return co_await call.shared.pool.run(plan);
}

Task<> carry_out_rollover(Call& call, IndexPointer planned) {
    Catalog& catalog = call.shared.catalog;
    const size_t data_nodes = co_await catalog.count_data_nodes();
    check_shard_limit(*catalog.last_known(), shards_counted(*planned), data_nodes);
    co_await call.reauthorize(Permission::kManageIndex, planned->name);
    const IndexPointer created = co_await catalog.add_index(planned);
    if (created->uuid == planned->uuid) co_return;
    fail(400, kIndexExists, "index [", created->name, "/", created->uuid, "] already exists");
}

Task<> handle_rollover(Call& call) {
    Json body = co_await call.json_body();
    const Json conditions = take_rollover_conditions(&body);
    const bool is_dry_run = call.bool_parameter("dry_run", false);
    const admin::ActiveShardsWait wait(call, "1");
    const std::string alias = resolve_date_math(call.path_value("index"), admin::wall_ms(call));
    const MetadataPointer metadata = co_await call.shared.catalog.read_latest();
    const IndexPointer old = index_to_roll_over(call, *metadata, alias);
    admin::Indices next(1);
    next[0] = co_await plan_rollover(call, metadata, alias, old, call.path_value("name"), std::move(body));
    Json results = co_await evaluate_conditions(call, *metadata, old, conditions);
    const bool rolls_over = !is_dry_run && is_any_met(results);
    bool is_active = false;
    if (rolls_over) {
        co_await carry_out_rollover(call, next[0]);
        is_active = co_await admin::await_active_shards(call, next, wait);
    }
    Json response = Json::object({{"acknowledged", rolls_over},
                                  {"shards_acknowledged", is_active},
                                  {"old_index", old->name},
                                  {"new_index", next[0]->name},
                                  {"rolled_over", rolls_over},
                                  {"dry_run", is_dry_run},
                                  {"conditions", std::move(results)}});
    co_await call.respond(std::move(response));
}

}  // namespace sandstore::search
