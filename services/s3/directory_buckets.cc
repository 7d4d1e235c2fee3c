#include "services/s3/directory_buckets.h"

#include "runtime/text.h"
#include "services/s3/content.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/website_settings.h"

namespace sandstore::s3 {
namespace {

[[noreturn]] void fail_in_directory_bucket(std::string_view feature) {
    fail(kNotImplemented, str_cat("A directory bucket does not support ", feature, ". Use an ordinary bucket."));
}

}  // namespace

Task<> bind_directory(Call& call, std::string path, pb::Bucket* bucket) {
    const FileCaller caller = call.file_caller(true);
    if (caller && !caller->unchecked()) fail(kAccessDenied, "Only an administrator may serve a directory as a bucket.");
    if (caller && caller->root_squash())
        fail(kAccessDenied, "To serve a directory as a bucket, the key's inline policy must allow fs:Write.");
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
    if (!call.request.header(kRedirectHeader).empty()) fail_in_directory_bucket("website redirects");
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

Task<bool> is_copy_in_place(Call& call, const CopySource& source) {
    if (!source.object.has_file() || source.bucket->settings.name() != call.request.bucket ||
        source.key != call.request.key || source.key.ends_with('/'))
        co_return false;
    co_return co_await call.store.directories().has_level(feature::kFileIdentity);
}

void keep_file_of_own_parts(pb::ChangeObject::Put* put) {
    const pb::ObjectPart::OwnRange& first = put->object().parts(0).own_range();
    uint64_t end = 0;
    bool is_whole = false;
    bool was_resized = false;
    for (const pb::ObjectPart& part : put->object().parts()) {
        if (!part.has_own_range() || part.own_range().inode() != first.inode() || part.own_range().offset() != end)
            return;
        end += part.size();
        is_whole = is_whole || part.own_range().file_bytes() == put->object().size();
        was_resized = was_resized || part.own_range().file_bytes() != first.file_bytes();
    }
    if (is_whole) return put->set_kept_inode(first.inode());
    if (was_resized)
        fail(kObjectChanged, "The file is being written, and this copy would cut it short. Use CopyObject.");
}

void add_type_by_name(std::string_view key, pb::ObjectVersion* object) {
    if (!object->has_file() || !object->checksum().empty()) return;
    const std::string_view type = content_type_by_name(key);
    if (!type.empty() && std::ranges::count(object->headers(), "content-type", &pb::NamedValue::name) == 0)
        *object->add_headers() = named_value("content-type", std::string(type));
}

bool is_current_at(const pb::ObjectVersion& object, uint64_t date_us) {
    if (!object.has_file()) return true;
    const pb::ObjectFile& file = object.file();
    if (date_us == whole_seconds(object.modified_us())) return file.is_as_uploaded();
    return file.path_change_time_us() != 0 && date_us > file.path_change_time_us();
}

}  // namespace sandstore::s3
