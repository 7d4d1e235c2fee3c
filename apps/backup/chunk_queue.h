// Reads chunks of a backup in a known order with few requests: neighbours in a pack share one, and several are in
// flight.
#pragma once

#include <deque>
#include <map>
#include <memory>

#include "apps/backup/stored_chunks.h"

namespace sandstore {

class ChunkQueue {
 public:
    static constexpr size_t kLookAhead = 8192;  // Push about this many chunks before they are needed.

    explicit ChunkQueue(StoredChunks& stored) : stored_(stored) {}

    void push(pb::BackupChunk chunk) { waiting_.push_back(std::move(chunk)); }
    size_t size() const { return waiting_.size() + planned_.size(); }
    // Both remove the oldest chunk. pop() has the result of StoredChunks::read().
    std::string pop(Payload* bytes);
    void skip();

 private:
    struct Fetch {
        StoredChunks::Location from;
        uint64_t length = 0;
        bool is_done = false;
        Payload stored = {};
        Payload decoded = {};  // Of a chunk in its own file, which many extents may use.
    };
    struct Planned {
        pb::BackupChunk chunk;
        std::shared_ptr<Fetch> fetch;
        uint64_t offset = 0;       // In the file.
        uint64_t added_bytes = 0;  // To the fetch.
    };

    void plan();
    void complete(Fetch* fetch);

    StoredChunks& stored_;
    std::deque<pb::BackupChunk> waiting_;
    std::deque<Planned> planned_;
    uint64_t planned_bytes_ = 0;
    std::deque<std::weak_ptr<Fetch>> pending_;
};

}  // namespace sandstore
