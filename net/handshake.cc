#include "net/handshake.h"

#include "net/message_policy.h"
#include "runtime/member_directories.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

struct Refusal {
    pb::StatusCode code = pb::STATUS_OK;
    std::string why;
};

std::string software(const std::string& version) {
    return version.empty() ? "Sandstore of an unknown version" : str_cat("Sandstore ", version);
}

Refusal refuse_peer(const pb::Hello& hello, const LocalNames& names) {
    if (!is_valid_node_id(hello.node_id())) return {pb::STATUS_INVALID_ARGUMENT, "the handshake has no valid node id"};
    if (hello.cluster_id() != names.cluster_id) {
        return {pb::STATUS_INVALID_ARGUMENT,
                str_cat("node ", names.node_id, " belongs to cluster ", names.cluster_id, ", and ", hello.node_id(),
                        " to cluster ", hello.cluster_id(), "; check the addresses and the data directories")};
    }
    if (!hello.founding().empty() && !names.founding.empty() && hello.founding() != names.founding) {
        return {
            pb::STATUS_INVALID_ARGUMENT,
            str_cat(
                "node ", names.node_id, " and ", hello.node_id(), " belong to different incarnations of cluster ",
                names.cluster_id,
                " (created separately, or split by `sandstore cluster recover`): empty the data directory of the node "
                "that should join and restart it, or see `sandstore cluster recover --help` to keep its file data")};
    }
    if (names.ousted_storages.contains(hello.storage()))
        return {pb::STATUS_INVALID_ARGUMENT, std::string(kOustedAdvice)};
    if (hello.node_id() == names.node_id) {
        return {pb::STATUS_INVALID_ARGUMENT,
                str_cat("another process already runs as node ", names.node_id, "; give each node its own id")};
    }
    return {};
}

Refusal refusal(const pb::Hello& hello, const LocalNames& names) {
    if (hello.protocol_version() != kProtocolVersion) {
        return {
            pb::STATUS_INVALID_ARGUMENT,
            str_cat("this node (", software(names.software_version), ") uses protocol version ", kProtocolVersion,
                    ", the caller (", software(hello.software_version()), ") uses version ", hello.protocol_version(),
                    "; all nodes and clients of a cluster must use the same protocol version")};
    }
    switch (hello.kind()) {
        case pb::Hello::CLIENT:
        case pb::Hello::OPERATOR:
            return {};
        case pb::Hello::PROBE:
        case pb::Hello::PEER_CONTROL:
        case pb::Hello::PEER_BULK:
            if (!names.started()) return {pb::STATUS_UNAVAILABLE, "the node is still starting"};
            return hello.kind() == pb::Hello::PROBE ? Refusal{} : refuse_peer(hello, names);
        default:
            return {pb::STATUS_INVALID_ARGUMENT, "unknown connection kind in the handshake"};
    }
}

}  // namespace

pb::Hello make_hello(pb::Hello::Kind kind, const LocalNames& names) {
    pb::Hello hello;
    hello.set_protocol_version(kProtocolVersion);
    hello.set_kind(kind);
    hello.set_software_version(names.software_version);
    if (kind == pb::Hello::CLIENT || kind == pb::Hello::OPERATOR) return hello;
    hello.set_cluster_id(names.cluster_id);
    hello.set_node_id(names.node_id);
    hello.set_instance_id(names.instance_id);
    hello.set_founding(names.founding);
    hello.set_storage(names.storage);
    return hello;
}

std::string problem_with(const pb::HelloReply& reply) {
    if (reply.status().code() != pb::STATUS_OK) return str_cat("refused: ", reply.status().message());
    if (reply.protocol_version() == kProtocolVersion) return "";
    return str_cat("the server (", software(reply.software_version()), ") uses protocol version ",
                   reply.protocol_version(), ", this program uses version ", kProtocolVersion,
                   "; all nodes and clients of a cluster must use the same protocol version");
}

bool lacks_operator_kind(const pb::Hello& hello, const pb::HelloReply& reply) {
    return hello.kind() == pb::Hello::OPERATOR && reply.status().code() == pb::STATUS_INVALID_ARGUMENT &&
           reply.protocol_version() == kProtocolVersion;
}

pb::HelloReply answer_hello(const pb::Hello& hello, const LocalNames& names) {
    pb::HelloReply reply;
    const Refusal refused = refusal(hello, names);
    reply.mutable_status()->set_code(refused.code);
    reply.mutable_status()->set_message(refused.why);
    reply.set_protocol_version(kProtocolVersion);
    reply.set_cluster_id(names.cluster_id);
    reply.set_node_id(names.node_id);
    reply.set_instance_id(names.instance_id);
    reply.set_software_version(names.software_version);
    if (hello.kind() == pb::Hello::PEER_CONTROL || hello.kind() == pb::Hello::PEER_BULK)
        reply.set_storage(names.storage);
    return reply;
}

std::string problem_with_caller(const pb::Hello& hello, bool secure, const PeerIdentity& caller, Security::Use use) {
    if (!secure) {
        if (use == Security::Use::kOptional) return "";
        return "this node requires TLS: set --tls-ca, --tls-cert and --tls-key (create them with `sandstore cert`)";
    }
    const bool is_peer = hello.kind() == pb::Hello::PEER_CONTROL || hello.kind() == pb::Hello::PEER_BULK;
    if (is_peer && !caller.may_be(hello.node_id())) {
        return str_cat("the certificate of ", caller.known() ? caller.name : "nobody", " is not valid for node ",
                       hello.node_id(), ": its DNS names must include the node id");
    }
    if (caller.known() || hello.kind() == pb::Hello::PROBE || use == Security::Use::kOptional) return "";
    return "this node requires a client certificate: set --tls-cert and --tls-key (create them with `sandstore cert "
           "client`)";
}

std::string problem_with_server(const pb::HelloReply& reply, const PeerIdentity& server) {
    if (reply.node_id().empty()) {  // It is still starting.
        return server.nodes.empty() ? str_cat("the server's certificate (", server.name, ") is not a node certificate")
                                    : "";
    }
    if (server.may_be(reply.node_id())) return "";
    return str_cat("the server identifies as node ", reply.node_id(), ", but its certificate was issued to ",
                   server.name);
}

std::string transcript_of(Prover prover, const pb::Hello& hello, const pb::HelloReply& challenge,
                          std::string_view binding) {
    std::string text =
        str_cat("sandstore ", prover == Prover::kCaller ? "caller " : "server ", static_cast<int>(hello.kind()));
    const std::string_view parts[] = {hello.node_id(),     hello.access_key(),    hello.nonce(),
                                      challenge.node_id(), challenge.challenge(), binding};
    for (const std::string_view part : parts) str_append(&text, " ", part.size(), ":", part);
    return text;
}

}  // namespace sandstore
