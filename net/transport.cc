#include "net/transport.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "net/dial_pacer.h"
#include "net/message_policy.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kDrainTimeoutUs = 1'000'000;  // For the Drain message.
constexpr uint64_t kHeadStartUs = 4'000, kSecureHeadStartUs = 30'000, kNextRivalUs = 200'000;
constexpr size_t kEagerPeersMax = 8;
constexpr uint32_t kLightMessagesPerSecond = 16;
constexpr LocalAddress kSelf{pb::PORT_TRANSPORT, 0};

// What has meaning on one side of the wire only is not sent.
void strip_for_wire(pb::Envelope* envelope) {
    envelope->clear_from_node();
    envelope->clear_to_node();
    envelope->clear_incarnation();
}

// The one who asked must hear something: an answer that does not fit into a frame becomes a failure.
Message too_large_reply(const pb::Envelope& reply) {
    Message failure = request_failed(pb::STATUS_INTERNAL, "the response exceeds the maximum frame size");
    failure->set_to_actor(reply.to_actor());
    failure->set_to_instance(reply.to_instance());
    failure->set_from_actor(reply.from_actor());
    failure->set_from_instance(reply.from_instance());
    failure->set_reply_to(reply.reply_to());
    return failure;
}

}  // namespace

Transport::Transport(event_base* base, PortHost& host, TransportOptions options)
    : net_(base, host, options.wire),
      options_(std::move(options)),
      resolver_(base, options_.name_servers),
      listener_(
          net_, [this](int socket, std::string remote) { on_accept(socket, std::move(remote)); },
          options_.accepted_below),
      retire_timer_(base, [this] { retire_due(); }),
      race_timer_(base, [this] { dial_rival(); }),
      drain_timer_(base,
                   [this] {
                       if (const auto done = std::exchange(drained_, nullptr)) done();
                   }),
      inbound_gauge_(host.metrics().gauge("sandstore_net_inbound_connections", "Open inbound connections.")) {
    names_.software_version = options_.software_version;
    if (options_.security != nullptr) {
        net_.security = options_.security.get();
        certificates_ = std::make_unique<CertificateWatch>(net_, options_.security, options_.has_peer_monitor);
        plain_gauge_ = &host.metrics().gauge("sandstore_net_plain_connections",
                                             "Open inbound connections without TLS, when TLS is optional.");
    }
    if (options_.memory_budget_bytes == 0) return;
    memory_ = std::make_unique<MemoryBudget>(base, host.metrics(), options_.memory_budget_bytes);
    net_.memory = memory_.get();
}

Transport::~Transport() = default;

std::string Transport::listen(std::string_view address) {
    return listener_.listen(address);
}

// --- Messages to the port itself

void Transport::handle(Message message) {
    if (!message->to_node().empty()) return route(std::move(message));
    switch (message->body_case()) {
        case pb::Envelope::kStartTransport:
            return on_start_transport(message->start_transport());
        case pb::Envelope::kClusterView:
            return on_cluster_view(message->cluster_view());
        case pb::Envelope::kConfigurationChanged:
            return on_configuration_changed(message->configuration_changed());
        case pb::Envelope::kStorageChanged:
            names_.storage = message->storage_changed().storage();
            return;
        case pb::Envelope::kDrain:
            return on_drain(message);
        default:
            break;
    }
    const std::string why = str_cat("the transport does not handle ", body_name(message.envelope()));
    net_.log(LogLevel::kWarning, "unexpected message", {{"message", body_name(message.envelope())}});
    undeliverable(message, "unexpected", pb::STATUS_INVALID_ARGUMENT, why);
}

void Transport::on_start_transport(const pb::StartTransport& start) {
    names_.cluster_id = start.cluster_id();
    names_.node_id = start.node_id();
    names_.instance_id = start.instance_id();
    names_.founding = start.founding();
    names_.storage = start.storage();
    for (const auto& [id, address] : members_) add_peer(id, address);
    for (const auto& [number, inbound] : inbound_) {
        if (inbound->hello().offers_two_way()) inbound->end_postponement();
    }
    start_self_probe();
}

