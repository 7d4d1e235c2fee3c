// Directory operations for disk ports that keep only a sorted map from paths to files: a directory exists as long as a
// file is below it.
#pragma once

#include <cerrno>
#include <string>

#include "messages/disk.pb.h"

namespace sandstore {

// DiskOperation.RemoveDirectory. Returns an errno, or 0.
template <typename Files>
int remove_implied_directory(const Files& files, const std::string& directory) {
    const std::string prefix = directory + "/";
    const auto first = files.lower_bound(prefix);
    return first != files.end() && first->first.starts_with(prefix) ? ENOTEMPTY : 0;
}

// DiskOperation.List with `directories`.
template <typename Files>
void list_implied_directories(const Files& files, const std::string& directory, pb::DiskReply* reply) {
    const std::string prefix = directory.empty() ? "" : directory + "/";
    std::string last;
    for (auto at = files.lower_bound(prefix); at != files.end() && at->first.starts_with(prefix); ++at) {
        const size_t slash = at->first.find('/', prefix.size());
        if (slash == std::string::npos) continue;
        const std::string name = at->first.substr(prefix.size(), slash + 1 - prefix.size());
        if (name != last) reply->add_files()->set_name(name);
        last = name;
    }
}

}  // namespace sandstore
