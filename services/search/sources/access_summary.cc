#include "services/search/sources/access_summary.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "runtime/text.h"

namespace sandstore::search {
namespace {

constexpr size_t kSummaryEntryBytes = 160;  // Besides its strings.

std::string behind_tree(const std::string& key) {
    return key + static_cast<char>(kKeySeparator + 1);
}

std::string parent_prefix_of(const std::string& key) {
    return key.substr(0, key.rfind(kKeySeparator) + 1);
}

size_t summary_bytes(const std::string& key, const Protection& protection) {
    return kSummaryEntryBytes + 2 * key.size() + protection.acl.size();
}

}  // namespace

KeySpan KeySpan::of_prefix(std::string prefix) {
    std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
    if (!end.empty()) end.back() = static_cast<char>(static_cast<unsigned char>(end.back()) + 1);
    return {std::move(prefix), std::move(end)};
}

// --- Updating

void AccessSummary::restart(uint64_t position) {
    *this = AccessSummary();
    changes_since_ = position;
}

void AccessSummary::note_changes(const SourceChanges& changes, uint64_t position) {
    for (const std::string& key : changes.keys) {
        const std::string end = behind_tree(key);
        for (auto at = directories_.lower_bound(key); at != directories_.end() && at->first < end;) erase(at++);
        unbind_previous(key);
    }
    if (changed_keys_.size() + changed_inodes_.size() + changes.keys.size() + changes.inodes.size() >
        kRecentChangesMax) {
        changed_keys_.clear();
        changed_inodes_.clear();
        changes_since_ = position;
        return;
    }
    for (const std::string& key : changes.keys) changed_keys_[key] = position;
    for (const uint64_t inode : changes.inodes) changed_inodes_[inode] = position;
}

void AccessSummary::note(const SourceEntry& entry, const Protection& protection) {
    if (!entry.is_directory()) {
        if (protection.acl.empty()) return;
        std::string mark = protection.acl_mark();
        if (acls_.contains(mark)) return;
        if (acls_.size() == kAclsMax || bytes_ >= kBytesMax) {
            is_complete_ = false;
            return;
        }
        bytes_ += summary_bytes(mark, protection);
        acls_.emplace(std::move(mark), protection);
        return;
    }
    if (entry.key.empty()) return;  // Each search asks the cluster about the top.
    if (const auto known = directories_.find(entry.key); known != directories_.end()) erase(known);
    if (protection.allows_everyone(kRightsToList)) return;
    if (bytes_ >= kBytesMax) {
        is_complete_ = false;
        return;
    }
    bytes_ += summary_bytes(entry.key, protection);
    unbind(directories_.emplace(entry.key, Directory{protection, entry.parent, ""}).first);
}

void AccessSummary::erase(Directories::iterator directory) {
    bytes_ -= summary_bytes(directory->first, directory->second.protection);
    unbounded_.erase(directory->first);
    directories_.erase(directory);
}

void AccessSummary::unbind(Directories::iterator directory) {
    directory->second.end = behind_tree(directory->first);
    unbounded_.insert(directory->first);
}

// The name `key` has come or gone, so another may now follow the directory before it.
void AccessSummary::unbind_previous(const std::string& key) {
    const std::string parent = parent_prefix_of(key);
    auto previous = directories_.lower_bound(key);
    if (previous == directories_.begin()) return;
    --previous;
    if (!previous->first.starts_with(parent)) return;
    previous = directories_.find(previous->first.substr(0, previous->first.find(kKeySeparator, parent.size())));
    if (previous != directories_.end() && (previous->second.end.empty() || key <= previous->second.end))
        unbind(previous);
}

std::vector<SourceEntry> AccessSummary::take_unbounded(size_t count) {
    std::vector<SourceEntry> entries;
    while (!unbounded_.empty() && entries.size() < count) {
        SourceEntry& entry = entries.emplace_back();
        entry.key = std::move(unbounded_.extract(unbounded_.begin()).value());
        entry.parent = directories_.at(entry.key).parent;
    }
    return entries;
}

void AccessSummary::set_next(const std::string& key, std::string_view name) {
    const std::string parent = parent_prefix_of(key);
    directories_.at(key).end = name.empty() ? KeySpan::of_prefix(parent).to : str_cat(parent, name);
}

// --- Reading

std::vector<KeySpan> AccessSummary::closed_spans(const ActingUser& user, const std::string& prefix) const {
    std::vector<KeySpan> spans;
    for (auto at = directories_.lower_bound(prefix); at != directories_.end() && at->first.starts_with(prefix);) {
        const auto& [key, directory] = *at++;
        if (directory.protection.allows(user, kRightsToList)) continue;
        if (spans.empty() || spans.back().to < key) spans.push_back({key, ""});
        spans.back().to = directory.end;
        if (directory.end.empty()) break;
        if (at != directories_.end() && at->first < directory.end) at = directories_.lower_bound(directory.end);
    }
    return spans;
}

bool AccessSummary::may_reach(const ActingUser& user, const std::string& prefix, const std::string& key) const {
    for (size_t end = key.find(kKeySeparator, prefix.size()); end != key.npos; end = key.find(kKeySeparator, end + 1)) {
        const auto found = directories_.find(key.substr(0, end));
        if (found != directories_.end() && !found->second.protection.allows(user, kRightsToList)) return false;
    }
    return true;
}

bool AccessSummary::has_changed(const std::string& key, uint64_t inode, uint64_t position) const {
    const auto is_later = [position](const auto& changes, const auto& what) {
        const auto found = changes.find(what);
        return found != changes.end() && found->second > position;
    };
    if (position < changes_since_ || is_later(changed_inodes_, inode) || is_later(changed_keys_, key)) return true;
    for (size_t end = key.find(kKeySeparator); end != key.npos; end = key.find(kKeySeparator, end + 1)) {
        if (is_later(changed_keys_, std::string_view(key).substr(0, end))) return true;
    }
    return false;
}

}  // namespace sandstore::search
