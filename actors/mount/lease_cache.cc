#include "actors/mount/lease_cache.h"

#include <iterator>
#include <vector>

#include "actors/fs/limits.h"
#include "runtime/check.h"

namespace sandstore {

namespace {

// Listings can leave these out although they exist.
bool may_be_unlisted(const std::string& name) {
    return name == ".trash" || name == ".snapshots" || name == ".objects" || name == ".buckets";
}

}  // namespace

uint64_t LeaseCache::find(const EntryName& name) const {
    const auto found = directories_.find(name.first);
    if (found == directories_.end() || may_be_unlisted(name.second) || name.second.size() > kNameBytesMax)
        return kUnknown;
    const Directory& directory = found->second;
    if (const auto entry = directory.names.find(name.second); entry != directory.names.end()) return entry->second;
    return directory.is_listed || directory.missing.contains(name.second) ? kMissing : kUnknown;
}

const LeaseCache::Inode* LeaseCache::find(uint64_t inode) const {
    const auto found = inodes_.find(inode);
    return found == inodes_.end() ? nullptr : &found->second;
}

bool LeaseCache::list(const pb::ListDirectory& query, pb::QueryResult* result) const {
    const auto found = directories_.find(query.at().inode());
    if (found == directories_.end() || !found->second.is_listed) return false;
    const std::map<std::string, uint64_t>& names = found->second.names;
    auto at = names.upper_bound(query.after());
    for (; at != names.end() && static_cast<uint32_t>(result->entries_size()) < query.limit(); ++at) {
        if (at->second == kUnknown) return false;
        pb::DirectoryEntry& entry = *result->add_entries();
        entry.set_name(at->first);
        entry.mutable_attributes()->set_inode(at->second);
    }
    result->set_more(at != names.end());
    return true;
}

void LeaseCache::set(const EntryName& name, uint64_t inode) {
    if (inode == kUnknown && !directories_.contains(name.first)) return;
    Directory& directory = directories_[name.first];
    name_count_ -= directory.names.erase(name.second) + directory.missing.erase(name.second);
    if (may_be_unlisted(name.second) || (inode == kMissing && !directory.is_leased)) inode = kUnknown;
    if (inode == kMissing && directory.is_listed) return;
    if (inode == kUnknown && !directory.is_listed && directory.listed_to.empty()) return;
    ++name_count_;
    if (inode == kMissing) {
        directory.missing.insert(name.second);
    } else {
        directory.names.emplace(name.second, inode);
    }
}

void LeaseCache::begin_page(uint64_t inode, const std::string& after, const std::optional<std::string>& last) {
    Directory& directory = directories_[inode];
    if (!directory.is_listed && after > directory.listed_to) return;
    const auto first = directory.names.upper_bound(after);
    const auto end = last ? directory.names.upper_bound(*last) : directory.names.end();
    name_count_ -= static_cast<size_t>(std::distance(first, end));
    directory.names.erase(first, end);
    if (last && *last > directory.listed_to) directory.listed_to = *last;
    directory.is_listed = directory.is_listed || !last;
}

void LeaseCache::note_new_times(uint64_t directory) {
    if (const auto found = inodes_.find(directory); found != inodes_.end()) found->second.has_old_times = true;
}

void LeaseCache::forget_with_listing(const EntryName& name) {
    const auto found = directories_.find(name.first);
    if (found == directories_.end()) return;
    Directory& directory = found->second;
    SANDSTORE_CHECK(name_count_ >= directory.names.size() + directory.missing.size(), "names=", name_count_);
    SANDSTORE_CHECK(directory.is_leased || directory.missing.empty(), "names are missing in directory ", name.first,
                    " without a lease");
    name_count_ -= directory.missing.size() + directory.names.erase(name.second);
    directory.missing.clear();
    directory.listed_to.clear();
    directory.is_leased = directory.is_listed = false;
    if (!name.second.empty() && !directory.names.empty()) return;
    name_count_ -= directory.names.size();
    directories_.erase(found);
}

std::vector<uint64_t> LeaseCache::forget_tree(uint64_t top) {
    std::vector<uint64_t> directories;
    for (std::vector<uint64_t> left = {top}; !left.empty();) {
        const uint64_t inode = left.back();
        left.pop_back();
        forget(inode);
        const auto found = directories_.find(inode);
        if (found == directories_.end()) continue;
        for (const auto& [name, child] : found->second.names) left.push_back(child);
        forget_with_listing({inode, ""});
        directories.push_back(inode);
    }
    return directories;
}

void LeaseCache::clear() {
    inodes_.clear();
    directories_.clear();
    name_count_ = 0;
}

}  // namespace sandstore
