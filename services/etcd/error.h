// How a request to the etcd gateway fails. An Error is thrown where the failure is found and caught where the response
// is written. It never reaches an actor.
#pragma once

#include <cstdint>
#include <stdexcept>
#include <string>
#include <string_view>

#include "messages/common.pb.h"
#include "messages/keyspace.pb.h"
#include "net/grpc/code.h"

namespace sandstore::etcd {

using Code = grpc::Code;

// Clients compare these texts, so they are etcd's, word for word.
inline constexpr std::string_view kTimedOut = "etcdserver: request timed out";  // A write may have been applied.
inline constexpr std::string_view kNoLeader = "etcdserver: no leader";
inline constexpr std::string_view kNoSpace = "etcdserver: mvcc: database space exceeded";
inline constexpr std::string_view kTooManyRequests = "etcdserver: too many requests";
inline constexpr std::string_view kRequestTooLarge = "etcdserver: request is too large";
inline constexpr std::string_view kInvalidToken = "etcdserver: invalid auth token";
inline constexpr std::string_view kPermissionDenied = "etcdserver: permission denied";

struct Error : std::runtime_error {
    Error(Code grpc_code, std::string_view message, std::string_view why = "");

    std::string json() const;         // The body of a response.
    std::string stream_json() const;  // The last message of a stream.
    pb::Status outcome() const;       // For the audit log and the metrics of refusals.

    Code code;
    int http_status;
    std::string reason;  // Explains what etcd's fixed message leaves out. May be empty.
    uint32_t retry_after_ms = 0;
};

// These throw an Error; the last two return if there is no failure.
[[noreturn]] void fail(Code code, std::string_view message, std::string_view reason = "");
void demand(pb::KeyspaceResult::Refusal refusal);
void demand(const pb::Status& status);

}  // namespace sandstore::etcd
