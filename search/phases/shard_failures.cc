#include "search/phases/shard_failures.h"

#include <algorithm>

namespace sandstore::search {
namespace {

constexpr size_t kFailuresListedMax = 100;

std::vector<const ShardFailure*> distinct_failures(const std::vector<ShardFailure>& failures) {
    std::vector<const ShardFailure*> distinct;
    for (const ShardFailure& failure : failures) {
        const auto is_same = [&](const ShardFailure* other) {
            return other->address.index == failure.address.index && other->error.reason == failure.error.reason;
        };
        if (distinct.size() < kFailuresListedMax && std::ranges::none_of(distinct, is_same))
            distinct.push_back(&failure);
    }
    return distinct;
}

Json render_failures(const std::vector<ShardFailure>& failures) {
    Json list = Json::array();
    for (const ShardFailure* failure : distinct_failures(failures)) {
        const ShardAddress& address = failure->address;
        Json& item = list.push(Json::object());
        item.add("shard", address.shard);
        item.add("index", address.index);
        item.add("node", address.node.empty() ? Json() : Json(address.node));
        item.add("reason", failure->error.to_json());
    }
    return list;
}

Error phase_error(std::string_view phase, std::string_view reason, const Error& cause,
                  const std::vector<ShardFailure>& failures) {
    Error error(cause.status, "search_phase_execution_exception", std::string(reason));
    Json roots = Json::array();
    for (const ShardFailure* failure : distinct_failures(failures)) {
        roots.push(failure->error.to_json()).erase("caused_by");
    }
    error.with("root_cause", std::move(roots)).with("phase", phase).with("grouped", true);
    error.with("failed_shards", render_failures(failures)).caused_by(cause);
    return error;
}

}  // namespace

Json render_shard_counts(size_t total, const std::vector<ShardFailure>& failures) {
    Json counts = Json::object();
    counts.add("total", total);
    counts.add("successful", total - failures.size());
    counts.add("skipped", 0);
    counts.add("failed", failures.size());
    if (!failures.empty()) counts.add("failures", render_failures(failures));
    return counts;
}

Error search_phase_error(std::string_view phase, std::string_view reason, const std::vector<ShardFailure>& failures) {
    const auto is_temporary = [](const ShardFailure& failure) {
        return failure.error.status == 429 || failure.error.status >= 500;
    };
    const auto temporary = std::ranges::find_if(failures, is_temporary);
    return phase_error(phase, reason, (temporary != failures.end() ? *temporary : failures.front()).error, failures);
}

Error reduce_phase_error(const Error& cause) {
    return phase_error("fetch", "", cause, {});
}

}  // namespace sandstore::search
