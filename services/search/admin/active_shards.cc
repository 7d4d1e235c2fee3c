#include "services/search/admin/active_shards.h"

#include <algorithm>

#include "search/base/values.h"
#include "services/cluster/error.h"
#include "services/search/admin/cluster_view.h"

namespace sandstore::search::admin {

constexpr int64_t kActiveShardsTimeoutMs = 30'000;

ActiveShardsWait::ActiveShardsWait(const Call& call, std::string_view otherwise)
    : timeout_ms(call.duration_parameter_ms("timeout", kActiveShardsTimeoutMs)) {
    const std::string text = call.text_parameter("wait_for_active_shards", otherwise);
    const std::optional<int64_t> count = text == "all" ? INT64_MAX : parse_int64(text);
    if (!count || *count < 0) illegal_argument("cannot parse ActiveShardCount[", text, "]");
    copies = static_cast<uint64_t>(*count);
}

Task<bool> await_active_shards(Call& call, Indices indices, ActiveShardsWait wait) {
    if (wait.copies == 0) co_return true;
    const auto is_active = [&](const ShardView& shard) {
        return shard.counts.active >= std::min<uint64_t>(wait.copies, shard.copies.size());
    };
    const auto is_ready = [&](const IndexView& index) { return std::ranges::all_of(index.shards, is_active); };
    Poller poller(call, wait.timeout_ms);
    for (bool has_time = true; has_time;) {
        try {
            const ClusterView view = co_await load_cluster_view(call, indices);
            if (std::ranges::all_of(view.indices, is_ready)) co_return true;
        } catch (const cluster::Error&) {
            // The next attempt may succeed.
        }
        const MetadataPointer metadata = co_await call.shared.catalog.read();
        std::erase_if(indices, [&](const IndexPointer& index) {
            const IndexPointer now = metadata->find(index->name);
            return !now || now->uuid != index->uuid;
        });
        has_time = co_await poller.pause();
    }
    co_return false;
}

}  // namespace sandstore::search::admin
