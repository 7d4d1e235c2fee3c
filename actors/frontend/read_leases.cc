#include "actors/frontend/read_leases.h"

#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"
#include "runtime/check.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

constexpr size_t kLeaseHoldersMax = 1024;
constexpr uint64_t kHolderSilenceUs = 60'000'000;
constexpr uint64_t kPermissionsKnownUs = 1'000'000;  // Longer than a node caches users and policies.
constexpr size_t kContendedKeysMax = 100'000;
constexpr size_t kLastChangesMax = 4096;
constexpr size_t kOwnChangesMax = 64;      // Of one entry. After more, the mount drops its leases.
constexpr size_t kOwnEntriesMax = 4096;    // Of one holder.
constexpr size_t kRenewedAloneMax = 4096;  // Of one holder. After more, all its leases are renewed.
// A recall is charged to its holder beyond the first of these times and up to the second, so that neither a near
// mount nor one pause uses up the budget.
constexpr uint64_t kUnchargedDelayUs = 5'000;
constexpr uint64_t kChargedDelayMaxUs = 200'000;
constexpr uint64_t kForgivenShare = 10;
constexpr int kEpochBitsPerTerm = 24;
constexpr uint64_t kUnlistedMounts = 0;  // As a session: those that set_mounts() has yet to name.

bool is_name(const LeaseKey& key) {
    return !key.second.empty() && key != listing_key(key.first);
}

// Whether the entry may make the cluster refuse a query that was allowed under these conditions.
bool breaks(const pb::AppliedChanges::Entry& entry, const std::set<LeaseKey>& conditions) {
    const auto is_checked = [&](uint64_t directory) { return conditions.contains(permissions_key(directory)); };
    const auto is_above = [&](uint64_t directory) { return conditions.contains(place_key(directory)); };
    if (std::ranges::any_of(entry.restricted(), is_checked)) return true;
    const bool has_moved = std::ranges::any_of(entry.moved(), is_above);
    return std::ranges::any_of(entry.changes(), [&](const pb::Changes::Change& change) {
        if (change.name().empty()) return false;
        // A move is harmless between known directories in which the holder has root's permissions.
        return conditions.contains(lease_key_of(change)) ||
               (has_moved && (!is_above(change.inode()) || is_checked(change.inode())));
    });
}

}  // namespace

// --- Terms -----------------------------------------------------------------------------------------------------------

void ReadLeases::begin_term(uint64_t term) {
    next_epoch_ = (term << kEpochBitsPerTerm) + 1;
    holders_.clear();
    key_count_ = 0;
    earlier_recall_ = 0;
}

void ReadLeases::await_earlier_leases(uint64_t until_us) {
    if (planted("new-leader-ignores-leases")) return;
    earlier_recall_ = next_recall_++;
    recalls_[earlier_recall_] = {.until_us = until_us, .sessions = {kUnlistedMounts}};
}

void ReadLeases::set_mounts(const pb::QueryResult& list) {
    const auto recall = recalls_.find(std::exchange(earlier_recall_, 0));
    if (recall == recalls_.end()) return;
    for (const pb::MountStatus& mount : list.mounts()) {
        const auto holder = holders_.find(mount.id());
        if (holder == holders_.end() || !holder->second.knows_epoch) recall->second.sessions.insert(mount.id());
    }
    acknowledge(kUnlistedMounts, 0, 0);
}

void ReadLeases::recall_all(uint64_t now_us) {
    paused_until_us_ = now_us + kPermissionsKnownUs;
    recall_holders([](const Holder& holder) { return !holder.keys.empty(); }, now_us);
}

void ReadLeases::recall_holders(const std::function<bool(const Holder&)>& is_affected, uint64_t now_us) {
    Recall recall;
    for (auto& [session, holder] : holders_) {
        if (!is_affected(holder)) continue;
        begin_epoch(holder);
        if (holder.until_us <= now_us) continue;
        recall.until_us = std::max(recall.until_us, holder.until_us);
        recall.sessions.insert(session);
    }
    if (!recall.sessions.empty()) recalls_[next_recall_++] = std::move(recall);
}

// --- Holders ---------------------------------------------------------------------------------------------------------

uint64_t ReadLeases::Holder::until_us_of(const LeaseKey& key) const {
    const auto found = renewed.find(key);
    return found == renewed.end() || planted("renewed-key-not-recalled") ? all_until_us
                                                                         : std::max(all_until_us, found->second);
}

uint64_t ReadLeases::Holder::delay_us(uint64_t now_us) const {
    return charged_delay_us - std::min(charged_delay_us, (now_us - charged_us) / kForgivenShare);
}

