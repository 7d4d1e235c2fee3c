// Mover: the copies that a page lacks are made, and then its places are changed.
#include <algorithm>
#include <utility>

#include "actors/chunk/chunk_file.h"
#include "actors/chunk/chunk_service.h"
#include "actors/placement/mover.h"
#include "runtime/features/membership.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

// --- Copies ----------------------------------------------------------------------------------------------------------

bool Mover::is_for_later(const PageChunk& chunk) const {
    return chunk.copies.holders.size() > round_->intact_max && chunk.giver.empty();
}

// Refilling one node takes as long as its own rate allows, however large the cluster is. So the node keeps its share of
// what it has lost, and the rest gets new homes. Its empty place is released when the new replica has been seen.
// Returns whether the chunk needs a new home now.
bool Mover::relieve(const ChunkKey& key, PageChunk& chunk) {
    const Round& round = *round_;
    if (round.relieved.empty() || round.steps > 0 || has_refused_move_) return false;
    const bool is_own_share = digest_of(key) % std::max<size_t>(round.nodes.answering_homes(), 1) == 0;
    for (const std::string& node : copies_to_make(chunk.copies, round.nodes)) {
        const auto known = nodes_.all().find(node);
        if (!round.relieved.contains(node) || known == nodes_.all().end()) continue;
        if ((is_own_share && !known->second.nearly_full()) || !review(round.page).has_substitute(key, chunk, node))
            continue;
        chunk.copies.unable.insert(node);
    }
    if (chunk.copies.unable.empty()) return false;
    // It has its new home already, but the empty place cannot be released while another node is down. So it is filled.
    if (review(round.page).needs(key, chunk).homeless == 0) chunk.copies.unable.clear();
    chunk.refused.insert(chunk.copies.unable.begin(), chunk.copies.unable.end());
    return !chunk.copies.unable.empty();
}

void Mover::make_copies(Context& context) {
    std::vector<std::pair<size_t, CopyQueue::Copy>> wanted;  // With the number of intact copies.
    round_->copies_began_us = context.now_us();
    round_->page.derive_from_stripes();
    bool needs_homes = false;
    for (auto& [key, chunk] : round_->page.chunks) needs_homes |= !is_for_later(chunk) && relieve(key, chunk);
    if (needs_homes) return change_places(context);  // Then all nodes copy at the same time.
    for (auto& [key, chunk] : round_->page.chunks) {
        if (takes_standby_copy(chunk)) {
            wanted.emplace_back(chunk.copies.holders.size(), CopyQueue::Copy{key, round_->nodes.standby, chunk.bytes});
        }
        if (is_for_later(chunk)) continue;
        for (std::string& node : copies_to_make(chunk.copies, round_->nodes)) {
            if (chunk.refused.contains(node)) continue;
            wanted.emplace_back(chunk.copies.holders.size(), CopyQueue::Copy{key, std::move(node), chunk.bytes});
        }
    }
    std::ranges::stable_sort(wanted, {}, [](const auto& copy) { return copy.first; });
    for (auto& [intact, copy] : wanted) copies_.add(std::move(copy));
    if (!copies_.idle() && !std::exchange(round_->told, true)) report(context);
    fetch_next(context);
}

void Mover::fetch_next(Context& context) {
    uint64_t wait_us = 0;
    while (std::optional<CopyQueue::Copy> copy = copies_.begin(context.now_us(), &wait_us)) {
        const PageChunk& chunk = round_->page.chunks.at(copy->key);
        pb::ChunkFetch fetch;
        fetch.set_bytes(copy->bytes);
        fetch.set_rebalances(round_->balancing && !chunk.giver.empty());
        pb::ChunkPlace& place = *fetch.mutable_place();
        *place.mutable_id() = id_of(copy->key);
        place.set_allocated_at_us(chunk.allocated_at_us);
        place.add_replicas(copy->node);
        // Whoever is named first is asked first: they share the work.
        std::vector<std::string> holders(chunk.copies.holders.begin(), chunk.copies.holders.end());
        std::erase(holders, copy->node);
        const size_t first = holders.empty() ? 0 : copy->key.number % holders.size();
        std::ranges::rotate(holders, holders.begin() + static_cast<ptrdiff_t>(first));
        if (chunk.parts > 0) round_->page.fill_stripe(chunk, place.mutable_stripe());
        for (const std::string& holder : holders) {
            if (static_cast<size_t>(place.replicas_size()) < kChunkReplicasMax) place.add_replicas(holder);
        }
        const Address node = chunks_of(copy->node);
        const uint64_t timeout_us = kFetchTimeoutUs + (copy->bytes >> 20) * kFetchTimeoutPerMibUs;
        ask(node, message_of(std::move(fetch)), timeout_us, {Step::kFetch, "", std::move(*copy)}, context);
    }
    if (copies_.idle()) return round_->telling ? move_chunks(context) : change_places(context);
    if (wait_us > 0 && rate_timer_ == 0) rate_timer_ = context.arm_timer(wait_us, kRateTimer);
}

