#include "actors/mount/kernel_cache.h"

#include <algorithm>
#include <utility>

#include "actors/fs/limits.h"

namespace sandstore {

namespace {

void fill_change(const EntryName& name, pb::Changes::Change* change) {
    change->set_inode(name.first);
    change->set_name(name.second);
}

}  // namespace

KernelCache::KernelCache() {
    traits_.set_root_inode(kRootInode);
    nodes_[kRootInode].is_open = true;
}

void KernelCache::set_traits(const pb::KernelTraits& traits) {
    if (traits.root_inode() != traits_.root_inode()) {
        nodes_.erase(traits_.root_inode());
        Node& root = nodes_[traits.root_inode()];
        root.is_open = true;
        root.type = pb::FILE_TYPE_DIRECTORY;
    }
    if (traits.names() > traits_.names()) {
        restricted_since_us_ = UINT64_MAX;
        if (!entries_.empty()) enqueue(Invalidation::Kind::kAllEntries, {0, ""});
    }
    traits_ = traits;
}

bool KernelCache::has_directory_entries() const {
    return std::ranges::any_of(
        entries_, [this](const auto& entry) { return nodes_.at(entry.second).type == pb::FILE_TYPE_DIRECTORY; });
}

pb::NameCaching KernelCache::names_at(uint64_t time_us) const {
    return time_us >= restricted_since_us_ ? traits_.names() : pb::NAME_CACHING_ALL;
}

// --- What the kernel is given ----------------------------------------------------------------------------------------

void KernelCache::add_entry(const EntryName& name, const pb::Attributes& attributes, bool is_current) {
    nodes_.try_emplace(attributes.inode());
    add_attributes(attributes, is_current);
    add_lookup(name, attributes.inode());
}

void KernelCache::add_lookup(const EntryName& name, uint64_t inode) {
    Node& node = nodes_.at(inode);
    ++node.lookups;
    if (name.first == 0 || inode_at(name) == inode) return;  // A file handle has no name.
    // A directory has one entry, which the kernel moves.
    if (node.type == pb::FILE_TYPE_DIRECTORY && !node.entries.empty()) remove_entry(node.entries.front()->first);
    link(name, inode);
}

void KernelCache::link(const EntryName& name, uint64_t inode) {
    remove_entry(name);
    Node& node = nodes_.at(inode);
    node.entries.push_back(entries_.emplace(name, inode).first);
    node.last_name = name;
}

void KernelCache::add_attributes(const pb::Attributes& attributes, bool is_current) {
    const auto found = nodes_.find(attributes.inode());
    if (found == nodes_.end()) return;
    Node& node = found->second;
    node.size = attributes.size();
    node.type = attributes.type();
    node.mode = attributes.mode();
    node.uid = attributes.uid();
    node.gid = attributes.gid();
    node.is_stale = !is_current;
    if (is_current) node.is_plain = !attributes.extended();
}

void KernelCache::note_emptied(uint64_t inode) {
    if (const auto found = nodes_.find(inode); found != nodes_.end()) found->second.size = 0;
}

void KernelCache::set_open(uint64_t inode, bool is_open) {
    nodes_[inode].is_open = is_open || inode == traits_.root_inode();
    erase_if_unused(inode);
}

void KernelCache::release(uint64_t inode, uint64_t lookups) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return;
    found->second.lookups -= std::min(found->second.lookups, lookups);
    erase_if_unused(inode);
}

void KernelCache::erase_if_unused(uint64_t inode) {
    const Node& node = nodes_.at(inode);
    if (node.lookups > 0 || node.is_open) return;
    for (const Entries::iterator& entry : node.entries) entries_.erase(entry);
    nodes_.erase(inode);
    marks_.erase(inode);
}

void KernelCache::remove_entry(const EntryName& name) {
    const auto found = entries_.find(name);
    if (found == entries_.end()) return;
    std::erase(nodes_.at(found->second).entries, found);
    entries_.erase(found);
}

void KernelCache::move_entry(const EntryName& from, const EntryName& to) {
    const uint64_t inode = inode_at(from);
    remove_entry(from);
    remove_entry(to);
    if (inode != 0) link(to, inode);
}

void KernelCache::exchange_entries(const EntryName& one, const EntryName& other) {
    const uint64_t inode = inode_at(other);
    move_entry(one, other);
    if (inode != 0) link(one, inode);
}

uint64_t KernelCache::inode_at(const EntryName& name) const {
    const auto found = entries_.find(name);
    return found == entries_.end() ? 0 : found->second;
}

std::string KernelCache::path_of(uint64_t inode) const {
    std::string path;
    while (inode != traits_.root_inode()) {
        const auto found = nodes_.find(inode);
        if (found == nodes_.end() || found->second.entries.empty() || path.size() > kPathBytesMax) return "";
        const EntryName& name = found->second.entries.back()->first;
        path.insert(0, "/" + name.second);
        inode = name.first;
    }
    return path;
}

