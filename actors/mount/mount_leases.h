// The mount's read leases (docs/design/read-leases.md): which queries it can answer itself, and for how long.
//
// Invariant: the cache has only keys that the leader has in this epoch and generation, and no change that the mount has
// heard of has overtaken them. An answer from it needs a lease on each of its keys. A handover drops the leases.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "actors/fs/lease_key.h"
#include "actors/mount/lease_cache.h"
#include "actors/mount/lease_terms.h"
#include "actors/mount/mount_part.h"

namespace sandstore {

class MountLeases : public MountPart {
 public:
    using MountPart::MountPart;

    // Returns the cluster's response to a stat or a listing, if the leases cover it.
    std::optional<pb::QueryResult> answer(const pb::Query& query, const Context& context);
    uint64_t inode_at(const EntryName& name) const;  // Only a hint: the lease may be over.
    // Of the lease on the inode. 0: there is none.
    uint64_t time_left_us(uint64_t inode, const Context& context);
    // Returns until when the leases say that the name leads to this inode, and cover the inode. 0: they do not.
    uint64_t use_entry(const EntryName& name, uint64_t inode, const Context& context);

    // Sends a stat, a listing or a watch with a request for leases. Runs `then` when the changes in the response have
    // been taken in.
    void ask(pb::Query query, Then then, Context& context, uint64_t timeout_us = 0);
    // Returns `then`, extended to keep the cache current if the request is a mutation or a write.
    Then follow(const Message& request, Then then);
    // Whether the next watch is to be sent at once, because the leader waits for it.
    bool take_urgency() { return std::exchange(is_urgent_, false); }

    // --- Changes
    void forget(uint64_t inode);
    void forget(const EntryName& name);  // Another client has changed it. An empty name stands for all.
    void forget_tree(uint64_t directory);
    void forget_all();
    void note_deferred(const EntryName& name);  // It exists, but the cluster does not have it yet.

 private:
    // The state at the time when a request was sent.
    struct Sent {
        uint64_t generation = 0;
        RecentChanges::Moment known;
        uint64_t now_us = 0;
        uint64_t wall_us = 0;
    };
    // What a mutation changes, as far as the request shows.
    struct OwnChange {
        std::vector<LeaseKey> keys;
        std::optional<EntryName> made;
        std::optional<EntryName> removed;
        bool is_opaque = false;  // It may change other things.
    };

    static OwnChange change_of(const Message& request);
    bool may_lease() const;
    uint64_t use(const LeaseKey& key, const Context& context);  // Of a cached key: as LeaseTerms::use().
    bool is_busy(const LeaseKey& key) const { return busy_.contains(key); }
    bool fill(uint64_t inode, pb::Attributes* attributes, const Context& context);
    bool is_usable(const LeaseKey& key, const std::set<LeaseKey>& refused, RecentChanges::Moment known) const;
    void add_request(pb::Query* query, const Context& context);
    void take_epoch(const pb::Query& query, const Sent& sent, pb::QueryResult* result);
    void take_renewal(const pb::Query& query, const Sent& sent, const pb::QueryResult& result);
    void take_answer(const pb::Query& query, const Sent& sent, const pb::QueryResult& result);
    void take_result(const OwnChange& change, const Sent& sent, const Message& reply);
    void end_change(const OwnChange& change);
    void note(const LeaseKey& key, By by);
    void begin_generation(uint64_t after);

    LeaseCache cache_;
    RecentChanges changes_;         // Unlike Mount::changes, it has what the leader reports of own mutations.
    std::multiset<LeaseKey> busy_;  // Own mutations of these are in flight.
    LeaseTerms terms_;
    uint64_t epoch_ = 0;       // The leader's latest ReadLeaseGrant.epoch.
    uint64_t generation_ = 1;  // Rises whenever the mount gives up all its leases.
    bool is_urgent_ = false;   // See take_urgency().

    // The leader filters the changes once the mount has declared which inodes it knows.
    std::optional<uint64_t> barrier_;     // The inodes of calls before this one are not known to the leader.
    bool has_declared_ = false;           // A watch of this generation has carried the filter.
    bool is_filtered_ = false;            // The leader has confirmed that it has the filter.
    uint64_t incomplete_generation_ = 0;  // Its filter lacks an inode.
};

}  // namespace sandstore