void Transport::on_cluster_view(const pb::ClusterView& view) {
    if (!view.members().empty()) listed_.clear();
    for (const pb::Member& member : view.members()) {
        listed_.insert(member.id());
        retiring_.erase(member.id());
        learn_address(member.id(), member.address());
    }
    for (const std::string& id : once_configured_) {
        if (!configured_.contains(id)) retire_later(id);
    }
    if (names_.started()) start_self_probe();
}

void Transport::learn_address(const std::string& id, const std::string& address) {
    std::string problem;
    if (!is_valid_node_id(id)) {
        problem = "a node id may contain only letters, digits, '.', '_' and '-'";
    } else if (!parse_address(address, &problem)) {
        // parse_address has said why.
    } else if (!members_.contains(id) && members_.size() >= options_.peers_max) {
        problem = "there are too many members";
    }
    if (!problem.empty()) {
        return net_.log(LogLevel::kWarning, "member skipped", {{"member", id}, {"error", problem}});
    }
    members_[id] = address;
    if (names_.started()) add_peer(id, address);
}

// Discovery's address of a node goes before the one that it was added with.
void Transport::on_configuration_changed(const pb::ConfigurationChanged& change) {
    const pb::RaftConfiguration& configuration = change.configuration();
    // A node that joins after a forced recovery finds the earlier incarnations first, at the start of the log.
    if (names_.founding.empty() || std::ranges::count(configuration.recovered(), names_.founding) > 0)
        names_.founding = configuration.founding();
    oust(ousted_directories(configuration));
    for (const pb::RaftMember& member : configuration.addresses()) {
        if (!listed_.contains(member.id())) learn_address(member.id(), member.address());
    }
    once_configured_.insert(configured_.begin(), configured_.end());
    configured_ = members_of(configuration);
    std::erase_if(retiring_, [&](const auto& entry) { return configured_.contains(entry.first); });
    for (const std::string& id : configured_) {
        const auto known = members_.find(id);
        if (known != members_.end() && names_.started()) add_peer(id, known->second);
    }
    is_voter_ = std::ranges::count(configuration.voters(), names_.node_id) > 0;
    if (is_voter_) test_addresses_of_adopted_peers();
    if (!change.committed()) return;
    for (const std::string& id : once_configured_) {
        if (!configured_.contains(id)) retire_later(id);
    }
}

// --- Nodes that were removed

// A removed node may still be connected when another one takes its name.
void Transport::oust(std::set<uint64_t> storages) {
    if (storages == names_.ousted_storages) return;
    names_.ousted_storages = std::move(storages);
    for (auto entry = inbound_.begin(); entry != inbound_.end();) {
        Inbound& inbound = *(entry++)->second;
        if (names_.ousted_storages.contains(inbound.hello().storage()))
            on_inbound_closed(inbound, "the node was removed from the cluster");
    }
    for (auto& [id, peer] : peers_) {
        for (Link* link : {peer.control.get(), peer.bulk.get(), peer.requests.get()}) {
            if (link != nullptr) link->leave_ousted_peer();
        }
    }
}

void Transport::retire_later(const std::string& id) {
    if (listed_.contains(id) || !peers_.contains(id)) return;
    const bool first = retiring_.empty();
    retiring_.try_emplace(id, net_.host.now_us() + options_.retire_after_us);
    if (first) retire_timer_.start_us(options_.retire_after_us);
}

void Transport::retire_due() {
    const uint64_t now_us = net_.host.now_us();
    uint64_t next_us = 0;
    for (auto entry = retiring_.begin(); entry != retiring_.end();) {
        const auto& [id, due_us] = *entry;
        if (due_us > now_us) {
            next_us = next_us == 0 ? due_us : std::min(next_us, due_us);
            ++entry;
            continue;
        }
        net_.log(LogLevel::kInfo, "closing connections to a removed node", {{"node", id}});
        std::erase_if(inbound_,
                      [&](const auto& inbound) { return inbound.second->is_peer() && inbound.second->node() == id; });
        count_inbound();
        const auto peer = peers_.find(id);
        if (peer != peers_.end()) {
            const bool was_up = peer->second.control->up();
            peers_.erase(peer);
            if (was_up) tell_actors_down(id, "the node was removed from the cluster");
            net_.host.node_unreachable(id, "the node was removed from the cluster");
        }
        entry = retiring_.erase(entry);
    }
    if (next_us != 0) retire_timer_.start_us(next_us - now_us);
    check_drained();
}

