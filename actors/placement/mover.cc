#include "actors/placement/mover.h"

#include <algorithm>

#include "actors/state/state_hasher.h"
#include "runtime/check.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_pools.h"
#include "runtime/node_profile.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"
#include "runtime/standby.h"
#include "runtime/text.h"
#include "runtime/tolerance.h"

namespace sandstore {

namespace {

size_t disks_out(const pb::ChunkStats& stats) {
    const auto is_out = [](const pb::ChunkDiskStats& disk) { return !disk.problem().empty(); };
    return static_cast<size_t>(std::ranges::count_if(stats.disks(), is_out));
}

}  // namespace

void Mover::receive(Message message, Context& context) {
    using Body = pb::Envelope;
    if (notes_request_ != 0 && message->reply_to() == notes_request_) {
        notes_request_ = 0;
        return plan_notes(context);
    }
    if (const auto absent_chunks = standby_poll_.on_answer(message)) return on_standby_backlog(*absent_chunks, context);
    if (round_ && round_->census && round_->census->survey.on_answer(message, context))
        return on_survey_answer(context);
    switch (message->body_case()) {
        case Body::kStartMover:
            return on_start_mover(message->start_mover(), context);
        case Body::kRoleChanged:
            return on_role_changed(message->role_changed(), context);
        case Body::kConfigurationChanged:
            return on_configuration_changed(message->configuration_changed(), context);
        case Body::kClusterView:
            return on_cluster_view(message->cluster_view(), context);
        case Body::kPeerView:
            return nodes_.set_view(message->peer_view());
        case Body::kPeerUp:
            return on_peer(message->peer_up().node_id(), true, context);
        case Body::kPeerDown:
            return on_peer(message->peer_down().node_id(), false, context);
        case Body::kChunkStats:
            // A node speaks for itself only.
            if (!message->from_node().empty() && message->from_node() != message->chunk_stats().node_id()) {
                return context.unexpected(message);
            }
            return on_chunk_stats(message->chunk_stats(), context);
        case Body::kLeaderNotes:
            return on_leader_notes(message->leader_notes(), context);
        case Body::kEarlierChunks:
            return on_earlier_chunks(context);
        case Body::kReadIndexReply:
            return on_read_index_reply(message, context);
        case Body::kQueryResult:
            return on_query_result(message, context);
        case Body::kChunkListReply:
            return on_chunk_list_reply(message, context);
        case Body::kStatusReply:
            return on_status(message, message->status_reply().status(), context);
        case Body::kProposeReply:
            return on_propose_reply(message, context);
        case Body::kRequestFailed:
            return on_request_failed(message, context);
        case Body::kTimerFired:
            return on_timer_fired(message->timer_fired(), context);
        default:
            return context.unexpected(message);
    }
}

// --- What this node knows --------------------------------------------------------------------------------------------

void Mover::on_start_mover(const pb::StartMover& start, Context& context) {
    copies_.set_rate(start.repair_bytes_per_s());
    settings_.set_repair_delay_us(start.repair_delay_us());
    settings_.set_host_repair_delay_us(start.host_repair_delay_us());
    settings_.set_rebalance_after_us(start.rebalance_after_us());
    if (started_) return;  // A repeated start changes only these settings.
    started_ = true;
    settings_ = start;
    MetricsRegistry& metrics = context.metrics();
    metrics_.too_few = &metrics.gauge("sandstore_chunks_too_few_copies", "On the leader: under-replicated chunks.");
    metrics_.none =
        &metrics.gauge("sandstore_chunks_without_copy", "On the leader: chunks with no reachable intact replica.");
    metrics_.exposed_chunks =
        &metrics.gauge("sandstore_chunks_exposed", "On the leader: chunks with all replicas in one zone or rack.");
    metrics_.exposed_stripes = &metrics.gauge(
        "sandstore_stripes_exposed", "On the leader: stripes with too many fragments in one node, rack or zone.");
    metrics_.moved =
        &metrics.counter("sandstore_chunks_moved_total", "Chunks whose placement this node changed as leader.");
    metrics_.listed = &metrics.counter("sandstore_mover_listed_chunks_total",
                                       "Chunks whose replicas this node has listed on all nodes as leader.");
    metrics_.made =
        &metrics.counter("sandstore_mover_copies_total", "Chunk replicas created at this node's request as leader.");
    metrics_.copied = &metrics.counter("sandstore_mover_copied_bytes_total",
                                       "Bytes of the replicas created at this node's request as leader.");
    metrics_.to_make = &metrics.gauge("sandstore_copies_to_make", "On the leader: missing chunk replicas.");
    metrics_.to_copy =
        &metrics.gauge("sandstore_copies_to_make_bytes", "On the leader: bytes of missing chunk replicas.");
    metrics_.to_balance = &metrics.gauge("sandstore_rebalance_left_bytes",
                                         "On the leader: bytes that the running rebalance has yet to move.");
    metrics_.to_drain = &metrics.gauge("sandstore_drain_left_chunks",
                                       "On the leader: chunks that still have a replica on a draining node.");
    export_counts(report_, 0);
    up_.insert(settings_.node_id());
    down_.note_working(settings_.node_id(), context);
    nodes_.set_up(settings_.node_id(), true);
    placement_.set_strategy(settings_.placement());
    if (leads_) begin_anew(kEarlyRoundUs, context);
}

void Mover::on_role_changed(const pb::RoleChanged& role, Context& context) {
    const bool leads = role.role() == pb::RoleChanged::LEADER;
    if (leads == leads_) return;
    leads_ = leads;
    report_.Clear();
    down_.forget_observations();
    without_disk_.forget_observations();
    bookmark_.forget_unrecorded();
    has_current_notes_ = false;
    copied_bytes_ = balanced_bytes_ = 0;
    job_.reset();
    has_refused_move_ = false;
    unbalanced_since_us_.reset();
    if (started_) leads_ ? export_counts(report_, 0) : report(context);
    begin_anew(kEarlyRoundUs, context);
}

void Mover::on_configuration_changed(const pb::ConfigurationChanged& change, Context& context) {
    const pb::RaftConfiguration& before = configuration_.configuration();
    if (have_same_nodes(before, change.configuration())) {
        configuration_ = change;
        if (report_.current()) report_.set_configuration_index(change.index());
        if (started_ && leads_) report(context);
        plan_standby_poll(context);
        return plan_notes(context);  // The feature level may have risen.
    }
    if (members_of(before) != members_of(change.configuration()) ||
        data_nodes_of(before) != data_nodes_of(change.configuration()) ||
        !std::ranges::equal(before.leaving(), change.configuration().leaving())) {
        report_.set_outdated(true);
    }
    configuration_ = change;
    nodes_.set_configuration(change.configuration());
    begin_anew(kSoonUs, context);
}

void Mover::on_cluster_view(const pb::ClusterView& view, Context& context) {
    nodes_.set_members(view);
    listed_.clear();
    for (const pb::Member& member : view.members()) listed_.insert(member.id());
    recount_if_relabeled(context);
}

// The Balancer needs the labels that nodes report, but none of the figures that come with them every second.
void Mover::note_labels(const pb::ChunkStats& before, const pb::ChunkStats& stats, Context& context) {
    if (before.zone() != stats.zone() || before.rack() != stats.rack()) {
        pb::ChunkStats labels;
        labels.set_node_id(stats.node_id());
        labels.set_zone(stats.zone());
        labels.set_rack(stats.rack());
        context.send(pb::ACTOR_BALANCER, message_of(std::move(labels)));
    }
    recount_if_relabeled(context);
}

void Mover::recount_if_relabeled(Context& context) {
    const uint64_t version = nodes_.labels_version();
    if (std::exchange(labels_version_, version) != version) begin_anew(kEarlyRoundUs, context);
}

// A node may lose copies without going away: with one of its disks, or as its scrub finds out.
void Mover::on_chunk_stats(const pb::ChunkStats& stats, Context& context) {
    nodes_.set_stats(stats);
    if (stats_.size() >= kNodesKeptMax && !stats_.contains(stats.node_id())) return;
    const pb::ChunkStats before = std::exchange(stats_[stats.node_id()], stats);
    note_labels(before, stats, context);
    if (stats.problem().empty()) without_disk_.note_working(stats.node_id(), context);
    const std::optional<uint64_t> rate =
        stats.has_repair_bytes_per_s() ? std::optional(stats.repair_bytes_per_s()) : std::nullopt;
    copies_.set_node(stats.node_id(), rate, static_cast<size_t>(stats.disks_size()) - disks_out(stats));
    if (disks_out(stats) > disks_out(before) && !planted("failed-disk-keeps-attestation")) {
        report_.set_outdated(true);
        return begin_anew(kEarlyRoundUs, context);
    }
    if (stats.scrub().damaged() > before.scrub().damaged()) on_earlier_chunks(context);
    if (leads_ && stats.losses() > before.losses() && report_.chunks() > kPageChunks) {
        has_losses_ = true;
        plan_round(kEarlyRoundUs, context);
    }
}

void Mover::on_peer(const std::string& node, bool up, Context& context) {
    if (node == settings_.node_id()) return;
    nodes_.set_up(node, up);
    if (planted("attestation-outlives-restart") && report_.current()) return;
    if (up) {
        up_.insert(node);
        // It may have come back with an empty disk.
        if (members_of(configuration_.configuration()).contains(node)) report_.set_outdated(true);
        down_.note_working(node, context);
    } else {
        up_.erase(node);
        down_.note_failing(node, context);
    }
    begin_anew(kEarlyRoundUs, context);
}

// What is copied at the moment goes on: the count that this round brings is just not the last word.
void Mover::on_earlier_chunks(Context& context) {
    if (!started_ || !leads_) return;
    count_again_ = round_.has_value();
    rests_until_us_ = settled_inputs_ = 0;
    if (report_.current()) {
        report_.set_current(false);
        report(context);
    }
    plan_round(kSoonUs, context);
}

// --- Rounds ----------------------------------------------------------------------------------------------------------

void Mover::begin_anew(uint64_t delay_us, Context& context) {
    drop_round(context);
    next_intact_max_ = 1;
    changed_index_ = 0;
    has_counted_ = false;
    rests_until_us_ = settled_inputs_ = 0;
    plan_.reset();
    if (!started_) return;
    report_.set_current(false);
    if (leads_) {
        observe_nodes(context);
        bookmark_.begin_attempt(context.now_us());
        plan_standby_poll(context);
        report(context);
        return plan_round(delay_us, context);
    }
    context.cancel_timer(timer_);
    timer_ = 0;
}

void Mover::drop_round(Context& context) {
    round_.reset();
    copies_.clear();
    for (TimerId* timer : {&page_timer_, &rate_timer_}) {
        context.cancel_timer(*timer);
        *timer = 0;
    }
}

// An earlier plan stands.
void Mover::plan_round(uint64_t delay_us, Context& context) {
    if (settings_.interval_ms() == 0) return;
    const uint64_t due_us = context.now_us() + delay_us;
    if (timer_ != 0 && timer_due_us_ <= due_us) return;
    context.cancel_timer(timer_);
    timer_ = context.arm_timer(delay_us, kRoundTimer);
    timer_due_us_ = due_us;
}

void Mover::on_timer_fired(const pb::TimerFired& fired, Context& context) {
    if (fired.tag() == kNotesTimer) return write_notes(context);
    if (fired.tag() == kStandbyTimer) return poll_standby_backlog(context);
    if (fired.tag() == kPageTimer) {
        page_timer_ = 0;
        SANDSTORE_CHECK(round_, "a page without a round");
        return ask_page(context);
    }
    if (fired.tag() == kRateTimer) {
        rate_timer_ = 0;
        return fetch_next(context);
    }
    timer_ = 0;
    if (!round_) begin_round(context);
}

void Mover::begin_round(Context& context) {
    ++round_number_;
    round_ = Round();
    round_->began_us = context.now_us();
    round_->intact_max = next_intact_max_;
    round_->balancing = plan_.has_value();
    round_->count = ChunkCount(default_copies_for(settings_.copies(), configuration_.configuration()), {});
    count_again_ = false;
    pb::ReadIndex read;
    read.set_leader_only(true);
    ask(pb::ACTOR_RAFT, message_of(read), kRaftTimeoutUs, {Step::kIndex}, context);
}

void Mover::on_read_index_reply(const Message& message, Context& context) {
    if (!take_asked(message)) return;
    const pb::ReadIndexReply& reply = message->read_index_reply();
    if (reply.status().code() != pb::STATUS_OK) return fail_round("read index", reply.status(), context);
    round_->index = reply.index();
    if (changed_index_ == 0) changed_index_ = reply.index();
    round_->page_began_us = context.now_us();
    // Without a complete census, the answer is the first page of chunks.
    pb::Query query;
    query.set_minimum_index(round_->index);
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_limit(kPageChunks);
    if (configuration_.configuration().feature_level() >= feature::kCensus) {
        query.mutable_chunks_of_node()->mutable_census_after();
    }
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kRaftTimeoutUs, {Step::kFirstPage}, context);
}

