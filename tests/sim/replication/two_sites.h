// Two sites, "a" and "b", as two buckets of one simulated cluster. Replication reaches them through a model of an S3
// service, which delays, refuses and repeats requests, loses responses, and applies requests after their sender has
// given up or crashed. Each change that a rule makes is checked against what users have done.
//
// Every content is unique, and begins with a number that rises with time. Not covered: replicas in parts, tags, mounts,
// and a rollback of disks.
#pragma once

#include "services/feed/jobs/service.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/s3/protocol/signature.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::feed {

class TwoSites {
 public:
    struct Options {
        bool of_directory = false;  // Site a is a directory bucket.
        uint64_t journal_bytes = journal::kDefaultBytes;
        bool has_opaque_etags = false;  // Site b encrypts as with SSE-KMS: each write gets an ETag of its own.
    };
    struct Link {
        uint64_t upload_us = 10'000;  // At most, and at least half of it.
        uint64_t fault_percent = 0;
        std::string slow_prefix = {};  // Writes of these keys take a minute.
        std::string refused_prefix = {};
        size_t objects_max = SIZE_MAX;  // Then the target is full.
        bool may_copy = true;
        bool may_delete = true;
    };
    struct Object {
        std::string content;
        Fields headers;
        uint64_t written_us = 0;
        uint64_t renamed_us = 0;  // Of a file. That raises its change time.
        std::string row = {};     // In a backup.
        pb::ChangeOrigin::Cause cause = pb::ChangeOrigin::REQUEST;
        bool is_multipart = false;  // It has one part, so its ETag is no MD5.
        std::string etag = {};      // With quotes, as the model serves it.
    };
    using Objects = std::map<std::string, Object>;

    TwoSites(uint64_t seed, Options options);

    // --- What users do
    void put(const std::string& site, const std::string& key);
    // Writes new content, if possible of the same size, with the metadata that the object has.
    void rewrite(const std::string& site, const std::string& key, bool is_multipart);
    void remove(const std::string& site, const std::string& key);
    void rename(const std::string& from, const std::string& to);  // At site a. Prefixes end with a slash.
    void copy(const std::string& from, const std::string& to);    // To a new key. A file gets no MD5, as in a mount.
    Objects back_up();
    void restore(const Objects& backup);  // Site a is lost, and created again.

    // --- What the operator does. The rule "a" replicates a to b, and the rule "b" the other way.
    Json::Value command(const std::string& action, const std::string& rule = "a", const std::string& json = "{}");
    bool await_sync(const std::string& rule, uint64_t seconds);  // As `status --wait`, whose success it checks.

    // --- Faults and time
    void crash_a_node();
    void age_last_scan();  // Of the rule "a", so that the periodic one is due.
    void pass(uint64_t seconds) { cluster_.runtime().run_for(seconds * 1'000'000); }

    const Objects& objects(const std::string& site) { return sites_[site]; }
    std::string keys(const std::string& site);  // Separated by spaces.
    void check(bool holds, const std::string& otherwise);

    RandomStream dice;
    Link link;
    uint64_t uploads = 0;
    uint64_t spares = 0;  // That were ever written.
    uint64_t object_requests = 0;
    uint64_t downloads = 0;
    std::string violation;  // The first.

 private:
    struct Node {
        Node(cluster::World world, const SiteOptions& options) : store(std::move(world), {}), feeds(store, options) {}
        s3::ObjectStore store;
        Service feeds;
    };

    void start(const std::string& id);
    void create(const std::string& site);
    void ask_root(Message request);
    void move_path(const std::string& from, const std::string& to);
    void discard(const std::string& site, const std::string& key);
    void note_removal(const std::string& site, const std::string& key);
    Task<> store(std::string site, std::string key, std::optional<Object> object);  // Needs the lock.
    Mutex::Lock lock();

    Task<ServiceResponse> send(OutsideCall call);
    Task<> deliver(OutsideCall call, uint64_t delay_us, std::function<void(ServiceResponse)> respond);
    Task<ServiceResponse> serve(const OutsideCall& call);
    Task<ServiceResponse> list(std::string site, Fields query, Fields headers);
    void check_change(const std::string& site, const std::string& key, const std::optional<Object>& next);

    const Options options_;
    SimCluster cluster_;
    SimGateways worlds_;
    std::optional<s3::ObjectStore> store_;  // On a node that never crashes, as is the next.
    std::optional<Site> site_;
    std::map<std::string, s3::BucketPointer> buckets_;
    std::map<std::string, Objects> sites_;
    Mutex writing_;
    uint64_t contents_ = 0;
    uint64_t opaque_etags_ = 0;
    // When users have put a content under a key, by the count of contents.
    std::map<std::pair<std::string, std::string>, std::vector<uint64_t>> placed_;
    std::set<std::string> discarded_;             // Contents that a user has deleted or replaced.
    std::map<std::string, uint64_t> removed_us_;  // Keys that site a has removed while its rule was deleting.
    std::set<std::string> pruned_;                // Keys of site b that the operator has given up.
    bool is_deleting_ = false;
    uint64_t confirmed_us_ = 0;
    uint64_t overwritable_ = 0;  // The last content that --overwrite-newer has covered.
    Errands requests_;
    std::map<std::string, Node> nodes_;
};

}  // namespace sandstore::feed
