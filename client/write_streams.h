// The order in which the writes of a stream commit (ClientWrite.stream in messages/client.proto).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <set>
#include <utility>
#include <vector>

namespace sandstore {

class WriteStreams {
 public:
    // Adds a write operation at the end of a stream. Stream 0 is no stream: its writes never wait and never fail here.
    void add(uint64_t stream, uint64_t operation) {
        if (stream != 0) writes_[stream].push_back(operation);
    }
    bool is_first(uint64_t stream, uint64_t operation) const {
        return stream == 0 || writes_.at(stream).front() == operation;
    }
    bool has_failed(uint64_t stream) const { return failed_.contains(stream); }

    // Removes an operation that has committed or failed.
    void end(uint64_t stream, uint64_t operation, bool committed) {
        if (stream == 0) return;
        if (!committed) fail(stream);
        std::deque<uint64_t>& writes = writes_.at(stream);
        std::erase(writes, operation);
        if (writes.empty()) {
            writes_.erase(stream);
        } else {
            ready_.push_back(writes.front());
        }
    }
    // Cancels the writes of this stream that have not begun to commit, and all that arrive later.
    void fail(uint64_t stream) {
        if (stream != 0) failed_.insert(stream);
        if (failed_.size() > kFailedStreamsMax) failed_.erase(failed_.begin());
    }
    // Returns the operations that have become the first of their stream. One may be named more than once.
    std::vector<uint64_t> take_ready() { return std::exchange(ready_, {}); }

 private:
    static constexpr size_t kFailedStreamsMax = 4096;  // The lowest numbers are forgotten first.

    std::map<uint64_t, std::deque<uint64_t>> writes_;
    std::set<uint64_t> failed_;
    std::vector<uint64_t> ready_;
};

}  // namespace sandstore
