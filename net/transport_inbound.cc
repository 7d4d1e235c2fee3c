// Connections that others make: who finds room, who is let in, and where their messages go.
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "net/message_policy.h"
#include "net/transport.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

Message answer_to(const pb::Envelope& request, Message answer) {
    answer->set_to_actor(request.from_actor());
    answer->set_to_instance(request.from_instance());
    answer->set_from_actor(request.to_actor());
    answer->set_from_instance(request.to_instance());
    answer->set_reply_to(request.request_id());
    return answer;
}

bool is_of_client(const pb::Hello& hello) {
    return hello.kind() == pb::Hello::CLIENT || hello.kind() == pb::Hello::OPERATOR;
}

// A node's certificate names no user, whatever the node is called.
Visitor visitor_of(const Inbound& inbound) {
    const PeerIdentity& shown = inbound.identity();
    return {inbound.remote(),
            inbound.secure(),
            shown.nodes.empty() ? shown.name : "",
            inbound.hello().access_key(),
            inbound.transcript(Prover::kCaller),
            inbound.hello().proof(),
            shown.valid_from_s};
}

}  // namespace

void Transport::on_accept(int socket, std::string remote) {
    if (inbound_.size() >= options_.inbound_max && !evict_stranger() && !evict_idle_client()) {
        net_.count_refused("too_many_connections");
        ::close(socket);
        return;
    }
    const uint64_t number = ++last_inbound_;
    InboundOwner& owner = *this;  // A private base: converted here, where it is known.
    inbound_.emplace(number, std::make_unique<Inbound>(net_, options_, number, socket, std::move(remote), owner));
    count_inbound();
}

// Whoever connected longest ago and has not said who it is.
bool Transport::evict_stranger() {
    const auto oldest = std::ranges::find_if(inbound_, [](const auto& entry) { return !entry.second->greeted(); });
    if (oldest == inbound_.end()) return false;
    if (net_.host.now_us() < oldest->second->idle_since_us() + options_.idle_before_eviction_us) return false;
    net_.count_refused("silent_connection");
    forget_inbound(oldest);
    return true;
}

// Nothing is lost by it: a client connects again when it has something to say.
bool Transport::evict_idle_client() {
    auto longest = inbound_.end();
    for (auto entry = inbound_.begin(); entry != inbound_.end(); ++entry) {
        const Inbound& inbound = *entry->second;
        if (!inbound.is_client() || inbound.is_operator() || !inbound.idle()) continue;
        if (longest == inbound_.end() || inbound.idle_since_us() < longest->second->idle_since_us()) longest = entry;
    }
    if (longest == inbound_.end()) return false;
    if (net_.host.now_us() < longest->second->idle_since_us() + options_.idle_before_eviction_us) return false;
    net_.count_refused("idle_client");
    forget_inbound(longest);
    return true;
}

bool Transport::close_privileged_inbound(uint64_t last) {
    for (auto entry = inbound_.begin(); entry != inbound_.end() && entry->first <= last; ++entry) {
        Inbound& inbound = *entry->second;
        const pb::Hello& hello = inbound.hello();
        // The gate checks a user's access key with every request.
        const bool has_user_key = inbound.is_client() && hello.access_key() != options_.credentials->access_key();
        if (inbound.greeted() && inbound.challenged() &&
            (has_user_key ||
             options_.credentials->form_that_verifies(inbound.transcript(Prover::kCaller), hello.proof()) != nullptr))
            continue;
        on_inbound_closed(inbound, "the cluster's keys were replaced");
        return true;
    }
    return close_two_way_link("the cluster's keys were replaced");
}

void Transport::count_inbound() {
    inbound_gauge_.set(static_cast<double>(inbound_.size()));
    if (plain_gauge_ == nullptr) return;
    const auto plain = std::ranges::count_if(inbound_, [](const auto& entry) { return !entry.second->secure(); });
    plain_gauge_->set(static_cast<double>(plain));
}

void Transport::forget_inbound(std::map<uint64_t, std::unique_ptr<Inbound>>::iterator inbound) {
    if (inbound->second->is_operator()) {
        operators_--;
    } else if (inbound->second->is_client()) {
        clients_--;
    }
    if (options_.gate) options_.gate->leave(inbound->first);
    if (observer_ != nullptr) observer_->on_closed(inbound->first);
    inbound_.erase(inbound);
    count_inbound();
}

