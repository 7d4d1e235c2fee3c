#include "actors/mount/mount_leases.h"

#include <algorithm>

#include "actors/fs/inode_filter.h"
#include "actors/mount/mount.h"
#include "runtime/check.h"
#include "runtime/features/mounts.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

// The mount relies on this share of a lease, so its clock may be a fifth slower than the leader's.
constexpr uint64_t kReliedTenths = 8;
constexpr size_t kLeasedMax = 300'000;  // Names and inodes. The leader does not count missing names.

std::set<LeaseKey> refused_by(const pb::ReadLeaseGrant& grant) {
    std::set<LeaseKey> refused;
    for (const pb::Changes::Change& change : grant.refused()) refused.insert(lease_key_of(change));
    return refused;
}

}  // namespace

// --- Answers ---------------------------------------------------------------------------------------------------------

// Only a described mount is awaited by the next leader.
bool MountLeases::may_lease() const {
    return mount_.watch.feature_level() >= feature::kReadLeases && mount_.registration.is_described() &&
           !mount_.registration.is_leaving();
}

uint64_t MountLeases::use(const LeaseKey& key, const Context& context) {
    return may_lease() && !is_busy(key) ? terms_.use(key, {context.now_us(), context.wall_us()}) : 0;
}

bool MountLeases::fill(uint64_t inode, pb::Attributes* attributes, const Context& context) {
    const LeaseCache::Inode* cached = cache_.find(inode);
    if (cached == nullptr || use({inode, ""}, context) == 0) return false;
    const pb::Attributes* current =
        cached->has_old_times ? mount_.attributes.cached_attributes(inode, context) : &cached->attributes;
    if (current != nullptr) *attributes = *current;
    return current != nullptr;
}

uint64_t MountLeases::inode_at(const EntryName& name) const {
    const uint64_t inode = cache_.find(name);
    return inode == LeaseCache::kUnknown ? 0 : inode;
}

uint64_t MountLeases::time_left_us(uint64_t inode, const Context& context) {
    const uint64_t until_us = cache_.find(inode) == nullptr ? 0 : use({inode, ""}, context);
    return until_us - std::min(until_us, context.now_us());
}

uint64_t MountLeases::use_entry(const EntryName& name, uint64_t inode, const Context& context) {
    if (cache_.find(name) != inode || cache_.find(inode) == nullptr) return 0;
    return std::min(use(name, context), use({inode, ""}, context));
}

std::optional<pb::QueryResult> MountLeases::answer(const pb::Query& query, const Context& context) {
    pb::QueryResult result;
    result.mutable_changes();  // The mount has caught up.
    if (query.has_list_directory()) {
        const uint64_t directory = query.list_directory().at().inode();
        const auto busy = busy_.upper_bound({directory, ""});
        if ((busy != busy_.end() && busy->first == directory) || !cache_.list(query.list_directory(), &result) ||
            use(listing_key(directory), context) == 0)
            return std::nullopt;
        for (pb::DirectoryEntry& entry : *result.mutable_entries()) {
            if (!fill(entry.attributes().inode(), entry.mutable_attributes(), context)) return std::nullopt;
        }
        return result;
    }
    const EntryName name = name_of(query.stat().at());
    const uint64_t inode = name.second.empty() ? name.first : cache_.find(name);
    if (is_busy(name) || inode == LeaseCache::kUnknown) return std::nullopt;
    if (inode == LeaseCache::kMissing) {
        if (use(listing_key(name.first), context) == 0) return std::nullopt;
        *result.mutable_status() = make_status(pb::STATUS_ENOENT);
    } else if ((!name.second.empty() && use(name, context) == 0) ||
               !fill(inode, result.mutable_attributes(), context)) {
        return std::nullopt;
    }
    return result;
}

// --- Queries ---------------------------------------------------------------------------------------------------------

// A mount that caches nothing only tells a new leader so, with its watch. It does not rely on a leader that may let
// leases outlast the permissions above them.
void MountLeases::add_request(pb::Query* query, const Context& context) {
    const bool caches = mount_.settings.remember_ms() > 0 && mount_.watch.feature_level() >= feature::kLeaseConditions;
    if (!may_lease() || (!caches && !query->has_watch_changes())) return;
    if (cache_.size() >= kLeasedMax) begin_generation(generation_);
    pb::ReadLeaseRequest& request = *query->mutable_read_lease();
    request.set_epoch(epoch_);
    request.set_generation(generation_);
    if (!query->has_watch_changes()) terms_.choose_renewal(&request, {context.now_us(), context.wall_us()});
    if (!query->has_watch_changes() || !caches || is_filtered_ || !barrier_ ||
        mount_.calls.is_finding_before(*barrier_))
        return;
    request.set_cached(mount_.kernel.known_inodes().bytes());
    has_declared_ = true;
}

