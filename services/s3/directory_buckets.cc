#include "services/s3/directory_buckets.h"

#include "runtime/text.h"
#include "services/s3/content.h"
#include "services/s3/protocol/directory_headers.h"

namespace sandstore::s3 {
namespace {

[[noreturn]] void fail_in_directory_bucket(std::string_view feature) {
    fail(kNotImplemented, str_cat("A directory bucket does not support ", feature, ". Use an ordinary bucket."));
}

}  // namespace

Task<> bind_directory(Call& call, std::string path, pb::Bucket* bucket) {
    const FileCaller caller = call.file_caller(true);
    if (caller && !caller->unchecked()) fail(kAccessDenied, "Only an administrator may serve a directory as a bucket.");
    if (bucket->object_lock()) fail_in_directory_bucket("object lock");
    pb::BucketDirectory directory = co_await call.store.directories().bind(std::move(path));
    *bucket->mutable_directory() = std::move(directory);
}

void check_directory_request(const Call& call) {
    if (!call.bucket || !call.bucket->is_directory()) return;
    if (call.operation == "Batch") fail_in_directory_bucket("batches");
    if (call.operation == "PutBucketVersioning") fail_in_directory_bucket("versioning");
    if (is_among("PutObjectLockConfiguration PutObjectRetention PutObjectLegalHold", call.operation))
        fail_in_directory_bucket("object lock");
    if (customer_key(call)) fail_in_directory_bucket("customer-provided keys (SSE-C)");
    for (const char* header : {"x-amz-object-lock-mode", "x-amz-object-lock-legal-hold"}) {
        if (!call.request.header(header).empty()) fail_in_directory_bucket("object lock");
    }
}

// The sweeper acts for no user, so it would delete files whatever their permissions are.
void check_directory_settings(const pb::Bucket& bucket) {
    const auto expires = [](const pb::LifecycleRule& rule) { return rule.days() != 0 || rule.date_us() != 0; };
    if (bucket.has_directory() && std::ranges::any_of(bucket.lifecycle(), expires))
        fail_in_directory_bucket("lifecycle rules that expire objects");
}

void identify_directory(Call& call) {
    if (!call.bucket->is_directory() || !call.request.headers.contains(kDirectoryHeader)) return;
    const pb::BucketDirectory& directory = call.bucket->settings.directory();
    call.add_header(kDirectoryHeader, str_cat(directory.inode(), "-", directory.birth_time_us()));
}

Task<pb::ObjectVersion> lease_object(Call& call, BucketPointer bucket, std::string key, uint64_t version) {
    call.file_lease.reset();
    pb::ObjectVersion object = co_await call.store.directories().lease(bucket, call.file_caller(false), key);
    if (object.file().lease_id() != 0) call.file_lease.emplace(call.store, object.file().lease_id());
    const char* action = version == kCurrentVersion ? "s3:GetObject" : "s3:GetObjectVersion";
    if (!call.has_right(action, bucket.get(), key, &object)) call.deny();
    co_return object;
}

}  // namespace sandstore::s3
