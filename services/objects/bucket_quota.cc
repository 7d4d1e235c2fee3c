#include "services/objects/bucket_quota.h"

#include <algorithm>

#include "actors/fs/tree_usage.h"
#include "actors/objects/object_quota.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/objects/bucket_cache.h"

namespace sandstore::s3 {
namespace {

static_assert(kQuotaKnownEverywhereUs > Buckets::kFreshUs);

constexpr size_t kUsageReadsInFlightMax = 32;
// Concurrent writers that fit one by one, but not together, release their holds and retry after a random pause.
constexpr int kHoldAttempts = 9;
constexpr uint64_t kHoldFirstPauseUs = 8'000;

void merge_usage(const BucketQuotas::Usage& more, BucketQuotas::Usage* sum) {
    sum->used = add_usage(sum->used, more.used);
    sum->held = add_usage(sum->held, more.held);
    sum->is_complete = sum->is_complete && more.is_complete;
}

}  // namespace

pb::At quota_directory(const Bucket& bucket) {
    pb::At at;
    at.set_inode(bucket.settings.directory().inode());
    if (at.inode() == 0) at.set_path(blob_directory(bucket.table()));
    return at;
}

// Releases a hold when its writer gives up or is cancelled.
class BucketQuotas::Hold {
 public:
    Hold(BucketQuotas& quotas, const Bucket& bucket, const pb::ChangeObject& step)
        : quotas_(quotas), table_(bucket.table()) {
        release_.set_key(step.key());
        release_.set_epoch(UINT64_MAX);  // Closing a block may seal the range before the hold is released.
        release_.set_release(step.quota().hold());
    }
    Hold(const Hold&) = delete;
    Hold& operator=(const Hold&) = delete;
    ~Hold() {
        if (is_held_) quotas_.errands_.add(release());
    }

    void set_held(bool is_held) { is_held_ = is_held; }
    Task<> release() {
        is_held_ = false;
        return quotas_.release_hold(table_, release_);
    }