void MountLeases::ask(pb::Query query, Then then, Context& context, uint64_t timeout_us) {
    const bool is_in_view = place_in_view(message_of(query).envelope()).has_value();
    if (!is_in_view) add_request(&query, context);
    mount_.kernel_attributes.send(context);  // The query acknowledges recalls.
    const uint64_t after_index = mount_.watch.seen_index();
    if (query.has_watch_changes()) {
        query.mutable_watch_changes()->set_after_index(after_index);
    } else if (query.has_stat() || query.has_read_lease()) {
        query.mutable_with_changes()->set_after_index(after_index);
    }
    Message request = message_of(query);
    if (query.has_read_lease()) query.mutable_read_lease()->clear_cached();
    const auto answered = [this, after_index, is_in_view, query = std::move(query), then = std::move(then),
                           first = Sent{generation_, changes_.now(), context.now_us(), context.wall_us()}](
                              Message reply, Context& turn) {
        if (!reply->has_query_result() || is_in_view) return then(std::move(reply), turn);
        pb::QueryResult& result = *reply->mutable_query_result();
        take_epoch(query, first, &result);
        mount_.kernel_attributes.send(turn);
        const bool is_ignored = !query.has_watch_changes() && planted("open-without-catching-up");
        if (result.has_changes() && !is_ignored) {
            mount_.watch.hear(after_index, result.changes(), turn);
            Sent sent = first;
            if (result.changes().index() >= mount_.watch.seen_index()) sent.known.remote = changes_.now().remote;
            take_answer(query, sent, result);
        }
        then(std::move(reply), turn);
    };
    mount_.requests.ask(std::move(request), answered, context, timeout_us);
}

void MountLeases::begin_generation(uint64_t after) {
    generation_ = std::max(generation_, after) + 1;
    terms_.end_all();
    barrier_.reset();
    has_declared_ = is_filtered_ = false;
    forget_all();
}

void MountLeases::take_epoch(const pb::Query& query, const Sent& sent, pb::QueryResult* result) {
    const pb::ReadLeaseGrant& grant = result->read_lease();
    if (sent.generation == incomplete_generation_ && grant.filtered()) result->mutable_changes()->set_lost(true);
    is_urgent_ = is_urgent_ || grant.awaited();
    if (sent.generation != generation_) return;
    if (!result->has_read_lease()) {
        // The leader does not know that the mount has this inode.
        if (!has_declared_ || query.has_watch_changes() || result->status().code() != pb::STATUS_OK) return;
        incomplete_generation_ = generation_;
        return begin_generation(generation_);
    }
    if (grant.epoch() != epoch_) {
        epoch_ = grant.epoch();
        is_urgent_ = true;
        return begin_generation(grant.generation());
    }
    if (grant.generation() != generation_) return;
    if (grant.full()) return begin_generation(generation_);
    is_filtered_ = is_filtered_ || grant.filtered();
    if (barrier_) return;
    // The leader notes the inodes of all later responses. Those of earlier ones are declared, or not cached.
    barrier_ = mount_.calls.next_number();
    mount_.changes.add_everything();
    mount_.attributes.forget_all();
}

bool MountLeases::is_usable(const LeaseKey& key, const std::set<LeaseKey>& refused, RecentChanges::Moment known) const {
    if (refused.contains(key)) return false;
    if (planted("overtaken-reply-cached")) return true;
    return key.second.empty() ? changes_.is_unchanged(key.first, known) : changes_.is_unchanged(key, known);
}

void MountLeases::take_renewal(const pb::Query& query, const Sent& sent, const pb::QueryResult& result) {
    const pb::ReadLeaseGrant& grant = result.read_lease();
    const uint64_t duration_us = grant.duration_us() * kReliedTenths / 10;
    const LeaseTerms::Time from{sent.now_us, sent.wall_us};
    if (!grant.is_partial()) terms_.renew_all(from, duration_us);
    for (const LeaseKey& key : keys_of_response(query, result)) {
        terms_.note_use(key);
        if (grant.is_partial()) terms_.renew(key, from, duration_us);
    }
    if (!grant.is_partial()) return;
    for (const pb::Changes::Change& key : query.read_lease().in_use().keys())
        terms_.renew(lease_key_of(key), from, duration_us);
}

