// Chooses the shards that a search reads, and the replicas that it prefers. Every function throws Error.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "runtime/task.h"
#include "search/index/metadata.h"
#include "search/phases/coordinator.h"

namespace sandstore::search {

class Call;

// The parameters of one search: those of the URL or, in _msearch, also those of a header. Later ones win.
class SearchParameters {
 public:
    explicit SearchParameters(UrlParameters given) : values(std::move(given)) {}

    const std::string* find(std::string_view name) const;  // Null if absent.
    std::string text(std::string_view name) const;         // Empty if absent.
    bool flag(std::string_view name, bool otherwise) const;
    int64_t positive(std::string_view name, int64_t otherwise) const;

    UrlParameters values;
};

struct ChosenShard {
    SearchTarget target;
    IndexPointer index;               // Null: the index of a scroll or a point in time has been deleted.
    std::string preferred_node = {};  // Tried first, unless the target requires a node.
    bool checks_source = true;        // False: the caller checks the permissions of each file that it reveals.
};

// The shards of the indices that `expression` names and the user may read, limited by `routing` and `preference`, in
// the order of shard_precedes(). The arguments must outlive the task.
Task<std::vector<ChosenShard>> choose_shards(Call& call, const Metadata& metadata, std::string_view expression,
                                             const SearchParameters& parameters);
// Sets the nodes of `shards` as the parameter `preference` says, and removes the shards that it excludes.
Task<> apply_preference(Call& call, std::string preference, std::vector<ChosenShard>* shards);
// The shards that an id names. Throws 403 unless the user may read all their indices now.
std::vector<ChosenShard> shards_of_id(Call& call, const Metadata& metadata, const SearchId& id);
// The index that `address` means, or null if it has been deleted.
IndexPointer index_of_address(const Metadata& metadata, const ShardAddress& address);

Task<> apply_index_boosts(Call& call, const Metadata& metadata, const SearchRequest& request,
                          const SearchParameters& parameters, std::vector<ChosenShard>* shards);

}  // namespace sandstore::search
