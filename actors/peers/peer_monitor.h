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
#pragma once

#include <map>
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
        pb::PeerView::Route route = pb::PeerView::DOWN;
        std::string via;
        bool is_connected = false;
        bool was_connected = false;  // At any time since this node started.
        bool takes_probes = false;
        bool is_silent = false;  // Until both connections answer again, or a new one is made.
        uint32_t unanswered_rounds = 0;
        uint64_t replied_round = 0;      // When `reply` arrived.
        bool was_reply_overdue = false;  // It took longer than kRecentRounds.
        bool rests = false;              // It is not probed in this round.
        bool is_suspected = false;       // Since the last round, another node has asked for a relay to it.
        pb::PeerProbe reply;             // The last one over the control connection.
        pb::NodeCondition condition;
        RecentSamples round_trips;
        std::optional<int64_t> clock_base_us;  // See MajorityClock.
        std::optional<int64_t> confirmed_base_us;

        HealthScore score;
        std::optional<uint64_t> baseline_us;         // The round trip of this connection when all is well.
        uint64_t scored_us = 0;                      // When the score got its last sample.
        pb::Probation verdict = pb::PROBATION_NONE;  // That of the score, unless no majority is left without the peer.
        pb::Probation verdict_on_us = pb::PROBATION_NONE;
        // Since one of the two verdicts has stood. Empty: a majority has blamed one of the nodes in that time.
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
    const pb::PeerProbe::Sighting* sighting(const std::string& via, const std::string& node) const;
    bool has_better_link_elsewhere(const std::string& node) const;
    pb::PeerView make_view() const;
    void publish(bool is_due, Context& context);

    pb::StartPeers settings_;
    uint64_t rounds_ = 0;
    uint64_t new_link_round_ = 0;  // When a peer last connected for the first time.
    uint64_t round_due_us_ = 0;
    uint64_t stalled_until_us_ = 0;      // When this node itself last ran late.
    std::map<std::string, Peer> peers_;  // The other members, and any other connected node.
    std::set<std::string> members_;
    std::set<std::string> voters_;
    std::set<std::string> metadata_drives_;
    RequestId status_request_ = 0;
    std::string zone_;
    pb::NodeCondition condition_;
    std::string announced_condition_;  // As of the last round.
    HealthScore disk_score_;
    DiskProbes disks_;
    MajorityClock clock_;
    std::string published_;  // Without its measures.
    std::optional<int64_t> published_base_us_;
    bool has_unseated_leaders_ = false;
};

}  // namespace sandstore
