#include "services/feed/jobs/object_copier.h"

#include "actors/objects/object_headers.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/hex.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/objects/blobs.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kReplicaPartBytes = 8 << 20;
constexpr size_t kFingerprintBytes = 12;
constexpr uint64_t kPartPatienceUs = 600'000'000;  // An upload waits out an outage of this length.
constexpr uint64_t kPartRetryMinUs = 250'000, kPartRetryMaxUs = 5'000'000;

struct Stamp {
    explicit Stamp(std::string_view text)
        : rule(s3::take_until(&text, "-")),
          generation(s3::take_until(&text, "-")),
          fingerprint(s3::take_until(&text, "-")),
          changed_us(s3::whole_number(s3::take_until(&text, "-")).value_or(0)),
          size(s3::take_until(&text, "-")),
          mark(s3::whole_number(s3::take_until(&text, "-")).value_or(0)),
          md5_start(text) {}

    std::string_view rule;
    std::string_view generation;
    std::string_view fingerprint;
    uint64_t changed_us;
    std::string_view size;
    uint64_t mark;
    std::string_view md5_start;  // Empty after a multipart upload.
};

// A client that rewrites a replica may keep its metadata, so a stamp counts only if it fits the content.
Stamp stamp_of(const Fields& headers) {
    constexpr size_t kMd5Digits = 32;
    const Stamp stamp(value_in(headers, kStampHeader));
    const std::string etag = lower_case(s3::trimmed(value_in(headers, "etag"), "\""));
    const bool is_md5 = etag.size() == kMd5Digits && !headers.contains("x-amz-server-side-encryption");
    const bool has_other_size = headers.contains("content-length") && value_in(headers, "content-length") != stamp.size;
    return has_other_size || (is_md5 && !etag.starts_with(stamp.md5_start)) ? Stamp("") : stamp;
}

Fields replicated_headers(std::string_view key, const pb::ObjectVersion& object) {
    Fields headers;
    if (const std::string_view type = s3::content_type_by_name(key);
        object.has_file() && object.checksum().empty() && !type.empty())
        headers["content-type"] = type;
    for (const pb::NamedValue& header : object.headers()) {
        if (is_stored_header(header.name()) && header.name() != kStampHeader) headers[header.name()] = header.value();
    }
    for (const pb::NamedValue& tag : object.tags()) {
        std::string& tags = headers["x-amz-tagging"];
        str_append(&tags, tags.empty() ? "" : "&", s3::url_encode(tag.name()), "=", s3::url_encode(tag.value()));
    }
    return headers;
}

std::string fingerprint_of(std::string_view key, const pb::ObjectVersion& object) {
    std::string text = str_cat(etag_of(object), " ", object.size());
    for (const auto& [name, value] : replicated_headers(key, object)) str_append(&text, "\n", name, ":", value);
    return to_hex(s3::Hash().add(text).finish().substr(0, kFingerprintBytes));
}

uint64_t buffer_bytes() {
    constexpr uint64_t kRulesPerShare = 8;
    return node_memory().share(MemoryUse::kTransfers) / kRulesPerShare;
}

uint64_t change_time_of(const pb::ObjectVersion& object) {
    return object.has_file() ? object.file().change_time_us() : object.modified_us();
}

}  // namespace

ObjectCopier::ObjectCopier(const JobContext& context, RemoteBucket& target)
    : context_(context),
      site_(context.site),
      target_(target),
      source_(source_of(context.definition)),
      prefix_(context.definition["prefix"].asString()),
      rule_id_(str_format("%08x", crc32c(context.name))),
      generation_(context.definition["generation"].asString()),
      history_(context.progress, site_.router.wall_us()),
      buffers_(buffer_bytes()) {}

Task<std::optional<pb::ObjectVersion>> ObjectCopier::read_source(std::string key, bool with_data) {
    try {
        pb::ObjectsRead found = co_await site_.store.get(*source_, prefix_ + key, kCurrentVersion, with_data);
        if (found.refusal() == pb::REFUSAL_NONE && !found.object().marker())
            co_return std::move(*found.mutable_object());
    } catch (const cluster::Error& error) {
        if (error.code.name != "InvalidObjectName") throw;  // A key of the target that cannot be a path.
    }
    co_return std::nullopt;
}

// It follows the read, so that what was read is not from a restored or recovered source.
Task<> ObjectCopier::verify_source(std::string key) {
    const FeedSummary summary =
        co_await verify(site_.router, replication_feed(site_, context_.definition), row_of(prefix_ + key));
    if (!summary.is_intact) throw Outage("the source was restored or recovered");
    if (!source_->is_directory()) co_return;
    const bool exists = co_await source_exists(site_, context_.definition);
    if (!exists) throw Outage("the source was deleted or moved");
}