void ReadLeases::check_key_count() const {
    size_t count = 0;
    for (const auto& [session, holder] : holders_) count += holder.keys.size() + holder.conditions.size();
    SANDSTORE_CHECK(count == key_count_, "key_count=", key_count_, " held=", count);
}

void ReadLeases::clear_keys(Holder& holder) {
    SANDSTORE_CHECK(key_count_ >= holder.keys.size() + holder.conditions.size(), "key_count=", key_count_);
    key_count_ -= holder.keys.size() + holder.conditions.size();
    holder.keys.clear();
    holder.conditions.clear();
}

void ReadLeases::add_condition(Holder& holder, const LeaseKey& key) {
    if (holder.conditions.insert(key).second) ++key_count_;
}

void ReadLeases::begin_epoch(Holder& holder) {
    clear_keys(holder);
    holder.epoch = next_epoch_++;
    holder.knows_epoch = false;
}

bool ReadLeases::take_request(uint64_t session, const pb::ReadLeaseRequest& request, uint64_t after_index,
                              uint64_t now_us) {
    if (!holders_.contains(session)) {
        if (holders_.size() >= kLeaseHoldersMax) return true;
        begin_epoch(holders_[session]);
    }
    Holder& holder = holders_.at(session);
    holder.asked_us = now_us;
    if (request.epoch() != holder.epoch) return false;
    holder.knows_epoch = true;
    holder.heard_index = std::max(holder.heard_index, std::min(after_index, applied_index_));
    acknowledge(session, holder.heard_index, now_us);
    if (request.generation() > holder.generation) {
        clear_keys(holder);  // apply_entry() would not recall a key whose inode is not in the filter.
        holder.generation = request.generation();
        holder.cached = {};
        holder.is_declared = false;
    }
    if (request.generation() == holder.generation && request.has_cached()) {
        holder.cached.add_all(request.cached());
        holder.is_declared = true;
    }
    return true;
}

// Recalls that overlap are charged once. A recall of everything is not the holder's fault.
void ReadLeases::charge(uint64_t session, const Recall& recall, uint64_t now_us) {
    const auto found = holders_.find(session);
    if (found == holders_.end() || recall.index == 0 || planted("slow-holder-renewed")) return;
    Holder& holder = found->second;
    const uint64_t from_us = std::max(recall.began_us + kUnchargedDelayUs, holder.charged_us);
    if (now_us <= from_us) return;
    holder.charged_delay_us = holder.delay_us(now_us) + std::min(now_us - from_us, kChargedDelayMaxUs);
    holder.charged_us = now_us;
}

void ReadLeases::acknowledge(uint64_t session, uint64_t index, uint64_t now_us) {
    for (auto at = recalls_.begin(); at != recalls_.end();) {
        Recall& recall = at->second;
        if (recall.index <= index && recall.sessions.erase(session) > 0) charge(session, recall, now_us);
        at = recall.sessions.empty() ? recalls_.erase(at) : std::next(at);
    }
}

void ReadLeases::remove_holder(uint64_t session) {
    acknowledge(session, UINT64_MAX, 0);
    if (auto holder = holders_.extract(session)) clear_keys(holder.mapped());
}

bool ReadLeases::is_awaited(uint64_t session) const {
    return std::ranges::any_of(recalls_, [&](const auto& recall) { return recall.second.sessions.contains(session); });
}

void ReadLeases::expire(uint64_t now_us) {
    std::erase_if(recalls_, [this, now_us](const auto& entry) {
        const Recall& recall = entry.second;
        if (now_us < recall.until_us) return false;
        for (const uint64_t session : recall.sessions) charge(session, recall, now_us);
        return true;
    });
    if (now_us < swept_us_ + kContendedUs) return;
    swept_us_ = now_us;
    std::erase_if(contended_, [now_us](const auto& key) { return key.second.last_us + kContendedUs <= now_us; });
    for (auto at = holders_.begin(); at != holders_.end();) {
        auto& [session, holder] = *at++;
        std::erase_if(holder.renewed, [now_us](const auto& key) { return key.second <= now_us; });
        // A holder that is removed gets no more recalls, so its leases must have ended.
        if (holder.asked_us + kHolderSilenceUs <= now_us && holder.until_us <= now_us) remove_holder(session);
    }
    check_key_count();
}

// --- Changes ---------------------------------------------------------------------------------------------------------

void ReadLeases::apply(const pb::AppliedChanges& applied, uint64_t now_us) {
    expire(now_us);
    if (last_changes_.size() > kLastChangesMax) {
        last_changes_.clear();
        last_changes_after_ = applied_index_;
    }
    for (const pb::AppliedChanges::Entry& entry : applied.entries()) {
        applied_index_ = entry.index();
        if (holders_.empty()) continue;
        apply_entry(entry, now_us);
        check_conditions(entry, now_us);
    }
}

