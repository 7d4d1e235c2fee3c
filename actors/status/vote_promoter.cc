#include "actors/status/vote_promoter.h"

#include <algorithm>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "runtime/redundancy.h"
#include "runtime/replica_condition.h"

namespace sandstore {

void VotePromoter::promote(const pb::RaftStatus& leader, const NodeDomains& domains, uint32_t voters_max,
                           Context& context) {
    const pb::RaftConfiguration& members = leader.configuration();
    if (request_ != 0 || !members.rejoining().empty() || !members.old_voters().empty()) return;
    std::vector<std::string> ready;
    for (const std::string& node : members.candidates()) {
        const auto peer = std::ranges::find(leader.peers(), node, &pb::RaftPeerStatus::node_id);
        const bool has_caught_up = peer != leader.peers().end() && peer->reachable() && peer->match_index() != 0 &&
                                   peer->match_index() + kEntriesBehindMax >= leader.last_index();
        const bool stays = std::ranges::count(members.leaving(), node) == 0;
        const bool needs_labels = !domains.empty() && std::cmp_greater_equal(members.voters_size(), kRootVotersWanted);
        if (has_caught_up && stays && (!needs_labels || domains.contains(node))) ready.push_back(node);
    }
    pb::ChangeMembership request;
    request.set_if_configuration_index(leader.configuration_index());  // The VoteKeeper may add voters too.
    const std::vector<std::string> voters(members.voters().begin(), members.voters().end());
    std::vector<std::string> chosen = choose_new_voters(voters, ready, voters_max, domains);
    if (voters.size() == 1 && chosen.size() == 1) {  // Two voters fail if either does.
        std::erase(ready, chosen.front());
        const auto third = choose_new_voters({voters.front(), chosen.front()}, ready, voters_max, domains);
        if (third.empty()) return;
        chosen.push_back(third.front());
    }
    for (const std::string& node : chosen) {
        pb::ChangeMembership::Change& change = *request.add_changes();
        change.set_kind(pb::ChangeMembership::Change::PROMOTE);
        change.set_node_id(node);
    }
    if (!request.changes().empty()) request_ = context.ask(pb::ACTOR_RAFT, message_of(std::move(request)), kTimeoutUs);
}

bool VotePromoter::on_answer(const Message& message) {
    if (request_ == 0 || message->reply_to() != request_) return false;
    request_ = 0;
    return true;
}

}  // namespace sandstore
