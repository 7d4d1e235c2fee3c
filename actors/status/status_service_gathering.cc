// StatusService: questions to the actors of this node and to the other nodes, and one answer made from theirs.
#include <algorithm>
#include <utility>

#include "actors/status/status_service.h"
#include "messages/envelope.pb.h"
#include "runtime/features.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/node_addresses.h"
#include "runtime/node_condition.h"
#include "runtime/node_profile.h"
#include "runtime/redundancy.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint32_t kGroupsReportLevel =
    feature::kGroupsReport;  // A program that supports this feature level answers a GroupsCensus.
constexpr size_t kGatheringsMax = 64;
constexpr uint64_t kChunksSilentMaxUs = 15'000'000;  // It speaks every few seconds, if its disk answers.

void set_profile(const pb::NodeProfile& profile, pb::NodeStatus* line) {
    *line->mutable_node_profile() = profile;
    if (!profile.zone().empty()) line->set_zone(profile.zone());
    if (!profile.rack().empty()) line->set_rack(profile.rack());
    line->set_host(profile.host());
}

}  // namespace

void StatusService::on_cluster_status_request(Message message, Context& context) {
    const ReplyTo requester = reply_to(message);
    pb::ClusterStatusRequest request = message->cluster_status_request();
    if (request.node_timeout_ms() == 0 && message->from_node().empty()) {
        request.set_node_timeout_ms(config_.node_timeout_ms());
    }
    if (gatherings_.size() >= kGatheringsMax) {
        pb::ClusterStatus busy;
        *busy.mutable_status() =
            make_status(pb::STATUS_RESOURCE_EXHAUSTED, "too many concurrent status requests: try again in a moment");
        return context.reply(requester, message_of(std::move(busy)));
    }
    gather(requester, request, context);
}

void StatusService::gather(std::optional<ReplyTo> requester, const pb::ClusterStatusRequest& request,
                           Context& context) {
    const uint64_t id = next_gathering_++;
    Gathering& gathering = gatherings_[id];
    gathering.requester = std::move(requester);
    gathering.local = request.local();
    gathering.timeouts = StatusTimeouts::of(request.node_timeout_ms(), request.state_hash());
    gathering.nodes[self_id()] = own_line(request, context);
    // Held until all are asked, so that it cannot finish half way.
    gathering.unanswered = 1;
    if (booted()) ask_self(id, gathering, request.state_hash(), context);
    const std::string& probed = request.probe_member();
    if (!request.local()) {
        for (const auto& [member_id, member] : members_) ask_member(id, gathering, member, request, context);
    } else if (request.own_host()) {
        const std::set<std::string> members = members_of(configuration_.configuration());
        for (const auto& [member_id, member] : members_) {
            const std::string& host = profile_of(configuration_.configuration(), member_id).host();
            if (members.contains(member_id) && host == config_.node_profile().host())
                ask_member(id, gathering, member, request, context);
        }
    } else if (members_.contains(probed) && members_of(configuration_.configuration()).contains(probed)) {
        gathering.probed = probed;
        ask_member(id, gathering, members_.at(probed), request, context);
    }
    count_answer(id, context);
}

pb::NodeStatus StatusService::own_line(const pb::ClusterStatusRequest& request, Context& context) const {
    pb::NodeStatus line;
    line.set_id(self_id());
    if (const auto member = members_.find(self_id()); member != members_.end()) line = line_of(member->second);
    line.set_http_address(config_.http_address());
    line.set_etcd_api_url(config_.etcd_api_url());
    line.set_search_url(config_.search_url());
    line.set_s3_url(config_.s3_url());
    line.set_s3_region(config_.s3_region());
    line.set_drive(config_.drive());
    if (config_.has_node_profile()) set_profile(config_.node_profile(), &line);
    line.set_instance_id(config_.instance_id());
    line.set_version(config_.version());
    line.set_commit(config_.commit());
    line.set_profile(config_.profile());
    line.set_copies(default_copies_for(config_.copies(), configuration_.configuration()));
    line.set_up(booted());
    *line.mutable_founding() = founding_;
    line.set_detail(waiting_for_.empty() ? "" : str_cat("starting, waiting for ", waiting_for_));
    if (started_) line.set_uptime_us(context.now_us() - started_at_us_);
    if (const auto stats = chunk_stats_.find(self_id()); stats != chunk_stats_.end()) {
        *line.mutable_chunks() = stats->second;
    }
    const uint64_t silent_us = context.now_us() - own_stats_at_us_;
    if (own_stats_at_us_ == 0) {
        line.mutable_chunks()->set_problem("the chunk store is starting");
    } else if (silent_us > kChunksSilentMaxUs) {
        line.mutable_chunks()->set_problem(
            str_cat("the chunk store has not responded for ", silent_us / 1'000'000, " s"));
    }
    failing_jobs_.add_to(&line);
    problems_.add_to(&line, context.now_us());
    if (peers_.version() != 0) {
        auto& peers = *(*line.mutable_view() = peers_.view()).mutable_peers();
        const auto is_well = [](const auto& peer) {
            return peer.route() == pb::PeerView::DIRECT && !peer.poor_link() &&
                   peer.suspended_probation() == pb::PROBATION_NONE;
        };
        peers.erase(std::ranges::remove_if(peers, is_well).begin(), peers.end());
    }
    if (!repair_state_.problem().empty()) *line.mutable_repair() = repair_state_;
    if (!memory_.limit_source().empty()) *line.mutable_memory() = memory_;
    if (memory_account_.limit_bytes() != 0) *line.mutable_memory()->mutable_account() = memory_account_;
    if (disk_account_.total_bytes() != 0) *line.mutable_disk() = disk_account_;
    if (groups_here_.hosted() > 0 || groups_here_.has_replicas()) *line.mutable_groups() = groups_here_;
    if (copies_report_.rounds() > 0 || copies_report_.maintenance()) *line.mutable_copies_report() = copies_report_;
    if (coding_report_.ByteSizeLong() > 0) *line.mutable_coding_report() = coding_report_;
    if (history_.newest() != nullptr) *line.mutable_figures() = *history_.newest();
    if (request.bucket_traffic()) *line.mutable_bucket_traffic() = bucket_traffic_;
    history_.copy_newest(request.samples_max(), &line);
    watch_.events().copy_newest(request.events_max(), &line);
    return line;
}

