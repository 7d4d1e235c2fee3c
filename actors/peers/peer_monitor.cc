#include "actors/peers/peer_monitor.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "runtime/check.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/node_condition.h"
#include "runtime/peer_table.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint64_t kRoundsPerReport = 4;
constexpr size_t kRoundsPerPadding = 8;
constexpr size_t kAlwaysProbedPeersMax = 8;
constexpr size_t kProbesPerRound = 4;  // With more peers: to those that are well, as far as kRoundsPerProbeMax allows.
constexpr size_t kRoundsPerProbeMax = 16;
constexpr uint64_t kOwnStatusTimeoutUs = 5'000'000;

constexpr pb::ActorKind kPeerTrackers[] = {pb::ACTOR_FILES, pb::ACTOR_CHUNKS, pb::ACTOR_REPAIRER,
                                           pb::ACTOR_MOVER, pb::ACTOR_CODER,  pb::ACTOR_BALANCER};
constexpr pb::ActorKind kNodeChoosers[] = {pb::ACTOR_FILES, pb::ACTOR_MOVER, pb::ACTOR_STRIPES, pb::ACTOR_GROUPS};

// A link with a wrong MTU passes small packets only. This is longer than a jumbo frame, and blocks such a connection.
Payload padding_if(bool is_padded) {
    constexpr size_t kPaddingBytes = 9'100;
    return is_padded ? Payload(std::string(kPaddingBytes, '\0')) : Payload();
}

size_t rounds_per_probe(size_t peers) {
    if (peers <= kAlwaysProbedPeersMax) return 1;
    return std::min((peers + kProbesPerRound - 1) / kProbesPerRound, kRoundsPerProbeMax);
}

int64_t base_of(uint64_t wall_us, uint64_t monotonic_us) {
    return static_cast<int64_t>(wall_us - monotonic_us);
}

Message peer_news(const std::string& node, bool is_up) {
    Message news;
    is_up ? news->mutable_peer_up()->set_node_id(node) : news->mutable_peer_down()->set_node_id(node);
    return news;
}

}  // namespace

void PeerMonitor::receive(Message message, Context& context) {
    if (context.now_us() > round_due_us_ + settings_.late_us()) stalled_until_us_ = context.now_us();
    if (message->reply_to() != 0) {
        if (disks_.on_reply(message, context)) return;
        if (message->reply_to() == status_request_) status_request_ = 0;
        if (const pb::QueryResult& log = message->query_result(); log.clock_us() != 0)
            clock_.set_floor(base_of(log.clock_us() + log.clock_age_us(), context.now_us()));
        for (const pb::NodeStatus& own : message->cluster_status().nodes()) on_own_status(own);
        return publish(false, context);
    }
    switch (message->body_case()) {
        case pb::Envelope::kStartPeers:
            SANDSTORE_CHECK(rounds_ == 0, "a second start would double the rounds");
            settings_ = message->start_peers();
            disks_.start(settings_);
            return begin_round(context);
        case pb::Envelope::kTimerFired:
            return begin_round(context);
        case pb::Envelope::kPeerUp:
            return on_peer_up(message->peer_up(), context);
        case pb::Envelope::kPeerDown:
            return on_peer_down(message->peer_down().node_id(), context);
        case pb::Envelope::kPeerProbe:
            return on_probe(message->from_node(), message->peer_probe(), context);
        case pb::Envelope::kDrain:
            condition_.set_stopping(true);
            plan_probes();
            send_probes("", context);
            return publish(true, context);
        default:
            return context.unexpected(message);
    }
}

// --- Inputs

// The next process can be heard of before the end of the old connection, or without one.
void PeerMonitor::Peer::set_condition(const pb::NodeCondition& next) {
    if (condition.stopping() && !next.stopping()) {
        score = {};
        reply.Clear();  // The old connection's end is then not counted as a crash.
    }
    condition = next;
}

void PeerMonitor::on_peer_up(const pb::PeerUp& up, Context& context) {
    SANDSTORE_CHECK(up.node_id() != settings_.node_id(), "connected to itself: ", up.node_id());
    Peer& peer = peers_[up.node_id()];
    if (peer.route == pb::PeerView::DIRECT) peer.route = pb::PeerView::DOWN;  // A new process is always announced.
    if (!peer.was_connected) new_link_round_ = rounds_;
    peer.is_connected = peer.was_connected = true;
    peer.takes_probes = up.takes_probes();
    // A connection proves only one direction, so a working relay stays until probes are answered.
    peer.is_silent = peer.route == pb::PeerView::RELAYED && peer.takes_probes;
    if (!peer.is_silent) {
        peer.unanswered_rounds = 0;
        peer.set_condition({});
        peer.reply.Clear();
    }
    send_probes(up.node_id(), context);
    publish(false, context);
}

