#include "apps/backup/tree_comparer.h"

#include <utility>
#include <vector>

#include "apps/backup/data_ranges.h"
#include "runtime/text.h"

namespace sandstore {

uint64_t TreeComparer::find(const pb::BackupEntry& entry) {
    exported_.trim();
    uint64_t inode = 0;
    if (found_ == 0) {
        inode = root_inode_;
    } else if (const auto parent = directories_.find(entry.parent())) {
        inode = files_.inodes().find_entry(*parent, entry.name());
    }
    if (inode == 0) return 0;
    if (files_.inodes().at(inode).is_directory() != entry.directory()) return 0;
    if (entry.has_other_names()) linked_.put(entry.inode(), inode);
    if (entry.directory()) directories_.put(entry.inode(), inode);
    ++found_;
    return inode;
}

std::string TreeComparer::difference(const pb::BackupEntry& entry, uint64_t id) const {
    if (id == 0) return "it is missing";
    const Inode& inode = files_.inodes().at(id);
    const auto differs = [](std::string_view what, uint64_t wanted, uint64_t found) {
        return str_cat(what, " is ", found, ", not ", wanted);
    };
    if (entry.other_name()) {
        return linked_.find(entry.inode()) == id ? "" : "it is not a hard link to the expected file";
    }
    if (inode.mode != entry.mode()) return differs("its mode", entry.mode(), inode.mode);
    if (inode.uid != entry.uid()) return differs("its owner", entry.uid(), inode.uid);
    if (inode.gid != entry.gid()) return differs("its group", entry.gid(), inode.gid);
    if (inode.modify_time_us != entry.modify_time_us()) {
        return differs("its modification time", entry.modify_time_us(), inode.modify_time_us);
    }
    if (inode.access_time_us != entry.access_time_us()) {
        return differs("its access time", entry.access_time_us(), inode.access_time_us);
    }
    if (const uint32_t copies = files_.inodes().copies_of(id); copies != entry.copies()) {
        return differs("its replication factor", entry.copies(), copies);
    }
    if (files_.inodes().coding_of(id) != coding_of(entry.coding())) return "its erasure coding differs";
    if (std::string different = difference_as_posix(entry, id); !different.empty()) return different;
    if (entry.directory() || entry.type() != pb::FILE_TYPE_NONE) return {};
    if (inode.size != entry.size()) return differs("its size", entry.size(), inode.size);
    std::vector<DataRange> found;
    if (inode.content != 0) {
        files_.extents().for_each_in(inode.content, 0, UINT64_MAX, [&found](const FileExtent& extent) {
            add_range(&found, extent.offset, extent.length);
            return true;
        });
    }
    return found == data_ranges(entry) ? "" : "its data and holes are at different offsets";
}

// In what feature level 4 brought.
std::string TreeComparer::difference_as_posix(const pb::BackupEntry& entry, uint64_t id) const {
    const Inode& inode = files_.inodes().at(id);
    const bool is_plain = inode.is_file() || inode.is_directory();
    if ((is_plain ? pb::FILE_TYPE_NONE : file_type_of(inode.kind)) != entry.type()) return "its file type differs";
    if (inode.is_device() && inode.device != entry.device()) return "its device number differs";
    std::vector<std::pair<std::string, std::string>> wanted;
    std::vector<std::pair<std::string, std::string>> found;
    if (!entry.target().empty()) wanted.emplace_back(AttributeTable::kLinkTarget, entry.target());
    for (const pb::BackupAttribute& attribute : entry.attributes()) {
        wanted.emplace_back(attribute.name(), attribute.value());
    }
    files_.attributes().for_each(id, [&found](const std::string& name, const std::string& value) {
        found.emplace_back(name, value);
        return true;
    });
    return found == wanted ? "" : "its extended attributes differ";
}

uint64_t TreeComparer::entries_beside() const {
    uint64_t below = 1;
    ScratchList<uint64_t> directories;
    directories.push_back(root_inode_);
    for (size_t i = 0; i < directories.size(); ++i) {
        exported_.for_each_entry(directories[i], [&](const std::string&, uint64_t child) {
            ++below;
            if (files_.inodes().at(child).is_directory()) directories.push_back(child);
            return true;
        });
    }
    return below - found_;
}

}  // namespace sandstore
