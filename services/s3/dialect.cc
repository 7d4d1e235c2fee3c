#include "services/s3/dialect.h"

#include "actors/root/cluster_dialect.h"
#include "runtime/features/objects.h"
#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kDialectAttemptUs = 2'000'000;
constexpr uint64_t kDialectPauseUs = 50'000;

}  // namespace

ClusterDialect::ClusterDialect(ObjectStore& store, Gatekeeper* keeper, pb::Dialect initial)
    : store_(store),
      initial_(initial),
      timers_(store.router().world().sleep),
      own_cache_(store.router().world().dispatcher, std::bind_front(&DelayedCalls::after, &timers_)),
      cache_(keeper != nullptr ? keeper->cache() : own_cache_) {}

std::optional<pb::Dialect> ClusterDialect::stored() const {
    const auto found = cache_.directory().records().find(kDialectRecord);
    if (found == cache_.directory().records().end()) return std::nullopt;
    return dialect_in_record(found->second.text) == kMinioDialect ? pb::DIALECT_MINIO : pb::DIALECT_AWS;
}

Task<> ClusterDialect::refresh() {
    if (cache_.is_fresh() || cache_.is_cut_off()) co_return;
    const Awaited<bool> renewed;
    cache_.renew(0, renewed.callback());
    co_await renewed;
}

Task<> ClusterDialect::renew() {
    const Awaited<bool> renewed;
    cache_.renew(store_.router().world().timeout_us, renewed.callback());
    const bool is_known = co_await renewed;
    if (!is_known) fail(kUnavailable, "This node cannot reach a majority. Try another node.");
}

// Merely looking stores nothing, or the default would keep a restore from bringing the old server's choice.
Task<pb::Dialect> ClusterDialect::read() {
    const bool is_initial = co_await takes_initial();
    co_await renew();
    co_return stored().value_or(is_initial ? initial_ : pb::DIALECT_AWS);
}

Task<pb::Dialect> ClusterDialect::settle() {
    const bool is_initial = co_await takes_initial();
    if (is_initial) co_await store(initial_, false);
    co_await renew();
    co_return last_known();
}

// Whether the cluster has never had a bucket, and can store a dialect. The caller renews the record afterwards, because
// that is stored no later than the table of buckets is created.
Task<bool> ClusterDialect::takes_initial() {
    if (initial_ == pb::DIALECT_AWS || stored()) co_return false;
    Router& router = store_.router();
    const std::vector<pb::Group> table = co_await router.groups(kBucketsTable);
    if (!table.empty()) co_return false;
    // A new cluster's first leader may have yet to raise the feature level.
    for (const Deadline deadline(router, router.world().timeout_us);;) {
        const bool is_raised = co_await store_.directories().has_level(feature::kObjects);
        if (is_raised) break;
        if (deadline.has_passed()) fail(kUnavailable, "The cluster is starting. Try again.");
        co_await router.sleep(kDialectPauseUs);
    }
    const bool is_supported = co_await store_.directories().has_level(feature::kDialect);
    co_return is_supported;
}

Task<> ClusterDialect::set(pb::Dialect dialect) {
    const bool is_supported = co_await store_.directories().has_level(feature::kDialect);
    if (!is_supported) {
        fail(kNotImplemented, str_cat("Choosing a dialect requires feature level ", feature::kDialect,
                                      ". Upgrade all nodes, then run `sandstore cluster raise-features`."));
    }
    co_await store(dialect, true);
    co_await store_.router().sleep(DirectoryCache::kKnownEverywhereUs);
}

Task<> ClusterDialect::store(pb::Dialect dialect, bool replaces) {
    Router& router = store_.router();
    for (const Deadline deadline(router, router.world().timeout_us);;) {
        co_await renew();
        if (stored() == dialect || (stored() && !replaces)) co_return;
        Message request;
        pb::ChangeIdentities& change = *request->mutable_mutation()->mutable_change_identities();
        change.set_version(cache_.directory().version());
        change.add_records()->set_path(kDialectRecord);
        change.mutable_records(0)->set_json(dialect_record(kDialectNames[dialect]));
        const Awaited<pb::Status> ended;
        ask_first_group(router.world().dispatcher, std::move(request), kDialectAttemptUs,
                        [done = ended.callback()](const pb::Status& status, const Message&) { done(status); });
        const pb::Status status = co_await ended;
        if (status.code() == pb::STATUS_OK) co_return;
        if (status.code() == pb::STATUS_ENOSPC) demand(status);
        if (deadline.has_passed())
            fail(kUnavailable, str_cat("The dialect may or may not have been stored: ", status.message()));
        co_await router.sleep(kDialectPauseUs);
    }
}

}  // namespace sandstore::s3
