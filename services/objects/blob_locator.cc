#include "services/objects/blob_locator.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "runtime/node_addresses.h"
#include "runtime/peer_table.h"
#include "services/cluster/open_calls.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kVoterPatienceUs = 250'000;
constexpr uint64_t kVoterProbeEveryUs = 1'000'000;
constexpr uint64_t kVotersKnownUs = 10'000'000;
constexpr uint64_t kVoterStalenessMaxUs = 5'000'000;  // Beyond that, the voter has lost touch with the leader.

}  // namespace

uint64_t covered_end(const pb::QueryResult& found, uint64_t offset) {
    uint64_t end = offset;
    for (const pb::Extent& extent : found.extents()) {
        if (extent.offset() > end) break;
        end = std::max(end, std::min(extent.offset() + extent.length(), found.attributes().size()));
    }
    return end;
}

Task<std::optional<pb::QueryResult>> BlobLocator::find_extents(std::string path, uint64_t offset, uint64_t length) {
    if (router_.now_us() >= next_learning_us_) {
        next_learning_us_ = router_.now_us() + kVotersKnownUs;
        errands_.add(learn_voters());
    }
    std::string node = choose_voter();
    if (node.empty()) co_return std::nullopt;
    Message query;
    pb::ReadExtents& wanted = *query->mutable_query()->mutable_read_extents();
    wanted.mutable_at()->set_path(std::move(path));
    wanted.set_offset(offset);
    wanted.set_length(length);
    co_return co_await ask_voter(std::move(node), std::move(query));
}

std::string BlobLocator::choose_voter() {
    const Dispatcher& dispatcher = router_.world().dispatcher;
    if (voters_.size() < 2) return "";
    std::vector<const std::string*> nearest;
    PeerTable::Rank best = PeerTable::Rank::kRelayed;
    for (auto& [node, voter] : voters_) {
        const PeerTable::Rank rank = dispatcher.peers().rank_for_replicas(node);
        if (rank > best || router_.world().is_down(node) || dispatcher.peers().trails_metadata_drives(node)) continue;
        if (voter.is_avoided && router_.now_us() >= voter.next_probe_us) {
            voter.next_probe_us = router_.now_us() + kVoterProbeEveryUs;
            errands_.add(probe(node));
        }
        if (voter.is_avoided) continue;
        if (node == dispatcher.node_id()) return node;
        if (node == leader_) continue;
        if (std::exchange(best, rank) != rank) nearest.clear();
        nearest.push_back(&node);
    }
    // A follower in another zone is no better than a leader in this one.
    if (nearest.empty() ||
        (!leader_.empty() && leader_ != dispatcher.node_id() && dispatcher.peers().rank_for_replicas(leader_) < best))
        return "";
    return *nearest[turn_++ % nearest.size()];
}

Task<std::optional<pb::QueryResult>> BlobLocator::ask_voter(std::string node, Message query) {
    const World& world = router_.world();
    query->mutable_query()->set_stale(true);
    query->mutable_query()->set_any_node(true);
    const std::string destination = node == world.dispatcher.node_id() ? "" : node;
    const LocalAddress files{pb::ACTOR_FILES};
    const uint64_t patience_us = kVoterPatienceUs + 3 * world.dispatcher.peers().distance_us();
    Message reply = co_await cluster::ask_once(world, destination, files, std::move(query), patience_us);
    const pb::StatusCode code = status_of(reply).code();
    const bool has_responded = reply->has_query_result() && (code == pb::STATUS_OK || code == pb::STATUS_ENOENT);
    // A response without the blob does not say how stale it is.
    if (const auto voter = voters_.find(node); voter != voters_.end() && code != pb::STATUS_ENOENT) {
        const pb::QueryResult& result = reply->query_result();
        voter->second.is_avoided =
            !has_responded || !result.has_staleness_us() || result.staleness_us() > kVoterStalenessMaxUs;
        voter->second.next_probe_us = router_.now_us() + kVoterProbeEveryUs;
    }
    if (!has_responded) co_return std::nullopt;
    visit_node_addresses(&reply.envelope(), [&world](const std::string& id, std::string* address) {
        if (const auto own = world.nodes.find(id); own != world.nodes.end()) *address = own->second;
    });
    co_return std::move(*reply->mutable_query_result());
}

Task<> BlobLocator::probe(std::string node) {
    Message query;
    query->mutable_query()->mutable_stat()->mutable_at()->set_path("/");
    co_await ask_voter(std::move(node), std::move(query));
}

// If this throws, the earlier voters stay in use.
Task<> BlobLocator::learn_voters() {
    const pb::ClusterStatus own = co_await router_.status(true);
    if (own.nodes().empty()) co_return;
    std::map<std::string, Voter> earlier = std::exchange(voters_, {});
    for (const std::string& node : own.nodes(0).raft().configuration().voters()) voters_[node] = earlier[node];
    leader_ = own.nodes(0).raft().leader_id();
}

}  // namespace sandstore::s3
