#include "services/objects/sweeper.h"

#include <memory>
#include <optional>

#include "actors/objects/stored_blob.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/features.h"
#include "services/objects/blob_registration.h"
#include "services/objects/lifecycle.h"
#include "services/objects/lifecycle_pass.h"
#include "services/objects/lifecycle_runner.h"

namespace sandstore::s3 {
namespace {

using List = ObjectStore::List;

constexpr uint32_t kStepsAtOnce = 128;
constexpr uint64_t kTurnMaxUs = 300'000'000;
constexpr uint64_t kFirstTurnUs = 10'000'000;
// Items expire at midnight, so one lifecycle pass a day suffices. One that lists no more than this may run in any turn.
constexpr uint64_t kShortPassEntries = 1000;

// All members support the root group's level; a range's own log reaches it with a delay.
Task<uint32_t> read_feature_level(Router& router) {
    const pb::ClusterStatus own = co_await router.status(true);
    uint32_t level = 0;
    for (const pb::NodeStatus& node : own.nodes()) level = std::max(level, node.raft().configuration().feature_level());
    co_return level;
}

// Returns a number that changes with any row of the table, or nothing if a range does not tell.
Task<std::optional<uint64_t>> read_rows_hash(Router& router, std::string table) {
    uint64_t sum = 0;
    std::string from;
    do {
        Message query;
        query->mutable_query()->mutable_read_objects()->set_key(from);
        query->mutable_query()->mutable_read_objects()->mutable_usage();
        const Message reply = co_await ask_bucket(router, table, from, std::move(query));
        const pb::ObjectsRead& range = reply->query_result().objects();
        if (!range.has_rows_hash()) co_return std::nullopt;
        sum += range.rows_hash();
        from = range.next();
    } while (!from.empty());
    co_return sum;
}

class BlobSweep {
 public:
    BlobSweep(ObjectStore& store, BucketPointer bucket, uint32_t level)
        : store_(store), bucket_(std::move(bucket)), level_(level) {}

    // Returns when the next loose blob is due.
    Task<uint64_t> run() {
        // A gateway that fails after closing a block leaves its rows behind.
        if (level_ >= kBlobBlocksLevel) co_await register_all_blobs(store_.router(), bucket_->table());
        List list;
        list.set_kind(List::LOOSE);
        list.set_limit(kStepsAtOnce);
        pb::ObjectsRead page;
        do {
            page = co_await store_.list(bucket_, page.next(), list);
            bucket_ = co_await store_.buckets().renew(bucket_);
            std::vector<Task<>> steps;
            for (const pb::ObjectEntry& entry : page.entries()) steps.push_back(reclaim(entry));
            for (const Task<>& step : steps) co_await step;
            co_await remove_garbage();
        } while (!page.next().empty());
        co_return due_us_;
    }

 private:
    // One that is reserved becomes garbage first, and waits as all garbage does: its writer may have a write under way.
    Task<> reclaim(const pb::ObjectEntry& entry) {
        SANDSTORE_CHECK(entry.has_loose(), "reclaiming a blob of ", entry.key(), " that is not listed as unused");
        const bool is_reserved = entry.loose().reserved();
        const uint64_t delay_us = is_reserved ? store_.options().abandon_delay_us : store_.options().reclaim_delay_us;
        const uint64_t since_us = entry.loose().since_us();
        const uint64_t now_us = store_.router().wall_us();
        // A row that outlasts its step is looked at again at twice its age, or when it can be forgotten.
        const uint64_t settled_us = since_us + 2 * store_.router().world().timeout_us;
        const bool is_due = now_us >= since_us + delay_us;
        due_us_ = std::min(due_us_, is_due ? std::min(2 * now_us - since_us, settled_us) : since_us + delay_us);
        if (!is_due) co_return;
        pb::ChangeObject step;
        if (is_reserved) {
            step.set_release(entry.blob());
        } else {
            // However short the delay is: a write that was under way may yet make the file.
            const bool may_come_again = now_us < settled_us;
            if (level_ >= kBlobBlocksLevel) {
                garbage_.add_removed(entry.blob());
                if (!may_come_again) forgotten_.push_back(row_of(row_of(entry.key()), RowKind::kLoose, entry.blob()));
                co_return;
            }
            Message removal;
            removal->mutable_mutation()->mutable_remove_file()->mutable_at()->set_path(
                blob_path(bucket_->table(), entry.blob()));
            const Message reply = co_await store_.router().ask_root(std::move(removal), pb::STATUS_ENOENT);
            if (status_of(reply).code() == pb::STATUS_OK) count_swept(store_, "blob");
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
        count_swept(store_, "blob", result.removed_blobs());
        co_await forget_rows(store_.router(), bucket_->table(), std::move(rows));
    }

    ObjectStore& store_;
    BucketPointer bucket_;
    const uint32_t level_;
    pb::ChangeBlobs garbage_;             // Of the current page,
    std::vector<std::string> forgotten_;  // and the rows that go with it.
    uint64_t due_us_ = UINT64_MAX;
};

// What a gateway remembers of a bucket, so that it does not list rows again that are unchanged and not due.
struct SweepRecord {
    std::optional<uint64_t> rows_hash;  // Before the last sweep.
    uint64_t blobs_due_us = UINT64_MAX;
    LifecyclePass pass;
    uint64_t pass_settings_version = 0;
    bool has_changed_since_pass = false;
    uint64_t day = 0;                         // Of the last sweep, or the one on which its pass began.
    std::shared_ptr<LifecycleRunner> runner;  // While the bucket has rules. It outlasts a sweep that fails.

