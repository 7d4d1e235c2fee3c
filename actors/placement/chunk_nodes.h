// What is known of the nodes that may hold chunks: who is a member and where, who is up, how full each one is. Which of
// them get a chunk is not decided here (placement.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "actors/placement/failure_domains.h"
#include "messages/chunk.pb.h"
#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"
#include "runtime/peer_table.h"
#include "runtime/usable_capacity.h"

namespace sandstore {

class ChunkNodes {
 public:
    struct Node {
        bool is_listed = false;      // In the last view.
        bool is_configured = false;  // In the configuration.
        bool is_leaving = false;     // Likewise, but not for long.
        bool is_member = false;      // May get chunks.
        bool is_up = false;
        bool takes_writes = true;  // As it says itself.
        bool has_stats = false;
        bool has_full_index = false;
        bool takes_parts = false;  // Of chunks; an older program does not.
        std::string address;
        std::string zone;  // Empty: not known.
        std::string rack;  // Of those in its zone.
        std::string host;
        uint64_t chunk_bytes = 0;
        uint64_t disk_total_bytes = 0;
        uint64_t disk_free_bytes = 0;
        uint64_t disk_reserve_bytes = 0;  // Of those that are free: not for chunks.
        uint64_t promised_bytes = 0;      // Placed here since it last reported.

        bool serves() const { return is_up && takes_writes; }
        bool full() const { return has_stats && disk_total_bytes > 0 && disk_free_bytes <= disk_reserve_bytes; }
        bool nearly_full() const {
            return has_stats && disk_total_bytes > 0 &&
                   disk_free_bytes < disk_reserve_bytes + disk_total_bytes / 100 * kNearlyFullPercent;
        }
    };
    using Nodes = std::map<std::string, Node, std::less<>>;

    // A view without members changes nothing: discovery that fails must not make nodes disappear.
    void set_members(const pb::ClusterView& view);
    // From the log: whoever is in it and not about to leave may hold chunks, once an address of it is known. Until
    // there is one, discovery decides. Discovery's addresses go before those that the log keeps.
    void set_configuration(const pb::RaftConfiguration& configuration);
    void set_up(std::string_view node, bool up);
    void set_view(const pb::PeerView& view) { peers_.set(view); }
    // What others than members say is ignored once there are members.
    void set_stats(const pb::ChunkStats& stats);
    // A chunk was placed there: it counts as load until the node, which must be known, reports.
    void promise(std::string_view node, uint64_t chunk_bytes);

    const Nodes& all() const { return nodes_; }                // Members and others, by id.
    std::string_view address_of(std::string_view node) const;  // Empty: unknown.
    uint32_t copies_of(uint32_t wanted) const;                 // No more than there are members.
    bool all_take_parts(const pb::ChunkPlace& place) const;    // The nodes there.
    uint64_t disk_total_bytes() const;                         // Over all members that have reported.
    uint64_t disk_free_bytes() const;
    bool is_avoided(std::string_view node) const { return peers_.rank_for_chunks(node) >= PeerTable::Rank::kImpaired; }
    UsableCapacity usable_capacity() const;  // Of the members that are up.

    // The result refers to `node` and to this object, and is valid until the next change to either.
    Location location_of(std::string_view node) const;
    const FailureDomains& domains() const { return domains_; }   // Of the members, up or down.
    uint64_t labels_version() const { return labels_version_; }  // Rises whenever a node's label changes.

 private:
    static constexpr uint64_t kNearlyFullPercent = 5;  // Of the disk free: such a node comes last.
    static constexpr size_t kNodesKeptMax = 4096;      // Heard of before the members are known.

    void decide_members();
    bool relabel(std::string_view id, Node* node);  // Returns whether the labels changed.
    Node* known_or_new(std::string_view node);

    Nodes nodes_;
    PeerTable peers_;
    NodeLabels labels_;
    FailureDomains domains_;
    uint64_t labels_version_ = 0;
    size_t member_count_ = 0;
    bool has_configuration_ = false;
};

}  // namespace sandstore
