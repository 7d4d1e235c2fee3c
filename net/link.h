// An outgoing connection to one peer or server, kept up (peers) or made when needed (servers).
//
// A message given to send() is on its way, or comes back through on_link_undeliverable. What is on its way when the
// connection breaks is lost: on_link_down tells.
#pragma once

#include <deque>
#include <memory>
#include <string>

#include "net/dialer.h"
#include "net/handshake.h"
#include "net/transport_options.h"
#include "runtime/random.h"

namespace sandstore {

class Link;

class LinkOwner {
 public:
    virtual ~LinkOwner() = default;
    virtual std::string address_to_offer() const = 0;  // For a control link, as in DialOptions.
    virtual void on_link_up(Link& link) = 0;
    virtual void on_link_down(Link& link, const std::string& why) = 0;  // Was up before.
    virtual void on_link_dial_failed(Link& link, const std::string& why) = 0;
    virtual void on_link_message(Link& link, Message message) = 0;
    virtual void on_link_undeliverable(Link& link, Message message, std::string_view reason, pb::StatusCode code,
                                       const std::string& why) = 0;
    virtual void on_link_flushed(Link& link) = 0;
};

struct LinkConfig {
    std::string node;  // "node-2", or "@host:port".
    pb::Hello::Kind kind = pb::Hello::CLIENT;
    bool for_requests = false;        // As in Hello.
    bool keep_up = true;              // Dials by itself, again and again.
    bool starts_idle = false;         // With keep_up: the first dial waits for retry_now() or a message.
    bool wait_for_connection = true;  // Messages wait while it dials; otherwise they come back.
    std::string expected_node_id;     // Who must answer; empty: anybody.
    uint64_t retry_max_us = 2'000'000;
    size_t queue_bytes_max = 0;
    uint64_t idle_timeout_us = 0;
};

class Link : private ConnectionOwner {
 public:
    Link(NetContext& net, Resolver& resolver, const TransportOptions& options, const LocalNames& names,
         LinkConfig config, LinkOwner& owner);
    ~Link() override;
    Link(const Link&) = delete;
    Link& operator=(const Link&) = delete;

    void set_address(const std::string& address);  // Another one than before: leaves the old connection.
    void retry_now();                              // There is reason to believe that it works now.
    void connect() { dial(); }                     // An idle link, before it has anything to send.
    void leave_ousted_peer();                      // Call when LocalNames::ousted_storages has changed.
    void reconnect(const std::string& why);        // Ends the connection, and dials after the usual pause.
    // Uses the connection that the peer has made with `hello`, in place of any other. The link must not be dialing.
    void adopt(std::shared_ptr<Connection> connection, const pb::Hello& hello);
    void send(Message message);
    std::vector<Message> take_pending(pb::ActorKind to);             // Those that wait for the connection.
    bool takes_probes() const { return takes_probes_; }              // From the latest handshake.
    bool takes_request_link() const { return takes_request_link_; }  // Likewise.
    bool is_retransmitting() const { return connection_ && connection_->is_retransmitting(); }

    const std::string& node() const { return config_.node; }
    pb::Hello::Kind kind() const { return config_.kind; }
    bool is_refused() const { return is_refused_; }  // As in Dialer::Result, of the last conclusive attempt.
    // The last attempt reached the server, but TLS failed or the server refused the greeting, for any reason.
    bool has_failed_handshake() const { return has_failed_handshake_; }
    bool up() const { return state_ == State::kUp; }
    bool is_two_way() const { return up() && use_ != Use::kOneWay; }  // The peer sends on this connection too.
    bool is_adopted() const { return up() && use_ == Use::kAdopted; }
    bool dialing() const { return state_ == State::kDialing; }
    bool idle() const { return state_ == State::kIdle; }
    bool flushed() const { return pending_.empty() && (!connection_ || connection_->queued_messages() == 0); }

    bool has_refused_message = false;  // Set by the owner, which warns once for each connection.

 private:
    enum class State { kIdle, kDialing, kUp, kWaiting };
    enum class Use { kOneWay, kShared, kAdopted };  // kShared: this side has dialed, and the peer has adopted.

    void dial();
    void on_dialed(Dialer::Result result);
    void come_up(std::shared_ptr<Connection> connection, const std::string& version, const std::string& tls_problem);
    void dial_failed(const std::string& why, bool peer_absent);
    void wait_and_retry();
    void hold(Message message);
    void send_pending();
    void send_now(Message message);
    void give_back(Message message, std::string_view reason, pb::StatusCode code, const std::string& why);
    void give_back_pending(const std::string& why);
    void leave(const std::string& why);

    void on_message(Connection& connection, Message message) override;
    void on_flushed(Connection& connection) override;
    void on_closed(Connection& connection, const std::string& why) override;

    NetContext& net_;
    Resolver& resolver_;
    const TransportOptions& options_;
    const LocalNames& names_;
    LinkConfig config_;
    LinkOwner& owner_;
    State state_ = State::kIdle;
    Use use_ = Use::kOneWay;  // Of the latest connection.
    bool has_been_up_ = false;
    std::string server_id_;  // From the latest handshake.
    uint64_t server_storage_ = 0;
    bool takes_probes_ = false;
    bool takes_request_link_ = false;
    uint64_t dialed_us_ = 0;
    bool has_timed_out_ = false;  // The last attempt to connect, so messages do not wait for the next one.
    std::string address_;
    std::unique_ptr<Dialer> dialer_;
    std::shared_ptr<Connection> connection_;
    LoopTimer retry_timer_;
    RandomStream jitter_;
    uint64_t backoff_us_;
    uint64_t starting_backoff_us_ = 0;  // 0: the peer did not say that it is starting.
    bool has_peer_started_ = false;     // It has called during this attempt, so a refusal is out of date.
    std::string problem_;               // The last one, so that each is logged once.
    bool is_refused_ = false;
    bool has_failed_handshake_ = false;
    bool warned_ = false;        // `problem_` was logged as a warning.
    uint64_t grace_end_us_ = 0;  // Until this time an absent peer is not worth a warning.
    std::deque<Message> pending_;
    size_t pending_bytes_ = 0;
};

}  // namespace sandstore
