#include "services/etcd/keyspace_metrics.h"

#include "actors/keyspace/keyspace_table.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kKeyspaceSampleUs = 3'000'000;
// While there is no keyspace, each sample is a lookup at the root group's leader. This bounds them to four a second.
constexpr uint64_t kKeyspaceLookupPerNodeUs = 250'000;

void publish_keyspace(const pb::KeyspaceResult& state, MetricsRegistry& metrics) {
    const auto set = [&metrics](std::string_view name, std::string_view help, auto value) {
        metrics.gauge(name, help).set(static_cast<double>(value));
    };
    set("sandstore_etcd_api_size_bytes", "Size of the etcd keys and their history.", state.size_bytes());
    set("sandstore_etcd_api_revision", "Newest revision of the etcd keyspace.", state.revision());
    set("sandstore_etcd_api_compact_revision", "Oldest revision that can be read.", state.compact_revision());
    set("sandstore_etcd_api_keys", "Keys in the etcd keyspace.", state.key_count());
    set("sandstore_etcd_api_leases", "Leases in the etcd keyspace.", state.lease_count());
}

Task<> store_limits(KeyspaceClient& client, pb::ChangeKeyspace::Limits limits) {
    pb::ChangeKeyspace change;
    change.set_open(true);
    *change.mutable_limits() = std::move(limits);
    co_await client.change(std::move(change));
}

}  // namespace

Task<> sample_keyspace(cluster::Router& router, KeyspaceClient& client, const WatchHub& watches,
                       pb::ChangeKeyspace::Limits limits) {
    MetricsRegistry& metrics = router.world().dispatcher.metrics();
    metrics.gauge("sandstore_etcd_api_quota_bytes", "Size of the etcd keyspace at which puts are refused.")
        .set(static_cast<double>(limits.quota_bytes()));
    Gauge& watchers = metrics.gauge("sandstore_etcd_api_watchers", "Watches of etcd keys on this node.");
    publish_keyspace({}, metrics);
    Errands updates;
    uint64_t next_lookup_us = 0;
    while (true) {
        co_await router.sleep(kKeyspaceSampleUs);
        watchers.set(static_cast<double>(watches.size()));
        if (router.now_us() < next_lookup_us) continue;
        const cluster::Location found = co_await router.locate(keyspace::kTable, cluster::GroupClient::Order::kRead);
        if (!found.group) {
            publish_keyspace({}, metrics);
            next_lookup_us = router.now_us() + kKeyspaceLookupPerNodeUs * router.world().nodes.size();
        }
        if (found.nodes.empty()) continue;
        Message query;
        query->mutable_query()->set_stale(true);
        query->mutable_query()->mutable_read_keyspace()->set_sees_import(true);
        const Message reply = co_await router.ask_node(found.nodes.front(), pb::ACTOR_FILES, found.group->record().id(),
                                                       std::move(query));
        if (reply->query_result().has_keyspace()) publish_keyspace(reply->query_result().keyspace(), metrics);
        const uint64_t import_quota = reply->query_result().keyspace().quota_bytes();
        if (import_quota != 0 && import_quota != limits.quota_bytes()) updates.add(store_limits(client, limits));
    }
}

}  // namespace sandstore::etcd
