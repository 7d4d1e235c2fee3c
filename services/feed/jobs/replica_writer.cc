#include "services/feed/jobs/replica_writer.h"

#include "actors/objects/file_ownership.h"
#include "actors/objects/object_headers.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/features/replication.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/feed/jobs/upload_retries.h"
#include "services/objects/blobs.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kTargetReadBytes = 1 << 20;
constexpr uint32_t kSpareMode = 0600;

Fields if_unchanged(const std::optional<Replica>& replica) {
    return replica ? Fields{{"if-match", std::string(replica->header("etag"))}} : Fields{{"if-none-match", "*"}};
}

std::string lineage_of_replica(const ReplicationRule& rule, const SourceObject& object) {
    s3::LineageHeader header{.lineage = object.version.lineage()};
    *header.lineage.mutable_origin() = object.write(site_id_of(rule));
    return header.text();
}

// S3 takes an upload's metadata at its start, but the lineage belongs to the request that makes the version.
Fields completion_headers(const RemoteRequest& create, Fields condition) {
    if (const auto lineage = create.headers.find(s3::kLineageHeader); lineage != create.headers.end())
        condition.insert(*lineage);
    return condition;
}

}  // namespace

uint64_t rule_buffer_bytes() {
    constexpr uint64_t kRulesPerShare = 8;
    return node_memory().share(MemoryUse::kTransfers) / kRulesPerShare;
}

ReplicaWriter::ReplicaWriter(const RunningRule& running, SiteComparer& comparer, const RuleHistory& history)
    : running_(running),
      comparer_(comparer),
      history_(history),
      source_(source_of(running.rule)),
      buffers_(rule_buffer_bytes()) {}

// A multipart upload takes its metadata first, so the ETag for its stamp has to be known beforehand.
Task<RemoteRequest> ReplicaWriter::request_for(std::string key, const SourceObject& object, const Replica* equal) {
    std::string etag;
    if (object.data.size > kReplicaPartBytes) {
        const bool is_stamped = co_await running_.site.store.directories().has_level(feature::kMultipartStamps);
        if (is_stamped && equal != nullptr && equal->stamp.names_etag(equal->etag)) etag = equal->etag;
        if (is_stamped && etag.empty()) etag = co_await comparer_.multipart_etag(object);
    } else if (equal != nullptr) {
        etag = equal->stamp.names_etag(equal->etag) ? equal->etag
               : object.data.md5.empty()            ? equal->data.md5
                                                    : object.data.md5;
    }
    RemoteRequest request{"PUT", key, {}, object.headers};
    request.sent_stamp = std::make_shared<std::string>();
    const Stamp stamp{.rule = rule_id_of(running_.job.name),
                      .generation = running_.rule.generation,
                      .fingerprint = object.fingerprint(),
                      .changed_us = object.changed_us(),
                      .mark = history_.mark(),
                      .inode = object.version.file().inode()};
    request.headers[kStampHeader] = stamp.text(key, object.data.size) + Stamp::etag_suffix(etag);
    if (!object.ownership.empty()) request.headers[kOwnershipHeader] = object.ownership;
    if (running_.target.uses_lineages())
        request.headers[s3::kLineageHeader] = lineage_of_replica(running_.rule, object);
    co_return request;
}

Task<> ReplicaWriter::note_written(const RemoteRequest& request, const SourceObject& object, std::string etag,
                                   const std::optional<Replica>& replaced) {
    const VerifiedPair pair{etag_of(object.version), lower_case(s3::unquoted(etag)), *request.sent_stamp, true};
    Stamp stamp = Stamp::parse(pair.stamp, request.key.value(), object.data.size);
    stamp.check_against(pair.target_etag, object.data.size, false);
    if (!stamp.is_proven && !pair.target_etag.empty()) {
        co_await comparer_.verified().store(request.key.value(), pair);
    } else if (replaced) {
        co_await comparer_.verified().forget(*replaced);
    }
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
    const PartReader read = std::bind_front(&ReplicaWriter::read_source, this, &object);
    const PartWriter send = std::bind_front(&ReplicaWriter::send_bytes, this, read);
    const RemoteRequest request = co_await request_for(key, object, nullptr);
    std::string etag = co_await write_object(request, object.data.size, if_unchanged(replaced), send);
    co_await note_written(request, object, std::move(etag), replaced);
}