void Mover::on_status(const Message& message, const pb::Status& status, Context& context) {
    if (const std::optional<Asked> asked = take_asked(message); asked) end_fetch(asked->copy, status, context);
}

void Mover::end_fetch(const CopyQueue::Copy& copy, const pb::Status& status, Context& context) {
    if (status.retry_after_ms() != 0) {
        copies_.retry(copy, context.now_us() + uint64_t{status.retry_after_ms()} * 1000);
        context.cancel_timer(std::exchange(rate_timer_, 0));  // It may be due later than the retry.
        return fetch_next(context);
    }
    Round& round = *round_;
    copies_.end(copy);
    PageChunk& chunk = round.page.chunks.at(copy.key);
    if (status.code() == pb::STATUS_OK && !chunk.copies.holders.insert(copy.node).second) {
        // It has been told that its copy counts.
    } else if (status.code() == pb::STATUS_OK) {
        round.page_changed = true;
        ++round.changed;
        ++round.copies;
        round.copied += copy.bytes;
        copied_bytes_ += copy.bytes;
        rate_.add(copy.bytes, context.now_us());
        metrics_.made->add();
        metrics_.copied->add(copy.bytes);
        if (copy.node == round.nodes.standby) on_standby_copy_made(chunk, context);
        if (context.now_us() - told_at_us_ >= kTellEveryUs) report(context);
    } else if (copy.node == round.nodes.standby) {
        chunk.refused.insert(copy.node);
        round.page.moving.erase(copy.key);
        on_standby_copy_failed(status);
    } else {
        chunk.refused.insert(copy.node);
        const auto node = nodes_.all().find(copy.node);
        const bool is_unable =
            status.code() == pb::STATUS_ENOSPC || (node != nodes_.all().end() && !node->second.takes_writes);
        if (is_unable && !chunk.copies.holders.contains(copy.node)) chunk.copies.unable.insert(copy.node);
        round.page.moving.erase(copy.key);
        round.count.report().set_problem(str_cat(copy.node, ": ", status.message()));
    }
    if (copies_.idle() && rate_timer_ != 0) {
        context.cancel_timer(rate_timer_);
        rate_timer_ = 0;
    }
    fetch_next(context);
}

// --- Places ----------------------------------------------------------------------------------------------------------

std::vector<std::string> Mover::places_for(const ChunkKey& key, PageChunk& chunk, Context& context) {
    const bool later = is_for_later(chunk);
    chunk.homeless = 0;
    const auto random = [&context] { return context.random(); };
    chunk.lacks_node = false;
    const auto choose = [&](const std::vector<std::string>& taken) -> std::optional<std::string> {
        if (later) {
            const CopyHomes& nodes = round_->nodes;
            const auto is_free = [&](const auto& node) {
                return nodes.stays(node) && std::ranges::count(taken, node) == 0;
            };
            if (std::ranges::any_of(nodes.answering, is_free)) ++chunk.homeless;
            return std::nullopt;
        }
        // A crowded piece is better than a missing one.
        std::optional<std::string> another =
            placement_.choose_another(review(round_->page).vacancy(key, chunk, taken), random);
        chunk.lacks_node = !another;
        return another;
    };
    // Who gives up a place: as the plan of a job wants it, or else the one that the placement misses least.
    const auto choose_surplus = [&](const std::vector<std::string>& surplus) -> std::optional<std::string> {
        if (std::ranges::count(surplus, chunk.giver) > 0) return chunk.giver;
        const std::vector<std::string> places = review(round_->page).most_crowded(key, chunk, surplus);
        // The last place is the substitute. A host that has returned keeps its own, or a rebalance would copy it back.
        if (round_->nodes.has_hosts && !job_) return places.back();
        const std::vector<std::string> kept = placement_.choose_kept(key, places, places.size() - 1, random);
        if (kept.size() != places.size() - 1) return std::nullopt;  // Some of the nodes are not known yet.
        return *std::ranges::find_if(places, [&](const auto& node) { return std::ranges::count(kept, node) == 0; });
    };
    // A copy that an earlier move has left behind saves a transfer, but only counts where a new one could go too.
    ChunkCopies usable = chunk.copies;
    for (const std::string& holder : chunk.copies.holders) {
        if (!round_->nodes.stays(holder) || std::ranges::count(usable.places, holder) > 0) continue;
        const Placement::Vacancy vacancy = review(round_->page).vacancy(key, chunk, usable.places);
        const std::optional<Crowding> least = placement_.least_crowding(vacancy);
        if (!least || vacancy.rule.crowding(nodes_.location_of(holder), vacancy.neighbors) <= *least) continue;
        usable.holders.erase(holder);
        if (!usable.can_be_copied()) usable.holders.insert(holder);
    }
    std::vector<std::string> places = next_places(usable, round_->nodes, choose, choose_surplus);
    if (places == chunk.copies.places) spread(key, chunk, &places, context);
    if (places == chunk.copies.places) balance(key, chunk, &places);
    return places;
}

