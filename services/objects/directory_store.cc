#include "services/objects/directory_store.h"

#include "actors/objects/file_ownership.h"
#include "runtime/check.h"
#include "runtime/features/access.h"
#include "runtime/features/replication.h"
#include "runtime/text.h"
#include "services/objects/change_origin.h"
#include "services/objects/shared_blob.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kRoleKnownUs = 5'000'000;

Task<Message> ask_files(Router& router, Message request) {
    return router.ask_group(pb::Group::default_instance(), std::move(request));
}

// Translates the codes of actors/directory_bucket/served_tree.h.
pb::ObjectRefusal refusal_for(const pb::Status& status) {
    switch (status.code()) {
        case pb::STATUS_ENOENT:
            return pb::REFUSAL_NO_SUCH_KEY;
        case pb::STATUS_EEXIST:
            return pb::REFUSAL_PRECONDITION;
        case pb::STATUS_ETIMEDOUT:
            return pb::REFUSAL_NOT_RESERVED;
        case pb::STATUS_EINVAL:
        case pb::STATUS_ENAMETOOLONG:
            fail({400, "InvalidObjectName"},
                 str_cat("A key in a directory bucket must be a file path: ", status.message(), "."));
        case pb::STATUS_ENOTDIR:
            fail({409, "PathConflict"}, str_cat("The key conflicts with an existing file: ", status.message(), "."));
        case pb::STATUS_ENXIO:
            fail({409, "BucketDirectoryMissing"},
                 "The bucket's directory was removed. Restore it from the trash, or delete the bucket and create it "
                 "again.");
        case pb::STATUS_EBUSY:
            fail({409, "OperationAborted"}, str_cat("Cannot change the object: ", status.message(), "."));
        case pb::STATUS_E2BIG:
            fail({400, "MetadataTooLarge"},
                 "An object in a directory bucket may have at most 126 metadata entries, with names of at most 236 "
                 "bytes.");
        case pb::STATUS_EACCES:
        case pb::STATUS_EPERM:
        case pb::STATUS_EROFS:
            fail(kAccessDenied, str_cat("The file permissions do not allow this request: ", status.message(), "."));
        default:
            demand(status);
            return pb::REFUSAL_NONE;
    }
}

pb::ObjectChanged file_changed(const pb::Status& status, const pb::Attributes& file) {
    pb::ObjectChanged changed;
    changed.set_refusal(refusal_for(status));
    changed.set_version(kNullVersion);
    changed.set_modified_us(file.modify_time_us());
    return changed;
}

template <typename Request>
Request request_for(const pb::BucketDirectory& directory, FileCaller caller) {
    Request request;
    request.mutable_directory()->set_inode(directory.inode());
    request.mutable_directory()->set_birth_time_us(directory.birth_time_us());
    if (caller) *request.mutable_caller() = std::move(*caller);
    return request;
}

// A replica of an earlier release would take an anonymous caller for nobody, and decide differently.
Task<> fit_caller_to_level(DirectoryStore& store, pb::ChangeFileObject* change) {
    if (!change->caller().anonymous()) co_return;
    const bool is_supported = co_await store.has_level(feature::kOwnUids);
    change->mutable_caller()->set_anonymous(is_supported);
}

FileCaller writer_of(const BucketPointer& bucket) {
    if (bucket.guard().expired()) fail(kAccessDenied, "Only S3 requests can change a directory bucket.");
    return bucket.file_caller(true);
}

}  // namespace

Task<pb::BucketDirectory> DirectoryStore::bind(std::string path) {
    if (!path.starts_with('/')) fail(kInvalidArgument, "The bucket's directory must be an absolute path.");
    Message request;
    pb::ChangeFileObject& change = *request->mutable_mutation()->mutable_change_file_object();
    change.mutable_directory()->set_path(path);
    change.set_bind(true);
    const bool prunes = co_await has_level(feature::kFileIdentity);
    if (prunes) change.mutable_pruning();
    const Message reply = co_await ask_files(router_, std::move(request));
    const pb::Status& status = status_of(reply);
    for (const pb::StatusCode code :
         {pb::STATUS_ENOENT, pb::STATUS_ENOTDIR, pb::STATUS_EINVAL, pb::STATUS_ELOOP, pb::STATUS_ENAMETOOLONG}) {
        if (status.code() == code) fail(kInvalidArgument, str_cat("Cannot serve ", path, ": ", status.message(), "."));
    }
    demand(status);
    pb::BucketDirectory directory;
    directory.set_inode(reply->mutation_result().attributes().inode());
    directory.set_birth_time_us(reply->mutation_result().attributes().birth_time_us());
    directory.set_path(std::move(path));
    co_return directory;
}

Task<std::string> DirectoryStore::path_of(BucketPointer bucket) {
    const pb::BucketDirectory& directory = bucket->settings.directory();
    Message question;
    question->mutable_query()->mutable_stat()->mutable_at()->set_inode(directory.inode());
    question->mutable_query()->mutable_stat()->set_with_path(true);
    const Message reply = co_await ask_files(router_, std::move(question));
    const pb::QueryResult& found = reply->query_result();
    if (found.value().empty() || found.attributes().birth_time_us() != directory.birth_time_us())
        co_return directory.path();
    co_return found.value();
}

