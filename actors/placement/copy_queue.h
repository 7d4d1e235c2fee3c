// Copies that are to be made, in the order in which they were added, and which of them may begin now: each node that
// gets some has so many under way, and so many of their bytes, and gets no more bytes a second than --repair-rate says.
// So a large cluster repairs faster than a small one, and no disk is kept busy. A plain object, a part of the Mover.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "actors/chunk/chunk_key.h"

namespace sandstore {

class CopyQueue {
 public:
    // To each working disk of a node at once. Its ChunkService fetches some more, for its own Repairer.
    static constexpr size_t kCopiesMax = 8;
    static constexpr uint64_t kBytesMax = 64 * 1024 * 1024;  // Of those; a single one may have more.
    static constexpr uint64_t kAheadUs = 50'000;             // Of the rate: many small chunks need no timer each.

    struct Copy {
        ChunkKey key;
        std::string node;  // That gets it.
        uint64_t bytes = 0;
    };

    // For nodes that report no rate of their own. 0: as fast as it goes.
    void set_rate(uint64_t bytes_per_s) { bytes_per_s_ = bytes_per_s; }
    // What the node reports: its --repair-rate, and how many of its disks work.
    void set_node(const std::string& node, std::optional<uint64_t> bytes_per_s, size_t disks);
    uint64_t rate_of(const std::string& node) const;
    void add(Copy copy);
    // One that may begin now, and counts as begun. Nothing, and `wait_us` is not 0: the rate lets one begin after so
    // long.
    std::optional<Copy> begin(uint64_t now_us, uint64_t* wait_us);
    void end(const Copy& copy);
    // Ends a copy that its node has refused for its own rate, and makes it the next one for that node at `at_us`.
    void retry(const Copy& copy, uint64_t at_us);
    // Removes and returns the node's copies that have not begun.
    std::deque<Copy> take_waiting(const std::string& node);
    // Forgets all. What the nodes got lately still counts for their rate.
    void clear();

    bool idle() const { return waiting_ + under_way_ == 0; }
    size_t copies() const { return waiting_ + under_way_; }
    uint64_t bytes() const { return bytes_; }  // Of those.

 private:
    struct Node {
        std::deque<Copy> waiting;
        std::optional<uint64_t> bytes_per_s;
        size_t disks = 1;
        size_t under_way = 0;
        uint64_t bytes_under_way = 0;
        uint64_t paid_until_us = 0;  // What it has got so far is as much as the rate allows until then.
    };

    std::map<std::string, Node> nodes_;
    uint64_t bytes_per_s_ = 0;
    size_t waiting_ = 0;
    size_t under_way_ = 0;
    uint64_t bytes_ = 0;
};

// How many bytes a second there were lately.
class RecentRate {
 public:
    static constexpr uint64_t kSeconds = 10;

    void add(uint64_t bytes, uint64_t now_us);
    uint64_t bytes_per_s(uint64_t now_us) const;

 private:
    struct Second {
        uint64_t number = 0;
        uint64_t bytes = 0;
    };
    std::deque<Second> seconds_;  // With some, oldest first: at most kSeconds.
};

}  // namespace sandstore
