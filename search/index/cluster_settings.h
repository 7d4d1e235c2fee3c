// The settings of the search service as a whole. Only settings that have an effect exist.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "search/index/index_settings.h"

namespace sandstore::search {

struct ClusterSettings {
    // Throws 400 for an unknown name or an invalid value. A transient setting overrides a persistent one.
    static ClusterSettings from(FlatSettings persistent, FlatSettings transient);
    // Returns these settings with the "persistent" and "transient" members of a request applied. Throws 400.
    ClusterSettings updated(const Json& body) const;
    FlatSettings defaults() const;  // Of the settings that are not set.

    // Throws index_not_found_exception if action.auto_create_index forbids the name.
    void check_auto_create(std::string_view index) const;

    FlatSettings persistent;
    FlatSettings transient;

    std::string auto_create_index = "true";
    bool destructive_requires_name = false;
    bool can_close_indices = true;
    bool blocks_create_index = false;
    int64_t max_buckets = 65'535;
    int64_t max_shards_per_node = 1000;
    int64_t default_replicas = 1;
    bool applies_policies = true;
    int64_t policy_interval_minutes = 5;  // The longest time between two rounds; they are usually seconds apart.
};

}  // namespace sandstore::search
