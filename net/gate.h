// Who is let in, and for what: the transport asks, and knows nothing of users or keys itself. In a node with identities
// services/access/gatekeeper.h answers. Without a Gate everybody is believed.
//
// A caller proves a key without sending it (messages/net.proto): it signs what both sides have drawn for this one
// connection, so that a recorded proof is worth nothing.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "messages/common.pb.h"
#include "runtime/message.h"

namespace sandstore {

// An access key and its secret. A node's follows from the cluster's key. For any thread.
class Credentials {
 public:
    virtual ~Credentials() = default;
    virtual const std::string& access_key() const = 0;
    virtual std::string draw_nonce() const = 0;
    virtual std::string prove(std::string_view transcript) const = 0;
    virtual bool verifies(std::string_view transcript, std::string_view proof) const = 0;  // In constant time.

    // Earlier releases made byte-order marks and blanks in a key file part of the key (runtime/input_text.h). Returns
    // the form of these credentials that they expect. This object owns the result.
    virtual const Credentials& for_earlier_release() const { return *this; }
    // Returns the current or legacy form that verifies the proof, or null. This object owns the result.
    virtual const Credentials* form_that_verifies(std::string_view transcript, std::string_view proof) const {
        return verifies(transcript, proof) ? this : nullptr;
    }
};

// This program's own, from its flags; null when it has none. Defined beside program_security() (channel.h).
std::shared_ptr<const Credentials> program_credentials();

// What a client has shown on its connection.
struct Visitor {
    std::string remote;  // "10.0.0.7:41234"
    bool secure = false;
    std::string certified = {};    // The name in a client's certificate. Empty: none.
    std::string access_key = {};   // Empty: none. Else it is to be believed when
    std::string transcript = {};   // its secret makes of this
    std::string proof = {};        // that.
    int64_t certified_from_s = 0;  // The start of the certificate's validity, in Unix time.
};

// On the loop. Connections are known by their numbers, which never come again.
class Gate {
 public:
    virtual ~Gate() = default;
    // False while identities are being turned on: who proves nothing, be it client or node, is believed as before.
    virtual bool is_required() const = 0;
    // `done` is called at most once, now or later, and never after leave(). EPERM: it is not who it says.
    virtual void log_in(uint64_t connection, Visitor visitor, std::function<void(pb::Status)> done) = 0;
    virtual void leave(uint64_t connection) = 0;
    virtual void note_refused(const Visitor& visitor, std::string_view why) = 0;  // By the transport itself.
    // A client's request, with from_node set: the gate delivers it, or answers it.
    virtual void take_request(uint64_t connection, Message request) = 0;
    // On its way back, whether the client is still there or not. Returns false if the gate has taken the reply, and
    // will itself send it or a refusal.
    virtual bool pass_reply(uint64_t connection, Message& reply) = 0;
};

}  // namespace sandstore
