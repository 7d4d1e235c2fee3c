// Linearizable reads from the replicas of this node. Each waits for a read index that was asked for after it came, and
// then for the replica to have applied that much (Raft thesis, 6.4). One question to the leader is under way and one
// forming: so many reads cost one small message, and no content crosses the network.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "messages/envelope.pb.h"
#include "runtime/dispatcher.h"
#include "runtime/task.h"

namespace sandstore::cluster {

class LocalReads {
 public:
    explicit LocalReads(Dispatcher& dispatcher) : dispatcher_(dispatcher) {}

    // A QueryResult. Nothing: the replica is behind, or does not reach a leader; ask that one. Nobody checks the query.
    Task<std::optional<Message>> read(uint32_t group, Message query);
    void forget_idle();

 private:
    struct Replica {
        std::vector<std::function<void(std::optional<uint64_t> index)>> waiting;
        bool is_asking = false;
        std::optional<Task<>> questions;
        uint64_t avoided_until_us = 0;
    };

    Task<> keep_asking(uint32_t group, Replica& replica);

    Dispatcher& dispatcher_;
    std::map<uint32_t, Replica> replicas_;
};

}  // namespace sandstore::cluster
