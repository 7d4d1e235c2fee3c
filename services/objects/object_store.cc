#include "services/objects/object_store.h"

#include <algorithm>

#include "runtime/check.h"
#include "runtime/text.h"
#include "services/objects/anti_entropy.h"
#include "services/objects/bucket_import.h"
#include "services/objects/change_origin.h"

namespace sandstore::s3 {
namespace {

constexpr int kAttempts = 8;  // Of a writer and a deletion that keep getting in each other's way.
constexpr uint64_t kRetentionDayUs = 86'400'000'000;
// A listing `with_skipped` ends at about this many such names, even if it has fewer entries than its limit.
constexpr int kSkippedPerListing = 1000;
constexpr uint64_t kPutsPerMeasure = 251;
constexpr uint64_t kRepairEveryUs = 10'000'000;  // At most.

template <typename Value>
Task<> without_result(Task<Value> task) {
    co_await task;
}

void follow_settings(const pb::Bucket& bucket, uint64_t wall_us, pb::ChangeObject* step) {
    SANDSTORE_CHECK(step->remove().if_sequence() == 0 || !step->bypass_governance(),
                    "a lifecycle rule would bypass the lock of ", step->key());
    step->set_epoch(bucket.epoch());
    step->set_versioning(bucket.versioning());
    if (bucket.has_pairing() && !step->has_import()) {
        step->mutable_pair()->set_site(bucket.pairing().site());
        step->mutable_pair()->set_first_site(bucket.pairing().first_site());
    }
    if (step->has_put() && !step->put().object().has_retention() && bucket.default_days() != 0 && !step->has_import()) {
        pb::Retention& retention = *step->mutable_put()->mutable_object()->mutable_retention();
        retention.set_mode(bucket.default_mode());
        retention.set_until_us(wall_us + bucket.default_days() * kRetentionDayUs);
    }
    for (int i = 0; i < step->batch().steps_size(); ++i)
        follow_settings(bucket, wall_us, step->mutable_batch()->mutable_steps(i));
}

// Those that it may look at, in the range that it goes to.
pb::KeyRange rows_of(const pb::ReadObjects& question) {
    pb::KeyRange rows;
    rows.set_from(question.has_list() ? question.key() : row_of(question.key()));
    const std::string last = question.has_batch() ? row_of(std::ranges::max(question.batch().keys())) : rows.from();
    rows.set_to(question.has_list() ? behind_prefix(question.list().prefix()) : behind_home(last));
    return rows;
}

}  // namespace

uint64_t ObjectStore::inline_bytes_max(const BucketPointer& bucket, const std::string& key) {
    // Only a read tells how large its range is.
    if (!bucket->is_directory() && puts_++ % kPutsPerMeasure == 0)
        errands_.add(without_result(get(*bucket, key, kCurrentVersion, false)));
    const bool has_room = router_.row_bytes() < options_.inline_memory_bytes;
    return has_room ? options_.inline_bytes_max : std::min(options_.inline_bytes_max, kAlwaysInlineBytes);
}

// --- Changing

Task<> seal_ranges(Router& router, std::string table, uint64_t epoch) {
    std::string row;
    do {
        Message request;
        pb::ChangeObject& seal = *request->mutable_mutation()->mutable_change_object();
        seal.set_seal(true);
        seal.set_epoch(epoch);
        seal.set_key(row);
        const Message reply = co_await ask_bucket(router, table, row, std::move(request));
        row = reply->mutation_result().object().next();
    } while (!row.empty());
}

Task<pb::ObjectChanged> ObjectStore::send(const Bucket& bucket, const pb::ChangeObject& step) {
    Message request;
    pb::ChangeObject& sent = *request->mutable_mutation()->mutable_change_object() = step;
    if (sent.has_import()) {
        sent.mutable_import()->clear_run();
        sent.mutable_origin()->set_is_import(true);
    }
    const Message reply = co_await ask_bucket(router_, bucket.table(), row_of(step.key()), std::move(request));
    co_return reply->mutation_result().object();
}

Task<pb::ObjectChanged> ObjectStore::send_within_quota(BucketPointer bucket, const pb::ChangeObject& step) {
    const pb::ObjectUsage limit = co_await quotas_.limit(bucket);
    if (limit.part_bytes() == 0 && limit.objects() == 0) co_return co_await send(*bucket, step);
    const BucketQuotas::Sender sender = [this, &bucket](const pb::ChangeObject& one) { return send(*bucket, one); };
    co_return co_await quotas_.send_within(bucket, limit, step, sender);
}

Task<pb::ObjectChanged> ObjectStore::change(BucketPointer bucket, std::string key, pb::ChangeObject step) {
    step.set_key(std::move(key));
    if (bucket->is_directory()) {
        if (step.has_put() || step.has_remove() || step.has_amend())
            co_return co_await directories_.change(std::move(bucket), std::move(step));
        const bool stages = step.has_reserve() || step.has_begin_upload() || step.has_put_part();
        if (stages) co_await directories_.check_put(bucket, step.key(), 0);
    }
    co_await add_origin(directories_, bucket, &step);
    if (changed_buckets_.size() < kChangedBucketsMax) changed_buckets_.insert(bucket->settings.name());
    for (int attempt = 1;; ++attempt) {
        if (!step.has_release()) co_await bucket.confirm(step.key());
        bucket = co_await buckets_.renew(bucket);
        if (!admits_step(bucket->settings, step)) bucket = co_await buckets_.reread(bucket);
        if (!admits_step(bucket->settings, step)) refuse_step(bucket->settings, step);
        follow_settings(bucket->settings, router_.wall_us(), &step);
        const bool may_grow = step.has_put() || step.has_put_part() || step.has_batch();
        const Task<pb::ObjectChanged> sending = may_grow ? send_within_quota(bucket, step) : send(*bucket, step);
        const pb::ObjectChanged changed = co_await sending;
        if (changed.refusal() != pb::REFUSAL_SEALED || attempt == kAttempts) co_return changed;
        bucket = co_await buckets_.reread(bucket);
        if (bucket->settings.epoch() >= changed.epoch()) continue;
        pb::Bucket reopened = bucket->settings;
        reopened.set_epoch(changed.epoch());
        co_await buckets_.replace(*bucket, reopened);
    }
}

void ObjectStore::change_later(BucketPointer bucket, std::string key, pb::ChangeObject step) {
    bucket.set_guard({});
    errands_.add(without_result(change(std::move(bucket), std::move(key), std::move(step))));
}

Task<uint64_t> ObjectStore::name_version(BucketPointer bucket, std::string key) {
    pb::ChangeObject step;
    step.set_name_version(true);
    try {
        const pb::ObjectChanged changed = co_await change(std::move(bucket), std::move(key), std::move(step));
        demand(changed.refusal());
        co_return changed.version();
    } catch (const Error& error) {
        if (error.code != kInternalError) throw;  // An older range refuses the step with EINVAL.
    }
    co_return 0;
}

Task<> ObjectStore::demand_room(BucketPointer bucket, std::string key, uint64_t bytes, bool is_part) {
    if (bucket->is_directory() && !is_part) co_return co_await directories_.check_put(bucket, std::move(key), bytes);
    const pb::ObjectUsage limit = co_await quotas_.limit(bucket);
    if (limit.part_bytes() == 0) co_return;
    pb::ObjectUsage growth;
    if (is_part) {
        growth.set_part_bytes(bytes);  // It may replace another part, so only its own size is certain.
        demand_quota(*bucket, pb::ObjectUsage(), growth, limit);
        co_return;
    }
    const BucketQuotas::Usage usage = co_await quotas_.usage(bucket);
    if (bucket->settings.versioning() != pb::VERSIONING_ENABLED) {
        const pb::ObjectsRead replaced = co_await get(*bucket, std::move(key), kNullVersion, false);
        bytes -= std::min(bytes, replaced.object().size());
    }
    growth.set_bytes(bytes);
    demand_quota(*bucket, usage.used, growth, limit);
}

Task<> ObjectStore::delete_bucket(BucketPointer bucket) {
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        bucket = co_await buckets_.reread(bucket);
        co_await demand_empty(bucket);  // Writers are not disturbed for nothing.
        co_await seal_ranges(router_, bucket->table(), bucket->settings.epoch() + 1);
        co_await demand_empty(bucket);
        co_await bucket.confirm();
        SANDSTORE_CHECK(bucket->version != 0, "deleting ", bucket->table(), " without a compare-and-swap");
        pb::Bucket deleted = bucket->settings;
        deleted.set_deleted(true);
        const bool is_deleted = co_await buckets_.replace(*bucket, deleted);
        if (!is_deleted) continue;
        co_await buckets_.bury(deleted.name());
        co_return;
    }
    fail({409, "OperationAborted"}, "The bucket has concurrent writes in progress. Try again.");
}

