// The part of KernelCache that decides which path walks the kernel must repeat.
#include <algorithm>
#include <utility>

#include "actors/mount/kernel_cache.h"

namespace sandstore {

// The newest mark on the way to the inode that the thread's current walk may have passed.
KernelCache::Cause KernelCache::cause_for(uint64_t inode, uint32_t thread, uint64_t since_us) const {
    Cause cause;
    if (marks_.empty()) return cause;
    std::vector<uint64_t> way = {kAnyPath, inode};
    for (size_t i = 0; i < way.size() && i < kAncestorsMax; ++i) {
        const auto mark = marks_.find(way[i]);
        const bool is_marked = mark != marks_.end() && since_us < mark->second.until_us;
        if (is_marked && mark->second.invalidation > cause.invalidation) cause = {way[i], mark->second.invalidation};
        const auto node = nodes_.find(way[i]);
        if (node == nodes_.end()) continue;
        for (const Entries::iterator& entry : node->second.entries) way.push_back(entry->first.first);
    }
    const auto found = walks_.find(thread);
    if (found == walks_.end()) return cause;
    const Walk& walk = found->second;
    // Without a thread id the record may be another thread's.
    if (thread != 0 && cause.invalidation <= walk.completed) return {};
    const bool is_handled = walk.cause.inode == cause.inode && walk.cause.invalidation == cause.invalidation;
    return is_handled && walk.is_repeating && !walk.has_failed ? Cause() : cause;
}

KernelCache::Walk& KernelCache::walk_of(uint32_t thread) {
    if (walks_.size() >= kWalksMax && !walks_.contains(thread)) {
        std::erase_if(walks_, [](const auto& walk) { return !walk.second.is_repeating; });
        if (walks_.size() >= kWalksMax / 2) walks_.clear();
    }
    return walks_[thread];
}

// Returns the thread's record if a lookup of the name can be part of its repeated walk. A call such as stat(2) ends in
// the kernel, so only the next lookup shows that it has.
KernelCache::Walk* KernelCache::repeated_walk_at(uint32_t thread, const EntryName& name) {
    const auto found = walks_.find(thread);
    if (found == walks_.end() || !found->second.is_repeating) return nullptr;
    Walk& walk = found->second;
    // A revalidation that finds another inode is followed by a lookup of the same name.
    if (thread != 0 && walk.is_at_file && walk.last != name) walk.is_repeating = false;
    return walk.is_repeating ? &walk : nullptr;
}

bool KernelCache::must_repeat_open(uint32_t thread, const pb::Attributes& attributes, uint64_t since_us) {
    if (names_at(since_us) == pb::NAME_CACHING_NONE) return false;
    const uint64_t inode = attributes.inode();
    const auto record = walks_.find(thread);
    Walk* walk = record == walks_.end() || !record->second.is_repeating ? nullptr : &record->second;
    const bool is_expected = walk != nullptr && walk->inode == inode && (walk->is_confirmed || thread == 0);
    // A repeated walk looks up what it opens, unless its path ends in "." or "..".
    if (walk != nullptr && thread != 0 && !is_expected && attributes.type() != pb::FILE_TYPE_DIRECTORY) {
        walk->is_repeating = false;
    }
    const Cause cause = cause_for(inode, thread, since_us);
    if (walk != nullptr) walk->is_repeating = false;
    if (is_expected) {
        // The record may be left from a call that ended in the kernel, so the walk must have passed the marked inode.
        const bool has_passed = cause.inode == kAnyPath || std::ranges::count(walk->path, cause.inode) > 0;
        const bool is_path_good = cause.invalidation == 0 || cause.inode == inode;
        if (is_path_good || (has_passed && !walk->has_failed)) return false;
    }
    const auto found = nodes_.find(inode);
    if (found == nodes_.end()) return false;
    // The kernel has checked permissions with what it had, and it does not ask for the size before mmap or splice.
    const Node& node = found->second;
    const bool size_differs = node.size != attributes.size() && node.type != pb::FILE_TYPE_DIRECTORY;
    const bool differs = size_differs || node.mode != attributes.mode() || node.uid != attributes.uid() ||
                         node.gid != attributes.gid() || attributes.extended();
    if (cause.invalidation == 0 && !(node.is_stale && differs)) return false;
    Walk& repeated = begin_repeat(thread, cause, "");
    repeated.inode = inode;
    repeated.is_of_open = repeated.is_confirmed = true;
    return true;
}

bool KernelCache::must_repeat_failed_lookup(uint32_t thread, const EntryName& name, bool had_entry, uint64_t since_us) {
    Walk* repeated = repeated_walk_at(thread, name);
    const Cause cause = cause_for(name.first, thread, since_us);
    const bool is_first = repeated != nullptr && !std::exchange(repeated->has_failed, true);
    if (is_first) {
        if (repeated->is_of_open) repeated->name = name.second;
        repeated->failed_in = name.first;
    }
    if (const auto walk = walks_.find(thread); walk != walks_.end() && walk->second.name == name.second) {
        // The kernel looks a name up twice if it had an entry for it.
        const bool is_same_place = walk->second.failed_in == name.first || thread == 0;
        if (is_first || (is_same_place && cause.invalidation <= walk->second.queued)) return false;
    }
    if (cause.invalidation == 0 || had_entry || names_at(since_us) != pb::NAME_CACHING_ALL) return false;
    begin_repeat(thread, cause, name.second);
    return true;
}

KernelCache::Walk& KernelCache::begin_repeat(uint32_t thread, Cause cause, const std::string& name) {
    Walk& walk = walk_of(thread) = Walk();
    walk.cause = cause;
    walk.is_repeating = true;
    walk.name = name;
    walk.queued = queued_;
    walk.completed = completed_;
    return walk;
}

void KernelCache::note_lookup(uint32_t thread, const EntryName& name, const pb::Attributes& found) {
    Walk* walk = repeated_walk_at(thread, name);
    if (walk == nullptr) return;
    std::vector<uint64_t>& path = walk->path;
    if (!path.empty() && (path.back() != name.first || path.size() >= kAncestorsMax)) path.clear();
    path.push_back(found.inode());
    walk->inode = found.inode();
    walk->last = name;
    const bool is_link = found.type() == pb::FILE_TYPE_SYMBOLIC_LINK;
    walk->is_at_file = !is_link && found.type() != pb::FILE_TYPE_DIRECTORY;
    // The missing name was in the path, or in the target of a link in it.
    if (is_link || walk->name == name.second) walk->is_confirmed = true;
    if (walk->name == name.second) walk->name.clear();
}

void KernelCache::note_answer(uint64_t since_us, uint64_t now_us) {
    if (now_us - since_us < kPathWalkUs / 16) return;
    for (auto& [inode, mark] : marks_) {
        if (since_us < mark.until_us) mark.until_us = std::max(mark.until_us, now_us + kPathWalkUs);
    }
}

void KernelCache::end_walk(uint32_t thread) {
    const auto walk = walks_.find(thread);
    if (walk == walks_.end()) return;
    walk->second.is_repeating = false;
    walk->second.completed = completed_;
}

bool KernelCache::note_create_conflict(uint32_t thread, const EntryName& name) {
    const Walk& walk = walk_of(thread);
    if (walk.is_repeating && walk.has_failed && walk.name == name.second) return true;
    begin_repeat(thread, walk.cause, name.second).is_confirmed = true;
    return false;
}

// --- Handover

void KernelCache::hold_marks(uint64_t now_us) {
    holds_marks_ = true;
    for (auto& [inode, mark] : marks_) {
        if (now_us < mark.until_us) mark.until_us = UINT64_MAX;
    }
}

void KernelCache::release_marks(uint64_t now_us) {
    holds_marks_ = false;
    start_mark_timers(now_us);
}

void KernelCache::save_walks(SavedState* state) const {
    const auto save_mark = [](uint64_t inode, uint64_t invalidation, SavedState::Mark* saved) {
        saved->set_inode(inode);
        saved->set_invalidation(invalidation);
    };
    for (const auto& [inode, mark] : marks_) {
        if (mark.until_us == UINT64_MAX) save_mark(inode, mark.invalidation, state->add_marks());
    }
    for (const auto& [thread, walk] : walks_) {
        SavedState::Walk& saved = *state->add_walks();
        saved.set_thread(thread);
        save_mark(walk.cause.inode, walk.cause.invalidation, saved.mutable_cause());
        saved.set_name(walk.name);
        saved.set_inode(walk.inode);
        saved.set_queued(walk.queued);
        saved.set_completed(walk.completed);
        saved.mutable_path()->Add(walk.path.begin(), walk.path.end());
        save_value(walk.last, saved.mutable_last());
        saved.set_failed_in(walk.failed_in);
        saved.set_is_repeating(walk.is_repeating);
        saved.set_has_failed(walk.has_failed);
        saved.set_is_of_open(walk.is_of_open);
        saved.set_is_confirmed(walk.is_confirmed);
        saved.set_is_at_file(walk.is_at_file);
    }
}

void KernelCache::restore_walks(const SavedState& state) {
    holds_marks_ = true;
    for (const SavedState::Mark& saved : state.marks()) marks_[saved.inode()] = {saved.invalidation(), UINT64_MAX};
    for (const SavedState::Walk& saved : state.walks()) {
        walks_[saved.thread()] = {.cause = {saved.cause().inode(), saved.cause().invalidation()},
                                  .is_repeating = saved.is_repeating(),
                                  .has_failed = saved.has_failed(),
                                  .name = saved.name(),
                                  .inode = saved.inode(),
                                  .queued = saved.queued(),
                                  .is_of_open = saved.is_of_open(),
                                  .completed = saved.completed(),
                                  .path = {saved.path().begin(), saved.path().end()},
                                  .last = restored(saved.last()),
                                  .failed_in = saved.failed_in(),
                                  .is_confirmed = saved.is_confirmed(),
                                  .is_at_file = saved.is_at_file()};
    }
}

}  // namespace sandstore
