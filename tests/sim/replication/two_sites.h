// Two sites, "a" and "b", as two buckets of one simulated cluster. Replication reaches them through a model of an S3
// service, which delays, refuses and repeats requests, loses responses, and applies requests after their sender has
// given up or crashed. Each change that a rule makes is checked against what users have done.
//
// Every content is unique, and begins with a number that rises with time, unless it is empty. Not covered: tags,
// mounts, a rollback of disks, a wrong clock at site a, and the lineage of delete markers.
#pragma once

#include "services/feed/jobs/replica.h"
#include "services/feed/jobs/service.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/s3/protocol/signature.h"
#include "tests/sim/search/sim_gateways.h"

namespace sandstore::feed {

inline constexpr std::string_view kModelUrl = "http://s3.test/site-";
// Each bucket begins with this configuration, and its rule must stay.
inline constexpr std::string_view kOperatorsLifecycle =
    "<LifecycleConfiguration><Rule><ID>scratch</ID><Status>Enabled</Status><Filter><Prefix>a&amp;b/</Prefix></Filter>"
    "<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>";

class TwoSites {
 public:
    struct Options {
        bool of_directory = false;  // Site a is a directory bucket.
        uint64_t journal_bytes = journal::kDefaultBytes;
        bool has_opaque_etags = false;  // Site b encrypts as with SSE-KMS: each write gets an ETag of its own.
        bool has_versions = false;      // The service supports versioning, except for a directory.
        bool has_lineage = false;       // The service is Sandstore, and passes lineages to the real state machine.
        bool has_parts = false;         // Replicas have parts of a few bytes, and most objects need several.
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
        size_t part_bytes = 0;  // Not 0: it was uploaded in parts, so its ETag is no MD5.
        std::string etag = {};  // With quotes, as the model serves it.
        std::string version_id = "null";
        pb::Lineage lineage = {};  // That a rule's request has sent, until it is stored.
        uint64_t written_at = 0;   // When a user wrote it at its site, by the count of contents. 0: a rule did.
    };
    using Objects = std::map<std::string, Object>;

    TwoSites(uint64_t seed, Options options);
    ~TwoSites();

    // --- What users do
    void put(const std::string& site, const std::string& key);
    // Writes new content, if possible of the same size, with the metadata that the object has.
    void rewrite(const std::string& site, const std::string& key, bool is_multipart);
    void make_empty(const std::string& key);               // At site a.
    void touch(const std::string& key, int64_t offset_s);  // Sets a file's time, relative to now.
    void restore_version(const std::string& key);          // At site b: copies the last old version, if any.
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
    void age_last_scan();                // Of the rule "a", so that the periodic one is due.
    void shift_clock(int64_t offset_s);  // Of site b, as its S3 service shows it.
    void suspend_versioning();           // At site b.
    void pass(uint64_t seconds) { cluster_.runtime().run_for(seconds * 1'000'000); }

    const Objects& objects(const std::string& site) { return sites_[site]; }
    std::string keys(const std::string& site);  // Separated by spaces.
    bool is_versioned(const std::string& site) { return settings_[site].versioning == "Enabled"; }
    void check(bool holds, const std::string& otherwise);
    // Each object that a site has had since it got versioning can still be read, and will not expire for 30 days.
    void check_history();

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

    struct Settings {
        std::string versioning;  // The status. Empty: it was never enabled.
        std::string lifecycle;   // The document.
    };
    struct Upload {
        Fields headers;
        std::map<uint64_t, std::string> parts = {};
    };
    struct ModelRequest {
        std::string method;
        std::string site;
        std::string key;
        Fields query;
        Fields headers;
        std::string body;
    };
    using SiteKey = std::pair<std::string, std::string>;

    static std::string other_site(const std::string& site) { return site == "a" ? "b" : "a"; }
    std::string new_content();
    void write(const std::string& site, const std::string& key, Object object);  // As a user. Needs the lock.
    void keep_version(const std::string& site, const std::string& key);          // Before the key changes.
    uint64_t clock_of(const std::string& site, uint64_t true_us) const;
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
    Task<ServiceResponse> serve_object(ModelRequest request);
    Task<ServiceResponse> head(const ModelRequest& request, Object* object);
    Task<ServiceResponse> commit(ModelRequest request, std::optional<Object> next);
    Task<ServiceResponse> serve_upload(ModelRequest request);
    ServiceResponse serve_setting(const ModelRequest& request);
    ServiceResponse list_versions(const std::string& site, const std::string& key);
    Object* find(const std::string& site, const std::string& key, const std::string& version_id);
    std::optional<std::string> sent_content(ModelRequest* request);  // Nothing: the source of a copy has changed.
    Task<ServiceResponse> list(std::string site, Fields query, Fields headers);
    void check_change(const std::string& site, const std::string& key, const std::optional<Object>& next);
    void check_overwrite(const std::string& site, const std::string& key, const Object& next);

    const Options options_;
    SimCluster cluster_;
    SimGateways worlds_;
    std::optional<s3::ObjectStore> store_;  // On a node that never crashes, as is the next.
    std::optional<Site> site_;
    std::map<std::string, s3::BucketPointer> buckets_;
    std::map<std::string, Objects> sites_;
    std::map<std::string, Settings> settings_;
    std::map<SiteKey, std::vector<Object>> old_versions_;         // The newest first.
    std::map<SiteKey, std::set<std::string>> protected_;          // The contents that a key has had under versioning.
    std::map<SiteKey, std::map<std::string, uint64_t>> arrived_;  // When a key last got each content, as `placed_`.
    std::map<std::string, Upload> uploads_;
    std::set<std::string> touched_;  // Contents whose files have had a wrong time.
    int64_t clock_offset_us_ = 0;
    bool has_shifted_clock_ = false;
    uint64_t model_ids_ = 0;  // Of versions and uploads.
    const uint64_t usual_part_bytes_ = simulated_part_bytes;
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
