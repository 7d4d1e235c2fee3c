#include "net/inbound.h"

#include <algorithm>

#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// Until the hello: small frames only, so that a stranger costs next to nothing.
constexpr FrameLimits kInboundHelloLimits{.body_bytes_max = 4 << 10, .payload_bytes_max = 0, .grow_with_data = true};
// Operators do not wait for memory, and have no need of large frames.
constexpr size_t kOperatorBodyBytes = 256 << 10;
// Answers that a client does not take. Beyond this its further requests are not read.
constexpr size_t kPauseReadingBytes = size_t{16} << 20;

ConnectionOptions inbound_options(const TransportOptions& options) {
    ConnectionOptions connection;
    connection.queue_bytes_max = options.bulk_queue_bytes_max;
    connection.queue_messages_max = options.queue_messages_max;
    connection.pause_reading_bytes = kPauseReadingBytes;
    connection.stall_timeout_us = options.stall_timeout_us;
    connection.frame_limits = kInboundHelloLimits;
    return connection;
}

}  // namespace

Inbound::Inbound(NetContext& net, const TransportOptions& options, uint64_t number, int socket, std::string remote,
                 InboundOwner& owner)
    : net_(net),
      options_(options),
      number_(number),
      owner_(owner),
      hello_timer_(net.base, [this] { end("handshake timeout"); }),
      connection_(Connection::adopt(net, inbound_options(options), socket, std::move(remote), this)) {
    hello_timer_.start_us(options.hello_timeout_us);
}

Inbound::~Inbound() {
    if (connection_) connection_->close();
}

std::string Inbound::node() const {
    return is_peer() ? hello_.node_id() : str_cat("~", number_);
}

Connection::SendResult Inbound::send(Message& message) {
    const bool reply = message->reply_to() != 0;
    const uint64_t request_id = message->reply_to();
    const Connection::SendResult result = connection_->send(message);
    if (reply && reply_memory_) reply_memory_->release(request_id);
    if (reply && result == Connection::SendResult::kQueued && unanswered_ > 0) unanswered_--;
    return result;
}

void Inbound::on_message(Connection&, Message message) {
    if (greeted_ && message->request_id() != 0) unanswered_++;
    if (is_peer() && !message.payload.empty()) end_charge(message.payload.pieces().front().owner);
    const ReplyMemory::Verdict verdict = reply_memory_ ? reply_memory_->admit(message) : ReplyMemory::Verdict::kServe;
    if (verdict == ReplyMemory::Verdict::kTooMany) return end("too many requests wait for the memory budget");
    if (verdict == ReplyMemory::Verdict::kQueued) return;
    if (greeted_) return owner_.on_inbound_message(*this, std::move(message));
    on_hello(std::move(message));
}

void Inbound::on_hello(Message message) {
    if (awaits_answer_) return end("received a message before the handshake completed");
    if (!message->has_hello()) {
        net_.count_bad_frame("no_hello");
        net_.log(LogLevel::kWarning, "bad frame, connection closed",
                 {{"from", remote()}, {"reason", "the first message is not a handshake"}});
        return end("the first message is not a handshake");
    }
    if (challenged()) {
        hello_.set_proof(message->hello().proof());
    } else {
        hello_ = std::move(*message->mutable_hello());
        if (message->from_node().starts_with('@')) offered_address_ = message->from_node().substr(1);
    }
    awaits_answer_ = true;
    owner_.on_inbound_hello(*this);
}

bool Inbound::postpone_hello(uint64_t delay_us) {
    if (postponed_hello_) return false;
    postponed_hello_ = std::make_unique<LoopTimer>(net_.base, [this] { owner_.on_inbound_hello(*this); });
    postponed_hello_->start_us(delay_us);
    return true;
}

void Inbound::end_postponement() {
    if (postponed_hello_ && awaits_answer_ && !challenged()) postponed_hello_->start_us(0);
}

std::shared_ptr<Connection> Inbound::hand_over(pb::HelloReply reply) {
    Message answer = message_of(std::move(reply));
    if (connection_->send(answer) != Connection::SendResult::kQueued) return nullptr;
    connection_->set_owner(nullptr);
    return std::move(connection_);
}

std::string Inbound::transcript(Prover prover) const {
    return transcript_of(prover, hello_, challenge_, connection_->binding());
}

void Inbound::answer_hello(pb::HelloReply reply) {
    awaits_answer_ = false;
    const bool challenges = !reply.challenge().empty();
    if (challenges) challenge_ = reply;
    greeted_ = !challenges && reply.status().code() == pb::STATUS_OK && hello_.kind() != pb::Hello::PROBE;
    Message answer = message_of(std::move(reply));
    if (connection_->send(answer) != Connection::SendResult::kQueued) return end("cannot send the handshake response");
    if (challenges) return;
    if (!greeted_) return connection_->close_when_flushed();
    hello_timer_.stop();
    FrameLimits limits;
    limits.grow_with_data = is_client();
    limits.memory = net_.memory;
    limits.memory_waits = is_client() && !is_operator();
    if (is_operator()) {
        limits.body_bytes_max = kOperatorBodyBytes;
        limits.payload_bytes_max = 0;
    }
    connection_->set_frame_limits(limits);
    if (hello_.kind() != pb::Hello::PEER_CONTROL && !hello_.for_requests()) connection_->use_io_jobs();
    if (limits.memory_waits && net_.memory != nullptr) {
        reply_memory_ = std::make_unique<ReplyMemory>(
            net_.base, *net_.memory, *connection_,
            std::min(net_.memory->bytes_max() / 4, options_.bulk_queue_bytes_max / 2),
            [this](Message request) { owner_.on_inbound_message(*this, std::move(request)); });
    }
    if (is_client()) connection_->count_unread(net_.memory);
    if (is_client()) connection_->set_idle_timeout_us(options_.client_idle_us);
}

void Inbound::on_flushed(Connection&) {
    if (reply_memory_) reply_memory_->resume();
    owner_.on_inbound_flushed(*this);
}

void Inbound::on_closed(Connection&, const std::string& why) {
    owner_.on_inbound_closed(*this, why);  // Destroys this.
}

void Inbound::end(const std::string& why) {
    connection_->close();
    owner_.on_inbound_closed(*this, why);  // Destroys this.
}

}  // namespace sandstore
