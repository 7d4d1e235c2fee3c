#include "apps/backup/bucket_directory.h"

#include "actors/fs/limits.h"
#include "apps/backup/backup_tools.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::string path_of_served(const pb::BucketDirectory& directory, const InodeTable& inodes) {
    const Inode* found = inodes.find(directory.inode());
    if (found == nullptr || !found->is_directory() || found->birth_time_us != directory.birth_time_us()) return "";
    std::string path;
    for (uint64_t at = directory.inode(); at != kRootInode; at = inodes.at(at).parent) {
        if (inodes.at(at).is_apart()) return "";
        inodes.for_each_entry(inodes.at(at).parent, "", [&](const std::string& name, uint64_t child) {
            if (child == at) path.insert(0, "/" + name);
            return child != at;
        });
    }
    return path;
}

Result<pb::Attributes> find_real_directory(Client& client, const std::string& path) {
    for (size_t end = 0; end < path.size();) {
        end = std::min(path.find('/', end + 1), path.size());
        Result<pb::Attributes> found = client.stat(path.substr(0, end), false);
        if (found.ok() && found->type() != pb::FILE_TYPE_DIRECTORY) break;
        if (!found.ok() || end == path.size()) return found;
    }
    return ClientStatus(pb::STATUS_ENOENT);
}

}  // namespace

std::string record_with_directory_path(pb::Bucket bucket, const InodeTable& inodes) {
    std::string path = path_of_served(bucket.directory(), inodes);
    bucket.clear_directory();
    bucket.mutable_directory()->set_path(std::move(path));
    return bucket.SerializeAsString();
}

ClientStatus bind_restored_directory(Client& client, bool has_files, pb::Bucket* bucket) {
    if (!bucket->has_directory()) return {};
    pb::BucketDirectory& directory = *bucket->mutable_directory();
    const std::string path = directory.path();
    const Result<pb::Attributes> found = find_real_directory(client, path);
    if (!found.ok() && found.code() != pb::STATUS_ENOENT) return found.status();
    directory.set_inode(found.ok() ? found->inode() : 0);
    directory.set_birth_time_us(found.ok() ? found->birth_time_us() : 0);
    const std::string notice = str_cat("notice: bucket ", bucket->name(), ": ");
    if (path.empty()) {
        backup_says(notice + "its directory had been removed before the backup, so it has no objects");
    } else if (!found.ok()) {
        backup_says(str_cat(notice, "its directory ", one_line(path), " is missing; restore the files with --into, ",
                            "move that directory into place, delete the empty bucket and restore it again"));
    } else if (!has_files) {
        backup_says(
            str_cat(notice, "it serves the current files of ", one_line(path), "; restore earlier ones with --into"));
    }
    return {};
}

}  // namespace sandstore