void PeerMonitor::on_peer_down(const std::string& node, Context& context) {
    Peer& peer = peers_[node];
    const bool has_crashed = peer.is_probed() && peer.reply.is_reply();
    peer.is_connected = false;
    peer.baseline_us = std::nullopt;
    if (peer.condition.stopping()) {
        peer.score = {};  // A graceful restart is how an operator ends a probation.
    } else if (has_crashed) {
        score_outage(peer, HealthScore::Outage::kCrash);
    }
    peer.clock_base_us = peer.confirmed_base_us = std::nullopt;
    publish(false, context);
}

void PeerMonitor::on_own_status(const pb::NodeStatus& own) {
    zone_ = own.zone();
    if (!own.has_raft()) return;
    condition_.set_full(own.raft().disk_full() || !own.groups().replicas().disk_full().empty());
    const pb::RaftConfiguration& configuration = own.raft().configuration();
    members_ = members_of(configuration);
    voters_ = {configuration.voters().begin(), configuration.voters().end()};
    metadata_drives_.clear();
    for (const pb::NodeProfile& profile : configuration.profiles()) {
        if (profile.metadata_drive()) metadata_drives_.insert(profile.id());
    }
    for (const std::string& member : members_) {
        if (member != settings_.node_id()) peers_.try_emplace(member);
    }
    std::erase_if(peers_, [this](const auto& entry) {
        return !members_.contains(entry.first) && !entry.second.is_connected && !entry.second.is_reachable();
    });
}

// --- Probes

void PeerMonitor::begin_round(Context& context) {
    // Regular probes could always miss the stalls of a peer whose CPU quota has the same period.
    const uint64_t jitter_us = settings_.interval_us() / 5;
    round_due_us_ = context.now_us() + settings_.interval_us() - jitter_us + context.random() % (2 * jitter_us + 1);
    context.arm_timer(round_due_us_ - context.now_us(), 0);
    const bool is_report_due = rounds_++ % kRoundsPerReport == 0;
    if (status_request_ == 0 && (is_report_due || members_.empty())) {
        pb::ClusterStatusRequest request;
        request.set_local(true);
        status_request_ = context.ask(pb::ACTOR_STATUS, message_of(request), kOwnStatusTimeoutUs);
    }
    if (clock_.is_disputed()) {
        pb::Query query;
        query.set_clock_only(true);
        context.ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kOwnStatusTimeoutUs);
    }
    plan_probes();
    for (auto& [node, peer] : peers_) {
        if (peer.is_connected && (!peer.takes_probes || planted("silent-peer-not-noticed"))) continue;
        if (peer.rests && peer.unanswered_rounds == 0) continue;
        if (++peer.unanswered_rounds <= settings_.silent_rounds() || !peer.is_connected) continue;
        if (!std::exchange(peer.is_silent, true) && peer.reply.is_reply())
            score_outage(peer, HealthScore::Outage::kSilence);
    }
    judge_peers(context);
    adopt_verdicts();
    disks_.probe(context);
    judge_disks(context);
    send_probes("", context);
    publish(is_report_due, context);
}

// While a large cluster starts, most links are not up yet. Asking all peers for relays to all others would cost the
// cube of their number, and keep the nodes from making those links. The start lasts for as long as new links come up.
bool PeerMonitor::is_awaited(const Peer& peer) const {
    constexpr uint32_t kStartRoundsPerPeer = 2;
    if (peers_.size() <= kAlwaysProbedPeersMax || peer.was_connected || peer.is_reachable()) return false;
    return peer.unanswered_rounds <= kStartRoundsPerPeer * peers_.size() ||
           rounds_ <= new_link_round_ + 2 * uint64_t{settings_.silent_rounds()};
}

// Beside a broken link, the other peers respond promptly. If many respond late, CPUs are short, and silence is no sign
// of a broken link. A relay would then cost two more handshakes and a probe of every peer in each round.
bool PeerMonitor::is_congested() const {
    if (peers_.size() <= kAlwaysProbedPeersMax) return false;
    size_t replies = 0;
    size_t overdue = 0;
    for (const auto& [node, peer] : peers_) {
        if (!peer.is_probed() || !peer.reply.is_reply()) continue;
        ++replies;
        overdue += peer.was_reply_overdue ? 1 : 0;
    }
    return 3 * overdue > replies;
}