Task<> ObjectStore::demand_empty(BucketPointer bucket) {
    if (bucket->is_directory()) co_return;
    List any;
    any.set_kind(List::VERSIONS);
    any.set_limit(1);
    const pb::ObjectsRead found = co_await list(bucket, "", any);
    if (!found.entries().empty()) fail({409, "BucketNotEmpty"}, "The bucket you tried to delete is not empty");
}

// --- Reading

Task<pb::ObjectsRead> ObjectStore::read(std::string table, pb::ReadObjects question, Reading* reading) {
    if (is_at(reading, pb::CONSISTENCY_ALL)) co_await demand_same_rows(table, rows_of(question));
    std::string row = question.has_list() ? question.key() : row_of(question.key());
    Message request;
    *request->mutable_query()->mutable_read_objects() = std::move(question);
    Message reply = co_await ask_bucket(router_, std::move(table), std::move(row), std::move(request), reading);
    co_return std::move(*reply->mutable_query_result()->mutable_objects());
}

Task<pb::ObjectsRead> ObjectStore::get(const Bucket& bucket, std::string key, uint64_t version, bool with_data,
                                       Reading* reading, FileCaller caller) {
    pb::ReadObjects::Get wanted;
    wanted.set_version(version);
    wanted.set_without_data(!with_data);
    if (!with_data) wanted.mutable_parts();
    return get(bucket, std::move(key), std::move(wanted), reading, std::move(caller));
}

