// Sends ShardCalls to nodes. A call may take long, so a timeout alone would find a frozen or partitioned node late:
// nodes with slow calls are pinged, and their calls fail when a ping goes unanswered.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "runtime/message.h"
#include "runtime/task.h"

namespace sandstore::s3 {
struct World;
}

namespace sandstore::search {

class NodeCaller {
 public:
    explicit NodeCaller(const s3::World& world) : world_(world) {}

    // Returns a ShardReply or RequestFailed.
    Task<Message> ask(std::string node, Message call, uint64_t timeout_us);

 private:
    struct OpenCall {
        std::string node;
        uint64_t since_us;
        std::function<void(Message)> done;
    };
    // Shared with the dispatcher's callbacks, which may outlive this object.
    struct Calls {
        void finish(uint64_t id, Message reply);
        void fail_all(const std::string& node, uint64_t until_us);

        std::map<uint64_t, OpenCall> open;
        std::set<std::string> pinged;
        std::map<std::string, uint64_t> heard_us;  // By node: when the last ping that it answered was sent.
    };

    void ping(const std::string& node);
    Task<> watch();

    const s3::World& world_;
    const std::shared_ptr<Calls> calls_ = std::make_shared<Calls>();
    uint64_t last_id_ = 0;
    bool is_watching_ = false;
    Errands watcher_;
};

}  // namespace sandstore::search
