// The S3 service of one node (docs/guides/s3.md). Every request takes the same way, in serve():
//
//   parse -> who is it? -> which operation? -> which bucket? -> may they? -> the operation -> the answer, or the error
//
// No content is read before "may they?". Like the other gates it stands on the loop beside the actors: it sees secrets,
// and all that an actor hears may be recorded.
#pragma once

#include "net/http_stream/http_door.h"
#include "services/access/gatekeeper.h"
#include "services/cluster/service_errors.h"
#include "services/objects/object_store.h"
#include "services/s3/bucket_traffic.h"
#include "services/s3/dialect.h"
#include "services/s3/protocol/signature.h"

namespace sandstore::feed {
class Service;
}

namespace sandstore::s3 {

class Call;
struct WebsiteOptions;

// A parameter of the URLs that the web console uses. With console_token() as its value, the console's origin needs no
// CORS rule.
inline constexpr const char* kFromPage = "x-sandstore-page";

struct GatewayOptions {
    std::string region = "us-east-1";
    std::string domain;                  // Under which hosts name buckets. Empty: none.
    std::shared_ptr<Gatekeeper> keeper;  // Null: the cluster has no identities,
    std::optional<AccessKey> root;       // and this is the only key.
    bool needs_tls = false;
    bool encrypts_disks = false;
    std::vector<std::string> hosts = {};  // Names that browsers may use without TLS, as is_own_host() takes them.
    uint16_t console_port = 0;            // Where browsers reach the web console on this host. 0: unknown.
    std::function<std::string()> console_key = {};  // A secret of the cluster that no web page can learn.
    bool is_minio_server = false;                   // `sandstore server`, which starts with MinIO's dialect.
    // These two matter only where Gateway::acts_as_minio().
    bool has_fixed_region = false;                  // Otherwise any is accepted, in signatures and for new buckets.
    pb::Bucket default_cors = {};                   // Its CORS rules apply to the buckets that have none.
    std::function<std::string()> incarnation = {};  // Of the cluster. See protocol/cluster_header.h.
    std::shared_ptr<feed::Service> feed = {};       // Null: there are no notifications.
};

// Returns the value of kFromPage that proves that `origin` is a web console of this cluster.
std::string console_token(const GatewayOptions& options, std::string_view origin);

class Gateway {
 public:
    Gateway(ObjectStore& store, GatewayOptions options);

    Task<> serve(HttpExchange& exchange) { return serve_call(exchange, nullptr); }
    Task<> serve_site(HttpExchange& exchange, const WebsiteOptions& sites) { return serve_call(exchange, &sites); }

    ObjectStore& store() { return store_; }
    BucketTraffic& traffic() { return traffic_; }
    const GatewayOptions& options() const { return options_; }
    const Directory& directory() const { return options_.keeper ? options_.keeper->cache().directory() : only_root_; }
    // Throws InvalidAccessKeyId and SignatureDoesNotMatch.
    std::shared_ptr<SigningKey> prove(const Guest& guest, const Claim& claim, const Request& request);

    ClusterDialect& dialect() { return dialect_; }
    // Whether regions, browsers and ListBuckets follow MinIO. With `sandstore server` they do so in either dialect.
    // `bucket` is null if the request has none.
    bool acts_as_minio(const Bucket* bucket) const;
    bool accepts_any_region() const { return !options_.has_fixed_region && acts_as_minio(nullptr); }
    // Returns the region that the request must be signed for, or an empty string if any is accepted.
    std::string_view signing_region(const Request& request) const;
    bool serves_any_host(const Bucket* bucket) const;  // Browsers may use any host name, and embed presigned links.
    const pb::Bucket& cors_of(const Bucket* bucket) const;

 private:
    Task<> serve_call(HttpExchange& exchange, const WebsiteOptions* sites);
    Task<> dispatch(Call& call);
    void measure(const Call& call, uint64_t took_us);

    ObjectStore& store_;
    const GatewayOptions options_;
    Dispatcher& dispatcher_;
    const Directory only_root_;
    ClusterDialect dialect_;
    uint64_t requests_;
    std::map<std::string, std::shared_ptr<SigningKey>> keys_;  // By access key: the one that proved it last.
    cluster::ServiceErrors errors_{"S3"};
    std::map<std::pair<std::string_view, int>, Histogram*> durations_;
    Counter& received_bytes_;
    Counter& sent_bytes_;
    BucketTraffic traffic_{store_.router()};
};

}  // namespace sandstore::s3