pb::NodeStatus StatusService::line_of(const pb::Member& member) const {
    pb::NodeStatus line;
    line.set_id(member.id());
    line.set_address(member.address());
    line.set_zone(member.zone());
    line.set_rack(member.rack());
    const pb::NodeProfile& profile = profile_of(configuration_.configuration(), member.id());
    if (!profile.id().empty()) set_profile(profile, &line);
    return line;
}

void StatusService::ask_self(uint64_t id, Gathering& gathering, bool state_hash, Context& context) {
    ++gathering.unanswered;
    ask(pb::ACTOR_RAFT, message_of(pb::RaftStatusRequest()), gathering.timeouts.raft_us,
        {Question::kRaft, id, self_id()}, context);
    const std::string standby = standby_with_copies(configuration_.configuration());
    if (!standby.empty() && standby != self_id()) {
        ++gathering.unanswered;
        ask(pb::ACTOR_STATE_MACHINE, message_of(standby_backlog_query(standby)), gathering.timeouts.raft_us,
            {Question::kStandbyBacklog, id, self_id()}, context);
    }
    if (!state_hash) return;
    ++gathering.unanswered;
    ask(pb::ACTOR_STATE_MACHINE, message_of(pb::StateHashRequest()), gathering.timeouts.state_hash_us,
        {Question::kStateHash, id, self_id()}, context);
}

void StatusService::ask_member(uint64_t id, Gathering& gathering, const pb::Member& member,
                               pb::ClusterStatusRequest request, Context& context) {
    if (member.id() == self_id()) return;
    gathering.nodes[member.id()] = line_of(member);
    // A caller that has set a timeout gets it, and a probe for a twin must not rest on an earlier verdict.
    const pb::PeerView::Peer& peer = peers_.peer(member.id());
    const bool is_patient = request.node_timeout_ms() != kStatusNodeTimeoutDefaultMs || !gathering.probed.empty();
    if (peer.route() == pb::PeerView::SILENT && peer.lost() && !is_patient) {
        pb::NodeStatus& line = gathering.nodes[member.id()];
        line.set_slow(peers_up_.contains(member.id()));
        return line.set_detail(line.slow() ? "connected, but no response to probes" : "no response to probes");
    }
    request.set_local(true);
    request.clear_probe_member();
    request.clear_own_host();
    ++gathering.unanswered;
    ask(Address(member.id(), pb::ACTOR_STATUS), message_of(std::move(request)), gathering.timeouts.node_us,
        {Question::kNode, id, member.id()}, context);
}

