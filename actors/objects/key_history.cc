#include "actors/objects/key_history.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "runtime/planted.h"

namespace sandstore {
namespace {

// Each site has at most one head, unless its disks were rolled back.
constexpr int kKeyHeadsMax = 2 * kPairSitesMax;

bool is_worse_head(const KeyHistory::Head& one, const KeyHistory::Head& other) {
    if (planted("last-arrival-wins")) return true;
    const auto rank = [](const KeyHistory::Head& head) {
        const bool is_preferred = !head.marker() || planted("delete-beats-write");
        return std::tuple(is_preferred, head.modified_us(), head.write().sequence(), head.write().site());
    };
    return rank(one) < rank(other);
}

void erase_heads_if(pb::KeyHistory* state, const auto& matches) {
    auto& heads = *state->mutable_heads();
    heads.erase(std::remove_if(heads.begin(), heads.end(), matches), heads.end());
}

}  // namespace

KeyHistory::KeyHistory(pb::KeyHistory stored, const pb::ObjectVersion* current, uint64_t first_site)
    : state_(std::move(stored)), first_site_(first_site) {
    if (current == nullptr) {
        state_.clear_heads();
        return;
    }
    // A restore or a salvage puts a delete marker in the place of a version whose content is lost. That marker must not
    // count as following the version, which the other site may still have.
    erase_heads_if(&state_, [current](const Head& head) {
        return head.version() == current->sequence() && head.marker() != current->marker();
    });
    state_.clear_expired();
    if (is_head(current->sequence())) return;
    const pb::Ancestry ancestry = ancestry_of(*current, first_site_);
    note_seen(ancestry.seen());
    add_head(*current, ancestry.write());
}

std::optional<pb::KeyHistory> KeyHistory::row_for(const pb::ObjectVersion* current) const {
    const KeyHistory implied({}, current, first_site_);
    const auto is_implied = [&implied](const pb::SiteWrite& write) {
        return std::ranges::any_of(implied.state_.seen(), [&write](const pb::SiteWrite& other) {
            return is_same_write(write, other) && write.etag() == other.etag();
        });
    };
    const bool says_more =
        state_.heads_size() > 1 || !state_.removed().empty() || !std::ranges::all_of(state_.seen(), is_implied);
    return says_more ? std::optional(state_) : std::nullopt;
}

bool KeyHistory::is_head(uint64_t version) const {
    return std::ranges::count(state_.heads(), version, &Head::version) != 0;
}

const KeyHistory::Head* KeyHistory::best_head() const {
    if (state_.heads().empty()) return nullptr;
    return &*std::max_element(state_.heads().begin(), state_.heads().end(), is_worse_head);
}

// An object that only has the fingerprint of a removed one may still be the other site's current version.
bool KeyHistory::has_removed(const pb::SiteWrite& write, bool is_superseded) const {
    return covers(state_.removed(), write) && (is_superseded || has_seen(write));
}

VersionVector KeyHistory::all_writes() const {
    VersionVector all = state_.seen();
    for (const Head& head : state_.heads()) join(head.write(), &all);
    return all;
}

void KeyHistory::add(const pb::ObjectVersion& version, bool is_superseded) {
    const pb::Ancestry& ancestry = version.paired().ancestry();
    const bool is_followed = (is_superseded || has_seen(ancestry.write())) && !planted("old-write-displaces");
    if (is_followed) return;  // The write that follows it brings all that it has seen.
    note_seen(ancestry.seen());
    add_head(version, ancestry.write());
    state_.clear_expired();
}

void KeyHistory::remove(const pb::ObjectVersion& version, bool is_last) {
    const pb::Ancestry ancestry = ancestry_of(version, first_site_);
    const bool was_head = is_head(version.sequence());
    forget_head(version.sequence());
    if (planted("removed-version-forgotten")) return state_.Clear();
    join(ancestry.write(), state_.mutable_removed());
    if (was_head) join(ancestry.write(), state_.mutable_seen());
    if (!is_last || !version.marker()) return;
    // It stands for all markers of the key, so it follows whatever any of them has deleted.
    pb::ObjectVersion& expired = *state_.mutable_expired();
    expired.set_marker(true);
    expired.set_named(true);
    expired.set_sequence(version.sequence());
    expired.set_modified_us(version.modified_us());
    *expired.mutable_paired()->mutable_ancestry()->mutable_write() = ancestry.write();
    *expired.mutable_paired()->mutable_ancestry()->mutable_seen() = state_.seen();
}

void KeyHistory::reinstate(const pb::ObjectVersion& version) {
    add_head(version, ancestry_of(version, first_site_).write());
}

void KeyHistory::forget_head(uint64_t version) {
    erase_heads_if(&state_, [version](const Head& head) { return head.version() == version; });
}

void KeyHistory::add_head(const pb::ObjectVersion& version, const pb::SiteWrite& write) {
    erase_heads_if(&state_, [&](const Head& head) {
        return head.version() == version.sequence() ||
               (is_same_write(head.write(), write) && head.marker() == version.marker());
    });
    auto& heads = *state_.mutable_heads();
    if (heads.size() == kKeyHeadsMax) heads.erase(std::min_element(heads.begin(), heads.end(), is_worse_head));
    Head& head = *heads.Add();
    *head.mutable_write() = write;
    head.set_marker(version.marker());
    head.set_version(version.sequence());
    head.set_modified_us(version.modified_us());
}

// Only this vector ends heads, not all that the key has seen: a reinstated head is covered by a version that is gone.
void KeyHistory::note_seen(const VersionVector& seen) {
    erase_heads_if(&state_, [&seen](const Head& head) { return covers(seen, head.write()); });
    join(seen, state_.mutable_seen());
}

}  // namespace sandstore
