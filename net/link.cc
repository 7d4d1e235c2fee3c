#include "net/link.h"

#include <algorithm>
#include <functional>
#include <random>
#include <utility>

#include "runtime/check.h"
#include "runtime/node_addresses.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Of TransportOptions::retry_min_us: the first and the longest pause after a peer has said that it is starting.
constexpr uint64_t kStartingRetryFactor = 16, kStartingRetryFactorMax = 128;

std::string_view kind_name(const LinkConfig& config) {
    switch (config.kind) {
        case pb::Hello::PEER_CONTROL:
            return "control";
        case pb::Hello::PEER_BULK:
            return config.for_requests ? "requests" : "bulk";
        default:
            return "client";
    }
}

std::string ousted_peer_problem(const std::string& address) {
    return str_cat("the node at ", address,
                   " was removed from the cluster, and another node has its name now; stop it");
}

uint64_t message_bytes(const Message& message) {
    return message->ByteSizeLong() + message.payload.size();
}

}  // namespace

Link::Link(NetContext& net, Resolver& resolver, const TransportOptions& options, const LocalNames& names,
           LinkConfig config, LinkOwner& owner)
    : net_(net),
      resolver_(resolver),
      options_(options),
      names_(names),
      config_(std::move(config)),
      owner_(owner),
      retry_timer_(net.base, [this] { dial(); }),
      jitter_(std::random_device{}(), std::hash<std::string>{}(config_.node) + static_cast<uint64_t>(config_.kind)),
      backoff_us_(options.retry_min_us) {}

Link::~Link() {
    if (connection_) connection_->close();
}

// --- Connecting

void Link::set_address(const std::string& address) {
    if (address == address_) return;
    const bool changed = !address_.empty();
    address_ = address;
    grace_end_us_ = net_.host.now_us() + options_.peer_start_grace_us;
    if (changed) leave(str_cat("the address changed to ", address));
    backoff_us_ = options_.retry_min_us;
    if (config_.keep_up && (changed || !config_.starts_idle)) dial();
}

void Link::retry_now() {
    has_peer_started_ = state_ == State::kDialing;
    // An attempt from before the peer came back may be waiting to repeat its SYN.
    if (std::exchange(has_timed_out_, false) && state_ == State::kDialing) return dial();
    if (state_ == State::kWaiting || (state_ == State::kIdle && config_.starts_idle && !address_.empty())) dial();
}

void Link::leave_ousted_peer() {
    if (!up() || !names_.ousted_storages.contains(server_storage_)) return;
    reconnect(ousted_peer_problem(address_));
}

void Link::reconnect(const std::string& why) {
    leave(why);
    wait_and_retry();
}

void Link::adopt(std::shared_ptr<Connection> connection, const pb::Hello& hello) {
    SANDSTORE_CHECK(!dialing() && hello.node_id() == config_.node, "peer=", config_.node, " caller=", hello.node_id());
    leave("the peer has connected again");
    has_timed_out_ = is_refused_ = has_failed_handshake_ = false;
    takes_probes_ = takes_request_link_ = true;  // The offer implies both.
    starting_backoff_us_ = 0;
    server_storage_ = hello.storage();
    server_id_ = hello.node_id();
    use_ = Use::kAdopted;
    connection->set_frame_limits({.grow_with_data = false});
    connection->set_link_queue(config_.queue_bytes_max);
    come_up(std::move(connection), hello.software_version(), "");
}

void Link::dial() {
    retry_timer_.stop();
    state_ = State::kDialing;
    dialed_us_ = net_.host.now_us();
    DialOptions dial;
    dial.connect_timeout_us = options_.connect_timeout_us;
    dial.hello_timeout_us = options_.hello_timeout_us;
    dial.connection.queue_bytes_max = config_.queue_bytes_max;
    dial.connection.queue_messages_max = options_.queue_messages_max;
    dial.connection.stall_timeout_us = options_.stall_timeout_us;
    dial.connection.frame_limits.grow_with_data = false;  // We chose whom to talk to.
    dial.expected_node_id = config_.expected_node_id;
    dial.credentials = options_.credentials;
    dial.wants_proof = options_.gate && options_.gate->is_required();
    if (config_.kind == pb::Hello::PEER_CONTROL && !has_been_up_) dial.offered_address = owner_.address_to_offer();
    pb::Hello hello = make_hello(config_.kind, names_);
    hello.set_for_requests(config_.for_requests);
    dialer_ = std::make_unique<Dialer>(net_, resolver_, dial, address_, std::move(hello),
                                       [this](Dialer::Result result) { on_dialed(std::move(result)); });
}