void MountLeases::take_answer(const pb::Query& query, const Sent& sent, const pb::QueryResult& result) {
    const pb::ReadLeaseGrant& grant = result.read_lease();
    if (sent.generation != generation_ || !grant.granted()) return;
    // A renewal would otherwise revive keys that have changed while their leases were over.
    SANDSTORE_CHECK(mount_.watch.seen_index() >= result.changes().index(), "leases are renewed at entry ",
                    result.changes().index(), " but changes are known up to ", mount_.watch.seen_index());
    take_renewal(query, sent, result);
    const std::set<LeaseKey> refused = refused_by(grant);
    const auto take = [&](const EntryName& name, const pb::Attributes& attributes) {
        if (is_usable({attributes.inode(), ""}, refused, sent.known)) cache_.set(attributes);
        if (name.second.empty()) return;
        cache_.set(name, is_usable(name, refused, sent.known) ? attributes.inode() : LeaseCache::kUnknown);
    };
    const EntryName name = name_of(query.has_stat() ? query.stat().at() : query.list_directory().at());
    const bool is_missing = result.status().code() == pb::STATUS_ENOENT;
    if ((is_missing || query.has_list_directory()) && is_usable(listing_key(name.first), refused, sent.known)) {
        cache_.add_listing_lease(name.first);
        if (!is_missing) {
            const bool goes_on = result.more() && !result.entries().empty();
            cache_.begin_page(name.first, query.list_directory().after(),
                              goes_on ? std::optional(result.entries().rbegin()->name()) : std::nullopt);
        } else if (!name.second.empty()) {
            cache_.set(name, LeaseCache::kMissing);
        }
    }
    if (!is_missing) take(name, result.attributes());
    for (const pb::DirectoryEntry& entry : result.entries()) take({name.first, entry.name()}, entry.attributes());
}

// --- Own changes -----------------------------------------------------------------------------------------------------

MountLeases::OwnChange MountLeases::change_of(const Message& request) {
    OwnChange change;
    const pb::Mutation& mutation = request->mutation();
    if (request->has_client_write()) {
        change.keys = {name_of(request->client_write().at())};
        if (request->client_write().has_deferred()) change.made = change.keys.front();
        return change;
    }
    change.keys = entries_changed_by(mutation);
    if (mutation.has_remove_file() || mutation.has_remove_directory()) {
        change.removed = change.keys.front();
    } else if (mutation.has_rename() && !mutation.rename().exchange()) {
        change.removed = change.keys.front();
        change.made = change.keys.back();
    } else if (change.keys.size() == 1) {
        change.made = change.keys.front();
    }
    if (const uint64_t inode = inode_changed_by(mutation); inode != 0 && !mutation.set_attributes().was_read())
        change.keys.emplace_back(inode, "");
    change.is_opaque = !mutation.keep_files().writing().empty();  // A moved file may return.
    return change;
}

MountLeases::Then MountLeases::follow(const Message& request, Then then) {
    if (!request->has_mutation() && !request->has_client_write()) return then;
    OwnChange change = change_of(request);
    busy_.insert(change.keys.begin(), change.keys.end());
    return [this, change = std::move(change), then = std::move(then), sent = Sent{generation_, changes_.now(), 0, 0}](
               Message reply, Context& turn) {
        const bool may_follow = is_temporary(status_of_answer(reply)) && may_lease();
        if (may_follow && (change.is_opaque || !change.keys.empty())) {
            // It may still be applied, and no watch would report that. A later mutation of the session rules it out.
            const auto settled = [this, change](Context&) {
                end_change(change);
                forget_all();
            };
            mount_.registration.after_renewal(settled, turn);
        } else {
            end_change(change);
            take_result(change, sent, reply);
        }
        then(std::move(reply), turn);
    };
}

void MountLeases::end_change(const OwnChange& change) {
    for (const LeaseKey& key : change.keys) {
        const auto busy = busy_.find(key);
        SANDSTORE_CHECK(busy != busy_.end(), "a change of inode ", key.first, " ends twice");
        busy_.erase(busy);
    }
}

