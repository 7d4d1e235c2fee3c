#include "apps/backup/local_storage.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <utility>

#include "apps/common/files.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {
namespace {

constexpr mode_t kPrivateFileMode = 0600;
constexpr mode_t kPrivateDirectoryMode = 0700;

int make_private_directory(const std::string& path) {
    const int error = make_directories(path);
    // This may fail, because some file systems have no modes and only the owner may change one.
    if (error == 0) (void)::chmod(path.c_str(), kPrivateDirectoryMode);
    return error;
}

class LocalUpload final : public BackupStorage::Upload {
 public:
    explicit LocalUpload(const std::string& path) : path_(path), temporary_(path + ".tmp") {
        error_ = create();
        if (error_ != ENOENT) return;
        error_ = make_private_directory(path.substr(0, path.rfind('/')));
        if (error_ == 0) error_ = create();
    }
    ~LocalUpload() override {
        if (file_ >= 0) ::close(file_);
        if (!is_named_) ::unlink(temporary_.c_str());
    }

    int append(std::string_view bytes) override {
        if (error_ == 0) error_ = write_all(file_, bytes);
        return error_;
    }
    int commit() override {
        if (error_ == 0 && ::fsync(file_) != 0) error_ = errno;
        return rename() != 0 ? error_ : sync_directory_of(path_);
    }
    int rename() {
        if (error_ == 0 && ::close(std::exchange(file_, -1)) != 0) error_ = errno;
        if (error_ == 0 && ::rename(temporary_.c_str(), path_.c_str()) != 0) error_ = errno;
        is_named_ = error_ == 0;
        return error_;
    }

 private:
    int create() {
        file_ = ::open(temporary_.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, kPrivateFileMode);
        return file_ < 0 ? errno : 0;
    }

    const std::string path_;
    const std::string temporary_;
    int file_ = -1;
    int error_ = 0;  // The first one.
    bool is_named_ = false;
};

class LocalStorage final : public BackupStorage {
 public:
    explicit LocalStorage(const std::string& path) : prefix_(path.empty() ? "" : path + "/") {}

    std::string address_of(const std::string& name) const override { return prefix_ + name; }

    bool is_empty() override {
        std::error_code error;  // initialize() reports it.
        return std::filesystem::is_empty(prefix_, error) || error;
    }

    int initialize(std::string_view description) override {
        for (const char* folder : {"", "backups", "chunks"}) {
            if (const int error = make_private_directory(address_of(folder)); error != 0) return error;
        }
        return write_file_durably(address_of(kDescriptionName), description);
    }

    std::string lock() override {
        lock_ = FileDescriptor(
            ::open(address_of(kDescriptionName).c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, kPrivateFileMode));
        if (::flock(lock_.number(), LOCK_EX | LOCK_NB) != 0) return "locked by another backup command";
        // Earlier releases created these for all users to read.
        for (const char* folder : {"backups", "chunks"}) (void)make_private_directory(address_of(folder));
        return "";
    }

    int read(const std::string& name, uint64_t offset, uint64_t length, Range* range) override {
        const FileDescriptor file = open(name);
        struct stat facts {};
        if (file.number() < 0 || ::fstat(file.number(), &facts) != 0) return errno;
        range->file_bytes = static_cast<uint64_t>(facts.st_size);
        std::string& bytes = range->bytes;
        bytes.resize(std::min(length, range->file_bytes - std::min(offset, range->file_bytes)));
        for (size_t done = 0; done < bytes.size();) {
            const ssize_t count =
                ::pread(file.number(), bytes.data() + done, bytes.size() - done, static_cast<off_t>(offset + done));
            if (count <= 0) return count < 0 ? errno : EIO;
            done += static_cast<size_t>(count);
        }
        return 0;
    }

    int list(const std::string& folder, const Visitor& visit) override {
        std::error_code error;
        std::filesystem::recursive_directory_iterator at(
            address_of(folder), std::filesystem::directory_options::follow_directory_symlink, error);
        if (error.value() == ENOENT) return 0;
        for (; !error && at != end(at); at.increment(error)) {
            std::error_code unknown;  // Reading the file reports it.
            if (at->is_directory(unknown)) continue;
            at.disable_recursion_pending();  // The iterator must not look at a file that the visitor has removed.
            const uint64_t bytes = at->file_size(unknown);
            visit(at->path().string().substr(prefix_.size()), unknown ? 0 : bytes);
        }
        return error.value();
    }

    std::unique_ptr<Upload> upload(const std::string& name) override {
        return std::make_unique<LocalUpload>(address_of(name));
    }

    int write(const std::string& name, const Payload& bytes) override {
        LocalUpload file(address_of(name));
        for (const Payload::Piece& piece : bytes.pieces()) file.append(piece.bytes);
        return ignores_syncfs(prefix_) ? file.commit() : file.rename();
    }

    int remove(const std::string& name) override { return ::unlink(address_of(name).c_str()) == 0 ? 0 : errno; }

    int write_note(const std::string& name, std::string_view bytes) override {
        // A note by root would be unreadable for the user who makes the backups.
        struct stat owner {};
        LocalUpload file(address_of(name));
        file.append(bytes);
        const int error = file.commit();
        if (error != 0 || ::geteuid() != 0 || ::stat(address_of("backups").c_str(), &owner) != 0) return error;
        return owner.st_uid == 0 || ::lchown(address_of(name).c_str(), owner.st_uid, owner.st_gid) == 0 ? 0 : errno;
    }

    int sync() override {
        const FileDescriptor directory = open("");
        return directory.number() >= 0 && ::syncfs(directory.number()) == 0 ? 0 : errno;
    }

    bool can_tear_writes() const override { return true; }

 private:
    FileDescriptor open(const std::string& name) const {
        return FileDescriptor(::open(address_of(name).c_str(), O_RDONLY | O_CLOEXEC));
    }

    const std::string prefix_;
    FileDescriptor lock_;
};

}  // namespace

std::unique_ptr<BackupStorage> local_backup_storage(const std::string& path) {
    return std::make_unique<LocalStorage>(path);
}

}  // namespace sandstore
