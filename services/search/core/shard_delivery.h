// Private to ShardClient: one request on its way to a shard.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "services/search/core/shard_client.h"

namespace sandstore::search {

struct ShardClient::Delivery {
    IndexPointer index;
    uint32_t shard = 0;
    ShardRequest::Kind kind = ShardRequest::Kind::kSearch;
    std::string body;
    ShardCallOptions options;
    std::function<Task<>(bool is_retry)> guard;  // As in ShardWriteOptions.
    uint32_t* reachable = nullptr;               // Receives the number of reachable data replicas.
};

}  // namespace sandstore::search
