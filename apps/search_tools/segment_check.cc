// scrub's check of one replica's files against their checksums. It changes nothing.
#include <unistd.h>

#include <stdexcept>

#include "apps/search_tools/tools.h"
#include "runtime/disk/disk_files.h"
#include "search/base/error.h"
#include "services/shards/commit_check.h"
#include "services/shards/disk_file_system.h"

namespace sandstore::search {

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
        const CommitCheck check = check_commit(files, replica);
        report = {check.files, check.bytes, check.damaged, ""};
    } catch (const Error& error) {
        report.problem = error.reason;
    } catch (const std::runtime_error& error) {
        report.problem = error.what();
    }
    return report;
}

}  // namespace sandstore::search
