#include "services/objects/lifecycle_pass.h"

#include "runtime/check.h"
#include "runtime/features.h"
#include "runtime/metrics.h"
#include "services/objects/lifecycle.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kExpiredAtOnce = 128;

// Without those that a shorter one includes.
std::vector<std::string> prefixes_of_rules(const pb::Bucket& bucket, bool of_uploads) {
    if (of_uploads && bucket.dialect() == pb::DIALECT_MINIO) return {""};
    std::set<std::string> all;
    for (const pb::LifecycleRule& rule : bucket.lifecycle()) {
        const bool expires = rule.days() != 0 || rule.date_us() != 0 || rule.lone_markers() ||
                             rule.noncurrent_days() != 0 || rule.noncurrent_at_once();
        if (of_uploads ? rule.upload_days() != 0 : expires) all.insert(rule.prefix());
    }
    std::vector<std::string> prefixes;
    for (const std::string& prefix : all) {
        if (prefixes.empty() || !prefix.starts_with(prefixes.back())) prefixes.push_back(prefix);
    }
    return prefixes;
}

// Expires the versions or the uploads under one prefix.
class PrefixExpiry {
 public:
    PrefixExpiry(ObjectStore& store, BucketPointer bucket, uint32_t level, bool of_uploads, LifecyclePass* pass)
        : store_(store), bucket_(std::move(bucket)), level_(level), of_uploads_(of_uploads), pass_(*pass) {}

    Task<bool> run(std::string prefix, std::string* row, const std::function<Task<bool>()>& may_continue) {
        ObjectStore::List list;
        list.set_kind(of_uploads_ ? ObjectStore::List::UPLOADS : ObjectStore::List::VERSIONS);
        list.set_prefix(std::move(prefix));
        list.set_limit(kExpiredAtOnce);
        list.set_with_tags(true);
        const uint64_t version = bucket_->version;
        pb::ObjectsRead page;
        page.set_next(*row);
        while (true) {
            page = co_await store_.list(bucket_, page.next(), list);
            bucket_ = co_await store_.buckets().renew(bucket_);  // A rule that was taken back deletes no more.
            if (bucket_->version != version) pass_.must_repeat = true;
            listed_us_ = store_.router().wall_us();
            pass_.listed += page.entries().size();
            for (const pb::ObjectEntry& entry : page.entries()) visit(entry);
            if (page.next().empty()) end_key();
            co_await finish_steps();
            for (const pb::ObjectEntry& last : last_versions_) {
                // The range checks that a marker is alone. Behind an object, a version that stayed would reappear.
                if (last.object().marker() || !has_refusal_) expire_if_due(last);
            }
            last_versions_.clear();
            co_await finish_steps();
            if (page.next().empty()) co_return true;
            // The last key may continue on the next page, and the fate of its versions depends on the newer ones.
            *row = row_of(key_);
            const bool continues = co_await may_continue();
            if (!continues) co_return false;
        }
    }

 private:
    void visit(const pb::ObjectEntry& entry) {
        if (std::exchange(key_, entry.key()) != entry.key()) end_key();
        if (entry.latest() && (entry.object().marker() || expires_whole(entry))) {
            current_ = entry;
        } else if (!expire_if_due(entry)) {
            current_.reset();
        }
    }

    void end_key() {
        if (current_) last_versions_.push_back(std::move(*current_));
        current_.reset();
        newer_ = 0;
    }

    uint64_t whole_expiry_us(const pb::ObjectEntry& current) const {
        return Lifecycle(bucket_->settings, store_.options().day_us)
            .of_all_versions(current.key(), current.object())
            .at_us;
    }

    // As of the listing, so that the decision for a key does not change halfway.
    bool expires_whole(const pb::ObjectEntry& current) const {
        return !of_uploads_ && current.latest() && whole_expiry_us(current) <= listed_us_;
    }