// The author is not exempt, because a mount cannot tell which of its leases are below a directory.
void ReadLeases::check_conditions(const pb::AppliedChanges::Entry& entry, uint64_t now_us) {
    if (planted("lease-conditions-ignored")) return;
    recall_holders([&entry](const Holder& holder) { return breaks(entry, holder.conditions); }, now_us);
}

void ReadLeases::apply_entry(const pb::AppliedChanges::Entry& entry, uint64_t now_us) {
    std::set<LeaseKey> keys;
    std::set<uint64_t> with_new_access(entry.moved().begin(), entry.moved().end());
    for (const pb::Changes::Change& change : entry.changes()) {
        keys.insert(lease_key_of(change));
        if (change.permissions()) with_new_access.insert(change.inode());
        if (!change.name().empty()) keys.insert(listing_key(change.inode()));
    }
    Recall recall{.index = entry.index(), .began_us = now_us};
    // A new name changes only the size and times of its directory, which no path depends on.
    const auto has_only_new_times = [&](const LeaseKey& key) {
        return key.second.empty() && keys.contains(listing_key(key.first)) && !with_new_access.contains(key.first);
    };
    for (const LeaseKey& key : keys) {
        last_changes_[key] = entry.index();
        if (has_only_new_times(key)) continue;
        bool is_recalled = false;
        for (auto& [session, holder] : holders_) {
            if (session == entry.session_id() || !holder.cached.may_contain(key.first) || holder.keys.erase(key) == 0)
                continue;
            --key_count_;
            is_recalled = true;
            const uint64_t until_us = holder.until_us_of(key);
            SANDSTORE_CHECK(until_us <= holder.until_us, "a lease of session ", session, " outlasts all its leases");
            if (until_us <= now_us) continue;  // Invariant 2.
            holder.recalled_index = entry.index();
            recall.until_us = std::max(recall.until_us, until_us);
            recall.sessions.insert(session);
        }
        note_change(key, entry.session_id(), is_recalled, now_us);
    }
    if (const auto author = holders_.find(entry.session_id()); author != holders_.end()) {
        auto& own_changes = author->second.own_changes;
        if (own_changes.size() >= kOwnEntriesMax) own_changes.erase(own_changes.begin());
        std::vector<LeaseKey>& changed = own_changes[entry.index()];
        for (auto key = keys.begin(); key != keys.end() && changed.size() <= kOwnChangesMax; ++key)
            changed.push_back(*key);
    }
    if (recall.sessions.empty() || planted("lease-not-recalled")) return;
    for (const LeaseKey& key : keys) {
        recall.inodes.insert(key.first);
        if (!has_only_new_times(key)) recall.keys.insert(key);
    }
    recalls_[next_recall_++] = std::move(recall);
}

void ReadLeases::note_change(const LeaseKey& key, uint64_t session, bool is_recalled, uint64_t now_us) {
    if (is_recalled && contended_.size() < kContendedKeysMax) contended_[key] = {session, now_us, now_us};
    const auto found = contended_.find(key);
    if (found == contended_.end()) return;
    Contention& contention = found->second;
    if (std::exchange(contention.session, session) != session) contention.other_us = contention.last_us;
    contention.last_us = now_us;
}

ReadLeases::RecallIds ReadLeases::blocking(const RequestScope& scope, uint64_t index, uint64_t reader) const {
    RecallIds found;
    for (const auto& entry : recalls_) {
        const Recall& recall = entry.second;
        if (reader != 0 && recall.sessions.size() == 1 && recall.sessions.contains(reader)) continue;
        const auto is_changed = [&recall](uint64_t inode) { return recall.inodes.contains(inode); };
        const auto is_recalled = [&recall](const LeaseKey& key) { return recall.keys.contains(key); };
        const bool is_revealed = scope.is_everything || std::ranges::any_of(scope.inodes, is_changed) ||
                                 std::ranges::any_of(scope.keys, is_recalled);
        if (recall.index == 0 ? !scope.is_empty()
                              : recall.index == index || (is_revealed && !planted("recalled-change-revealed")))
            found.push_back(entry.first);
    }
    return found;
}

bool ReadLeases::has_any(const RecallIds& recalls) const {
    return std::ranges::any_of(recalls, [this](uint64_t id) { return recalls_.contains(id); });
}

// --- Grants ----------------------------------------------------------------------------------------------------------

