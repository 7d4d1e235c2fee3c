#include "actors/fs/file_handles.h"

#include "runtime/crc32c.h"
#include "runtime/text.h"

namespace sandstore {

Outcome FileHandles::resolve(uint64_t root, pb::QueryResult* result) const {
    const uint64_t id = result->attributes().inode();
    if (!is_below(id, root)) {
        result->clear_attributes();
        return pb::STATUS_ESTALE;
    }
    const Inode& inode = files_.inodes_.at(id);
    if (inode.is_directory()) result->set_parent_inode(id == root ? id : inode.parent);
    result->set_handle_generation(crc32c(str_cat(files_.began_us())));
    return {};
}

bool FileHandles::is_below(uint64_t inode, uint64_t root) const {
    constexpr int kHomesSearchedMax = 1024;
    const auto is_shown = [&](uint64_t directory) {
        return files_.is_inside(directory, root) && !files_.is_removed(directory);
    };
    if (files_.inodes_.at(inode).is_directory()) return is_shown(inode);
    uint64_t home = files_.home_of(inode);
    for (int searched = 0; home != 0 && searched < kHomesSearchedMax; ++searched) {
        if (is_shown(home)) return true;
        home = files_.usage_.first_home(inode, home + 1).directory;
    }
    return false;
}

std::string FileHandles::find_path(uint64_t inode, size_t* budget) const {
    std::string path;
    while (inode != kRootInode) {
        const Inode* found = *budget == 0 ? nullptr : files_.inodes_.find(inode);
        if (found == nullptr) return "";
        const uint64_t parent = found->is_directory() ? found->parent : files_.home_of(inode);
        const size_t before = path.size();
        files_.inodes_.for_each_entry(parent, "", [&](const std::string& name, uint64_t child) {
            if (child == inode) path.insert(0, "/" + name);
            return --*budget > 0 && child != inode;
        });
        if (path.size() == before || path.size() > kPathBytesMax) return "";
        inode = parent;
    }
    return path.empty() ? "/" : path;
}

}  // namespace sandstore
