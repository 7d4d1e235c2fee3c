// What is in a frame: who may send it (net/message_policy.h), what a hello is answered (net/handshake.h), and that it
// goes on as it came (runtime/trace/envelope_encoder.h).
#include "messages/envelope.pb.h"

#include "net/handshake.h"
#include "net/message_policy.h"
#include "runtime/check.h"
#include "runtime/message.h"
#include "runtime/trace/envelope_encoder.h"
#include "tests/fuzz/input.h"

namespace sandstore {
namespace {

void check_encoding(const pb::Envelope& envelope) {
    const std::string expected = envelope.SerializeAsString();
    std::string encoded(envelope_bytes(envelope), '\0');
    auto* const begin = reinterpret_cast<uint8_t*>(encoded.data());
    const uint8_t* const end = encode_envelope(envelope, encoded.size(), begin);
    SANDSTORE_CHECK(end == begin + encoded.size() && encoded == expected, "body=", body_name(envelope));
    pb::Envelope again;
    SANDSTORE_CHECK(again.ParseFromString(expected) && again.SerializeAsString() == expected,
                    "body=", body_name(envelope));
}

void check_policy(const pb::Envelope& envelope) {
    const bool from_client = refuse_from_client(envelope).empty();
    const bool from_peer = refuse_from_peer(envelope).empty();
    const bool from_server = refuse_from_server(envelope).empty();
    // That one is for the gate of the node that a client speaks to, and goes no further.
    SANDSTORE_CHECK(!from_client || from_peer || envelope.has_access_call(),
                    "a client may send what a node may not: ", body_name(envelope));
    SANDSTORE_CHECK(!from_server || from_peer, "a server may send what a node may not: ", body_name(envelope));
    SANDSTORE_CHECK(!from_client || envelope.reply_to() == 0, "a client answers: ", body_name(envelope));
    const bool to_port = envelope.to_actor() >= pb::PORT_TRANSPORT || envelope.to_actor() <= pb::ACTOR_NONE;
    SANDSTORE_CHECK(!to_port || !from_peer, "a port is reached from outside: ", actor_name(envelope.to_actor()));
}

void check_hello(const pb::Hello& hello) {
    const LocalNames starting;
    const LocalNames started{"cluster-a", "node-1", "instance", "1.0", "founding"};
    const bool is_peer = hello.kind() == pb::Hello::PEER_CONTROL || hello.kind() == pb::Hello::PEER_BULK;
    const pb::HelloReply early = answer_hello(hello, starting);
    const pb::HelloReply reply = answer_hello(hello, started);
    SANDSTORE_CHECK(!is_peer || early.status().code() != pb::STATUS_OK, "a node without a name takes peers");
    SANDSTORE_CHECK((reply.status().code() == pb::STATUS_OK) == problem_with(reply).empty(), "two minds");
    if (!is_peer || reply.status().code() != pb::STATUS_OK) return;
    SANDSTORE_CHECK(is_valid_node_id(hello.node_id()) && hello.node_id() != "node-1" &&
                        hello.cluster_id() == "cluster-a" && hello.protocol_version() == kProtocolVersion,
                    "a peer that is none: ", hello.node_id());
}

}  // namespace
}  // namespace sandstore

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    sandstore::pb::Envelope envelope;
    if (!envelope.ParseFromArray(data, static_cast<int>(size))) return 0;
    sandstore::check_encoding(envelope);
    sandstore::check_policy(envelope);
    if (envelope.has_hello()) sandstore::check_hello(envelope.hello());
    if (envelope.has_hello_reply()) sandstore::problem_with(envelope.hello_reply());
    return 0;
}
