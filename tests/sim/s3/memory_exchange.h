// An HTTP request without a socket. Its body arrives in pieces with pauses between them, and can be held back.
#pragma once

#include "net/http_stream/http_exchange.h"
#include "runtime/check.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/reply.h"
#include "services/s3/protocol/words.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::s3 {

class MemoryExchange final : public HttpExchange {
 public:
    static constexpr size_t kPieceBytes = 3000;
    static constexpr uint64_t kPauseUs = 2000;

    MemoryExchange(SimGateways& worlds, RequestHead head, std::string body)
        : worlds_(worlds), head_(std::move(head)), body_(std::move(body)) {}

    RequestHead& head() override { return head_; }
    const std::string& remote() const override { return remote_; }
    std::string client_address(const RequestHead&) const override { return remote_; }
    std::string address_for_client(const std::string& address, const RequestHead&) const override { return address; }
    bool is_secure() const override { return false; }
    const PeerIdentity& peer() const override { return peer_; }
    Task<> sleep(uint64_t delay_us) override { return worlds_.sleep(delay_us); }
    // The client stays, and nothing evicts it.
    void welcome() override {}
    void demand_client() const override {}
    void detect_dead_client() const override {}

    Task<std::string> read() override { return take(kPieceBytes); }
    Task<size_t> read_into(std::span<char> buffer, const Processor& process) override {
        const std::string bytes = co_await take(std::min(buffer.size(), kPieceBytes));
        process(buffer.first(bytes.copy(buffer.data(), bytes.size())));
        co_return bytes.size();
    }
    Task<std::optional<std::string>> read_all(size_t bytes_max) override {
        if (body_.size() > bytes_max) co_return std::nullopt;
        co_return co_await take(bytes_max);
    }

    Task<> answer(int code, std::string_view headers, uint64_t length, Payload first) override {
        begin(code, headers);
        unsent_ = head_.method == "HEAD" ? 0 : length;
        return send(unsent_ == 0 ? Payload() : std::move(first));
    }
    Task<> send(Payload more) override {
        unsent_ -= more.size();
        reply_.body += more.to_string();
        return sleep(kPauseUs);
    }
    Task<> begin_stream(std::string_view headers) override {
        begin(200, headers);
        is_streamed_ = true;
        return sleep(kPauseUs);
    }
    Task<> send_streamed(std::string_view text, bool is_last) override {
        if (is_last) unsent_ = 0;
        reply_.body += text;
        return sleep(kPauseUs);
    }

    // Its code is 0 unless it is complete. An error after an early 200 counts as an unknown outcome.
    Reply reply() const {
        return unsent_ != 0 || (is_streamed_ && reply_.body.find("<Error") != std::string::npos) ? Reply() : reply_;
    }

    std::shared_ptr<bool> is_held;  // While this points to true, the body does not arrive.

 private:
    Task<std::string> take(size_t bytes_max) {
        while (is_held && *is_held) co_await sleep(10 * kPauseUs);
        std::string bytes = body_.substr(0, bytes_max);
        body_.erase(0, bytes.size());
        co_await pace(bytes.size());
        co_await sleep(kPauseUs);
        co_return bytes;
    }

    void begin(int code, std::string_view headers) {
        SANDSTORE_CHECK(!is_answered_, "a second response to ", head_.target);
        is_answered_ = true;
        reply_.code = code;
        for (std::string_view value : list_in(headers, "\r\n")) {
            const std::string name = lower_case(take_until(&value, ": "));
            reply_.headers[name] = value;
        }
    }

    SimGateways& worlds_;
    RequestHead head_;
    std::string body_;
    const std::string remote_ = "192.0.2.1:4000";
    const PeerIdentity peer_ = {};
    Reply reply_;
    uint64_t unsent_ = 1;
    bool is_streamed_ = false;
};

}  // namespace sandstore::s3
