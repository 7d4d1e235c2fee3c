// Mover: the jobs and notes that are stored in the log, and what is told of all that it does.
#include <algorithm>
#include <utility>

#include "actors/placement/mover.h"
#include "actors/state/state_hasher.h"
#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"

namespace sandstore {
namespace {

// One round can last for a whole drain, so the replicas that it has created are subtracted from the draining nodes'
// counts, in proportion. Only a complete count may report that a node is empty. Returns the sum of the estimates.
uint64_t estimate_drain(const pb::RaftConfiguration& members, uint64_t created, pb::CopiesReport* report) {
    const auto is_draining = [&](const auto& node) {
        return std::ranges::count(members.leaving(), node.node_id()) > 0;
    };
    uint64_t counted = 0;
    for (const pb::CopiesReport::Node& node : report->nodes()) counted += is_draining(node) ? node.places() : 0;
    uint64_t left = 0;
    for (pb::CopiesReport::Node& node : *report->mutable_nodes()) {
        if (!is_draining(node) || node.places() == 0) continue;
        const double share = static_cast<double>(node.places()) / static_cast<double>(counted);
        const auto done = static_cast<uint64_t>(share * static_cast<double>(created));
        node.set_places(node.places() - std::min(done, node.places() - 1));
        left += node.places();
    }
    return left;
}

// Nodes that are down only briefly do not change which replicas have to be created.
uint64_t hash_of_homes(const CopyHomes& nodes) {
    StateHasher hasher(StateHasher::Kind::kChunk);
    for (const std::string& node : nodes.homes) hasher.add(node).add(nodes.stays(node) ? 1 : 0);
    return hasher.value();
}

}  // namespace

// --- Jobs ------------------------------------------------------------------------------------------------------------

// Each page tells them: one that was cancelled ends there.
void Mover::note_jobs(const pb::QueryResult& page, Context& context) {
    const bool maintenance = std::ranges::count(page.jobs(), pb::JOB_MAINTENANCE, &pb::Job::kind) > 0;
    if (maintenance) round_->nodes.gone.clear();
    if (std::exchange(maintenance_, maintenance) != maintenance) report(context);
    std::optional<pb::Job> job;
    for (const pb::Job& one : page.jobs()) {
        if (one.kind() == pb::JOB_REBALANCE) job = one;
    }
    const uint64_t before = job_ ? job_->id() : 0;
    job_ = std::move(job);
    if ((job_ ? job_->id() : 0) == before) return;
    plan_.reset();
    round_->balancing = false;
    balanced_bytes_ = 0;
    rests_until_us_ = settled_inputs_ = 0;
    report(context);
}

// A chunk that has all its copies gets one more home; when it is there, the giver's place is one too many.
void Mover::balance(const ChunkKey& key, PageChunk& chunk, std::vector<std::string>* places) {
    if (!round_->balancing || !plan_ || !chunk.giver.empty() || !is_whole(chunk.copies, round_->nodes)) return;
    const auto allows = [&](const std::string& from, const std::string& to) {
        return review(round_->page).keeps_spread(key, chunk, from, to);
    };
    const std::optional<BalancePlan::Move> move =
        plan_->move(*places, chunk.bytes, round_->page.places_of_others(key, chunk), allows);
    if (!move) return;
    chunk.giver = move->from;
    places->push_back(move->to);
    if (planted("place-taken-before-copied")) std::erase(*places, move->from);
}

// Nothing is planned without knowing how much there is on each node.
std::optional<BalancePlan> Mover::shares_of(const Round& round) const {
    std::map<std::string, BalancePlan::Node> nodes;
    for (const std::string& name : round.nodes.homes) {
        if (!round.nodes.stays(name)) continue;
        const auto stats = stats_.find(name);
        if (stats == stats_.end() || !round.nodes.answers(name)) return std::nullopt;
        BalancePlan::Node& node = nodes[name];
        if (const auto bytes = round.count.bytes().find(name); bytes != round.count.bytes().end()) {
            node.chunk_bytes = bytes->second;
        }
        node.space_bytes = chunk_space_bytes(stats->second);
        const auto known = nodes_.all().find(name);
        if (known == nodes_.all().end()) continue;
        node.zone = known->second.zone;
        node.takes_more = known->second.takes_writes && !known->second.nearly_full();
    }
    return BalancePlan(nodes);
}

// A ring or a modulus decides where chunks belong, whatever the nodes hold.
bool Mover::may_start_rebalance(const Round& round) const {
    const bool follows_space =
        settings_.placement() == pb::PLACEMENT_LOAD || settings_.placement() == pb::PLACEMENT_ZONE;
    return settings_.rebalance_after_us() != 0 && follows_space && !job_ && !maintenance_ && round.nodes.gone.empty() &&
           configuration_.configuration().leaving().empty();
}

// The census has shown that a move would help, so no job starts that would list all chunks in vain.
void Mover::start_rebalance_when_due(const Round& round, const pb::CopiesReport& report, Context& context) {
    if (!round.census || !round.census->plan.can_balance() || !may_start_rebalance(round)) {
        return unbalanced_since_us_.reset();
    }
    const uint64_t since_us = unbalanced_since_us_.value_or(context.now_us());
    unbalanced_since_us_ = since_us;
    if (context.now_us() - since_us < settings_.rebalance_after_us() || report.copies_to_make() > 0) return;
    context.info("Rebalance started automatically", {{"unbalanced_s", (context.now_us() - since_us) / 1'000'000}});
    pb::Mutation mutation;
    mutation.mutable_start_job()->set_kind(pb::JOB_REBALANCE);
    propose(std::move(mutation), context);  // If this is lost, the next round repeats it.
}

// After a complete count. What lacks copies goes first. The job is done when the nodes are balanced, or when no chunk
// could be found whose move would help.
void Mover::plan_balance(const Round& round, const pb::CopiesReport& report, Context& context) {
    const bool found_none = round.balancing && round.balanced == 0 && report.problem().empty();
    plan_.reset();
    if (!job_ || round.least_left > 0 || (round.census && round.census->only_counts)) return;
    const std::optional<BalancePlan> shares = shares_of(round);
    if (!shares) return;
    const BalancePlan& plan = *shares;
    if (!found_none && !plan.is_balanced()) {
        plan_ = shares;
        return;
    }
    context.info("Rebalance finished", {{"moved_bytes", balanced_bytes_}, {"left_bytes", plan.left_bytes()}});
    pb::Mutation mutation;
    mutation.mutable_end_job()->set_job_id(job_->id());
    propose(std::move(mutation), context);  // Without an answer the next round, or the next leader, does it again.
}

// --- Notes for the next leader ---------------------------------------------------------------------------------------

void Mover::on_leader_notes(const pb::LeaderNotes& notes, Context& context) {
    down_.set_recorded(notes.down(), context.now_us());
    without_disk_.set_recorded(notes.without_disk(), context.now_us());
    bookmark_.set_recorded(notes.repair());
    plan_notes(context);
}

void Mover::observe_nodes(Context& context) {
    const pb::RaftConfiguration& configuration = configuration_.configuration();
    const std::set<std::string> members = configuration.voters().empty() ? listed_ : members_of(configuration);
    down_.keep_only(members);
    without_disk_.keep_only(members);
    for (const std::string& node : members) {
        if (!up_.contains(node)) down_.note_failing(node, context);
        // A node keeps listing the chunks of its last disk after that has failed. It is replaced like one that is down.
        const auto stats = stats_.find(node);
        if (stats != stats_.end() && !stats->second.problem().empty()) without_disk_.note_failing(node, context);
    }
    plan_notes(context);
}

void Mover::plan_notes(Context& context) {
    if (!started_ || !leads_ || notes_timer_ != 0 || notes_request_ != 0) return;
    if (configuration_.configuration().feature_level() < feature::kLeaderNotes) return;
    if (down_.empty() && without_disk_.empty() && !bookmark_.next_record() && !starts_census_) return;
    notes_timer_ = context.arm_timer(kNotesEveryUs, kNotesTimer);
}

// The FileService adds the cluster's clock. The result arrives as LeaderNotes, and the next timer repeats a failure.
void Mover::write_notes(Context& context) {
    notes_timer_ = 0;
    if (!leads_ || !(has_current_notes_ || settings_.interval_ms() == 0)) return plan_notes(context);
    pb::Mutation mutation;
    pb::LeaderNotes& notes = *mutation.mutable_leader_notes();
    if (auto record = down_.next_record(configuration_.configuration(), repair_delays(), context.now_us()))
        *notes.mutable_down() = std::move(*record);
    if (auto record =
            without_disk_.next_record(configuration_.configuration(), {settings_.repair_delay_us()}, context.now_us()))
        *notes.mutable_without_disk() = std::move(*record);
    if (auto record = bookmark_.next_record()) *notes.mutable_repair() = std::move(*record);
    if (!std::exchange(starts_census_, false) && notes.ByteSizeLong() == 0) return plan_notes(context);
    notes_request_ = context.ask(pb::ACTOR_FILES, message_of(std::move(mutation)), kRaftTimeoutUs);
}

void Mover::resume_at_bookmark(Round& round) {
    const std::optional<RepairBookmark::Position> position = bookmark_.resume(hash_of_homes(round.nodes));
    if (!position) return;
    round.is_resumed = true;
    round.after = key_of(position->after());
    round.intact_max = position->intact_max();
    round.least_left = position->least_left();
}

void Mover::advance_bookmark(const Round& round, bool is_last_page, Context& context) {
    if (round.census && round.census->only_counts) return;
    // A mere count leaves no bookmark, so that an idle cluster writes nothing.
    const bool has_work = round.intact_max > 1 || round.least_left > 0 || round.copies > 0 || bookmark_.is_set();
    const bool loses_node = !round.nodes.gone.empty() || !configuration_.configuration().leaving().empty();
    if (!round.balancing && (has_work || (loses_node && !report_.current()))) {
        RepairBookmark::Position reached;
        reached.set_nodes(hash_of_homes(round.nodes));
        reached.set_intact_max(round.intact_max);
        *reached.mutable_after() = id_of(round.last);
        reached.set_least_left(round.least_left);
        bookmark_.advance(std::move(reached), is_last_page, context.now_us());
        plan_notes(context);
    }
}

// --- What is told ----------------------------------------------------------------------------------------------------

// Between two counts: the last one, less what was done since. Nobody is told that all is well while copies are made.
void Mover::report(Context& context) {
    told_at_us_ = context.now_us();
    pb::CopiesReport told = report_;
    const auto left = [](uint64_t counted, uint64_t made, uint64_t at_hand) {
        return std::max(counted - std::min(counted, made), at_hand);
    };
    told.set_copies_to_make(left(told.copies_to_make(), round_ ? round_->copies : 0, copies_.copies()));
    told.set_bytes_to_copy(left(told.bytes_to_copy(), round_ ? round_->copied : 0, copies_.bytes()));
    if (round_ && round_->census && told.fewer() > 0) {
        told.set_fewer(left(told.fewer(), round_->copies, std::max<uint64_t>(told.none(), 1)));
    }
    if (!copies_.idle()) {
        const auto lacks = [this](const auto& chunk) { return has_too_few_copies(chunk.second.copies, round_->nodes); };
        const auto here = static_cast<uint64_t>(std::ranges::count_if(round_->page.chunks, lacks));
        told.set_fewer(std::max(told.fewer(), round_->count.report().fewer() + here));
    }
    told.set_maintenance(maintenance_ && leads_);
    told.set_copied_bytes(copied_bytes_);
    told.set_copied_bytes_per_s(copies_.idle() && told.copies_to_make() == 0 ? 0 : rate_.bytes_per_s(told_at_us_));
    // The plan gives up a page's bytes when it chooses the moves, and balanced_bytes_ gets them when all are complete.
    uint64_t moved_bytes = balanced_bytes_;
    uint64_t left_bytes = plan_ ? plan_->left_bytes() : 0;
    if (round_ && round_->balancing) {
        for (const auto& [key, chunk] : round_->page.chunks) {
            const ChunkCopies& copies = chunk.copies;
            if (std::ranges::count(copies.places, chunk.giver) == 0) continue;
            const auto holds = [&](const std::string& node) { return copies.holders.contains(node); };
            const bool is_copied =
                copies.places.size() > round_->nodes.copies_of(copies) && std::ranges::all_of(copies.places, holds);
            (is_copied ? moved_bytes : left_bytes) += chunk.bytes;
        }
    }
    if (job_ && leads_) {
        pb::JobProgress& progress = *told.add_jobs();
        *progress.mutable_job() = *job_;
        progress.set_moved_bytes(moved_bytes);
        progress.set_left_bytes(left_bytes);
    }
    const uint64_t to_drain = estimate_drain(configuration_.configuration(), round_ ? round_->copies : 0, &told);
    export_counts(told, to_drain);
    metrics_.to_balance->set(static_cast<double>(left_bytes));
    context.send(pb::ACTOR_STATUS, message_of(std::move(told)));
}

// During a leader's first count, what it has found is a lower bound, and only a zero is unknown.
void Mover::export_counts(const pb::CopiesReport& report, uint64_t to_drain) const {
    const bool is_counted = !leads_ || report.rounds() > 0;
    const auto set = [is_counted](Gauge* gauge, uint64_t count) { gauge->set_count(count, is_counted || count > 0); };
    set(metrics_.to_drain, to_drain);
    set(metrics_.too_few,
        std::max(report.fewer(), count_short_of_replicas(configuration_.configuration(), report.demands())));
    set(metrics_.none, report.none());
    set(metrics_.exposed_chunks, report.exposed_chunks());
    set(metrics_.exposed_stripes, report.exposed_stripes());
    set(metrics_.to_make, report.copies_to_make());
    set(metrics_.to_copy, report.bytes_to_copy());
}

}  // namespace sandstore
