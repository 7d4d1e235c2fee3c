// Mover: jobs that stand in the log, and what is told of all that it does.
#include <algorithm>
#include <utility>

#include "actors/placement/mover.h"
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
void Mover::balance(const ChunkKey& key, Chunk& chunk, std::vector<std::string>* places) {
    if (!round_->balancing || !plan_ || !chunk.giver.empty() || !is_whole(chunk.copies, round_->nodes)) return;
    const auto allows = [&](const std::string& from, const std::string& to) {
        return keeps_spread(key, chunk, from, to);
    };
    const std::optional<BalancePlan::Move> move =
        plan_->move(*places, chunk.bytes, places_of_others(key, chunk), allows);
    if (!move) return;
    chunk.giver = move->from;
    places->push_back(move->to);
    if (planted("place-taken-before-copied")) std::erase(*places, move->from);
}

// After a complete count. What lacks copies goes first, and nothing is planned without knowing how much there is on
// each node. The job is done when the nodes are balanced, or when no chunk could be found whose move would help.
void Mover::plan_balance(Round& round, Context& context) {
    const bool found_none = round.balancing && round.balanced == 0 && round.report.problem().empty();
    plan_.reset();
    if (!job_ || round.least_left > 0) return;
    std::map<std::string, BalancePlan::Node> nodes;
    for (const std::string& name : round.nodes.homes) {
        if (!round.nodes.stays(name)) continue;
        const auto stats = stats_.find(name);
        if (stats == stats_.end() || !round.nodes.answers(name)) return;
        BalancePlan::Node& node = nodes[name];
        node.chunk_bytes = round.bytes[name];
        node.space_bytes = chunk_space_bytes(stats->second);
        const auto known = nodes_.all().find(name);
        if (known == nodes_.all().end()) continue;
        node.zone = known->second.zone;
        node.takes_more = known->second.takes_writes && !known->second.nearly_full();
    }
    BalancePlan plan(nodes);
    if (!found_none && !plan.is_balanced()) {
        plan_ = std::move(plan);
        return;
    }
    context.info("Rebalance finished", {{"moved_bytes", balanced_bytes_}, {"left_bytes", plan.left_bytes()}});
    pb::Mutation mutation;
    mutation.mutable_end_job()->set_job_id(job_->id());
    propose(std::move(mutation), context);  // Without an answer the next round, or the next leader, does it again.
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
    if (!copies_.idle()) {
        const auto lacks = [this](const auto& chunk) { return has_too_few_copies(chunk.second.copies, round_->nodes); };
        const auto here = static_cast<uint64_t>(std::ranges::count_if(round_->page, lacks));
        told.set_fewer(std::max(told.fewer(), round_->report.fewer() + here));
    }
    told.set_maintenance(maintenance_ && leads_);
    told.set_copied_bytes(copied_bytes_);
    told.set_copied_bytes_per_s(copies_.idle() && told.copies_to_make() == 0 ? 0 : rate_.bytes_per_s(told_at_us_));
    // The plan gives up a page's bytes when it chooses the moves, and balanced_bytes_ gets them when all are complete.
    uint64_t moved_bytes = balanced_bytes_;
    uint64_t left_bytes = plan_ ? plan_->left_bytes() : 0;
    if (round_ && round_->balancing) {
        for (const auto& [key, chunk] : round_->page) {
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
    metrics_.to_drain->set(static_cast<double>(to_drain));
    const uint64_t short_of_nodes = count_short_of_replicas(configuration_.configuration(), told.demands());
    metrics_.too_few->set(static_cast<double>(std::max(told.fewer(), short_of_nodes)));
    metrics_.none->set(static_cast<double>(told.none()));
    metrics_.exposed_chunks->set(static_cast<double>(told.exposed_chunks()));
    metrics_.exposed_stripes->set(static_cast<double>(told.exposed_stripes()));
    metrics_.to_make->set(static_cast<double>(told.copies_to_make()));
    metrics_.to_copy->set(static_cast<double>(told.bytes_to_copy()));
    metrics_.to_balance->set(static_cast<double>(left_bytes));
    context.send(pb::ACTOR_STATUS, message_of(std::move(told)));
}

}  // namespace sandstore
