// Requests in flight to other nodes. A node that is frozen or cut off sends no error, so a timeout alone would find it
// late: the owner is notified of slow requests, probes the nodes, and fails the requests that will get no reply.
#pragma once

#include <list>
#include <optional>
#include <set>

#include "messages/envelope.pb.h"
#include "services/cluster/world.h"

namespace sandstore::cluster {

class OpenCalls {
 public:
    using Probe = std::function<void(const std::string& node)>;
    using Selector = std::function<bool(const std::string& node, uint64_t sent_us)>;

    // Every `slow_us`, calls `probe` for each node with a request that is older than that.
    OpenCalls(const World& world, uint64_t slow_us, Probe probe)
        : world_(world), slow_us_(slow_us), probe_(std::move(probe)) {}

    // One attempt. It throws nothing: the reply may be RequestFailed.
    Task<Message> ask(std::string node, LocalAddress actor, Message request, uint64_t timeout_us);
    // Ends the selected requests with UNAVAILABLE. Their callers continue before this returns.
    void fail(const Selector& is_lost, std::string_view why);

 private:
    struct Call {
        std::string node;
        uint64_t sent_us;
        std::function<void(Message)> finish;
    };

    Task<> watch();

    const World& world_;
    const uint64_t slow_us_;
    const Probe probe_;
    std::list<Call> calls_;
    std::optional<Task<>> watcher_;
};

// The same attempt without supervision. An empty `node` is this one, and "@host:port" is an address.
Task<Message> ask_once(const World& world, std::string node, LocalAddress actor, Message request, uint64_t timeout_us);
const pb::Status& status_of(const Message& reply);

}  // namespace sandstore::cluster