void Transport::on_drain(const Message& request) {
    drain(kDrainTimeoutUs,
          [this, to = reply_to(request)] { net_.host.reply(to, kSelf, message_of(pb::StatusReply())); });
}

void Transport::drain(uint64_t timeout_us, std::function<void()> done) {
    close_listener();
    drained_ = std::move(done);
    drain_timer_.start_us(timeout_us);
    check_drained();
}

bool Transport::flushed() const {
    for (const auto& [id, peer] : peers_) {
        if (!peer.control->flushed() || !peer.bulk->flushed()) return false;
        if (peer.requests && !peer.requests->flushed()) return false;
    }
    for (const auto& [name, server] : servers_) {
        if (!server->flushed()) return false;
    }
    for (const auto& [number, inbound] : inbound_) {
        if (!inbound->flushed()) return false;
    }
    return true;
}

void Transport::check_drained() {
    if (drained_ && flushed()) drain_timer_.start_us(0);
}

// --- Outgoing messages

void Transport::route(Message message) {
    const std::string& node = message->to_node();
    if (node.starts_with('~')) return send_to_client(std::move(message));
    if (node.starts_with('@')) return send_to_server(std::move(message));
    if (names_.started() && node == names_.node_id) return deliver_from(names_.node_id, std::move(message));
    send_to_peer(std::move(message));
}

void Transport::send_to_client(Message message) {
    std::string node = std::move(*message->mutable_to_node());
    uint64_t number = 0;
    std::from_chars(node.data() + 1, node.data() + node.size(), number);
    if (options_.gate && !options_.gate->pass_reply(number, message)) return;
    if (observer_ != nullptr) observer_->on_reply(number, message);
    const auto found = inbound_.find(number);
    if (found == inbound_.end() || !found->second->is_client()) {
        return undeliverable(message, "client_gone", pb::STATUS_UNAVAILABLE, "the client disconnected");
    }
    strip_for_wire(&message.envelope());
    switch (found->second->send(message)) {
        case Connection::SendResult::kQueued:
            return;
        case Connection::SendResult::kQueueFull:
            return undeliverable(message, "queue_full", pb::STATUS_RESOURCE_EXHAUSTED,
                                 "the client is not reading its responses");
        case Connection::SendResult::kTooLarge:
            undeliverable(message, "too_large", pb::STATUS_INVALID_ARGUMENT,
                          "the message exceeds the maximum frame size");
            if (message->reply_to() != 0) {
                Message failure = too_large_reply(message.envelope());
                failure->set_to_node(std::move(node));
                send_to_client(std::move(failure));
            }
            return;
        case Connection::SendResult::kClosed:
            return undeliverable(message, "client_gone", pb::STATUS_UNAVAILABLE, "the client disconnected");
    }
}

void Transport::send_to_server(Message message) {
    const std::string node = message->to_node();
    auto found = servers_.find(node);
    if (found == servers_.end()) {
        std::string problem;
        if (!parse_address(std::string_view(node).substr(1), &problem)) {
            return undeliverable(message, "bad_address", pb::STATUS_INVALID_ARGUMENT, problem);
        }
        forget_idle_servers();
        if (servers_.size() >= options_.servers_max) {
            return undeliverable(message, "too_many_servers", pb::STATUS_RESOURCE_EXHAUSTED,
                                 "connected to too many servers");
        }
        if (servers_.empty() && options_.equal_servers.size() > 1) begin_race(node);
        found = servers_.emplace(node, make_server_link(node)).first;
    }
    strip_for_wire(&message.envelope());
    found->second->send(std::move(message));
}

std::unique_ptr<Link> Transport::make_server_link(const std::string& node) {
    LinkConfig config;
    config.node = node;
    config.kind = options_.client_kind;
    config.keep_up = false;
    config.queue_bytes_max = options_.bulk_queue_bytes_max;
    config.idle_timeout_us = options_.server_idle_us;
    auto link = make_link(std::move(config));
    link->set_address(node.substr(1));
    return link;
}

// --- A client's first connection. A frozen server accepts it, and never completes the handshake.