// A mount whose leases have run out needs no recall, so its keys make room for those of an active one.
bool ReadLeases::has_room(const Holder& holder, uint64_t now_us) {
    for (auto at = holders_.begin(); at != holders_.end() && key_count_ >= kKeysMax; ++at) {
        Holder& other = at->second;
        if (&other != &holder && other.until_us <= now_us && !(other.keys.empty() && other.conditions.empty()))
            begin_epoch(other);
    }
    return holder.keys.size() + holder.conditions.size() < kKeysPerHolderMax && key_count_ < kKeysMax;
}

bool ReadLeases::is_contended(uint64_t session, const LeaseKey& key, uint64_t now_us) const {
    const auto found = contended_.find(key);
    return found != contended_.end() && !planted("contended-key-leased") &&
           now_us < (found->second.session == session ? found->second.other_us : found->second.last_us) + kContendedUs;
}

void ReadLeases::lease(Holder& holder, const LeaseKey& key, bool is_refused, pb::ReadLeaseGrant* grant,
                       uint64_t now_us) {
    holder.cached.add(key.first);
    if (!grant->granted() || holder.keys.contains(key)) return;
    if (!is_refused && !grant->full()) grant->set_full(!has_room(holder, now_us));
    if (is_refused || grant->full()) return fill_change(key, grant->add_refused());
    holder.keys.insert(key);
    ++key_count_;
}

void ReadLeases::begin_grant(uint64_t session, const Holder& holder, pb::ReadLeaseGrant* grant) const {
    grant->set_epoch(holder.epoch);
    grant->set_generation(holder.generation);
    grant->set_filtered(holder.is_declared);
    grant->set_awaited(is_awaited(session));
}

std::vector<LeaseKey> ReadLeases::lease_answer(uint64_t session, Holder& holder, const pb::Query& query,
                                               pb::QueryResult* result, uint64_t now_us) {
    pb::ReadLeaseGrant* grant = result->mutable_read_lease();
    std::vector<LeaseKey> keys = keys_of_response(query, *result);
    // A directory is leased even if it is contended: the kernel checks its permissions without a lookup.
    std::set<uint64_t> directories;
    if (result->attributes().type() == pb::FILE_TYPE_DIRECTORY) directories.insert(result->attributes().inode());
    for (const pb::DirectoryEntry& entry : result->entries()) {
        if (entry.attributes().type() == pb::FILE_TYPE_DIRECTORY) directories.insert(entry.attributes().inode());
    }
    const pb::At& at = query.has_stat() ? query.stat().at() : query.list_directory().at();
    if (at.path().size() > kNameBytesMax || result->lease_conditions().is_unleasable()) grant->set_granted(false);
    if (grant->granted()) {
        for (const pb::Changes::Change& key : result->lease_conditions().keys())
            add_condition(holder, lease_key_of(key));
        // Conditions alone can fill the table, while all keys are refused.
        if (holder.conditions.size() >= kKeysPerHolderMax) grant->set_full(true);
    }
    for (const LeaseKey& key : keys) {
        const bool is_directory = key.second.empty() && directories.contains(key.first);
        lease(holder, key, !is_directory && is_contended(session, key, now_us), grant, now_us);
    }
    return keys;
}

void ReadLeases::renew(Holder& holder, const pb::Query& query, const std::vector<LeaseKey>& answered,
                       pb::ReadLeaseGrant* grant, uint64_t now_us) {
    holder.until_us = now_us + kLeaseUs;
    grant->set_duration_us(kLeaseUs);
    const auto& in_use = query.read_lease().in_use().keys();
    grant->set_is_partial(query.read_lease().has_in_use() && static_cast<size_t>(in_use.size()) <= kKeysInUseMax &&
                          answered.size() <= kKeysInUseMax && holder.renewed.size() < kRenewedAloneMax);
    if (!grant->is_partial()) {
        holder.all_until_us = holder.until_us;
        return holder.renewed.clear();
    }
    for (const LeaseKey& key : answered) holder.renewed[key] = holder.until_us;
    for (const pb::Changes::Change& key : in_use) {
        if (key.name().size() <= kNameBytesMax) holder.renewed[lease_key_of(key)] = holder.until_us;
    }
}

