#include "actors/objects/paired_key.h"

#include <algorithm>
#include <utility>

#include "actors/objects/ancestry.h"
#include "actors/objects/object_keys.h"
#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {
namespace {

constexpr uint64_t kSequenceOffsets = 1024;
constexpr int kSuccessorCandidatesMax = 32;

KeyHistory read_key_history(const KeyRows& key, uint64_t first_site) {
    const std::optional<KeyRows::Found> current = key.find(kCurrentVersion);
    return {key.history().value_or(pb::KeyHistory()), current ? &current->object : nullptr, first_site};
}

// The version that was current before the heads were written. That is the newest one, unless it has lost to a
// concurrent write. Both sites must choose alike, so this ignores `has_lost`. It also passes over versions from before
// the pairing, whose ancestry does not say which of the other site's writes have replaced them.
std::optional<KeyRows::Found> best_noncurrent(const KeyRows& key) {
    std::optional<KeyRows::Found> best = key.newest_noncurrent(), next = best;
    if (!best || !has_ancestry(best->object)) return best;
    VersionVector seen;
    for (int read = 0; next && read < kSuccessorCandidatesMax; ++read) {
        const pb::ObjectVersion& version = next->object;
        // Sequences follow the clock or run ahead of it, so the remaining versions are older.
        if (!best->object.marker() && version.sequence() < best->object.modified_us() && read > 0) break;
        const pb::Ancestry& ancestry = version.paired().ancestry();
        const bool is_rival = has_ancestry(version) && ancestry.write().etag().empty() && !version.marker() &&
                              !covers(seen, ancestry.write());
        if (is_rival && (best->object.marker() || version.modified_us() > best->object.modified_us())) best = next;
        join(ancestry.seen(), &seen);
        next = key.noncurrent_below(version.sequence());
    }
    return best;
}

// Concurrent writes that leave the same result lose nothing.
bool have_same_result(const pb::ObjectVersion& one, const pb::ObjectVersion& other) {
    if (one.marker() || other.marker()) return one.marker() == other.marker();
    return fingerprint_of(one) == fingerprint_of(other) && has_same_tags(one, other);
}

// Returns whether `loser` has lost for the first time.
bool note_pair_conflict(const pb::ObjectVersion& winner, pb::ObjectVersion* loser, pb::ObjectChanged* result) {
    if (loser->paired().has_lost() || have_same_result(winner, *loser) || planted("conflict-unreported")) return false;
    loser->mutable_paired()->set_has_lost(true);
    pb::PairConflict& conflict = *result->add_conflicts();
    conflict.set_winner(version_of(winner));
    conflict.set_loser(version_of(*loser));
    conflict.set_is_loser_marker(loser->marker());
    return true;
}

}  // namespace

PairedKey::PairedKey(const pb::PairStep& step, const KeyRows& key, uint64_t time_us)
    : step_(step),
      arrival_(step.arrival()),
      key_(key),
      time_us_(time_us),
      history_(read_key_history(key, step.first_site())) {}

std::optional<pb::KeyHistory> PairedKey::row() const {
    const std::optional<Found> current = key_.find(kCurrentVersion);
    SANDSTORE_CHECK(!current || history_.is_head(current->object.sequence()) || planted("removed-version-forgotten"),
                    "the current version of ", key_.home(), " is no head");
    return history_.row_for(current ? &current->object : nullptr);
}

// --- A client's step

uint64_t PairedKey::last_sequence() const {
    uint64_t last = highest_sequence(history_.all_writes());
    for (const std::optional<Found>& found : {key_.find(kCurrentVersion), key_.newest_noncurrent()}) {
        if (found) last = std::max(last, found->object.sequence());
    }
    return last;
}

// The wall clock only keeps the versions of both sites in a natural order. While it is behind, the offset keeps two
// sites that follow the same write from choosing the same sequence.
uint64_t PairedKey::next_sequence() const {
    return std::max(time_us_, last_sequence() + kPlaces * (1 + step_.site() % kSequenceOffsets));
}

void PairedKey::note_write(pb::ObjectVersion* version) {
    pb::Ancestry& ancestry = *version->mutable_paired()->mutable_ancestry();
    ancestry.mutable_write()->set_site(step_.site());
    ancestry.mutable_write()->set_sequence(version->sequence());
    *ancestry.mutable_seen() = history_.all_writes();
    history_.add(*version, false);
    if (planted("sequence-by-clock")) history_.reinstate(*version);
    SANDSTORE_CHECK(history_.is_head(version->sequence()), "a new write to ", key_.home(), " is followed by another");
}

void PairedKey::note_new_tags(pb::ObjectVersion* version) const {
    pb::Ancestry& tags = *version->mutable_paired()->mutable_tags();
    if (tags.has_write()) join(tags.write(), tags.mutable_seen());
    tags.mutable_write()->set_site(step_.site());
    tags.mutable_write()->set_sequence(std::max({time_us_, highest_sequence(tags.seen()) + 1, kNullVersion + 1}));
}

void PairedKey::note_removal(const pb::ObjectVersion& version) {
    const std::optional<Found> current = key_.find(kCurrentVersion);
    history_.remove(version, current && current->object.sequence() == version.sequence() && !key_.newest_noncurrent());
}

std::optional<PairedKey::Found> PairedKey::choose_successor() {
    for (Found& head : stored_heads(0)) {
        if (head.object.sequence() == history_.best_head()->version()) return std::move(head);
    }
    std::optional<Found> best = best_noncurrent(key_);
    if (best) history_.reinstate(best->object);
    return best;
}

