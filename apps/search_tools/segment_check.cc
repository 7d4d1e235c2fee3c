// scrub's check of one replica's files against their checksums. It changes nothing.
#include <unistd.h>

#include <algorithm>
#include <stdexcept>

#include "apps/search_tools/tools.h"
#include "runtime/disk/disk_files.h"
#include "search/base/error.h"
#include "search/store/commit.h"
#include "search/store/paged_file.h"
#include "services/shards/disk_file_system.h"

namespace sandstore::search {
namespace {

std::vector<FileRecord> committed_files(StoreDirectory& directory) {
    const std::optional<std::string> bytes = read_commit_file(directory, directory.list());
    return bytes ? CommitRecord::decode(*bytes).files : std::vector<FileRecord>();
}

void check_committed_files(StoreDirectory& directory, SegmentReport* report) {
    for (const FileRecord& file : committed_files(directory)) {
        try {
            verify_paged_file(directory, file);
        } catch (const Error& error) {
            if (error.type != kCorruptIndex) throw;
            // A running node removes the files that it has merged, and replaces those of a replica that it rebuilds.
            const auto is_same = [&file](const FileRecord& other) {
                return other.number == file.number && other.digest == file.digest;
            };
            if (std::ranges::none_of(committed_files(directory), is_same)) continue;
            report->damaged.push_back(error.reason);
        }
        ++report->files;
        report->bytes += file.bytes;
    }
}

}  // namespace

SegmentReport check_segments(const std::string& data_directory, const std::string& replica) {
    SegmentReport report;
    try {
        const bool is_encrypted = access(str_cat(data_directory, "/", kDiskKeysName).c_str(), F_OK) == 0;
        const std::shared_ptr<DiskCipher> cipher = is_encrypted ? program_disk_cipher(data_directory) : nullptr;
        if (is_encrypted && !cipher) {
            report.problem = "segments are encrypted; pass the node's encryption key, or run `sandstore fsck`";
            return report;
        }
        DiskFiles disk(data_directory, nullptr, cipher);
        DiskFileSystem files(std::bind_front(&DiskFiles::execute, &disk));
        StoreDirectory directory(files, replica);
        check_committed_files(directory, &report);
    } catch (const Error& error) {
        if (error.type == kCorruptIndex) {
            report.damaged.push_back(str_cat(replica, ": ", error.reason));
        } else {
            report.problem = error.reason;
        }
    } catch (const std::runtime_error& error) {
        report.problem = error.what();
    }
    return report;
}

}  // namespace sandstore::search
