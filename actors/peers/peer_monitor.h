// PeerMonitor: the node's one view of its peers and of itself (docs/design/faults.md). It probes all peers in rounds,
// and decides who is silent or on probation, who needs a relay, whether its own disks are slow, and what the
// cluster's time is.
//
// In:  StartPeers        once, before any connection.
//      PeerUp, PeerDown  from the transport.
//      PeerProbe         from the other monitors.
//      Drain             the node is about to stop.
//      ClusterStatus     this node's own line, for the members, its zone and its logs' free space.
//      QueryResult       the root group's clock, while the wall clocks are in dispute.
//      DiskReply, RequestFailed, TimerFired
// Out: PeerView          to the dispatcher and to the actors that choose nodes.
//      PeerUp, PeerDown  to the actors that track peers. A silent peer is down. A relayed one is down only for Raft.
//      PeerProbe, DiskRequest, ClusterStatusRequest
//
// In a large cluster, a peer that is well is probed only in every third to sixteenth round, so that an idle node costs
// no more with 64 members than with 9. One that misses a probe, or that another node cannot reach, is probed in every
// round.
//
// Silence is counted in rounds, not in time, so a node that was itself paused blames nobody. Apart from the time, the
// view only steers requests: no guarantee depends on it. It persists nothing.
//
// Invariants. Those with a function's name are asserted there.
// 1. A route is DIRECT exactly while the peer is connected and not silent. (check_route)
// 2. A relay is one hop: it is a third node with a DIRECT route, and leads only to a member. So relayed messages
//    cannot circle, and a removed node stays out. (check_route)
// 3. Raft is told that a peer is up only for a DIRECT route, because its messages are never relayed.
// 4. This node never distrusts a majority, so some nodes are always left to take the work. (judge_peers)
// 5. The cluster's time has at most one clock of each judge, and no minority of them can move it
//    (majority_clock.h). Leases and expiry go by that time, so one wrong clock deletes nothing early.
// 6. In a cluster of up to nine nodes, every connected peer is probed in every round. (plan_probes)
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "actors/peers/disk_probes.h"
#include "actors/peers/health_score.h"
#include "actors/peers/majority_clock.h"

namespace sandstore {

class PeerMonitor final : public Actor {
 public:
    void receive(Message message, Context& context) override;

 private:
    static constexpr uint32_t kRecentRounds = 2;

    struct Peer {
        pb::PeerView::Route route = pb::PeerView::DOWN;  // As the other actors were last told.
        std::string via;                                 // The relay. Empty unless the route is RELAYED.
        bool is_connected = false;                       // The transport's control link is up.
        bool was_connected = false;                      // At any time since this node started.
        bool takes_probes = false;                       // False for releases before 0.5, which never count as silent.
        // It has missed StartPeers.silent_rounds probes. That lasts until both connections answer again, or a new one
        // is made.
        bool is_silent = false;
        uint32_t unanswered_rounds =
            0;                       // Since its last reply, or since it connected. A rest does not start the count.
        uint64_t replied_round = 0;  // The value of `rounds_` when `reply` arrived.
        bool was_reply_overdue = false;  // `reply` took longer than kRecentRounds.
        bool rests = false;              // It is not probed in this round.
        bool is_suspected = false;       // Since the last round, another node has asked for a relay to it.
        pb::PeerProbe reply;             // Its process's last one over the control connection. Empty: none so far.
        pb::NodeCondition condition;     // As the peer, or its relay, has last reported.
        RecentSamples round_trips;       // In microseconds, without those that waited out a pause.
        // Its wall clock, and the time that a majority has confirmed to it, as bases (majority_clock.h). Both are empty
        // while it is not connected.
        std::optional<int64_t> clock_base_us;
        std::optional<int64_t> confirmed_base_us;

        HealthScore score;                           // How well it has served this node.
        std::optional<uint64_t> baseline_us;         // The round trip of this connection when all is well.
        uint64_t scored_us = 0;                      // When the score got its last sample.
        pb::Probation verdict = pb::PROBATION_NONE;  // That of the score, unless no majority is left without the peer.
        pb::Probation verdict_on_us = pb::PROBATION_NONE;  // The peer's `verdict` on this node, from its last probe.
        // The rounds for which one of the two verdicts has stood. Empty: a majority has blamed one of the nodes in that
        // time, so the link is not at fault.
        std::optional<uint32_t> disputed_rounds = 0;

        bool is_reachable() const { return route == pb::PeerView::DIRECT || route == pb::PeerView::RELAYED; }
        bool is_probed() const { return is_connected && takes_probes && !is_silent; }
        bool responds() const { return is_probed() && unanswered_rounds <= kRecentRounds; }
        bool has_poor_link() const;
        bool is_well() const;  // Neither node has anything against the other, and no probe is unanswered.
        void set_condition(const pb::NodeCondition& next);  // A graceful restart clears the score.
    };

    void on_peer_up(const pb::PeerUp& up, Context& context);
    void on_peer_down(const std::string& node, Context& context);
    void on_probe(const std::string& node, const pb::PeerProbe& probe, Context& context);
    void on_probe_reply(Peer& peer, const pb::PeerProbe& reply, Context& context);
    void on_own_status(const pb::NodeStatus& own);
    void begin_round(Context& context);
    bool is_awaited(const Peer& peer) const;
    bool is_congested() const;
    void plan_probes();
    void send_probes(const std::string& only, Context& context);
    pb::PeerProbe describe_self(const Context& context) const;

    // peer_monitor_scores.cc
    bool is_majority(int64_t nodes) const;
    void score_reply(Peer& peer, uint64_t sent_us, uint64_t now_us);
    void score_outage(Peer& peer, HealthScore::Outage outage);
    void judge_peers(Context& context);
    bool adopt_verdicts();  // Returns whether this node's condition has changed.
    void judge_disks(Context& context);
    uint64_t slow_sync_us() const;

    void judge_clocks(const Context& context);
    void choose_route(const std::string& node, Peer& peer, Context& context);
    void check_route(const std::string& node, const Peer& peer) const;
    const pb::PeerProbe::Sighting* sighting(const std::string& via, const std::string& node) const;
    bool has_better_link_elsewhere(const std::string& node) const;
    pb::PeerView make_view() const;
    void publish(bool is_due, Context& context);

    pb::StartPeers settings_;
    uint64_t rounds_ = 0;                    // Begun since the start.
    uint64_t new_link_round_ = 0;            // The round in which a peer last connected for the first time.
    uint64_t round_due_us_ = 0;              // When the timer of the next round should fire.
    uint64_t stalled_until_us_ = 0;          // When this node itself last ran late. Earlier probes are not scored.
    std::map<std::string, Peer> peers_;      // The other members, and any other connected node. Never this one.
    std::set<std::string> members_;          // Of the cluster, as of the last status. Empty: not known yet.
    std::set<std::string> voters_;           // Those of them that vote in the root group,
    std::set<std::string> metadata_drives_;  // and those that run with --metadata-drive.
    RequestId status_request_ = 0;           // For this node's own status. 0: none is in flight.
    std::string zone_;                       // This node's. Empty: it has none.
    pb::NodeCondition condition_;            // This node's.
    std::string announced_condition_;        // `condition_` as of the last round, serialized.
    HealthScore disk_score_;                 // How this node's disks compare with its peers'.
    DiskProbes disks_;
    MajorityClock clock_;
    std::string published_;                     // The last view, serialized without its measures.
    std::optional<int64_t> published_base_us_;  // The cluster's time in the last view that had measures.
    bool has_unseated_leaders_ = false;         // Raft's last view gave this node's leaders a reason to hand over.
};

}  // namespace sandstore
