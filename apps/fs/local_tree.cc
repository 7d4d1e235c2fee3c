#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "actors/fs/move_names.h"
#include "apps/common/files.h"
#include "apps/copy/copied_metadata.h"
#include "apps/fs/mounted_path.h"
#include "runtime/disk/disk_files.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

void throw_unless(bool has_succeeded, const std::string& path) {
    if (has_succeeded) return;
    const int error = errno;
    throw PathError(path, strerror(error), static_cast<pb::StatusCode>(error));
}

pb::FileType type_of(mode_t mode) {
    switch (mode & S_IFMT) {
        case S_IFREG:
            return pb::FILE_TYPE_REGULAR;
        case S_IFDIR:
            return pb::FILE_TYPE_DIRECTORY;
        case S_IFLNK:
            return pb::FILE_TYPE_SYMBOLIC_LINK;
        default:
            return pb::FILE_TYPE_FIFO;  // All special files are treated alike.
    }
}

TreeEntry local_entry(const std::string& path, const struct stat& facts) {
    TreeEntry entry;
    entry.type = type_of(facts.st_mode);
    entry.mode = facts.st_mode & 07777;
    entry.size = static_cast<uint64_t>(facts.st_size);
    entry.modified_us = static_cast<uint64_t>(file_time_of(facts.st_mtim).us);
    entry.modified_rest_ns = file_time_of(facts.st_mtim).rest_ns;
    entry.changed_ns = static_cast<uint64_t>(facts.st_ctim.tv_sec * 1'000'000'000 + facts.st_ctim.tv_nsec);
    entry.device = facts.st_dev;
    entry.inode = facts.st_ino;
    entry.links = facts.st_nlink;
    entry.uid = facts.st_uid;
    entry.gid = facts.st_gid;
    entry.has_holes = facts.st_blocks * 512 < facts.st_size;
    // Under SELinux every file has an attribute that is not copied.
    ExtendedAttributes attributes;
    if (S_ISREG(facts.st_mode) || S_ISDIR(facts.st_mode)) {
        entry.has_attributes =
            read_local_attributes(path, &attributes) != 0 ||
            std::ranges::any_of(attributes, [](const auto& one) { return is_copied_attribute(one.first); });
    }
    return entry;
}

// The descriptor ensures that the file whose owner was checked gets the mode, whatever happens to its name.
void set_mode_of_copy(const std::string& path, uint32_t mode, const Ownership& source) {
    if ((mode & kSetIdBits) == 0) return throw_unless(::chmod(path.c_str(), mode) == 0, path);
    const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    // A user may own a file that they cannot read, and cannot change the mode of any other user's file.
    throw_unless(file.open() || (errno == EACCES && ::geteuid() != 0), path);
    struct stat facts {};
    throw_unless((file.open() ? ::fstat(file.number(), &facts) : ::stat(path.c_str(), &facts)) == 0, path);
    mode = mode_for_copy(mode, source, ownership_of(facts), S_ISDIR(facts.st_mode));
    throw_unless((file.open() ? ::fchmod(file.number(), mode) : ::chmod(path.c_str(), mode)) == 0, path);
}

class LocalTree final : public FileTree {
 public:
    explicit LocalTree(ClusterTree* cluster) : cluster_(cluster) {}

    std::string_view scheme() const override { return ""; }

    TreeEntry find(const std::string& path, bool follows) override {
        if (path == "-") return {{.type = pb::FILE_TYPE_FIFO}};
        struct stat facts {};
        if ((follows ? ::stat : ::lstat)(path.c_str(), &facts) == 0) return local_entry(path, facts);
        throw_unless(errno == ENOENT || errno == ENOTDIR || errno == ENAMETOOLONG, path);
        return {};
    }

    TreeEntry describe(const std::string& path) override {
        TreeEntry entry = find(path, true);
        throw_unless(entry.exists(), path);
        return entry;
    }

    void list(const std::string& path, Depth /*depth*/, const Visitor& visit) override {
        const std::string plain = path.substr(0, std::max<size_t>(path.size() - 1, 1));
        const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(path.c_str()), ::closedir);
        struct stat own {};
        throw_unless(directory != nullptr && ::fstat(::dirfd(directory.get()), &own) == 0, plain);
        while (true) {
            errno = 0;
            const dirent* found = ::readdir(directory.get());
            if (found == nullptr) return throw_unless(errno == 0, plain);
            const std::string name = found->d_name;
            if (name == "." || name == "..") continue;
            struct stat facts {};
            if (::fstatat(::dirfd(directory.get()), found->d_name, &facts, AT_SYMLINK_NOFOLLOW) != 0) {
                throw_unless(errno == ENOENT, path + name);  // Removed since.
                continue;
            }
            TreeEntry entry = local_entry(path + name, facts);
            entry.is_mount_point = facts.st_dev != own.st_dev;
            visit(name, entry);
        }
    }

    StorageLocation locate(const std::string& directory, bool asks_cluster) override {
        return locate_mounted(directory, asks_cluster ? cluster_ : nullptr);
    }

    std::string read_link(const std::string& path) override {
        std::string target(PATH_MAX, '\0');
        const ssize_t length = ::readlink(path.c_str(), target.data(), target.size());
        throw_unless(length >= 0, path);
        return target.substr(0, static_cast<size_t>(length));
    }

    void make_directory(const std::string& path) override {
        std::error_code error;
        std::filesystem::create_directories(path, error);
        if (error) throw PathError(path, error.message());
    }

    void make_link(const std::string& target, const std::string& path, bool is_hard) override {
        const auto create = is_hard ? ::link : ::symlink;
        if (create(target.c_str(), path.c_str()) == 0) return;
        throw_unless(errno == EEXIST, path);
        const std::string temporary = temporary_beside(path);
        throw_unless(create(target.c_str(), temporary.c_str()) == 0, path);
        const int error = ::rename(temporary.c_str(), path.c_str()) == 0 ? 0 : errno;
        ::unlink(temporary.c_str());  // It also stays if both were names of one file.
        if (error != 0) throw PathError(path, strerror(error));
    }

    void remove(const std::string& path, const TreeEntry& seen) override {
        throw_unless((seen.is_directory() ? ::rmdir : ::unlink)(path.c_str()) == 0 || errno == ENOENT, path);
    }

    bool remove_moved(const std::string& path, const TreeEntry& seen) override {
        const std::string attribute = str_cat(kMoveAttribute, seen.is_file() ? seen.changed_ns / 1000 : 0);
        if (::lgetxattr(path.c_str(), attribute.c_str(), nullptr, 0) != 0) return FileTree::remove_moved(path, seen);
        remove(path, seen);
        return true;
    }

    void set_facts(const std::string& path, std::optional<uint32_t> mode, std::optional<FileTime> modified) override {
        throw_unless(!mode || ::chmod(path.c_str(), *mode) == 0, path);
        if (!modified) return;
        const timespec times[2] = {{0, UTIME_OMIT}, to_timespec(*modified)};
        throw_unless(::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0, path);
    }

    void set_facts_of_copy(const std::string& path, uint32_t mode, std::optional<FileTime> modified,
                           const Ownership& source) override {
        set_mode_of_copy(path, mode, source);
        set_facts(path, std::nullopt, modified);
    }

    bool flush(const std::string& path) override {
        const std::unique_ptr<FILE, int (*)(FILE*)> file(std::fopen(path.c_str(), "re"), std::fclose);
        const bool syncs_all = !ignores_syncfs(path);
        throw_unless(file && (syncs_all ? ::syncfs : ::fdatasync)(fileno(file.get())) == 0, path);
        return syncs_all;
    }

    ExtendedAttributes read_attributes(const std::string& path) override {
        ExtendedAttributes attributes;
        if (const int error = read_local_attributes(path, &attributes)) throw PathError(path, strerror(error));
        std::erase_if(attributes, [](const auto& one) { return !is_copied_attribute(one.first); });
        return attributes;
    }

    ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) override {
        if (::setxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0) == 0) return {};
        return ClientStatus(static_cast<pb::StatusCode>(errno));
    }

 private:
    ClusterTree* const cluster_;
};

}  // namespace

std::string temporary_beside(const std::string& path) {
    return str_cat(path.substr(0, path.rfind('/') + 1), ".sandstore-new-", random_seed_of_system());
}

std::unique_ptr<FileTree> local_tree(ClusterTree* cluster) {
    return std::make_unique<LocalTree>(cluster);
}

}  // namespace sandstore