const EntryName& KernelCache::last_name_of(uint64_t inode) const {
    static const EntryName kNameless;
    const auto found = nodes_.find(inode);
    return found == nodes_.end() ? kNameless : found->second.last_name;
}

bool KernelCache::has_permissions_of(const pb::Attributes& attributes) const {
    const auto found = nodes_.find(attributes.inode());
    return found == nodes_.end() || (found->second.mode == attributes.mode() && found->second.uid == attributes.uid() &&
                                     found->second.gid == attributes.gid());
}

bool KernelCache::has_no_extended_attributes(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return found != nodes_.end() && found->second.is_plain && everything_ <= sent_;
}

bool KernelCache::may_be_directory(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return found == nodes_.end() || found->second.type == pb::FILE_TYPE_DIRECTORY ||
           found->second.type == pb::FILE_TYPE_NONE;
}

void KernelCache::note_extended_attributes(uint64_t inode, bool may_have_some) {
    if (const auto found = nodes_.find(inode); found != nodes_.end()) found->second.is_plain = !may_have_some;
}

std::optional<pb::Attributes> KernelCache::removed_directory(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end() || found->second.type != pb::FILE_TYPE_DIRECTORY) return std::nullopt;
    pb::Attributes attributes;
    attributes.set_inode(inode);
    attributes.set_type(pb::FILE_TYPE_DIRECTORY);
    attributes.set_mode(found->second.mode);
    attributes.set_uid(found->second.uid);
    attributes.set_gid(found->second.gid);
    return attributes;
}

// --- Invalidation ----------------------------------------------------------------------------------------------------

void KernelCache::enqueue(Invalidation::Kind kind, EntryName name) {
    queue_.push_back({kind, std::move(name)});
    ++queued_;
}

void KernelCache::invalidate_inode(uint64_t inode) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return;
    Node& node = found->second;
    node.is_stale = true;
    node.is_plain = false;
    if (node.invalidation > sent_) return;
    enqueue(Invalidation::Kind::kDrop, {inode, ""});
    node.invalidation = queued_;
}

// Whether the inode is a symbolic link, or may have one below it. The target of a link can be anywhere.
bool KernelCache::may_lead_elsewhere(uint64_t inode) const {
    std::vector<uint64_t> below = {inode};
    for (size_t i = 0; i < below.size(); ++i) {
        if (nodes_.at(below[i]).type == pb::FILE_TYPE_SYMBOLIC_LINK) return true;
        for (auto at = entries_.lower_bound({below[i], ""}); at != entries_.end() && at->first.first == below[i];
             ++at) {
            if (below.size() >= kDescendantsMax) return true;
            below.push_back(at->second);
        }
    }
    return false;
}

void KernelCache::invalidate(Entries::iterator entry, Invalidation::Kind kind) {
    Node& node = nodes_.at(entry->second);
    enqueue(kind, entry->first);
    marks_[may_lead_elsewhere(entry->second) ? kAnyPath : entry->second] = {queued_, UINT64_MAX};
    std::erase(node.entries, entry);
    entries_.erase(entry);
}

uint64_t KernelCache::invalidate_entry(const EntryName& name) {
    const auto found = entries_.find(name);
    if (found == entries_.end()) return 0;
    const uint64_t inode = found->second;
    const bool is_directory = nodes_.at(inode).type == pb::FILE_TYPE_DIRECTORY;
    invalidate(found, is_directory ? Invalidation::Kind::kExpire : Invalidation::Kind::kDrop);
    return is_directory ? inode : 0;
}

void KernelCache::distrust_entry(const EntryName& name) {
    enqueue(Invalidation::Kind::kExpire, name);
    marks_[kAnyPath] = {queued_, UINT64_MAX};
}

void KernelCache::invalidate_entries_in(uint64_t directory) {
    auto at = entries_.lower_bound({directory, ""});
    while (at != entries_.end() && at->first.first == directory) {
        const Entries::iterator entry = at++;
        if (must_keep(entry->first)) {
            distrust_entry(entry->first);
        } else {
            invalidate(entry, Invalidation::Kind::kExpire);
        }
    }
}

bool KernelCache::invalidate_entries_of(uint64_t inode) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end() || found->second.entries.empty()) return false;
    while (!found->second.entries.empty()) invalidate(found->second.entries.back(), Invalidation::Kind::kDrop);
    return true;
}

void KernelCache::invalidate_everything() {
    // A pass that has not finished starts over.
    for (Invalidation& earlier : queue_) {
        if (earlier.kind == Invalidation::Kind::kEverything) earlier.name.first = UINT64_MAX;
    }
    enqueue(Invalidation::Kind::kEverything, {0, ""});
    everything_ = queued_;
    marks_[kAnyPath] = {queued_, UINT64_MAX};
}

void KernelCache::look_up(std::string path) {
    enqueue(Invalidation::Kind::kLookUp, {0, std::move(path)});
}

void KernelCache::drop_entry(const EntryName& name) {
    if (!entries_.contains(name)) enqueue(Invalidation::Kind::kDrop, name);
}