void Mover::know_nodes(Round& round, Context& context) {
    const pb::RaftConfiguration& members = configuration_.configuration();
    CopyHomes& nodes = round.nodes;
    nodes.homes = data_nodes_of(members);
    if (members.voters().empty()) nodes.homes = listed_;
    observe_nodes(context);
    for (const std::string& node : nodes.homes) {
        const Outages::Loss loss = down_.judge(node, members, repair_delays(), context.now_us());
        const bool lacks_disk = without_disk_.has_lasted(node, settings_.repair_delay_us(), context.now_us());
        if (loss != Outages::Loss::kNone || lacks_disk) nodes.gone.insert(node);
        if (loss == Outages::Loss::kWithHost && !lacks_disk) nodes.may_return.insert(node);
    }
    for (const std::string& node : members.leaving()) nodes.homes.erase(node);
    nodes.has_hosts = has_host_labels(members);
    nodes.answering = up_;
    for (const auto& [node, stats] : stats_) {
        if (disks_out(stats) > 0 && stats.problem().empty()) round.relieved.insert(node);
    }
    nodes.standby = standby_with_copies(members);
    nodes.copies = std::min(default_copies_for(settings_.copies(), configuration_.configuration()),
                            static_cast<uint32_t>(nodes.homes.size()));
}