bool PeerMonitor::Peer::is_well() const {
    return route == pb::PeerView::DIRECT && is_probed() && reply.is_reply() && unanswered_rounds == 0 &&
           score.probation() == pb::PROBATION_NONE && verdict == pb::PROBATION_NONE &&
           verdict_on_us == pb::PROBATION_NONE && !is_impaired(condition);
}

// This node needs to reach all peers while it is unwell, when its condition changes, and while it decides on relays,
// for which old sightings would not do.
void PeerMonitor::plan_probes() {
    const size_t period = rounds_per_probe(peers_.size());
    const bool has_news =
        std::exchange(announced_condition_, condition_.SerializeAsString()) != condition_.SerializeAsString();
    const bool seeks_relay = std::ranges::any_of(peers_, [this](const auto& entry) {
        const Peer& peer = entry.second;
        if (is_awaited(peer)) return false;
        return peer.route == pb::PeerView::RELAYED ||
               (peer.unanswered_rounds > kRecentRounds && peer.unanswered_rounds <= 2 * settings_.silent_rounds());
    });
    // A late peer needs samples for its verdict. If many are late or owe a reply, this node or all are overloaded, and
    // more probes would only add to that.
    constexpr double kLateScore = 0.005;  // One late reply exceeds it.
    const auto is_late = [](const auto& entry) { return entry.second.score.value() > kLateScore; };
    const bool are_few_late = std::cmp_less_equal(std::ranges::count_if(peers_, is_late), kProbesPerRound);
    const auto owes_reply = [](const auto& entry) {
        return entry.second.is_connected && entry.second.unanswered_rounds > 0;
    };
    const bool is_overloaded = (is_majority(std::ranges::count_if(peers_, owes_reply)) || is_congested()) && !has_news;
    const bool needs_all = has_news || seeks_relay || is_impaired(condition_);
    uint64_t turn = rounds_;
    for (auto& entry : peers_) {
        Peer& peer = entry.second;
        const bool is_due = ++turn % period == 0 || (are_few_late && is_late(entry));
        const bool is_suspected = std::exchange(peer.is_suspected, false);
        peer.rests = !is_due && (is_overloaded || (!is_suspected && peer.is_well() && !needs_all));
        SANDSTORE_CHECK(!peer.rests || peers_.size() > kAlwaysProbedPeersMax, "peer=", entry.first);
    }
}

pb::PeerProbe PeerMonitor::describe_self(const Context& context) const {
    pb::PeerProbe probe;
    *probe.mutable_condition() = condition_;
    probe.set_zone(zone_);
    probe.set_disk_latency_us(disks_.latency_us());
    probe.set_disk_peak_us(disks_.peak_us());
    probe.set_wall_us(context.wall_us());
    if (const std::optional<int64_t> base_us = clock_.confirmed_base_us())
        probe.set_confirmed_us(context.now_us() + static_cast<uint64_t>(*base_us));
    return probe;
}

// An empty `only` stands for all peers.
void PeerMonitor::send_probes(const std::string& only, Context& context) {
    pb::PeerProbe probe = describe_self(context);
    probe.set_sent_us(context.now_us());
    const bool seeks_new_relays = !is_congested();
    for (const auto& [node, peer] : peers_) {
        if (is_awaited(peer) || (!seeks_new_relays && peer.route != pb::PeerView::RELAYED)) continue;
        if (peer.is_silent || peer.unanswered_rounds > kRecentRounds || peer.has_poor_link())
            probe.add_wanted()->set_node_id(node);
    }
    const size_t rounds_per_padding = kRoundsPerPadding * rounds_per_probe(peers_.size());
    uint64_t turn = rounds_;
    for (const auto& [node, peer] : peers_) {
        const bool is_padded = ++turn % rounds_per_padding == 0 && !peer.is_silent;
        if (!peer.is_connected || !peer.takes_probes || (!only.empty() && node != only)) continue;
        if (only.empty() && peer.rests) continue;
        const Address monitor(node, pb::ACTOR_PEERS);
        probe.set_probation(peer.verdict);
        probe.set_over_bulk(false);
        context.send(monitor, message_of(probe, padding_if(is_padded)));
        probe.set_over_bulk(true);
        if (peer.route == pb::PeerView::RELAYED) context.send(monitor, message_of(probe, padding_if(true)));
    }
}

