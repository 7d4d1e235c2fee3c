// Two simulated clusters, 0 and 1, each with the real S3 gateway and replication jobs, and with a bucket `data`. The
// link between them delays, reorders, repeats and loses requests, loses responses, and can be cut in either direction.
//
// Not covered: sockets, TLS, policies, objects that are not stored inline, and a rollback of disks.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "services/feed/jobs/service.h"
#include "services/s3/gateway.h"
#include "tests/sim/s3/memory_exchange.h"

namespace sandstore::feed {

class PairedSites {
 public:
    struct Options {
        int nodes = 1;
        uint64_t journal_bytes = journal::kDefaultBytes;
    };
    struct Link {
        std::array<bool, 2> is_cut = {};  // For the requests of that site.
        uint64_t fault_percent = 0;
    };
    struct Version {
        std::string id;
        std::string etag;  // Empty: a delete marker.
    };
    using Listing = std::map<std::string, std::vector<Version>>;  // By key; the current version first.
    struct Backup {
        pb::Bucket settings;
        std::vector<pb::TableRow> rows;
        Json::Value rule;  // Null: there was none.
    };

    PairedSites(uint64_t seed, Options options);

    // `line` is "PUT /bucket/key?query". Throws unless it succeeds.
    s3::Reply request(int site, const std::string& line, const std::string& body = "");
    int try_request(int site, const std::string& line, const std::string& body = "");  // Returns the status.
    Listing list(int site, int page_size = 1000);
    void make_bucket(int site, const std::string& name);  // With versioning.

    // A request of `sandstore s3 replicate` for the rule "pair", unless `json` has another name. Null: it has failed.
    Json::Value command(int site, const std::string& action, const std::string& json = "{}");
    Json::Value status(int site) { return command(site, "list")[0]; }

    Backup back_up(int site);
    void replace(int site, const Backup* backup);  // By a new cluster. Null: its bucket is empty.
    void crash_a_node(int site);
    void shift_clock(int site, int64_t offset_s);  // To this offset from the true time.
    void pass_ms(uint64_t milliseconds);

    RandomStream dice;
    Link link;
    uint64_t sent_writes = 0;  // The requests of both rules that would change an object.
    std::string last_error;    // Of command().

 private:
    struct Node {
        Node(const cluster::World& world, const SiteOptions& options);
        s3::ObjectStore store;
        s3::Gateway gateway;
        std::list<Task<>> requests;
    };
    struct Cluster {
        Cluster(int size, uint64_t seed);
        SimCluster machines;
        SimGateways worlds;
        std::string incarnation;
        int64_t clock_offset_s = 0;
        std::map<std::string, Node> nodes;
    };
    using Respond = std::function<void(ServiceResponse)>;

    void found(int site);
    void start(int site, const std::string& id);
    Node& any_node(int site);
    template <typename Value>
    Value finish(Task<Value> task);
    void later(uint64_t delay_us, std::function<void()> action);
    Task<ServiceResponse> send(int from, OutsideCall call);
    void deliver(int to, RequestHead head, std::string body, Respond respond);
    static Task<> serve(Cluster* cluster, Node* node, RequestHead head, std::string body, Respond respond);
    s3::Reply exchange(int site, const std::string& line, const std::string& body);

    const Options options_;
    uint64_t now_us_ = 0;
    uint64_t foundings_ = 0;
    std::multimap<uint64_t, std::function<void()>> events_;  // Whatever crosses from one cluster to the other.
    std::array<std::unique_ptr<Cluster>, 2> sites_;
};

}  // namespace sandstore::feed
