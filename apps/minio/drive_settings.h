// Derives the variables of each drive's node from those of its host. It reads no drive.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "apps/minio/drive_label.h"
#include "apps/minio/host_greeting.h"
#include "runtime/flags.h"

namespace sandstore {

// What the supervisor tells a child whose node may run.
struct Admission {
    static Admission from_json(const Json::Value& json);
    Json::Value to_json() const;

    DriveLabel label;
    std::map<uint32_t, HostPort> addresses = {};  // At which the host's nodes are reached, by their numbers.
    ClusterNews news = {};
};

// What a node's own files say.
struct NodeHistory {
    bool has_identity = false;
    bool was_recovered = false;  // By `cluster recover`.
    std::string members = {};    // The content of its --members-file.
};

class DriveSettings {
 public:
    // `drives` counts the host's. `tolerate` is as in MinioMode. Throws std::invalid_argument.
    DriveSettings(Environment host, size_t drives, uint32_t tolerate);

    std::vector<std::string> shared_addresses() const;  // Of the ports for clients, S3's first.
    // All but the paths of its data and keys.
    Environment of_node(const Admission& admission, const NodeHistory& history) const;

 private:
    Environment common_;
    uint32_t tolerate_;
};

// The members in the form of --peers, without those whose address is unknown.
std::string peers_text(const std::vector<KnownMember>& members);
std::vector<KnownMember> members_in_text(std::string_view peers);  // None if the text is damaged.

}  // namespace sandstore
