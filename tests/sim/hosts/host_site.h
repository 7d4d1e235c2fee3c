// A simulated cluster of hosts with one node for each drive, a client that remembers its acknowledged writes, and a
// view of the disks that no health check takes part in. Every function throws std::runtime_error on a broken promise.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "messages/cluster.pb.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {

using Drives = std::set<std::string>;

void require(bool holds, const std::string& otherwise);

// What the running nodes hold of every chunk, stripe and Raft group.
struct DiskView {
    struct Item {
        std::vector<Drives> pieces;  // The nodes that have each replica, fragment or vote.
        size_t needed = 0;
        auto operator<=>(const Item&) const = default;
    };
    std::map<Item, std::string> items;  // With the name of an example.
    uint64_t stored_bytes = 0;          // Of the chunks and fragments in their places.

    std::string lost_without(const Drives& failed) const;  // Names an item that is unavailable then, or returns "".
};

class HostSite {
 public:
    static constexpr uint64_t kSecondUs = 1'000'000;
    static constexpr uint64_t kLargeBytes = 256 << 10;
    static constexpr uint64_t kSmallBytes = 700;

    // `drives`: of each host. The nodes of `spare_hosts`, one for each entry, join when they are started.
    HostSite(const std::vector<int>& drives, const std::vector<std::string>& spare_hosts, uint64_t seed,
             SimOptions options);

    SimCluster& cluster() { return cluster_; }
    const std::map<std::string, Drives>& hosts() const { return hosts_; }  // Of the members.
    Drives running();
    void run_for(uint64_t duration_us) { cluster_.runtime().run_for(duration_us); }

    void cut_power(const Drives& drives);
    void destroy(const Drives& drives);  // A later start finds them empty.
    void start(const Drives& drives);    // Also spares.

    void set_coding(uint32_t data, uint32_t parity);  // Of the root directory.
    void make_table();
    // An upload is erasure-coded at once. Other writes are replicated until the Coder's next round.
    void write_file(uint64_t bytes, bool is_upload = true);
    void write_rows();  // One in each table.
    void read_everything();

    pb::ClusterStatus status();  // From the leader. Empty without one.
    // With `only_newest`, it has only the chunks of the last file.
    DiskView view_disks(bool only_newest = false);
    void await(const std::string& what, const std::function<bool(const pb::ClusterStatus&)>& holds);
    // Until health passes, nothing is left to copy, and health reports the promised margin.
    void await_margin(int32_t drives, int32_t hosts);

    // Any two running drives may fail, and with `any_host` each host.
    void require_promise(const DiskView& disks, bool any_host);
    // No verdict or figure of the cluster's status is better than the disks.
    void require_true_signals();

    // The bytes that Movers have asked each node to copy.
    const std::map<std::string, uint64_t>& copied_bytes() const { return copied_bytes_; }
    uint64_t bytes_on(const Drives& drives);

 private:
    Message ask(const std::string& node, pb::ActorKind actor, Message request);
    Message ask_table(uint32_t group, Message request);
    std::map<ChunkKey, pb::ChunkPlace> places();
    std::map<ChunkKey, uint64_t> chunks_on(const std::string& node);  // The intact ones, with their lengths.
    void view_group(uint32_t group, DiskView* view);

    const std::map<std::string, std::string> labels_;
    SimCluster cluster_;
    std::map<std::string, Drives> hosts_;
    std::map<std::string, std::string> files_;
    std::map<uint32_t, std::string> rows_;  // By group.
    ChunkKey newest_after_;                 // The last chunk before the last file.
    uint64_t writes_ = 0;
    std::map<std::string, uint64_t> copied_bytes_;
};

}  // namespace sandstore
