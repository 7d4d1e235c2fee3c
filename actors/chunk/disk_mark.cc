#include "actors/chunk/disk_mark.h"

#include <algorithm>

#include "runtime/json/strict_json.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr int kFormat = 1;
constexpr size_t kDiskIdDigits = 16;

bool is_disk_id(std::string_view text) {
    return text.size() == kDiskIdDigits && text.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

// An object of the format known here.
std::optional<Json::Value> parse(std::string_view text, std::string* error) {
    std::optional<Json::Value> file = parse_json(text, error);
    if (!file) return std::nullopt;
    if (file->isObject() && (*file)["format"] == kFormat) return file;
    *error = str_cat("unsupported format, expected ", kFormat);
    return std::nullopt;
}

}  // namespace

std::string disk_mark_text(const DiskMark& mark) {
    Json::Value file(Json::objectValue);
    file["format"] = kFormat;
    file["cluster_id"] = mark.cluster_id;
    file["node_id"] = mark.node_id;
    file["founding"] = mark.founding;
    file["disk_id"] = mark.disk_id;
    return json_line(file) + "\n";
}

std::optional<DiskMark> parse_disk_mark(std::string_view text, std::string* error) {
    const std::optional<Json::Value> file = parse(text, error);
    if (!file) return std::nullopt;
    std::optional<DiskMark> mark(std::in_place);
    mark->cluster_id = json_string(*file, "cluster_id").value_or("");
    mark->node_id = json_string(*file, "node_id").value_or("");
    mark->founding = json_string(*file, "founding").value_or("");
    mark->disk_id = json_string(*file, "disk_id").value_or("");
    if (!mark->cluster_id.empty() && !mark->node_id.empty() && is_disk_id(mark->disk_id)) return mark;
    *error = "cluster_id, node_id or disk_id is missing or not valid";
    return std::nullopt;
}

std::string known_disks_text(const KnownDisks& disks) {
    Json::Value file(Json::objectValue);
    file["format"] = kFormat;
    file["disks"] = Json::Value(Json::objectValue);
    for (const auto& [directory, disk_id] : disks) file["disks"][directory] = disk_id;
    return json_line(file) + "\n";
}

std::optional<KnownDisks> parse_known_disks(std::string_view text, std::string* error) {
    const std::optional<Json::Value> file = parse(text, error);
    if (!file) return std::nullopt;
    KnownDisks disks;
    const Json::Value& listed = (*file)["disks"];
    for (const std::string& directory : listed.isObject() ? listed.getMemberNames() : Json::Value::Members()) {
        disks[directory] = json_string(listed, directory.c_str()).value_or("");
    }
    const bool valid = std::ranges::all_of(disks, [](const auto& disk) { return is_disk_id(disk.second); });
    if (valid && listed.isObject()) return disks;
    *error = "disks is missing or not valid";
    return std::nullopt;
}

// --- The claim

namespace {

// The directory has no mark.
std::string why_not_new(const FoundDisk& found, const KnownDisks& known) {
    const std::string& directory = found.directory;
    if (found.has_chunks) {
        return str_cat(directory, " contains chunks but no ", kDiskMarkFile, " that identifies their owner; remove ",
                       directory, "/chunks to reuse the disk");
    }
    if (found.is_called_new || !known.contains(directory) || planted("empty-mount-point-taken")) return "";
    return str_cat(directory,
                   " is empty, but this node stored chunks there. Check that the disk is mounted. If the disk was "
                   "replaced, create the file ",
                   directory, "/", kNewDiskFile, ", then restart the node");
}

std::string why_not_ours(const FoundDisk& found, const DiskMark& us, const KnownDisks& known) {
    const std::string& directory = found.directory;
    const DiskMark& mark = *found.mark;
    if (planted("foreign-chunk-disk-taken")) return "";
    if (mark.cluster_id != us.cluster_id || mark.node_id != us.node_id) {
        return str_cat("the chunks in ", directory, " belong to ", mark.node_id, " of cluster ", mark.cluster_id,
                       ", but this is ", us.node_id, " of cluster ", us.cluster_id,
                       "; mount this node's own disk there, then restart the node");
    }
    const bool remembered = std::ranges::any_of(known, [&](const auto& disk) { return disk.second == mark.disk_id; });
    // The data directory may be a new one, of the same cluster. Chunks of another cluster have the same ids.
    const bool same_cluster = !mark.founding.empty() && mark.founding == us.founding;
    if (remembered || same_cluster || !found.has_chunks) return "";
    return str_cat("the chunks in ", directory, " belong to an earlier cluster named ", us.cluster_id, "; remove ",
                   directory, "/chunks to reuse the disk, then restart the node");
}

}  // namespace

DiskClaim claim_disk(const FoundDisk& found, const DiskMark& us, const KnownDisks& known, std::string* why) {
    if (found.is_data_directory) {
        *why =
            str_cat(found.directory, " is the data directory of a node; --chunk-dirs requires dedicated directories");
    } else if (!found.mark_problem.empty()) {
        *why = str_cat("cannot determine the owner of the chunks in ", found.directory, ": ", kDiskMarkFile,
                       " is damaged: ", found.mark_problem, ". Remove ", found.directory,
                       "/chunks to reuse the disk, then restart the node");
    } else {
        *why = found.mark ? why_not_ours(found, us, known) : why_not_new(found, known);
    }
    if (!why->empty()) return DiskClaim::kRefused;
    return found.mark ? DiskClaim::kOurs : DiskClaim::kNew;
}

}  // namespace sandstore
