#include "services/s3/forced_delete.h"

#include "runtime/check.h"
#include "services/s3/protocol/imports.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kForcedAtOnce = 125;

Task<> force_version(Call& call, const pb::ObjectEntry& entry) {
    const std::string& key = entry.key();
    SANDSTORE_CHECK(follows_minio(*call.bucket) && key.starts_with(call.request.key), "a forced delete of ",
                    call.request.key, " reaches ", key);
    const bool has_versions = call.bucket->settings.versioning() != pb::VERSIONING_OFF || entry.object().named();
    const std::string_view action = has_versions ? "s3:DeleteObjectVersion" : "s3:DeleteObject";
    const std::string id = version_id_of(entry.object());
    call.request.query["versionId"] = id;  // For policies.
    const bool is_allowed =
        call.has_right("s3:DeleteObject", call.bucket.get(), key) && call.has_right(action, call.bucket.get(), key);
    call.request.query.erase("versionId");
    // The caller may have no permission to list, so the key is not named.
    if (!is_allowed) fail(kAccessDenied, str_cat("A forced delete requires ", action, " on each object."));
    pb::ChangeObject step;
    step.mutable_remove()->set_version(version_of(entry.object()));
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, key, std::move(step));
    demand(changed.refusal());
    call.gateway().traffic().count_delete(*call.bucket);
    call.audit_key(key, id, action, nullptr);
}

// Waits for all of them even if one fails, so that the audit log has every deletion.
Task<> force_versions(Call& call, const std::vector<pb::ObjectEntry>& entries) {
    std::vector<Task<>> removals;
    removals.reserve(entries.size());
    for (const pb::ObjectEntry& entry : entries) removals.push_back(force_version(call, entry));
    std::exception_ptr failure;
    for (const Task<>& removal : removals) {
        try {
            co_await removal;
        } catch (const Error&) {
            failure = std::current_exception();
        }
    }
    for (const pb::ObjectEntry& entry : entries) call.forget_rights(entry.key());
    if (failure) std::rethrow_exception(failure);
}

// A key's current version goes last, so that an older one never takes its place.
Task<> force_prefix(Call& call, std::string prefix, bool is_whole_key) {
    ObjectStore::List list;
    list.set_kind(ObjectStore::List::VERSIONS);
    list.set_prefix(prefix);
    list.set_limit(kForcedAtOnce);
    std::vector<pb::ObjectEntry> unfinished;  // The current version of the key at which a page ends.
    pb::ObjectsRead page;
    do {
        call.exchange.demand_client();
        page = co_await call.store.list(call.bucket, page.next(), list);
        std::vector<pb::ObjectEntry> older, current = std::exchange(unfinished, {});
        for (const pb::ObjectEntry& entry : page.entries()) {
            if (is_whole_key && entry.key() != prefix) {
                page.clear_next();
                break;
            }
            (entry.latest() ? current : older).push_back(entry);
        }
        if (!page.next().empty() && !current.empty()) {
            unfinished.push_back(std::move(current.back()));
            current.pop_back();
        }
        co_await force_versions(call, older);
        co_await force_versions(call, current);
    } while (!page.next().empty());
}

}  // namespace

bool is_forced_delete(const Call& call) {
    return follows_minio(*call.bucket) && lower_case(call.request.header("x-minio-force-delete")) == "true" &&
           !call.request.query.contains("versionId") && !call.request.headers.contains("if-match");
}

Task<> delete_by_force(Call& call) {
    const std::string key = call.request.key;
    call.demand_right(key.empty() ? "s3:ListBucket" : "s3:DeleteObject");
    // Anyone could add the header to a presigned URL for one object.
    if (!call.is_signed_in_header()) fail(kAccessDenied, "A forced delete must be signed in the Authorization header.");
    if (call.bucket->settings.object_lock())
        fail(key.empty() ? kMethodNotAllowed : kInvalidArgument, "A bucket with Object Lock refuses forced deletes.");
    if (call.bucket->is_directory()) {
        if (key.empty()) co_return;  // Deleting the bucket leaves its files.
        fail(kNotImplemented, "A directory bucket does not support forced deletes. Delete each object.");
    }
    const bool is_folder = key.empty() || key.ends_with('/');
    const std::string folder = is_folder ? key : key + "/";
    co_await force_prefix(call, folder, false);
    if (!is_folder) co_await force_prefix(call, key, true);
}

}  // namespace sandstore::s3
