#include "apps/fs/mounted_path.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <filesystem>
#include <fstream>
#include <optional>

#include "actors/fs/limits.h"
#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

struct MountedPath {
    std::filesystem::path existing;  // The longest prefix that exists.
    std::string missing;             // The components after it, each with a final slash.
    struct stat facts {};            // Of `existing`.
};

bool is_sandstore_device(dev_t device) {
    const std::string number = str_cat(" ", uint64_t{major(device)}, ":", uint64_t{minor(device)}, " ");
    std::ifstream mounts("/proc/self/mountinfo");
    for (std::string line; std::getline(mounts, line);) {
        if (line.find(number) != std::string::npos && line.find(" - fuse.sandstore ") != std::string::npos) return true;
    }
    return false;
}

std::optional<MountedPath> find_on_mount(const std::string& path) {
    std::error_code error;
    MountedPath found;
    found.existing = std::filesystem::weakly_canonical(std::filesystem::absolute(path, error), error);
    while (::stat(found.existing.c_str(), &found.facts) != 0) {
        if (!found.existing.has_relative_path()) return std::nullopt;
        if (found.existing.has_filename())
            found.missing = str_cat(found.existing.filename().string(), "/", found.missing);
        found.existing = found.existing.parent_path();
    }
    if (!is_sandstore_device(found.facts.st_dev)) return std::nullopt;
    return found;
}

uint64_t local_change_time_us(const struct stat& facts) {
    return static_cast<uint64_t>(facts.st_ctim.tv_sec * 1'000'000 + facts.st_ctim.tv_nsec / 1000);
}

}  // namespace

bool is_on_sandstore_mount(const std::string& path) {
    return find_on_mount(path).has_value();
}

std::string cluster_path_of_mounted(Client& client, const std::string& directory) {
    const std::optional<MountedPath> mounted = find_on_mount(directory);
    if (!mounted) return "";
    pb::Query query;
    query.mutable_stat()->mutable_at()->set_inode(mounted->facts.st_ino);
    query.mutable_stat()->set_with_path(true);
    std::optional<Message> reply;
    client.submit(message_of(std::move(query)), [&reply](Message given) { reply = std::move(given); });
    while (!reply) client.run_until([&reply] { return reply.has_value(); }, client.options().timeout_us);
    if (!ClientStatus(status_of_reply(*reply)).ok()) return "";
    const pb::QueryResult& found = (*reply)->query_result();
    if (found.value().empty() && mounted->facts.st_ino != kRootInode) return "";

    // Another cluster has the same inode numbers, but other change times. The directory may change concurrently.
    struct stat after {};
    if (::stat(mounted->existing.c_str(), &after) != 0) return "";
    const uint64_t changed_us = found.attributes().change_time_us();
    if (changed_us == 0 || changed_us < local_change_time_us(mounted->facts) ||
        changed_us > local_change_time_us(after))
        return "";
    return str_cat(found.value(), "/", mounted->missing);
}

}  // namespace sandstore
