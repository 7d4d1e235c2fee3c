// sandstore mount: the cluster's files as a directory of this machine.
#include <fcntl.h>
#include <gflags/gflags.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <tuple>

#include "actors/mount/delegation.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/saved_settings.h"
#include "apps/mount/mount_guard.h"
#include "apps/mount/mount_options.h"
#include "apps/mount/mount_point.h"
#include "apps/mount/mounted.h"
#include "apps/terminal/units.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

DEFINE_string(mount_options, "",
              "mount options as for mount(8), comma separated: ro, allow_other, credentials=FILE, or any flag, such as "
              "timeout=1m");
DEFINE_bool(mount_sloppy, false, "ignore unknown mount options instead of failing, as mount -s does");
DEFINE_string(subdir, "", "directory of the cluster to mount, such as /projects/a; empty: the root");
DEFINE_bool(mount_guard, true,
            "keep the directory below the mount read-only, also after a crash, until it is unmounted on purpose");
DEFINE_bool(mount_takeover, false,
            "if the directory is mounted, replace that mount's process; open files and locks stay valid");
DEFINE_string(mount_wait, "0", "how long to wait for an unreachable cluster before mounting; 0: only for --timeout");
DEFINE_bool(foreground, false, "stay in the foreground and log to standard output");
DEFINE_string(
    cache_time, "60s",
    "how long the kernel caches attributes, unless another client changes them; 0: no caching, also of names");
DEFINE_string(cache_write, "64MiB", "size of the write-back cache; writers block when it is full");
DEFINE_string(cache_read, "8MiB", "largest read-ahead for sequential reads; 0: no read-ahead");
DEFINE_bool(async_close, false,
            "let close return before a small file in a new directory is stored; only fsync then guarantees durability");
DEFINE_string(mount_http_listen, "", "listen address (host:port) for /metrics; empty: no listener");
DEFINE_string(mount_log_dir, "", "directory for mount.log when running in the background; empty: no log file");

