#include "apps/backup/scratch_env.h"

#include <fcntl.h>
#include <leveldb/env.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <map>

#include "apps/backup/backup_tools.h"
#include "apps/common/files.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"

namespace sandstore {
namespace {

constexpr size_t kScratchBlockBytes = 4096;  // The unit of encryption.

std::shared_ptr<const BackupCipher>& scratch_cipher() {
    static std::shared_ptr<const BackupCipher> cipher;
    return cipher;
}

// One file of LevelDB. It is written in memory, and a table then moves to an interval of the temporary file.
struct ScratchFile {
    ~ScratchFile() {
        if (descriptor < 0) return;
        (void)::fallocate(descriptor, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, begin, stored_bytes);
    }

    bool read_stored(uint64_t offset, size_t length, char* out) const {
        return ::pread(descriptor, out, length, begin + static_cast<off_t>(offset)) == static_cast<ssize_t>(length);
    }
    bool read(uint64_t offset, size_t length, char* out) const {
        if (descriptor < 0) return bytes.copy(out, length, offset) == length;
        if (cipher == nullptr) return read_stored(offset, length, out);
        for (size_t done = 0, block = offset / kScratchBlockBytes; done < length; ++block) {
            constexpr uint64_t kSealedBytes = kScratchBlockBytes + BackupCipher::kAddedBytes;
            std::string sealed(std::min(kSealedBytes, static_cast<uint64_t>(stored_bytes) - block * kSealedBytes), 0);
            if (!read_stored(block * kSealedBytes, sealed.size(), sealed.data())) return false;
            const std::optional<std::string> opened = cipher->open("temporary", std::move(sealed));
            if (!opened) return false;
            done += opened->copy(out + done, length - done, (offset + done) % kScratchBlockBytes);
        }
        return true;
    }

    std::string bytes;
    uint64_t size = 0;
    int descriptor = -1;  // Of the temporary file. Negative: `bytes` has the content.
    off_t begin = 0;
    off_t stored_bytes = 0;
    const BackupCipher* cipher = nullptr;
};

class ScratchReader final : public leveldb::RandomAccessFile, public leveldb::SequentialFile {
 public:
    explicit ScratchReader(std::shared_ptr<const ScratchFile> file) : file_(std::move(file)) {}

    leveldb::Status Read(uint64_t offset, size_t length, leveldb::Slice* result, char* out) const override {
        offset = std::min(offset, file_->size);
        *result = {out, std::min<size_t>(length, file_->size - offset)};
        return file_->read(offset, result->size(), out) ? leveldb::Status() : leveldb::Status::IOError("read failed");
    }
    leveldb::Status Read(size_t length, leveldb::Slice* result, char* out) override {
        return Read(std::exchange(offset_, offset_ + length), length, result, out);
    }
    leveldb::Status Skip(uint64_t length) override {
        offset_ += length;
        return {};
    }

 private:
    std::shared_ptr<const ScratchFile> file_;
    uint64_t offset_ = 0;
};

// It takes only the background thread and the clock from the default Env.
class ScratchEnv final : public leveldb::EnvWrapper {
 public:
    using Status = leveldb::Status;

    explicit ScratchEnv(bool needs_disk) : EnvWrapper(Default()), needs_disk_(needs_disk) {}
    ~ScratchEnv() override {
        files_.clear();
        if (descriptor_ >= 0) ::close(descriptor_);
    }

    Status NewSequentialFile(const std::string& name, leveldb::SequentialFile** file) override {
        return open(name, file);
    }
    Status NewRandomAccessFile(const std::string& name, leveldb::RandomAccessFile** file) override {
        return open(name, file);
    }
    Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override {
        const MutexLock lock(mutex_);
        *file = new Writer(this, name, files_[name] = std::make_shared<ScratchFile>());
        return {};
    }
    bool FileExists(const std::string& name) override { return find(name) != nullptr; }
    Status GetChildren(const std::string& folder, std::vector<std::string>* names) override {
        const MutexLock lock(mutex_);
        names->clear();
        for (const auto& [name, file] : files_) names->push_back(name.substr(folder.size() + 1));
        return {};
    }
    Status RemoveFile(const std::string& name) override {
        const MutexLock lock(mutex_);
        files_.erase(name);
        return {};
    }
    Status RenameFile(const std::string& from, const std::string& to) override {
        const MutexLock lock(mutex_);
        if (auto file = files_.extract(from)) files_[to] = std::move(file.mapped());
        return {};
    }
    Status CreateDir(const std::string&) override { return {}; }
    Status LockFile(const std::string&, leveldb::FileLock**) override { return {}; }
    Status NewLogger(const std::string& name, leveldb::Logger**) override { return Status::NotSupported(name); }

