#include "actors/mount/kernel_cache.h"

#include <algorithm>
#include <utility>

#include "actors/fs/lease_key.h"
#include "actors/fs/limits.h"
#include "runtime/check.h"

namespace sandstore {

KernelCache::KernelCache() {
    traits_.set_root_inode(kRootInode);
    add_root(kRootInode);
}

// The kernel starts with a mode of 0 for it.
void KernelCache::add_root(uint64_t inode) {
    Node& root = nodes_[inode];
    root.is_open = true;
    root.type = pb::FILE_TYPE_DIRECTORY;
    root.trust.unsettled_until_us = Trust::kUntilGiven;
}

void KernelCache::set_traits(const pb::KernelTraits& traits) {
    if (traits.root_inode() != traits_.root_inode()) {
        nodes_.erase(traits_.root_inode());
        add_root(traits.root_inode());
    }
    traits_ = traits;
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
    if (node.type == pb::FILE_TYPE_DIRECTORY) {
        if (!node.entries.empty()) remove_entry(node.entries.front()->first);
        if (node.last_name.first != 0 && node.last_name.first != name.first) former_names_[inode] = node.last_name;
    }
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
    node.type = attributes.type();
    node.mode = attributes.mode();
    node.uid = attributes.uid();
    node.gid = attributes.gid();
    node.links = attributes.links();
    node.is_stale = !is_current;
    if (is_current) node.is_plain = !attributes.extended();
}

void KernelCache::set_open(uint64_t inode, bool is_open) {
    nodes_[inode].is_open = is_open || inode == traits_.root_inode();
    erase_if_unused(inode);
}

void KernelCache::note_read(uint64_t inode) {
    nodes_.at(inode).has_pages = true;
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
    former_names_.erase(inode);
    nodes_.erase(inode);
}

void KernelCache::remove_entry(const EntryName& name) {
    const auto found = entries_.find(name);
    if (found == entries_.end()) return;
    const size_t erased = std::erase(nodes_.at(found->second).entries, found);
    SANDSTORE_CHECK(erased == 1, "inode ", found->second, " has an entry ", erased, " times");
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

KernelCache::Trust* KernelCache::trust_of(uint64_t inode) {
    const auto found = nodes_.find(inode);
    return found == nodes_.end() ? nullptr : &found->second.trust;
}

bool KernelCache::has_other_links(uint64_t inode) const {
    return !may_be_directory(inode) && nodes_.at(inode).links > 1;
}

InodeFilter KernelCache::known_inodes() const {
    InodeFilter filter;
    for (const auto& [inode, node] : nodes_) filter.add(inode);
    return filter;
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

std::optional<EntryName> KernelCache::former_name_of(uint64_t directory) const {
    const auto found = former_names_.find(directory);
    return found != former_names_.end() ? std::optional(found->second) : std::nullopt;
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

bool KernelCache::may_have_pages(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return found != nodes_.end() && found->second.has_pages;
}

std::optional<pb::Attributes> KernelCache::removed_directory(uint64_t inode) const {
    std::optional<pb::Attributes> attributes = last_attributes(inode);
    return attributes && attributes->type() == pb::FILE_TYPE_DIRECTORY ? attributes : std::nullopt;
}

std::optional<pb::Attributes> KernelCache::last_attributes(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return std::nullopt;
    pb::Attributes attributes;
    attributes.set_inode(inode);
    attributes.set_type(found->second.type);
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

void KernelCache::note_change(uint64_t inode, Node& node, uint64_t kept_bytes) {
    node.is_stale = true;
    node.is_plain = false;
    const bool has_incomplete = node.invalidation > completed_ || postponed_.contains(inode);
    node.kept_bytes = has_incomplete ? std::min(node.kept_bytes, kept_bytes) : kept_bytes;
}

void KernelCache::invalidate_inode(uint64_t inode, uint64_t kept_bytes) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return;
    Node& node = found->second;
    note_change(inode, node, kept_bytes);
    if (node.invalidation > sent_ || node.type == pb::FILE_TYPE_DIRECTORY) return;
    enqueue(Invalidation::Kind::kDrop, {inode, ""});
    node.invalidation = queued_;
}

bool KernelCache::postpone_invalidation(uint64_t inode, uint64_t kept_bytes) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return false;
    note_change(inode, found->second, kept_bytes);
    return found->second.type != pb::FILE_TYPE_DIRECTORY && postponed_.insert(inode).second;
}

void KernelCache::end_postponement(uint64_t inode) {
    if (!postponed_.contains(inode)) return;
    invalidate_inode(inode, UINT64_MAX);  // The node has the postponed offset.
    postponed_.erase(inode);
}

void KernelCache::end_all_postponements() {
    while (!postponed_.empty()) end_postponement(*postponed_.begin());
}

uint64_t KernelCache::invalidate_entry(const EntryName& name) {
    const auto found = entries_.find(name);
    if (found == entries_.end()) return 0;
    const uint64_t inode = found->second;
    const bool is_directory = nodes_.at(inode).type == pb::FILE_TYPE_DIRECTORY;
    // Dropping the entry of a directory would break getcwd(3), and detach the mounts below it.
    if (!is_directory) enqueue(Invalidation::Kind::kDrop, name);
    remove_entry(name);
    return is_directory ? inode : 0;
}

bool KernelCache::invalidate_entries_of(uint64_t inode) {
    const auto found = nodes_.find(inode);
    if (found == nodes_.end() || found->second.entries.empty()) return false;
    while (!found->second.entries.empty()) {
        const EntryName name = found->second.entries.back()->first;
        enqueue(Invalidation::Kind::kDrop, name);
        remove_entry(name);
    }
    return true;
}

void KernelCache::invalidate_everything() {
    // A pass that has not finished starts over.
    for (Invalidation& earlier : queue_) {
        if (earlier.kind == Invalidation::Kind::kEverything) earlier.name.first = UINT64_MAX;
    }
    enqueue(Invalidation::Kind::kEverything, {0, ""});
    everything_ = queued_;
}

void KernelCache::drop_entry(const EntryName& name) {
    if (!entries_.contains(name)) enqueue(Invalidation::Kind::kDrop, name);
}

// Returns false if the batch is full before the last inode.
bool KernelCache::add_all_from(Invalidation* pass, pb::ForgetCached* batch) {
    for (auto at = nodes_.lower_bound(pass->name.first); at != nodes_.end(); ++at) {
        pass->name.first = at->first;
        if (batch->changes_size() >= kInvalidationsPerBatch) return false;
        Node& node = at->second;
        node.is_stale = true;
        node.is_plain = false;
        node.trust.unsettled_until_us = Trust::kUntilGiven;
        if (node.type != pb::FILE_TYPE_DIRECTORY || !node.trust.is_leased) batch->add_changes()->set_inode(at->first);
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
                if (const auto node = nodes_.find(next.name.first); next.name.second.empty() && node != nodes_.end())
                    batch.mutable_changes()->rbegin()->set_kept_bytes(node->second.kept_bytes);
                break;
            case Invalidation::Kind::kEverything:
                if (!add_all_from(&next, &batch)) return batch;
                break;
        }
        queue_.pop_front();
        ++sent_;
    }
    return batch;
}

void KernelCache::acknowledge_batch() {
    SANDSTORE_CHECK(is_batch_out_ && completed_ <= sent_ && sent_ + queue_.size() == queued_, "completed=", completed_,
                    " sent=", sent_, " queued=", queued_, " waiting=", queue_.size());
    is_batch_out_ = false;
    completed_ = sent_;
}

uint64_t KernelCache::last_invalidation(uint64_t inode) const {
    if (postponed_.contains(inode)) return UINT64_MAX;
    const auto found = nodes_.find(inode);
    return std::max(everything_, found == nodes_.end() ? 0 : found->second.invalidation);
}

bool KernelCache::is_being_invalidated(uint64_t inode) const {
    return last_invalidation(inode) > completed_;
}

uint64_t KernelCache::current_bytes(uint64_t inode) const {
    if (!is_being_invalidated(inode)) return UINT64_MAX;
    const auto found = nodes_.find(inode);
    return everything_ > completed_ || found == nodes_.end() ? 0 : found->second.kept_bytes;
}

bool KernelCache::has_stale_attributes(uint64_t inode) const {
    const auto found = nodes_.find(inode);
    return found == nodes_.end() || found->second.is_stale || is_being_invalidated(inode);
}

// --- Handover --------------------------------------------------------------------------------------------------------

void KernelCache::save(SavedState* state) const {
    *state->mutable_traits() = traits_;
    state->set_invalidations(completed_);
    for (const auto& [inode, node] : nodes_) {
        SavedState::Node& saved = *state->add_nodes();
        saved.set_inode(inode);
        saved.set_lookups(node.lookups);
        for (const Entries::iterator& entry : node.entries) save_value(entry->first, saved.add_entries());
        save_value(node.last_name, saved.mutable_last_name());
        saved.set_type(node.type);
        saved.set_mode(node.mode);
        saved.set_uid(node.uid);
        saved.set_gid(node.gid);
        saved.set_is_open(node.is_open);
        saved.set_is_stale(node.is_stale);
        saved.set_is_plain(node.is_plain);
        // MountHandover::pause() has dropped what was cached under a lease.
        saved.set_is_uncached(node.type == pb::FILE_TYPE_DIRECTORY && node.trust.is_leased);
    }
}

void KernelCache::restore(const SavedState& state) {
    traits_ = state.traits();
    queued_ = sent_ = completed_ = state.invalidations();
    nodes_.clear();
    for (const SavedState::Node& saved : state.nodes()) {
        Node& node = nodes_[saved.inode()];
        node.lookups = saved.lookups();
        for (const SavedState::Name& name : saved.entries()) link(restored(name), saved.inode());
        node.last_name = restored(saved.last_name());
        node.type = saved.type();
        node.mode = saved.mode();
        node.uid = saved.uid();
        node.gid = saved.gid();
        node.trust.cached_until_us = node.trust.confirmed_until_us = saved.is_uncached() ? 0 : UINT64_MAX;
        node.trust.is_leased = saved.is_uncached();
        node.has_pages = true;
        node.is_open = saved.is_open();
        node.is_stale = saved.is_stale();
        node.is_plain = saved.is_plain();
    }
}

}  // namespace sandstore