 private:
    BucketQuotas& quotas_;
    const std::string table_;
    pb::ChangeObject release_;
    bool is_held_ = false;
};

// --- Limits

Task<> BucketQuotas::read(std::shared_ptr<Known> known) {
    const uint64_t fresh_until_us = router_.now_us() + known->fresh_us;
    Message question;
    *question->mutable_query()->mutable_stat_file_system()->mutable_at() = known->directory;
    const bool is_served = known->directory.inode() != 0;
    const pb::StatusCode gone = is_served ? pb::STATUS_ESTALE : pb::STATUS_ENOENT;
    const Message reply = co_await router_.ask_root(std::move(question), gone);
    if (fresh_until_us < known->fresh_until_us) co_return;
    const pb::QueryResult& result = reply->query_result();
    const pb::Quota& quota = result.quotas().empty() ? pb::Quota::default_instance() : result.quotas(0);
    known->limit.set_bytes(quota.bytes_max());
    known->limit.set_part_bytes(quota.bytes_max());
    known->limit.set_objects(quota.inodes_max());
    known->own = quota;
    for (const pb::Quota& above : result.quotas()) {
        if (is_served && known->limit.part_bytes() == 0) known->limit.set_part_bytes(above.bytes_max());
    }
    known->fresh_until_us = fresh_until_us;
}

Task<> BucketQuotas::read_and_wake(std::shared_ptr<Known> known) {
    known->is_reading_ahead = true;
    bool has_succeeded = true;
    try {
        co_await read(known);
    } catch (const Error&) {
        has_succeeded = false;
    }
    known->is_reading_ahead = false;
    for (const auto& wake : std::exchange(known->waiters, {})) wake(has_succeeded);
}

Task<> BucketQuotas::keep_fresh(std::shared_ptr<Known> known) {
    while (router_.now_us() < known->used_us + Buckets::kKeptFreshUs) {
        co_await router_.sleep(known->fresh_us / 3);
        if (!known->is_reading_ahead) co_await read_and_wake(known);
    }
    known->used_us = 0;
}

void BucketQuotas::read_ahead(const std::string& name) {
    const auto found = known_.find(name);
    if (found == known_.end() || found->second->is_reading_ahead) return;
    if (router_.now_us() + found->second->fresh_us / 2 >= found->second->fresh_until_us)
        errands_.add(read_and_wake(found->second));
}

Task<pb::ObjectUsage> BucketQuotas::limit(BucketPointer bucket) {
    const auto read_us = [this](const std::shared_ptr<Known>& other) {
        return other.use_count() > 1 ? router_.now_us() : other->fresh_until_us;
    };
    std::shared_ptr<Known>& entry = cache_entry(&known_, bucket->settings.name(), router_.now_us(), read_us);
    if (!entry || entry->bucket_id != bucket->settings.id()) {
        entry = std::make_shared<Known>();
        entry->bucket_id = bucket->settings.id();
        entry->directory = quota_directory(*bucket);
    }
    const std::shared_ptr<Known> known = entry;
    const uint64_t began_us = router_.now_us();
    known->fresh_us = bucket->fresh_us();
    read_ahead(bucket->settings.name());
    if (router_.world().dispatcher.peers().distance_us() != 0 && std::exchange(known->used_us, began_us) == 0)
        errands_.add(keep_fresh(known));
    if (began_us >= known->fresh_until_us && known->is_reading_ahead) {
        const Awaited<bool> woken;
        known->waiters.emplace_back(woken.callback());
        const bool has_succeeded = co_await woken;
        if (!has_succeeded) fail(kUnavailable, "The bucket's quota cannot be read from the root Raft group.");
    }
    if (began_us >= known->fresh_until_us) co_await read(known);
    co_return known->limit;
}

Task<pb::FileCondition> BucketQuotas::current_limit(BucketPointer bucket) {
    const auto known = std::make_shared<Known>();
    known->directory = quota_directory(*bucket);
    co_await read(known);
    pb::FileCondition unchanged;
    unchanged.set_inode(known->own.inode());
    unchanged.set_quota_bytes(known->limit.bytes());
    unchanged.set_quota_inodes(known->limit.objects());
    co_return unchanged;
}

Task<> BucketQuotas::set_attribute(pb::At directory, std::string_view name, uint64_t value,
                                   std::optional<pb::FileCondition> expected) {
    Message request;
    if (expected) *request->mutable_mutation()->mutable_condition() = *expected;
    pb::SetExtendedAttribute& set = *request->mutable_mutation()->mutable_set_extended_attribute();
    *set.mutable_at() = std::move(directory);
    set.set_name(std::string(name));
    if (value != 0) set.set_value(str_cat(value));
    const Message reply = co_await router_.ask_group(pb::Group::default_instance(), std::move(request));
    const pb::Status& status = cluster::status_of(reply);
    if (status.code() == pb::STATUS_ECANCELED)
        fail(kPreconditionFailed, "The bucket's quota has changed since it was read.");
    if (status.code() != pb::STATUS_ENODATA) demand(status);
}

Task<> BucketQuotas::set_limit(BucketPointer bucket, std::optional<uint64_t> bytes, std::optional<uint64_t> objects,
                               std::optional<pb::FileCondition> expected) {
    co_await bucket.confirm();
    const pb::At directory = quota_directory(*bucket);
    if (bytes) co_await set_attribute(directory, TreeUsage::kBytesMax, *bytes, expected);
    if (bytes && expected) expected->set_quota_bytes(*bytes);
    if (objects) co_await set_attribute(directory, TreeUsage::kInodesMax, *objects, expected);
    bucket = co_await buckets_.reread(bucket);  // Another gateway may have raised its cache time.
    co_await router_.sleep(bucket->known_everywhere_us());
}

// --- Usage

// The span may have been split since the routes were read.
Task<BucketQuotas::Usage> BucketQuotas::usage_between(std::string table, std::string from, std::string to) {
    Usage sum;
    do {
        Message question;
        pb::ReadObjects& wanted = *question->mutable_query()->mutable_read_objects();
        wanted.set_key(from);
        wanted.mutable_usage()->set_to(to);
        const Message reply = co_await ask_bucket(router_, table, from, std::move(question));
        const pb::ObjectsRead& found = reply->query_result().objects();
        merge_usage({found.used(), found.held(), found.has_used()}, &sum);
        from = found.next();
    } while (!from.empty());
    co_return sum;
}

Task<BucketQuotas::Usage> BucketQuotas::usage(BucketPointer bucket) {
    const std::string table = bucket->table();
    std::vector<std::string> bounds = router_.known_split_rows(table);
    bounds.insert(bounds.begin(), "");
    bounds.emplace_back();
    Usage sum;
    if (bucket->is_directory()) {
        const auto known = std::make_shared<Known>();
        known->directory = quota_directory(*bucket);
        co_await read(known);
        sum.used.set_bytes(known->own.bytes());
        sum.used.set_objects(known->own.inodes());
    }
    for (size_t next = 0; next + 1 < bounds.size();) {
        std::vector<Task<Usage>> reads;
        for (; next + 1 < bounds.size() && reads.size() < kUsageReadsInFlightMax; ++next)
            reads.push_back(usage_between(table, bounds[next], bounds[next + 1]));
        for (const Task<Usage>& one : reads) {
            const Usage found = co_await one;
            merge_usage(found, &sum);
        }
    }
    co_return sum;
}

// --- Writes

Task<> BucketQuotas::release_hold(std::string table, pb::ChangeObject release) {
    std::string row = row_of(release.key());
    Message request;
    *request->mutable_mutation()->mutable_change_object() = std::move(release);
    co_await ask_bucket(router_, std::move(table), std::move(row), std::move(request));
}

Task<pb::ObjectChanged> BucketQuotas::send_within(BucketPointer bucket, pb::ObjectUsage limit, pb::ChangeObject step,
                                                  Sender send) {
    pb::QuotaCheck& quota = *step.mutable_quota();
    *quota.mutable_limit() = limit;
    quota.set_hold(router_.world().random(kBlobIdBytes));
    Hold hold(*this, *bucket, step);
    for (int attempt = 0;; ++attempt) {
        hold.set_held(true);  // Also if the response is lost.
        const pb::ObjectChanged changed = co_await send(step);
        hold.set_held(changed.refusal() == pb::REFUSAL_QUOTA_HELD);
        if (changed.refusal() == pb::REFUSAL_OVER_QUOTA) demand_quota(*bucket, changed.used(), changed.growth(), limit);
        if (changed.refusal() != pb::REFUSAL_QUOTA_HELD) co_return changed;
        if (attempt == kHoldAttempts) demand(changed.refusal());

        const Usage all = co_await usage(bucket);
        // The holds include this step's own.
        const pb::ObjectUsage total = add_usage(all.used, all.held);
        const pb::ObjectUsage& growth = changed.growth();
        const bool fits = (growth.bytes() == 0 || total.bytes() <= limit.bytes()) &&
                          (growth.objects() == 0 || total.objects() <= limit.objects()) &&
                          (growth.part_bytes() == 0 || total.part_bytes() <= limit.part_bytes());
        *quota.mutable_granted() = fits ? growth : pb::ObjectUsage();
        if (fits) continue;
        co_await hold.release();
        demand_quota(*bucket, all.used, growth, limit);
        const uint64_t random = from_big_endian(router_.world().random(sizeof(uint64_t)));
        co_await router_.world().sleep(random % (kHoldFirstPauseUs << attempt));
    }
}

void demand_quota(const Bucket& bucket, const pb::ObjectUsage& used, const pb::ObjectUsage& growth,
                  const pb::ObjectUsage& limit) {
    if (fits_quota(used, growth, limit)) return;
    std::string why;
    const auto describe = [&why](uint64_t now, uint64_t more, uint64_t most, std::string_view unit) {
        if (why.empty() && most != 0 && more > most - std::min(most, now))
            why = str_cat("the limit is ", most, " ", unit, ", at least ", now, " are used, and the write adds ", more);
    };
    describe(used.bytes(), growth.bytes(), limit.bytes(), "bytes");
    describe(used.objects(), growth.objects(), limit.objects(), "objects");
    const char* remedy = why.empty() ? "Complete or abort multipart uploads" : "Delete objects or old versions";
    describe(used.part_bytes(), growth.part_bytes(), limit.part_bytes(), "bytes of uploads in progress");
    fail(kInsufficientStorage, str_cat("Bucket quota exceeded for ", bucket.settings.name(), ": ", why, ". ", remedy,
                                       ", or raise the quota (`sandstore s3 quota`)."));
}

}  // namespace sandstore::s3
