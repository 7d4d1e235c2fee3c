#include "services/objects/buckets.h"

#include "actors/objects/object_keys.h"
#include "runtime/async/scope_exit.h"
#include "runtime/check.h"
#include "runtime/features.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/objects/bucket_cache.h"
#include "services/objects/dialect_mark.h"
#include "services/policy/version_actions.h"

namespace sandstore::s3 {
namespace {

constexpr const char* kFirstName = "0";  // Before it stands only the mark of a restore (apps/backup/table_export.h).
constexpr uint64_t kRoundTripsCached = 16;
constexpr size_t kKeptFreshMax = 256;
constexpr size_t kIdBytes = 8;
constexpr uint32_t kOnlyRootDirectory = 0700;

// Null, and why, when this node cannot read all of it: a policy may deny something.
BucketPointer parse_bucket(const pb::TableRow& row, std::string* error) {
    auto bucket = std::make_shared<Bucket>();
    bucket->version = row.version();
    if (!bucket->settings.ParseFromString(row.value()) || bucket->settings.name() != row.key()) return nullptr;
    if (const std::string_view policy = bucket->document("policy"); !policy.empty()) {
        bucket->policy = parse_policy(policy, PolicyKind::kResource, error);
        if (!bucket->policy) return nullptr;
        if (bucket->settings.dialect() == pb::DIALECT_MINIO)
            bucket->policy = with_version_actions(std::move(*bucket->policy));
    }
    return bucket;
}

BucketPointer bucket_in(const pb::TableRow& row) {
    std::string error;
    if (BucketPointer bucket = parse_bucket(row, &error)) return bucket;
    fail(kInternalError, str_cat("This node cannot read the settings of ", row.key(), ": upgrade the node. ", error));
}

// One that cannot be read is a name and no more, and hides no other one. Who opens it is told why.
BucketPointer listed_bucket(const pb::TableRow& row) {
    std::string error;
    if (BucketPointer bucket = parse_bucket(row, &error)) return bucket;
    auto named = std::make_shared<Bucket>();
    named->settings.set_name(row.key());
    return named;
}

BucketPointer demand_same(BucketPointer found, const BucketPointer& before) {
    if (!found || found->settings.deleted() || found->settings.id() != before->settings.id()) fail_without_bucket();
    found.set_guard(before.guard());
    return found;
}

Message make_table(const std::string& name) {
    Message request;
    request->mutable_mutation()->mutable_make_table()->set_name(name);
    return request;
}

Message make_directory(std::string_view path) {
    Message request;
    pb::MakeDirectory& make = *request->mutable_mutation()->mutable_make_directory();
    make.mutable_at()->set_path(std::string(path));
    make.set_mode(kOnlyRootDirectory);
    make.set_parents(true);
    return request;
}

}  // namespace

uint64_t Bucket::fresh_us() const {
    return std::clamp(settings.cache_us(), Buckets::kFreshUs, kBucketCacheMaxUs);
}

std::string Bucket::table() const {
    return bucket_table(settings.name(), settings.id());
}

std::string_view Bucket::document(const std::string& name) const {
    const auto found = settings.documents().find(name);
    return found == settings.documents().end() ? std::string_view() : found->second;
}

// --- Rows

Task<pb::RowsRead> Buckets::read_rows(std::string from, std::string to, Reading* reading, uint32_t limit) {
    Message question;
    pb::KeyRange& range = *question->mutable_query()->mutable_read_rows()->mutable_range();
    question->mutable_query()->mutable_read_rows()->set_limit(limit);
    range.set_from(from);
    range.set_to(std::move(to));
    try {
        Message reply = co_await ask_bucket(router_, kBucketsTable, from, std::move(question), reading);
        co_return std::move(*reply->mutable_query_result()->mutable_rows());
    } catch (const Error& error) {
        if (error.code != kNoSuchBucket) throw;
    }
    co_return pb::RowsRead();
}

Task<bool> Buckets::swap_row(std::string key, uint64_t version, std::string value) {
    Message request;
    pb::ChangeRows& rows = *request->mutable_mutation()->mutable_change_rows();
    rows.add_conditions()->set_key(key);
    rows.mutable_conditions(0)->set_version(version);
    pb::ChangeRows::Change& change = *rows.add_changes();
    if (value.empty()) {
        change.mutable_remove()->set_from(key);
        change.mutable_remove()->set_to(key + '\0');
    } else {
        change.mutable_put()->set_key(key);
        change.mutable_put()->set_value(std::move(value));
    }
    const Message reply = co_await ask_bucket(router_, kBucketsTable, key, std::move(request));
    known_.erase(key);
    co_return !reply->mutation_result().rows().refused();
}

Task<bool> Buckets::are_being_restored() {
    const pb::RowsRead found = co_await read_rows("", kFirstName);
    co_return !found.rows().empty();
}

// --- Looking

Task<BucketPointer> Buckets::read(std::string name, Reading* reading) {
    if (name < kFirstName) co_return nullptr;
    const uint64_t asked_us = router_.now_us();
    const pb::RowsRead found = co_await read_rows(name, name + '\0', reading);
    if (found.rows().empty()) co_return nullptr;
    if (is_at(reading, pb::CONSISTENCY_ONE)) co_return bucket_in(found.rows(0));  // Others must not go by it.
    Known& known = cache_entry(&known_, name, asked_us, [](const Known& other) { return other.asked_us; });
    if (!known.bucket || known.bucket->version != found.rows(0).version()) {
        known.bucket = bucket_in(found.rows(0));
        // A restore can bring back a deleted bucket with a table of the same name, but in new groups.
        router_.expire_routes(known.bucket->table());
    }
    known.asked_us = asked_us;
    known.is_read_ahead = false;
    co_return known.bucket;
}

Task<> Buckets::read_ahead(std::string name) {
    co_await read(std::move(name));
}

Task<> Buckets::keep_fresh(std::string name) {
    const ScopeExit forget([&] { kept_fresh_.erase(name); });
    while (router_.now_us() < kept_fresh_.at(name) + kKeptFreshUs) {
        const BucketPointer bucket = co_await read(name);
        if (!bucket || bucket->settings.deleted()) co_return;
        const uint64_t longer_us = co_await longer_cache_us(bucket->fresh_us());
        if (longer_us != 0) {
            pb::Bucket settings = bucket->settings;
            settings.set_cache_us(longer_us);
            co_await replace(*bucket, settings);
        }
        co_await router_.find(bucket->table(), "", Deadline(router_, router_.world().timeout_us));
        co_await router_.sleep(bucket->fresh_us() / 3);
    }
}

// Returns 0 if `current_us` is long enough, or if a gateway of an earlier release would acknowledge a change too soon.
Task<uint64_t> Buckets::longer_cache_us(uint64_t current_us) {
    const uint64_t wanted_us =
        std::min(kRoundTripsCached * router_.world().dispatcher.peers().distance_us(), kBucketCacheMaxUs);
    if (3 * current_us >= 2 * wanted_us) co_return 0;
    const pb::ClusterStatus own = co_await router_.status(true);
    const bool is_allowed =
        !own.nodes().empty() && own.nodes(0).raft().configuration().feature_level() >= feature::kBucketCacheTime;
    co_return is_allowed ? wanted_us : 0;
}

// That there is none is never believed: so a new one need not wait.
Task<BucketPointer> Buckets::find(std::string name, Reading* reading) {
    if (router_.world().dispatcher.peers().distance_us() != 0 && known_.contains(name)) {
        const bool has_room = kept_fresh_.size() < kKeptFreshMax || kept_fresh_.contains(name);
        if (has_room && kept_fresh_.insert_or_assign(name, router_.now_us()).second) errands_.add(keep_fresh(name));
    }
    if (const auto found = known_.find(name); found != known_.end()) {
        Known& known = found->second;
        const uint64_t age_us = router_.now_us() - known.asked_us;
        if (BucketPointer bucket = known.bucket; bucket && !bucket->settings.deleted() && age_us < bucket->fresh_us()) {
            if (age_us >= bucket->fresh_us() / 2 && !std::exchange(known.is_read_ahead, true))
                errands_.add(read_ahead(name));
            co_return bucket;
        }
    }
    const BucketPointer bucket = co_await read(name, reading);
    if (!bucket || bucket->settings.deleted()) fail_without_bucket();
    co_return bucket;
}

Task<BucketPointer> Buckets::renew(BucketPointer bucket) {
    const BucketPointer found = co_await find(bucket->settings.name());
    co_return demand_same(found, bucket);
}

Task<BucketPointer> Buckets::reread(BucketPointer bucket) {
    const BucketPointer found = co_await read(bucket->settings.name());
    co_return demand_same(found, bucket);
}

Task<std::vector<BucketPointer>> Buckets::list(Reading* reading) {
    std::vector<BucketPointer> all;
    for (std::string from = kFirstName;; from = all.back()->settings.name() + '\0') {
        const pb::RowsRead found = co_await read_rows(from, "", reading);
        for (const pb::TableRow& row : found.rows()) all.push_back(listed_bucket(row));
        if (!found.more()) co_return all;
    }
}

Task<std::vector<BucketPointer>> Buckets::list_page(std::string prefix, std::string after, uint32_t limit,
                                                    Reading* reading) {
    const std::string from = std::max(std::max(after + '\0', prefix), std::string(kFirstName));
    std::vector<BucketPointer> page;
    if (!from.starts_with(prefix)) co_return page;
    const pb::RowsRead found = co_await read_rows(from, behind_prefix(prefix), reading, limit);
    for (const pb::TableRow& row : found.rows()) page.push_back(listed_bucket(row));
    co_return page;
}

// --- Changing

// The row comes last: a gateway that dies on the way leaves an empty table, and never a bucket without one.
Task<BucketPointer> Buckets::create(pb::Bucket settings) {
    const std::string name = settings.name();
    Bucket made;
    made.settings = std::move(settings);
    made.settings.set_id(to_hex(router_.world().random(kIdBytes)));
    made.settings.set_created_us(router_.wall_us());
    const uint64_t cache_us = co_await longer_cache_us(kFreshUs);
    made.settings.set_cache_us(cache_us);
    for (bool has_places = false;; has_places = true) {
        const BucketPointer other = co_await read(name);
        if (other && !other->settings.deleted()) {
            if (has_places) co_await remove_places(made);
            co_return other;
        }
        if (other) co_await bury(name);
        if (!has_places) co_await make_places(made);
        const bool is_made = co_await swap_row(name, 0, made.settings.SerializeAsString());
        if (is_made) co_return nullptr;
    }
}

Task<> Buckets::make_places(const Bucket& bucket) {
    co_await router_.ask_root(make_table(kBucketsTable), pb::STATUS_EEXIST);
    const Message above = co_await router_.ask_root(make_directory(kBlobsDirectory));
    if (above->mutation_result().attributes().uid() != 0) {
        fail(kInternalError, str_cat("The directory ", kBlobsDirectory,
                                     " is reserved for object data but is not owned by root: rename it"));
    }
    // The table needs the higher feature level, so a refused attempt leaves no directory behind.
    co_await router_.ask_root(make_table(bucket.table()));
    co_await router_.ask_root(make_directory(blob_directory(bucket.table())));
    if (bucket.settings.dialect() != pb::DIALECT_MINIO) co_return;
    Message request;
    pb::SetExtendedAttribute& mark = *request->mutable_mutation()->mutable_set_extended_attribute();
    mark.mutable_at()->set_path(blob_directory(bucket.table()));
    mark.set_name(kMinioDialectMark);
    mark.set_value("1");
    co_await router_.ask_root(std::move(request));
}

Task<> Buckets::remove_places(const Bucket& bucket) {
    // A bucket without a version never had a row.
    SANDSTORE_CHECK(bucket.settings.deleted() || bucket.version == 0, "removing the data of the live bucket ",
                    bucket.table());
    Message table;
    table->mutable_mutation()->mutable_remove_table()->set_name(bucket.table());
    co_await router_.ask_root(std::move(table), pb::STATUS_ENOENT);
    Message tree;
    tree->mutable_mutation()->mutable_remove_tree()->mutable_at()->set_path(blob_directory(bucket.table()));
    co_await router_.ask_root(std::move(tree), pb::STATUS_ENOENT);
}

Task<bool> Buckets::replace(const Bucket& before, const pb::Bucket& settings) {
    return swap_row(settings.name(), before.version, settings.SerializeAsString());
}

Task<> Buckets::change(BucketPointer bucket, std::function<void(pb::Bucket*)> edit) {
    for (bool is_changed = false; !is_changed;) {
        bucket = co_await reread(bucket);
        co_await bucket.confirm();
        pb::Bucket settings = bucket->settings;
        edit(&settings);
        is_changed = co_await replace(*bucket, settings);
    }
    co_await router_.world().sleep(bucket->known_everywhere_us());
}

Task<> Buckets::bury(std::string name) {
    const BucketPointer bucket = co_await read(name);
    if (!bucket || !bucket->settings.deleted()) co_return;
    co_await router_.world().sleep(bucket->known_everywhere_us());
    co_await remove_places(*bucket);
    co_await swap_row(name, bucket->version, "");
}

}  // namespace sandstore::s3
