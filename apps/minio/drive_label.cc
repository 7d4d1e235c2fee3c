#include "apps/minio/drive_label.h"

#include <algorithm>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr int kFixedLabelFormat = 1;  // All drives are founders, and their number has never changed.
constexpr int kGrownLabelFormat = 2;
constexpr uint32_t kDriveNumberMax = 10'000;

}  // namespace

std::string HostRecord::node_id(uint32_t number) const {
    return number == 1 && !first_node.empty() ? first_node : str_cat(prefix, number);
}

std::string HostRecord::cluster_id() const {
    return cluster.empty() ? str_cat(kDrivesClusterPrefix, server) : cluster;
}

std::vector<uint32_t> HostRecord::active() const {
    std::vector<uint32_t> numbers;
    for (uint32_t number = 1; number <= highest; ++number) {
        if (!retired.contains(number)) numbers.push_back(number);
    }
    return numbers;
}

void HostRecord::merge(const HostRecord& other) {
    highest = std::max(highest, other.highest);
    if (host.empty()) host = other.host;
    is_shared = is_shared || other.is_shared;
    if (other.revision > revision) retired.clear();
    if (other.revision >= revision) retired.insert(other.retired.begin(), other.retired.end());
    revision = std::max(revision, other.revision);
}

std::optional<DriveLabel> DriveLabel::from_json(const Json::Value& json) {
    if (!json.isObject() || !json["number"].isUInt() || !json["drives"].isUInt()) return std::nullopt;
    const auto text = [&json](const char* name) { return json_string(json, name).value_or(""); };
    DriveLabel label{{text("server"), json["drives"].asUInt(), text("host")}, json["number"].asUInt()};
    HostRecord& record = label.record;
    if (record.server.empty() || label.number == 0 || label.number > record.highest || record.highest > kDriveNumberMax)
        return std::nullopt;
    label.founders = record.highest;
    if (json["format"] == kFixedLabelFormat) return label;
    if (json["format"] != kGrownLabelFormat || !json["founders"].isUInt() || !json["revision"].isUInt64() ||
        !json["retired"].isArray() || text("prefix").empty() || json["founders"].asUInt() > record.highest) {
        return std::nullopt;
    }
    label.founders = json["founders"].asUInt();
    label.is_metadata = json["metadata"] == true;
    record.cluster = text("cluster");
    record.prefix = text("prefix");
    record.first_node = text("first_node");
    record.is_shared = json["shared"] == true;
    record.revision = json["revision"].asUInt64();
    for (const Json::Value& number : json["retired"]) {
        if (!number.isUInt()) return std::nullopt;
        record.retired.insert(number.asUInt());
    }
    return label;
}

Json::Value DriveLabel::to_json() const {
    Json::Value json;
    json["format"] = kFixedLabelFormat;
    json["server"] = record.server;
    json["number"] = number;
    json["drives"] = record.highest;
    if (!record.host.empty()) json["host"] = record.host;
    if (from_json(json) == *this) return json;
    json["format"] = kGrownLabelFormat;
    json["founders"] = founders;
    json["metadata"] = is_metadata;
    json["cluster"] = record.cluster;
    json["prefix"] = record.prefix;
    if (!record.first_node.empty()) json["first_node"] = record.first_node;
    json["shared"] = record.is_shared;
    json["revision"] = Json::UInt64{record.revision};
    json["retired"] = Json::arrayValue;
    for (const uint32_t each : record.retired) json["retired"].append(each);
    return json;
}

}  // namespace sandstore
