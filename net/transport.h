// The port to other nodes and to clients (PORT_TRANSPORT), used by nodes and by the client library.
//
// Messages in
//   StartTransport    our names: from now on peers are dialled, and their hellos accepted
//   ClusterView       the members and their addresses; one that is missing there stays known, a list in discovery
//                     being wrong must not take a working connection away
//   ConfigurationChanged  addresses of members that discovery does not tell. A node that was in the configuration and
//                     is not any more is left alone a while after, when discovery does not list it either: it was told
//                     A removed data directory whose node id another node has taken gets no peer connection
//   StorageChanged    this node's data directory has another storage ID from now on
//   Drain             as drain(); answered with StatusReply
//   any envelope with to_node: a node id; "~N", the client connection N of this node; "@host:port", a server, dialled
//                     when needed and left when idle. Our own node id leads back to this node.
// Messages out
//   PeerUp, PeerDown  for the control link to a peer, to the PeerMonitor and the StatusService
//   DuplicateNode     to Bootstrap
//   RequestFailed     for a request that cannot be sent (UNAVAILABLE, or RESOURCE_EXHAUSTED for a full queue);
//                     PortHost::node_unreachable when a connection breaks under requests that are under way
//   what comes in over connections, with from_node set to who is really there: a node id, "~N" or "@host:port"
//
// To each peer there are three connections of ours: control for Raft, bulk for chunks and other large messages, and one
// for small requests (message_policy.h); replies take the same ways. Releases before 0.5 have only the first two. In a
// large cluster the last two are dialed only once they are needed, and two nodes may share one control connection
// (transport_two_way.cc). It relies on PortHost::deliver() and its like to queue, never to run an actor from inside.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "net/certificate_watch.h"
#include "net/handshake.h"
#include "net/inbound.h"
#include "net/link.h"
#include "net/listener.h"
#include "net/resolver.h"
#include "net/self_probe.h"
#include "net/transport_options.h"
#include "runtime/actor.h"

namespace sandstore {

class DialPacer;

// Sees what clients send and receive, for the request log. A connection's number is Inbound::number().
class ClientObserver {
 public:
    virtual ~ClientObserver() = default;
    virtual void on_refused(const Inbound& client, const pb::Status& why) = 0;   // Its handshake.
    virtual void on_request(const Inbound& client, const Message& request) = 0;  // Before authorization.
    virtual void on_reply(uint64_t connection, const Message& reply) = 0;        // Also if the client has left.
    virtual void on_closed(uint64_t connection) = 0;
};

class Transport : public Port, private LinkOwner, private InboundOwner {
 public:
    Transport(event_base* base, PortHost& host, TransportOptions options = {});
    ~Transport() override;
    Transport(const Transport&) = delete;
    Transport& operator=(const Transport&) = delete;

    // Empty when it worked, else a sentence that names the address. Accepts clients at once, peers after
    // StartTransport.
    [[nodiscard]] std::string listen(std::string_view address);
    uint16_t port() const { return listener_.port(); }
    void close_listener() { listener_.close(); }
    // Accepts nobody any more, and calls `done` from the loop when everything queued is written, or after the timeout.
    void drain(uint64_t timeout_us, std::function<void()> done);

    void handle(Message message) override;
    void set_observer(ClientObserver* observer) { observer_ = observer; }  // Not owned. Null: none.

    const std::map<std::string, std::string>& members() const { return members_; }  // Their addresses by id.
    const std::string& founding() const { return names_.founding; }  // The cluster incarnation. Empty: not known yet.
    size_t inbound_connections() const { return inbound_.size(); }
    uint64_t last_inbound() const { return last_inbound_; }  // Accepted connections are numbered from 1.
    // Closes one connection, with a number up to `last`, that a certificate or the cluster key has opened, so that its
    // caller has to authenticate again. Two-way links are closed last. Returns false if none is left.
    bool close_privileged_inbound(uint64_t last);

 private:
    struct Peer {
        std::string address;
        std::unique_ptr<Link> control;
        std::unique_ptr<Link> bulk;
        std::unique_ptr<Link> requests;  // Null unless the peer supports it. `bulk` is the fallback.
        uint64_t inbound_bulk = 0;       // Number of the connection that the peer's own bulk comes over; 0: none.
        uint64_t inbound_requests = 0;   // Likewise.
        uint64_t light_since_us = 0;     // The start of the current second,
        uint32_t light_messages = 0;     // and the small messages in it that `control` has carried for the other links.
    };

    // Messages to the port itself.
    void on_start_transport(const pb::StartTransport& start);
    void on_cluster_view(const pb::ClusterView& view);
    void on_configuration_changed(const pb::ConfigurationChanged& change);
    void on_drain(const Message& request);

