#include "net/dialer.h"

#include "net/handshake.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

// Before the hello's answer nobody has shown that it is one of us: small frames only.
constexpr FrameLimits kHelloLimits{.body_bytes_max = 4 << 10, .payload_bytes_max = 0, .grow_with_data = true};

Dialer::Dialer(NetContext& net, Resolver& resolver, const DialOptions& options, const std::string& address,
               pb::Hello hello, Done done)
    : net_(net),
      options_(options),
      address_(address),
      hello_(std::move(hello)),
      done_(std::move(done)),
      timer_(net.base, [this] { on_timeout(); }) {
    const auto parsed = parse_address(address, &start_failure_);
    if (!parsed) {
        timer_.start_us(0);
        return;
    }
    lookup_ = resolver.resolve(*parsed, [this](Resolver::Result result) { on_resolved(std::move(result)); });
    timer_.start_us(options_.hello_timeout_us);
}

Dialer::~Dialer() {
    if (connection_) connection_->close();
}

void Dialer::on_resolved(Resolver::Result result) {
    if (!result.error.empty()) return fail(std::move(result.error));
    addresses_ = std::move(result.addresses);
    try_next_address();
}

void Dialer::try_next_address() {
    ConnectionOptions options = options_.connection;
    options.frame_limits = kHelloLimits;
    options.plain = plain_;
    connected_ = false;
    connection_ = Connection::connect(net_, options, addresses_[next_address_++], this);
    timer_.start_us(options_.connect_timeout_us);
}

void Dialer::on_connected(Connection& connection) {
    connected_ = true;
    timer_.start_us(options_.hello_timeout_us);
    if (options_.credentials) {
        hello_.set_access_key(options_.credentials->access_key());
        hello_.set_nonce(options_.credentials->draw_nonce());
    }
    // What arrives without TLS must be counted, as inbound connections are.
    hello_.set_offers_two_way(!options_.offered_address.empty() && !plain_);
    Message message = message_of(hello_);
    if (hello_.offers_two_way()) message->set_from_node("@" + options_.offered_address);
    if (connection.send(message) != Connection::SendResult::kQueued)
        fail(str_cat("cannot send the handshake to ", address_));
}

void Dialer::on_message(Connection&, Message message) {
    if (!message->has_hello_reply()) return fail(str_cat(address_, " sent an unexpected response to the handshake"));
    if (lacks_operator_kind(hello_, message->hello_reply())) {
        hello_.set_kind(pb::Hello::CLIENT);
        connection_->close();
        next_address_--;
        return try_next_address();
    }
    Result result;
    result.reply = std::move(*message->mutable_hello_reply());
    if (const std::string problem = problem_with(result.reply); !problem.empty()) {
        result.error = str_cat(address_, ": ", problem);
        result.is_refused = result.reply.status().code() == pb::STATUS_EACCES;
        result.peer_absent = result.reply.status().code() == pb::STATUS_UNAVAILABLE;
    } else if (connection_->secure() && !problem_with_server(result.reply, connection_->peer()).empty()) {
        result.error = str_cat(address_, ": ", problem_with_server(result.reply, connection_->peer()));
    } else if (!options_.expected_node_id.empty() && result.reply.node_id() != options_.expected_node_id) {
        // Before any proof, which whoever is there could pass on to the node that it names.
        result.error = str_cat("the node at ", address_, " is ", result.reply.node_id(), ", not ",
                               options_.expected_node_id, "; check the member list");
    } else if (options_.credentials && challenge_.challenge().empty() && !result.reply.challenge().empty()) {
        return answer_challenge(result.reply);
    } else if (options_.wants_proof && !is_proven(result.reply)) {
        result.error =
            str_cat(address_, " does not have this cluster's key: all nodes need the same --cluster-key-file");
    } else {
        result.tls_problem = std::move(tls_problem_);
        if (!hello_.offers_two_way()) result.reply.clear_two_way();
        result.connection = std::move(connection_);
        result.connection->set_owner(nullptr);
        result.connection->set_frame_limits(options_.connection.frame_limits);
    }
    finish(std::move(result));
}

void Dialer::answer_challenge(pb::HelloReply challenge) {
    challenge_ = std::move(challenge);
    pb::Hello answer;
    const Credentials& own =
        challenge_.normalizes_keys() ? *options_.credentials : options_.credentials->for_earlier_release();
    answer.set_proof(own.prove(transcript_of(Prover::kCaller, hello_, challenge_, connection_->binding())));
    Message message = message_of(std::move(answer));
    if (connection_->send(message) != Connection::SendResult::kQueued)
        fail(str_cat("cannot send the authentication response to ", address_));
}

bool Dialer::is_proven(const pb::HelloReply& reply) const {
    const std::string transcript = transcript_of(Prover::kServer, hello_, challenge_, connection_->binding());
    return options_.credentials->form_that_verifies(transcript, reply.proof()) != nullptr;
}

// Where TLS is optional the other side may be without it still.
bool Dialer::try_without_tls(const std::string& why) {
    if (plain_ || connected_ || !connection_->failed_at_greeting()) return false;
    if (net_.security->use() != Security::Use::kOptional) return false;
    plain_ = true;
    tls_problem_ = why;
    next_address_--;
    try_next_address();
    return true;
}

void Dialer::on_closed(Connection&, const std::string& why) {
    is_tls_mismatch_ = is_tls_mismatch_ || connection_->is_mismatched() || connection_->was_refused();
    if (try_without_tls(why)) return;
    tls_failed_ = net_.security != nullptr && !timed_out_ && (connected_ || connection_->failed_at_greeting());
    plain_ = false;
    if (!connected_ && next_address_ < addresses_.size()) return try_next_address();
    if (connected_ && connection_->received_http()) {
        return fail(str_cat(address_, " is an HTTP port: use the node's --listen port, not its --http-listen port"));
    }
    fail(connected_ ? str_cat(address_, " closed the connection during the handshake: ", why) : why);
}

void Dialer::on_timeout() {
    timed_out_ = true;
    if (!start_failure_.empty()) return fail(std::move(start_failure_));
    if (!connection_) return fail(str_cat("cannot resolve ", address_, ": timeout"));
    connection_->close();
    if (connected_)
        return fail(str_cat(
            address_, " did not complete the handshake before the timeout; check that it is a node's --listen port"));
    on_closed(*connection_, str_cat("cannot connect to ", address_, ": timeout"));
}

void Dialer::finish(Result result) {
    timer_.stop();
    lookup_.reset();
    const Done done = std::move(done_);
    done(std::move(result));
}

void Dialer::fail(std::string why) {
    Result result;
    result.peer_absent = !connected_ && !(connection_ && connection_->failed_at_greeting());
    result.is_refused = connection_ && connection_->was_refused();
    if (connection_) connection_->close();
    result.error = std::move(why);
    result.tls_failed = tls_failed_;
    result.is_tls_mismatch = is_tls_mismatch_;
    if (!tls_problem_.empty()) str_append(&result.error, " (and with TLS: ", tls_problem_, ")");
    finish(std::move(result));
}

}  // namespace sandstore
