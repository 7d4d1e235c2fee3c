#include "services/feed/jobs/site.h"

#include "actors/objects/feed_table.h"
#include "services/crypto/reseal.h"
#include "services/s3/protocol/cluster_header.h"

namespace sandstore::feed {
namespace {

constexpr uint32_t kRemovedRowsPerPage = 250;
constexpr const char* kSecretPurpose = "change feed";

}  // namespace

Json::Value json_in(const pb::TableRow& row) {
    std::string error;
    Json::Value json = parse_json(row.value(), &error).value_or(Json::Value());
    return json.isObject() ? json : Json::Value(Json::objectValue);
}

Site::Site(s3::ObjectStore& objects, SiteOptions given)
    : TaskOwner("Site"),
      store(objects),
      router(objects.router()),
      options(std::move(given)),
      rows(router, kFeedTable) {}

Task<Document> Site::get(std::string key) const {
    const pb::TableRow row = co_await rows.get(std::move(key));
    co_return Document{json_in(row), row.version()};
}

Task<Documents> Site::list(std::string prefix) const {
    const std::vector<pb::TableRow> found = co_await rows.list(prefix, behind_prefix(prefix), false);
    Documents documents;
    for (const pb::TableRow& row : found)
        documents[row.key().substr(prefix.size())] = {json_in(row), row.version(), row.heartbeat()};
    co_return documents;
}

Task<> Site::put(std::string key, Document document) const {
    pb::ChangeRows request;
    cluster::add_condition(&request, key, document.version);
    document.json.isNull() ? cluster::add_removal(&request, key)
                           : cluster::add_put(&request, key, json_line(document.json));
    const pb::RowsChanged changed = co_await rows.change(std::move(request));
    if (changed.refused()) cluster::fail(cluster::kOverloaded, "Another request has changed this setting. Try again.");
}

Task<Documents> Site::list_page(std::string prefix, std::string after, uint32_t limit) const {
    Message query;
    pb::ReadRows& wanted = *query->mutable_query()->mutable_read_rows();
    wanted.mutable_range()->set_from(prefix + after + '\0');
    wanted.mutable_range()->set_to(behind_prefix(prefix));
    wanted.set_limit(limit);
    Documents documents;
    try {
        const Message reply = co_await router.ask_table(kFeedTable, prefix, std::move(query));
        for (const pb::TableRow& row : reply->query_result().rows().rows())
            documents[row.key().substr(prefix.size())] = {json_in(row), row.version()};
    } catch (const cluster::Error& error) {
        if (error.code != cluster::kNoSuchTable) throw;
    }
    co_return documents;
}

Task<> Site::remove_all(std::string prefix, std::string kept_prefix) const {
    Documents page = co_await list_page(prefix, "", kRemovedRowsPerPage);
    while (!page.empty()) {
        pb::ChangeRows request;
        std::string after;
        for (const auto& row : page) {
            const bool is_kept = !kept_prefix.empty() && (prefix + row.first).starts_with(kept_prefix);
            after = is_kept ? behind_prefix(kept_prefix).substr(prefix.size()) : row.first;
            if (!is_kept) cluster::add_removal(&request, prefix + row.first);
        }
        if (!request.changes().empty()) co_await rows.change(std::move(request));
        page = co_await list_page(prefix, after, kRemovedRowsPerPage);
    }
}

Task<> Site::demand_level() const {
    const bool has_journals = co_await store.directories().has_level(feature::kJournal);
    if (!has_journals) {
        cluster::fail(s3::kNotImplemented,
                      "Notifications and replication require a higher feature level. Upgrade all "
                      "nodes, and run `sandstore cluster raise-features`.");
    }
}

Task<s3::BucketPointer> Site::find_bucket(std::string name, std::string id) const {
    try {
        s3::BucketPointer bucket = co_await store.buckets().find(std::move(name));
        if (bucket->settings.id() == id) co_return bucket;
    } catch (const cluster::Error& error) {
        if (error.code != s3::kNoSuchBucket) throw;
    }
    co_return nullptr;
}

void Site::set_secret(const std::string& secret, Json::Value* definition) const {
    (*definition)["secret"] = encrypt(secret, (*definition)["url"].asString(), (*definition)["secret"].asString());
}

std::string Site::secret_of(const Json::Value& definition) const {
    return decrypt(definition["secret"].asString(), definition["url"].asString());
}

std::string Site::encrypt(const std::string& secret, const std::string& url, const std::string& stored) const {
    if (options.keys.empty()) cluster::fail(s3::kInvalidRequest, "this node has no key to encrypt the secret with");
    return reseal_secret(options.keys.at(0), {kSecretPurpose, secret}, url, stored);
}

std::string Site::decrypt(const std::string& encrypted, const std::string& url) const {
    for (const ClusterKey& key : options.keys) {
        if (auto secret = key.open_secret(kSecretPurpose, url, encrypted)) return *secret;
    }
    cluster::fail(s3::kInvalidRequest, "its secret was encrypted with another cluster key or root key; set it again");
}

std::string Site::cluster() const {
    return s3::cluster_header_value(options.incarnation());
}

}  // namespace sandstore::feed