namespace sandstore {

namespace {

const FlagRule kSubdirRule("subdir", {"absolute path",
                                      [](std::string_view path) { return path.empty() || path.starts_with('/'); }});
const FlagRule kMountWaitRule("mount_wait", duration_between(0, 7 * 86'400'000'000));
const FlagRule kCacheTimeRule("cache_time", duration_between(0, 3'600'000'000));
const FlagRule kCacheWriteRule("cache_write", size_between(1 << 20, uint64_t{16} << 30));
const FlagRule kCacheReadRule("cache_read", size_between(0, 64 << 20));

CommandSpec mount_spec() {
    CommandSpec spec;
    spec.name = "mount";
    spec.summary = "Mount the cluster's file system with FUSE.";
    spec.usage = "sandstore mount [SERVER:PORT,...][:/SUBDIRECTORY] DIRECTORY [-o OPTIONS] [flags]";
    spec.groups = {{"Mount",
                    {"options=mount_options", "sloppy=mount_sloppy", "foreground", "takeover=mount_takeover",
                     "wait=mount_wait", "guard=mount_guard", "log_dir=mount_log_dir", "log_level", "log_format"}},
                   {"Caches", {"cache_time", "cache_write", "cache_read", "async_close"}},
                   {"Files", {"subdir", "trash"}},
                   {"Diagnostics", {"http_listen=mount_http_listen"}},
                   with_security({"Cluster", {"servers", "timeout"}})};
    for (const std::string_view flag : trace_module().node_flags) spec.groups[3].names.push_back(flag);
    spec.positionals_min = 1;
    spec.positionals_max = 2;
    spec.positionals_name = "DIRECTORY";
    spec.letters = {{'o', "options"}, {'f', "foreground"}};
    spec.notes =
        "Returns when the file system is mounted. `sandstore umount DIRECTORY`, umount(8) or SIGTERM unmount it and "
        "flush\n"
        "all written data.\n"
        "A mount whose process has died is replaced.\n"
        "In /etc/fstab: SERVER:PORT /mnt fuse.sandstore allow_other,_netdev 0 0 (docs/guides/mount.md).\n";
    return spec;
}

// The background process leaves the working directory before it opens these files.
void make_path_flags_absolute() {
    for (const std::string_view flag :
         {"tls_ca", "tls_cert", "tls_key", "secret_key_file", "cluster_key_file", "log_dir", "trace_file"}) {
        const std::string path = flag_value(flag);
        if (path.empty() || path.starts_with('/')) continue;
        set_flag(flag, std::filesystem::absolute(path).string(), flag_source(flag));
    }
}

std::unique_ptr<Recording> record(Dispatcher& dispatcher, std::string* error) {
    NodeOptions options;
    options.node_id = "mount";
    if (trace_module().read_flags) trace_module().read_flags(&options);
    return options.trace_file.empty() ? nullptr : begin_recording(dispatcher, options, error);
}

// The first process waits until the directory is there, or for the reason why it is not.
std::string run_in_background(const MountSettings& settings) {
    int channel[2];
    if (pipe2(channel, O_CLOEXEC) != 0) return str_cat("cannot create a pipe: ", std::strerror(errno));
    const pid_t child = fork();
    if (child < 0) return str_cat("cannot start a process: ", std::strerror(errno));
    if (child > 0) {
        ::close(channel[1]);
        std::string said;
        char buffer[512];
        for (ssize_t bytes = 0; (bytes = ::read(channel[0], buffer, sizeof(buffer))) > 0;)
            said.append(buffer, static_cast<size_t>(bytes));
        if (said == "ready") return "";
        return said.empty() ? "the mount process exited before the file system was mounted" : said;
    }
    ::close(channel[0]);
    if (chdir("/") != 0) std::_Exit(1);
    // With auto_unmount, fusermount3 keeps running, and must not hold the caller's output open.
    if (std::ranges::count(settings.options, "auto_unmount") > 0) {
        for (const int output : {STDOUT_FILENO, STDERR_FILENO}) dup2(::open("/dev/null", O_WRONLY | O_CLOEXEC), output);
    }
    const auto tell = [channel](const std::string& words) {
        // Not earlier: while an automount is pending, only the automounter's process group can reach the directory.
        setsid();
        // Programs may depend on the mount by now, so it continues if the first process was killed.
        std::ignore = ::write(channel[1], words.data(), words.size());
        ::close(channel[1]);
        // Whoever reads the output of this command must see its end.
        if (std::freopen("/dev/null", "r+", stdin) == nullptr || std::freopen("/dev/null", "w", stdout) == nullptr ||
            std::freopen("/dev/null", "w", stderr) == nullptr) {
            std::_Exit(1);
        }
    };
    bool told = false;
    const std::string problem = run_mount(settings, [&] {
        told = true;
        tell("ready");
    });
    if (!told) tell(problem);
    std::_Exit(problem.empty() ? 0 : 1);
}

}  // namespace

int mount_command(int argc, char** argv) {
    const CommandSpec spec = mount_spec();
    const std::vector<std::string> given(argv + 1, argv + argc);
    hide_secret_arguments(argc, argv);
    const Environment environment = process_environment();
    const MountArguments arguments = expand_mount_options(given, environment, spec);
    const ParsedCommandLine parsed = parse_flags(arguments.flags, environment, spec);
    for (const std::string& warning : parsed.warnings) std::fprintf(stderr, "%s\n", warning.c_str());
    if (parsed.exit_code) return finish(parsed);
    MountSettings settings;
    if (const std::string problem = apply_mount_options(arguments.options, FLAGS_mount_sloppy, &settings);
        !problem.empty()) {
        std::fprintf(stderr, "sandstore mount: %s\n", problem.c_str());
        return 1;
    }
    make_path_flags_absolute();
    settings.subdirectory = FLAGS_subdir;
    if (parsed.positionals.size() == 2) {
        const std::string problem = apply_mount_source(parsed.positionals.front(), &settings);
        if (!problem.empty()) return usage_error(spec, problem);
    }
    if (settings.servers.empty() || has_updated_servers()) settings.servers = servers_from_flags();
    if (const int error = resolve_mount_point(parsed.positionals.back(), &settings.directory); error != 0) {
        std::fprintf(stderr, "sandstore mount: %s: %s\n", parsed.positionals.back().c_str(), std::strerror(error));
        return 1;
    }
    settings.timeout_us = parse_duration_us(FLAGS_timeout).value_or(settings.timeout_us);
    settings.wait_us = parse_duration_us(FLAGS_mount_wait).value_or(0);
    if (flag_value("access_key").empty()) settings.cluster_key_file = flag_value("cluster_key_file");
    settings.remember_us = parse_duration_us(FLAGS_cache_time).value_or(settings.remember_us);
    settings.write_bytes_max = parse_size(FLAGS_cache_write).value_or(settings.write_bytes_max);
    settings.ahead_bytes = parse_size(FLAGS_cache_read).value_or(settings.ahead_bytes);
    parse_log_level(FLAGS_log_level, &settings.log.level);
    settings.log.json = FLAGS_log_format == "json";
    settings.log.node_id = "mount";
    settings.log.directory = FLAGS_mount_log_dir;
    settings.log.to_stdout = FLAGS_foreground;
    settings.trash_us = trash_us_from_flags();
    settings.async_close = FLAGS_async_close;
    settings.takes_over = FLAGS_mount_takeover;
    settings.guards = FLAGS_mount_guard;
    settings.http_listen = FLAGS_mount_http_listen;
    settings.record = record;
    const std::string problem = FLAGS_foreground ? run_mount(settings, [] {}) : run_in_background(settings);
    if (problem.empty()) return 0;
    std::fprintf(stderr, "sandstore mount: %s\n", problem.c_str());
    return 1;
}

int umount_command(int argc, char** argv) {
    CommandSpec spec;
    spec.name = "umount";
    spec.summary = "Unmount the file system and flush all written data.";
    spec.usage = "sandstore umount DIRECTORY";
    spec.positionals_min = spec.positionals_max = 1;
    spec.positionals_name = "DIRECTORY";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::string& directory = parsed.positionals.front();
    const bool is_bare = getxattr(directory.c_str(), kFlushAttribute, nullptr, 0) < 0 && errno == EOPNOTSUPP;
    if (is_bare && MountGuard(directory).lift()) return 0;
    if (geteuid() == 0) {
        if (umount2(directory.c_str(), 0) == 0) {
            // The mount's process does this too, but only after this command has returned, and not if it is dead.
            MountGuard(directory).lift();
            return 0;
        }
        std::fprintf(stderr, "sandstore umount: %s: %s\n", directory.c_str(), std::strerror(errno));
        return 1;
    }
    execlp("fusermount3", "fusermount3", "-u", directory.c_str(), nullptr);
    std::fprintf(stderr, "sandstore umount: cannot run fusermount3: %s\n", std::strerror(errno));
    return 1;
}

}  // namespace sandstore