Task<bool> ObjectCopier::sync(std::string key, Evidence evidence, uint64_t bytes_max) {
    const RemoteRequest head{"HEAD", key};
    const ServiceResponse replica = co_await target_.call(head);
    const bool has_replica = replica.code != s3::kNoSuchKey.http;
    const Stamp stamp = stamp_of(replica.headers);
    Fields condition;
    condition[has_replica ? "if-match" : "if-none-match"] = has_replica ? value_in(replica.headers, "etag") : "*";
    std::optional<pb::ObjectVersion> object = co_await read_source(key, true);
    const bool is_from_lost_history =
        !evidence.is_recorded && stamp.generation == generation_ && history_.has_lost(stamp.mark);
    if (!object) {
        const bool is_due = evidence.was_deleted || (evidence.may_be_deleted && stamp.generation == generation_);
        if (stamp.rule != rule_id_) co_return true;
        if (is_from_lost_history && context_.definition["delete"].asBool())
            throw std::runtime_error("the replica is newer than the source, which was rolled back");
        if (!is_due) co_return true;
        SANDSTORE_CHECK(context_.definition["delete"].asBool(), "the rule ", context_.name, " must not delete");
        if (!evidence.is_recorded || source_->is_directory()) co_await verify_source(key);
        const RemoteRequest removal{"DELETE", key, {}, condition};
        co_await write(removal);
        co_return true;
    }
    if (!object->key_check().empty()) throw std::runtime_error("it is encrypted with its client's key (SSE-C)");
    if (stamp.fingerprint == fingerprint_of(key, *object) && stamp.rule == rule_id_) co_return true;
    // The first is a site that returns after a failover, and the second one whose disks were rolled back.
    const uint64_t written_us = s3::parse_http_time(value_in(replica.headers, "last-modified")).value_or(0);
    if (stamp.rule != rule_id_ &&
        written_us > std::max(change_time_of(*object), context_.definition["since_us"].asUInt64()))
        throw std::runtime_error("another client has written a newer object to the target");
    if ((!evidence.may_have_changed || is_from_lost_history) && stamp.generation == generation_ &&
        stamp.changed_us > change_time_of(*object))
        throw std::runtime_error("the replica is newer than the source");
    if (object->size() > bytes_max) co_return false;
    if (has_replica && (!evidence.is_recorded || source_->is_directory())) co_await verify_source(key);
    co_await copy(key, std::move(*object), condition);
    co_return true;
}

Task<> ObjectCopier::copy(std::string key, pb::ObjectVersion object, Fields condition) {
    std::optional<s3::FileLease> lease;  // With it, a file can grow or be replaced while it is read.
    if (object.has_file() && object.size() > s3::kSmallTransferBytes) {
        object = co_await site_.store.directories().lease(source_, std::nullopt, key);
        if (object.file().lease_id() != 0) lease.emplace(site_.store, object.file().lease_id());
    }
    RemoteRequest request{"PUT", key, {}, replicated_headers(key, object)};
    request.headers[kStampHeader] = str_cat(rule_id_, "-", generation_, "-", fingerprint_of(key, object), "-",
                                            change_time_of(object), "-", object.size(), "-", history_.mark());
    if (object.size() > kReplicaPartBytes) co_return co_await copy_in_parts(request, object, condition);
    request.headers.merge(condition);
    co_await send_bytes(std::move(request), object, 0, object.size());
}

Task<> ObjectCopier::copy_in_parts(RemoteRequest create, const pb::ObjectVersion& object, Fields condition) {
    co_await context_.lease.wait_until_held();
    co_await target_.abort_uploads(*create.key);  // Of earlier attempts.
    create.method = "POST";
    create.query["uploads"] = "";
    const ServiceResponse created = co_await write(create);
    const std::string upload = s3::Element::parse(created.body, "").needed("UploadId").text;
    const uint64_t part_bytes = std::max(kReplicaPartBytes, object.size() / kPartsMax + 1);
    s3::XmlWriter parts("CompleteMultipartUpload");
    for (uint64_t offset = 0, number = 1; offset < object.size(); offset += part_bytes, ++number) {
        const RemoteRequest part{"PUT", create.key, {{"uploadId", upload}, {"partNumber", str_cat(number)}}};
        for (Backoff backoff(Deadline(site_.router, kPartPatienceUs), kPartRetryMinUs, kPartRetryMaxUs);;) {
            try {
                const ServiceResponse stored =
                    co_await send_bytes(part, object, offset, std::min(part_bytes, object.size() - offset));
                parts.open("Part").add("PartNumber", number).add("ETag", value_in(stored.headers, "etag")).close();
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

Task<ServiceResponse> ObjectCopier::send_bytes(RemoteRequest request, const pb::ObjectVersion& object, uint64_t offset,
                                               uint64_t length) {
    Semaphore::Permit permit;
    if (length > kSmallReplicaBytes) permit = co_await buffers_.acquire(length, Deadline(site_.router));
    // Waiting for this memory would queue clients behind a slow target, so the semaphore bounds it instead.
    const MemoryReservation memory(MemoryUse::kTransfers, std::min(length, buffer_bytes()));
    request.body.reserve(length);
    for (s3::BlobReader reader(site_.store, source_, object, offset, length); !reader.is_done();) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        request.body += piece.bytes.flat().flat_view();
    }
    SANDSTORE_CHECK(request.body.size() == length, "read ", request.body.size(), " bytes of ", length);
    co_return co_await write(std::move(request));
}

Task<ServiceResponse> ObjectCopier::write(RemoteRequest request) {
    co_await context_.lease.wait_until_held();
    co_return co_await target_.call(std::move(request));
}

}  // namespace sandstore::feed
