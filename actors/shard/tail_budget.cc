#include "actors/shard/tail_budget.h"

#include <algorithm>
#include <functional>
#include <utility>

namespace sandstore {

void TailBudget::set_memory(const pb::NodeResources& resources, Context& context) {
    const uint64_t limit = resources.memory().limit_bytes();
    const bool is_low = resources.memory().used_bytes() > limit - limit / 4;
    bytes_max_ = limit == 0 ? UINT64_MAX : limit / (is_low ? kShareOfLowMemory : kShareOfLimit);
    trim_if_needed(context);
}

void TailBudget::add(const pb::Group& group, const std::string& own_node) {
    std::vector<std::string>& nodes = tails_[group.id()].data_nodes;
    nodes.clear();
    // A trim can hold writes, so a standby sends none to the replicas.
    if (group.standby().node() == own_node) return nodes.push_back("");
    for (const pb::GroupReplica& replica : group.replicas()) {
        if (!replica.witness()) nodes.push_back(replica.node() == own_node ? "" : replica.node());
    }
}

void TailBudget::remove(uint32_t group) {
    const auto tail = tails_.extract(group);
    if (!tail.empty()) bytes_ -= tail.mapped().bytes;
}

void TailBudget::set_bytes(uint32_t group, uint64_t bytes, Context& context) {
    const auto tail = tails_.find(group);
    if (tail == tails_.end()) return;
    if (bytes <= kBookkeepingBytesMax) bytes = 0;
    bytes_ += bytes - std::exchange(tail->second.bytes, bytes);
    trim_if_needed(context);
}

void TailBudget::on_timer(Context& context) {
    timer_ = 0;
    trim_if_needed(context);
}

void TailBudget::trim_if_needed(Context& context) {
    if (bytes_ <= bytes_max_ || (timer_ != 0 && (holds_writes_ || !is_far_over()))) return;
    context.cancel_timer(timer_);
    timer_ = context.arm_timer(kTrimEveryUs, 0);
    holds_writes_ = is_far_over();
    std::vector<std::pair<uint64_t, uint32_t>> by_size;
    by_size.reserve(tails_.size());
    for (const auto& [group, tail] : tails_) by_size.emplace_back(tail.bytes, group);
    std::ranges::sort(by_size, std::greater());
    uint64_t left = bytes_;
    for (const auto& [bytes, group] : by_size) {
        if (left <= bytes_max_ / 2) break;
        left -= bytes;
        for (const std::string& node : tails_.at(group).data_nodes) {
            Message trim;
            trim->mutable_shard_trim()->set_group(group);
            trim->mutable_shard_trim()->set_holds_writes(holds_writes_);
            context.send({node, pb::ACTOR_SHARDS}, std::move(trim));
        }
    }
}

}  // namespace sandstore
