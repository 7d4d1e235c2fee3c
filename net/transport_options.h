// Every bound and interval of the transport, with the values that nodes run with.
#pragma once

#include <climits>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "messages/net.pb.h"
#include "net/channel.h"
#include "net/gate.h"
#include "net/wire.h"

namespace sandstore {

struct TransportOptions {
    std::string software_version;
    WireMaker wire = make_wire;
    std::shared_ptr<Security> security = program_security();                 // Null: no TLS.
    std::shared_ptr<const Credentials> credentials = program_credentials();  // Null: none.
    std::shared_ptr<Gate> gate;             // Of a node, which has credentials then. Null: everybody is believed.
    std::vector<std::string> name_servers;  // Empty: as the system is configured.

    // Called after every outgoing connection attempt. `refused`: the server denied access, or TLS failed. If it
    // returns true, the waiting requests fail with EACCES instead of UNAVAILABLE, which callers would retry.
    std::function<bool(const std::string& address, bool refused)> give_up_after_dial = nullptr;

    // A node's PeerMonitor gets the news about connections, and decides what the other actors hear.
    bool has_peer_monitor = false;
    bool takes_request_link = false;  // Peers are invited to open a third connection, for small messages.
    // Of a client that any of these servers can send to the leader. If its first connection is slow to come up, the
    // next server is dialed too (RFC 8305), and the waiting requests are redirected to whichever responds first.
    std::vector<std::string> equal_servers = {};
    // Of a node. While this returns true, the node answers the hello of a CLIENT late, so that another of the client's
    // servers responds first. The delay must exceed the head start that clients give their first server.
    std::function<bool()> prefers_other_servers = nullptr;
    uint64_t postpone_hello_us = 80'000;

    // What a program calls itself where it is nobody's peer: CLIENT or OPERATOR.
    pb::Hello::Kind client_kind = pb::Hello::CLIENT;
    // Of what clients make this node hold (memory_budget.h). 0: not limited.
    size_t memory_budget_bytes = 0;

    // Incoming connections. Clients may take fewer, so that operators always find room, and these fewer still, so that
    // peers do. When there is none left, the client that has been idle for longest makes room.
    size_t inbound_max = 1024;
    size_t operators_max = 960;  // Clients and operators together.
    size_t clients_max = 896;
    uint64_t idle_before_eviction_us = 100'000;
    int accepted_below = INT_MAX;  // See Listener.
    uint64_t hello_timeout_us = 5'000'000;

    uint64_t connect_timeout_us = 3'000'000;
    // For a program that a person waits for: a port that does not answer is told soon.
    static TransportOptions of_client(pb::Hello::Kind kind) {
        TransportOptions options;
        options.client_kind = kind;
        options.hello_timeout_us = options.connect_timeout_us = 1'800'000;
        return options;
    }
    // How long a peer may be absent before the log warns: nodes start one after another, and a restart takes a moment.
    uint64_t peer_start_grace_us = 30'000'000;
    uint64_t peer_restart_grace_us = 10'000'000;
    uint64_t retry_min_us = 50'000;
    uint64_t bulk_retry_max_us = 2'000'000;
    uint64_t control_retry_max_us = 500'000;  // Elections wait for these links.

    uint64_t retire_after_us = 15'000'000;  // A node that was removed is told meanwhile.

    uint64_t stall_timeout_us = 15'000'000;
    uint64_t server_idle_us = 60'000'000;   // A client's connection to a server.
    uint64_t client_idle_us = 600'000'000;  // The server's side of it.

    // Of one connection.
    size_t control_queue_bytes_max = size_t{32} << 20;
    size_t bulk_queue_bytes_max = size_t{64} << 20;
    size_t queue_messages_max = 8192;

    // Asking at our own address whether somebody else answers there in our name.
    uint64_t probe_interval_us = 250'000;
    uint32_t probes_max = 20;

    size_t peers_max = 256;
    size_t servers_max = 256;
};

}  // namespace sandstore