// What the nodes have just said about their replicas is judged against the leader's list of groups, so no verdict
// rests on a report from before a node's restart.
bool StatusService::ask_for_groups(uint64_t id, Gathering& gathering, Context& context) {
    if (gathering.local || gathering.groups) return false;
    const pb::NodeStatus* leader = nullptr;
    pb::GroupsCensus census;
    for (const auto& [node_id, line] : gathering.nodes) {
        if (!line.up()) continue;
        const bool leads = line.raft().role() == pb::RoleChanged::LEADER;
        if (leads && (leader == nullptr || line.raft().term() >= leader->raft().term())) leader = &line;
        pb::GroupsCensus::Node* node = census.add_nodes();
        node->set_node_id(node_id);
        node->set_disk_slow(has_stalled_log(line));
        const bool is_earlier_release = line.has_raft() && line.raft().feature_level() < kGroupsReportLevel;
        if (line.groups().has_replicas() || !is_earlier_release) *node->mutable_replicas() = line.groups().replicas();
    }
    if (leader == nullptr || leader->raft().feature_level() < kGroupsReportLevel) return false;
    gathering.groups.emplace();
    ++gathering.unanswered;
    ask(Address(leader->id() == self_id() ? "" : leader->id(), pb::ACTOR_BALANCER), message_of(std::move(census)),
        gathering.timeouts.groups_us, {Question::kGroups, id, leader->id()}, context);
    return true;
}

void StatusService::on_groups_report(Message message, Context& context) {
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    gatherings_[asked.gathering].groups = std::move(*message->mutable_groups_report());
    count_answer(asked.gathering, context);
}

void StatusService::ask(const Address& to, Message question, uint64_t timeout_us, Asked asked, Context& context) {
    asked_.emplace(context.ask(to, std::move(question), timeout_us), std::move(asked));
}

bool StatusService::take_asked(const Message& answer, Asked* asked) {
    const auto found = asked_.find(answer->reply_to());
    if (found == asked_.end()) return false;
    *asked = std::move(found->second);
    asked_.erase(found);
    return true;
}

void StatusService::on_raft_status(Message message, Context& context) {
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    if (asked.question == Question::kMetrics) return note_raft(message->raft_status(), context);
    pb::NodeStatus& line = gatherings_[asked.gathering].nodes[asked.node_id];
    *line.mutable_raft() = std::move(*message->mutable_raft_status());
    if (std::string standing = standing_of(line.raft()); !standing.empty()) line.set_detail(std::move(standing));
    count_answer(asked.gathering, context);
}

// What an operator should know of this node's place in the cluster; empty: it is an ordinary member.
std::string StatusService::standing_of(const pb::RaftStatus& raft) const {
    if (!address_check_.problem().empty()) return address_check_.problem();
    const bool removal_lasts =
        raft.configuration().feature_level() >= feature::kRemovals && !config_.rejoins_after_removal();
    if (raft.removed() && config_.joins_itself() && !removal_lasts) {
        return "removed from the cluster; it joins again when it restarts";
    }
    if (raft.removed()) {
        return str_cat("removed from the cluster; to add it again, run `sandstore cluster add ", self_id(), "`");
    }
    if (raft.forgot()) {
        return str_cat("registered as a voter with a different data directory, so it does not count towards a quorum; ",
                       raft.ask_to_rejoin() ? str_cat("run `sandstore cluster rejoin ", self_id(), "`")
                                            : "it rejoins automatically once a majority of the other voters is up");
    }
    if (raft.voters().empty() && founding_.returned() && raft.first_index() > 0) {
        return "already a member, but its data directory is new, so it does not count towards a quorum; it rejoins "
               "once a majority of the other voters has elected a leader";
    }
    if (raft.voters().empty() && raft.first_index() > 0) {
        if (config_.joins_itself()) return "joining the cluster; the log has the reason if this takes long";
        const auto self = members_.find(self_id());
        const bool known = self != members_.end();
        return str_cat("waiting to be added: run `sandstore cluster add ", self_id(), known ? " " : "",
                       known ? self->second.address() : "", "`");
    }
    if (!raft.leader_id().empty() && std::ranges::count(raft.configuration().candidates(), self_id()) > 0 &&
        static_cast<uint32_t>(raft.voters_size()) < config_.voters()) {
        if (raft.voters_size() == 1) return "gets a vote together with a third node";
        return "gets a vote once that does not make the cluster depend on one zone or rack";
    }
    return "";
}

void StatusService::on_state_hash(Message message, Context& context) {
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    pb::NodeStatus& line = gatherings_[asked.gathering].nodes[asked.node_id];
    line.set_state_hash(message->state_hash().hash());
    line.set_state_hash_index(message->state_hash().applied_index());
    count_answer(asked.gathering, context);
}

void StatusService::on_standby_backlog(Message message, Context& context) {
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    if (const pb::QueryResult& result = message->query_result(); result.status().code() == pb::STATUS_OK) {
        pb::StandbyBacklog& backlog = *gatherings_[asked.gathering].nodes[asked.node_id].mutable_standby_backlog();
        backlog.set_chunks(result.absent_chunks());
        backlog.set_open_blocks(static_cast<uint64_t>(result.blocks_size()));
    }
    count_answer(asked.gathering, context);
}