Task<> ReplicaWriter::copy_there(std::string key, SourceObject object, const std::optional<Replica>& replaced,
                                 const Replica& equal, Fields kept_headers) {
    SANDSTORE_CHECK(equal.data.size == object.data.size, equal.data.size, " bytes cannot equal ", object.data.size);
    RemoteRequest request = co_await request_for(key, object, &equal);
    request.headers.merge(kept_headers);
    const std::optional<std::string> etag = co_await try_copy(request, if_unchanged(replaced), equal);
    if (!etag) co_return co_await upload(std::move(key), std::move(object), replaced);
    co_await note_written(request, object, *etag, replaced);
}

Task<> ReplicaWriter::copy_to_spare(const Replica& replica, std::string spare) {
    SANDSTORE_CHECK(is_spare_key(spare), "a spare must not take the key ", spare);
    RemoteRequest request{"PUT", spare, {}, replica.headers};
    std::erase_if(request.headers, [](const auto& header) { return !is_stored_header(header.first); });
    const Stamp stamp{
        .rule = rule_id_of(running_.job.name), .generation = running_.rule.generation, .mark = history_.mark()};
    request.headers[kStampHeader] = stamp.text(spare, replica.data.size);
    // In a directory, the spare must neither expose a private file nor bring back the old modes of its parents.
    std::optional<FileOwnership> ownership = parse_ownership(replica.header(kOwnershipHeader));
    if (!ownership && replica.stamp.rule.empty()) ownership = {replica.written_us, {.mode = kSpareMode}, {}};
    if (ownership)
        request.headers[kOwnershipHeader] = encode_ownership({ownership->modify_time_us, ownership->file, {}});
    const Fields if_new = if_unchanged(std::nullopt);
    RemoteRequest copy = request;
    copy.headers[kStampHeader] += Stamp::etag_suffix(replica.data.size <= kReplicaPartBytes ? replica.data.md5 : "");
    const std::optional<std::string> etag = co_await try_copy(std::move(copy), if_new, replica);
    const PartReader read = std::bind_front(&ReplicaWriter::read_target, this, &replica);
    const PartWriter relay = std::bind_front(&ReplicaWriter::send_bytes, this, read);
    if (!etag) co_await write_object(request, replica.data.size, if_new, relay);
}

Task<std::optional<std::string>> ReplicaWriter::try_copy(RemoteRequest request, Fields condition, const Replica& from) {
    const PartWriter copy = std::bind_front(&ReplicaWriter::copy_bytes, this, &from);
    if (from.data.size <= kReplicaPartBytes)
        request.headers["x-amz-metadata-directive"] = request.headers["x-amz-tagging-directive"] = "REPLACE";
    try {
        co_return co_await write_object(std::move(request), from.data.size, std::move(condition), copy);
    } catch (const RemoteRefusal& refusal) {
        // A failed condition means that an object has changed, so the key is compared again.
        if (refusal.is_transient() || refusal.code == s3::kPreconditionFailed.http) throw;
    }
    co_return std::nullopt;
}

Task<> ReplicaWriter::remove(const Replica& replica) {
    const RemoteRequest removal{"DELETE", replica.key, {}, if_unchanged(replica)};
    co_await write(removal);
    co_await comparer_.verified().forget(replica);
}

Task<std::string> ReplicaWriter::write_object(RemoteRequest request, uint64_t size, Fields condition,
                                              PartWriter write_part) {
    if (size > kReplicaPartBytes) {
        const Fields completion = completion_headers(request, std::move(condition));
        co_return co_await write_in_parts(request, size, completion, write_part);
    }
    request.headers.merge(condition);
    co_return co_await write_part(std::move(request), 0, size);
}

