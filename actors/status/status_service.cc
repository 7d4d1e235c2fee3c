#include "actors/status/status_service.h"

#include <algorithm>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/metrics.h"
#include "runtime/node_addresses.h"
#include "runtime/node_profile.h"
#include "runtime/redundancy.h"
#include "runtime/text.h"
#include "runtime/usable_capacity.h"

namespace sandstore {

namespace {

constexpr uint32_t kTagMetrics = 1;
constexpr uint64_t kMetricsIntervalUs = 1'000'000;
constexpr uint64_t kMetricsTimeoutUs = 300'000;
constexpr uint64_t kRangeGaugesEverySeconds = 10;  // The leader asks all nodes for them.

}  // namespace

void StatusService::receive(Message message, Context& context) {
    if (registrar_.on_answer(message, context) || address_check_.on_answer(message, context)) return;
    if (promoter_.on_answer(message)) return;
    switch (message->body_case()) {
        case pb::Envelope::kStartStatus:
            return on_start_status(std::move(message), context);
        case pb::Envelope::kBootProgress:
            return on_boot_progress(std::move(message), context);
        case pb::Envelope::kClusterView:
            return on_cluster_view(std::move(message), context);
        case pb::Envelope::kConfigurationChanged:
            return on_configuration_changed(std::move(message), context);
        case pb::Envelope::kChangeMembership:
        case pb::Envelope::kTransferLeadership:
        case pb::Envelope::kRequestSnapshot:
        case pb::Envelope::kAllowDeletions:
        case pb::Envelope::kRunRepair:
            return on_operator_request(std::move(message), context);
        case pb::Envelope::kJobHealth:
            return failing_jobs_.note(message->job_health(), context);
        case pb::Envelope::kReportedProblem:
            return problems_.note(message->reported_problem(), context.now_us());
        case pb::Envelope::kPeerView:
            return peers_.set(message->peer_view());
        case pb::Envelope::kRepairState:
            repair_state_ = std::move(*message->mutable_repair_state());
            return;
        case pb::Envelope::kBucketTraffic:
            bucket_traffic_ = std::move(*message->mutable_bucket_traffic());
            return;
        case pb::Envelope::kDiskAccount:
            disk_account_ = message->disk_account();
            return;
        case pb::Envelope::kMemoryStatus:
            if (message->memory_status().has_account()) {
                memory_account_ = message->memory_status().account();
            } else {
                memory_ = std::move(*message->mutable_memory_status());
            }
            return;
        case pb::Envelope::kMembershipChanged:
        case pb::Envelope::kStatusReply:
        case pb::Envelope::kSnapshotSaved:
            if (!operators_.on_answer(message, context)) context.unexpected(message);
            return;
        case pb::Envelope::kClusterStatusRequest:
            return on_cluster_status_request(std::move(message), context);
        case pb::Envelope::kNodeFigures:
            return on_node_figures(std::move(message), context);
        case pb::Envelope::kRoleChanged:
            return on_role_changed(std::move(message), context);
        case pb::Envelope::kChunkStats:
            return on_chunk_stats(std::move(message), context);
        case pb::Envelope::kCopiesReport:
            return on_copies_report(std::move(message), context);
        case pb::Envelope::kGroupsHere:
            groups_here_ = std::move(*message->mutable_groups_here());
            return;
        case pb::Envelope::kPeerUp:
            return on_peer_up(std::move(message), context);
        case pb::Envelope::kPeerDown:
            return on_peer_down(std::move(message), context);
        case pb::Envelope::kRaftStatus:
            return on_raft_status(std::move(message), context);
        case pb::Envelope::kStateHash:
            return on_state_hash(std::move(message), context);
        case pb::Envelope::kClusterStatus:
            return on_cluster_status(std::move(message), context);
        case pb::Envelope::kQueryResult:
            return on_standby_backlog(std::move(message), context);
        case pb::Envelope::kGroupsReport:
            return on_groups_report(std::move(message), context);
        case pb::Envelope::kRequestFailed:
            return on_request_failed(std::move(message), context);
        case pb::Envelope::kTimerFired:
            return on_timer_fired(std::move(message), context);
        default:
            context.unexpected(message);
    }
}

// --- What is known without asking -----------------------------------------------------------------------------------

void StatusService::on_start_status(Message message, Context& context) {
    if (started_) return context.unexpected(message);
    config_ = std::move(*message->mutable_start_status());
    started_ = true;
    operators_.set_self(config_.node_id());
    started_at_us_ = context.now_us();
    raft_gauges_.start(context.metrics());
    count_peers(context);
    set_range_gauges({}, context);
    watch_.on_start(config_.node_id(), config_.version(), context);
    context.arm_timer(kMetricsIntervalUs, kTagMetrics);
}

void StatusService::on_boot_progress(Message message, Context&) {
    waiting_for_ = message->boot_progress().waiting_for();
    registrar_.set_restarted(message->boot_progress().restarted());
    if (message->boot_progress().has_founding()) founding_ = message->boot_progress().founding();
    registrar_.set_storage(founding_.storage());
    if (!message->boot_progress().cluster_id().empty()) cluster_id_ = message->boot_progress().cluster_id();
}

void StatusService::on_cluster_view(Message message, Context&) {
    view_ = std::move(*message->mutable_cluster_view());
    know_members();
}

void StatusService::on_configuration_changed(Message message, Context& context) {
    watch_.on_configuration(message->configuration_changed(), context);
    configuration_ = std::move(*message->mutable_configuration_changed());
    know_members();
    register_profile(context);
}

void StatusService::register_profile(Context& context) {
    const auto self = members_.find(self_id());
    std::string address = self == members_.end() ? "" : self->second.address();
    // A node that began alone may list itself by a loopback address, which is useless to members on other machines.
    const auto is_elsewhere = [](const auto& member) { return !is_machine_local(member.second.address()); };
    if (is_machine_local(address) && std::ranges::any_of(members_, is_elsewhere)) address = config_.address();
    registrar_.reconcile(config_, address, configuration_, context);
}

void StatusService::check_address(Context& context) {
    if (config_.instance_id().empty() || !address_check_.is_due(context.now_us())) return;
    AddressCheck::Self self{config_, cluster_id_, founding_.founding(), config_.joins_itself(), founding_.storage()};
    self.known = configuration_;
    const auto listed = std::ranges::find(view_.members(), self_id(), &pb::Member::id);
    if (listed != view_.members().end()) {
        self.start.set_address(listed->address());
        self.may_record = true;
    }
    std::vector<std::string> addresses(config_.seeds().begin(), config_.seeds().end());
    for (const auto& [id, member] : members_) {
        if (id != self_id() && !member.address().empty()) addresses.push_back(member.address());
    }
    address_check_.probe(std::move(self), addresses, context);
}

// Of the members that have a label. As elsewhere, the log goes before discovery, and that before a node's own report.
NodeDomains StatusService::known_domains() const {
    NodeDomains domains;
    for (const auto& [id, member] : members_) {
        const pb::NodeStatus line = line_of(member);
        const auto stats = chunk_stats_.find(id);
        const pb::ChunkStats& reported =
            stats == chunk_stats_.end() ? pb::ChunkStats::default_instance() : stats->second;
        pb::Member labels;
        labels.set_zone(line.zone().empty() ? reported.zone() : line.zone());
        labels.set_rack(line.rack().empty() ? reported.rack() : line.rack());
        labels.set_host(line.host());
        if (!labels.zone().empty() || !labels.rack().empty() || !labels.host().empty()) domains[id] = std::move(labels);
    }
    return domains;
}

// Discovery knows addresses best; the log those of nodes that it was told about when they were added.
void StatusService::know_members() {
    const std::map<std::string, pb::Member> before = std::exchange(members_, {});
    // A member that discovery lists no more is where it was, for all that is known.
    const pb::RaftConfiguration& configuration = configuration_.configuration();
    for (const std::string& name : members_of(configuration)) {
        if (const auto known = before.find(name); known != before.end()) members_.insert(*known);
    }
    for (const pb::RaftMember& added : configuration.addresses()) {
        pb::Member& member = members_[added.id()];
        member.set_id(added.id());
        member.set_address(added.address());
    }
    for (const pb::Member& member : view_.members()) members_[member.id()] = member;
    std::erase_if(chunk_stats_, [&](const auto& entry) { return !members_.contains(entry.first); });
}

void StatusService::on_operator_request(Message message, Context& context) {
    const auto address_of = [&](std::string_view node) {
        const auto member = members_.find(std::string(node));
        return member == members_.end() ? std::string() : member->second.address();
    };
    operators_.begin(std::move(message), address_of, context);
}

void StatusService::on_chunk_stats(Message message, Context& context) {
    pb::ChunkStats& stats = *message->mutable_chunk_stats();
    if (stats.node_id() == self_id()) {
        own_stats_at_us_ = context.now_us();
        watch_.on_chunk_stats(stats, context);
        if (stats.has_scrub()) watch_.on_scrub(stats.scrub(), context);
    }
    if (members_.contains(stats.node_id())) chunk_stats_[stats.node_id()] = std::move(stats);
}

void StatusService::on_role_changed(Message message, Context& context) {
    const pb::RoleChanged& change = message->role_changed();
    watch_.on_role(change, context);
    raft_gauges_.on_role_changed(change);
    const bool leads = change.role() == pb::RoleChanged::LEADER;
    if (!leads) seconds_led_ = 0;
    if (seconds_led_ == 0) set_range_gauges({}, context, !leads);
    operators_.set_leader(change.leader_id());
    registrar_.set_leader(change.leader_id());
    address_check_.set_has_leader(!change.leader_id().empty());
    register_profile(context);
}

void StatusService::on_copies_report(Message message, Context& context) {
    copies_report_ = std::move(*message->mutable_copies_report());
    watch_.on_copies(copies_report_, context);
}

void StatusService::on_peer_up(Message message, Context& context) {
    peers_up_.insert(message->peer_up().node_id());
    watch_.on_peer(message->peer_up().node_id(), true, context);
    count_peers(context);
}

void StatusService::on_peer_down(Message message, Context& context) {
    peers_up_.erase(message->peer_down().node_id());
    watch_.on_peer(message->peer_down().node_id(), false, context);
    count_peers(context);
}

void StatusService::count_peers(Context& context) const {
    context.metrics()
        .gauge("sandstore_peers_connected", "Other nodes with a working control connection.")
        .set(static_cast<double>(peers_up_.size()));
}

// The sampler's clock beats the seconds of the history; Raft's side of a sample is what the last question brought.
void StatusService::on_node_figures(Message message, Context& context) {
    if (!started_) return;
    pb::NodeFigures& figures = *message->mutable_node_figures();
    watch_.on_figures(figures, context);
    history_.add(context.now_us() - started_at_us_, std::move(figures), last_raft_);
}

void StatusService::note_raft(const pb::RaftStatus& raft, Context& context) {
    watch_.on_raft(raft, context);
    last_raft_ = raft;
    raft_gauges_.on_raft_status(config_.node_id(), raft);
    if (raft.role() == pb::RoleChanged::LEADER && !raft.configuration().candidates().empty()) {
        promoter_.promote(raft, known_domains(), config_.voters(), context);
    }
}

// --- Metrics --------------------------------------------------------------------------------------------------------

void StatusService::on_timer_fired(Message message, Context& context) {
    if (message->timer_fired().tag() != kTagMetrics) return context.unexpected(message);
    if (booted()) {
        register_profile(context);
        check_address(context);
        ask(pb::ACTOR_RAFT, message_of(pb::RaftStatusRequest()), kMetricsTimeoutUs, {Question::kMetrics, 0, ""},
            context);
    }
    if (last_raft_.role() != pb::RoleChanged::LEADER) {
        if (std::exchange(seconds_led_, 0) > 0) set_range_gauges({}, context);
    } else if (++seconds_led_ % kRangeGaugesEverySeconds == 0) {
        const auto is_own = [](const auto& gathering) { return !gathering.second.requester; };
        pb::ClusterStatusRequest request;
        request.set_node_timeout_ms(config_.node_timeout_ms());
        if (std::ranges::none_of(gatherings_, is_own)) gather(std::nullopt, request, context);
    }
    context.arm_timer(kMetricsIntervalUs, kTagMetrics);
}

void StatusService::set_range_gauges(const pb::GroupsReport& report, Context& context, bool is_known) {
    const auto set = [&](const char* name, const char* help, uint64_t count) {
        context.metrics().gauge(name, help).set_count(count, is_known);
    };
    set("sandstore_ranges_unavailable", "On the leader: table and bucket ranges without a majority.",
        report.unavailable().count());
    set("sandstore_ranges_refusing_writes", "On the leader: ranges whose majority has no disk space.",
        report.refusing_writes().count());
    set("sandstore_ranges_under_replicated", "On the leader: ranges with too few replicas in sync.",
        std::max(report.under_replicated().count(),
                 count_short_of_replicas(configuration_.configuration(), report.demands())));
    set("sandstore_ranges_exposed", "On the leader: ranges whose majority is avoidably in one rack or zone.",
        report.exposed().count());
    context.metrics()
        .gauge("sandstore_replicas_counted", "Whether this node is the leader and has counted chunks and ranges.")
        .set(seconds_led_ > 0 && copies_report_.rounds() > 0 ? 1 : 0);
    set_redundancy_gauges(report, context, is_known);
}

void StatusService::set_redundancy_gauges(const pb::GroupsReport& report, Context& context, bool is_known) {
    const pb::RaftConfiguration& members = configuration_.configuration();
    uint32_t missing = 0;
    UsableCapacity capacity;
    if (seconds_led_ > 0) {
        NodeDemands demands = root_group_demands();
        demands.MergeFrom(report.demands());
        demands.MergeFrom(copies_report_.demands());
        for (const Shortfall& each : shortfalls(members, demands)) missing = std::max(missing, each.wanted - each.left);
        for (const std::string& id : members.voters().empty() ? std::set{self_id()} : data_nodes_of(members)) {
            const auto stats = chunk_stats_.find(id);
            const bool serves = (id == self_id() || peers_up_.contains(id)) && stats != chunk_stats_.end();
            if (serves && std::ranges::count(members.leaving(), id) == 0) capacity.add(stats->second);
        }
    }
    MetricsRegistry& metrics = context.metrics();
    metrics.gauge("sandstore_nodes_missing", "On the leader: nodes to add for the configured redundancy.")
        .set_count(missing, is_known);
    metrics.gauge("sandstore_usable_free_bytes", "On the leader: file data that still fits, at the default --copies.")
        .set_count(capacity.free_bytes(config_.copies()), is_known);
}

}  // namespace sandstore
