// Runs searches for the REST handlers: it carries a Coordinator's requests to the shards. Every function throws Error,
// and what a task is given by reference must outlive it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "services/search/core/call.h"
#include "services/search/search_targets.h"

namespace sandstore::search {

inline constexpr size_t kShardCallsInFlight = 32;  // Of one request, unless it sets max_concurrent_shard_requests.

// The options that the parameters set, with a new token, the user and the time.
SearchOptions search_options(Call& call, const SearchParameters& parameters);
// Checks `body` and replaces its lookups, stored scripts, neural queries and the name of its pipeline, on the
// WorkerPool if it is large or has scripts. `expression` names the indices that are searched.
Task<CheckedSearch> check_search(Call& call, const Metadata& metadata, std::string_view expression, Json body,
                                 const SearchOptions& options);

// Returns the response to a search of the indices that `expression` names, or of the point in time in `body`.
Task<std::string> run_search(Call& call, const Metadata& metadata, std::string_view expression,
                             const SearchParameters& parameters, Json body, SearchOptions options);
// Runs the coordinator's rounds, and returns the response. `shards` are its targets. If the client leaves, it
// stops the shards' work and throws ConnectionLost.
Task<std::string> run_rounds(Call& call, Coordinator* coordinator, const std::vector<ChosenShard>& shards,
                             size_t calls_max = kShardCallsInFlight, ShardCallOptions options = shard_call_defaults());

// Sends `request` to the shard, at `options.node` if that is set. Reports failures only in the answer.
Task<ShardAnswer> call_search_shard(Call& call, const ChosenShard& shard, std::string request,
                                    ShardCallOptions options);
// The same for a request outside a Coordinator. It goes to the target's node, and returns the whole reply.
Task<ShardAnswer> ask_search_shard(Call& call, const ChosenShard& shard, PhaseRequest request);

// Runs `step` for 0 to `count` - 1, at most `in_flight_max` at once.
Task<> for_each_concurrently(size_t count, size_t in_flight_max, const std::function<Task<>(size_t)>& step);
// Runs `work` on the WorkerPool if it is heavy, and otherwise at once.
Task<> run_search_work(Call& call, bool is_heavy, const std::function<void()>& work);

Task<> release_scroll(Call& call, const SearchId& id);  // Frees its readers, as far as they can be reached.

// The handlers of search_routes().
Task<> handle_multi_search(Call& call);  // search_multi.cc
Task<> handle_scroll(Call& call);        // search_sessions.cc, as are the next four.
Task<> handle_clear_scroll(Call& call);
Task<> handle_create_point_in_time(Call& call);
Task<> handle_list_points_in_time(Call& call);
Task<> handle_delete_points_in_time(Call& call);

}  // namespace sandstore::search