    bool needs_pass(const Bucket& bucket, uint64_t now_us, uint64_t day_us) const {
        if (!has_lifecycle(bucket.settings)) return false;
        if (pass_settings_version != bucket.version || pass.must_repeat) return true;
        if (runner && runner->has_unfinished_pass()) return true;
        return (has_changed_since_pass || now_us >= pass.due_us) &&
               (day != now_us / day_us || pass.listed <= kShortPassEntries);
    }

    // On a new day, only the ranges can tell whether other gateways have changed the bucket.
    bool has_work(const Bucket& bucket, ObjectStore& store) const {
        const uint64_t now_us = store.router().wall_us();
        const uint64_t day_us = store.options().day_us;
        return now_us >= blobs_due_us || needs_pass(bucket, now_us, day_us) ||
               (has_lifecycle(bucket.settings) && day != now_us / day_us);
    }
};

Task<SweepRecord> sweep_again(ObjectStore& store, BucketPointer bucket, SweepRecord record) {
    if (bucket->settings.deleted()) {
        co_await store.buckets().bury(bucket->settings.name());
        co_return SweepRecord();
    }
    const uint64_t now_us = store.router().wall_us();
    const std::optional<uint64_t> hash = co_await read_rows_hash(store.router(), bucket->table());
    const bool has_changed = std::exchange(record.rows_hash, hash) != hash || !hash;
    record.has_changed_since_pass |= has_changed;
    const bool needs_pass = record.needs_pass(*bucket, now_us, store.options().day_us);
    record.day = now_us / store.options().day_us;
    if (!has_changed && !needs_pass && now_us < record.blobs_due_us) co_return record;

    const uint32_t level = co_await read_feature_level(store.router());
    BlobSweep blobs(store, bucket, level);
    record.blobs_due_us = co_await blobs.run();
    if (!needs_pass) co_return record;
    const auto ended = co_await record.runner->run(bucket, level, hash.value_or(0));
    if (!ended) co_return record;
    record.pass = ended->pass;
    record.pass_settings_version = ended->settings_version;
    record.has_changed_since_pass = ended->rows_hash != hash.value_or(0);
    record.day = std::min(record.day, ended->day);
    co_return record;
}

// Nobody is asked, so it goes on when disks are full; and where only one node serves S3, each bucket comes to that.
bool is_due(const World& world, const Bucket& bucket, size_t buckets, bool is_busy, uint64_t turn) {
    const auto place =
        static_cast<uint64_t>(std::distance(world.nodes.begin(), world.nodes.find(world.dispatcher.node_id())));
    const bool is_idle = !is_busy && !bucket.settings.deleted();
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

Task<> sweep(ObjectStore& store, BucketPointer bucket) {
    SweepRecord none;
    none.runner = std::make_shared<LifecycleRunner>(store, UINT64_MAX, 0);
    co_await sweep_again(store, std::move(bucket), none);
}

Task<> keep_sweeping(ObjectStore& store, uint64_t long_pass_entries) {
    Router& router = store.router();
    const uint64_t turn_us =
        std::min(kTurnMaxUs, std::min(store.options().reclaim_delay_us, store.options().day_us) / 2);
    std::set<std::string> busy;                // Buckets that this gateway has changed since it swept them.
    std::map<std::string, SweepRecord> swept;  // By table.
    std::map<std::string, BucketPointer> listed;
    const auto sweep_bucket = [&](std::string name) -> Task<> {
        if (!listed.contains(name)) co_return;
        const BucketPointer bucket = listed.at(name);
        if (auto& runner = swept[bucket->table()].runner; !has_lifecycle(bucket->settings)) {
            runner.reset();
        } else if (!runner) {
            runner = std::make_shared<LifecycleRunner>(store, long_pass_entries, turn_us);
        }
        try {
            const SweepRecord record = co_await sweep_again(store, bucket, swept[bucket->table()]);
            swept[bucket->table()] = record;
        } catch (const Error& error) {
            complain(router, name, error);
            if (error.code != kNoSuchBucket) throw;
        }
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
        std::map<std::string, SweepRecord> earlier = std::exchange(swept, {});
        for (const BucketPointer& bucket : buckets) {
            const std::string& name = bucket->settings.name();
            const std::string table = bucket->table();
            const SweepRecord& record = swept[table] = earlier[table];
            const bool is_busy = changed.contains(name) || record.has_work(*bucket, store);
            if (!must_wait) listed[name] = bucket;
            if (!must_wait && !sweeps.contains(name) &&
                is_due(router.world(), *bucket, buckets.size(), is_busy, turn)) {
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