// As in rebalancing, the chunk gets one more place, and the giver loses its own when the new replica is on disk.
void Mover::spread(const ChunkKey& key, PageChunk& chunk, std::vector<std::string>* places, Context& context) {
    const std::optional<PageReview::Crowded> crowded = review(round_->page).crowded_place(key, chunk);
    if (!crowded) return;
    if (round_->intact_max != SIZE_MAX) {  // Missing replicas come first; the last round is for everything else.
        if (round_->least_left == 0) round_->least_left = SIZE_MAX;
        return;
    }
    const std::optional<std::string> another =
        placement_.choose_another(crowded->vacancy, [&context] { return context.random(); });
    if (!another) return;
    chunk.giver = crowded->giver;
    places->push_back(*another);
}

// A node that has a copy and no place may have heard a moment ago that the copy can go, and be about to delete it. So
// it is told first, by asking it to get what it has, that somebody counts on it.
void Mover::change_places(Context& context) {
    Round& round = *round_;
    round.page.moving.clear();
    round.telling = true;
    for (auto& [key, chunk] : round.page.chunks) {
        std::vector<std::string> places = places_for(key, chunk, context);
        if (places == chunk.copies.places) continue;
        for (const std::string& node : places) {
            const bool is_new = std::ranges::count(chunk.copies.places, node) == 0;
            if (is_new && chunk.copies.holders.contains(node) && !planted("new-home-not-told")) {
                copies_.add({key, node, 0});
            }
        }
        round.page.moving.emplace(key, std::move(places));
    }
    fetch_next(context);
}

void Mover::move_chunks(Context& context) {
    Round& round = *round_;
    round.telling = false;
    if (round.page.moving.empty()) return end_page(context);
    pb::Mutation mutation;
    for (const auto& [key, places] : round.page.moving) {
        const std::vector<std::string>& before = round.page.chunks.at(key).copies.places;
        pb::MoveChunks::Move& move = *mutation.mutable_move_chunks()->add_moves();
        *move.mutable_id() = id_of(key);
        move.mutable_from()->Add(before.begin(), before.end());
        move.mutable_to()->Add(places.begin(), places.end());
    }
    propose(std::move(mutation), context);
}

void Mover::propose(pb::Mutation mutation, Context& context) {
    pb::Command command;
    command.set_time_us(context.wall_us());
    command.set_clock_us(round_->clock_us);  // No wall clock moves the cluster's.
    if (mutation.has_start_job()) command.set_level(feature::kCensus);
    *command.mutable_mutation() = std::move(mutation);
    ask(pb::ACTOR_RAFT, message_of(pb::Propose(), Payload(command.SerializeAsString())), kRaftTimeoutUs, {Step::kMove},
        context);
}