void MountLeases::take_result(const OwnChange& change, const Sent& sent, const Message& reply) {
    const pb::MutationResult& result = reply->mutation_result();
    const bool is_write = reply->has_client_write_reply();
    const pb::ReadLeaseGrant& grant = is_write ? reply->client_write_reply().read_lease() : result.read_lease();
    const pb::Attributes& attributes = is_write ? reply->client_write_reply().attributes() : result.attributes();
    const bool is_done = status_of_answer(reply).code() == pb::STATUS_OK;
    // The response to a repeated request does not say what the first one has changed.
    if (is_done && grant.changed().empty() && (change.is_opaque || !change.keys.empty())) return forget_all();

    const std::set<LeaseKey> refused = refused_by(grant);
    const bool is_granted = is_done && grant.granted() && grant.epoch() == epoch_ &&
                            grant.generation() == generation_ && sent.generation == generation_;
    const auto may_take = [&](const LeaseKey& key) { return is_granted && is_usable(key, refused, sent.known); };
    std::set<LeaseKey> changed;
    for (const pb::Changes::Change& one : grant.changed()) changed.insert(lease_key_of(one));
    const bool takes_made = change.made && changed.contains(*change.made) && may_take(*change.made);
    const bool takes_removed = change.removed && changed.contains(*change.removed) && may_take(*change.removed);
    const bool takes_inode = attributes.inode() != 0 && may_take({attributes.inode(), ""});
    const LeaseKey directory{result.directory().inode(), ""};
    const bool takes_directory = changed.contains(directory) && may_take(directory);

    // The end of an inode is not among the changes.
    if (const auto& replaced = change.made ? change.made : change.removed; replaced && is_done)
        cache_.forget_tree(inode_at(*replaced));
    // The kernel follows only the changes that it has asked for.
    for (const LeaseKey& key : changed) {
        if (!key.second.empty() && std::ranges::count(change.keys, key) == 0) mount_.names.revoke(key);
    }
    changed.insert(change.keys.begin(), change.keys.end());
    for (auto key = changed.begin(); key != changed.end(); ++key) {
        if (planted("own-change-not-applied")) return;
        note(*key, By::kThisMount);
        if (!key->second.empty()) {
            cache_.set(*key, LeaseCache::kUnknown);
        } else if (std::next(key) != changed.end() && std::next(key)->first == key->first) {
            cache_.note_new_times(key->first);
        } else {
            cache_.forget(key->first);
        }
    }
    if (takes_removed) cache_.set(*change.removed, LeaseCache::kMissing);
    if (takes_made && attributes.inode() != 0) cache_.set(*change.made, attributes.inode());
    if (takes_directory) cache_.set(result.directory());
    if (takes_inode) cache_.set(attributes);
    if (is_granted && grant.full()) begin_generation(generation_);
}

void MountLeases::note_deferred(const EntryName& name) {
    note(name, By::kThisMount);
    note({name.first, ""}, By::kThisMount);
    cache_.set(name, LeaseCache::kUnknown);
    cache_.note_new_times(name.first);
}

// --- Changes ---------------------------------------------------------------------------------------------------------

void MountLeases::note(const LeaseKey& key, By by) {
    if (key.second.empty()) return changes_.add(key.first, by);
    changes_.add(key, by);
    changes_.add(listing_key(key.first), by);
}

void MountLeases::forget(uint64_t inode) {
    changes_.add(inode, By::kOthers);
    cache_.forget(inode);
    // The kernel has a file's attributes for longer than the lease, and only a lookup brings them up to date.
    if (!mount_.kernel.may_be_directory(inode)) mount_.names.revoke(inode);
}

void MountLeases::forget_tree(uint64_t directory) {
    for (const uint64_t below : cache_.forget_tree(directory)) mount_.names.revoke(EntryName(below, ""));
}

void MountLeases::forget(const EntryName& name) {
    changes_.add(name, By::kOthers);
    changes_.add(listing_key(name.first), By::kOthers);
    mount_.names.revoke(name);
    if (planted("missing-name-cached") && inode_at(name) == 0) return;
    cache_.forget_with_listing(name);
}

void MountLeases::forget_all() {
    changes_.add_everything();
    cache_.clear();
    mount_.names.revoke_all();
    mount_.kernel_attributes.drop_leased();
}

}  // namespace sandstore
