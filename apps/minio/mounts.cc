#include "apps/minio/mounts.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>

#include "apps/common/files.h"
#include "net/tls/signer.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"
#include "runtime/hex.h"
#include "runtime/input_text.h"
#include "runtime/private_files.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

std::string text_of_system_file(const std::string& path) {
    std::ostringstream text;
    text << std::ifstream(path).rdbuf();
    return text.str();
}

// Both tables write a blank as \040.
std::string unescaped_mount_path(std::string text) {
    for (size_t at = 0; (at = text.find('\\', at)) != std::string::npos && at + 3 < text.size(); ++at)
        text.replace(at, 4, 1, static_cast<char>(std::strtol(text.substr(at + 1, 3).c_str(), nullptr, 8)));
    return text;
}

// Paths in this file have no final slash, so the root is empty.
std::string without_final_slash(std::string path) {
    while (path.ends_with('/')) path.pop_back();
    return path;
}

bool is_at_or_below(const std::string& path, const std::string& top) {
    return (path + "/").starts_with(top + "/");
}

std::string resolved_directory(const std::string& directory) {
    std::error_code error;
    const std::filesystem::path absolute = std::filesystem::absolute(directory, error).lexically_normal();
    const std::filesystem::path resolved = std::filesystem::weakly_canonical(absolute, error);
    return without_final_slash(error ? absolute : resolved);
}

std::filesystem::path nearest_existing(const std::string& directory) {
    std::filesystem::path existing = resolved_directory(directory) + "/";
    while (!exists(existing) && existing.has_relative_path()) existing = existing.parent_path();
    return existing;
}

MountPlace present_place(const std::string& path) {
    return place_in_mounts(path, text_of_system_file("/proc/self/mountinfo"));
}

std::vector<std::string> configured_mount_points() {
    std::vector<std::string> points = mount_points_in_fstab(text_of_system_file("/etc/fstab"));
    std::error_code error;
    for (std::filesystem::directory_iterator unit("/etc/systemd/system", error); !error && unit != end(unit);
         unit.increment(error)) {
        if (unit->path().extension() != ".mount") continue;
        std::istringstream lines(text_of_system_file(unit->path()));
        for (std::string line; std::getline(lines, line);) {
            if (line.starts_with("Where=")) points.emplace_back(trim_blanks(line.substr(line.find('=') + 1)));
        }
    }
    return points;
}

// A service's user often has no home directory.
std::vector<std::string> directories_for_notes() {
    const Environment environment = process_environment();
    std::vector<std::string> directories;
    for (const auto& [variable, below] : {std::pair("XDG_STATE_HOME", ""), {"HOME", "/.local/state"}}) {
        if (const std::string top = plain_variable(environment, variable); top.starts_with('/'))
            directories.push_back(str_cat(top, below, "/sandstore/drives"));
    }
    directories.push_back(str_cat("/var/tmp/sandstore-drives-", ::geteuid()));
    return directories;
}

bool is_own_note_directory(const std::string& directory) {
    struct stat facts {};
    return ::lstat(directory.c_str(), &facts) == 0 && S_ISDIR(facts.st_mode) && facts.st_uid == ::geteuid();
}

std::string note_name(const std::string& path) {
    return "/" + to_hex(Signer("drive").sign(path).substr(0, 16));
}

// Returns "" if there is no note.
std::string note_file_of(const std::string& path) {
    for (const std::string& directory : directories_for_notes()) {
        if (is_own_note_directory(directory) && exists(directory + note_name(path))) return directory + note_name(path);
    }
    return "";
}

std::string noted_inner_path(const std::string& path) {
    const std::string note = note_file_of(path);
    return note.empty() ? "" : text_of_system_file(note);
}

}  // namespace

MountPlace place_in_mounts(const std::string& path, std::string_view mountinfo) {
    MountPlace place{"", path + "/"};
    std::istringstream lines{std::string(mountinfo)};
    for (std::string line; std::getline(lines, line);) {
        std::string skipped, device, root, point;
        std::istringstream(line) >> skipped >> skipped >> device >> root >> point;
        if (point.empty()) continue;
        point = without_final_slash(unescaped_mount_path(point));
        if (!is_at_or_below(path, point) || point.size() < place.mount_point.size()) continue;
        place = {point, str_cat(without_final_slash(unescaped_mount_path(root)), path.substr(point.size()), "/"),
                 device};
    }
    return place;
}

std::vector<std::string> mount_points_in_fstab(std::string_view text) {
    std::vector<std::string> points;
    std::istringstream lines{std::string(text)};
    for (std::string line; std::getline(lines, line);) {
        std::string source, point;
        std::istringstream(line) >> source >> point;
        if (!source.starts_with('#') && point.starts_with('/')) points.push_back(unescaped_mount_path(point));
    }
    return points;
}

