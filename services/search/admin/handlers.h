// The handlers of routes.cc, by the file that defines them. Each follows the contract of Route::run.
#pragma once

#include "runtime/task.h"

namespace sandstore::search {

class Call;

namespace admin {

// index_api.cc
Task<> create_index(Call& call);
Task<> delete_index(Call& call);
Task<> index_exists(Call& call);
Task<> get_index(Call& call);
Task<> open_index(Call& call);
Task<> close_index(Call& call);
Task<> add_block(Call& call);
Task<> get_settings(Call& call);
Task<> put_settings(Call& call);

// mapping_api.cc
Task<> get_mapping(Call& call);
Task<> put_mapping(Call& call);
Task<> get_field_mapping(Call& call);
Task<> field_caps(Call& call);
Task<> analyze(Call& call);

// alias_api.cc
Task<> get_aliases(Call& call);
Task<> put_alias(Call& call);
Task<> delete_alias(Call& call);
Task<> update_aliases(Call& call);
Task<> resolve_index(Call& call);

// template_api.cc; the path tells the kind of template.
Task<> get_templates(Call& call);
Task<> save_template(Call& call);
Task<> delete_templates(Call& call);
Task<> simulate_index(Call& call);
Task<> simulate_template(Call& call);

// shard_api.cc
Task<> refresh(Call& call);
Task<> flush(Call& call);
Task<> force_merge(Call& call);
Task<> clear_cache(Call& call);
Task<> search_shards(Call& call);
Task<> index_stats(Call& call);

// health_api.cc
Task<> cluster_health(Call& call);

// cluster_api.cc
Task<> root(Call& call);
Task<> cluster_state(Call& call);
Task<> get_cluster_settings(Call& call);
Task<> put_cluster_settings(Call& call);
Task<> cluster_stats(Call& call);

// nodes_api.cc
Task<> nodes_info(Call& call);
Task<> nodes_stats(Call& call);

// cat_api.cc
Task<> cat_help(Call& call);
Task<> cat_aliases(Call& call);
Task<> cat_allocation(Call& call);
Task<> cat_cluster_manager(Call& call);
Task<> cat_health(Call& call);
Task<> cat_indices(Call& call);
Task<> cat_nodes(Call& call);
Task<> cat_plugins(Call& call);
Task<> cat_shards(Call& call);
Task<> cat_templates(Call& call);

}  // namespace admin
}  // namespace sandstore::search
