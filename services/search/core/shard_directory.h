// A cache of where the data replicas of search shards are, and of the order in which to try them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "runtime/task.h"

namespace sandstore::pb {
class Group;
}

namespace sandstore::s3 {
class Router;
}

namespace sandstore::search {

class ShardDirectory {
 public:
    enum class Order : uint8_t {
        kStable,  // The same on every node.
        kRead,    // This node first, and unreachable nodes last.
        kWrite,   // The leader first, and unreachable nodes last.
    };
    struct Location {
        uint32_t group = 0;
        std::vector<std::string> nodes;  // Empty: unknown so far.
        uint32_t reachable = 0;          // Of the nodes.
        // A failure is likely to pass: a data replica and a majority are reachable, or the lookup has yet to end.
        bool can_recover = false;
    };

    explicit ShardDirectory(s3::Router& router) : router_(router) {}

    // Waits only for this node's own copy of the root group, so it works without a majority. If that does not know the
    // shard, the leader is asked in the background: try again. It throws nothing.
    Task<Location> locate(std::string table, Order order);
    // Puts the node last for a few seconds, and has the shard looked up again.
    void note_failure(const std::string& table, const std::string& node);
    void note_success(const std::string& table, const std::string& node, const std::string& leader);

 private:
    struct Replica {
        std::string node;
        bool is_joining = false;
        uint64_t failed_until_us = 0;
    };
    struct Entry {
        uint32_t group = 0;
        uint64_t epoch = 0;
        std::vector<Replica> replicas;    // In the stable order.
        std::vector<std::string> voters;  // With the witnesses.
        bool is_missing = false;          // The root group's leader knew no such shard at the last lookup.
        std::string leader;
        uint64_t read_us = 0;         // When this node's copy of the root group was last read.
        uint64_t next_lookup_us = 0;  // The root group's leader is not asked earlier.
    };

    static void learn(const pb::Group& group, Entry* entry);
    Location location_of(const Entry& entry, Order order) const;
    void begin_lookup(const std::string& table);
    Task<> look_up(std::string table);
    void forget_idle();

    s3::Router& router_;
    std::map<std::string, Entry> entries_;  // By table.
    uint64_t forgot_us_ = 0;
    Errands lookups_;
};

}  // namespace sandstore::search
