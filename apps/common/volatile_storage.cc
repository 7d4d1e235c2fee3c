#include "apps/common/volatile_storage.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

struct VolatilePlace {
    bool operator==(const VolatilePlace&) const = default;

    std::string description;  // "on tmpfs", "under /run"
    dev_t device = 0;
};

// Returns the absolute path without symbolic links. Its last parts need not exist.
std::filesystem::path physical_path(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
}

bool is_at_or_below(const std::filesystem::path& path, const std::filesystem::path& directory) {
    return !directory.empty() && (path / "").string().starts_with((directory / "").string());
}

std::optional<dev_t> device_of(const std::filesystem::path& path) {
    struct stat facts {};
    return ::stat(path.c_str(), &facts) == 0 ? std::optional(facts.st_dev) : std::nullopt;
}

std::optional<VolatilePlace> volatile_place_of(const std::string& given) {
    std::filesystem::path path = physical_path(given);
    while (path.has_relative_path() && !device_of(path)) path = path.parent_path();
    struct statfs system {};
    if (::statfs(path.c_str(), &system) != 0) return std::nullopt;
    const auto type = static_cast<uint32_t>(system.f_type);
    if (type == TMPFS_MAGIC || type == RAMFS_MAGIC)
        return VolatilePlace{type == TMPFS_MAGIC ? "on tmpfs" : "on ramfs", device_of(path).value_or(0)};
    // On overlayfs only directories have the device number of their mount.
    std::error_code ignored;
    const std::optional<dev_t> device =
        device_of(std::filesystem::is_directory(path, ignored) ? path : path.parent_path());
    for (const char* top : {"/run", "/var/run", "/tmp"}) {
        if (is_at_or_below(path, physical_path(top)) && device == device_of(top))
            return VolatilePlace{str_cat("under ", top), device.value_or(0)};
    }
    return std::nullopt;
}

bool is_mount_root(const std::filesystem::path& path) {
    struct statx facts {};
    return ::statx(AT_FDCWD, path.c_str(), 0, STATX_TYPE, &facts) == 0 &&
           (facts.stx_attributes & STATX_ATTR_MOUNT_ROOT) != 0;
}

bool is_delivered(const std::string& given) {
    if (std::getenv("KUBERNETES_SERVICE_HOST") != nullptr) return true;
    std::error_code ignored;
    const std::filesystem::path named = std::filesystem::absolute(given, ignored).lexically_normal();
    const std::filesystem::path physical = physical_path(given);
    const char* const credentials = std::getenv("CREDENTIALS_DIRECTORY");
    for (const char* top :
         {"/run/secrets", "/var/run/secrets", "/run/credentials", credentials == nullptr ? "" : credentials}) {
        if (is_at_or_below(named, top) || is_at_or_below(physical, top)) return true;
    }
    // A pipe, a volume that the kubelet fills, or a single file that is mounted into a container.
    return !std::filesystem::is_regular_file(physical, ignored) ||
           std::filesystem::is_symlink(named.parent_path() / "..data", ignored) || is_mount_root(physical);
}

std::string describe_volatile(const std::string& path, const VolatilePlace& place) {
    return str_cat(one_line(path), " is ", place.description, ", which is volatile: a reboot can delete it");
}

}  // namespace

void warn_if_volatile(std::string_view what, const std::string& path) {
    const std::optional<VolatilePlace> place = volatile_place_of(path);
    if (!place) return;
    const std::string text = str_cat(describe_volatile(path, *place), ". Keep ", what, " on persistent storage.");
    std::fprintf(stderr, "sandstore: warning: %s\n", text.c_str());
}

void warn_if_stdout_is_volatile(std::string_view what) {
    struct stat facts {};
    // A file without a name is how some programs capture output.
    if (::fstat(STDOUT_FILENO, &facts) != 0 || !S_ISREG(facts.st_mode) || facts.st_nlink == 0) return;
    std::error_code error;
    const std::filesystem::path path = std::filesystem::read_symlink("/proc/self/fd/1", error);
    if (!error) warn_if_volatile(what, path);
}

std::string risk_of_key_file(const std::string& path, const std::string& data_path) {
    if (path.empty() || is_delivered(path)) return "";
    const std::optional<VolatilePlace> place = volatile_place_of(path);
    if (!place || (!data_path.empty() && place == volatile_place_of(data_path))) return "";
    return describe_volatile(path, *place);
}

}  // namespace sandstore
