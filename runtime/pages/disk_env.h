// LevelDB's files and background work in terms of disk requests, which gives it the disk port's encryption and
// simulated twin. It differs from an ordinary Env in three ways:
//
// - The write-ahead log is discarded. PageDatabase flushes each batch to a table before it reports success.
// - A MANIFEST begins with a sector that records its synced length, and the rest is hidden. A power cut may leave holes
//   in unsynced bytes, which LevelDB would take for corruption.
// - Background work only runs when run_background_work() is called, so the same calls write the same bytes.
#pragma once

#include <leveldb/env.h>

#include <atomic>
#include <functional>
#include <optional>
#include <set>

#include "runtime/disk/disk_call.h"
#include "runtime/thread_mutex.h"

namespace sandstore {

// Carries out a request, as DiskFiles::execute() does.
using ExecuteOnDisk = std::function<pb::DiskReply(const pb::DiskRequest& request, const Payload& in, Payload* out)>;

// Serves one database. Thread-safe.
class DiskEnv final : public leveldb::Env {
 public:
    using Status = leveldb::Status;

    explicit DiskEnv(const ExecuteOnDisk& disk) : disk_(disk) {}  // `disk` must outlive it.

    // A file that is missing or unreadable is Corruption; any other failure is IOError.
    Status run(const DiskCall& call, Payload* out = nullptr, pb::DiskReply* reply = nullptr);
    // While it is set, nothing is written or synced, and background work fails.
    void set_read_only(bool is_read_only) { is_read_only_ = is_read_only; }
    bool is_read_only() const { return is_read_only_; }
    // Lists a missing table from now on, so that the database opens and only that table's pages are unreadable.
    void pretend_to_have(const std::string& name) { note_file(name, true); }
    void run_background_work();
    // Calls `wait`, which blocks until background work is done, and does that work meanwhile.
    void run_background_work_for(const std::function<void()>& wait);
    bool take_out_of_space() { return was_out_of_space_.exchange(false); }  // Since the last call.

    Status NewSequentialFile(const std::string& name, leveldb::SequentialFile** file) override;
    Status NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** file) override;
    Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override;
    Status NewAppendableFile(const std::string& name, leveldb::WritableFile** file) override;
    bool FileExists(const std::string& name) override;
    Status GetChildren(const std::string& folder, std::vector<std::string>* names) override;
    Status RemoveFile(const std::string& name) override;
    Status GetFileSize(const std::string& name, uint64_t* bytes) override;
    Status RenameFile(const std::string& from, const std::string& to) override;
    void Schedule(void (*work)(void*), void* argument) override;

    // PageDatabase creates the folder, and the node has locked the whole data directory.
    Status CreateDir(const std::string&) override { return {}; }
    Status LockFile(const std::string&, leveldb::FileLock**) override { return {}; }
    Status UnlockFile(leveldb::FileLock*) override { return {}; }
    Status NewLogger(const std::string& name, leveldb::Logger**) override { return Status::NotSupported(name); }
    Status GetTestDirectory(std::string*) override { return Status::NotSupported(""); }
    void StartThread(void (*work)(void*), void* argument) override { Schedule(work, argument); }
    uint64_t NowMicros() override { return 0; }
    void SleepForMicroseconds(int) override {}

 private:
    void note_file(const std::string& name, bool exists);

    const ExecuteOnDisk& disk_;
    std::atomic<bool> is_read_only_ = false;
    std::atomic<bool> was_out_of_space_ = false;
    std::atomic<bool> was_existence_guessed_ = false;  // By the last FileExists(). Then a missing file is no damage.
    ThreadMutex mutex_;
    ThreadCondition changed_;
    // LevelDB lists its folder after each flush, which would cost a system call for each of thousands of files.
    std::optional<std::set<std::string>> files_ GUARDED_BY(mutex_);
    std::function<void()> work_ GUARDED_BY(mutex_);  // A database schedules one piece at a time.
};

}  // namespace sandstore
