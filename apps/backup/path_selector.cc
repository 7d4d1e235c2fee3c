#include "apps/backup/path_selector.h"

#include <sstream>

namespace sandstore {

PathSelector::PathSelector(const std::string& path) {
    std::istringstream names(path.substr(1));
    for (std::string name; std::getline(names, name, '/');) names_.push_back(name);
}

pb::BackupEntry PathSelector::root() const {
    pb::BackupEntry root = chain_[chain_.size() - (chain_.back().directory() ? 1 : 2)];
    root.clear_parent();
    root.clear_name();
    for (auto above = chain_.rbegin() + 1; above != chain_.rend(); ++above) {
        if (root.copies() == 0) root.set_copies(above->copies());
        if (!root.has_coding() && above->has_coding()) *root.mutable_coding() = above->coding();
    }
    return root;
}

bool PathSelector::select(pb::BackupEntry* entry) {
    if (!is_found()) {
        if (chain_.empty() || (entry->parent() == chain_.back().inode() && entry->name() == names_[chain_.size() - 1]))
            chain_.push_back(*entry);
        return false;
    }
    const pb::BackupEntry& wanted = chain_.back();
    if (entry->parent() == 0) {
        directories_ = {};
        linked_outside_ = {};
        if (wanted.directory()) directories_.put(wanted.inode());
        *entry = root();
        return true;
    }
    const bool is_the_file =
        !wanted.directory() && entry->parent() == wanted.parent() && entry->name() == wanted.name();
    if (!is_the_file && !directories_.contains(entry->parent())) {
        if (entry->has_other_names()) linked_outside_.put(entry->inode(), *entry);
        return false;
    }
    if (entry->directory()) directories_.put(entry->inode());
    if (std::optional<pb::BackupEntry> first =
            entry->other_name() ? linked_outside_.find(entry->inode()) : std::nullopt) {
        linked_outside_.erase(entry->inode());
        first->set_parent(entry->parent());
        first->set_name(entry->name());
        *entry = std::move(*first);
    }
    return true;
}

}  // namespace sandstore
