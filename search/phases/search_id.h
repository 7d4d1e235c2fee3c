// The id of a scroll or a point in time. It names the replicas that hold its readers, so any coordinating node can use
// it. It is no secret and grants nothing: the caller checks the user's permissions, and each shard checks the owner.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "search/phases/phase_messages.h"

namespace sandstore::search {

struct ShardAddress {
    std::string index;
    std::string index_uuid;
    uint32_t shard = 0;
    std::string node;  // Empty: any replica or, in a SearchId, none.
};

// The order in which shards win ties: by number, then by the index's name.
bool shard_precedes(const ShardAddress& a, const ShardAddress& b);

struct SearchId {
    struct Shard {
        ShardAddress address;
        std::optional<ScrollPosition> position;
    };

    std::string encode() const;                                                // URL-safe.
    static SearchId decode(std::string_view text, PhaseRequest::Scope scope);  // Throws 400.

    PhaseRequest::Scope scope = PhaseRequest::Scope::kScroll;
    std::string context;
    // The id of a scroll's first page. Many clients repeat it for every page, so the shards keep the position for it.
    // Any later id always yields the same page, which makes it safe to repeat a request whose response was lost.
    bool is_first_page = false;
    std::vector<Shard> shards;  // Ordered by shard_precedes().
};

}  // namespace sandstore::search