bool ReadLeases::grant(uint64_t session, const pb::Query& query, pb::QueryResult* result, uint64_t now_us) {
    const auto found = holders_.find(session);
    if (found == holders_.end() || !result->has_changes()) return true;
    Holder& holder = found->second;
    pb::ReadLeaseGrant* grant = result->mutable_read_lease();
    begin_grant(session, holder, grant);
    pb::Changes& changes = *result->mutable_changes();
    const bool is_current =
        query.read_lease().epoch() == holder.epoch && query.read_lease().generation() == holder.generation;
    const pb::StatusCode code = result->status().code();
    if ((query.has_stat() || query.has_list_directory()) && (code == pb::STATUS_OK || code == pb::STATUS_ENOENT)) {
        grant->set_granted(is_current && !changes.unregistered() && changes.index() >= applied_index_ &&
                           now_us >= paused_until_us_);
        const std::vector<LeaseKey> keys = lease_answer(session, holder, query, result, now_us);
        // A mount whose requests arrive, but not their responses, must delay writers only once.
        const bool is_listening = holder.heard_index >= holder.recalled_index || planted("deaf-holder-renewed");
        if (grant->granted() && is_listening && holder.delay_us(now_us) <= kDelayBudgetUs) {
            SANDSTORE_CHECK(changes.index() >= applied_index_, "a renewal at entry ", changes.index(),
                            " misses the changes up to ", applied_index_);
            renew(holder, query, keys, grant, now_us);
        }
    }
    // The result of an unanswered mutation may give the mount a new inode.
    if (is_current && holder.is_declared && holder.own_changes.empty()) {
        auto& all = *changes.mutable_changes();
        const auto is_unknown = [&holder](const auto& change) { return !holder.cached.may_contain(change.inode()); };
        all.erase(std::remove_if(all.begin(), all.end(), is_unknown), all.end());
    }
    if (!query.has_watch_changes()) return true;
    const bool has_waited = std::exchange(holder.awaits_lock, !changes.waiting().empty());
    return !is_current || !holder.is_declared || grant->awaited() || has_waited || holder.awaits_lock ||
           changes.lost() || changes.unregistered() || !changes.changes().empty() || !changes.removed().empty() ||
           !changes.recalled().empty();
}

// A directory that the mount has just made has the conditions of its parent, so the files that it creates there are
// leased without a query.
void ReadLeases::inherit_conditions(Holder& holder, uint64_t index, const pb::MutationResult& result) {
    const uint64_t inode = result.attributes().inode();
    const uint64_t parent = result.directory().inode();
    const auto last = last_changes_.find({inode, ""});
    const bool has_changed_since = last != last_changes_.end() && last->second > index;
    if (result.attributes().type() != pb::FILE_TYPE_DIRECTORY || has_changed_since ||
        !holder.conditions.contains(place_key(parent)))
        return;
    add_condition(holder, place_key(inode));
    if (holder.conditions.contains(permissions_key(parent))) add_condition(holder, permissions_key(inode));
}

// The mount keeps its leases on what it changes itself, and gets those on the result.
void ReadLeases::grant(uint64_t session, uint64_t index, pb::MutationResult* result, uint64_t now_us) {
    const auto found = holders_.find(session);
    if (found == holders_.end()) return;
    Holder& holder = found->second;
    pb::ReadLeaseGrant* grant = result->mutable_read_lease();
    begin_grant(session, holder, grant);
    holder.awaits_lock = holder.awaits_lock || result->waiting() != 0;
    auto own = holder.own_changes.extract(index);
    holder.own_changes.erase(holder.own_changes.begin(), holder.own_changes.upper_bound(index));
    // The repetition of a mutation has changed nothing, and its result is old.
    std::vector<LeaseKey> keys = own ? std::move(own.mapped()) : std::vector<LeaseKey>();
    if (keys.size() > kOwnChangesMax) keys.clear();
    // The result names no conditions, so the holder must have them already: from the directories in which names have
    // changed, or else from a lease on the same inode.
    const bool has_names = std::ranges::any_of(keys, is_name);
    const bool has_conditions = std::ranges::all_of(keys, [&](const LeaseKey& key) {
        return has_names ? !is_name(key) || holder.conditions.contains(place_key(key.first))
                         : holder.keys.contains(key);
    });
    grant->set_granted(!keys.empty() && has_conditions && index > last_changes_after_ && holder.knows_epoch &&
                       now_us >= paused_until_us_);
    if (grant->granted()) inherit_conditions(holder, index, *result);
    for (const LeaseKey& key : keys) {
        if (key != listing_key(key.first)) fill_change(key, grant->add_changed());
    }
    if (result->has_attributes()) keys.emplace_back(result->attributes().inode(), "");
    for (const LeaseKey& key : keys) {
        const auto last = last_changes_.find(key);
        if (last != last_changes_.end() && last->second > index) {
            holder.cached.add(key.first);
            fill_change(key, grant->add_refused());
        } else if (key != listing_key(key.first)) {
            lease(holder, key, is_contended(session, key, now_us), grant, now_us);
        }
    }
}

}  // namespace sandstore
