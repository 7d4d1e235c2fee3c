// One attempt to reach a server: resolve, connect (each address in turn), say hello, hear the answer.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "messages/net.pb.h"
#include "net/connection.h"
#include "net/gate.h"
#include "net/resolver.h"

namespace sandstore {

struct DialOptions {
    uint64_t connect_timeout_us = 3'000'000;  // To each address.
    uint64_t hello_timeout_us = 5'000'000;    // Once connected, and for the name lookup.
    ConnectionOptions connection;
    std::string expected_node_id;                    // Empty: any.
    std::shared_ptr<const Credentials> credentials;  // Proven to a server that asks. Null: none.
    bool wants_proof = false;                        // That the server has the same.
    // For Hello.offers_two_way: this node's own address, which travels as the envelope's from_node. Empty: no offer.
    std::string offered_address;
};

class Dialer : private ConnectionOwner {
 public:
    struct Result {
        std::shared_ptr<Connection> connection;  // Null: it failed, and `error` says why. Its owner must be set.
        pb::HelloReply reply;                    // Also of a refusal.
        std::string tls_problem;                 // Why it had to be without TLS, where that is optional.
        std::string error;
        bool peer_absent = false;      // The failure is that of a peer that is not running, or is still starting.
        bool tls_failed = false;       // The TLS handshake failed, or the server closed the connection right after it.
        bool is_tls_mismatch = false;  // It failed over a certificate, or because the server does not use TLS.
        bool is_refused = false;       // The server does not accept this side's certificate or cluster key.
    };
    // Called once, from the loop; the dialer may be destroyed in it.
    using Done = std::function<void(Result)>;

    Dialer(NetContext& net, Resolver& resolver, const DialOptions& options, const std::string& address, pb::Hello hello,
           Done done);
    ~Dialer() override;  // Gives up without calling done.

 private:
    void on_resolved(Resolver::Result result);
    void try_next_address();
    bool try_without_tls(const std::string& why);
    void on_connected(Connection& connection) override;
    void on_message(Connection& connection, Message message) override;
    void on_closed(Connection& connection, const std::string& why) override;
    void answer_challenge(pb::HelloReply challenge);
    bool is_proven(const pb::HelloReply& reply) const;
    void on_timeout();
    void finish(Result result);
    void fail(std::string why);

    NetContext& net_;
    DialOptions options_;
    std::string address_;
    pb::Hello hello_;
    pb::HelloReply challenge_;
    Done done_;
    LoopTimer timer_;
    std::unique_ptr<Resolver::Lookup> lookup_;
    std::vector<SocketAddress> addresses_;
    size_t next_address_ = 0;
    std::shared_ptr<Connection> connection_;
    bool connected_ = false;
    bool plain_ = false;
    bool timed_out_ = false;
    bool tls_failed_ = false;
    bool is_tls_mismatch_ = false;
    std::string tls_problem_;
    std::string start_failure_;
};

}  // namespace sandstore