// A node's statistics may be older than the count. Its version never returns to an earlier value, so the next
// statistics reveal any change that the count has missed.
uint64_t Mover::fingerprint(const pb::QueryResult& first_page) const {
    const bool has_several_pages = first_page.more() || is_large(first_page.census());
    if (!has_several_pages || first_page.fingerprint() == 0) return 0;
    StateHasher hasher(StateHasher::Kind::kChunk);
    hasher.add(first_page.fingerprint());
    for (const std::string& node : up_) {
        const auto stats = stats_.find(node);
        if (stats == stats_.end() || stats->second.holdings_version() == 0) return 0;
        hasher.add(node).add(stats->second.holdings_version());
    }
    for (const auto& [name, node] : nodes_.all()) {
        hasher.add(name).add(node.zone).add(node.rack);
        if (!node.host.empty()) hasher.add(node.host);
        for (const bool fact : {node.is_member, node.serves(), node.nearly_full(), node.full()})
            hasher.add(fact ? 1 : 0);
    }
    return hasher.value();
}

bool Mover::is_count_current(const Round& round, Context& context) const {
    if (has_losses_ || !(round.nodes == counted_)) return false;
    const bool is_unchanged = round.inputs != 0 && round.inputs == settled_inputs_;
    return context.now_us() < rests_until_us_ || (is_unchanged && context.now_us() < recount_at_us_);
}