void Transport::begin_race(const std::string& node) {
    const bool needs_proofs = options_.security != nullptr || options_.credentials != nullptr;
    first_server_ = node;
    // An operator's first server is also the point of view that they have asked for.
    if (options_.client_kind == pb::Hello::OPERATOR) return race_timer_.start_us(kNextRivalUs);
    race_timer_.start_us(needs_proofs ? kSecureHeadStartUs : kHeadStartUs);
}

void Transport::dial_rival() {
    const std::vector<std::string>& all = options_.equal_servers;
    const auto first = servers_.find(first_server_);
    if (first == servers_.end() || first->second->idle()) return first_server_.clear();
    const size_t start = std::ranges::find(all, first_server_.substr(1)) - all.begin();
    for (size_t step = 1; step < all.size() && servers_.size() < options_.servers_max; ++step) {
        const std::string node = "@" + all[(start + step) % all.size()];
        std::string problem;
        if (servers_.contains(node) || !parse_address(node.substr(1), &problem)) continue;
        servers_.emplace(node, make_server_link(node)).first->second->connect();
        return race_timer_.start_us(kNextRivalUs);
    }
}

void Transport::end_race(const Link& winner) {
    race_timer_.stop();
    const auto first = servers_.find(std::exchange(first_server_, {}));
    if (first == servers_.end()) return;
    std::vector<Message> waiting = first->second->take_pending(pb::ACTOR_FILES);
    std::ranges::move(first->second->take_pending(pb::ACTOR_STATUS), std::back_inserter(waiting));
    for (const Message& request : waiting) {
        Message redirect = request_failed(pb::STATUS_NOT_LEADER, "another server responded first");
        redirect->mutable_request_failed()->set_not_sent(true);
        redirect->mutable_request_failed()->mutable_status()->set_leader_address(winner.node().substr(1));
        net_.host.reply(reply_to(request), kSelf, std::move(redirect));
    }
}

// Called from handle() only, never from inside a link.
void Transport::forget_idle_servers() {
    if (servers_.size() < options_.servers_max) return;
    std::erase_if(servers_, [](const auto& entry) { return entry.second->idle(); });
}

void Transport::send_to_peer(Message message) {
    const auto found = peers_.find(message->to_node());
    if (found == peers_.end()) {
        const std::string why = names_.started() ? str_cat("node ", message->to_node(), " is not a known member")
                                                 : "the node is still starting";
        return undeliverable(message, "unknown_node", pb::STATUS_UNAVAILABLE, why);
    }
    Peer& peer = found->second;
    strip_for_wire(&message.envelope());
    if (is_control_message(message.envelope())) return peer.control->send(std::move(message));
    // These go to every node, so they alone must not open a connection.
    const bool is_routine =
        message->has_chunk_stats() || message->has_cluster_status_request() || message->has_cluster_status();
    if (is_routine && peer.control->idle()) {
        return undeliverable(message, "not_connected", pb::STATUS_UNAVAILABLE,
                             str_cat("not connected to ", peer.control->node()));
    }
    if (awaits_first_use(peer) && !is_bulk_message(message.envelope(), message.payload.size()) &&
        (is_routine || (peer.control->up() && count_light_use(peer))))
        return peer.control->send(std::move(message));
    if (!peer.requests || !peer.requests->up()) return peer.bulk->send(std::move(message));
    // This probe ends a detour. It vouches for both connections, which TCP recovers at different times.
    if (message->has_peer_probe() && peer.requests->is_retransmitting()) return;
    Link& link = is_bulk_message(message.envelope(), message.payload.size()) ? *peer.bulk : *peer.requests;
    link.send(std::move(message));
}

void Transport::undeliverable(const Message& message, std::string_view reason, pb::StatusCode code,
                              const std::string& why, pb::Status::Reason cause) {
    net_.count_undeliverable(reason);
    if (net_.host.logger().enabled(LogLevel::kDebug)) {
        net_.log(LogLevel::kDebug, "message not sent", {{"message", body_name(message.envelope())}, {"error", why}});
    }
    if (message->request_id() == 0) return;
    Message failure = request_failed(code, why);
    failure->mutable_request_failed()->mutable_status()->set_reason(cause);
    failure->mutable_request_failed()->set_not_sent(true);
    net_.host.reply(reply_to(message), kSelf, std::move(failure));
}

