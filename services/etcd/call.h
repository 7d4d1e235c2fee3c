// One request to the etcd gateway: its caller, its body and its response. Destroying it writes the audit record and
// settles the rate limits, however the request ended. Functions that wait throw Error or ConnectionLost.
// JsonCall and GrpcCall add the protocols.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/keyspace/key_span.h"
#include "runtime/node_memory.h"
#include "runtime/request_trace.h"
#include "services/etcd/gateway.h"
#include "services/etcd/response_writer.h"
#include "services/http/request_access.h"

namespace sandstore::etcd {

// The permissions that a call needs on at least one key, before its request is read.
enum class Access { kPublic, kRead, kWrite, kReadOrWrite };

class Call {
 public:
    static constexpr int kOk = 200;
    static constexpr size_t kBatchBytes = 64 << 10;
    static constexpr std::string_view kUnknownOperation = "Unknown";

    Call(const Call&) = delete;
    virtual ~Call();

    // --- Authentication and authorization (call_access.cc)
    Task<> admit(Access access);  // Checks the token, the permissions and the rate limits.
    // Checks a key's secret. Returns EPERM or UNAVAILABLE on failure, which is already audited. Requires a keeper.
    Task<pb::Status> log_in(std::string_view access_key, std::string_view secret);
    // Changes the permissions that the next checks demand, once the body has shown what the request does.
    void require(const Etcd::TxnRequest& request);
    void require(const char* action, keyspace::KeySpan keys);
    void require_on(const char* action, const std::string& resource);
    Task<pb::Status> check(const char* action, keyspace::KeySpan keys);       // Once, and whatever else is required.
    void audit_refusal(const pb::Status& why) const { caller_.refuse(why); }  // One that does not end the call.
    // Records at once that a stream has refused to work on `key`, and goes on. `error` is gRPC's name for the code.
    void record_refusal(std::string_view key, std::string_view error, std::string_view message) const;
    bool is_audited() const { return caller_.pass.has_value(); }
    Task<> reauthorize();  // Throws if the key or its permissions are gone.
    // Has the call written to the audit log as a change. `subject` names keys or a lease, never a value.
    void audit_as_change(std::string subject);
    // For a stream, which may last for days: ends the call's share of the limit on concurrent requests. Later bytes
    // are charged in batches, and sending them waits for the rate limits.
    void settle_limits();

    // --- The request
    virtual Task<> read_request(bool is_stream) = 0;  // Waits for the request; over gRPC, not for those of a stream.
    template <typename Request>
    Request parse() {
        Request request;
        next_request(&request, 1);
        return request;
    }
    // Returns up to `batch_max` requests of a stream without waiting. A JSON body may have no more.
    template <typename Request>
    std::vector<Request> take_requests(size_t batch_max) {
        std::vector<Request> requests;
        const uint64_t bytes_max = caller_.uncharged_bytes + kBatchBytes;
        for (Request next;
             requests.size() < batch_max && caller_.uncharged_bytes < bytes_max && next_request(&next, batch_max);) {
            requests.push_back(std::exchange(next, {}));
        }
        return requests;
    }
    virtual Task<bool> await_requests() { co_return false; }  // After an empty batch. False: none will follow.
    virtual void notify_of_requests(const std::function<void()>&) {}
    virtual void demand_client() const {}  // For long waits. A gRPC call is destroyed when its client leaves.
    virtual void set_open_ended() = 0;     // As HttpExchange::set_open_ended().
    virtual void welcome() = 0;  // As HttpExchange::welcome(). read_request() does it unless the call is public.
    bool is_grpc() const { return encoding == Encoding::kProtobuf; }
    bool needs_leader() const { return head.header(is_grpc() ? "hasleader" : "grpc-metadata-hasleader") == "true"; }