void Mover::end_round(Context& context) {
    Round& round = *round_;
    pb::CopiesReport report = round.count.finish(round.nodes);
    report.set_rounds(report_.rounds() + 1);
    report.set_current(!count_again_ && !round.misses_blobs);
    report.set_copies(round.nodes.copies);
    report.set_configuration_index(configuration_.index());
    // New files need the default too, unless the cluster has roles and no files, and so may be meant for search alone.
    if (report.chunks() > 0 || !separates_roles(configuration_.configuration())) {
        demand_for(pb::NodeDemand::CHUNKS, kDataPool,
                   default_copies_for(settings_.copies(), configuration_.configuration()), report.mutable_demands());
    }
    if (report.fewer() != report_.fewer() || report.none() != report_.none()) {
        context.info("Replica count updated", {{"chunks", report.chunks()},
                                               {"too_few", report.fewer()},
                                               {"none", report.none()},
                                               {"problem", report.problem().empty() ? "none" : report.problem()}});
    }
    plan_balance(round, report, context);
    start_rebalance_when_due(round, report, context);
    const bool leaving = !configuration_.configuration().leaving().empty();
    // A node that is connected but did not respond is probably still starting, and cannot be stopped until it is
    // counted.
    const bool lacks_list = round.nodes.answering != up_;
    const bool urgent =
        lacks_list || round.misses_blobs || report.fewer() > 0 || leaving || job_ || !report.problem().empty();
    const bool has_deferred = round.census && round.census->only_counts;
    const bool more = round.changed > 0 || count_again_ || round.least_left > 0 || plan_ || has_deferred;
    const uint64_t next_us = more ? kSoonUs : urgent ? kRetryUs : settings_.interval_ms() * 1000;
    const uint64_t took_us = context.now_us() - round.began_us;
    rests_until_us_ = more ? 0 : context.now_us() + took_us * (urgent ? 1 : kRestTimes);
    // Replicas that are missing because their node is down, or that exist nowhere, do not return through counting.
    const bool has_failed = !report.problem().empty() && report.none() == 0;
    settled_inputs_ = more || leaving || job_ || has_failed || report.copies_to_make() > 0 ? 0 : round.inputs;
    if (round.misses_blobs || report.lost_on_standby() > 0 || unbalanced_since_us_) settled_inputs_ = 0;
    recount_at_us_ = context.now_us() + kRecountUs;
    next_intact_max_ = has_deferred ? 1 : std::max<size_t>(round.least_left, 1);
    counted_ = std::move(round.nodes);
    has_counted_ = true;
    has_refused_move_ = false;
    report_ = std::move(report);
    drop_round(context);
    this->report(context);
    plan_round(std::min(next_us, settings_.interval_ms() * 1000), context);
}