// Whether there is room for one more of its kind; made if need be.
pb::Status Transport::admit(const pb::Hello& hello) {
    const bool is_operator = hello.kind() == pb::Hello::OPERATOR;
    pb::Status status;
    if (!is_operator && hello.kind() != pb::Hello::CLIENT) return status;
    const bool full =
        clients_ + operators_ >= options_.operators_max || (!is_operator && clients_ >= options_.clients_max);
    if (full && !evict_idle_client()) {
        status.set_code(pb::STATUS_RESOURCE_EXHAUSTED);
        status.set_message("this node has reached its limit of client connections; try another node");
        return status;
    }
    (is_operator ? operators_ : clients_)++;
    return status;
}

void Transport::on_inbound_hello(Inbound& inbound) {
    const pb::Hello& hello = inbound.hello();
    const bool yields =
        hello.kind() == pb::Hello::CLIENT && options_.prefers_other_servers && options_.prefers_other_servers();
    if (yields && inbound.postpone_hello(options_.postpone_hello_us)) return;
    // A refusal would waste the handshake, and the nodes of a large cluster start within seconds of each other.
    if (hello.offers_two_way() && !names_.started() && inbound.postpone_hello(options_.hello_timeout_us / 2)) return;
    pb::HelloReply reply = answer_hello(hello, names_);
    reply.set_takes_probes(options_.has_peer_monitor);
    reply.set_takes_request_link(options_.takes_request_link);
    if (reply.status().code() == pb::STATUS_OK) *reply.mutable_status() = check_certificate(inbound);
    if (!options_.gate || hello.kind() == pb::Hello::PROBE) return conclude_hello(inbound, std::move(reply));
    if (reply.status().code() == pb::STATUS_OK) {
        if (!hello.access_key().empty() && !inbound.challenged()) {
            reply.set_challenge(options_.credentials->draw_nonce());
            reply.set_normalizes_keys(true);
            return inbound.answer_hello(std::move(reply));
        }
        check_cluster_key(inbound, &reply);
        if (is_of_client(hello)) {
            return options_.gate->log_in(inbound.number(), visitor_of(inbound),
                                         [this, &inbound, reply](pb::Status status) mutable {
                                             *reply.mutable_status() = std::move(status);
                                             conclude_hello(inbound, std::move(reply));
                                         });
        }
    }
    if (reply.status().code() == pb::STATUS_EACCES)
        options_.gate->note_refused(visitor_of(inbound), reply.status().message());
    conclude_hello(inbound, std::move(reply));
}

pb::Status Transport::check_certificate(const Inbound& inbound) {
    if (net_.security == nullptr) return {};
    if (!inbound.secure()) count_inbound();
    const pb::Hello& hello = inbound.hello();
    // A key stands in for a client's certificate.
    const bool gate_decides = options_.gate && (options_.gate->is_required() || !hello.access_key().empty());
    if (inbound.secure() && is_of_client(hello) && gate_decides) return {};
    const std::string problem = problem_with_caller(hello, inbound.secure(), inbound.identity(), net_.security->use());
    return make_status(problem.empty() ? pb::STATUS_OK : pb::STATUS_EACCES, problem);
}

// Nodes pass no gate: so it takes the cluster's key to be one. A new node calls as a client, and gets the proof too.
void Transport::check_cluster_key(const Inbound& inbound, pb::HelloReply* reply) const {
    const Credentials* own = nullptr;
    if (inbound.challenged()) {
        own = options_.credentials->form_that_verifies(inbound.transcript(Prover::kCaller), inbound.hello().proof());
    }
    if (own != nullptr) {
        reply->set_proof(own->prove(inbound.transcript(Prover::kServer)));
    } else if (!is_of_client(inbound.hello()) && (inbound.challenged() || options_.gate->is_required())) {
        *reply->mutable_status() =
            make_status(pb::STATUS_EACCES,
                        str_cat("node ", inbound.hello().node_id(), " does not have the same cluster key as node ",
                                names_.node_id, ": all nodes need the same --cluster-key-file"));
    }
}

void Transport::conclude_hello(Inbound& inbound, pb::HelloReply reply) {
    const pb::Hello& hello = inbound.hello();
    if (reply.status().code() == pb::STATUS_OK) *reply.mutable_status() = admit(hello);
    if (reply.status().code() != pb::STATUS_OK) {
        note_refusal(inbound, hello, reply.status());
        if (observer_ != nullptr && is_of_client(hello)) observer_->on_refused(inbound, reply.status());
    } else if (may_adopt(inbound)) {
        return adopt(inbound, std::move(reply));
    } else if (!is_of_client(hello) && hello.kind() != pb::Hello::PROBE) {
        note_peer_hello(inbound, hello);
    }
    inbound.answer_hello(std::move(reply));
}

