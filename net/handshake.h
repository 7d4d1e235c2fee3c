// The first frame in each direction of a connection: who are you, and do we belong together?
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "messages/net.pb.h"
#include "net/channel.h"

namespace sandstore {

// Raised when a message changes its meaning. Programs of one protocol version work together, whatever their software
// version (docs/operations/upgrading.md). What comes to the log has levels of its own (actors/raft/feature_level.h).
constexpr uint32_t kProtocolVersion = 1;

// What this process calls itself. Node and cluster are empty in clients, and in a node that is still starting.
struct LocalNames {
    std::string cluster_id;
    std::string node_id;
    std::string instance_id;
    std::string software_version;
    std::string founding = {};  // Of the cluster; empty while it is not known.
    uint64_t storage = 0;       // Of the node's data directory.
    // Removed data directories whose node id another node has now. There are no peer connections with them.
    std::set<uint64_t> ousted_storages = {};
    bool started() const { return !node_id.empty(); }
};

pb::Hello make_hello(pb::Hello::Kind kind, const LocalNames& names);
pb::HelloReply answer_hello(const pb::Hello& hello, const LocalNames& names);
// Why the caller cannot go on with this answer. Empty: it can.
std::string problem_with(const pb::HelloReply& reply);

// Returns true if `reply` comes from a node that refused `hello` only because it has no OPERATOR connections. Such a
// node accepts the same requests on a CLIENT connection.
bool lacks_operator_kind(const pb::Hello& hello, const pb::HelloReply& reply);

// What speaks against a caller on such a connection, by its certificate: a sentence, or nothing. Peers must prove the
// node id that they give; clients must show a certificate where TLS is required.
std::string problem_with_caller(const pb::Hello& hello, bool secure, const PeerIdentity& caller, Security::Use use);
// The same of whoever answered over TLS: a node proves its id, and no client's certificate can stand in for one.
std::string problem_with_server(const pb::HelloReply& reply, const PeerIdentity& server);

// What a proof signs. It holds for one side of one connection to one node; `binding` is that of its TLS, if any.
enum class Prover { kCaller, kServer };
std::string transcript_of(Prover prover, const pb::Hello& hello, const pb::HelloReply& challenge,
                          std::string_view binding);

}  // namespace sandstore
