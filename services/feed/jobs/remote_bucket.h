// The target of a replication rule: a prefix of a bucket in any S3 service, addressed by path. It does not retry,
// but follows redirects, and sends nothing before the time that a Retry-After has named. A Sandstore cluster is
// known by its identity, and probe() finds it at another of its addresses if the one in use fails.
#pragma once

#include "net/curl/response_policy.h"
#include "runtime/async/job_runner.h"
#include "services/feed/jobs/replica.h"
#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"
#include "services/s3/protocol/bucket_route.h"
#include "services/s3/protocol/signature.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {

struct RemoteRefusal : std::runtime_error {
    explicit RemoteRefusal(const ServiceResponse& response);

    bool is_transient() const { return ResponseClass{kind}.is_transient(); }

    int code;
    ResponseClass::Kind kind;
    std::string region;  // That the service expects. Empty: it names none.
};

struct RemoteSilence : Outage {
    RemoteSilence(const std::string& origin, const ServiceResponse& response);

    bool is_untrusted;  // The service's certificate did not verify.
};

inline constexpr const char* kCopySourceHeader = "x-amz-copy-source";

struct ListedObject {
    uint64_t size = 0;
    std::string etag;
    uint64_t modified_us = 0;
};

// An upload appends the start of its body's MD5 to the stamp, because that is computed outside the event loop.
struct RemoteRequest {
    std::string method;
    std::optional<std::string> key;  // Below the prefix. Nothing: the bucket itself.
    Fields query = {};
    Fields headers = {};
    std::string body = {};
    std::shared_ptr<std::string> sent_stamp = {};  // If it is set, it has the whole stamp once the response has come.
};

// Tasks throw RemoteRefusal, or Outage if there is no response. It must outlive them.
class RemoteBucket {
 public:
    struct Page {
        std::map<std::string, ListedObject> objects;
        std::optional<std::string> last;  // Nothing: no more follow.
    };

    struct Version {
        std::string id;
        uint64_t size = 0;
        std::string etag;
    };
    struct Versions {
        std::vector<Version> versions;  // The newest first, without delete markers.
        bool is_complete = false;       // The key has no others.
    };

    // Throws cluster::Error if the secret is unreadable.
    RemoteBucket(Site& site, const ReplicationRule& rule, KnownTarget known = {});

    // Within the rule's bandwidth. A 404 to HEAD or DELETE is no failure. Conditions are dropped for a service that
    // does not implement them.
    Task<ServiceResponse> call(RemoteRequest request);
    Task<Page> list(std::string below, std::string after);
    Task<std::optional<Replica>> head(std::string key, std::string old_version_id = "");
    // The last few noncurrent versions of a key. None are known if the rule's key may not list them.
    Task<Versions> earlier_versions(std::string key);
    Task<std::string> read(const Replica& replica, uint64_t offset, uint64_t length);
    Task<std::string> tags(std::string key);  // As in kTaggingHeader.
    std::string path_of(const std::optional<std::string>& key) const;
    std::string copy_source_of(const Replica& replica) const;  // For kCopySourceHeader.
    Task<> abort_uploads(std::string key);                     // As far as the service allows it.
    // Checks that the bucket can be listed, and returns its kPlacesHeader (replication_rule.h).
    Task<std::string> probe(bool asks_for_sent = false);
    const KnownTarget& known() const { return known_; }
    // A request has failed since the last probe, and another address may serve it.
    bool wants_probe() const { return has_failed_ && !known_.cluster.empty(); }
    // If the known cluster responds nowhere, probe() takes whichever service is at the rule's URL for the target.
    // Otherwise it does so only if that URL was the address in use, as after a restore or a recovery of the target.
    void accept_successor() { accepts_successor_ = true; }
    const std::string& sent() const { return sent_; }  // See sent_objects.h.
    uint64_t clock_us() const { return clock_us_; }    // The target's time at the last probe, in whole seconds.
    // False if sent() is from an earlier probe than the last one that has asked for it.
    bool is_sent_current() const { return is_sent_current_; }
    // Whether its settings say so, and the last write has not shown otherwise by creating no version.
    bool keeps_versions() const { return rule_.is_two_way || (has_versioning_ && !has_written_without_version_); }
    void note_versioning(bool is_enabled);
    // As of the last probe. Below the feature level, a node of an earlier release may run the rule too, and the target
    // would take its replicas for clients' writes.
    bool uses_lineages() const { return uses_lineages_; }
    // As of the last probe: a Sandstore target ignores lineages, because the key lacks the permission.
    bool is_lineage_denied() const { return uses_lineages_ && is_lineage_denied_; }
    bool is_full() const { return site_.router.now_us() < full_until_us_; }
    // Whether the bucket was found missing since the last call. One that is created again has no replicas.
    bool take_was_missing() { return std::exchange(was_missing_, false); }

 private:
    enum class Presence : uint8_t { kKnownCluster, kAnotherService, kNone };

    const std::string& origin() const { return known_.detour.empty() ? rule_.url : known_.detour; }
    RemoteRequest probe_request() const;
    Task<std::string> probe_origin(bool asks_for_sent);
    Task<Presence> look_at(std::string origin);
    Task<bool> relocate();  // Returns whether there is a new address or target to try.
    void move_to(const std::string& origin);
    Task<> wait_for_link(uint64_t bytes);
    Task<ServiceResponse> send(RemoteRequest* request);  // Takes the body, as does the next.
    OutsideCall call_on(const s3::BucketRoute& route, const std::string& path, RemoteRequest* request) const;

    Site& site_;
    const ReplicationRule rule_;
    const std::string prefix_;
    const s3::Credential credential_;
    KnownTarget known_;
    s3::BucketRoute route_{origin(), rule_.region};
    bool has_failed_ = false;
    bool accepts_successor_ = false;
    std::string absence_;          // Not empty: the last search found only another cluster, at the rule's URL.
    uint64_t next_search_us_ = 0;  // No other address is tried before this time,
    uint64_t next_return_us_ = 0;  // and during a detour the rule's URL not before this one.
    uint64_t paused_until_us_ = 0;
    uint64_t small_free_us_ = 0;
    bool was_missing_ = false;
    bool knows_conditions_ = true;
    bool uses_lineages_ = false;
    bool is_lineage_denied_ = false;
    bool has_versioning_ = false;
    bool has_written_without_version_ = false;
    uint64_t clock_us_ = 0;
    uint64_t link_free_us_ = 0;
    uint64_t full_until_us_ = 0;
    std::string sent_ = rule_.target_sent;
    bool is_sent_current_ = false;
};

}  // namespace sandstore::feed
