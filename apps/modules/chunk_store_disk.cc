// CHUNK_STORE=disk: chunks stand in volumes, in the data directory or on disks of their own.
#include <gflags/gflags.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <stdexcept>

#include "actors/chunk/disk_set.h"
#include "apps/common/modules.h"
#include "apps/node/encrypt_directory.h"
#include "runtime/disk/absent_disk.h"
#include "runtime/disk/copy_on_write.h"
#include "runtime/disk/thread_disk.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"

DEFINE_string(chunk_dirs, "",
              "absolute directories for file data, one per disk, comma separated; empty: use --data-dir");
DEFINE_bool(direct_writes, true,
            "write chunks of 256 KiB or more with direct I/O on ext4 and XFS; saves CPU time, but their first read "
            "comes from the disk");

namespace sandstore {

namespace {

constexpr int kThreads = 5;  // Of each disk. One of them is kept for small requests.

void read_flags(NodeOptions* options) {
    std::string_view rest = FLAGS_chunk_dirs;
    while (!rest.empty()) {
        const size_t comma = std::min(rest.find(','), rest.size());
        std::string directory(rest.substr(0, comma));
        while (directory.size() > 1 && directory.ends_with('/')) directory.pop_back();
        options->chunk_directories.push_back(std::move(directory));
        rest.remove_prefix(std::min(comma + 1, rest.size()));
    }
}

std::string check(const NodeOptions& options) {
    const std::vector<std::string>& directories = options.chunk_directories;
    if (directories.size() > DiskSet::kDisksMax) {
        return str_cat("--chunk-dirs names ", directories.size(), " directories; ", DiskSet::kDisksMax,
                       " is the maximum");
    }
    for (const std::string& directory : directories) {
        if (!directory.starts_with('/')) {
            return str_cat("bad value \"", directory, "\" in --chunk-dirs: expected an absolute path such as /disk1");
        }
        if (std::ranges::count(directories, directory) > 1) return str_cat("--chunk-dirs names ", directory, " twice");
        if (directory == std::filesystem::absolute(options.data_directory).lexically_normal()) {
            return str_cat("--chunk-dirs names ", directory,
                           ", which is also --data-dir; each disk needs its own directory");
        }
    }
    return "";
}

void open_disk(EventRuntime& runtime, LocalAddress port, const std::string& directory, const NodeOptions& options) {
    Dispatcher& dispatcher = runtime.dispatcher();
    auto disk = std::make_unique<ThreadDisk>(runtime.base(), dispatcher, port, directory, kThreads, options.faults, 0,
                                             cipher_for_directory(directory, dispatcher.logger()));
    if (FLAGS_direct_writes) disk->allow_direct_writes();
    runtime.own_port(port, std::move(disk));
}

// A disk that is not there is the chunk service's matter, which has others; one that another node uses is a mistake.
void add_disk(EventRuntime& runtime, LocalAddress port, const std::string& directory, const NodeOptions& options) {
    int error = 0;
    const std::optional<std::string> refusal = lock_disk_directory(directory, &error);
    if (error == EWOULDBLOCK) throw std::runtime_error(*refusal);
    if (refusal) {
        runtime.own_port(port, std::make_unique<AbsentDisk>(runtime.base(), runtime.dispatcher(), port, error));
        return;
    }
    if (!options.keeps_copy_on_write) disable_copy_on_write(directory);
    Dispatcher& dispatcher = runtime.dispatcher();
    try {
        open_disk(runtime, port, directory, options);
    } catch (const std::runtime_error& problem) {  // As of its keys. The others go on without it.
        dispatcher.logger().write(LogLevel::kError, dispatcher.wall_us(), "chunks", "Skipping an unusable disk",
                                  {{"error", problem.what()}});
        runtime.own_port(port, std::make_unique<AbsentDisk>(runtime.base(), dispatcher, port, EACCES));
    }
}

void add_to_node(EventRuntime& runtime, const NodeOptions& options) {
    open_disk(runtime, {pb::PORT_CHUNK_DISK}, options.data_directory, options);
    uint32_t number = 0;
    for (const std::string& directory : options.chunk_directories) {
        add_disk(runtime, {pb::PORT_CHUNK_DISK, ++number}, directory, options);
    }
}

}  // namespace

const Module& chunk_store_module() {
    static const Module kModule = {.option = "CHUNK_STORE",
                                   .value = "disk",
                                   .node_flags = {"chunk_dirs", "direct_writes"},
                                   .read_flags = read_flags,
                                   .check = check,
                                   .add_to_node = add_to_node};
    return kModule;
}

}  // namespace sandstore