void Mover::fail_round(std::string_view doing, const pb::Status& status, Context& context) {
    context.debug("Mover round ended early", {{"doing", doing}, {"reason", status.message()}});
    drop_round(context);
    plan_round(kRetryUs, context);
}

// --- A page of the namespace, and who holds what of it ---------------------------------------------------------------

void Mover::ask_page(Context& context) {
    Round& round = *round_;
    pb::Query query;
    query.set_minimum_index(round.index);
    pb::ChunksOfNode& chunks = *query.mutable_chunks_of_node();
    chunks.set_every_node(true);
    size_t gathered = 0;
    if (round.census) {
        const std::optional<IdRanges::Range> ids = round.census->to_list.next_after(round.after);
        SANDSTORE_CHECK(ids, "nothing is to be listed after chunk ", to_string(round.after));
        round.after = std::max(round.after, key_before(ids->first));
        *chunks.mutable_until() = id_of(ids->last);
        gathered = round.census->batch.chunks.size();
    }
    if (gathered == 0) round.page_began_us = context.now_us();
    if (round.after != ChunkKey{}) *chunks.mutable_after() = id_of(round.after);
    chunks.set_limit(kPageChunks - static_cast<uint32_t>(gathered));
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kRaftTimeoutUs, {Step::kPage}, context);
}

void Mover::on_query_result(const Message& message, Context& context) {
    const std::optional<Asked> asked = take_asked(message);
    if (!asked) return;
    const pb::QueryResult& result = message->query_result();
    if (result.status().code() != pb::STATUS_OK) return fail_round("query", result.status(), context);
    has_current_notes_ = true;
    if (asked->step == Step::kFirstPage) know_nodes(*round_, context);
    note_jobs(result, context);
    round_->clock_us = result.clock_us();
    if (asked->step == Step::kFirstPage) return on_first_page(result, context);
    if (asked->step == Step::kPage) return on_page(result, context);
    if (asked->step == Step::kCensus) round_->count.set_places(result.census());
    on_census_page(result.census(), context);
}

void Mover::on_first_page(const pb::QueryResult& result, Context& context) {
    Round& round = *round_;
    if (result.has_census() && !result.census().complete() && !result.census().building() && result.more()) {
        starts_census_ = true;
        plan_notes(context);
    }
    // While nothing has happened that could have changed the count, a round ends here: it has looked for jobs, and for
    // nodes that have been away for too long.
    round.inputs = fingerprint(result);
    if (is_count_current(round, context)) {
        drop_round(context);
        return plan_round(settings_.interval_ms() * 1000, context);
    }
    has_losses_ = false;
    round.misses_blobs = std::ranges::any_of(result.blocks(), [this](const pb::BlobBlock& block) {
        return block.index() <= changed_index_ && !planted("drain-misses-unregistered-blob");
    });
    settled_inputs_ = 0;
    if (result.census().complete()) return begin_survey(result.census(), context);
    // All are on this page, which puts them in their order.
    if (!result.more()) round.intact_max = SIZE_MAX;
    if (result.more()) resume_at_bookmark(round);
    round.after != ChunkKey{} ? ask_page(context) : on_page(result, context);
}

void Mover::on_page(const pb::QueryResult& result, Context& context) {
    Round& round = *round_;
    round.page = {};
    round.page_changed = false;
    round.steps = 0;
    for (const pb::ChunkPlace& place : result.chunks()) round.page.add(place);
    metrics_.listed->add(round.page.chunks.size());
    round.last = key_of(result.last_chunk());
    round.done = !result.more() || (round.census && !round.census->to_list.next_after(round.last));
    if (!round.page.chunks.empty()) return ask_lists(context);
    round.census ? gather_page(context) : end_page(context);
}

