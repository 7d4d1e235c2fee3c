// The modules of a build. For each option of scripts/profiles.txt one of the files <option>_<value>.cc is linked; all
// of an option define the same function, declared here. What was not chosen is not in the binary: neither its code nor
// its flags and commands (docs/reference/builds.md).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/node_options.h"
#include "apps/operator/http_call.h"
#include "messages/common.pb.h"
#include "net/gate.h"
#include "runtime/descriptors.h"
#include "runtime/flags.h"
#include "runtime/task.h"

namespace sandstore {

class Actor;
class ClusterTree;
class DiskCipher;
class Dispatcher;
class EventRuntime;
class Gatekeeper;
class HttpExchange;
class Tree;
class WebSessions;

namespace s3 {
class ObjectStore;
}

// A command of the `sandstore` program, or of `sandstore cluster`.
class HttpServer;
class Transport;

struct Command {
    std::string_view name;
    int (*run)(int argc, char** argv);
    std::string_view summary;
    std::string_view usage = {};  // "init --nodes=ID=HOST:PORT,...", where that is listed.
};

// What makes an actor: for running it again from a recorded trace.
struct ReplayableActor {
    std::string_view name;  // "RaftNode"
    pb::ActorKind kind;
    std::function<std::unique_ptr<Actor>()> make;
};

// Of a node with identities.
struct NodeGates {
    std::shared_ptr<Gate> frames;
    std::shared_ptr<Gatekeeper> keeper;  // Behind `frames` and every HTTP port.
    std::shared_ptr<WebSessions> sessions;
};

// What one more port of a node stands on.
struct NodeDoors {
    EventRuntime& runtime;
    const DescriptorPlan descriptors;
    Transport& transport;
    HttpServer& http;
    std::shared_ptr<Gatekeeper> keeper;  // Null without identities.
    const NodeOptions& options;
    std::function<std::shared_ptr<DiskCipher>()> disk_cipher;  // Of the data directory. It returns null for none.
    std::shared_ptr<WebSessions> sessions;                     // Null without identities.
};

using ExchangeHandler = std::function<Task<>(HttpExchange&)>;

// What a module brings along. What it leaves empty it does not have.
struct Module {
    std::string_view option;                                    // "DISCOVERY"
    std::string_view value;                                     // "etcd"
    std::vector<std::string_view> node_flags = {};              // Of `sandstore node`,
    std::function<void(NodeOptions*)> read_flags = {};          // once they are parsed.
    std::function<std::string(const NodeOptions&)> check = {};  // A sentence when the options cannot work. Else "".
    std::function<void(EventRuntime&, const NodeOptions&)> add_to_node = {};  // Its actors and ports.
    std::function<void(Dispatcher&, const NodeOptions&)> start = {};          // Its first messages.
    std::function<NodeGates(EventRuntime&, const NodeOptions&)> gates = {};
    std::function<std::shared_ptr<void>(const NodeDoors&)> open_doors = {};  // As apps/gateways/node_s3.h says,
    std::vector<std::string_view> s3_flags = {};                             // by these flags of `sandstore node`.
    std::vector<std::string_view> etcd_api_flags = {};                       // Likewise, for the etcd gateway.
    // See apps/search/node_search.h.
    std::shared_ptr<void> (*open_search)(const NodeDoors&, s3::ObjectStore&, ExchangeHandler*) = nullptr;
    void (*add_bucket_view)(EventRuntime& runtime, uint64_t timeout_us) = nullptr;
    // For the s3:// addresses of `sandstore cp` and its like. See apps/s3/s3_commands.h.
    std::unique_ptr<Tree> (*open_buckets)(ClusterTree& cluster, bool has_cluster_path) = nullptr;
    // Makes cluster.key, and certificates for these nodes and a client of this name, in a directory, and this program
    // use them. Empty, or a sentence.
    std::function<std::string(const std::string& directory, std::span<const std::string> node_ids,
                              const std::string& client)>
        secure = {};
    std::vector<Command> commands = {};          // Of `sandstore`,
    std::vector<Command> cluster_commands = {};  // of `sandstore cluster`,
    std::vector<Command> policy_commands = {};   // and of `sandstore policy`.
    std::vector<ReplayableActor> replayable = {};
};

const Module& communicator_module();
const Module& discovery_module();
const Module& replicator_module();
const Module& chunk_store_module();
const Module& trace_module();
const Module& tools_module();
const Module& mount_module();
const Module& tls_module();
const Module& search_module();

std::span<const Module* const> modules();  // All nine, in the order of the table.

// --- What other builds have -----------------------------------------------------------------------------------------

// The flags of `sandstore node` and the commands that this build lacks, each with the reason: "--etcd-endpoints needs
// DISCOVERY=etcd; this build has static".
std::vector<AbsentFlag> absent_node_flags();
// Empty when the command is unknown to all builds.
std::string why_command_is_absent(std::string_view command);

// --- DISCOVERY ------------------------------------------------------------------------------------------------------

// One request to an endpoint of --etcd-endpoints, as a node would make it, and waited for: for command line tools. GET
// without a body, POST of JSON with one. A build without etcd answers nothing.
// A response beyond kJsonBytesMax has the code kEtcdResponseTooLarge and no body.
inline constexpr int kEtcdResponseTooLarge = 413;
HttpAnswer etcd_call(const std::string& endpoint, const std::string& path, std::string_view json_body,
                     uint64_t timeout_ms);

// --- TRACE ----------------------------------------------------------------------------------------------------------

// What records a running node, for as long as it lives.
class Recording {
 public:
    virtual ~Recording() = default;
    // After the node ended by itself: where to look ("trace: PATH", "flight recording: PATH"), or why not.
    virtual std::string save(const Dispatcher& dispatcher) = 0;
};

// Null without TRACE=on, and, with a sentence in `error`, when the recording cannot begin.
std::unique_ptr<Recording> begin_recording(Dispatcher& dispatcher, const NodeOptions& options, std::string* error);

}  // namespace sandstore
