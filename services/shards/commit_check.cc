#include "services/shards/commit_check.h"

#include <algorithm>

#include "search/base/error.h"
#include "search/store/commit.h"
#include "search/store/paged_file.h"

namespace sandstore::search {
namespace {

std::vector<FileRecord> committed_files(StoreDirectory& directory) {
    const std::optional<std::string> bytes = read_commit_file(directory, directory.list());
    return bytes ? CommitRecord::decode(*bytes).files : std::vector<FileRecord>();
}

void check_committed_file(StoreDirectory& directory, const FileRecord& file, CommitCheck* check) {
    try {
        verify_paged_file(directory, file);
    } catch (const Error& error) {
        if (error.type != kCorruptIndex) throw;
        // A running node removes the files that it has merged, and replaces those of a replica that it rebuilds.
        const auto is_same = [&file](const FileRecord& other) {
            return other.number == file.number && other.digest == file.digest;
        };
        if (std::ranges::none_of(committed_files(directory), is_same)) return;
        check->damaged.push_back(error.reason);
    }
    ++check->files;
    check->bytes += file.bytes;
}

}  // namespace

CommitCheck check_commit(FileSystem& files, const std::string& replica, uint64_t first) {
    CommitCheck check;
    StoreDirectory directory(files, replica);
    try {
        const std::vector<FileRecord> records = committed_files(directory);
        for (size_t done = 0; done < records.size(); ++done) {
            check_committed_file(directory, records[(first % records.size() + done) % records.size()], &check);
        }
    } catch (const Error& error) {
        if (error.type != kCorruptIndex) throw;
        check.damaged.push_back(str_cat(replica, ": ", error.reason));
    }
    return check;
}

}  // namespace sandstore::search