// The answer of another node: one line, about itself.
void StatusService::on_cluster_status(Message message, Context& context) {
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    pb::ClusterStatus& answer = *message->mutable_cluster_status();
    pb::NodeStatus& line = gatherings_[asked.gathering].nodes[asked.node_id];
    if (answer.status().code() != pb::STATUS_OK) {
        line.set_detail(answer.status().message());
    } else if (answer.nodes_size() != 1 || answer.nodes(0).id() != asked.node_id) {
        line.set_detail("a different node responded at its address");
    } else {
        const pb::Member known = members_.contains(asked.node_id) ? members_[asked.node_id] : pb::Member();
        line = std::move(*answer.mutable_nodes(0));
        if (line.address().empty() || is_machine_local(line.address())) line.set_address(known.address());
        if (line.zone().empty()) line.set_zone(known.zone());
        if (line.rack().empty()) line.set_rack(known.rack());
    }
    count_answer(asked.gathering, context);
}

void StatusService::on_request_failed(Message message, Context& context) {
    if (operators_.on_answer(message, context)) return;
    Asked asked;
    if (!take_asked(message, &asked)) return context.unexpected(message);
    if (asked.question == Question::kMetrics) return;
    pb::NodeStatus& line = gatherings_[asked.gathering].nodes[asked.node_id];
    const pb::Status& status = message->request_failed().status();
    const std::string why = status.code() == pb::STATUS_DEADLINE_EXCEEDED ? "no response before the timeout"
                                                                          : str_cat("no response: ", status.message());
    if (asked.question == Question::kNode) {
        line.set_up(false);
        line.set_slow(status.code() == pb::STATUS_DEADLINE_EXCEEDED && peers_up_.contains(asked.node_id));
        const uint64_t waited_ms = gatherings_[asked.gathering].timeouts.node_us / 1000;
        line.set_detail(line.slow() ? str_cat("connected, but no response within ", waited_ms, " ms") : why);
    } else if (asked.question == Question::kGroups) {
        gatherings_[asked.gathering].groups->set_problem(
            str_cat("the state of tables and buckets is unknown: ", asked.node_id, ": ", why));
    } else {
        const char* actor = asked.question == Question::kRaft ? "raft" : "state machine";
        line.set_detail(str_cat(line.detail(), line.detail().empty() ? "" : "; ", actor, ": ", why));
    }
    count_answer(asked.gathering, context);
}

void StatusService::count_answer(uint64_t id, Context& context) {
    const auto gathering = gatherings_.find(id);
    if (--gathering->second.unanswered > 0 || ask_for_groups(id, gathering->second, context)) return;
    finish(std::move(gatherings_.extract(gathering).mapped()), context);
}

void StatusService::finish(Gathering gathering, Context& context) {
    if (!gathering.requester) {
        const bool is_known = gathering.groups && gathering.groups->problem().empty();
        if (is_known && seconds_led_ > 0) set_range_gauges(*gathering.groups, context);
        return;
    }
    pb::ClusterStatus answer;
    if (gathering.groups) *answer.mutable_groups() = std::move(*gathering.groups);
    answer.mutable_status()->set_code(pb::STATUS_OK);
    answer.set_cluster_id(cluster_id_);
    answer.set_voters(config_.voters());
    if (!gathering.probed.empty()) {
        pb::NodeStatus& probed = *answer.mutable_probed();
        probed = gathering.nodes[gathering.probed];
        // Whatever made the request fail, a process that is still connected is not gone.
        probed.set_slow(!probed.has_founding() && !probed.up() && peers_up_.contains(gathering.probed));
        if (gathering.probed != self_id()) gathering.nodes.erase(gathering.probed);
    }
    const pb::RaftStatus& own = gathering.nodes[self_id()].raft();
    answer.set_term(own.term());
    if (gathering.local) answer.set_leader_id(own.leader_id());
    // A voter that discovery does not know is worth a line: nobody can reach it.
    for (const std::string& voter : own.voters()) {
        if (gathering.local || gathering.nodes.contains(voter)) continue;
        gathering.nodes[voter].set_id(voter);
        gathering.nodes[voter].set_detail("a voter without an address in the member list");
    }
    uint64_t leading_term = 0;
    for (auto& [id, line] : gathering.nodes) {
        answer.set_term(std::max(answer.term(), line.raft().term()));
        const bool leads = line.up() && line.raft().role() == pb::RoleChanged::LEADER;
        if (!gathering.local && leads && line.raft().term() >= leading_term) {
            leading_term = line.raft().term();
            answer.set_leader_id(id);
        }
        *answer.add_nodes() = std::move(line);
        if (gathering.local && id == self_id()) answer.mutable_nodes()->SwapElements(0, answer.nodes_size() - 1);
    }
    if (leading_term > 0) answer.set_term(leading_term);
    context.reply(*gathering.requester, message_of(std::move(answer)));
}

}  // namespace sandstore
