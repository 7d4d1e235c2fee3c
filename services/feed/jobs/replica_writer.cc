#include "services/feed/jobs/replica_writer.h"

#include "actors/objects/file_ownership.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/objects/blobs.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kPartPatienceUs = 600'000'000;  // An upload waits out an outage of this length.
constexpr uint64_t kPartRetryMinUs = 250'000, kPartRetryMaxUs = 5'000'000;

uint64_t buffer_bytes() {
    constexpr uint64_t kRulesPerShare = 8;
    return node_memory().share(MemoryUse::kTransfers) / kRulesPerShare;
}

Fields if_unchanged(const std::optional<Replica>& replica) {
    return replica ? Fields{{"if-match", std::string(replica->header("etag"))}} : Fields{{"if-none-match", "*"}};
}

}  // namespace

ReplicaWriter::ReplicaWriter(const RunningRule& running, const RuleHistory& history)
    : running_(running), history_(history), source_(source_of(running.rule)), buffers_(buffer_bytes()) {}

RemoteRequest ReplicaWriter::request_for(const std::string& key, const SourceObject& object) const {
    RemoteRequest request{"PUT", key, {}, object.headers};
    const Stamp stamp{.rule = rule_id_of(running_.job.name),
                      .generation = running_.rule.generation,
                      .fingerprint = object.fingerprint(),
                      .changed_us = object.changed_us(),
                      .mark = history_.mark()};
    request.headers[kStampHeader] = stamp.text(key, object.data.size);
    if (!object.ownership.empty()) request.headers[kOwnershipHeader] = object.ownership;
    return request;
}

Task<> ReplicaWriter::upload(std::string key, SourceObject object, const std::optional<Replica>& replaced) {
    std::optional<s3::FileLease> lease;  // With it, a file can grow or be replaced while it is read.
    if (object.version.has_file() && object.data.size > s3::kSmallTransferBytes) {
        pb::ObjectVersion leased = co_await running_.site.store.directories().lease(source_, std::nullopt, key);
        if (leased.file().lease_id() != 0) lease.emplace(running_.site.store, leased.file().lease_id());
        if (leased.file().inode() != object.version.file().inode()) throw std::runtime_error("the file was replaced");
        std::string ownership = std::move(object.ownership);
        object = SourceObject(key, std::move(leased));
        object.ownership = std::move(ownership);
    }
    RemoteRequest request = request_for(key, object);
    const PartWriter send = std::bind_front(&ReplicaWriter::send_bytes, this, &object);
    if (object.data.size > kReplicaPartBytes)
        co_return co_await write_in_parts(request, object.data.size, if_unchanged(replaced), send);
    request.headers.merge(if_unchanged(replaced));
    co_await send(std::move(request), 0, object.data.size);
}

Task<> ReplicaWriter::copy_there(std::string key, SourceObject object, const std::optional<Replica>& replaced,
                                 const Replica& equal, Fields kept_headers) {
    SANDSTORE_CHECK(equal.data.size == object.data.size, equal.data.size, " bytes cannot equal ", object.data.size);
    RemoteRequest request = request_for(key, object);
    request.headers.merge(kept_headers);
    const PartWriter copy = std::bind_front(&ReplicaWriter::copy_bytes, this, &equal);
    try {
        if (object.data.size > kReplicaPartBytes)
            co_return co_await write_in_parts(request, object.data.size, if_unchanged(replaced), copy);
        request.headers.merge(if_unchanged(replaced));
        request.headers[kStampHeader] += Stamp::md5_suffix(equal.data.md5);
        request.headers["x-amz-metadata-directive"] = request.headers["x-amz-tagging-directive"] = "REPLACE";
        co_await copy(request, 0, object.data.size);
        co_return;
    } catch (const RemoteRefusal& refusal) {
        // A failed condition means that an object has changed, so the key is compared again.
        const bool is_transient = refusal.code >= s3::kInternalError.http && refusal.code != s3::kNotImplemented.http;
        if (is_transient || refusal.code == s3::kPreconditionFailed.http) throw;
    }
    co_await upload(std::move(key), std::move(object), replaced);
}

