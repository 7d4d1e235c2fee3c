// What the notifications and the replication of one node share: the cluster, their table, and the way out.
//
// The table has these rows. All values are JSON objects.
//
//   define/KIND/NAME        a webhook target or a replication rule, with its encrypted secret
//   lease/KIND/NAME         the state of its job, and that job's lease
//   notify/BUCKET_ID        a bucket's notification configuration
//   aside/NAME/NUMBER       an event that a webhook keeps refusing
//   gap/NAME/BUCKET         a loss of events that a webhook's job has yet to count
//   conflict/NAME/...       a conflict that a two-way rule lists (conflict_log.h)
//   delete/NAME/...         a rule's pending delete (replication_state.h)
//   request/NAME/...        the scans and confirmations that commands have asked of a rule
//   verified/NAME/KEY       the ETags of two objects whose data a rule has found equal (verified_pairs.h)
#pragma once

#include "net/curl/outside_call.h"
#include "runtime/json/strict_json.h"
#include "runtime/task_owner.h"
#include "services/cluster/rows.h"
#include "services/crypto/cluster_key.h"
#include "services/feed/journal_client.h"
#include "services/objects/object_store.h"

namespace sandstore::feed {

inline constexpr const char* kWebhook = "webhook";
inline constexpr const char* kReplication = "replication";
inline constexpr const char* kDefinitionRows = "define/";
inline constexpr const char* kLeaseRows = "lease/";
inline constexpr const char* kNotificationRows = "notify/";
inline constexpr const char* kAsideRows = "aside/";
inline constexpr const char* kConflictRows = "conflict/";
inline constexpr const char* kDeleteRows = "delete/";
inline constexpr const char* kRequestRows = "request/";
inline constexpr const char* kVerifiedRows = "verified/";

struct SiteOptions {
    std::vector<ClusterKey> keys;  // The first one encrypts secrets, and any decrypts them.
    std::function<std::string()> incarnation;
    std::string region;
    uint64_t journal_bytes = journal::kDefaultBytes;
};

struct Document {
    Json::Value json = Json::objectValue;
    uint64_t version = 0;    // Of its row. 0: there is none.
    uint64_t heartbeat = 0;  // As in pb::TableRow. Only list() sets it.
};
using Documents = std::map<std::string, Document>;

// Tasks throw cluster::Error. The store must outlive this, and this its tasks.
class Site : public TaskOwner {
 public:
    Site(s3::ObjectStore& objects, SiteOptions given);

    Task<Document> get(std::string key) const;
    Task<Documents> list(std::string prefix) const;  // By the rest of their keys. `prefix` ends with a slash.
    Task<Documents> list_page(std::string prefix, std::string after, uint32_t limit) const;  // Empty only at the end.
    // Compare-and-swap on the document's version. A null value removes the row. Throws kOverloaded after a conflict.
    Task<> put(std::string key, Document document) const;
    Task<> remove_all(std::string prefix, std::string kept_prefix = "") const;
    Task<> demand_level() const;  // That has journals.
    // Returns null if that bucket was deleted, even if another one has its name.
    Task<s3::BucketPointer> find_bucket(std::string name, std::string id) const;

    // The secret opens only together with the definition's URL. `stored` is the encrypted secret that it replaces.
    std::string encrypt(const std::string& secret, const std::string& url, const std::string& stored = "") const;
    std::string decrypt(const std::string& encrypted, const std::string& url) const;
    void set_secret(const std::string& secret, Json::Value* definition) const;
    std::string secret_of(const Json::Value& definition) const;
    std::string cluster() const;  // Changes with a restore into a new cluster, and with a forced recovery.

    Task<ServiceResponse> send(OutsideCall call) const { return router.world().send(std::move(call)); }

    s3::ObjectStore& store;
    cluster::Router& router;
    const SiteOptions options;
    const cluster::Rows rows;
};

Json::Value json_in(const pb::TableRow& row);  // An empty object if it is none.

}  // namespace sandstore::feed