void Transport::note_peer_hello(const Inbound& inbound, const pb::Hello& hello) {
    refusals_.erase(hello.node_id());
    auto found = peers_.find(hello.node_id());
    if (found == peers_.end()) {
        // A node that was removed may have missed it, and asks: it must be possible to answer.
        const auto known = members_.find(hello.node_id());
        if (known == members_.end()) return;
        add_peer(known->first, known->second);
        retire_later(known->first);
        found = peers_.find(hello.node_id());
    }
    Peer& peer = found->second;
    if (hello.kind() == pb::Hello::PEER_BULK)
        (hello.for_requests() ? peer.inbound_requests : peer.inbound_bulk) = inbound.number();
    // Who calls is there: no need to wait for the next attempt.
    peer.control->retry_now();
    if (!peer.bulk->idle()) peer.bulk->retry_now();
    if (peer.requests) peer.requests->retry_now();
}

void Transport::note_refusal(const Inbound& inbound, const pb::Hello& hello, const pb::Status& status) {
    constexpr size_t kRefusalsMax = 256;
    const bool starting = status.code() == pb::STATUS_UNAVAILABLE;
    net_.count_refused(starting                                         ? "starting"
                       : status.code() == pb::STATUS_RESOURCE_EXHAUSTED ? "too_many_clients"
                                                                        : "hello");
    if (starting) return;
    const bool named = is_valid_node_id(hello.node_id());
    const std::string host = inbound.remote().substr(0, inbound.remote().rfind(':'));
    if (refusals_.size() >= kRefusalsMax) refusals_.clear();
    std::string& last = refusals_[named ? hello.node_id() : host];
    if (last == status.message()) return;
    last = status.message();
    net_.log(LogLevel::kWarning, "connection refused",
             {{"from", inbound.remote()}, {"peer", named ? hello.node_id() : "client"}, {"error", status.message()}});
}

void Transport::on_inbound_message(Inbound& inbound, Message message) {
    if (observer_ != nullptr && inbound.is_client()) observer_->on_request(inbound, message);
    if (options_.gate && inbound.is_client()) {  // Also what is refused: the gate keeps the books.
        message->set_from_node(inbound.node());
        message->clear_to_node();
        message->clear_incarnation();
        return options_.gate->take_request(inbound.number(), std::move(message));
    }
    const std::string refusal =
        inbound.is_client() ? refuse_from_client(message.envelope()) : refuse_from_peer(message.envelope());
    if (!refusal.empty()) return refuse_message(inbound, message, refusal);
    if (message->has_access_call() && message->to_actor() == pb::ACTOR_STATUS) {
        return refuse_message(inbound, message,
                              "authentication is not enabled on this node: it runs without --cluster-key-file");
    }
    // No chunk has term 0: a client of feature level 0 is reading inline content, which the file service has.
    if (inbound.is_client() && message->chunk_get().id().term() == 0 && message->chunk_get().id().number() != 0) {
        message->set_to_actor(pb::ACTOR_FILES);
    }
    deliver_from(inbound.node(), std::move(message));
}

void Transport::refuse_message(Inbound& inbound, const Message& message, const std::string& why) {
    net_.count_refused(inbound.is_client() ? "message_from_client" : "message_from_peer");
    if (!inbound.warned) {
        net_.log(LogLevel::kWarning, "message refused",
                 {{"from", inbound.node()}, {"address", inbound.remote()}, {"error", why}});
        inbound.warned = true;
    }
    answer_refused(inbound.node(), message, why);
}

void Transport::refuse_peer_message(Link& link, const Message& message, const std::string& why) {
    net_.count_refused("message_from_peer");
    if (!std::exchange(link.has_refused_message, true))
        net_.log(LogLevel::kWarning, "message refused", {{"from", link.node()}, {"error", why}});
    answer_refused(link.node(), message, why);
}

void Transport::answer_refused(const std::string& node, const Message& message, const std::string& why) {
    if (message->request_id() == 0) return;
    Message answer = answer_to(message.envelope(), request_failed(pb::STATUS_INVALID_ARGUMENT, why));
    answer->set_to_node(node);
    route(std::move(answer));
}

void Transport::on_inbound_flushed(Inbound&) {
    check_drained();
}

void Transport::on_inbound_closed(Inbound& inbound, const std::string& why) {
    if (inbound.is_peer()) {
        const std::string node = inbound.node();
        const auto found = peers_.find(node);
        if (found != peers_.end() &&
            (found->second.inbound_bulk == inbound.number() || found->second.inbound_requests == inbound.number())) {
            net_.host.node_unreachable(node, str_cat("lost the connection that carries the node's responses: ", why));
        }
    }
    forget_inbound(inbound_.find(inbound.number()));
    check_drained();
}

}  // namespace sandstore
