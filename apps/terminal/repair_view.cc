#include "apps/terminal/repair_view.h"

#include <algorithm>

#include "apps/terminal/units.h"
#include "runtime/text.h"
#include "services/status/status_json.h"

namespace sandstore {

namespace {

std::string time_left(uint64_t bytes, uint64_t bytes_per_s) {
    if (bytes_per_s == 0) return "";
    return str_cat(", at ", format_bytes(bytes_per_s), "/s: about ",
                   format_duration((bytes / bytes_per_s + 1) * 1'000'000), " left");
}

// When the last node was through with all of its chunks; before that, how far the first pass of all is.
std::string scrub_remark(const pb::ClusterStatus& status, uint64_t wall_us) {
    uint64_t oldest_us = UINT64_MAX, checked = 0, total = 0, damaged = 0;
    for (const pb::NodeStatus& node : status.nodes()) {
        const pb::ScrubState& scrub = node.chunks().scrub();
        const bool has_nothing = scrub.ended_wall_us() == 0 && scrub.total_bytes() == 0;  // It was drained, say.
        if (!node.chunks().has_scrub() || has_nothing) continue;
        oldest_us = std::min(oldest_us, scrub.ended_wall_us());
        damaged += scrub.damaged();
        if (scrub.ended_wall_us() != 0) continue;
        checked += scrub.checked_bytes();
        total += scrub.total_bytes();
    }
    if (oldest_us == UINT64_MAX) return "";
    std::string text = oldest_us > 0
                           ? str_cat("; verified ", format_duration(wall_us - std::min(wall_us, oldest_us)), " ago")
                           : str_cat("; first scrub at ", 100 * checked / total, " %");
    if (damaged > 0) str_append(&text, ", ", damaged, " damaged");
    return text;
}

}  // namespace

std::string store_line(const pb::ClusterStatus& status, uint64_t wall_us) {
    uint64_t bytes = 0, volumes = 0, garbage = 0;
    bool known = false;
    for (const pb::NodeStatus& node : status.nodes()) {
        known = known || node.has_chunks();
        bytes += node.chunks().chunk_bytes();
        volumes += node.chunks().volumes();
        garbage += node.chunks().garbage_bytes();
    }
    if (!known) return "";
    std::string text = format_bytes(bytes);
    if (volumes > 0) {
        str_append(&text, " in ", volumes, volumes == 1 ? " volume, " : " volumes, ",
                   garbage == 0 ? 0 : 100 * garbage / (bytes + garbage), " % garbage");
    }
    return text + scrub_remark(status, wall_us);
}

std::vector<std::string> lost_disk_lines(const pb::ClusterStatus& status) {
    std::vector<std::string> lines;
    for (const pb::NodeStatus& node : status.nodes()) {
        for (const pb::ChunkDiskStats& disk : node.chunks().disks()) {
            if (disk.problem().empty()) continue;
            lines.push_back(str_cat(node.id(), " has stopped using ", disk.directory(), ": ", disk.problem()));
        }
    }
    return lines;
}

std::string drain_remark(const pb::ClusterStatus& status, const std::string& node) {
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr || std::ranges::count(leader->raft().configuration().leaving(), node) == 0) return "";
    const pb::CopiesReport& report = leader->copies_report();
    uint64_t places = 0;
    for (const pb::CopiesReport::Node& line : report.nodes()) {
        if (line.node_id() == node) places = line.places();
    }
    const bool counted = report.current() && report.configuration_index() >= leader->raft().configuration_index();
    if (!counted) return "being drained";
    if (places == 0) return "drained: no chunks remain";
    return str_cat("being drained: ", places, places == 1 ? " chunk is" : " chunks are", " still on it");
}

std::vector<std::string> repair_lines(const pb::ClusterStatus& status) {
    std::vector<std::string> lines;
    const pb::NodeStatus* leader = best_informed(status);
    if (leader == nullptr) return lines;
    const pb::CopiesReport& report = leader->copies_report();
    const uint64_t rate = report.copied_bytes_per_s();
    if (report.copies_to_make() > 0) {
        lines.push_back(str_cat("replicas to create: ", report.copies_to_make(), " (",
                                format_bytes(report.bytes_to_copy()), ")", time_left(report.bytes_to_copy(), rate)));
    }
    for (const std::string& node : leader->raft().configuration().leaving()) {
        lines.push_back(str_cat(node, " is ", drain_remark(status, node)));
    }
    for (const pb::JobProgress& job : report.jobs()) {
        lines.push_back(str_cat("rebalancing: ", format_bytes(job.moved_bytes()), " moved, ",
                                format_bytes(job.left_bytes()), " left",
                                time_left(job.left_bytes(), job.left_bytes() == 0 ? 0 : rate)));
    }
    if (!report.problem().empty()) lines.push_back(str_cat("last error: ", report.problem()));
    return lines;
}

}  // namespace sandstore
