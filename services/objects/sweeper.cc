#include "services/objects/sweeper.h"

#include "actors/objects/stored_blob.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/features.h"
#include "runtime/metrics.h"
#include "services/objects/blob_registration.h"
#include "services/objects/lifecycle.h"

namespace sandstore::s3 {
namespace {

using List = ObjectStore::List;

constexpr uint32_t kStepsAtOnce = 128;
constexpr uint64_t kTurnMaxUs = 300'000'000;
constexpr uint64_t kFirstTurnUs = 10'000'000;
constexpr uint32_t kTagsLevel = feature::kLifecycleTags;

class Sweep {
 public:
    Sweep(ObjectStore& store, BucketPointer bucket) : store_(store), bucket_(std::move(bucket)) {}

    // All members support the root group's level; a range's own log reaches it with a delay.
    Task<> learn_level() {
        const pb::ClusterStatus own = co_await store_.router().status(true);
        for (const pb::NodeStatus& node : own.nodes())
            level_ = std::max(level_, node.raft().configuration().feature_level());
    }

    // A gateway that fails after closing a block leaves its rows behind.
    Task<> register_leftovers() {
        if (level_ >= kBlobBlocksLevel) co_await register_all_blobs(store_.router(), bucket_->table());
    }

    Task<> through(List::Kind kind) {
        List list;
        list.set_kind(kind);
        list.set_limit(kStepsAtOnce);
        list.set_with_tags(true);
        pb::ObjectsRead page;
        do {
            page = co_await store_.list(bucket_, page.next(), list);
            bucket_ = co_await store_.buckets().renew(bucket_);  // A rule that was taken back deletes no more.
            if (kind == List::LOOSE && !page.entries().empty()) has_loose_blobs_ = true;
            std::vector<Task<>> steps;
            for (const pb::ObjectEntry& entry : page.entries()) {
                steps.push_back(kind == List::LOOSE ? reclaim(entry) : expire(entry, kind == List::UPLOADS));
            }
            for (const Task<>& step : steps) co_await step;
            co_await remove_garbage();
        } while (!page.next().empty());
    }

    bool has_loose_blobs() const { return has_loose_blobs_; }

 private:
    Task<> expire(const pb::ObjectEntry& entry, bool is_upload) {
        const pb::ObjectVersion& object = entry.object();
        const Lifecycle rules(bucket_->settings, store_.options().day_us);
        if (std::exchange(key_, entry.key()) != entry.key()) newer_ = 0;
        const Expiry expiry = is_upload        ? rules.of_upload(key_, object)
                              : entry.latest() ? rules.of_current(key_, object)
                                               : rules.of_noncurrent(key_, object, newer_++);
        if (store_.router().wall_us() < expiry.at_us) co_return;
        pb::ChangeObject step;
        if (is_upload) {
            step.set_abort_upload(object.sequence());
        } else {
            SANDSTORE_CHECK(!bucket_->is_directory(), "a lifecycle rule would delete the file ", entry.key());
            pb::ChangeObject::Delete& remove = *step.mutable_remove();
            remove.set_if_hidden(!entry.latest() || object.marker());
            remove.set_version(remove.if_hidden() ? version_of(object) : kCurrentVersion);
            remove.set_if_sequence(object.sequence());
            remove.set_not_before_us(expiry.at_us);
            if (level_ >= kTagsLevel) *remove.mutable_if_tags()->mutable_tags() = object.tags();
            if (level_ >= feature::kJournal) step.mutable_origin()->set_cause(pb::ChangeOrigin::LIFECYCLE);
        }
        const pb::ObjectChanged changed = co_await store_.change(bucket_, entry.key(), std::move(step));
        if (changed.refusal() == pb::REFUSAL_NONE) count(is_upload ? "upload" : "version");
    }

    // One that is reserved becomes garbage first, and waits as all garbage does: its writer may have a write under way.
    Task<> reclaim(const pb::ObjectEntry& entry) {
        SANDSTORE_CHECK(entry.has_loose(), "reclaiming a blob of ", entry.key(), " that is not listed as unused");
        const bool is_reserved = entry.loose().reserved();
        const uint64_t delay_us = is_reserved ? store_.options().abandon_delay_us : store_.options().reclaim_delay_us;
        if (store_.router().wall_us() < entry.loose().since_us() + delay_us) co_return;
        pb::ChangeObject step;
        if (is_reserved) {
            step.set_release(entry.blob());
        } else {
            // However short the delay is: a write that was under way may yet make the file.
            const bool may_come_again =
                store_.router().wall_us() < entry.loose().since_us() + 2 * store_.router().world().timeout_us;
            if (level_ >= kBlobBlocksLevel) {
                garbage_.add_removed(entry.blob());
                if (!may_come_again) forgotten_.push_back(row_of(row_of(entry.key()), RowKind::kLoose, entry.blob()));
                co_return;
            }
            Message removal;
            removal->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(
                blob_path(bucket_->table(), entry.blob()));
            const Message reply = co_await store_.router().ask_root(std::move(removal), pb::STATUS_ENOENT);
            if (status_of(reply).code() == pb::STATUS_OK) count("blob");
            if (may_come_again) co_return;
            step.set_forget(entry.blob());
        }
        co_await store_.change(bucket_, entry.key(), std::move(step));
    }