    // Outgoing.
    void route(Message message);
    void send_to_client(Message message);
    void send_to_server(Message message);
    void send_to_peer(Message message);
    void undeliverable(const Message& message, std::string_view reason, pb::StatusCode code, const std::string& why,
                       pb::Status::Reason cause = pb::Status::NO_REASON);
    void forget_idle_servers();
    std::unique_ptr<Link> make_server_link(const std::string& node);
    void begin_race(const std::string& node);
    void dial_rival();
    void end_race(const Link& winner);

    // Peers.
    bool is_large_cluster() const;
    bool awaits_first_use(const Peer& peer) const;
    bool count_light_use(Peer& peer);
    void dial_first(const std::string& id, Link& control);
    void add_peer(const std::string& id, const std::string& address);
    std::unique_ptr<Link> make_link(LinkConfig config);
    std::unique_ptr<Link> make_peer_link(const std::string& id, pb::Hello::Kind kind, bool for_requests = false);
    void learn_address(const std::string& id, const std::string& address);
    void retire_later(const std::string& id);
    void retire_due();
    void oust(std::set<uint64_t> storages);
    void start_self_probe();
    std::span<const pb::ActorKind> peer_listeners() const;
    void tell_actors_up(const std::string& node);
    void tell_actors_down(const std::string& node, const std::string& why);
    void on_link_up(Link& link) override;
    void on_link_down(Link& link, const std::string& why) override;
    void on_link_message(Link& link, Message message) override;
    void on_link_undeliverable(Link& link, Message message, std::string_view reason, pb::StatusCode code,
                               const std::string& why) override;
    void on_link_flushed(Link& link) override;

    // One control connection for both directions (transport_two_way.cc).
    bool uses_two_way_links() const;
    std::string address_to_offer() const override;
    bool may_share_soon(const std::string& id) const;  // The peer's offer is in the handshake, or ours is not ready.
    bool may_adopt(const Inbound& inbound) const;
    void adopt(Inbound& inbound, pb::HelloReply reply);  // Destroys `inbound`.
    void test_addresses_of_adopted_peers();
    void on_link_dial_failed(Link& link, const std::string& why) override;
    bool close_two_way_link(const std::string& why);  // False: there is none.

    // Incoming (transport_inbound.cc).
    void on_accept(int socket, std::string remote);
    pb::Status admit(const pb::Hello& hello);
    bool evict_stranger();
    bool evict_idle_client();
    void count_inbound();
    void forget_inbound(std::map<uint64_t, std::unique_ptr<Inbound>>::iterator inbound);
    void on_inbound_hello(Inbound& inbound) override;
    pb::Status check_certificate(const Inbound& inbound);
    void check_cluster_key(const Inbound& inbound, pb::HelloReply* reply) const;
    void conclude_hello(Inbound& inbound, pb::HelloReply reply);
    void note_peer_hello(const Inbound& inbound, const pb::Hello& hello);
    void note_refusal(const Inbound& inbound, const pb::Hello& hello, const pb::Status& status);
    void on_inbound_message(Inbound& inbound, Message message) override;
    void refuse_message(Inbound& inbound, const Message& message, const std::string& why);
    void refuse_peer_message(Link& link, const Message& message, const std::string& why);
    void answer_refused(const std::string& node, const Message& message, const std::string& why);
    void on_inbound_flushed(Inbound& inbound) override;
    void on_inbound_closed(Inbound& inbound, const std::string& why) override;
    void deliver_from(const std::string& node, Message message);

    bool flushed() const;
    void check_drained();

    NetContext net_;
    TransportOptions options_;
    ClientObserver* observer_ = nullptr;
    std::unique_ptr<MemoryBudget> memory_;
    std::unique_ptr<CertificateWatch> certificates_;
    LocalNames names_;
    Resolver resolver_;
    Listener listener_;
    std::map<std::string, std::string> members_;  // Id to address, ourselves included.
    std::set<std::string> listed_;                // In the last view that had any.
    std::set<std::string> configured_;            // In Raft's configuration,
    std::set<std::string> once_configured_;       // and in an earlier one that we have seen.
    std::map<std::string, uint64_t> retiring_;    // When the connections to it end.
    bool is_voter_ = false;                       // Of the root group, in the latest configuration.
    LoopTimer retire_timer_;
    std::map<std::string, Peer> peers_;
    std::unique_ptr<DialPacer> dial_pacer_;                 // Only in a large cluster.
    std::map<std::string, std::unique_ptr<Link>> servers_;  // By "@host:port".
    std::string first_server_;  // Until any connection is up; see TransportOptions::equal_servers.
    LoopTimer race_timer_;
    std::map<uint64_t, std::unique_ptr<Inbound>> inbound_;
    uint64_t last_inbound_ = 0;
    size_t clients_ = 0;  // Without operators.
    size_t operators_ = 0;
    std::map<std::string, std::string> refusals_;  // By node or address, why: logged when it changes.
    std::unique_ptr<SelfProbe> self_probe_;
    std::function<void()> drained_;
    LoopTimer drain_timer_;
    Gauge& inbound_gauge_;
    Gauge* plain_gauge_ = nullptr;  // Only with TLS.
};

}  // namespace sandstore