void PeerMonitor::on_probe(const std::string& node, const pb::PeerProbe& probe, Context& context) {
    const auto found = peers_.find(node);
    if (found == peers_.end()) return;
    Peer& peer = found->second;
    const bool is_news = !probe.over_bulk() && probe.condition().stopping() != peer.condition.stopping();
    if (!probe.over_bulk()) peer.set_condition(probe.condition());
    const bool has_new_verdict = !probe.over_bulk() && !probe.is_reply() &&
                                 std::exchange(peer.verdict_on_us, probe.probation()) != probe.probation();
    if ((has_new_verdict && adopt_verdicts()) || is_news) publish(false, context);
    if (probe.is_reply()) return on_probe_reply(peer, probe, context);
    if (!peer.is_connected) return;
    pb::PeerProbe reply = describe_self(context);
    reply.set_is_reply(true);
    reply.set_probation_left_us(peer.score.rounds_left() * settings_.interval_us());
    reply.set_over_bulk(probe.over_bulk());
    reply.set_sent_us(probe.sent_us());
    for (const pb::PeerProbe::Sighting& wanted : probe.wanted()) {
        const auto other = peers_.find(wanted.node_id());
        if (other != peers_.end()) other->second.is_suspected = true;
        if (other == peers_.end() || !other->second.is_probed() || !other->second.reply.is_reply()) continue;
        pb::PeerProbe::Sighting& seen = *reply.add_wanted() = wanted;
        seen.set_is_recent(other->second.unanswered_rounds <= kRecentRounds);
        *seen.mutable_condition() = other->second.condition;
        seen.set_probation(other->second.verdict);
    }
    context.send(Address(node, pb::ACTOR_PEERS), message_of(std::move(reply), padding_if(probe.over_bulk())));
    // The first probe may have arrived before the peer could respond, and the clocks must be compared before any write.
    if (!peer.reply.is_reply() && !probe.over_bulk() && peer.unanswered_rounds == 0) {
        peer.unanswered_rounds = 1;
        send_probes(node, context);
    }
}

void PeerMonitor::on_probe_reply(Peer& peer, const pb::PeerProbe& reply, Context& context) {
    // A reply from the future is to this node's previous process, before a reboot reset the monotonic clock.
    if (!peer.is_connected || reply.sent_us() > context.now_us()) return;
    const bool had_clock = peer.clock_base_us.has_value();
    if (!reply.over_bulk()) {
        score_reply(peer, reply.sent_us(), context.now_us());
        peer.unanswered_rounds = 0;
        peer.reply = reply;
        peer.replied_round = rounds_;
        const uint64_t round_trip_us = context.now_us() - reply.sent_us();
        peer.was_reply_overdue = round_trip_us > kRecentRounds * settings_.interval_us();
        // The peer read its clock somewhere within the round trip. Probes that waited out a pause say nothing.
        if (round_trip_us <= kClockToleranceUs) {
            const uint64_t read_us = reply.sent_us() + round_trip_us / 2;
            peer.round_trips.add(round_trip_us);
            peer.clock_base_us = base_of(reply.wall_us(), read_us);
            if (reply.confirmed_us() != 0) peer.confirmed_base_us = base_of(reply.confirmed_us(), read_us);
        }
    }
    // TCP recovers each connection at a different time, so a relay is given up only when both work.
    const bool is_back = peer.is_silent && peer.unanswered_rounds <= kRecentRounds &&
                         (reply.over_bulk() || peer.route != pb::PeerView::RELAYED);
    if (is_back) peer.is_silent = false;
    if (is_back || !had_clock) publish(false, context);
}

// --- Verdicts

void PeerMonitor::judge_clocks(const Context& context) {
    // A node that can commit reaches a majority of the voters. With too few to outvote a clock, all members count.
    constexpr size_t kClocksMin = 3;
    const std::set<std::string>& judges = voters_.size() >= kClocksMin ? voters_ : members_;
    if (judges.empty() && peers_.empty()) return;
    const auto counts = [&judges](const std::string& node) { return judges.empty() || judges.contains(node); };
    std::vector<int64_t> bases_us;
    std::optional<int64_t> hearsay_us;
    if (counts(settings_.node_id())) bases_us.push_back(base_of(context.wall_us(), context.now_us()));
    for (const auto& [node, peer] : peers_) {
        if (!peer.is_probed() || !peer.clock_base_us || !counts(node)) continue;
        bases_us.push_back(*peer.clock_base_us);
        if (peer.confirmed_base_us) hearsay_us = std::min(hearsay_us.value_or(INT64_MAX), *peer.confirmed_base_us);
    }
    const size_t clocks = judges.empty() ? peers_.size() + 1 : judges.size();
    clock_.update(std::move(bases_us), clocks, hearsay_us);
}

