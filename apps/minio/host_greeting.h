// How the hosts of `sandstore server URL...` find their cluster: each asks the others on their S3 ports.
//
//   POST /minio/sandstore/host   {"nonce"}  ->  a HostGreeting
//
// Both bodies are encrypted and authenticated with root's credentials (RootSeal), and the response is bound to the
// nonce. So the exchange needs no TLS, gives keys only to a caller that has root's secret, and cannot be replayed. A
// node responds while the host runs one, and otherwise the supervisor does.
#pragma once

#include <json/value.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "apps/minio/drive_list.h"
#include "apps/minio/host_keys.h"

namespace sandstore {

struct KnownMember {
    std::string id;
    std::string address;
    std::string host = {};  // Empty: unknown.
};

// What a host needs to join a cluster.
struct ClusterNews {
    static ClusterNews from_json(const Json::Value& json);  // As from cluster_news() of drive_membership.h.
    Json::Value to_json() const;

    std::string cluster;
    std::vector<KnownMember> members = {};
    std::vector<std::string> removed = {};
    uint32_t forming = 0;  // While the cluster is being created, the number of drives that it waits for. Otherwise 0.
};

struct HostGreeting {
    enum class State : uint8_t {
        kWaiting,  // It has not responded, or has none of the other states. `problem` says which.
        kEmpty,    // All its drives are there, and empty.
        kKeyless,  // Its drives have data, but no keys.
        kRunning,  // It is a member of a cluster that has a leader.
    };

    static HostGreeting from_json(const Json::Value& json);
    Json::Value to_json() const;

    State state = State::kWaiting;
    std::string problem = {};
    std::string list = {};  // Of kEmpty and kKeyless: the hosts on its command line.
    uint32_t drives = 0;    // Of kEmpty.
    ClusterNews news = {};  // Of kRunning. Any host that runs a node names at least its cluster,
    HostKeys keys = {};     // and gives its keys, except during a key rotation.
};

// Returns the body of the response, or nothing if the caller does not have root's credentials.
std::optional<std::string> answer_greeting(const RootSeal& seal, std::string_view request, const HostGreeting& own);

// Asks all `hosts` at once, on threads, for at most a few seconds. Each `problem` begins with the host's address.
std::vector<HostGreeting> greet_hosts(const RootSeal& seal, const std::vector<ListedHost>& hosts);

}  // namespace sandstore
