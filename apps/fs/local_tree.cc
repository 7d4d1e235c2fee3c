#include <dirent.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>
#include <filesystem>
#include <system_error>

#include "apps/fs/tree.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kNanoseconds = 1'000'000'000;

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
            TreeEntry& entry = entries->emplace_back();
            entry.name = name;
            entry.type = type_of(facts.st_mode);
            entry.mode = facts.st_mode & 07777;
            entry.size = static_cast<uint64_t>(facts.st_size);
            if (facts.st_mtim.tv_sec >= 0) {
                entry.modified_ns = static_cast<uint64_t>(facts.st_mtim.tv_sec) * kNanoseconds +
                                    static_cast<uint64_t>(facts.st_mtim.tv_nsec);
            }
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
        return ::symlink(target.c_str(), path.c_str()) == 0 ? "" : why(errno);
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

    std::string set_facts(const std::string& path, const TreeEntry& of) override {
        const timespec modified{static_cast<time_t>(of.modified_ns / kNanoseconds),
                                static_cast<long>(of.modified_ns % kNanoseconds)};
        const timespec times[2] = {{0, UTIME_OMIT}, modified};
        if (::chmod(path.c_str(), of.mode) != 0) return why(errno);
        return ::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0 ? "" : why(errno);
    }
};

}  // namespace

std::unique_ptr<Tree> local_tree() {
    return std::make_unique<LocalTree>();
}

}  // namespace sandstore
