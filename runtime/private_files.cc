#include "runtime/private_files.h"

#include <sys/stat.h>

#include <algorithm>
#include <filesystem>
#include <string_view>

namespace sandstore {
namespace {

constexpr mode_t kGroupAndOthers = 0077;
constexpr mode_t kAllModeBits = 07777;

void restrict_mode(const char* path, mode_t mode) {
    const bool is_ours = S_ISREG(mode) || (S_ISDIR(mode) && (mode & S_ISVTX) == 0);
    if (is_ours && (mode & kGroupAndOthers) != 0) (void)::chmod(path, mode & kAllModeBits & ~kGroupAndOthers);
}

void for_each_entry(const std::filesystem::path& directory, const auto& visit) {
    std::error_code error;
    for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
        visit(at->path());
    }
}

void restrict_tree(const std::filesystem::path& path) {
    struct stat facts {};
    if (::lstat(path.c_str(), &facts) != 0) return;
    restrict_mode(path.c_str(), facts.st_mode);
    if (S_ISDIR(facts.st_mode)) for_each_entry(path, restrict_tree);
}

// The names in docs/reference/formats.md, also with the suffix of a temporary or set-aside copy.
bool is_entry_of_node(std::string_view name) {
    constexpr std::string_view kStems[] = {"LOCK", "identity", "identities-required", "cluster-view", "chunk-disks",
                                           "keys", "log",      "snapshots",           "chunks",       "groups"};
    return name.starts_with("group-") || name.starts_with("flight-") ||
           std::ranges::count(kStems, name.substr(0, name.find('.'))) > 0;
}

}  // namespace

void restrict_to_owner(const std::string& path) {
    struct stat facts {};
    if (::stat(path.c_str(), &facts) == 0) restrict_mode(path.c_str(), facts.st_mode);
}

void restrict_rotated_to_owner(const std::string& path) {
    restrict_to_owner(path);
    const std::filesystem::path file(path);
    const std::string prefix = file.filename().string() + ".";
    for_each_entry(file.has_parent_path() ? file.parent_path() : ".", [&prefix](const std::filesystem::path& entry) {
        const std::string name = entry.filename();
        const bool is_rotated = name.starts_with(prefix) && name.size() > prefix.size() &&
                                name.find_first_not_of("0123456789", prefix.size()) == std::string::npos;
        if (is_rotated) restrict_tree(entry);
    });
}

void restrict_data_directory_to_owner(const std::string& directory) {
    restrict_to_owner(directory);
    for_each_entry(directory, [](const std::filesystem::path& entry) {
        if (is_entry_of_node(entry.filename().native())) restrict_tree(entry);
    });
}

std::error_code create_private_directory(const std::string& path) {
    std::error_code error;
    const bool is_new = !std::filesystem::exists(path, error);
    std::filesystem::create_directories(path, error);
    if (is_new && !error) restrict_to_owner(path);
    return error;
}

}  // namespace sandstore