const pb::PeerProbe::Sighting* PeerMonitor::sighting(const std::string& via, const std::string& node) const {
    const auto relay = peers_.find(via);
    if (relay == peers_.end() || !relay->second.is_probed() || planted("broken-link-not-relayed")) return nullptr;
    const auto& seen = relay->second.reply.wanted();
    // They are in the order of this node's request, which is by id.
    const auto found = std::ranges::lower_bound(seen, node, {}, &pb::PeerProbe::Sighting::node_id);
    return found == seen.end() || found->node_id() != node ? nullptr : &*found;
}

// The node's own condition may be many seconds old, because it travels over the links in question.
bool PeerMonitor::has_better_link_elsewhere(const std::string& node) const {
    return !stalls_clients(peers_.at(node).condition) && std::ranges::any_of(peers_, [&](const auto& other) {
        const pb::PeerProbe::Sighting* seen = sighting(other.first, node);
        return seen != nullptr && seen->probation() <= pb::PROBATION_CRASHES;
    });
}

void PeerMonitor::choose_route(const std::string& node, Peer& peer, Context& context) {
    const pb::PeerView::Route before = peer.route;
    const bool was_reachable = peer.is_reachable();
    const bool is_direct = peer.is_connected && !peer.is_silent;
    if (is_direct || !members_.contains(node) || sighting(peer.via, node) == nullptr) peer.via.clear();
    // A node that has failed altogether is silent for the others too, though they may not have decided that yet.
    if (!is_direct && peer.unanswered_rounds > settings_.silent_rounds() && members_.contains(node) &&
        !is_awaited(peer)) {
        for (const auto& [via, relay] : peers_) {
            // A relay that has rested may have seen the peer long ago.
            if (relay.reply.wanted().empty() || rounds_ > relay.replied_round + kRecentRounds) continue;
            const pb::PeerProbe::Sighting* seen = peer.via.empty() ? sighting(via, node) : nullptr;
            if (seen != nullptr && seen->is_recent() && relay.unanswered_rounds <= kRecentRounds) peer.via = via;
        }
    }
    if (const pb::PeerProbe::Sighting* seen = sighting(peer.via, node)) peer.set_condition(seen->condition());
    peer.route = is_direct           ? pb::PeerView::DIRECT
                 : !peer.via.empty() ? pb::PeerView::RELAYED
                 : peer.is_silent    ? pb::PeerView::SILENT
                                     : pb::PeerView::DOWN;
    if (peer.route == before) return;
    if (peer.route == pb::PeerView::RELAYED) {
        context.warn("The link to a peer is broken; relaying requests and moving leaders",
                     {{"peer", node}, {"via", peer.via}});
    } else if (peer.route == pb::PeerView::SILENT) {
        context.warn("A peer is not responding; requests avoid it", {{"peer", node}});
    } else if (is_direct && before != pb::PeerView::DOWN) {
        context.info("A peer responds directly again", {{"peer", node}});
    }
    // Raft's messages are never relayed.
    if (is_direct || before == pb::PeerView::DIRECT) context.send(pb::ACTOR_RAFT, peer_news(node, is_direct));
    for (const pb::ActorKind actor : kPeerTrackers) {
        if (was_reachable != peer.is_reachable()) context.send(actor, peer_news(node, peer.is_reachable()));
    }
}

void PeerMonitor::check_route(const std::string& node, const Peer& peer) const {
    SANDSTORE_CHECK((peer.route == pb::PeerView::DIRECT) == (peer.is_connected && !peer.is_silent), "peer=", node,
                    " route=", pb::PeerView::Route_Name(peer.route));
    SANDSTORE_CHECK((peer.route == pb::PeerView::RELAYED) == !peer.via.empty(), "peer=", node, " via=", peer.via);
    if (peer.via.empty()) return;
    const auto relay = peers_.find(peer.via);
    SANDSTORE_CHECK(relay != peers_.end() && relay->second.route == pb::PeerView::DIRECT && members_.contains(node),
                    "peer=", node, " via=", peer.via);
}

