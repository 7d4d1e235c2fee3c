#include "services/objects/bucket_import.h"

#include <cstddef>
#include <functional>
#include <string_view>
#include <utility>

#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/objects/object_store.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kRunTokenBytes = 16;
// Before the token of the run that is opening the bucket. No step can carry the result, which is too long.
constexpr std::string_view kOpeningMark = "opening ";

void demand_closed(const pb::Bucket& bucket) {
    if (is_closed(bucket)) return;
    fail(kImportRefused, str_cat("The bucket ", bucket.name(),
                                 bucket.has_import() ? " has been opened, and accepts no further import."
                                                     : " was not created for an import."));
}

[[noreturn]] void fail_for_other_run(const pb::Bucket& bucket) {
    fail(kImportRefused, str_cat("Another run of the import into ", bucket.name(), " has begun."));
}

// Compare-and-swap on the row of a closed bucket. Returns the stored settings. `edit` may throw.
Task<pb::Bucket> change_closed(ObjectStore& store, BucketPointer bucket, std::function<void(pb::Bucket*)> edit) {
    while (true) {
        bucket = co_await store.buckets().reread(bucket);
        co_await bucket.confirm();
        demand_closed(bucket->settings);
        pb::Bucket settings = bucket->settings;
        edit(&settings);
        SANDSTORE_CHECK(bucket->version != 0, "changing ", bucket->table(), " without a compare-and-swap");
        const bool is_changed = co_await store.buckets().replace(*bucket, settings);
        if (is_changed) co_return settings;
    }
}

// `expected`: the run that must be the current one, or empty.
Task<> replace_run(ObjectStore& store, BucketPointer bucket, std::string expected, std::string run) {
    const auto edit = [&](pb::Bucket* settings) {
        const std::string& current = settings->import().run();
        if (!expected.empty() && current != expected && current != run) fail_for_other_run(*settings);
        settings->mutable_import()->set_run(run);
        settings->set_epoch(settings->epoch() + 1);
    };
    const pb::Bucket stored = co_await change_closed(store, bucket, edit);
    if (!planted("import-run-not-sealed")) co_await seal_ranges(store.router(), bucket->table(), stored.epoch());
}

}  // namespace

Task<std::string> begin_import_run(ObjectStore& store, BucketPointer bucket) {
    std::string run = to_hex(store.router().world().random(kRunTokenBytes));
    co_await replace_run(store, std::move(bucket), "", run);
    co_return run;
}

Task<> open_imported_bucket(ObjectStore& store, BucketPointer bucket, std::string run) {
    bucket = co_await store.buckets().reread(bucket);
    if (!bucket->settings.import().is_open()) {
        if (run.size() != 2 * kRunTokenBytes) fail(kInvalidArgument, "Opening a bucket needs the token of its run.");
        const std::string opening = str_cat(kOpeningMark, run);
        co_await replace_run(store, bucket, run, opening);
        const auto open = [&opening](pb::Bucket* settings) {
            if (settings->import().run() != opening) fail_for_other_run(*settings);
            settings->mutable_import()->clear_run();
            settings->mutable_import()->set_is_open(true);
        };
        co_await change_closed(store, bucket, open);
    }
    co_await store.router().world().sleep(bucket->known_everywhere_us());
}

Task<> abandon_import(ObjectStore& store, BucketPointer bucket) {
    const auto mark = [](pb::Bucket* settings) { settings->set_deleted(true); };
    co_await change_closed(store, bucket, mark);
    co_await store.buckets().bury(bucket->settings.name());
}

bool admits_step(const pb::Bucket& bucket, const pb::ChangeObject& step) {
    if (!step.has_import())
        return !is_closed(bucket) || !(step.has_put() || step.has_remove() || step.has_amend() || step.has_batch());
    if (planted("import-step-outlives-its-run")) return bucket.has_import();
    const std::string& run = step.import().run();
    return is_closed(bucket) && run.size() == 2 * kRunTokenBytes && run == bucket.import().run();
}

void refuse_step(const pb::Bucket& bucket, const pb::ChangeObject& step) {
    demand_closed(bucket);
    if (step.has_import()) fail_for_other_run(bucket);
    fail(kImportRefused, str_cat("The bucket ", bucket.name(), " is being imported. Only `sandstore migrate ",
                                 "--from-server` changes its objects until --switch opens it."));
}

}  // namespace sandstore::s3
