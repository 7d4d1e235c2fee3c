// Single questions to the StatusServices of nodes, for the commands that look after a cluster. Unlike the client
// library it repeats nothing by itself: who changes a cluster must know what each request did.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/status/status_timeouts.h"
#include "messages/envelope.pb.h"
#include "runtime/message.h"

namespace sandstore {

class NodeCalls {
 public:
    explicit NodeCalls(std::vector<std::string> servers);
    ~NodeCalls();
    NodeCalls(const NodeCalls&) = delete;
    NodeCalls& operator=(const NodeCalls&) = delete;

    // Asks the server that answered last, or one after the other until one answers. Nothing: `error` has what each
    // said.
    std::optional<pb::ClusterStatus> cluster_status(const pb::ClusterStatusRequest& request, uint64_t timeout_us,
                                                    std::string* error);
    // The server waits `node_timeout_ms` for each other node, but at most half of `timeout_us`.
    std::optional<pb::ClusterStatus> cluster_status(bool state_hash, uint64_t timeout_us, std::string* error,
                                                    uint32_t node_timeout_ms = kStatusNodeTimeoutDefaultMs);
    // Whether the cluster refused the caller in the last cluster_status(), so that retrying is pointless.
    bool was_denied() const { return was_denied_; }
    // For a person, of the `error` of the last cluster_status().
    std::string why_no_status(const std::string& error) const;
    // Of the server that answered last, or at first of the one that connects first: its reply, or RequestFailed.
    Message ask(Message request, uint64_t timeout_us);
    // Of actors of any nodes, all at once; the answers in the order of the questions.
    struct Question {
        std::string address;  // host:port
        pb::ActorKind actor{};
        Message request;
        uint32_t instance = 0;
    };
    std::vector<Message> ask_all(std::vector<Question> questions, uint64_t timeout_us);
    const std::string& server() const { return servers_[current_]; }
    void use_next_server() { current_ = (current_ + 1) % servers_.size(); }
    // More nodes that may be asked, as found in a status.
    void learn(const pb::ClusterStatus& status);

    uint64_t now_us() const;
    void pause(uint64_t microseconds);

 private:
    struct Inside;

    std::vector<std::string> servers_;
    size_t current_ = 0;
    bool was_denied_ = false;
    std::unique_ptr<Inside> inside_;
};

}  // namespace sandstore
