#include "actors/directory_bucket/pruning.h"

#include <algorithm>

#include "actors/fs/tree_usage.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kHollowDirectoriesMax = 1024;

// Whether all below `directory`, apart from the entry `skipped`, are directories that pass the test.
template <typename Test>
bool has_only_directories(const InodeTable& inodes, uint64_t directory, std::string_view skipped, size_t* budget,
                          const Test& test) {
    std::vector<uint64_t> found = {directory};
    bool holds = true;
    for (size_t i = 0; holds && i < found.size(); ++i) {
        inodes.for_each_entry(found[i], "", [&](const std::string& name, uint64_t child) {
            if (i == 0 && name == skipped) return true;
            holds = *budget > 0 && inodes.at(child).is_directory() && !inodes.at(child).is_marked() &&
                    is_served_name(name) && test(child);
            if (holds) --*budget;
            found.push_back(child);
            return holds;
        });
    }
    return holds;
}

// Nobody has given the directory an owner, mode or attribute that a later put would not restore.
bool is_plain_directory(const Namespace& files, const pb::ChangeFileObject& request, uint64_t id) {
    const Inode own = files.inodes().at(id);
    const Inode above = files.inodes().at(own.parent);
    const std::string* inherited = files.attributes().find(own.parent, AttributeTable::kDefaultAcl);
    bool is_plain = true;
    files.attributes().for_each(id, [&](const std::string& name, const std::string& value) {
        const bool is_acl = name == AttributeTable::kDefaultAcl || name == AttributeTable::kAccessAcl;
        return is_plain = is_acl && inherited != nullptr && value == *inherited;
    });
    const bool was_callers = own.uid == kNobody && request.caller().owns_nobody();
    const bool is_callers = request.has_caller() && (own.uid == request.caller().uid() || was_callers);
    const uint32_t mode = own.mode & ~(above.mode & kSetGroupBit);
    return is_plain && (own.uid == above.uid || is_callers) &&
           (own.gid == above.gid || (is_callers && own.gid == request.caller().gid()) ||
            (was_callers && own.gid == kNobody)) &&
           (own.mode == above.mode || mode == 0755 || mode == 0775);
}

bool may_prune(ServedTree& tree, const pb::ChangeFileObject& request, uint64_t id) {
    const Namespace& files = tree.files();
    const AttributeTable& attributes = files.attributes();
    const std::string* mark = attributes.find(id, AttributeTable::kImplicitDirectory);
    const bool is_plain = mark != nullptr ? *mark == implicit_mark(files.inodes().at(id))
                                          : request.has_pruning() && is_plain_directory(files, request, id);
    return is_plain && attributes.find(id, TreeUsage::kBytesMax) == nullptr &&
           attributes.find(id, TreeUsage::kInodesMax) == nullptr && files.inodes().wishes().find(id) == nullptr &&
           std::ranges::count(request.pruning().served(), id) == 0 &&
           tree.may_remove(files.inodes().at(id).parent, id).ok();
}

}  // namespace

std::string implicit_mark(const Inode& directory) {
    return str_cat(directory.uid, ":", directory.gid, ":", uint32_t{directory.mode});
}

bool is_hollow(const Namespace& files, uint64_t directory) {
    size_t budget = kHollowDirectoriesMax;
    return has_only_directories(files.inodes(), directory, "", &budget, [](uint64_t) { return true; });
}

PrunedTree find_pruned(ServedTree& tree, const pb::ChangeFileObject& request, const ServedTree::Place& place,
                       bool stays) {
    const InodeTable& inodes = tree.files().inodes();
    const auto is_prunable = [&](uint64_t id) { return may_prune(tree, request, id); };
    // A recursive listing does not show empty directories, so no client deletes them.
    size_t budget = request.has_pruning() ? kHollowDirectoriesMax : 0;
    uint64_t directory = stays ? place.inode : place.directory;
    PrunedTree pruned;
    for (size_t depth = place.names.size() - (stays ? 0 : 1); depth > 0; --depth) {
        const std::string_view removed = depth < place.names.size() ? place.names[depth] : "";
        if (!is_prunable(directory) || !has_only_directories(inodes, directory, removed, &budget, is_prunable)) break;
        pruned = {directory, depth - 1};
        directory = inodes.at(directory).parent;
    }
    return pruned;
}

uint64_t directory_pruned_by(const Namespace& files, const pb::ChangeFileObject& request) {
    ServedTree tree(files, request.has_caller() ? &request.caller() : nullptr);
    ServedTree::Place place;
    const bool is_found = tree.open(request.directory()).ok() && tree.find(request.change().key(), &place).ok();
    if (!is_found || place.inode == 0) return 0;
    const uint64_t top = find_pruned(tree, request, place, false).top;
    return top == 0 && place.wants_directory ? place.inode : top;
}

}  // namespace sandstore
