// Failure domains: the one rule by which table ranges, chunks and stripes are spread over nodes, hosts, racks and
// zones. No I/O.
//
// A "piece" is a replica or a fragment. Each kind of data survives the loss of a certain number of its pieces, and no
// domain may hold more than that. Placement puts each piece where its Crowding is lowest, and repair moves a piece only
// where its Crowding is strictly lower. Crowding is the marginal cost of a convex function over nested domains, so
// repair always ends, and ends at the best placement that the available nodes allow.
//
// A node without a label shares a domain with no other. Zones count only if the members name at least two, and
// likewise racks: one name alone is no evidence that any node is elsewhere. Hosts count if there are two, and a node
// without a host label is a host of its own. Within the limit, pieces are also spread evenly over the hosts.
#pragma once

#include <array>
#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/chunk.pb.h"
#include "messages/cluster.pb.h"
#include "messages/raft.pb.h"

namespace sandstore {

// Where a node is. The strings belong to the caller.
struct Location {
    std::string_view node;
    std::string_view zone;       // Empty: unknown.
    std::string_view rack;       // Local to the zone. Empty: unknown.
    std::string_view host = {};  // Unique in the cluster. Empty: the node has a host to itself.
};
using Locations = std::vector<Location>;

// The cost of one piece's location, compared lexicographically. All zero: the piece adds no risk.
using Crowding = std::array<size_t, 9>;

// How the pieces of one range, chunk or stripe are to be spread. The default only keeps them on different nodes.
struct SpreadRule {
    size_t per_domain_max = 1;
    bool by_zone = false;
    bool by_rack = false;
    bool by_host = false;
    // There are enough zones, racks or hosts for all pieces. That limit then outranks one node per fragment.
    bool zones_suffice = false;
    bool racks_suffice = false;
    bool hosts_suffice = false;
    // A host's even share of the pieces. More is no overload, but costs more than a host that has fewer.
    size_t per_host_even = 1;

    bool has_domains() const { return by_zone || by_rack || by_host; }

    // Returns the cost of a piece at `location`, given the locations of the other pieces.
    Crowding crowding(const Location& location, std::span<const Location> others) const;

    // Returns "on node-1", "on host h1", "in zone a" or "in rack r1 of zone a" for a node that holds several of
    // `pieces` or a domain that holds too many, and sets `count` to their number. Returns "" if there is none.
    std::string overloaded_domain(std::span<const Location> pieces, size_t* count) const;

    // Returns how many of `nodes` can get a piece each without overloading a domain, up to `wanted`.
    size_t capacity(std::span<const Location> nodes, size_t wanted) const;
};

// Finds any two pieces that share a domain.
inline constexpr SpreadRule kNoSharedDomain{.by_zone = true, .by_rack = true, .by_host = true};

// The zones, racks and hosts of a cluster. Keeps no reference to `members`.
class FailureDomains {
 public:
    FailureDomains() = default;
    explicit FailureDomains(std::span<const Location> members);

    SpreadRule rule_for_voters(size_t voters) const;               // A majority must survive.
    SpreadRule rule_for_replicas(size_t replicas) const;           // One replica must survive.
    SpreadRule rule_for_stripe(size_t data, size_t parity) const;  // `data` fragments must survive.

 private:
    struct Level {
        size_t named = 0;      // Distinct domains, counted only as far as any rule needs.
        size_t unlabeled = 0;  // Nodes.
    };

    SpreadRule rule(size_t pieces, size_t tolerated) const;

    Level zones_;
    Level racks_;
    bool has_hosts_ = false;
    // How many pieces the members take, one per node, if no host takes more than the index.
    std::array<size_t, 17> host_capacity_{};
};

// The zone and rack of each node: those that it has recorded in the log (--zone, --rack), or else from this node's
// discovery, or else as the node itself reported them. A node that joined by itself is in no other node's --peers.
// A node's host (--host) is known only from the log.
class NodeLabels {
 public:
    struct Labels {
        std::string zone;
        std::string rack;
        std::string host = {};
        bool operator==(const Labels&) const = default;
    };

    // Replaces the labels from discovery. A view without members changes nothing.
    void set_view(const pb::ClusterView& view);
    void set_configuration(const pb::RaftConfiguration& configuration);
    void set_reported(const pb::ChunkStats& stats);
    Labels of(std::string_view node) const;  // Empty if unknown.

 private:
    static constexpr size_t kReportsMax = 4096;

    std::map<std::string, Labels, std::less<>> recorded_;
    std::map<std::string, Labels, std::less<>> listed_;
    std::map<std::string, Labels, std::less<>> reported_;
};

}  // namespace sandstore
