#include "search/index/records.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/base/values.h"
#include "search/index/attached_source.h"
#include "search/index/index_changes.h"

namespace sandstore::search {
namespace {

// A name that begins with a dot needs a pattern that does too.
bool matches_policy_template(const Json& rule, const IndexDefinition& index) {
    return std::ranges::any_of(rule.get("index_patterns").items(), [&](const Json& pattern) {
        return matches_pattern(pattern.text(), index.name) &&
               (!index.name.starts_with('.') || pattern.text().starts_with('.'));
    });
}

// Of the matching templates, the one with the highest priority wins.
const Json* policy_for_new_index(const Metadata& metadata, const IndexDefinition& index) {
    const Json* best = nullptr;
    int64_t best_priority = -1;
    for (auto at = metadata.records.lower_bound(kPolicyRecords);
         at != metadata.records.end() && at->first.starts_with(kPolicyRecords); ++at) {
        for (const Json& rule : at->second->get("policy").get("ism_template").items()) {
            const int64_t priority = rule.get("priority").as_int64("priority");
            if (priority <= best_priority || !matches_policy_template(rule, index)) continue;
            best = at->second.get();
            best_priority = priority;
        }
    }
    return best;
}

void move_rollover_alias(Metadata* metadata, IndexDefinition index, int64_t now_ms) {
    FlatSettings values = index.settings().values;
    const Json intent = std::move(values.extract(kRolloverSetting).mapped());
    const std::string& name = intent.items().at(0).text();
    const IndexPointer old = write_index_of(*metadata, name);
    if (!old || old->uuid != intent.items().at(1).text())
        fail(409, kRolloverOvertaken, "the write index of alias [", name, "] changed during the rollover; try again");
    old->check_access(IndexDefinition::Access::kWriteMetadata);

    IndexDefinition retired = *old;
    const auto entry = std::ranges::find(retired.aliases, name, &Alias::name);
    index.aliases.insert(std::ranges::lower_bound(index.aliases, name, {}, &Alias::name), *entry);
    if (entry->is_write_index == true) {
        entry->is_write_index = false;
    } else {
        retired.aliases.erase(entry);
    }
    index.set_settings(std::move(values));
    metadata->put_next_version(std::move(retired));
    metadata->put(std::make_shared<IndexDefinition>(std::move(index)));
    Json record = metadata->record(index_record_key(*old));
    record["rolled_over_ms"] = now_ms;
    metadata->set_record(index_record_key(*old), std::move(record));
}

}  // namespace

std::string index_record_key(const IndexDefinition& index) {
    return str_cat(kIndexRecords, index.uuid);
}

Json start_of_policy(const Json& policy_record, Json caller, int64_t now_ms) {
    const Json& policy = policy_record.get("policy");
    return Json::object({{"policy", policy},
                         {"seq_no", policy_record.get("seq_no")},
                         {"caller", std::move(caller)},
                         {"state", policy.get("default_state")},
                         {"state_start_ms", now_ms},
                         {"action", 0}});
}

bool was_adopted_by_template(const Json& managed, const IndexDefinition& index) {
    const auto matches = [&](const Json& rule) { return matches_policy_template(rule, index); };
    return source_of(index) && managed.find(kNamedByUser) == nullptr &&
           std::ranges::any_of(managed.get("policy").get("ism_template").items(), matches);
}

IndexPointer write_index_of(const Metadata& metadata, std::string_view alias) {
    const auto members = metadata.aliases().find(alias);
    if (members == metadata.aliases().end()) return nullptr;
    for (const std::string& member : members->second) {
        IndexPointer index = metadata.get(member);
        if (index->find_alias(alias)->is_write_index.value_or(members->second.size() == 1)) return index;
    }
    return nullptr;
}

void add_created_index(Metadata* metadata, const IndexPointer& index, int64_t now_ms) {
    check_can_add(*metadata, *index);
    const FlatSettings& settings = index->settings().values;
    if (settings.contains(kRolloverSetting)) {
        move_rollover_alias(metadata, *index, now_ms);
    } else {
        metadata->put(index);
    }
    if (settings.contains(kRestoreSetting) || source_of(*index)) return;
    const Json* policy = policy_for_new_index(*metadata, *index);
    if (policy == nullptr) return;
    metadata->set_record(index_record_key(*index),
                         Json::object({{"managed", start_of_policy(*policy, policy->get("caller"), now_ms)}}));
}

}  // namespace sandstore::search