// Then the page goes on from there: the new homes get their copies, and after that others may go.
void Mover::on_propose_reply(const Message& message, Context& context) {
    if (!take_asked(message)) return;
    const pb::ProposeReply& reply = message->propose_reply();
    has_refused_move_ = has_refused_move_ || reply.status().code() != pb::STATUS_OK;
    if (reply.status().code() != pb::STATUS_OK) return fail_round("move", reply.status(), context);
    pb::MutationResult result;
    if (!result.ParseFromString(reply.result()) || result.status().code() != pb::STATUS_OK) {
        return fail_round("move", result.status(), context);
    }
    Round& round = *round_;
    round.page_changed = true;
    round.changed += result.moved() + 1;  // Also when somebody else was faster: it has to be looked at again.
    metrics_.moved->add(result.moved());
    round.moved += result.moved();
    const bool all = result.moved() == round.page.moving.size();
    // It is not known which of the places below are the real ones, so the page cannot correct the census.
    if (!all && round.census) count_again_ = true;
    for (auto& [key, places] : round.page.moving) {
        PageChunk& chunk = round.page.chunks.at(key);
        const bool given = std::ranges::count(places, chunk.giver) == 0;
        if (given && std::ranges::count(chunk.copies.places, chunk.giver) > 0) {
            balanced_bytes_ += chunk.bytes;
            ++round.balanced;
        }
        chunk.copies.places = std::move(places);
        if (planted("new-home-counts-as-copy")) {
            chunk.copies.holders.insert(chunk.copies.places.begin(), chunk.copies.places.end());
        }
    }
    if (all && ++round.steps < kPageStepsMax) return make_copies(context);
    end_page(context);
}

// --- Counting --------------------------------------------------------------------------------------------------------

void Mover::count_page() {
    Round& round = *round_;
    for (const auto& [key, chunk] : round.page.chunks) {
        if (!is_for_later(chunk) || (chunk.homeless == 0 && copies_to_make(chunk.copies, round.nodes).empty()))
            continue;
        const size_t intact = chunk.copies.holders.size();
        round.least_left = round.least_left == 0 ? intact : std::min(round.least_left, intact);
    }
    round.census ? round.count.add_listed(review(round.page)) : round.count.add_walked(review(round.page));
}

// --- Copies on the standby

static_assert(2 * Mover::kStandbyBatchUs < ChunkService::kFetchedKeptUs);

void Mover::plan_standby_poll(Context& context) {
    if (started_ && leads_ && !standby_with_copies(configuration_.configuration()).empty()) standby_poll_.plan(context);
}

void Mover::poll_standby_backlog(Context& context) {
    const std::string standby = standby_with_copies(configuration_.configuration());
    const bool may_copy = leads_ && !round_ && up_.contains(standby) && context.now_us() >= rests_until_us_;
    standby_poll_.on_timer(may_copy ? standby : "", context);
    plan_standby_poll(context);
}

void Mover::on_standby_backlog(uint64_t absent_chunks, Context& context) {
    plan_standby_poll(context);
    // A chunk without any replica cannot be copied, and must not cause one walk after the other.
    if (!leads_ || round_ || absent_chunks <= report_.none()) return;
    settled_inputs_ = 0;
    // After a failure, the next round comes at the usual interval.
    if (report_.standby_problem().empty()) plan_round(0, context);
}

// Health waits for the first count after a change among the nodes, and copying may take hours. So that round only
// counts, and the next one follows at once.
bool Mover::takes_standby_copy(const PageChunk& chunk) {
    Round& round = *round_;
    if (!needs_standby_copy(chunk.copies, round.nodes) || chunk.refused.contains(round.nodes.standby)) return false;
    if (!has_counted_) ++round.changed;
    return has_counted_ && !round.skips_standby;
}

// The standby's Repairer deletes an old chunk that stays without a place for long. So a page that takes long is copied
// in batches, which also lets the status show the progress.
void Mover::on_standby_copy_made(const PageChunk& chunk, Context& context) {
    Round& round = *round_;
    const bool has_place = std::ranges::count(chunk.copies.places, round.nodes.standby) > 0;
    if (round.telling || has_place || context.now_us() - round.copies_began_us < kStandbyBatchUs) return;
    if (!copies_.take_waiting(round.nodes.standby).empty()) round.steps = 0;
}

// Each further copy to a standby that is full or silent would fail too, and delay the rest of the round.
void Mover::on_standby_copy_failed(const pb::Status& status) {
    round_->count.report().set_standby_problem(status.message().empty() ? pb::StatusCode_Name(status.code())
                                                                        : status.message());
    if (status.code() != pb::STATUS_ENOSPC && status.code() != pb::STATUS_DEADLINE_EXCEEDED) return;
    round_->skips_standby = true;
    for (const CopyQueue::Copy& copy : copies_.take_waiting(round_->nodes.standby)) round_->page.moving.erase(copy.key);
}

}  // namespace sandstore
