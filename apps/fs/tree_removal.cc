#include "apps/fs/tree_removal.h"

#include "runtime/text.h"

namespace sandstore {

bool TreeRemoval::run(const std::string& directory, const std::string& relative) const {
    const auto succeeded = [this](const std::string& path, const std::string& problem) {
        report(path, problem);
        return problem.empty();
    };
    std::vector<TreeEntry> entries;
    if (const std::string problem = tree.list(directory, &entries); !problem.empty())
        return succeeded(directory, problem);
    bool is_removable = !filter.skips(relative);
    for (const TreeEntry& entry : entries) {
        if (is_interrupted()) return false;
        const std::string path = str_cat(directory, directory.ends_with('/') ? "" : "/", entry.name);
        if (filter.prunes(filtered_path(relative, entry))) {
            is_removable = false;
        } else if (entry.type == pb::FILE_TYPE_DIRECTORY) {
            is_removable &= run(path, filtered_path(relative, entry));
        } else {
            is_removable &= succeeded(path, dry_run ? "" : tree.remove(path, false));
        }
    }
    return is_removable && succeeded(directory, dry_run ? "" : tree.remove_empty_directory(directory));
}

}  // namespace sandstore