void Link::on_dialed(Dialer::Result result) {
    dialer_.reset();
    const bool was_slow = net_.host.now_us() - dialed_us_ >= options_.connect_timeout_us / 2;
    has_timed_out_ = config_.keep_up && !result.connection && was_slow;
    // A reset can overtake the server's alert.
    if (result.is_refused || !result.tls_failed) is_refused_ = result.is_refused;
    has_failed_handshake_ = result.tls_failed || result.reply.status().code() != pb::STATUS_OK;
    takes_probes_ = result.reply.takes_probes();
    takes_request_link_ = result.reply.takes_request_link();
    // A client whose key is refused need not try again.
    if (result.reply.status().code() == pb::STATUS_EPERM && !config_.keep_up) {
        for (Message& message : std::exchange(pending_, {})) {
            give_back(std::move(message), "not_connected", pb::STATUS_EACCES, result.reply.status().message());
        }
    }
    // Commands with TLS flags wait out a handshake that is merely dropped, as by a port forwarder while a node starts.
    const bool is_final = options_.security != program_security() || result.is_tls_mismatch;
    const bool refused = (result.tls_failed && is_final) || result.reply.status().code() == pb::STATUS_EACCES;
    if (options_.give_up_after_dial && options_.give_up_after_dial(address_, refused)) {
        for (Message& message : std::exchange(pending_, {})) {
            give_back(std::move(message), "not_connected", pb::STATUS_EACCES, result.error);
        }
    }
    // Each refusal costs both nodes a TLS handshake, and the peer calls this node as soon as it has started.
    const bool is_peer_starting =
        !std::exchange(has_peer_started_, false) && result.reply.status().code() == pb::STATUS_UNAVAILABLE;
    starting_backoff_us_ = is_peer_starting
                               ? std::clamp(2 * starting_backoff_us_, kStartingRetryFactor * options_.retry_min_us,
                                            kStartingRetryFactorMax * options_.retry_min_us)
                               : 0;
    if (!result.connection) return dial_failed(result.error, result.peer_absent);
    server_storage_ = result.reply.storage();
    if (names_.ousted_storages.contains(server_storage_)) {
        result.connection->close();
        return dial_failed(ousted_peer_problem(address_), false);
    }
    server_id_ = result.reply.node_id();
    use_ = result.reply.two_way() ? Use::kShared : Use::kOneWay;
    come_up(std::move(result.connection), result.reply.software_version(), result.tls_problem);
}

void Link::come_up(std::shared_ptr<Connection> connection, const std::string& version, const std::string& tls_problem) {
    connection_ = std::move(connection);
    connection_->set_owner(this);
    if (config_.kind == pb::Hello::PEER_BULK && !config_.for_requests) connection_->use_io_jobs();
    connection_->set_idle_timeout_us(config_.idle_timeout_us);
    state_ = State::kUp;
    has_been_up_ = true;
    backoff_us_ = options_.retry_min_us;
    problem_.clear();
    has_refused_message = false;
    net_.log(config_.keep_up ? LogLevel::kInfo : LogLevel::kDebug, "connected",
             {{"peer", config_.node},
              {"link", kind_name(config_)},
              {"address", connection_->remote()},
              {"version", version}});
    if (!tls_problem.empty()) {
        net_.log(config_.keep_up ? LogLevel::kWarning : LogLevel::kDebug, "connected without TLS",
                 {{"peer", config_.node}, {"link", kind_name(config_)}, {"error", tls_problem}});
    }
    send_pending();
    owner_.on_link_up(*this);
}

void Link::dial_failed(const std::string& why, bool peer_absent) {
    const bool warns = config_.keep_up && (!peer_absent || net_.host.now_us() >= grace_end_us_);
    if (why != problem_ || (warns && !warned_)) {
        const LogLevel quiet = config_.keep_up ? LogLevel::kInfo : LogLevel::kDebug;
        net_.log(warns ? LogLevel::kWarning : quiet, config_.keep_up && !warns ? "waiting for peer" : "cannot connect",
                 {{"peer", config_.node}, {"link", kind_name(config_)}, {"error", why}});
        problem_ = why;
        warned_ = warns;
    }
    wait_and_retry();
    give_back_pending(why);
    owner_.on_link_dial_failed(*this, why);
}