std::string why_mount_is_missing(const std::string& path, const MountPlace& place,
                                 const std::vector<std::string>& expected, const std::string& former_inner_path) {
    for (const std::string& configured : expected) {
        const std::string point = without_final_slash(configured);
        if (is_at_or_below(path, point) && point.size() > place.mount_point.size())
            return str_cat(point, " is a mount point in /etc/fstab or a systemd unit, but is not mounted");
    }
    // Below a missing mount, the path continues in the parent file system, and so is longer there.
    const bool is_below = !former_inner_path.empty() && place.inner_path.size() > former_inner_path.size() &&
                          place.inner_path.ends_with(former_inner_path);
    return is_below ? "a file system was mounted there when it was last served" : "";
}

std::string path_on_system_disk(const std::string& path, std::string_view mountinfo) {
    const MountPlace place = place_in_mounts(path, mountinfo);
    if (place.mount_point.empty()) return path;
    // A container's engine mounts /etc/hosts from its own directory. If that is below /var/lib on its file system, then
    // this is the machine's root file system, or on Btrfs a subvolume of it.
    const MountPlace hosts = place_in_mounts("/etc/hosts", mountinfo);
    const size_t root_bytes = hosts.inner_path.find("/var/lib/");
    if (root_bytes == std::string::npos || hosts.device != place.device) return "";
    if (!is_at_or_below(place.inner_path, hosts.inner_path.substr(0, root_bytes))) return "";
    return without_final_slash(place.inner_path.substr(root_bytes));
}

bool is_usual_mount_point(const std::string& system_path) {
    if (system_path.starts_with("/mnt/") || system_path.starts_with("/media/")) return true;
    return system_path.size() > 1 && system_path.find('/', 1) == std::string::npos;
}

std::string bare_mount_point(const std::string& directory) {
    const std::string existing = without_final_slash(nearest_existing(directory));
    std::error_code error;
    if (existing.empty() || !std::filesystem::is_empty(existing, error)) return "";
    const std::string own = path_on_system_disk(existing, text_of_system_file("/proc/self/mountinfo"));
    return is_usual_mount_point(own) ? own : "";
}

std::string missing_mount(const std::string& directory) {
    const std::string path = resolved_directory(directory);
    std::vector<std::string> expected = configured_mount_points();
    for (std::string& point : expected) {
        if (is_at_or_below(std::filesystem::absolute(directory), point)) point = resolved_directory(point);
    }
    return why_mount_is_missing(path, present_place(path), expected, noted_inner_path(path));
}

void remember_mount(const std::string& directory) {
    const std::string path = resolved_directory(directory);
    const MountPlace place = present_place(path);
    if (const std::string note = note_file_of(path); !note.empty()) {
        // Its time is that of the last start, for has_current_file().
        if (text_of_system_file(note) == place.inner_path) {
            ::utimensat(AT_FDCWD, note.c_str(), nullptr, 0);
        } else if (write_file_durably(note, place.inner_path) != 0) {
            ::unlink(note.c_str());  // An outdated note would hold up every start.
        }
        return;
    }
    if (place.mount_point.empty()) return;
    for (const std::string& notes : directories_for_notes()) {
        // A note on the drive itself would be missing exactly when it is needed.
        if (present_place(resolved_directory(notes)).mount_point == place.mount_point) continue;
        if (create_private_directory(notes)) continue;
        if (is_own_note_directory(notes) && write_file_durably(notes + note_name(path), place.inner_path) == 0) return;
    }
}

bool is_below_former_mount(const std::string& directory) {
    const std::string path = resolved_directory(directory);
    const std::string noted = noted_inner_path(path);
    return !noted.empty() && !why_mount_is_missing(path, present_place(path), {}, noted).empty();
}

bool has_current_file(const std::string& directory, const std::string& file) {
    std::error_code error;
    const auto touched = std::filesystem::last_write_time(file, error);
    if (error) return false;
    if (!is_below_former_mount(directory)) return true;
    const auto served = std::filesystem::last_write_time(note_file_of(resolved_directory(directory)), error);
    // After the clock was set back, the operator could not make the file newer than the note.
    return error || touched >= served || served > std::filesystem::file_time_type::clock::now();
}

uint64_t file_system_bytes(const std::string& directory) {
    std::error_code error;
    const std::filesystem::space_info space = std::filesystem::space(nearest_existing(directory), error);
    return error ? 0 : space.capacity;
}

std::string why_system_disk(uint64_t bytes, uint64_t threshold_bytes) {
    if (bytes == 0 || bytes > threshold_bytes) return "";
    return str_cat("its file system has only ", bytes >> 20, " MiB, which MINIO_ROOTDRIVE_THRESHOLD_SIZE counts as ",
                   "the system's disk");
}

bool is_mount_point(const std::string& directory) {
    const std::string path = resolved_directory(directory);
    return present_place(path).mount_point == path;
}

std::optional<bool> is_rotational_device(uint64_t device) {
    const std::string own = str_cat("/sys/dev/block/", major(device), ":", minor(device));
    for (const char* queue : {"/queue/rotational", "/../queue/rotational"}) {  // A partition has no queue.
        if (const std::string text = text_of_system_file(own + queue); !text.empty()) return text.starts_with('1');
    }
    return std::nullopt;
}

}  // namespace sandstore
