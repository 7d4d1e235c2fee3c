#include "apps/s3/upload_journal.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kRecordNameDigits = 32;
constexpr size_t kUploadIdBytesMax = 4096;
constexpr mode_t kRecordMode = 0600;
constexpr int kUploadNotFound = 404;

// Empty if the user has no home directory.
std::filesystem::path journal_directory() {
    Environment environment = process_environment();
    std::filesystem::path state = environment["XDG_STATE_HOME"];
    if (!state.is_absolute()) state = std::filesystem::path(environment["HOME"]) / ".local" / "state";
    return state.is_absolute() ? state / "sandstore" / "uploads" : std::filesystem::path();
}

std::string record_prefix(const Place& object) {
    return sha256_hex(str_cat(object.endpoint->url(), " ", object.text())).substr(0, kRecordNameDigits) + "-";
}

// Returns true if the upload no longer exists.
bool abort_recorded(const Place& object, const std::filesystem::path& record) {
    std::string error;
    const std::string id = read_text_file(record.string(), kUploadIdBytesMax, &error).value_or("");
    // The name proves that the record is complete. An empty id could make the request delete the object itself.
    if (id.empty() || !record.string().ends_with(sha256_hex(id).substr(0, kRecordNameDigits))) return false;
    try {
        object.call({"DELETE", {{"uploadId", id}}});
        return true;
    } catch (const Refused& refused) {
        return refused.code == kUploadNotFound;
    }
}

}  // namespace

UploadRecord::UploadRecord(const Place& object, const std::string& upload_id) {
    const std::filesystem::path directory = journal_directory();
    if (directory.empty()) return;
    std::error_code ignored;
    std::filesystem::create_directories(directory, ignored);
    path_ = directory / (record_prefix(object) + sha256_hex(upload_id).substr(0, kRecordNameDigits));
    descriptor_ = ::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kRecordMode);
    if (descriptor_ < 0) return;
    // The id is written under the lock, so no other process takes a live upload for a leftover.
    const bool is_written =
        ::flock(descriptor_, LOCK_EX) == 0 &&
        ::write(descriptor_, upload_id.data(), upload_id.size()) == static_cast<ssize_t>(upload_id.size());
    if (!is_written) forget();
}

UploadRecord::~UploadRecord() {
    if (descriptor_ >= 0) ::close(descriptor_);
}

void UploadRecord::forget() {
    if (descriptor_ >= 0) ::unlink(path_.c_str());
}

void abort_own_leftovers(const Place& object) {
    const std::string prefix = record_prefix(object);
    std::error_code ignored;
    for (const auto& record : std::filesystem::directory_iterator(journal_directory(), ignored)) {
        if (!record.path().filename().string().starts_with(prefix)) continue;
        const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(record.path().c_str(), "r+e"), std::fclose);
        if (!file || ::flock(fileno(file.get()), LOCK_EX | LOCK_NB) != 0) continue;
        if (abort_recorded(object, record.path())) ::unlink(record.path().c_str());
    }
}

}  // namespace sandstore::s3