Task<bool> DirectoryStore::has_level(feature::Level level) {
    if (level_ >= level) co_return true;
    const pb::ClusterStatus own = co_await router_.status(true);
    for (const pb::NodeStatus& node : own.nodes())
        level_ = std::max(level_, node.raft().configuration().feature_level());
    co_return level_ >= level;
}

// --- Reading

// An outdated result only costs time.
bool DirectoryStore::has_local_replica() {
    if (!router_.world().is_outside && router_.now_us() >= role_known_until_us_) {
        role_known_until_us_ = router_.now_us() + kRoleKnownUs;
        errands_.add(learn_role());
    }
    return is_voter_;
}

Task<> DirectoryStore::learn_role() {
    const pb::ClusterStatus own = co_await router_.status(true);
    is_voter_ = std::ranges::any_of(own.nodes(), [this](const pb::NodeStatus& node) {
        return std::ranges::count(node.raft().voters(), router_.world().dispatcher.node_id()) > 0;
    });
}

Task<pb::ObjectsRead> DirectoryStore::query(pb::ReadFileObjects wanted, Reading* reading) {
    const bool is_stale = is_at(reading, pb::CONSISTENCY_ONE);
    Message question;
    *question->mutable_query()->mutable_read_file_objects() = std::move(wanted);
    question->mutable_query()->set_stale(is_stale);
    std::optional<Message> reply;
    if (!is_stale && has_local_replica()) reply = co_await local_reads_.read(0, question.clone());
    if (!reply) reply = co_await ask_files(router_, std::move(question));
    demand(refusal_for(status_of(*reply)));
    pb::QueryResult& result = *(*reply)->mutable_query_result();
    if (is_stale) cluster::note_staleness(result, reading);
    co_return std::move(*result.mutable_objects());
}

Task<pb::ObjectsRead> DirectoryStore::read(const pb::BucketDirectory& directory, FileCaller caller,
                                           pb::ReadObjects question, Reading* reading) {
    auto wanted = request_for<pb::ReadFileObjects>(directory, std::move(caller));
    *wanted.mutable_read() = std::move(question);
    return query(std::move(wanted), reading);
}

Task<pb::ObjectVersion> DirectoryStore::lease(BucketPointer bucket, FileCaller caller, std::string key) {
    Message request;
    pb::ChangeFileObject& change = *request->mutable_mutation()->mutable_change_file_object();
    change = request_for<pb::ChangeFileObject>(bucket->settings.directory(), std::move(caller));
    co_await fit_caller_to_level(*this, &change);
    change.set_lease(std::move(key));
    const Message reply = co_await ask_files(router_, std::move(request));
    demand(refusal_for(status_of(reply)));
    co_return reply->mutation_result().object().leased();
}

void DirectoryStore::end_lease_later(uint64_t lease_id) {
    errands_.add(end_lease(lease_id));
}

Task<> DirectoryStore::end_lease(uint64_t lease_id) {
    Message request;
    request->mutable_mutation()->mutable_end_lease()->set_lease_id(lease_id);
    co_await ask_files(router_, std::move(request));
}

// --- Changing

Task<> DirectoryStore::check_put(BucketPointer bucket, std::string key, uint64_t bytes) {
    auto wanted = request_for<pb::ReadFileObjects>(bucket->settings.directory(), writer_of(bucket));
    wanted.mutable_read()->set_key(std::move(key));
    wanted.set_put_bytes(bytes);
    co_await query(std::move(wanted), nullptr);
}

// The list is needed for the buckets of earlier releases. A new one marks its directory, so the list may be old.
Task<> DirectoryStore::learn_served_directories() {
    constexpr uint64_t kServedKnownUs = 60'000'000;
    if (router_.now_us() < served_known_until_us_) co_return;
    const std::vector<BucketPointer> all = co_await store_.buckets().list();
    served_known_until_us_ = router_.now_us() + kServedKnownUs;
    pruning_.Clear();
    for (const BucketPointer& bucket : all) {
        if (bucket->is_directory()) pruning_.add_served(bucket->settings.directory().inode());
    }
}

Task<pb::ChangeFileObject> DirectoryStore::authorize(BucketPointer bucket, pb::ChangeObject step) {
    if (step.remove().moved()) {
        const bool is_supported = co_await has_level(feature::kMovedFiles);
        step.mutable_remove()->set_moved(is_supported);
    }
    bool prunes = step.has_remove() && step.key().find('/') != std::string::npos;
    if (prunes) prunes = co_await has_level(feature::kFileIdentity);
    if (prunes) co_await learn_served_directories();
    bool has_ownership = std::ranges::count(step.put().object().headers(), kOwnershipHeader, &pb::NamedValue::name) > 0;
    if (has_ownership) has_ownership = co_await has_level(feature::kFileOwnership);
    co_await add_origin(*this, bucket, &step);
    co_await bucket.confirm(step.key());
    bucket = co_await store_.buckets().renew(bucket);
    auto change = request_for<pb::ChangeFileObject>(bucket->settings.directory(), writer_of(bucket));
    co_await fit_caller_to_level(*this, &change);
    const bool is_administrator = change.caller().unchecked() && !change.caller().root_squash();
    change.set_restores_ownership(has_ownership && (!change.has_caller() || is_administrator));
    if (prunes) *change.mutable_pruning() = pruning_;
    *change.mutable_change() = std::move(step);
    co_return change;
}