Task<> ReplicaWriter::remove(const Replica& replica) {
    const RemoteRequest removal{"DELETE", replica.key, {}, if_unchanged(replica)};
    co_await write(removal);
}

Task<> ReplicaWriter::write_in_parts(RemoteRequest create, uint64_t size, Fields condition, PartWriter write_part) {
    co_await running_.job.lease.wait_until_held();
    co_await running_.target.abort_uploads(create.key.value());  // Of earlier attempts.
    create.method = "POST";
    create.query["uploads"] = "";
    const ServiceResponse created = co_await write(create);
    const std::string upload = s3::Element::parse(created.body, "").needed("UploadId").text;
    const uint64_t part_bytes = part_bytes_for(size);
    s3::XmlWriter parts("CompleteMultipartUpload");
    for (uint64_t offset = 0, number = 1; offset < size; offset += part_bytes, ++number) {
        const RemoteRequest part{"PUT", create.key, {{"uploadId", upload}, {"partNumber", str_cat(number)}}};
        for (Backoff backoff(Deadline(running_.site.router, kPartPatienceUs), kPartRetryMinUs, kPartRetryMaxUs);;) {
            try {
                const std::string etag = co_await write_part(part, offset, std::min(part_bytes, size - offset));
                parts.open("Part").add("PartNumber", number).add("ETag", etag).close();
                break;
            } catch (const Outage&) {
                if (backoff.deadline.has_passed()) throw;
            } catch (const RemoteRefusal& refusal) {
                if (refusal.code < s3::kInternalError.http || backoff.next_us() == kPartRetryMaxUs) throw;
            }
            co_await backoff.pause();
        }
    }
    const RemoteRequest complete{"POST", create.key, {{"uploadId", upload}}, condition, parts.finish()};
    const ServiceResponse completed = co_await write(complete);
    s3::Element::parse(completed.body, "CompleteMultipartUploadResult");  // An early 200 may have been cut short.
}

Task<std::string> ReplicaWriter::send_bytes(const SourceObject* object, RemoteRequest request, uint64_t offset,
                                            uint64_t length) {
    Semaphore::Permit permit;
    if (length > kSmallReplicaBytes) permit = co_await buffers_.acquire(length, Deadline(running_.site.router));
    // Waiting for this memory would queue clients behind a slow target, so the semaphore bounds it instead.
    const MemoryReservation memory(MemoryUse::kTransfers, std::min(length, buffer_bytes()));
    request.body.reserve(length);
    for (s3::BlobReader reader(running_.site.store, source_, object->version, offset, length); !reader.is_done();) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        request.body += piece.bytes.flat().flat_view();
    }
    SANDSTORE_CHECK(request.body.size() == length, "read ", request.body.size(), " bytes of ", length);
    const ServiceResponse stored = co_await write(std::move(request));
    co_return std::string(value_in(stored.headers, "etag"));
}

Task<std::string> ReplicaWriter::copy_bytes(const Replica* equal, RemoteRequest request, uint64_t offset,
                                            uint64_t length) {
    request.headers[kCopySourceHeader] = running_.target.path_of(equal->key);
    request.headers["x-amz-copy-source-if-match"] = equal->header("etag");
    if (length != equal->data.size)
        request.headers["x-amz-copy-source-range"] = str_cat("bytes=", offset, "-", offset + length - 1);
    const ServiceResponse copied = co_await write(std::move(request));
    co_return s3::Element::parse(copied.body, "").needed("ETag").text;  // A 200 may have an error instead.
}

Task<ServiceResponse> ReplicaWriter::write(RemoteRequest request) {
    co_await running_.job.lease.wait_until_held();
    co_return co_await running_.target.call(std::move(request));
}

}  // namespace sandstore::feed
