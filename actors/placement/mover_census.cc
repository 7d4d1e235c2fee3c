// Mover: a round that starts from the census, and lists only the ids where something differs or is to be done.
#include <algorithm>
#include <utility>

#include "actors/placement/mover.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/redundancy.h"

namespace sandstore {

namespace {

constexpr IdRanges::Range kAllIds{{}, kLastChunkKey};

}  // namespace

// --- Which ids to list -----------------------------------------------------------------------------------------------

void Mover::begin_survey(const pb::Census& first_page, Context& context) {
    Round& round = *round_;
    CensusRound& census = round.census.emplace(CensusRound());
    census.first_page = first_page;
    census.survey = ChunkSurvey(settings_.node_id(), round.index);
    for (const std::string& node : round.nodes.answering) {
        census.survey.ask(ChunkSurvey::Question::kLacksOwn, node, kAllIds, context);
    }
}

void Mover::on_survey_answer(Context& context) {
    CensusRound& census = *round_->census;
    if (!census.survey.is_done()) return;
    if (census.survey.failure().code() != pb::STATUS_OK) return fail_round("survey", census.survey.failure(), context);
    if (census.stage == CensusRound::Stage::kComparing) return end_comparison(context);
    for (const ChunkSurvey::Finding& finding : census.survey.take_findings()) census.to_list.add(finding.buckets);
    begin_listing(context);
}

void Mover::end_comparison(Context& context) {
    Round& round = *round_;
    CensusRound& census = *round.census;
    const std::vector<ChunkSurvey::Finding> findings = census.survey.take_findings();
    const auto& places = census.first_page.nodes();
    std::set<std::string> depleted;
    for (const ChunkSurvey::Finding& finding : findings) {
        if (finding.is_silent) round.nodes.answering.erase(finding.node);
        const auto placed = std::ranges::find(places, finding.node, &pb::Census::Node::node_id);
        if (finding.is_silent || finding.buckets.empty() || placed == places.end()) continue;
        const uint64_t lacking = placed->chunks() - std::min(placed->chunks(), finding.held_chunks);
        if (lacking <= digest_bucket_sizes.fine_ids / 4) continue;  // About a page.
        depleted.insert(finding.node);
        const CensusRound::Lack lack{lacking, lacking * (placed->bytes() / placed->chunks())};
        census.lacks[finding.node] = lack;
        const uint64_t rate = copies_.rate_of(finding.node);
        if (rate != 0 && lack.bytes / rate > kRefillMaxS) round.relieved.insert(finding.node);
    }
    const bool is_news = !has_counted_ || (!depleted.empty() && report_.fewer() == 0 && !report_.estimated());
    // Even the chunks of one page can take long to copy.
    const bool may_copy_long = std::ranges::any_of(places, [this](const pb::Census::Node& node) {
        const uint64_t rate = copies_.rate_of(node.node_id());
        return rate != 0 && node.bytes() / rate > kUncountedMaxUs / 1'000'000;
    });
    census.only_counts = is_news && (is_large(census.first_page) || may_copy_long);
    if (census.only_counts) round.balancing = false;
    if (!census.only_counts) census.lacks.clear();
    for (const ChunkSurvey::Finding& finding : findings) {
        if (!finding.is_silent && !census.lacks.contains(finding.node)) census.to_list.add(finding.buckets);
    }
    restart_count();
    round.count.set_places(census.first_page);
    census.plan = CensusPlan(std::move(depleted), may_start_rebalance(round) ? shares_of(round) : std::nullopt);
    census.stage = CensusRound::Stage::kPlanning;
    on_census_page(census.first_page, context);
}

bool Mover::is_large(const pb::Census& census) {
    return census.chunks() > std::min<uint64_t>(kPageChunks, digest_bucket_sizes.fine_ids);
}

void Mover::restart_count() {
    std::set<std::string> unverified;
    for (const auto& [node, lack] : round_->census->lacks) unverified.insert(node);
    if (planted("depleted-node-counted")) unverified.clear();
    round_->count =
        ChunkCount(default_copies_for(settings_.copies(), configuration_.configuration()), std::move(unverified));
}

void Mover::ask_census(const pb::Census::Row& after, Context& context) {
    pb::Query query;
    query.set_minimum_index(round_->index);
    query.mutable_chunks_of_node()->set_every_node(true);
    *query.mutable_chunks_of_node()->mutable_census_after() = after;
    const Step step = after.pieces().empty() ? Step::kCensus : Step::kMoreCensus;
    ask(pb::ACTOR_STATE_MACHINE, message_of(std::move(query)), kRaftTimeoutUs, {step}, context);
}

void Mover::on_census_page(const pb::Census& page, Context& context) {
    Round& round = *round_;
    CensusRound& census = *round.census;
    if (!page.complete()) return fail_round("census", {}, context);
    // A move of an earlier round has been committed late. No survey or list has seen the places that it added.
    if (page.moves() != census.first_page.moves() + round.moved) count_again_ = true;
    const bool is_planning = census.stage == CensusRound::Stage::kPlanning;
    for (const pb::Census::Row& row : page.rows()) {
        const ChunkPage example = ChunkPage::example_of(row, round.nodes);
        round.count.add_row(row, review(example));
        if (is_planning) census.plan.add(row, review(example));
    }
    if (page.more()) return ask_census(*page.rows().rbegin(), context);
    is_planning ? locate_work(context) : end_census_round(context);
}

void Mover::locate_work(Context& context) {
    Round& round = *round_;
    CensusRound& census = *round.census;
    census.stage = CensusRound::Stage::kLocating;
    if (census.only_counts) return begin_listing(context);
    round.intact_max = std::max(round.intact_max, census.plan.least_intact());
    census.to_list.add(census.plan.to_list());
    using Question = ChunkSurvey::Question;
    for (const auto& [node, ids] : census.plan.to_vacate()) census.survey.ask(Question::kHasPlaces, node, ids, context);
    if (round.balancing && plan_) {
        for (const auto& [node, line] : plan_->nodes()) {
            if (line.surplus_bytes > 0) census.survey.ask(Question::kHasPlaces, node, kAllIds, context);
        }
    }
    if (round.nodes.answers(round.nodes.standby)) {
        census.survey.ask(Question::kLacksPlaces, round.nodes.standby, kAllIds, context);
    }
    if (census.survey.is_done()) begin_listing(context);
}

// --- Listing ---------------------------------------------------------------------------------------------------------

void Mover::begin_listing(Context& context) {
    Round& round = *round_;
    CensusRound& census = *round.census;
    census.stage = CensusRound::Stage::kListing;
    if (census.to_list.empty()) {
        advance_bookmark(round, true, context);
        return end_census_round(context);
    }
    restart_count();  // The rows are read again when the places have been changed.
    if (!census.only_counts && is_large(census.first_page)) resume_at_bookmark(round);
    if (round.is_resumed && !census.to_list.next_after(round.after)) {
        round.done = true;
        return end_page(context);
    }
    ask_page(context);
}

// One drive has only a few chunks of each page. So those with work are gathered from several pages, and enough copies
// are in flight to keep all nodes busy.
void Mover::gather_page(Context& context) {
    Round& round = *round_;
    CensusRound& census = *round.census;
    round.page.derive_from_stripes();
    while (!round.page.chunks.empty()) {
        ChunkPage unit = round.page.take_first();
        const PageReview reviewed = review(unit);
        const auto has_work = [&](const auto& entry) {
            return reviewed.needs(entry.first, entry.second).has_work ||
                   needs_standby_copy(entry.second.copies, round.nodes);
        };
        if (round.balancing || std::ranges::any_of(unit.chunks, has_work)) {
            census.batch.chunks.merge(unit.chunks);
        } else {
            round.count.add_listed(reviewed);
        }
    }
    const size_t gathered = census.batch.chunks.size();
    if (!round.done && gathered > 0 && gathered < kBatchChunksMin && ++census.batch_pages < kBatchPagesMax) {
        round.after = round.last;
        return ask_page(context);
    }
    round.page = std::exchange(census.batch, {});
    census.batch_pages = 0;
    if (gathered == 0) return end_page(context);
    // All work is in this batch, which puts the chunks in their order.
    const bool is_only_batch = !std::exchange(census.had_batch, true) && round.done;
    if (is_only_batch && !census.only_counts && !round.is_resumed) round.intact_max = SIZE_MAX;
    make_copies(context);
}

// A long round must not keep health waiting for a count that has become necessary since it began.
bool Mover::yields_to_count(Context& context) {
    const Round& round = *round_;
    if (!round.census || round.census->only_counts || round.is_resumed || round.done) return false;
    if (report_.current() || !is_large(round.census->first_page)) return false;
    if (context.now_us() - round.began_us < kUncountedMaxUs) return false;
    drop_round(context);
    has_counted_ = false;
    bookmark_.begin_attempt(context.now_us());
    plan_round(0, context);
    return true;
}

// --- The count -------------------------------------------------------------------------------------------------------

void Mover::end_census_round(Context& context) {
    Round& round = *round_;
    pb::CopiesReport& report = round.count.report();
    for (const auto& [node, lack] : round.census->lacks) {
        report.set_estimated(true);
        if (node == round.nodes.standby) {
            report.set_lost_on_standby(std::max(report.lost_on_standby(), lack.chunks));
            continue;
        }
        report.set_fewer(std::max(report.fewer(), lack.chunks));
        if (!round.nodes.stays(node)) continue;  // The rows have counted the copies that replace it.
        report.set_copies_to_make(report.copies_to_make() + lack.chunks);
        report.set_bytes_to_copy(report.bytes_to_copy() + lack.bytes);
    }
    end_round(context);
}

}  // namespace sandstore
