#include "runtime/node_addresses.h"

#include "messages/envelope.pb.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using NodeTexts = google::protobuf::RepeatedPtrField<std::string>;

std::string_view host_part_of(std::string_view address) {
    return address.substr(0, address.rfind(':'));
}

// Inline content has the sender's address, and no node.
void visit_address_list(const NodeTexts& nodes, NodeTexts* addresses, const NodeAddressVisitor& visit) {
    const std::string sender;
    for (int i = 0; i < addresses->size(); ++i) visit(i < nodes.size() ? nodes[i] : sender, addresses->Mutable(i));
}

void visit_chunk_place(pb::ChunkPlace* place, const NodeAddressVisitor& visit) {
    visit_address_list(place->replicas(), place->mutable_addresses(), visit);
    if (!place->has_stripe()) return;
    for (pb::Stripe::Part& part : *place->mutable_stripe()->mutable_parts())
        visit_address_list(part.nodes(), part.mutable_addresses(), visit);
}

template <typename Body>
Body& visit_leader_hint(Body* body, const NodeAddressVisitor& visit) {
    if (!body->status().leader_id().empty())
        visit(body->status().leader_id(), body->mutable_status()->mutable_leader_address());
    return *body;
}

}  // namespace

bool is_machine_local(std::string_view address) {
    const std::string_view host = host_part_of(address);
    const bool is_ipv4 = host.find_first_not_of("0123456789.") == std::string_view::npos;
    return host.size() < address.size() && ((is_ipv4 && host.starts_with("127.")) || host == "localhost" ||
                                            host == "[::1]" || host == "0.0.0.0" || host == "[::]");
}

void visit_node_addresses(pb::Envelope* response, const NodeAddressVisitor& visit) {
    if (response->has_advice()) {
        pb::NodeAdvice& advice = *response->mutable_advice();
        for (pb::Member& node : *advice.mutable_avoid()) visit(node.id(), node.mutable_address());
        for (pb::Member& node : *advice.mutable_voters()) visit(node.id(), node.mutable_address());
    }
    if (response->has_mutation_result()) {
        visit_leader_hint(response->mutable_mutation_result(), visit);
    } else if (response->has_query_result()) {
        pb::QueryResult& result = visit_leader_hint(response->mutable_query_result(), visit);
        for (pb::Extent& extent : *result.mutable_extents()) {
            if (extent.has_chunk()) visit_chunk_place(extent.mutable_chunk(), visit);
        }
        for (pb::ChunkPlace& place : *result.mutable_chunks()) visit_chunk_place(&place, visit);
    } else if (response->has_allocate_chunks_reply()) {
        pb::AllocateChunksReply& reply = visit_leader_hint(response->mutable_allocate_chunks_reply(), visit);
        for (pb::ChunkPlace& place : *reply.mutable_places()) visit_chunk_place(&place, visit);
    } else if (response->has_cluster_status()) {
        for (pb::NodeStatus& node : *response->mutable_cluster_status()->mutable_nodes())
            visit(node.id(), node.mutable_address());
    } else if (response->has_request_failed()) {
        visit_leader_hint(response->mutable_request_failed(), visit);
    }
}

void replace_machine_local_addresses(pb::Envelope* response, std::string_view server, std::string_view dialed) {
    visit_node_addresses(response, [server, dialed](const std::string& node, std::string* address) {
        if (!is_machine_local(*address)) return;
        const std::string port = address->substr(address->rfind(':'));
        *address = node.empty() || node == server ? std::string(dialed) : str_cat(host_part_of(dialed), port);
    });
}

}  // namespace sandstore