    uint64_t expiry_us(const pb::ObjectEntry& entry) {
        const pb::ObjectVersion& object = entry.object();
        const Lifecycle rules(bucket_->settings, store_.options().day_us);
        if (of_uploads_) return rules.of_upload(entry.key(), object).at_us;
        if (expires_whole(entry)) return whole_expiry_us(entry);
        if (!entry.latest() && current_ && expires_whole(*current_) &&
            object.sequence() < current_->object().sequence())
            return whole_expiry_us(*current_);
        // A lock does not keep a delete marker from hiding the current version.
        if (entry.latest()) return rules.of_current(entry.key(), object).at_us;
        const uint64_t unlocked_us = object.legal_hold() ? UINT64_MAX : object.retention().until_us();
        return std::max(rules.of_noncurrent(entry.key(), object, newer_++).at_us, unlocked_us);
    }

    bool expire_if_due(const pb::ObjectEntry& entry) {
        const uint64_t at_us = expiry_us(entry);
        if (listed_us_ < at_us) {
            pass_.due_us = std::min(pass_.due_us, at_us);
            return false;
        }
        const pb::ObjectVersion& object = entry.object();
        pb::ChangeObject step;
        if (of_uploads_) {
            step.set_abort_upload(object.sequence());
        } else {
            SANDSTORE_CHECK(!bucket_->is_directory(), "a lifecycle rule would delete the file ", entry.key());
            pb::ChangeObject::Delete& remove = *step.mutable_remove();
            remove.set_if_hidden(!entry.latest() || object.marker());
            remove.set_version(remove.if_hidden() || expires_whole(entry) ? version_of(object) : kCurrentVersion);
            remove.set_if_sequence(object.sequence());
            remove.set_not_before_us(at_us);
            if (level_ >= feature::kLifecycleTags) *remove.mutable_if_tags()->mutable_tags() = object.tags();
            if (level_ >= feature::kJournal) step.mutable_origin()->set_cause(pb::ChangeOrigin::LIFECYCLE);
        }
        steps_.push_back(store_.change(bucket_, entry.key(), std::move(step)));
        return true;
    }

    Task<> finish_steps() {
        for (const Task<pb::ObjectChanged>& step : steps_) {
            const pb::ObjectChanged changed = co_await step;
            if (changed.refusal() == pb::REFUSAL_NONE) {
                count_swept(store_, of_uploads_ ? "upload" : "version");
            } else {
                has_refusal_ = pass_.must_repeat = true;  // The range's clock may be behind.
            }
        }
        steps_.clear();
    }

    ObjectStore& store_;
    BucketPointer bucket_;
    const uint32_t level_;
    const bool of_uploads_;
    LifecyclePass& pass_;
    uint64_t listed_us_ = 0;
    bool has_refusal_ = false;
    std::string key_;     // Of the previous entry.
    uint64_t newer_ = 0;  // Its noncurrent versions so far.
    // Its current delete marker, or a version that expires with all others, while all of those are being deleted.
    std::optional<pb::ObjectEntry> current_;
    std::vector<pb::ObjectEntry> last_versions_;
    std::vector<Task<pb::ObjectChanged>> steps_;
};

}  // namespace

Task<bool> apply_lifecycle(ObjectStore& store, BucketPointer bucket, uint32_t level, LifecycleCursor* cursor,
                           std::function<Task<bool>()> may_continue) {
    size_t reached = 0;
    static constexpr bool kVersionsThenUploads[] = {false, true};
    for (const bool of_uploads : kVersionsThenUploads) {
        if (bucket->is_directory() && !of_uploads) continue;
        const std::vector<std::string> prefixes = prefixes_of_rules(bucket->settings, of_uploads);
        for (const std::string& prefix : prefixes) {
            if (++reached <= cursor->finished_prefixes) continue;
            PrefixExpiry expiry(store, bucket, level, of_uploads, &cursor->pass);
            const bool has_ended = co_await expiry.run(prefix, &cursor->row, may_continue);
            if (!has_ended) co_return false;
            cursor->finished_prefixes = reached;
            cursor->row.clear();
        }
    }
    co_return true;
}

void count_swept(ObjectStore& store, const char* what, uint64_t items) {
    MetricsRegistry& metrics = store.router().world().dispatcher.metrics();
    metrics
        .counter("sandstore_s3_swept_total",
                 "Items removed by this node's background sweep (lifecycle rules and garbage collection).",
                 {{"what", what}})
        .add(items);
}

}  // namespace sandstore::s3
