// The label of a drive (docs/reference/formats.md). A drive is known by its label, never by its path. No I/O.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "apps/common/drive_defaults.h"

namespace sandstore {

// What all drives of a host record alike. Each may have missed changes, so the supervisor merges their copies.
struct HostRecord {
    std::string node_id(uint32_t number) const;
    std::string cluster_id() const;
    std::vector<uint32_t> active() const;  // The numbers that are not retired, in order.
    void merge(const HostRecord& other);   // Of the same server.
    bool operator==(const HostRecord&) const = default;

    std::string server;        // A random ID of this host's set of drives. Empty: the drive has no label.
    uint32_t highest = 0;      // The highest number that a drive has had. It never falls, so no node ID is reused.
    std::string host = {};     // The --host of its nodes. Empty: a server of release 0.6 that has not grown.
    std::string cluster = {};  // Empty: it follows from `server`.
    std::string prefix = std::string(kDriveNodePrefix);  // With a drive's number, its node's ID.
    std::string first_node = {};                         // The ID of number 1, if that has another form.
    bool is_shared = false;                              // The cluster may have other hosts, and its nodes use TLS.
    std::set<uint32_t> retired = {};                     // The cluster has removed their nodes.
    uint64_t revision = 0;                               // Counts the changes of `retired`, which can also shrink.
};

struct DriveLabel {
    // Returns nothing for a damaged label, or one of a later format.
    static std::optional<DriveLabel> from_json(const Json::Value& json);
    Json::Value to_json() const;  // In the format of release 0.6, if that can express it.

    std::string node_id() const { return record.node_id(number); }
    bool operator==(const DriveLabel&) const = default;

    HostRecord record;
    uint32_t number = 0;  // From 1.
    // The drives with the numbers up to this one create the cluster together. 0: this drive joins a running cluster.
    uint32_t founders = 0;
    bool is_metadata = false;  // Its node runs with --metadata-drive.
};

}  // namespace sandstore