// --- Peers

void Transport::add_peer(const std::string& id, const std::string& address) {
    if (id == names_.node_id) return;
    Peer& peer = peers_[id];
    if (peer.address == address) return;
    peer.address = address;
    if (!peer.control) {
        peer.control = make_peer_link(id, pb::Hello::PEER_CONTROL);
        peer.bulk = make_peer_link(id, pb::Hello::PEER_BULK);
        net_.count_raft_send_failure(id, 0);  // So that the first failure is a rise.
    }
    peer.control->set_address(address);
    peer.bulk->set_address(address);
    if (peer.requests) peer.requests->set_address(address);
    if (peer.control->idle()) dial_first(id, *peer.control);
}

void Transport::dial_first(const std::string& id, Link& control) {
    if (!is_large_cluster()) return control.connect();
    const auto control_of = [this](const std::string& peer) {
        const auto found = peers_.find(peer);
        return found == peers_.end() ? nullptr : found->second.control.get();
    };
    const auto must_wait = [this](const std::string& peer) { return may_share_soon(peer); };
    if (!dial_pacer_) dial_pacer_ = std::make_unique<DialPacer>(net_, names_.node_id, control_of, must_wait);
    dial_pacer_->add(id);
}

std::unique_ptr<Link> Transport::make_link(LinkConfig config) {
    LinkOwner& owner = *this;  // A private base: converted here, where it is known.
    return std::make_unique<Link>(net_, resolver_, options_, names_, std::move(config), owner);
}

std::unique_ptr<Link> Transport::make_peer_link(const std::string& id, pb::Hello::Kind kind, bool for_requests) {
    const bool control = kind == pb::Hello::PEER_CONTROL;
    LinkConfig config;
    config.node = id;
    config.kind = kind;
    config.for_requests = for_requests;
    config.keep_up = true;
    config.starts_idle = true;              // See dial_first(). The control link finds out whether the peer is there.
    config.wait_for_connection = !control;  // Raft sends again by itself, and rather something newer.
    config.expected_node_id = id;
    config.retry_max_us = control ? options_.control_retry_max_us : options_.bulk_retry_max_us;
    config.queue_bytes_max = control || for_requests ? options_.control_queue_bytes_max : options_.bulk_queue_bytes_max;
    return make_link(std::move(config));
}

void Transport::start_self_probe() {
    const auto found = members_.find(names_.node_id);
    if (self_probe_ || found == members_.end()) return;
    self_probe_ = std::make_unique<SelfProbe>(
        net_, resolver_, options_, names_, found->second,
        [this, address = found->second](const std::string& instance_id) {
            pb::DuplicateNode duplicate;
            duplicate.set_address(address);
            duplicate.set_instance_id(instance_id);
            net_.log(LogLevel::kError, "another process is running with this node's id at this node's address",
                     {{"address", address}, {"instance", instance_id}});
            Message message = message_of(std::move(duplicate));
            message->set_from_actor(kSelf.actor);
            message->set_to_actor(pb::ACTOR_BOOTSTRAP);
            net_.host.deliver(std::move(message));
        });
}

constexpr pb::ActorKind kPeerListeners[] = {pb::ACTOR_RAFT,     pb::ACTOR_FILES, pb::ACTOR_STATUS, pb::ACTOR_CHUNKS,
                                            pb::ACTOR_REPAIRER, pb::ACTOR_MOVER, pb::ACTOR_CODER,  pb::ACTOR_BALANCER};

constexpr pb::ActorKind kMonitoredPeerListeners[] = {pb::ACTOR_PEERS, pb::ACTOR_STATUS};

std::span<const pb::ActorKind> Transport::peer_listeners() const {
    if (options_.has_peer_monitor) return kMonitoredPeerListeners;
    return kPeerListeners;
}

void Transport::tell_actors_up(const std::string& node) {
    for (pb::ActorKind actor : peer_listeners()) {
        pb::PeerUp up;
        up.set_node_id(node);
        up.set_takes_probes(peers_.at(node).control->takes_probes());
        Message message = message_of(std::move(up));
        message->set_from_actor(kSelf.actor);
        message->set_to_actor(actor);
        net_.host.deliver(std::move(message));
    }
}

