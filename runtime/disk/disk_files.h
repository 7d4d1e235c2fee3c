// Carries out disk requests on the files of one directory, exactly as messages/disk.proto says. Blocks; safe to use
// from several threads.
//
// Paths stay inside the directory: no "..", no absolute path, and no symbolic link is followed on the way.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>

#include "messages/disk.pb.h"
#include "runtime/disk/disk_cipher.h"
#include "runtime/disk/sealed_file.h"
#include "runtime/disk/synced_names.h"
#include "runtime/payload.h"

namespace sandstore {

struct FaultPoints;
class PayloadSource;

// Closes the file descriptor it holds.
class FileDescriptor {
 public:
    explicit FileDescriptor(int number = -1) : number_(number) {}
    FileDescriptor(FileDescriptor&& other) noexcept : number_(std::exchange(other.number_, -1)) {}
    FileDescriptor& operator=(FileDescriptor&& other) noexcept;
    ~FileDescriptor();
    int number() const { return number_; }
    bool open() const { return number_ >= 0; }

 private:
    int number_;
};

class DiskFiles {
 public:
    static constexpr uint64_t kReadBytesMax = uint64_t{64} << 20;  // Of one Read.
    static constexpr uint64_t kFileBytesMax = uint64_t{1} << 40;   // Offsets beyond are refused.
    static constexpr uint64_t kSmallReadBytesMax = 128 << 10;
    // Short of descriptors or memory, an operation is tried again, after a pause each time.
    static constexpr int kTriesMax = 50;
    static constexpr uint64_t kTryPauseUs = 20'000;

    // The directory must exist. Throws std::runtime_error with a sentence when it cannot be opened, or is encrypted
    // and there is no cipher. `faults`, when given, outlives it. With a cipher new files are encrypted; both kinds are
    // read.
    explicit DiskFiles(const std::string& directory, const FaultPoints* faults = nullptr,
                       std::shared_ptr<DiskCipher> cipher = nullptr);
    ~DiskFiles();
    // From now on Space fails with ENODEV when this name does not lead to the directory any more: it was removed, or
    // its disk unmounted.
    void stay_at(std::string path) { path_ = std::move(path); }
    // Lets large `uncached` writes use direct I/O where the file system suits it. Call it before the first request.
    void allow_direct_writes() { allows_direct_writes_ = true; }
    // Declares that only this object creates files in `directory`, which ends with a slash. A Sync of a file there then
    // skips the directory unless a name was added since its last sync. Call it before the first request.
    void own_directory(std::string directory) { own_directory_ = std::move(directory); }
    void keep_more_files_open(size_t files) { open_files_max_ += files; }  // Before the first request, too.

    // `out` receives what Read operations read.
    pb::DiskReply execute(const pb::DiskRequest& request, const Payload& in, Payload* out);
    // The same without blocking, for small reads of what the system has in memory. False: it is none, or is not there.
    bool execute_from_memory(const pb::DiskRequest& request, pb::DiskReply* reply, Payload* out);

 private:
    struct Result {
        int error = 0;
        bool sync_failed = false;
    };
    struct OpenFile {
        explicit OpenFile(FileDescriptor descriptor);
        ~OpenFile();
        FileDescriptor file;
        std::unique_ptr<SealedFile> sealed;      // Null: it is plain.
        std::atomic<bool> entry_synced = false;  // Its directory entry is known to be durable.
    };
    struct Place;

    Result carry_out_patiently(const pb::DiskOperation& operation, PayloadSource* source, pb::DiskReply* reply,
                               Payload* out);
    Result carry_out(const pb::DiskOperation& operation, PayloadSource* source, pb::DiskReply* reply, Payload* out);
    Result write(const pb::DiskOperation::Write& operation, PayloadSource* source);
    Result sync(const std::string& path);
    Result read(const pb::DiskOperation::Read& operation, pb::DiskReply* reply, Payload* out);
    Result create_zeroed(const pb::DiskOperation::CreateZeroed& operation);
    Result replace(const pb::DiskOperation::Replace& operation, PayloadSource* source);
    Result rename(const std::string& from, const std::string& to);
    Result remove(const std::string& path);
    Result make_directory(const std::string& path);
    Result remove_directory(const std::string& path);
    Result list(const pb::DiskOperation::List& operation, pb::DiskReply* reply);
    Result space(pb::DiskReply* reply);
    Result punch(const pb::DiskOperation::Punch& operation);
    Result zero(const pb::DiskOperation::Zero& operation);

    static int length_of(const OpenFile& file, uint64_t* length);
    uint64_t length_in(int directory, const char* name, int64_t size_on_disk) const;
    int read_from(const OpenFile& file, const pb::DiskOperation::Read& operation, bool at_once, Payload* out);
    int read_past_memory(const OpenFile& file, const std::string& path, uint64_t offset, uint64_t length, Payload* out);
    int write_new(int number, PayloadSource* source, uint64_t length);
    int open_directory(std::string_view path, FileDescriptor* directory) const;
    int find_place(std::string_view path, Place* place) const;
    int open_file(const std::string& path, bool create, std::shared_ptr<OpenFile>* file);
    void forget(const std::string& path);
    void close_idle_files();
    void suffer_delay() const;
    bool full() const;

    FileDescriptor directory_;
    std::string path_;  // Empty: nobody wants to know.
    bool allows_direct_writes_ = false;
    std::string own_directory_;  // Empty: none.
    SyncedNames own_names_;
    const FaultPoints* faults_;
    const std::shared_ptr<DiskCipher> cipher_;
    FileLocks locks_;  // Of encrypted files.
    size_t open_files_max_;

    // Open files, the most recently used first. `generation_` rises when names change: a file opened before is then not
    // remembered, because the name may mean another file by now.
    std::mutex mutex_;
    using Entry = std::pair<std::string, std::shared_ptr<OpenFile>>;
    std::list<Entry> recent_;
    std::map<std::string, std::list<Entry>::iterator, std::less<>> open_files_;
    uint64_t generation_ = 0;
};

}  // namespace sandstore