Task<pb::ObjectsRead> ObjectStore::get(const Bucket& bucket, std::string key, pb::ReadObjects::Get wanted,
                                       Reading* reading, FileCaller caller) {
    pb::ReadObjects question;
    question.set_key(std::move(key));
    *question.mutable_get() = std::move(wanted);
    if (bucket.is_directory())
        return directories_.read(bucket.settings.directory(), std::move(caller), std::move(question), reading);
    return read(bucket.table(), std::move(question), reading);
}

Task<pb::ObjectsRead> ObjectStore::get_all(const Bucket& bucket, const std::vector<std::string>& keys,
                                           Reading* reading) {
    pb::ReadObjects question;
    question.set_key(std::ranges::min(keys));
    question.mutable_batch()->mutable_keys()->Add(keys.begin(), keys.end());
    return read(bucket.table(), std::move(question), reading);
}

Task<pb::ObjectsRead> ObjectStore::parts(const Bucket& bucket, std::string key, uint64_t upload, uint32_t after,
                                         uint32_t limit) {
    pb::ReadObjects question;
    question.set_key(std::move(key));
    question.mutable_parts()->set_upload(upload);
    question.mutable_parts()->set_after(after);
    question.mutable_parts()->set_limit(limit);
    return read(bucket.table(), std::move(question));
}

Task<pb::ObjectsRead> ObjectStore::list(BucketPointer bucket, std::string from, List list, Reading* reading) {
    const bool lists_files = bucket->is_directory() && (list.kind() == List::CURRENT || list.kind() == List::VERSIONS);
    pb::ObjectsRead all;
    all.set_next(std::max(from, row_of(list.prefix())));
    do {
        pb::ReadObjects question;
        question.set_key(all.next());
        List& asked = *question.mutable_list() = list;
        asked.set_limit(list.limit() - static_cast<uint32_t>(all.entries_size()));
        if (all.next() != from) {
            asked.clear_behind();
            asked.clear_behind_null();
        }
        const Task<pb::ObjectsRead> listing =
            lists_files ? directories_.read(bucket->settings.directory(), bucket.file_caller(false),
                                            std::move(question), reading)
                        : read(bucket->table(), std::move(question), reading);
        pb::ObjectsRead part = co_await listing;
        all.set_next(part.next());
        if (all.entries().empty()) all.mutable_entries()->Swap(part.mutable_entries());
        for (pb::ObjectEntry& entry : *part.mutable_entries()) *all.add_entries() = std::move(entry);
        all.mutable_skipped()->MergeFrom(part.skipped());
    } while (!all.next().empty() && all.skipped_size() < kSkippedPerListing &&
             static_cast<uint32_t>(all.entries_size()) < list.limit());
    co_await bucket.confirm();
    co_return all;
}

// --- All copies

Task<> ObjectStore::demand_same_rows(std::string table, pb::KeyRange rows) {
    const std::vector<pb::Group> groups = co_await router_.groups(table);
    Comparison found;
    for (const pb::Group& group : groups) {
        const std::string& end = group.range().to();
        if (group.gone_at_us() != 0 || rows.from() < group.range().from() || (!end.empty() && end <= rows.from()))
            continue;
        if (rows.to().empty() || (!end.empty() && end < rows.to())) rows.set_to(end);
        co_await compare_and_mend(router_, group, rows, &found, 1);  // A read returns one page, too.
    }
    for (const Difference& one : found.differences) {
        fail(kUnavailable, str_cat(one.node, " and ", one.other_node, " differ in group ", one.group,
                                   found.given_up > 0 ? ": the diverged replica is being rebuilt, try again"
                                                      : ": see docs/reference/s3-api.md"));
    }
}

void ObjectStore::repair_soon() {
    if (router_.now_us() < next_repair_us_) return;
    next_repair_us_ = router_.now_us() + kRepairEveryUs;
    for (const auto& [node, address] : router_.world().nodes) {
        Message request;
        request->mutable_run_repair()->set_node_id(node);
        errands_.add(without_result(router_.ask_node("", pb::ACTOR_STATUS, 0, std::move(request))));
    }
}

}  // namespace sandstore::s3
