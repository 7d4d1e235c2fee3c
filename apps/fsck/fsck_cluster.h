// What fsck asks a cluster: the namespace of the leader, and the chunks of each node. Behind an interface, so that its
// judgement is tested without one.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "runtime/message.h"

namespace sandstore {

class FsckCluster {
 public:
    struct Question {
        std::string node;  // Its ChunkService; empty: the leader's FileService.
        Message request;
        uint32_t group = 0;  // Whose SnapshotStore takes a CheckPages.
    };

    virtual ~FsckCluster() = default;
    // All at once. The answers in the order of the questions: each one's reply, or RequestFailed.
    virtual std::vector<Message> ask(std::vector<Question> questions) = 0;
    virtual void pause(uint64_t microseconds) = 0;
    virtual uint64_t now_us() = 0;
};

}  // namespace sandstore