void Mover::ask_lists(Context& context) {
    Round& round = *round_;
    // A page that has skipped ids may begin in the middle of a stripe, and then has its earlier fragments too.
    const ChunkKey start = round.census ? key_before(round.page.chunks.begin()->first) : round.after;
    for (const std::string& node : round.nodes.answering) round.listing.emplace(node, start);
    for (const auto& [node, after] : round.listing) ask_list(node, after, context);
}

void Mover::ask_list(const std::string& node, ChunkKey after, Context& context) {
    pb::ChunkList list;
    if (after != ChunkKey{}) *list.mutable_after() = id_of(after);
    *list.mutable_until() = id_of(round_->last);
    list.set_limit(kPageChunks);
    ask(chunks_of(node), message_of(std::move(list)), kListTimeoutUs, {Step::kList, node}, context);
}

void Mover::on_chunk_list_reply(const Message& message, Context& context) {
    const std::optional<Asked> asked = take_asked(message);
    if (!asked) return;
    Round& round = *round_;
    const pb::ChunkListReply& reply = message->chunk_list_reply();
    ChunkKey& listed = round.listing.at(asked->node);
    for (const pb::ChunkStatus& status : reply.chunks()) {
        const ChunkKey key = key_of(status.id());
        if (key <= listed || key > round.last) {
            return fail_round(str_cat("list of ", asked->node, ": out of order"), {}, context);
        }
        listed = key;
        const auto chunk = round.page.chunks.find(key);
        if (chunk == round.page.chunks.end() || status.damaged()) continue;
        chunk->second.copies.holders.insert(asked->node);
        chunk->second.bytes = std::max(chunk->second.bytes, status.length());
    }
    if (reply.more() && !reply.chunks().empty()) return ask_list(asked->node, ChunkKey(listed), context);
    end_listing(asked->node, context);
}

// A node that does not tell counts as one that does not answer, for all of the round.
void Mover::end_listing(const std::string& node, Context& context) {
    round_->listing.erase(node);
    if (round_->listing.empty()) round_->census ? gather_page(context) : make_copies(context);
}

void Mover::end_page(Context& context) {
    count_page();
    Round& round = *round_;
    advance_bookmark(round, round.done, context);
    if (yields_to_count(context)) return;
    if (round.is_resumed && (round.done || context.now_us() - round.began_us >= RepairBookmark::kResumeForUs)) {
        drop_round(context);
        return plan_round(kSoonUs, context);
    }
    if (round.done) return round.census ? ask_census({}, context) : end_round(context);
    round.after = round.last;
    if (round.page_changed) return ask_page(context);
    const uint64_t took_us = std::min(context.now_us() - round.page_began_us, kPageTookMaxUs);
    page_timer_ = context.arm_timer(std::max(kPagePauseUs, took_us * kPagePauseTimes), kPageTimer);
}

// --- Asking ----------------------------------------------------------------------------------------------------------

Address Mover::chunks_of(const std::string& node) const {
    return Address(node == settings_.node_id() ? "" : node, pb::ACTOR_CHUNKS);
}

void Mover::ask(const Address& to, Message message, uint64_t timeout_us, Asked asked, Context& context) {
    asked.round = round_number_;
    asked_.emplace(context.ask(to, std::move(message), timeout_us), std::move(asked));
}

// The answers of earlier rounds come too late to mean anything.
std::optional<Mover::Asked> Mover::take_asked(const Message& message) {
    const auto found = asked_.extract(message->reply_to());
    if (found.empty() || !round_ || found.mapped().round != round_number_) return std::nullopt;
    return found.mapped();
}

void Mover::on_request_failed(const Message& message, Context& context) {
    const std::optional<Asked> asked = take_asked(message);
    if (!asked) return;
    const pb::Status& status = message->request_failed().status();
    switch (asked->step) {
        case Step::kList:
            // What was counted on earlier pages would not be true any more.
            if (round_->census || round_->after != ChunkKey{}) return fail_round("list", status, context);
            round_->nodes.answering.erase(asked->node);
            return end_listing(asked->node, context);
        case Step::kFetch:
            return end_fetch(asked->copy, status, context);
        default:
            return fail_round("request", status, context);
    }
}

}  // namespace sandstore
