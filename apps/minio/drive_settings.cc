#include "apps/minio/drive_settings.h"

#include <algorithm>
#include <stdexcept>

#include "actors/cluster/member_record.h"
#include "apps/node/memory_limit.h"
#include "apps/terminal/units.h"
#include "runtime/check.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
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

// A node that finds itself in --peers with an empty directory creates the cluster with the others there, and one that
// does not joins. A founder must stay listed. Others list themselves once they are members, as they may move.
std::vector<KnownMember> peers_of_node(const Admission& admission, const NodeHistory& history) {
    const DriveLabel& label = admission.label;
    const std::vector<KnownMember> recorded = members_in_text(history.members);
    const bool was_member = std::ranges::count(recorded, label.node_id(), &KnownMember::id) > 0;
    const bool may_found = label.founders != 0 && !was_member;
    std::map<std::string, std::string> addresses;
    if (!may_found && label.record.is_shared) {
        for (const auto* members : {&recorded, &admission.news.members}) {
            for (const KnownMember& member : *members) addresses[member.id] = member.address;
        }
    }
    for (const uint32_t number : label.record.retired) addresses.erase(label.record.node_id(number));
    for (const auto& [number, address] : admission.addresses) {
        if (!may_found || number <= label.founders) addresses[label.record.node_id(number)] = to_string(address);
    }
    if (!may_found && !(was_member && history.has_identity)) addresses.erase(label.node_id());
    std::vector<KnownMember> peers;
    peers.reserve(addresses.size());
    for (const auto& [id, address] : addresses) peers.push_back({id, address});
    return peers;
}

}  // namespace

Admission Admission::from_json(const Json::Value& json) {
    Admission admission{DriveLabel::from_json(json["label"]).value(), {}, ClusterNews::from_json(json["news"])};
    for (const Json::Value& node : json["addresses"])
        admission.addresses[node[0].asUInt()] = {node[1].asString(), static_cast<uint16_t>(node[2].asUInt())};
    return admission;
}

Json::Value Admission::to_json() const {
    Json::Value json;
    json["label"] = label.to_json();
    json["news"] = news.to_json();
    for (const auto& [number, address] : addresses) {
        Json::Value& node = json["addresses"].append(Json::arrayValue);
        node.append(number);
        node.append(address.host);
        node.append(address.port);
    }
    return json;
}

std::string peers_text(const std::vector<KnownMember>& members) {
    std::string text;
    for (const KnownMember& member : members) {
        if (!member.address.empty()) str_append(&text, text.empty() ? "" : ",", member.id, "=", member.address);
    }
    return text;
}

std::vector<KnownMember> members_in_text(std::string_view peers) {
    std::vector<KnownMember> members;
    std::string ignored;
    for (const pb::Member& member : parse_peers(trim_blanks(peers), &ignored).value_or(std::vector<pb::Member>()))
        members.push_back({member.id(), member.address()});
    return members;
}

DriveSettings::DriveSettings(Environment host, size_t drives, uint32_t tolerate)
    : common_(std::move(host)), tolerate_(tolerate) {
    SANDSTORE_CHECK(drives != 0, "a server without drives");
    for (const char* name : {"SANDSTORE_CHUNK_DIRS", "SANDSTORE_METADATA_DRIVE", "SANDSTORE_POOL", "SANDSTORE_JOIN"}) {
        if (common_.contains(name)) throw std::invalid_argument(str_cat(name, " cannot be set with several drives"));
    }
    for (const char* name : {"SANDSTORE_DRIVES", "SANDSTORE_METADATA_DRIVES"}) common_.erase(name);
    const uint64_t memory_bytes = memory_per_drive(plain_variable(common_, "SANDSTORE_MEMORY_LIMIT"), drives);
    common_["SANDSTORE_MEMORY_LIMIT"] = str_cat(memory_bytes);
    common_.emplace("SANDSTORE_S3_CACHE", str_cat(std::min(memory_bytes / 16, kServerCacheBytesMax / drives)));
    common_.emplace("SANDSTORE_IO_THREADS", str_cat(IoPool::default_threads(usable_cpus() / drives)));
    common_["SANDSTORE_SHUTDOWN_DELAY"] = "0";  // The supervisor has closed the ports by then.
    common_.emplace("SANDSTORE_HTTP_LISTEN", ":9400");
}

std::vector<std::string> DriveSettings::shared_addresses() const {
    std::vector<std::string> addresses;
    for (const char* port : {"S3", "HTTP", "WEBSITE", "SEARCH", "ETCD_API"}) {
        std::string address = plain_variable(common_, str_cat("SANDSTORE_", port, "_LISTEN"));
        if (!address.empty()) addresses.push_back(std::move(address));
    }
    return addresses;
}

Environment DriveSettings::of_node(const Admission& admission, const NodeHistory& history) const {
    const DriveLabel& label = admission.label;
    Environment node = common_;
    const std::string id = node["SANDSTORE_NODE_ID"] = label.node_id();
    HostPort address = admission.addresses.at(label.number);
    node["SANDSTORE_ADVERTISE"] = to_string(address);
    std::string ignored;
    if (const std::optional<HostPort> first = parse_listen_address(plain_variable(node, "SANDSTORE_LISTEN"), &ignored))
        address = {first->host, static_cast<uint16_t>(first->port + label.number - 1)};
    node["SANDSTORE_LISTEN"] = to_string(address);
    node["SANDSTORE_PEERS"] = peers_text(peers_of_node(admission, history));
    node.emplace("SANDSTORE_CLUSTER_ID", label.record.cluster_id());
    // A recovery drops members without removing them. No other node may undo a removal, which retires its drive.
    if (!label.record.is_shared && label.founders != 0 && !history.has_identity)
        node.emplace("SANDSTORE_REJOIN_REMOVED", "true");
    if (!label.record.is_shared && history.was_recovered) node.emplace("SANDSTORE_REJOIN_REMOVED", "true");
    if (label.is_metadata) node["SANDSTORE_METADATA_DRIVE"] = "true";
    if (!label.record.host.empty()) {
        node.emplace("SANDSTORE_HOST", label.record.host);
        // A node that joins for a further vote would stay a learner with all metadata if another gets that vote. So it
        // asks for one of the first three only, and the leader chooses the others (actors/placement/vote_plan.h).
        if (label.founders == 0) node.emplace("SANDSTORE_VOTERS", "3");
        if (tolerate_ != 0) node.emplace("SANDSTORE_VOTERS", str_cat(2 * tolerate_ + 1));
    }
    for (const char* file : {"SANDSTORE_ACCESS_LOG", "SANDSTORE_AUDIT_FILE", "SANDSTORE_TRACE_FILE"}) {
        if (node.contains(file) && !node[file].starts_with("/dev/std")) node[file] += "-" + id;
    }
    return node;
}

}  // namespace sandstore
