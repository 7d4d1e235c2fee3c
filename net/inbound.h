// A connection that somebody else made to us: first a hello within the time allowed, then messages.
#pragma once

#include <memory>
#include <string>

#include "messages/net.pb.h"
#include "net/connection.h"
#include "net/handshake.h"
#include "net/reply_memory.h"
#include "net/transport_options.h"

namespace sandstore {

class Inbound;

// The inbound connection may be destroyed in on_inbound_closed, and outside of its callbacks.
class InboundOwner {
 public:
    virtual ~InboundOwner() = default;
    // A hello, or its proof, has come: the owner calls answer_hello(), now or later.
    virtual void on_inbound_hello(Inbound& inbound) = 0;
    virtual void on_inbound_message(Inbound& inbound, Message message) = 0;
    virtual void on_inbound_flushed(Inbound& inbound) = 0;
    virtual void on_inbound_closed(Inbound& inbound, const std::string& why) = 0;
};

class Inbound : private ConnectionOwner {
 public:
    Inbound(NetContext& net, const TransportOptions& options, uint64_t number, int socket, std::string remote,
            InboundOwner& owner);
    ~Inbound() override;
    Inbound(const Inbound&) = delete;
    Inbound& operator=(const Inbound&) = delete;

    Connection::SendResult send(Message& message);
    // With a challenge, the proof is awaited. The connection may be gone when this returns.
    void answer_hello(pb::HelloReply reply);
    // Reports the hello to the owner again after `delay_us`. Returns false, and does nothing, if it has done so before.
    bool postpone_hello(uint64_t delay_us);
    void end_postponement();  // Reports a hello that is still postponed from the loop, without further delay.
    // Instead of answer_hello(): sends the reply and gives up the connection, whose owner must be set. Returns null if
    // it has failed. Only the destructor and number() may be used afterwards.
    std::shared_ptr<Connection> hand_over(pb::HelloReply reply);

    uint64_t number() const { return number_; }
    bool greeted() const { return greeted_; }                                // A hello was accepted.
    const pb::Hello& hello() const { return hello_; }                        // As it was said; true once greeted.
    const std::string& offered_address() const { return offered_address_; }  // As in DialOptions.
    bool challenged() const { return !challenge_.challenge().empty(); }
    std::string transcript(Prover prover) const;
    bool is_operator() const { return greeted_ && hello_.kind() == pb::Hello::OPERATOR; }
    bool is_client() const { return is_operator() || (greeted_ && hello_.kind() == pb::Hello::CLIENT); }
    bool is_peer() const {
        return greeted_ && (hello_.kind() == pb::Hello::PEER_CONTROL || hello_.kind() == pb::Hello::PEER_BULK);
    }
    std::string node() const;  // "node-2", or "~7" for a client.
    const std::string& remote() const { return connection_->remote(); }
    bool secure() const { return connection_->secure(); }
    const PeerIdentity& identity() const { return connection_->peer(); }
    bool flushed() const { return connection_->queued_messages() == 0; }
    // Nothing is under way in either direction; since when.
    bool idle() const { return unanswered_ == 0 && flushed() && !connection_->mid_frame(); }
    uint64_t idle_since_us() const { return connection_->last_progress_us(); }

    bool warned = false;  // About a message it may not send: once for each connection.

 private:
    void on_hello(Message message);
    void end(const std::string& why);
    void on_message(Connection& connection, Message message) override;
    void on_flushed(Connection& connection) override;
    void on_closed(Connection& connection, const std::string& why) override;

    NetContext& net_;
    const TransportOptions& options_;
    uint64_t number_;
    InboundOwner& owner_;
    bool greeted_ = false;
    uint64_t unanswered_ = 0;  // Requests that have no reply yet.
    pb::Hello hello_;
    std::string offered_address_;
    pb::HelloReply challenge_;
    bool awaits_answer_ = false;  // To its hello.
    LoopTimer hello_timer_;
    std::unique_ptr<LoopTimer> postponed_hello_;
    std::unique_ptr<ReplyMemory> reply_memory_;  // Of a client that waits for the memory budget.
    std::shared_ptr<Connection> connection_;
};

}  // namespace sandstore
