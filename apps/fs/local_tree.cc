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

#include "apps/fs/copied_metadata.h"
#include "apps/fs/tree.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

std::string why(int error) {
    return error == 0 ? "" : strerror(error);
}

pb::FileType type_of(mode_t mode) {
    switch (mode & S_IFMT) {
        case S_IFREG:
            return pb::FILE_TYPE_REGULAR;
        case S_IFDIR:
            return pb::FILE_TYPE_DIRECTORY;
        case S_IFLNK:
            return pb::FILE_TYPE_SYMBOLIC_LINK;
        case S_IFIFO:
            return pb::FILE_TYPE_FIFO;
        case S_IFSOCK:
            return pb::FILE_TYPE_SOCKET;
        case S_IFCHR:
            return pb::FILE_TYPE_CHARACTER_DEVICE;
        default:
            return pb::FILE_TYPE_BLOCK_DEVICE;
    }
}

TreeEntry local_entry(const std::string& path, const struct stat& facts) {
    TreeEntry entry;
    entry.type = type_of(facts.st_mode);
    entry.mode = facts.st_mode & 07777;
    entry.size = static_cast<uint64_t>(facts.st_size);
    entry.modified = file_time_of(facts.st_mtim);
    entry.identity = {facts.st_dev, facts.st_ino};
    entry.links = facts.st_nlink;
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

class LocalTree final : public Tree {
 public:
    std::string list(const std::string& path, std::vector<TreeEntry>* entries) override {
        const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(path.c_str()), ::closedir);
        if (directory == nullptr) return why(errno);
        while (true) {
            errno = 0;
            const dirent* found = ::readdir(directory.get());
            if (found == nullptr) break;
            const std::string_view name = found->d_name;
            if (name == "." || name == "..") continue;
            struct stat facts {};
            if (::fstatat(::dirfd(directory.get()), found->d_name, &facts, AT_SYMLINK_NOFOLLOW) != 0) {
                if (errno == ENOENT) continue;  // Removed since.
                return str_cat(name, ": ", why(errno));
            }
            entries->emplace_back(local_entry(str_cat(path, "/", name), facts)).name = name;
        }
        const int error = errno;
        std::sort(entries->begin(), entries->end(),
                  [](const TreeEntry& a, const TreeEntry& b) { return a.name < b.name; });
        return why(error);
    }

    std::string read_link(const std::string& path, std::string* target) override {
        target->resize(PATH_MAX);
        const ssize_t length = ::readlink(path.c_str(), target->data(), target->size());
        target->resize(static_cast<size_t>(std::max<ssize_t>(length, 0)));
        return length < 0 ? why(errno) : "";
    }

    std::string make_directory(const std::string& path) override {
        std::error_code error;
        std::filesystem::create_directories(path, error);
        return why(error.value());
    }

    std::string make_link(const std::string& target, const std::string& path) override {
        if (::symlink(target.c_str(), path.c_str()) == 0) return "";
        if (errno != EEXIST) return why(errno);
        const std::string temporary = temporary_beside(path);
        if (::symlink(target.c_str(), temporary.c_str()) != 0) return why(errno);
        const int error = ::rename(temporary.c_str(), path.c_str()) == 0 ? 0 : errno;
        if (error != 0) ::unlink(temporary.c_str());
        return why(error);
    }

    std::string remove(const std::string& path, bool is_directory) override {
        std::error_code error;
        if (is_directory) {
            std::filesystem::remove_all(path, error);
        } else {
            std::filesystem::remove(path, error);
        }
        return why(error.value());
    }

    std::string remove_empty_directory(const std::string& path) override {
        return ::rmdir(path.c_str()) == 0 ? "" : why(errno);
    }

    std::string set_facts(const std::string& path, std::optional<uint32_t> mode,
                          std::optional<FileTime> modified) override {
        if (mode && ::chmod(path.c_str(), *mode) != 0) return why(errno);
        if (!modified) return "";
        const timespec times[2] = {{0, UTIME_OMIT}, to_timespec(*modified)};
        return ::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0 ? "" : why(errno);
    }

    std::string describe(const std::string& path, TreeEntry* entry) override {
        struct stat facts {};
        if (::stat(path.c_str(), &facts) != 0) return why(errno);
        *entry = local_entry(path, facts);
        return "";
    }

    std::string make_hard_link(const std::string& existing, const std::string& path) override {
        if (::link(existing.c_str(), path.c_str()) == 0) return "";
        if (errno != EEXIST) return why(errno);
        const std::string temporary = temporary_beside(path);
        if (::link(existing.c_str(), temporary.c_str()) != 0) return why(errno);
        const int error = ::rename(temporary.c_str(), path.c_str()) == 0 ? 0 : errno;
        ::unlink(temporary.c_str());  // It also stays if both were names of one file.
        return why(error);
    }

    std::string read_attributes(const std::string& path, ExtendedAttributes* attributes) override {
        const int error = read_local_attributes(path, attributes);
        std::erase_if(*attributes, [](const auto& one) { return !is_copied_attribute(one.first); });
        return why(error);
    }

    ClientStatus set_attribute(const std::string& path, const std::string& name, const std::string& value) override {
        if (::setxattr(path.c_str(), name.c_str(), value.data(), value.size(), 0) == 0) return {};
        return ClientStatus(static_cast<pb::StatusCode>(errno));
    }
};

}  // namespace

std::string temporary_beside(const std::string& path) {
    return str_cat(path.substr(0, path.rfind('/') + 1), ".sandstore-new-", random_seed_of_system());
}

std::unique_ptr<Tree> local_tree() {
    return std::make_unique<LocalTree>();
}

}  // namespace sandstore
