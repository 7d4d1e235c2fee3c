// The gate of the clients' port (net/gate.h): each request is admitted by the Gatekeeper, gives up its tickets and is
// told whose it is before an actor sees it; each reply gets tickets, and closes the books on its request.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "net/gate.h"
#include "services/access/gatekeeper.h"
#include "services/access/tickets.h"

namespace sandstore {

class FrameGate final : public Gate {
 public:
    explicit FrameGate(std::shared_ptr<Gatekeeper> keeper);

    bool is_required() const override { return keeper_->options().required; }
    void log_in(uint64_t connection, Visitor visitor, std::function<void(pb::Status)> done) override;
    void leave(uint64_t connection) override { guests_.erase(connection); }
    void note_refused(const Visitor& visitor, std::string_view why) override;
    void take_request(uint64_t connection, Message request) override;
    bool pass_reply(uint64_t connection, Message& reply) override;

 private:
    // A query can wait, as a watch does, so its caller is checked again when the response arrives.
    struct Recheck {
        Need need;
        ReplyTo asker;
        uint64_t from_us = 0;    // An earlier response precedes the end of any change of permissions.
        size_t caller_hash = 0;  // Account::caller_hash, by which the state judged the query.
    };
    struct Open {
        Pass pass;
        uint64_t until_us = 0;  // By then nobody will answer any more.
        std::optional<Recheck> recheck = {};
        uint64_t paid_us = 0;  // The reply is held back until then, for a byte limit.
        ReplyTo asker = {};    // Set with paid_us.
    };

    void decide(uint64_t connection, Message request, Need need, bool known);
    void recheck_reply(uint64_t connection, Recheck recheck, Message reply);
    Tickets& tickets();
    void take_tickets(Pass* pass, Message& request);
    void refuse(const ReplyTo& asker, pb::Status status);
    void give_up_on_overdue();

    const std::shared_ptr<Gatekeeper> keeper_;
    Dispatcher& dispatcher_;
    std::optional<Tickets> tickets_;  // Rebuilt from time to time, to drop a retired key.
    uint64_t key_version_ = 0;        // ClusterKey::version() of tickets_.
    std::map<uint64_t, Guest> guests_;
    std::map<std::pair<uint64_t, uint64_t>, Open> open_;  // By connection and request id.
    size_t waiting_bytes_ = 0;  // Of requests that wait for the directory, without their payloads.
};

}  // namespace sandstore
