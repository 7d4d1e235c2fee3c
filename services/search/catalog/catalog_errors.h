// The Router's failures in OpenSearch's terms.
#pragma once

#include "runtime/task.h"
#include "search/base/error.h"
#include "services/cluster/error.h"

namespace sandstore::search {

// 429 for overload and a full disk, 503 without a majority or below search's feature level, and otherwise 500.
inline Error catalog_error(const cluster::Error& error) {
    const std::string_view why = error.what();
    if (error.code == cluster::kAccessDenied) return {403, "security_exception", std::string(why)};
    if (error.code == cluster::kOverloaded) return {429, "rejected_execution_exception", std::string(why)};
    if (error.code == cluster::kNoSpace) return {429, "cluster_block_exception", std::string(why)};
    if (error.code != cluster::kUnavailable && error.code != cluster::kNoSuchTable)
        return {500, "exception", std::string(why)};
    if (error.has_reason(pb::Status::NEEDS_RAFT)) return {503, "cluster_block_exception", std::string(why)};
    if (error.has_reason(pb::Status::NEEDS_LEVEL)) {
        return {503, "cluster_block_exception",
                "search needs feature level 11: upgrade all nodes, then run `sandstore cluster raise-features`"};
    }
    return {503, "cluster_manager_not_discovered_exception",
            str_cat("the search catalog is unavailable; it needs a majority of the master nodes: ", why)};
}

template <typename Value>
Task<Value> with_catalog_errors(Task<Value> task) {
    try {
        co_return co_await task;
    } catch (const cluster::Error& error) {
        throw catalog_error(error);
    }
}

}  // namespace sandstore::search