void Transport::tell_actors_down(const std::string& node, const std::string& why) {
    for (pb::ActorKind actor : peer_listeners()) {
        pb::PeerDown down;
        down.set_node_id(node);
        down.set_reason(why);
        Message message = message_of(std::move(down));
        message->set_from_actor(kSelf.actor);
        message->set_to_actor(actor);
        net_.host.deliver(std::move(message));
    }
}

bool Transport::is_large_cluster() const {
    return members_.size() > kEagerPeersMax + 1;
}

// A large cluster would spend most of its start on TLS handshakes. There, the links other than the control link are
// dialed for the first large message, or for more small ones than an idle node sends. They are kept up from then on.
bool Transport::awaits_first_use(const Peer& peer) const {
    return peers_.size() > kEagerPeersMax && peer.bulk->idle();
}

// Returns false if the peer gets too many small messages for the control link.
bool Transport::count_light_use(Peer& peer) {
    if (const uint64_t now_us = net_.host.now_us(); now_us >= peer.light_since_us + 1'000'000) {
        peer.light_since_us = now_us;
        peer.light_messages = 0;
    }
    return ++peer.light_messages <= kLightMessagesPerSecond;
}

void Transport::on_link_up(Link& link) {
    if (!first_server_.empty()) end_race(link);
    if (link.kind() != pb::Hello::PEER_CONTROL && link.kind() != pb::Hello::PEER_BULK) return;
    if (link.kind() == pb::Hello::PEER_CONTROL) tell_actors_up(link.node());
    if (dial_pacer_) dial_pacer_->wake();
    Peer& peer = peers_.at(link.node());
    if (&link == peer.requests.get() || !peer.control->up() || awaits_first_use(peer)) return;
    peer.bulk->retry_now();
    if (!peer.control->takes_request_link()) return peer.requests.reset();
    if (!peer.requests) peer.requests = make_peer_link(link.node(), pb::Hello::PEER_BULK, true);
    peer.requests->set_address(peer.address);
    peer.requests->retry_now();
}

void Transport::on_link_down(Link& link, const std::string& why) {
    if (link.kind() == pb::Hello::PEER_CONTROL) tell_actors_down(link.node(), why);
    net_.host.node_unreachable(link.node(), why);
    check_drained();
}

void Transport::on_link_message(Link& link, Message message) {
    if (link.is_two_way()) {
        const std::string refusal = refuse_from_peer(message.envelope());
        if (refusal.empty()) return deliver_from(link.node(), std::move(message));
        return refuse_peer_message(link, message, refusal);
    }
    // Other peers answer over connections of their own; only servers answer here.
    const bool from_server = link.kind() == options_.client_kind;
    const std::string refusal =
        from_server ? refuse_from_server(message.envelope()) : "no messages are expected on this connection";
    if (!refusal.empty()) {
        net_.count_refused("message_from_server");
        return net_.log(LogLevel::kWarning, "message refused", {{"from", link.node()}, {"error", refusal}});
    }
    deliver_from(link.node(), std::move(message));
}

void Transport::on_link_undeliverable(Link& link, Message message, std::string_view reason, pb::StatusCode code,
                                      const std::string& why) {
    const bool is_peer = link.kind() != options_.client_kind;
    // A member concludes from this reason that its own keys are outdated. A client only chooses which error to show.
    const bool is_refused = link.is_refused() || (!is_peer && link.has_failed_handshake());
    undeliverable(message, reason, code, why, is_refused ? pb::Status::HANDSHAKE_REFUSED : pb::Status::NO_REASON);
    if (is_peer && message->to_actor() == pb::ACTOR_RAFT) net_.count_raft_send_failure(link.node());
    if (reason == "too_large" && message->reply_to() != 0) link.send(too_large_reply(message.envelope()));
}

void Transport::on_link_flushed(Link&) {
    check_drained();
}

void Transport::deliver_from(const std::string& node, Message message) {
    pb::Envelope& envelope = message.envelope();
    envelope.set_from_node(node);
    envelope.clear_to_node();
    envelope.clear_incarnation();
    net_.host.deliver(std::move(message));
}

}  // namespace sandstore