// --- The view

pb::PeerView PeerMonitor::make_view() const {
    pb::PeerView view;
    view.set_node_id(settings_.node_id());
    *view.mutable_condition() = condition_;
    view.set_slow_sync_us(slow_sync_us());
    view.set_metadata_drive(metadata_drives_.contains(settings_.node_id()));
    view.mutable_voters()->Assign(voters_.begin(), voters_.end());
    size_t lost_voters = 0;
    size_t relayed_voters = 0;
    for (const auto& [node, peer] : peers_) {
        pb::PeerView::Peer& line = *view.add_peers();
        line.set_id(node);
        line.set_route(peer.route);
        line.set_via(peer.via);
        line.set_metadata_drive(metadata_drives_.contains(node));
        line.set_lost(!peer.is_reachable() && peer.unanswered_rounds > settings_.silent_rounds() + kRecentRounds);
        if (peer.is_reachable()) *line.mutable_condition() = peer.condition;
        line.set_probation(peer.verdict);
        if (peer.verdict == pb::PROBATION_NONE) line.set_suspended_probation(peer.score.probation());
        line.set_poor_link(peer.has_poor_link());
        line.set_same_zone(!zone_.empty() && peer.reply.zone() == zone_);
        if (line.lost() && voters_.contains(node)) ++lost_voters;
        if (peer.route == pb::PeerView::RELAYED && voters_.contains(node)) ++relayed_voters;
    }
    // A node hears of its leader only over a direct link.
    const bool has_only_relays =
        relayed_voters > 0 && lost_voters + relayed_voters + voters_.count(settings_.node_id()) == voters_.size();
    view.set_cut_off(has_only_relays || (lost_voters > 0 && 2 * lost_voters >= voters_.size()));
    return view;
}

void PeerMonitor::publish(bool is_due, Context& context) {
    for (auto& [node, peer] : peers_) choose_route(node, peer, context);
    for (const auto& [node, peer] : peers_) check_route(node, peer);
    judge_clocks(context);
    pb::PeerView view = make_view();
    const std::string before = std::exchange(published_, view.SerializeAsString());
    const bool has_changed = before != published_;
    for (const pb::ActorKind actor : kNodeChoosers) {
        if (has_changed) context.send(actor, message_of(view));
    }
    // Every group gets a copy, so it has only the bad links. It is repeated for groups that have started since.
    pb::PeerView for_groups;
    *for_groups.mutable_condition() = condition_;
    for (const pb::PeerView::Peer& peer : view.peers()) {
        const bool is_bad = peer.route() == pb::PeerView::RELAYED || peer.poor_link();
        if (is_bad && has_better_link_elsewhere(peer.id())) *for_groups.add_peers() = peer;
    }
    const bool unseats = is_impaired(condition_) || !for_groups.peers().empty();
    if (std::exchange(has_unseated_leaders_, unseats) != unseats || (unseats && is_due))
        context.send(pb::ACTOR_RAFT, message_of(std::move(for_groups)));
    const std::optional<int64_t> base_us = clock_.base_us();
    const bool has_stepped = std::abs(base_us.value_or(0) - published_base_us_.value_or(0)) > kClockToleranceUs / 4;
    if (!has_changed && !has_stepped && !is_due) return;
    published_base_us_ = base_us;
    pb::PeerView::Measures& measures = *view.mutable_measures();
    if (base_us) {
        measures.set_clock_base_us(*base_us);
        measures.set_clock_offset_us(base_of(context.wall_us(), context.now_us()) - *base_us);
    }
    measures.set_clock_disputed(clock_.is_disputed());
    for (const auto& [node, peer] : peers_) {
        if (peer.is_probed())
            measures.set_round_trip_us(std::max(measures.round_trip_us(), peer.round_trips.sustained()));
        measures.set_probation_left_us(std::max(measures.probation_left_us(), peer.reply.probation_left_us()));
    }
    disks_.describe(&measures);
    context.metrics()
        .gauge("sandstore_clock_offset_seconds", "How far this node's clock is ahead of the cluster's time.")
        .set(static_cast<double>(measures.clock_offset_us()) / 1e6);
    context.send(pb::ACTOR_STATUS, message_of(view));
    context.send(pb::ACTOR_EXTERNAL, message_of(std::move(view)));
}

}  // namespace sandstore