void Link::wait_and_retry() {
    if (!config_.keep_up) {
        state_ = State::kIdle;
        return;
    }
    state_ = State::kWaiting;
    const uint64_t half_us = std::max(backoff_us_, starting_backoff_us_) / 2;
    retry_timer_.start_us(half_us + jitter_.below(half_us + 1));
    backoff_us_ = std::min(backoff_us_ * 2, config_.retry_max_us);
}

// Ends what is, without a word from the old connection.
void Link::leave(const std::string& why) {
    const bool was_up = up();
    dialer_.reset();
    retry_timer_.stop();
    if (connection_) connection_->close();
    connection_.reset();
    state_ = State::kIdle;
    if (was_up) owner_.on_link_down(*this, why);
    give_back_pending(why);
}

void Link::on_closed(Connection& connection, const std::string& why) {
    // A peer that shuts down closes its connections. If it does not come back, dial_failed() warns.
    const LogLevel level = connection.closed_by_peer() ? LogLevel::kInfo : LogLevel::kWarning;
    grace_end_us_ = net_.host.now_us() + options_.peer_restart_grace_us;
    connection_.reset();
    net_.log(config_.keep_up ? level : LogLevel::kDebug, "connection lost",
             {{"peer", config_.node}, {"link", kind_name(config_)}, {"error", why}});
    wait_and_retry();
    owner_.on_link_down(*this, why);
}

void Link::on_message(Connection& connection, Message message) {
    if (!is_two_way() && !is_machine_local(connection.remote()))
        replace_machine_local_addresses(&message.envelope(), server_id_, address_);
    owner_.on_link_message(*this, std::move(message));
}

void Link::on_flushed(Connection&) {
    owner_.on_link_flushed(*this);
}

// --- Sending

void Link::send(Message message) {
    if (state_ == State::kUp) return send_now(std::move(message));
    if (state_ == State::kIdle && !address_.empty()) dial();
    if (state_ == State::kDialing && config_.wait_for_connection && !has_timed_out_) return hold(std::move(message));
    const std::string why = problem_.empty() ? str_cat("not connected to ", config_.node) : problem_;
    give_back(std::move(message), "not_connected", pb::STATUS_UNAVAILABLE, why);
}

void Link::hold(Message message) {
    const size_t bytes = message_bytes(message);
    if (pending_.size() >= options_.queue_messages_max || pending_bytes_ >= config_.queue_bytes_max) {
        return give_back(std::move(message), "queue_full", pb::STATUS_RESOURCE_EXHAUSTED,
                         str_cat("too many messages are waiting for the connection to ", config_.node));
    }
    pending_bytes_ += bytes;
    pending_.push_back(std::move(message));
}

std::vector<Message> Link::take_pending(pb::ActorKind to) {
    std::vector<Message> taken;
    pending_bytes_ = 0;
    for (Message& message : std::exchange(pending_, {}))
        message->to_actor() == to ? taken.push_back(std::move(message)) : hold(std::move(message));
    return taken;
}

void Link::send_pending() {
    std::deque<Message> pending;
    pending.swap(pending_);
    pending_bytes_ = 0;
    for (Message& message : pending) {
        const uint64_t deadline_us = message->deadline_us();
        if (deadline_us != 0 && deadline_us <= net_.host.now_us()) {
            give_back(std::move(message), "expired", pb::STATUS_DEADLINE_EXCEEDED,
                      str_cat("timeout waiting for a connection to ", config_.node));
        } else {
            send_now(std::move(message));
        }
    }
}

void Link::send_now(Message message) {
    switch (connection_->send(message)) {
        case Connection::SendResult::kQueued:
            return;
        case Connection::SendResult::kQueueFull:
            return give_back(std::move(message), "queue_full", pb::STATUS_RESOURCE_EXHAUSTED,
                             str_cat("the send queue to ", config_.node, " is full"));
        case Connection::SendResult::kTooLarge:
            return give_back(std::move(message), "too_large", pb::STATUS_INVALID_ARGUMENT,
                             "the message exceeds the maximum frame size");
        case Connection::SendResult::kClosed:
            return give_back(std::move(message), "not_connected", pb::STATUS_UNAVAILABLE,
                             str_cat("the connection to ", config_.node, " is closed"));
    }
}

void Link::give_back(Message message, std::string_view reason, pb::StatusCode code, const std::string& why) {
    owner_.on_link_undeliverable(*this, std::move(message), reason, code, why);
}

void Link::give_back_pending(const std::string& why) {
    std::deque<Message> pending;
    pending.swap(pending_);
    pending_bytes_ = 0;
    for (Message& message : pending) give_back(std::move(message), "not_connected", pb::STATUS_UNAVAILABLE, why);
}

}  // namespace sandstore
