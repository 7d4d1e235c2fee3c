// Sends ShardCalls to nodes. A call may take long, so nodes with slow calls are pinged, and their calls fail when a
// ping goes unanswered.
#pragma once

#include "services/cluster/open_calls.h"

namespace sandstore::search {

class NodeCaller {
 public:
    explicit NodeCaller(const cluster::World& world);

    // Returns a ShardReply or RequestFailed.
    Task<Message> ask(std::string node, Message call, uint64_t timeout_us);
    void cancel(const std::string& node, uint64_t search_id);

 private:
    Task<> ping(std::string node);
    Task<> send_cancellation(std::string node, uint64_t search_id);

    const cluster::World& world_;
    std::map<std::string, uint64_t> heard_us_;  // By node: when the last ping that it answered was sent.
    cluster::OpenCalls calls_;
    Errands pings_;
};

}  // namespace sandstore::search
