#include "apps/mount/own_files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "runtime/disk/disk_files.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

namespace sandstore {

std::string separate_own_files(const MountSettings& settings, bool is_live) {
    namespace fs = std::filesystem;
    const auto refusal = [&settings](const char* what) {
        return str_cat(what, " is inside ", settings.directory, ", and a mount cannot serve its own files; move it");
    };
    std::error_code ignored;
    // The process opens these by name while it serves.
    const fs::path top = settings.directory;
    for (const auto& [what, given] : {std::pair("--log-dir", settings.log.directory),
                                      {"--trace-file", flag_value("trace_file")},
                                      {"--tls-ca", flag_value("tls_ca")},
                                      {"--tls-cert", flag_value("tls_cert")},
                                      {"--tls-key", flag_value("tls_key")}}) {
        const fs::path path = given.empty() ? "" : fs::weakly_canonical(given, ignored);
        if (std::ranges::mismatch(top, path.empty() ? fs::path(given) : path).in1 == top.end()) return refusal(what);
    }
    if (!is_live) return "";

    const auto device_of = [](const fs::path& path) {
        struct statx facts {};
        statx(AT_FDCWD, path.c_str(), AT_STATX_DONT_SYNC, 0, &facts);
        return std::pair(facts.stx_dev_major, facts.stx_dev_minor);
    };
    const auto device = device_of(top);
    if (device_of("/proc/self/exe") == device) return refusal("this program");
    std::vector<int> inherited;
    for (const fs::directory_entry& entry : fs::directory_iterator("/proc/self/fd", ignored)) {
        if (device_of(entry.path()) == device) inherited.push_back(std::stoi(entry.path().filename()));
    }
    const auto is_output = [](int number) { return number == STDOUT_FILENO || number == STDERR_FILENO; };
    if (settings.log.to_stdout && std::ranges::any_of(inherited, is_output)) return refusal("this command's output");
    const FileDescriptor null(open("/dev/null", O_RDWR | O_CLOEXEC));
    if (null.number() < 0) return inherited.empty() ? "" : str_cat("cannot open /dev/null: ", std::strerror(errno));
    for (const int number : inherited) {
        if (dup2(null.number(), number) < 0) return str_cat("cannot close an inherited file: ", std::strerror(errno));
    }
    return "";
}

}  // namespace sandstore