Task<std::string> ReplicaWriter::write_in_parts(RemoteRequest create, uint64_t size, Fields condition,
                                                PartWriter write_part) {
    co_await running_.job.lease.wait_until_held();
    co_await running_.target.abort_uploads(create.key.value());  // Of earlier attempts.
    create.method = "POST";
    create.query["uploads"] = "";
    const UploadStep begin = [&]() -> Task<std::string> {
        const ServiceResponse created = co_await write(create);
        co_return s3::Element::parse(created.body, "").needed("UploadId").text;
    };
    const std::string upload = co_await retry_upload_step(running_.site.router, begin);
    const uint64_t part_bytes = part_bytes_for(size);
    s3::XmlWriter parts("CompleteMultipartUpload");
    for (uint64_t offset = 0, number = 1; offset < size; offset += part_bytes, ++number) {
        const RemoteRequest part{"PUT", create.key, {{"uploadId", upload}, {"partNumber", str_cat(number)}}};
        const UploadStep send = [&] { return write_part(part, offset, std::min(part_bytes, size - offset)); };
        const std::string etag = co_await retry_upload_step(running_.site.router, send);
        parts.open("Part").add("PartNumber", number).add("ETag", etag).close();
    }
    const RemoteRequest complete{"POST", create.key, {{"uploadId", upload}}, condition, parts.finish()};
    // If an attempt has succeeded unseen, the next one is refused, and the key is compared again.
    const UploadStep finish = [&]() -> Task<std::string> {
        const ServiceResponse completed = co_await write(complete);
        co_return s3::Element::parse(completed.body, "CompleteMultipartUploadResult")["ETag"].text;
    };
    co_return co_await retry_upload_step(running_.site.router, finish);
}

Task<> ReplicaWriter::read_source(const SourceObject* object, uint64_t offset, uint64_t length, std::string* bytes) {
    for (s3::BlobReader reader(running_.site.store, source_, object->version, offset, length); !reader.is_done();) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        *bytes += piece.bytes.flat().flat_view();
    }
}

Task<> ReplicaWriter::read_target(const Replica* replica, uint64_t offset, uint64_t length, std::string* bytes) {
    while (bytes->size() < length) {
        const uint64_t wanted = std::min(kTargetReadBytes, length - bytes->size());
        const std::string piece = co_await running_.target.read(*replica, offset + bytes->size(), wanted);
        if (piece.size() != wanted) throw std::runtime_error("the target has returned a wrong range of the replica");
        *bytes += piece;
    }
}

Task<std::string> ReplicaWriter::send_bytes(PartReader read, RemoteRequest request, uint64_t offset, uint64_t length) {
    Semaphore::Permit permit;
    if (length > kSmallReplicaBytes) permit = co_await buffers_.acquire(length, Deadline(running_.site.router));
    // Waiting for this memory would queue clients behind a slow target, so the semaphore bounds it instead.
    const MemoryReservation memory(MemoryUse::kTransfers, std::min(length, rule_buffer_bytes()));
    request.body.reserve(length);
    co_await read(offset, length, &request.body);
    SANDSTORE_CHECK(request.body.size() == length, "read ", request.body.size(), " bytes of ", length);
    const ServiceResponse stored = co_await write(std::move(request));
    co_return std::string(value_in(stored.headers, "etag"));
}

Task<std::string> ReplicaWriter::copy_bytes(const Replica* equal, RemoteRequest request, uint64_t offset,
                                            uint64_t length) {
    request.headers[kCopySourceHeader] = running_.target.copy_source_of(*equal);
    request.headers["x-amz-copy-source-if-match"] = equal->header("etag");
    if (length != equal->data.size)
        request.headers["x-amz-copy-source-range"] = str_cat("bytes=", offset, "-", offset + length - 1);
    const ServiceResponse copied = co_await write(std::move(request));
    co_return s3::Element::parse(copied.body, "").needed("ETag").text;
}

Task<ServiceResponse> ReplicaWriter::write(RemoteRequest request) {
    co_await running_.job.lease.wait_until_stored();  // After a crash, the mark in its stamp must not seem lost.
    co_return co_await running_.target.call(std::move(request));
}

}  // namespace sandstore::feed
