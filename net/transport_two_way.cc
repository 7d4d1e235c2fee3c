// Transport: when the nodes of a large cluster start, the control links of both directions share one connection. That
// halves the TLS handshakes of a start, and the packets of an idle node.
//
// A caller offers its connection, and the other node adopts it unless it has or is making one of its own. If both dial
// at once, or one runs an earlier release, each keeps its own. So there is no tie to break.
//
// Messages for a node must reach only the process at its address. A clone or a predecessor that received them could
// acknowledge writes in its name. So an offer names the address at which the caller has just found itself (SelfProbe),
// and is adopted only by a node that would dial the same one. A link that has been up once makes no further offer.
//
// An adopted connection does not show that the peer can be reached at that address from here. Health and AddressCheck
// rely on that, so the root group's voters always dial, and any node gives the connection up when another dial fails.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "net/transport.h"
#include "runtime/node_addresses.h"

namespace sandstore {

bool Transport::uses_two_way_links() const {
    return is_large_cluster() && options_.has_peer_monitor && options_.takes_request_link;
}

std::string Transport::address_to_offer() const {
    return uses_two_way_links() && self_probe_ ? self_probe_->confirmed_address() : "";
}

bool Transport::may_share_soon(const std::string& id) const {
    if (!uses_two_way_links()) return false;
    if (self_probe_ && self_probe_->awaits_first_answer()) return true;
    return std::ranges::any_of(inbound_, [&id](const auto& entry) {
        const pb::Hello& hello = entry.second->hello();
        return hello.offers_two_way() && !entry.second->greeted() && hello.node_id() == id;
    });
}

bool Transport::may_adopt(const Inbound& inbound) const {
    const pb::Hello& hello = inbound.hello();
    if (hello.kind() != pb::Hello::PEER_CONTROL || !hello.offers_two_way()) return false;
    // A connection without TLS stays among the inbound ones, where the operator's gauge counts it.
    if (!uses_two_way_links() || is_voter_ || (net_.security != nullptr && !inbound.secure())) return false;
    const auto found = peers_.find(hello.node_id());
    if (found == peers_.end()) return false;
    const Peer& peer = found->second;
    const bool is_at_known_address = inbound.offered_address() == peer.address &&
                                     (!is_machine_local(peer.address) || is_machine_local(inbound.remote()));
    // A shared connection is to an earlier process then, even if this end looks alive.
    return is_at_known_address && (peer.control->is_two_way() || (!peer.control->up() && !peer.control->dialing()));
}

void Transport::adopt(Inbound& inbound, pb::HelloReply reply) {
    const pb::Hello hello = inbound.hello();
    reply.set_two_way(true);
    std::shared_ptr<Connection> connection = inbound.hand_over(std::move(reply));
    forget_inbound(inbound_.find(inbound.number()));
    if (connection == nullptr) return;
    refusals_.erase(hello.node_id());
    peers_.at(hello.node_id()).control->adopt(std::move(connection), hello);
}

// A node learns that it votes only after it has read its log, or when it is promoted. Dialing the bulk link tests the
// address without interrupting the control link.
void Transport::test_addresses_of_adopted_peers() {
    for (auto& [id, peer] : peers_) {
        if (peer.control->is_adopted() && peer.bulk->idle()) peer.bulk->connect();
    }
}

void Transport::on_link_dial_failed(Link& link, const std::string& why) {
    if (link.kind() != pb::Hello::PEER_BULK) return;
    Link& control = *peers_.at(link.node()).control;
    if (control.is_adopted()) control.reconnect(why);
}

// Its successors are one-way, so each is closed only once.
bool Transport::close_two_way_link(const std::string& why) {
    const auto peer =
        std::ranges::find_if(peers_, [](const auto& entry) { return entry.second.control->is_two_way(); });
    if (peer == peers_.end()) return false;
    peer->second.control->reconnect(why);
    return true;
}

}  // namespace sandstore
