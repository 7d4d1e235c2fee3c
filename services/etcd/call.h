// One request to the etcd gateway: its caller, its body and its response. Destroying it writes the audit record and
// settles the rate limits, however the request ended. Functions that wait throw Error or ConnectionLost.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/node_memory.h"
#include "services/etcd/gateway.h"
#include "services/etcd/json_codec.h"
#include "services/http/request_access.h"

namespace sandstore::etcd {

// The permissions that a call needs on the keyspace's table.
enum class Access { kPublic, kRead, kWrite, kReadOrWrite, kReadAndWrite };

class Call {
 public:
    static constexpr int kOk = 200;

    Call(Shared& gateway, HttpExchange& connection, uint64_t number);
    Call(const Call&) = delete;
    ~Call();

    // --- Authentication and authorization (call_access.cc)
    Task<> admit(Access access);  // Checks the token, the permissions and the rate limits.
    // Checks a key's secret. Returns EPERM or UNAVAILABLE on failure, which is already audited. Requires a keeper.
    Task<pb::Status> log_in(std::string_view access_key, std::string_view secret);
    // Changes the permissions that the next checks demand, once the body has shown what the request does.
    void require(Access access);
    Task<> reauthorize();  // Throws if the key or its permissions are gone.
    // Has the call written to the audit log as a change. `subject` names keys or a lease, never a value.
    void audit_as_change(std::string subject);
    // For a stream, which may last for days: ends the call's share of the limit on concurrent requests. Later bytes
    // are charged in batches, and sending them waits for the rate limits.
    void settle_limits();

    // --- The request
    Task<> read_body();
    std::vector<Json::Value> objects(size_t objects_max) const { return parse_objects(body_, objects_max); }
    template <typename Request>
    Request parse() const {
        Request request;
        for (const Json::Value& object : objects(1)) read_message(object, &request);
        return request;
    }

    // --- The keyspace. Both check the permissions again before every attempt, and leave refusals to the caller.
    Task<pb::KeyspaceResult> change(pb::ChangeKeyspace request);
    Task<pb::KeyspaceResult> read(pb::ReadKeyspace request, bool allow_stale = false);

    // --- The response: either reply() once, or send() any number of times and then end_stream().
    Task<> reply(std::string json, int status = kOk);
    Task<> send(std::string json);  // As one HTTP chunk, which is how some clients find the end of a message.
    Task<> end_stream();
    Task<> refuse(Error error);
    int http_status() const { return http_status_; }
    // Counts `bytes` against the gateway's memory limit until release(), or the end of the call. Throws at the limit.
    void hold(size_t bytes);
    void release(size_t bytes);
    // Waits for the memory that the result of a read may take. Throws if there is none in time. What is built from the
    // result is then counted, but not refused.
    Task<MemoryReservation> reserve_for_read(size_t bytes);
    // Call before rendering a result (runtime/async/loop_share.h).
    Task<> await_turn_for(const pb::KeyspaceResult& result);

    Shared& shared;
    HttpExchange& exchange;
    std::string_view operation = "Unknown";
    bool is_message_stream = false;  // An error can follow as one more message. Otherwise it cuts the response short.

 private:
    Task<> identify();
    Task<> guard_attempt();
    Task<> charge_stream();
    Need need() const;

    const uint64_t number_;
    const uint64_t since_us_;
    RequestAccess caller_;
    Access access_ = Access::kPublic;
    bool is_settled_ = false;
    bool has_written_ = false;
    std::string body_;
    bool has_read_ = false;
    MemoryReservation memory_{MemoryUse::kEtcdRequests};
    int http_status_ = kOk;
};

}  // namespace sandstore::etcd