Task<pb::ObjectChanged> DirectoryStore::put(BucketPointer bucket, pb::ChangeObject step, Payload content,
                                            pb::Acknowledge acknowledge) {
    pb::ChangeFileObject change = co_await authorize(std::move(bucket), std::move(step));
    Message request;
    pb::ClientWrite& write = *request->mutable_client_write();
    write.mutable_at()->set_inode(change.directory().inode());
    write.mutable_at()->set_path(change.change().key());
    write.set_create(true);
    write.set_acknowledge(acknowledge);
    *write.mutable_object() = std::move(change);
    request.payload = std::move(content);
    const Message reply = co_await ask_files(router_, std::move(request));
    pb::ObjectChanged changed = file_changed(status_of(reply), reply->client_write_reply().attributes());
    changed.set_overwrote(reply->client_write_reply().overwrote());
    co_return changed;
}

Task<pb::ObjectChanged> DirectoryStore::commit(BucketPointer bucket, pb::ChangeObject step, std::string blob_file) {
    pb::ChangeFileObject change = co_await authorize(std::move(bucket), std::move(step));
    change.set_blob_path(std::move(blob_file));
    Message request;
    *request->mutable_mutation()->mutable_change_file_object() = std::move(change);
    const Message reply = co_await ask_files(router_, std::move(request));
    pb::ObjectChanged changed = file_changed(status_of(reply), reply->mutation_result().attributes());
    changed.MergeFrom(reply->mutation_result().object());
    co_return changed;
}

Task<pb::ObjectChanged> DirectoryStore::change(BucketPointer bucket, pb::ChangeObject step) {
    if (!step.has_put()) co_return co_await commit(std::move(bucket), std::move(step), "");
    pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
    if (step.put().kept_inode() != 0) {
        object.clear_data();
        const pb::ObjectChanged changed = co_await commit(bucket, step, "");
        if (changed.refusal() == pb::REFUSAL_NONE) co_await release_sources(bucket, step);
        co_return changed;
    }
    if (object.parts().empty()) {
        Payload content(std::exchange(*object.mutable_data(), {}));
        co_return co_await put(std::move(bucket), std::move(step), std::move(content), pb::ACKNOWLEDGE_QUORUM);
    }
    const Task<pb::ObjectChanged> putting =
        object.parts_count() == 0 ? commit(bucket, step, blob_path(bucket->table(), object.parts(0).blob()))
                                  : join_blobs(bucket, step);
    const pb::ObjectChanged changed = co_await putting;
    if (changed.refusal() == pb::REFUSAL_NONE) co_await release_sources(bucket, step);
    co_return changed;
}

// The parts stay intact, so an upload whose completion is refused can be completed again.
Task<pb::ObjectChanged> DirectoryStore::join_blobs(BucketPointer bucket, const pb::ChangeObject& step) {
    const pb::ObjectVersion& object = step.put().object();
    SharedBlob whole(store_, bucket, step.key(), {.accepts_all = true});
    bool is_whole = true;
    for (const pb::ObjectPart& part : object.parts()) {
        if (is_whole) is_whole = co_await whole.append(bucket, part.blob(), 0, part.size());
    }
    if (object.upload() != 0) {
        const pb::ObjectsRead upload = co_await store_.parts(*bucket, step.key(), object.upload(), 0, 0);
        pb::ObjectChanged ended;
        ended.set_refusal(upload.refusal());
        if (ended.refusal() != pb::REFUSAL_NONE) co_return ended;
    }
    if (!is_whole) fail(kSlowDown, "A part was replaced or erasure-coded while the parts were joined. Try again.");
    std::string path = object.size() == 0 ? "" : whole.reservation().path();
    co_return co_await commit(bucket, step, std::move(path));
}

// No row names the blobs of a file, so they become garbage. The put is done, so no permission is checked again.
Task<> DirectoryStore::release_sources(BucketPointer bucket, const pb::ChangeObject& step) {
    SANDSTORE_CHECK(bucket->is_directory() && step.has_put(), "releasing blobs that a row of ", bucket->table(),
                    " may name");
    bucket.set_guard({});
    pb::ChangeObject release;
    if (const uint64_t upload = step.put().object().upload(); upload != 0) {
        release.set_abort_upload(upload);
        co_await store_.change(bucket, step.key(), release);
        co_return;
    }
    for (const pb::ObjectPart& part : step.put().object().parts()) {
        release.set_release(part.blob());
        store_.change_later(bucket, step.key(), release);
    }
}

}  // namespace sandstore::s3
