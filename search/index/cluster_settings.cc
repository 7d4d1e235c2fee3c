#include "search/index/cluster_settings.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"

namespace sandstore::search {
namespace {

struct ClusterSetting {
    std::string_view name;
    int64_t ClusterSettings::*number = nullptr;
    int64_t min = 0;
    int64_t max = 0;
    bool ClusterSettings::*flag = nullptr;
};
constexpr std::string_view kAutoCreateIndex = "action.auto_create_index";
// Stored without effect: a policy runs without a random delay, which every value allows.
constexpr std::string_view kPolicyJitter = "plugins.index_state_management.jitter";
constexpr ClusterSetting kClusterSettings[] = {
    {.name = kAutoCreateIndex},
    {.name = "action.destructive_requires_name", .flag = &ClusterSettings::destructive_requires_name},
    {.name = "cluster.blocks.create_index", .flag = &ClusterSettings::blocks_create_index},
    {"cluster.default_number_of_replicas", &ClusterSettings::default_replicas, 0, IndexSettings::kReplicasMax},
    {.name = "cluster.indices.close.enable", .flag = &ClusterSettings::can_close_indices},
    {"cluster.max_shards_per_node", &ClusterSettings::max_shards_per_node, 1, INT32_MAX},
    {.name = "plugins.index_state_management.enabled", .flag = &ClusterSettings::applies_policies},
    {.name = kPolicyJitter},
    {"plugins.index_state_management.job_interval", &ClusterSettings::policy_interval_minutes, 1, INT32_MAX},
    {"search.max_buckets", &ClusterSettings::max_buckets, 0, INT32_MAX},
};

const ClusterSetting& find_cluster_setting(std::string_view scope, std::string_view name) {
    const auto* found = std::ranges::find(kClusterSettings, name, &ClusterSetting::name);
    if (found == std::end(kClusterSettings)) illegal_argument(scope, " setting [", name, "], not recognized");
    return *found;
}

void read_cluster_settings(std::string_view scope, const FlatSettings& values, ClusterSettings* settings) {
    for (const auto& [name, value] : values) {
        const ClusterSetting& known = find_cluster_setting(scope, name);
        if (known.number != nullptr) {
            settings->*known.number = integer_setting(name, value, known.min, known.max);
        } else if (known.flag != nullptr) {
            settings->*known.flag = boolean_setting(name, value);
        } else if (name == kPolicyJitter) {
            const double share = value.as_double(name);
            if (share < 0 || share > 1)
                illegal_argument("[", name, "] must be between 0 and 1, but was [", value.text(), "]");
        } else {
            settings->auto_create_index = text_setting(name, value);
            const std::vector<std::string> patterns = list_setting(value);
            if (patterns.empty() || std::ranges::count(patterns, "+") + std::ranges::count(patterns, "-") > 0) {
                illegal_argument("Can't parse [", value.text(), "] for setting [", name,
                                 "] must be either [true, false, or a comma separated list of index patterns]");
            }
        }
    }
}

}  // namespace

ClusterSettings ClusterSettings::from(FlatSettings persistent, FlatSettings transient) {
    ClusterSettings settings;
    read_cluster_settings("persistent", persistent, &settings);
    read_cluster_settings("transient", transient, &settings);
    settings.persistent = std::move(persistent);
    settings.transient = std::move(transient);
    return settings;
}

ClusterSettings ClusterSettings::updated(const Json& body) const {
    FlatSettings new_persistent = persistent;
    FlatSettings new_transient = transient;
    size_t changes = 0;
    for (const auto& [scope, values] : body.as_object("settings")) {
        if (scope != "persistent" && scope != "transient") {
            fail(400, "x_content_parse_exception", "[cluster_update_settings_request] unknown field [", scope, "]");
        }
        const FlatSettings update = flatten_settings(values);
        for (const auto& [name, value] : update) {
            if (value.is_null() && name.find('*') == std::string::npos) find_cluster_setting(scope, name);
        }
        apply_settings(update, scope == "persistent" ? &new_persistent : &new_transient);
        changes += update.size();
    }
    if (changes == 0) fail(400, "action_request_validation_exception", "Validation Failed: 1: no settings to update;");
    return from(std::move(new_persistent), std::move(new_transient));
}

FlatSettings ClusterSettings::defaults() const {
    const ClusterSettings initial;
    FlatSettings result;
    for (const ClusterSetting& known : kClusterSettings) {
        if (persistent.contains(known.name) || transient.contains(known.name)) continue;
        result[std::string(known.name)] = known.number != nullptr       ? str_cat(initial.*known.number)
                                          : known.flag != nullptr       ? str_cat(initial.*known.flag)
                                          : known.name == kPolicyJitter ? "0.0"
                                                                        : initial.auto_create_index;
    }
    return result;
}

void ClusterSettings::check_auto_create(std::string_view index) const {
    if (auto_create_index == "true") return;
    std::string why =
        auto_create_index == "false" ? "is [false]" : str_cat("([", auto_create_index, "]) doesn't match");
    for (const std::string& rule : list_setting(auto_create_index == "false" ? "" : auto_create_index)) {
        const bool has_sign = rule.front() == '+' || rule.front() == '-';
        if (!matches_pattern(std::string_view(rule).substr(has_sign ? 1 : 0), index)) continue;
        if (rule.front() != '-') return;
        why = str_cat("contains [", rule, "] which forbids automatic creation of the index");
        break;
    }
    Error error(404, "index_not_found_exception",
                str_cat("no such index [", index, "] and [", kAutoCreateIndex, "] ", why));
    error.with("index", index).with("index_uuid", "_na_");
    throw Error(std::move(error));
}

}  // namespace sandstore::search