// Forgets the heads whose rows a restore or a salvage has lost.
std::vector<PairedKey::Found> PairedKey::stored_heads(uint64_t except) {
    std::vector<Found> stored;
    const auto heads = history_.state().heads();
    for (const KeyHistory::Head& head : heads) {
        if (head.version() == except) continue;
        std::optional<Found> found = key_.with_sequence(head.version());
        if (found && found->object.marker() == head.marker()) {
            stored.push_back(std::move(*found));
        } else {
            history_.forget_head(head.version());
        }
    }
    return stored;
}

// --- A step of the other site's rule

std::optional<PairedKey::Found> PairedKey::find_arrival(bool is_marker) const {
    const pb::SiteWrite& write = arrival_.version().ancestry().write();
    for (uint64_t place = write.sequence(); place < write.sequence() + kPlaces; ++place) {
        std::optional<Found> found = key_.with_sequence(place);
        if (found && found->object.marker() == is_marker &&
            is_same_write(ancestry_of(found->object, step_.first_site()).write(), write))
            return found;
    }
    return std::nullopt;
}

uint64_t PairedKey::free_place() const {
    const uint64_t first = arrival_.version().ancestry().write().sequence();
    for (uint64_t place = first; place < first + kPlaces; ++place) {
        if (!key_.with_sequence(place) && !key_.find(place)) return place;
    }
    return 0;
}

pb::ObjectRefusal PairedKey::check_arrival(bool is_marker) const {
    const pb::SiteWrite& write = arrival_.version().ancestry().write();
    if (find_arrival(is_marker) && !planted("arrival-repeated")) return pb::REFUSAL_PRECONDITION;
    if (history_.has_removed(write, arrival_.is_superseded())) return pb::REFUSAL_PRECONDITION;
    // A noncurrent version needs a current one before it.
    if (history_.best_head() == nullptr && (arrival_.is_superseded() || history_.has_seen(write)))
        return pb::REFUSAL_PRECONDITION;
    return free_place() == 0 ? pb::REFUSAL_OVERTAKEN : pb::REFUSAL_NONE;
}

PairedKey::Outcome PairedKey::take_arrival(pb::ObjectVersion version, pb::ObjectChanged* result) {
    Outcome outcome{std::move(version), {}, {}};
    pb::ObjectVersion& arrived = outcome.arrived;
    arrived.set_sequence(free_place());
    arrived.set_named(true);
    arrived.set_modified_us(arrival_.modified_us());
    *arrived.mutable_paired() = arrival_.version();
    if (!arrival_.etag().empty()) {
        arrived.set_etag(arrival_.etag());
        arrived.clear_parts_count();
        for (pb::ObjectPart& part : *arrived.mutable_parts()) part.clear_number();
    }
    pb::ObjectVersion expired = history_.state().expired();
    history_.add(arrived, arrival_.is_superseded());
    if (!history_.is_head(arrived.sequence())) {
        outcome.winner = key_.find(kCurrentVersion);
        SANDSTORE_CHECK(outcome.winner.has_value(), key_.home(), " would have only a noncurrent version");
        return outcome;
    }
    // The key had been deleted, and its marker has expired since.
    if (expired.marker() && !covers(arrived.paired().ancestry().seen(), expired.paired().ancestry().write()))
        note_pair_conflict(arrived, &expired, result);
    std::vector<Found> others = stored_heads(arrived.sequence());
    const uint64_t best = history_.best_head()->version();
    for (Found& other : others) {
        if (other.object.sequence() != best) continue;
        outcome.winner = other;
        note_pair_conflict(other.object, &arrived, result);
    }
    for (Found& other : others) {
        const pb::ObjectVersion& winner = outcome.winner ? outcome.winner->object : arrived;
        if (other.object.sequence() != best && note_pair_conflict(winner, &other.object, result))
            outcome.new_losers.push_back(std::move(other));
    }
    return outcome;
}

// The tags of a version are a last-writer-wins register. Its version vector only reveals conflicts.
bool PairedKey::take_tags(const pb::ChangeObject::Amend::Tags& tags, pb::ObjectVersion* version,
                          pb::ObjectChanged* result) const {
    const pb::Ancestry& arriving = arrival_.version().tags();
    const pb::Ancestry own = version->paired().tags();
    if (is_same_write(own.write(), arriving.write()) || covers(own.seen(), arriving.write())) return false;
    const bool wins = is_later_write(arriving.write(), own.write());
    pb::ObjectVersion loser;
    *loser.mutable_tags() = tags.tags();
    if (wins) version->mutable_tags()->Swap(loser.mutable_tags());
    pb::Ancestry& merged = *version->mutable_paired()->mutable_tags();
    join(arriving.seen(), merged.mutable_seen());
    if (own.has_write()) join(wins ? own.write() : arriving.write(), merged.mutable_seen());
    if (wins) *merged.mutable_write() = arriving.write();
    result->set_keeps_current(!wins);
    if (!own.has_write() || covers(arriving.seen(), own.write()) || has_same_tags(*version, loser)) return true;
    pb::PairConflict& conflict = *result->add_conflicts();
    conflict.set_winner(version_of(*version));
    conflict.set_is_of_tags(true);
    conflict.mutable_lost_tags()->Swap(loser.mutable_tags());
    return true;
}

}  // namespace sandstore
