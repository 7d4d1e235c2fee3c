#include "actors/fs/tree_usage.h"

#include "runtime/check.h"

namespace sandstore {

namespace {

void add_amount(uint64_t directory, TreeAmount more, CowMap<uint64_t, TreeAmount>* amounts) {
    if (TreeAmount* amount = amounts->edit(directory); amount != nullptr) {
        amount->bytes += more.bytes;
        amount->names += more.names;
        amount->snapshotted += more.snapshotted;
        if (amount->is_nothing()) amounts->erase(directory);
    } else if (!more.is_nothing()) {
        amounts->insert(directory, more);
    }
}

}  // namespace

void TreeUsage::add(uint64_t directory, TreeAmount more) {
    add_amount(directory, more, &below_);
}

void TreeUsage::add_trashed(uint64_t directory, TreeAmount more) {
    add_amount(directory, more, &trashed_);
}

void TreeUsage::set_bounds(uint64_t directory, TreeAmount bounds) {
    bounds_.erase(directory);
    if (bounds.bytes != 0 || bounds.names != 0) bounds_.insert(directory, bounds);
}

void TreeUsage::forget(uint64_t directory) {
    below_.erase(directory);
    trashed_.erase(directory);
    bounds_.erase(directory);
}

void TreeUsage::add_name(uint64_t inode, uint64_t directory) {
    if (uint32_t* names = names_.edit(Place{inode, directory}); names != nullptr) {
        ++*names;
    } else {
        names_.insert({inode, directory}, 1);
    }
}

void TreeUsage::remove_name(uint64_t inode, uint64_t directory) {
    uint32_t* names = names_.edit(Place{inode, directory});
    SANDSTORE_CHECK(names != nullptr, "inode ", inode, " has no name in ", directory);
    if (--*names == 0) names_.erase(Place{inode, directory});
}

TreeUsage::Home TreeUsage::first_home(uint64_t inode, uint64_t from) const {
    if (names_.empty()) return {};
    const auto at = names_.lower_bound(Place{inode, from});
    if (!at.valid() || at.key().inode != inode) return {};
    return {at.key().directory, at.value()};
}

}  // namespace sandstore