bool KernelCache::must_keep(const EntryName& name) const {
    const uint64_t inode = traits_.cannot_expire() ? inode_at(name) : 0;
    return inode != 0 && nodes_.at(inode).type == pb::FILE_TYPE_DIRECTORY;
}

void KernelCache::add_expired(const EntryName& name, pb::ForgetCached* batch) {
    if (must_keep(name)) {
        doubts_.push_back({name, inode_at(name)});
    } else {
        fill_change(name, batch->add_expired());
    }
}

std::vector<KernelCache::Doubt> KernelCache::take_doubts(size_t count_max) {
    const auto first = doubts_.end() - static_cast<std::ptrdiff_t>(std::min(count_max, doubts_.size()));
    std::vector<Doubt> taken(first, doubts_.end());
    doubts_.erase(first, doubts_.end());
    return taken;
}

// Returns false if the batch is full before the last inode.
bool KernelCache::add_all_from(Invalidation* pass, pb::ForgetCached* batch) {
    for (auto at = nodes_.lower_bound(pass->name.first); at != nodes_.end(); ++at) {
        pass->name.first = at->first;
        if (batch->changes_size() + batch->expired_size() + std::ssize(doubts_) >= kInvalidationsPerBatch) return false;
        for (const Entries::iterator& entry : at->second.entries) add_expired(entry->first, batch);
        if (pass->kind == Invalidation::Kind::kAllEntries) continue;
        at->second.is_stale = true;
        at->second.is_plain = false;
        batch->add_changes()->set_inode(at->first);
    }
    return true;
}

std::optional<pb::ForgetCached> KernelCache::take_batch() {
    if (is_batch_out_ || queue_.empty()) return std::nullopt;
    is_batch_out_ = true;
    pb::ForgetCached batch;
    for (int taken = 0; taken < kInvalidationsPerBatch && !queue_.empty(); ++taken) {
        Invalidation& next = queue_.front();
        switch (next.kind) {
            case Invalidation::Kind::kDrop:
                fill_change(next.name, batch.add_changes());
                break;
            case Invalidation::Kind::kExpire:
                add_expired(next.name, &batch);
                break;
            case Invalidation::Kind::kLookUp:
                batch.add_look_up(next.name.second);
                break;
            case Invalidation::Kind::kEverything:
            case Invalidation::Kind::kAllEntries:
                if (!add_all_from(&next, &batch)) return batch;
                break;
        }
        queue_.pop_front();
        ++sent_;
    }
    return batch;
}

void KernelCache::acknowledge_batch(uint64_t now_us, uint64_t oldest_call_us) {
    is_batch_out_ = false;
    completed_ = sent_;
    std::erase_if(marks_, [oldest_call_us](const auto& mark) { return mark.second.until_us <= oldest_call_us; });
    if (!holds_marks_) start_mark_timers(now_us);
}

void KernelCache::start_mark_timers(uint64_t now_us) {
    for (auto& [inode, mark] : marks_) {
        if (mark.invalidation <= completed_) mark.until_us = std::min(mark.until_us, now_us + kPathWalkUs);
    }
}

bool KernelCache::is_being_invalidated(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return everything_ > completed_ || (found != nodes_.end() && found->second.invalidation > completed_);
}

bool KernelCache::has_stale_attributes(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return found == nodes_.end() || found->second.is_stale || is_being_invalidated(inode);
}

// --- Handover --------------------------------------------------------------------------------------------------------

void KernelCache::save(SavedState* state) const {
    *state->mutable_traits() = traits_;
    state->set_invalidations(completed_);
    state->set_restricted_since_us(restricted_since_us_);
    for (const auto& [inode, node] : nodes_) {
        SavedState::Node& saved = *state->add_nodes();
        saved.set_inode(inode);
        saved.set_lookups(node.lookups);
        for (const Entries::iterator& entry : node.entries) save_value(entry->first, saved.add_entries());
        save_value(node.last_name, saved.mutable_last_name());
        saved.set_size(node.size);
        saved.set_type(node.type);
        saved.set_mode(node.mode);
        saved.set_uid(node.uid);
        saved.set_gid(node.gid);
        saved.set_is_open(node.is_open);
        saved.set_is_stale(node.is_stale);
        saved.set_is_plain(node.is_plain);
    }
    save_walks(state);
}

void KernelCache::restore(const SavedState& state) {
    traits_ = state.traits();
    queued_ = sent_ = completed_ = state.invalidations();
    restricted_since_us_ = state.restricted_since_us();
    nodes_.clear();
    for (const SavedState::Node& saved : state.nodes()) {
        Node& node = nodes_[saved.inode()];
        node.lookups = saved.lookups();
        for (const SavedState::Name& name : saved.entries()) link(restored(name), saved.inode());
        node.last_name = restored(saved.last_name());
        node.size = saved.size();
        node.type = saved.type();
        node.mode = saved.mode();
        node.uid = saved.uid();
        node.gid = saved.gid();
        node.is_open = saved.is_open();
        node.is_stale = saved.is_stale();
        node.is_plain = saved.is_plain();
    }
    restore_walks(state);
}

}  // namespace sandstore
