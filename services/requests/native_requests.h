// Makes the records of the native protocol, which commands, the client library and mounts use. It pairs each request
// with its reply at the transport, so it works with and without authentication. The usual request leaves no record,
// and costs no allocation here.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "net/transport.h"
#include "runtime/request_trace.h"
#include "services/access/gatekeeper.h"
#include "services/requests/inode_paths.h"

namespace sandstore::requests {

class NativeRequests final : private ClientObserver {
 public:
    // `keeper` is null without authentication. All arguments must outlive this.
    NativeRequests(Transport& transport, Dispatcher& dispatcher, const Gatekeeper* keeper, RequestSink& sink,
                   DelayedCalls::Sleep sleep);
    NativeRequests(const NativeRequests&) = delete;
    ~NativeRequests() override { transport_.set_observer(nullptr); }

 private:
    // One operation of Mutation or Query.
    struct Shape {
        std::string_view name;
        const google::protobuf::FieldDescriptor* operation = nullptr;
        const google::protobuf::FieldDescriptor* place = nullptr;  // Its At, if it has exactly one.
    };
    struct Open {
        std::shared_ptr<const Guest> client;
        std::string_view operation;
        std::string_view lead;  // Of `number` in the record's path, such as "inode ". Empty: there is no number.
        uint64_t number = 0;
        std::string path;
        uint64_t started_us = 0, deadline_us = 0;
        uint64_t received_bytes = 0;
        TimeUse use = TimeUse::kMetadata;
        bool is_open_ended = false;
        bool is_node_probe = false;  // A node asks for the status of this one.
    };
    using Key = std::pair<uint64_t, uint64_t>;  // The connection and the request's ID.
    struct KeyHash {
        size_t operator()(const Key& key) const noexcept { return key.first * 0x9e3779b9 + key.second; }
    };
    using OpenMap = std::unordered_map<Key, Open, KeyHash>;

    void on_refused(const Inbound& client, const pb::Status& why) override;
    void on_request(const Inbound& client, const Message& request) override;
    void on_reply(uint64_t connection, const Message& reply) override;
    void on_closed(uint64_t connection) override { clients_.erase(connection); }

    void describe(const pb::Envelope& request, Open* open);
    bool keeps_outcome(pb::StatusCode code, uint64_t now_us);
    void record(uint64_t id, const Open& open, const pb::Status& outcome, uint64_t sent_bytes, uint64_t now_us);
    Task<> expire_overdue();

    Transport& transport_;
    Dispatcher& dispatcher_;
    const Gatekeeper* const keeper_;
    RequestSink& sink_;
    const DelayedCalls::Sleep sleep_;
    InodePaths paths_{dispatcher_, sink_, sleep_};
    std::array<std::vector<Shape>, 2> shapes_;  // Of Query and of Mutation, by field number.
    std::unordered_map<uint64_t, std::shared_ptr<const Guest>> clients_;
    OpenMap open_;
    std::vector<OpenMap::node_type> spare_;
    uint64_t miss_second_ = 0, misses_ = 0;  // In that second.
    std::optional<Task<>> expiry_;
};

}  // namespace sandstore::requests
