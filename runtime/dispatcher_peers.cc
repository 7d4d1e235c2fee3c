// Dispatcher: messages to peers that are silent, or reachable only through a third node. This is here and not in the
// transport, so that the simulator runs it too.
#include "messages/envelope.pb.h"
#include "runtime/dispatcher.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// A relay could forge a message's origin. So it carries nothing that counts because of who sent it, such as a vote.
bool may_be_relayed(pb::Envelope::BodyCase body) {
    switch (body) {
        case pb::Envelope::kRequestVote:
        case pb::Envelope::kVoteReply:
        case pb::Envelope::kAppendEntries:
        case pb::Envelope::kAppendReply:
        case pb::Envelope::kHeartbeat:
        case pb::Envelope::kHeartbeatReply:
        case pb::Envelope::kTimeoutNow:
        case pb::Envelope::kInstallSnapshot:
        case pb::Envelope::kInstallSnapshotReply:
        case pb::Envelope::kClusterFacts:
        case pb::Envelope::kGroupsChanged:
        case pb::Envelope::kGroupsAlive:
        case pb::Envelope::kChunkStats:
        case pb::Envelope::kPeerProbe:
            return false;
        default:
            return true;
    }
}

}  // namespace

void Dispatcher::adopt_view(pb::PeerView view) {
    const PeerTable before = peers_;
    peers_.set(std::move(view));
    for (const pb::PeerView::Peer& peer : peers_.view().peers()) {
        const pb::PeerView::Peer& earlier = before.peer(peer.id());
        const bool has_same_path = peer.route() == earlier.route() && peer.via() == earlier.via();
        // The transport has already failed the requests on a connection that broke.
        const bool has_disconnected = peer.route() == pb::PeerView::DOWN && earlier.via().empty();
        if (has_same_path || has_disconnected || peer.route() == pb::PeerView::DIRECT) continue;
        fail_requests(
            [&peer](const OpenRequest& open) { return open.to_node == peer.id() && !open.awaits_silent_peer; },
            str_cat(peer.id(), " is not responding"));
    }
}

void Dispatcher::node_unreachable(std::string_view node, std::string_view why) {
    const auto uses_link = [this, node](const OpenRequest& open) {
        const std::string& via = peers_.peer(open.to_node).via();
        return (via.empty() ? open.to_node : via) == node;
    };
    fail_requests(uses_link, why);
}

// Returns false if the message has been refused. Only requests are: nobody waits for the others. A status request is
// how an operator checks on a silent node, so it is sent too.
bool Dispatcher::take_detour(Message& message) {
    const pb::PeerView::Peer& peer = peers_.peer(message->to_node());
    if (peer.route() == pb::PeerView::RELAYED && may_be_relayed(message->body_case())) {
        message->mutable_relay()->set_to(peer.id());
        message->set_to_node(peer.via());
        return true;
    }
    if (peer.route() != pb::PeerView::SILENT || message->request_id() == 0 || message->has_cluster_status_request())
        return true;
    Message failure = request_failed(pb::STATUS_UNAVAILABLE, str_cat(peer.id(), " is not responding"));
    failure->mutable_request_failed()->set_not_sent(true);
    reply(reply_to(message), {pb::PORT_TRANSPORT, 0}, std::move(failure));
    return false;
}

// Returns true if the message is for this node. A message takes at most one detour, and only between peers.
bool Dispatcher::accept_relayed(Message& message) {
    pb::Relay& relay = *message->mutable_relay();
    const auto is_peer = [this](const std::string& node) { return !peers_.peer(node).id().empty(); };
    if (!may_be_relayed(message->body_case()) || !is_peer(message->from_node()) ||
        !is_peer(relay.to().empty() ? relay.from() : relay.to())) {
        count_drop("relay_refused", message);
        return false;
    }
    if (relay.to().empty()) {
        message->set_from_node(relay.from());
        message->set_request_id(relay.request_id());
        message->clear_relay();
        return true;
    }
    message->set_to_node(relay.to());
    relay.clear_to();
    relay.set_from(message->from_node());
    relay.set_request_id(message->request_id());
    message->clear_request_id();
    find_port({pb::PORT_TRANSPORT, 0})->handle(std::move(message));
    return false;
}

}  // namespace sandstore
