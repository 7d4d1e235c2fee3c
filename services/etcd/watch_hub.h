// Follows the keyspace's history for all watches of one node, with one long poll. It keeps no events: it marks the
// watches that have something to read, and moves the others forward. A watch then reads its events from the keyspace
// at its client's pace, so a slow client costs no memory and delays nobody.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "services/etcd/keyspace_client.h"

namespace sandstore::etcd {

// It does nothing while there are no watches. It must outlive them.
class WatchHub {
 public:
    struct Watch {
        std::string key;
        std::string range_end;
        int64_t next_revision = 0;  // All earlier events were delivered.
        bool is_behind = false;     // The hub leaves next_revision alone until the owner calls catch_up().
        std::optional<Error> failure;
        std::function<void()> wake;  // Called when is_behind or failure is set. It must not call the hub.
    };

    explicit WatchHub(KeyspaceClient& client) : client_(client) {}

    // `revision` is the keyspace's current one, from a linearizable read. The watch must be removed before it is
    // destroyed.
    void add(Watch* watch, int64_t revision);
    void remove(Watch* watch) { watches_.erase(watch); }
    // The owner has delivered all events before `next_revision`.
    void catch_up(Watch* watch, int64_t next_revision) const;

    size_t size() const { return watches_.size(); }

 private:
    Task<> follow();
    void distribute(const pb::KeyspaceResult& page);
    Task<> check_health();
    void fail_all(const Error& error);

    KeyspaceClient& client_;
    std::set<Watch*> watches_;
    uint32_t group_ = 0;
    int64_t next_revision_ = 0;  // With next_event_, the first event that was not examined.
    uint32_t next_event_ = 0;
    uint64_t restarts_ = 0;
    std::optional<Task<>> follower_;
    std::optional<Task<>> checker_;
};

}  // namespace sandstore::etcd
