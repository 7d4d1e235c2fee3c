// Three simulated nodes, each with the real S3 gateway, Gatekeeper and sweeper. Signed requests go through
// Gateway::serve() on a node that the seed chooses. Not covered: sockets, TLS, and bodies that need the I/O threads
// (32 KiB or more), and so objects of several parts.
#pragma once

#include "services/s3/gateway.h"
#include "tests/sim/s3/memory_exchange.h"

namespace sandstore::s3 {

class S3Site {
 public:
    static constexpr uint64_t kDayS = 10;  // Of lifecycle rules.
    static constexpr const char* kSecret = "secret-of-every-key";

    S3Site(uint64_t seed, bool is_minio_server);

    // `key` is an access key ID: "root", one that was added, or empty. `line` is "PUT /bucket/key?query", and may go
    // on with headers, as in " x-amz-acl:private". The code of the result is 0 if the node crashes.
    Task<Reply> send(std::string key, std::string line, std::string body = "", std::shared_ptr<bool> is_held = nullptr);
    Reply must(const std::string& line, const std::string& body = "");  // As root. Throws unless it succeeds.
    Task<bool> administer(std::string method, std::string path, std::string json);  // A call of access_api.h.
    Task<bool> add_key(const std::string& id, const std::string& user);

    void cause_a_fault();  // And ends it, some seconds later.
    void pass(uint64_t seconds) { cluster_.runtime().run_for(seconds * kSecondUs); }
    uint64_t wall_us() { return nodes_.begin()->second.store.router().wall_us(); }
    SimGateways& worlds() { return worlds_; }

    RandomStream dice;

 private:
    struct Node {
        Node(const World& world, bool is_minio_server);
        ObjectStore store;
        Gateway gateway;
        Task<> sweeper;
        std::list<Task<>> requests;
        std::shared_ptr<bool> life = std::make_shared<bool>();
    };

    Node& any_node() { return std::next(nodes_.begin(), static_cast<ptrdiff_t>(dice.below(nodes_.size())))->second; }
    void start(const std::string& id) { nodes_.try_emplace(id, worlds_.world(id), is_minio_server_); }

    const bool is_minio_server_;
    SimCluster cluster_;
    SimGateways worlds_;
    std::map<std::string, Node> nodes_;
};

}  // namespace sandstore::s3