    // --- The keyspace. Both check the permissions again before every attempt, and leave refusals to the caller.
    Task<pb::KeyspaceResult> change(pb::ChangeKeyspace request);
    Task<pb::KeyspaceResult> read(pb::ReadKeyspace request, bool allow_stale = false);

    // --- The response: reply() once; or send() or send_part() any number of times, and then end_stream().
    Task<> reply(const Proto& response) { return reply(encode(encoding, response)); }
    Task<> reply(Payload response, int status = kOk);
    Task<> send(Payload message);  // One message of a stream.
    // Part of one long response. gRPC needs the size of the whole with the first part.
    Task<> send_part(Payload part, uint64_t whole_bytes);
    virtual Task<> end_stream() { co_return; }
    Task<> refuse(Error error);
    void note_end();  // Without this, a gRPC call is recorded as interrupted.
    virtual SlowClientMemory& slow_memory() { return exchange.slow_memory(); }
    int http_status() const { return http_status_; }
    void grow_or_fail(MemoryReservation* memory, size_t to_bytes) const;  // For a response that must be buffered.
    // Waits for the memory that the result of a read may take. Throws if there is none in time. What is built from the
    // result is then counted, but not refused. `has_priority`: the read is small, or its call holds earlier pages.
    Task<MemoryReservation> reserve_for_read(size_t bytes, bool has_priority = false);
    // Call before rendering a result (runtime/loop_scheduler.h).
    Task<> await_turn_for(const pb::KeyspaceResult& result);

    Shared& shared;
    HttpExchange& exchange;  // Over gRPC, other calls share it.
    const RequestHead& head;
    const Encoding encoding;
    std::string_view operation = kUnknownOperation;
    bool is_message_stream = false;  // An error can follow as one more message. Otherwise it cuts the response short.

 protected:
    enum class Output { kReply, kMessage, kPart };
    static constexpr size_t kPublicRequestBytesMax = 4096;
    static constexpr size_t kUnreservedInputBytes = kHttpConnectionBytes;
    static constexpr size_t kCopiesOfRequest = 4;  // Its bytes, their parsed forms, and a copy for retries.

    Call(Shared& gateway, HttpExchange& connection, const RequestHead& request_head, Encoding wire_encoding);
    // Both wait for the memory of a request of `bytes`, and throw if there is none in time: to receive a large one, and
    // to process one that is complete. Only the first lasts as long as a client pleases, so their queues are separate.
    Task<> hold_input(size_t bytes);
    Task<> hold_request(size_t bytes);
    uint64_t request_memory_bytes() const { return memory_.bytes(); }
    bool is_public() const { return access_ == Access::kPublic; }
    void note_received(size_t bytes) {
        caller_.uncharged_bytes += bytes;
        if (grpc_trace_) grpc_trace_->record.received_bytes += bytes;
    }

 private:
    virtual bool next_request(Proto* request, size_t batch_max) = 0;  // False: there is none now.
    virtual Task<> write(Output kind, Payload bytes, uint64_t whole_bytes) = 0;
    virtual Task<> write_error(Error error) = 0;
    virtual bool is_answered() const = 0;

    Task<> hold(Semaphore* queue, size_t bytes);
    void trace_key(std::string_view key);  // Adds it to those in the record.
    void trace_keys(const Etcd::TxnRequest& request);
    Task<> identify();
    Task<> guard_attempt();
    Task<> charge_stream();

    const uint64_t number_;
    const uint64_t since_us_;
    std::optional<RequestTrace> grpc_trace_;  // The connection traces only requests of HTTP/1.
    RequestAccess caller_;
    Access access_ = Access::kPublic;
    Need need_;  // Empty without a keeper.
    bool is_settled_ = false;
    MemoryReservation memory_{MemoryUse::kEtcdRequests};
    Semaphore::Permit request_permit_;  // Until the response begins.
    bool owes_value_ = false;           // Its write is applied, and one value for the response has yet to be read.
    int http_status_ = kOk;
};

}  // namespace sandstore::etcd
