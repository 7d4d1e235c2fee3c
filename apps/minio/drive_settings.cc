#include "apps/minio/drive_settings.h"

#include <algorithm>
#include <stdexcept>

#include "apps/common/drive_defaults.h"
#include "apps/node/memory_limit.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/flag_environment.h"
#include "runtime/io_pool.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kDriveMemoryBytesMin = 128 << 20;
// Each node would cache the same objects, whose fragments are in this machine's page cache anyway.
constexpr uint64_t kServerCacheBytesMax = 256 << 20;

uint64_t memory_per_drive(const std::string& limit, size_t drives) {
    if (!limit.empty() && limit != "auto" && !parse_size(limit))
        throw std::invalid_argument(str_cat("bad value \"", limit, "\" in SANDSTORE_MEMORY_LIMIT: expected a size"));
    const uint64_t bytes = machine_memory(parse_size(limit)).process_bytes();
    if (bytes / drives >= kDriveMemoryBytesMin) return bytes / drives;
    throw std::invalid_argument(str_cat(drives, " drives need ", drives * (kDriveMemoryBytesMin >> 20),
                                        " MiB of memory, but the limit is ", bytes >> 20, " MiB"));
}

}  // namespace

DriveSettings::DriveSettings(Environment server, std::vector<std::string> peers, uint32_t tolerate)
    : common_(std::move(server)), peers_(std::move(peers)), tolerate_(tolerate) {
    for (const char* name : {"SANDSTORE_NODE_ID", "SANDSTORE_PEERS", "SANDSTORE_ADVERTISE", "SANDSTORE_CHUNK_DIRS"}) {
        if (common_.contains(name)) throw std::invalid_argument(str_cat(name, " cannot be set with several drives"));
    }
    const size_t drives = peers_.size();
    SANDSTORE_CHECK(drives != 0, "a server without drives");
    for (size_t i = 0; i < drives; ++i) {
        str_append(&common_["SANDSTORE_PEERS"], i == 0 ? "" : ",", node_of_drive(i + 1),
                   peers_[i].starts_with(':') ? "=127.0.0.1" : "=", peers_[i]);
    }
    const uint64_t memory_bytes = memory_per_drive(plain_variable(common_, "SANDSTORE_MEMORY_LIMIT"), drives);
    common_["SANDSTORE_MEMORY_LIMIT"] = str_cat(memory_bytes);
    common_.emplace("SANDSTORE_S3_CACHE", str_cat(std::min(memory_bytes / 16, kServerCacheBytesMax / drives)));
    common_.emplace("SANDSTORE_IO_THREADS", str_cat(IoPool::default_threads(usable_cpus() / drives)));
    common_["SANDSTORE_SHUTDOWN_DELAY"] = "0";  // The supervisor has closed the ports by then.
    // The number of drives is fixed, so a replacement takes its place even after `cluster remove`.
    common_.emplace("SANDSTORE_REJOIN_REMOVED", "true");
}

std::vector<std::string> DriveSettings::shared_addresses() const {
    std::vector<std::string> addresses;
    for (const char* port : {"S3", "HTTP", "WEBSITE", "SEARCH", "ETCD_API"}) {
        const auto found = common_.find(str_cat("SANDSTORE_", port, "_LISTEN"));
        if (found != common_.end()) addresses.push_back(found->second);
    }
    return addresses;
}

Environment DriveSettings::of_node(const DriveLabel& label) const {
    Environment node = common_;
    const std::string id = node["SANDSTORE_NODE_ID"] = node_of_drive(label.number);
    node["SANDSTORE_LISTEN"] = peers_.at(label.number - 1);
    node.emplace("SANDSTORE_CLUSTER_ID", str_cat(kDrivesClusterPrefix, label.server));
    if (!label.host.empty()) {
        node.emplace("SANDSTORE_HOST", label.host);
        if (tolerate_ != 0) node.emplace("SANDSTORE_VOTERS", str_cat(2 * tolerate_ + 1));
    }
    for (const char* file : {"SANDSTORE_ACCESS_LOG", "SANDSTORE_AUDIT_FILE", "SANDSTORE_TRACE_FILE"}) {
        if (node.contains(file) && !node[file].starts_with("/dev/std")) node[file] += "-" + id;
    }
    return node;
}

}  // namespace sandstore