    Task<> remove_garbage() {
        if (garbage_.removed().empty()) co_return;
        pb::ChangeBlobs garbage = std::exchange(garbage_, {});
        std::vector<std::string> rows = std::exchange(forgotten_, {});
        const pb::MutationResult result = co_await change_blobs(store_.router(), bucket_->table(), std::move(garbage));
        count("blob", result.removed_blobs());
        co_await forget_rows(store_.router(), bucket_->table(), std::move(rows));
    }

    void count(const char* what, uint64_t items = 1) {
        MetricsRegistry& metrics = store_.router().world().dispatcher.metrics();
        metrics
            .counter("sandstore_s3_swept_total",
                     "Items removed by this node's background sweep (lifecycle rules and garbage collection).",
                     {{"what", what}})
            .add(items);
    }

    ObjectStore& store_;
    BucketPointer bucket_;
    uint32_t level_ = 0;
    pb::ChangeBlobs garbage_;             // Of the current page,
    std::vector<std::string> forgotten_;  // and the rows that go with it.
    bool has_loose_blobs_ = false;
    std::string key_;     // Of the entry before,
    uint64_t newer_ = 0;  // and its noncurrent versions so far.
};

// Nobody is asked, so it goes on when disks are full; and where only one node serves S3, each bucket comes to that.
bool is_due(const World& world, const Bucket& bucket, size_t buckets, bool is_busy, uint64_t turn) {
    const auto place =
        static_cast<uint64_t>(std::distance(world.nodes.begin(), world.nodes.find(world.dispatcher.node_id())));
    const bool is_idle = !is_busy && !bucket.settings.deleted() && bucket.settings.lifecycle().empty();
    return is_idle_bucket_due(bucket, is_idle ? buckets : 1, place, std::max<size_t>(world.nodes.size(), 1), turn);
}

void complain(Router& router, std::string_view bucket, const Error& error) {
    if (error.code == kNoSuchBucket) return;
    router.world().dispatcher.logger().write(LogLevel::kWarning, router.wall_us(), "s3",
                                             "Background sweep failed and will be retried",
                                             {{"bucket", bucket}, {"error", error.what()}});
}

}  // namespace

bool is_idle_bucket_due(const Bucket& bucket, uint64_t buckets, uint64_t place, uint64_t nodes, uint64_t turn) {
    const uint64_t rotations = std::max<uint64_t>((buckets / nodes + kIdleBucketsPerTurn - 1) / kIdleBucketsPerTurn, 1);
    // The gateways are evenly spaced over the period.
    return (crc32c(bucket.settings.id()) + turn + place * rotations) % (nodes * rotations) == 0;
}

Task<> sweep(ObjectStore& store, BucketPointer bucket, bool* has_loose_blobs) {
    if (bucket->settings.deleted()) {
        co_await store.buckets().bury(bucket->settings.name());
        co_return;
    }
    Sweep sweep(store, bucket);
    co_await sweep.learn_level();
    co_await sweep.register_leftovers();
    co_await sweep.through(List::LOOSE);
    if (has_loose_blobs != nullptr) *has_loose_blobs = sweep.has_loose_blobs();
    if (!bucket->settings.lifecycle().empty()) {
        if (!bucket->is_directory()) co_await sweep.through(List::VERSIONS);
        co_await sweep.through(List::UPLOADS);
    }
}

Task<> keep_sweeping(ObjectStore& store) {
    Router& router = store.router();
    const uint64_t turn_us =
        std::min(kTurnMaxUs, std::min(store.options().reclaim_delay_us, store.options().day_us) / 2);
    std::set<std::string> busy;  // Buckets that are swept until they have no loose blobs.
    std::map<std::string, BucketPointer> listed;
    const auto sweep_bucket = [&](std::string name) -> Task<> {
        bool has_loose_blobs = false;
        try {
            if (listed.contains(name)) co_await sweep(store, listed.at(name), &has_loose_blobs);
        } catch (const Error& error) {
            complain(router, name, error);
            if (error.code != kNoSuchBucket) throw;
        }
        if (has_loose_blobs) busy.insert(name);
    };
    ItemQueue sweeps(router,
                     {.slots = 2, .first_retry_us = std::min(turn_us, kFirstTurnUs), .longest_retry_us = turn_us},
                     sweep_bucket);
    // The first turn comes early, or a node that restarts often would never have one.
    uint64_t pause_us = std::min(turn_us, kFirstTurnUs);
    uint64_t turn = router.wall_us() / turn_us;
    const auto pause = [&] { return router.sleep(std::exchange(pause_us, turn_us)); };
    const auto round = [&]() -> Task<std::string> {
        const std::vector<BucketPointer> buckets = co_await store.buckets().list();
        const bool must_wait = co_await store.buckets().are_being_restored();
        std::set<std::string> changed = store.take_changed_buckets();
        changed.merge(std::exchange(busy, {}));
        listed.clear();
        for (const BucketPointer& bucket : buckets) {
            const std::string& name = bucket->settings.name();
            if (!must_wait) listed[name] = bucket;
            if (!must_wait && !sweeps.contains(name) &&
                is_due(router.world(), *bucket, buckets.size(), changed.contains(name), turn)) {
                sweeps.add(name);
            } else if (changed.contains(name)) {
                busy.insert(name);
            }
        }
        ++turn;
        co_return sweeps.failure();
    };
    const Task<> running = run_job(router.world().dispatcher, {"s3_lifecycle", pause, round});
    co_await running;
}

}  // namespace sandstore::s3
