#include "apps/backup/local_storage.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>
#include <utility>

#include "apps/common/files.h"
#include "runtime/disk/disk_files.h"

namespace sandstore {
namespace {

constexpr mode_t kPrivateFileMode = 0600;
constexpr mode_t kPrivateDirectoryMode = 0700;

// A static program cannot use getpwnam().
bool is_backup_timer_user(uid_t uid) {
    std::ifstream users("/etc/passwd");
    for (std::string line; std::getline(users, line);) {
        if (line.starts_with("sandstore:x:" + std::to_string(uid) + ":")) return true;
    }
    return false;
}

// The user who makes the backups in a directory. What root writes there would otherwise be unreadable for that user.
class BackupOwner {
 public:
    // A new directory is given only to the timer's user: the owner of any other parent must not get the cluster's data.
    explicit BackupOwner(const std::string& directory) {
        if (::geteuid() != 0) return;
        struct stat facts {};
        if (::stat((directory + "backups").c_str(), &facts) != 0) {
            std::error_code error;
            std::filesystem::path above = std::filesystem::absolute(directory, error);
            while (::stat(above.c_str(), &facts) != 0 && above.has_relative_path()) above = above.parent_path();
            if (facts.st_uid == 0 || !is_backup_timer_user(facts.st_uid)) return;
        }
        uid_ = facts.st_uid;
        gid_ = facts.st_gid;
    }

    // For what this process has just created. On NFS that may not belong to root, who then cannot give it away.
    int receive(int descriptor) const {
        struct stat facts {};
        if (uid_ == 0 || (::fstat(descriptor, &facts) == 0 && facts.st_uid != 0)) return 0;
        return ::fchown(descriptor, uid_, gid_) == 0 ? 0 : errno;
    }

    int make_private_directory(const std::string& path) const {
        const int error = uid_ == 0 ? make_directories(path) : make_owned_directories(path);
        // This may fail, because some file systems have no modes and only the owner may change one.
        if (error == 0) (void)::chmod(path.c_str(), kPrivateDirectoryMode);
        return error;
    }

 private:
    int make_owned_directories(const std::string& path) const {
        std::filesystem::path reached;
        for (const std::filesystem::path& name : std::filesystem::path(path)) {
            reached /= name;
            if (::access(reached.c_str(), F_OK) == 0) continue;
            if (const int error = make_directories(reached.string()); error != 0) return error;
            const FileDescriptor made(::open(reached.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
            if (const int error = made.number() < 0 ? errno : receive(made.number()); error != 0) return error;
        }
        return 0;
    }

    uid_t uid_ = 0;  // 0: files stay with the user who creates them.
    gid_t gid_ = 0;
};

class LocalUpload final : public BackupStorage::Upload {
 public:
    LocalUpload(const std::string& path, const BackupOwner& owner) : path_(path), temporary_(path + ".tmp") {
        error_ = create();
        if (error_ == EEXIST && ::unlink(temporary_.c_str()) == 0) error_ = create();
        if (error_ == ENOENT) {
            error_ = owner.make_private_directory(path.substr(0, path.rfind('/')));
            if (error_ == 0) error_ = create();
        }
        if (error_ == 0) error_ = owner.receive(file_);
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
        file_ = ::open(temporary_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, kPrivateFileMode);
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
            if (const int error = owner_.make_private_directory(address_of(folder)); error != 0) return error;
        }
        return write_note(kDescriptionName, description);
    }

    std::string lock() override {
        lock_ = FileDescriptor(
            ::open(address_of(kDescriptionName).c_str(), O_RDONLY | O_CREAT | O_CLOEXEC, kPrivateFileMode));
        if (::flock(lock_.number(), LOCK_EX | LOCK_NB) != 0) return "locked by another backup command";
        // Earlier releases created these for all users to read.
        for (const char* folder : {"backups", "chunks"}) (void)owner_.make_private_directory(address_of(folder));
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
        return std::make_unique<LocalUpload>(address_of(name), owner_);
    }

    int write(const std::string& name, const Payload& bytes) override {
        LocalUpload file(address_of(name), owner_);
        for (const Payload::Piece& piece : bytes.pieces()) file.append(piece.bytes);
        return ignores_syncfs(prefix_) ? file.commit() : file.rename();
    }

    int remove(const std::string& name) override { return ::unlink(address_of(name).c_str()) == 0 ? 0 : errno; }

    int write_note(const std::string& name, std::string_view bytes) override {
        LocalUpload file(address_of(name), owner_);
        file.append(bytes);
        return file.commit();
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
    const BackupOwner owner_{prefix_};
    FileDescriptor lock_;
};

}  // namespace

std::unique_ptr<BackupStorage> local_backup_storage(const std::string& path) {
    return std::make_unique<LocalStorage>(path);
}

}  // namespace sandstore