 private:
    class Writer final : public leveldb::WritableFile {
     public:
        Writer(ScratchEnv* env, std::string name, std::shared_ptr<ScratchFile> file)
            : env_(env), name_(std::move(name)), file_(std::move(file)) {}

        Status Append(const leveldb::Slice& bytes) override {
            // The database is never reopened, so it needs no write-ahead log.
            if (!name_.ends_with(".log")) file_->size = file_->bytes.append(bytes.data(), bytes.size()).size();
            return {};
        }
        Status Close() override { return name_.ends_with(".ldb") ? env_->move_to_disk(file_.get()) : Status(); }
        Status Flush() override { return {}; }
        Status Sync() override { return {}; }

     private:
        ScratchEnv* env_;
        std::string name_;
        std::shared_ptr<ScratchFile> file_;
    };

    std::shared_ptr<ScratchFile> find(const std::string& name) {
        const MutexLock lock(mutex_);
        return files_.contains(name) ? files_[name] : nullptr;
    }
    Status open(const std::string& name, auto** reader) {
        const std::shared_ptr<ScratchFile> file = find(name);
        *reader = file == nullptr ? nullptr : new ScratchReader(file);
        return file == nullptr ? Status::IOError(name, "missing") : Status();
    }

    // Only the background thread writes tables.
    Status move_to_disk(ScratchFile* file) {
        const char* chosen = std::getenv("TMPDIR");
        const std::string folder = chosen == nullptr || *chosen == 0 ? "/var/tmp" : chosen;
        std::string sealed;
        for (size_t at = 0; cipher_ != nullptr && at < file->size; at += kScratchBlockBytes)
            sealed += cipher_->seal("temporary", std::string_view(file->bytes).substr(at, kScratchBlockBytes));
        const std::string& stored = cipher_ != nullptr ? sealed : file->bytes;
        std::string path = folder + "/sandstore-XXXXXX";
        if (descriptor_ < 0) {
            descriptor_ = ::mkostemp(path.data(), O_CLOEXEC);
            if (descriptor_ >= 0) ::unlink(path.c_str());
        }
        if (const int error = descriptor_ < 0 ? errno : write_all(descriptor_, stored); descriptor_ < 0 || error != 0) {
            const std::string why = str_cat("cannot write a temporary file in ", folder, " (", strerror(error), ")");
            constexpr std::string_view kRemedy = "; TMPDIR selects another directory";
            if (needs_disk_) return Status::IOError(str_cat(why, kRemedy));
            static std::atomic_flag has_warned;
            if (!has_warned.test_and_set())
                backup_says(str_cat("warning: ", why, ", so memory is used instead", kRemedy));
            return {};
        }
        file->stored_bytes = static_cast<off_t>(stored.size());
        file->begin = ::lseek(descriptor_, 0, SEEK_CUR) - file->stored_bytes;
        file->descriptor = descriptor_;
        file->cipher = cipher_.get();
        std::string().swap(file->bytes);
        return {};
    }

    const bool needs_disk_;
    const std::shared_ptr<const BackupCipher> cipher_ = scratch_cipher();
    int descriptor_ = -1;
    ThreadMutex mutex_;
    std::map<std::string, std::shared_ptr<ScratchFile>> files_ GUARDED_BY(mutex_);
};

}  // namespace

std::unique_ptr<leveldb::Env> make_scratch_env(bool needs_disk) {
    return std::make_unique<ScratchEnv>(needs_disk);
}

void encrypt_scratch_files(std::shared_ptr<const BackupCipher> cipher) {
    scratch_cipher() = std::move(cipher);
}

}  // namespace sandstore
