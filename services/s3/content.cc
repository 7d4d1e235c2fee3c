#include "services/s3/content.h"

#include "net/http/http_words.h"
#include "runtime/check.h"
#include "runtime/io_pool.h"
#include "runtime/text/base64.h"
#include "services/objects/lifecycle.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/import_operations.h"
#include "services/s3/pair_operations.h"
#include "services/s3/protocol/byte_range.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/request_checks.h"

namespace sandstore::s3 {
namespace {

// A longer body is compared with the bucket's quota before it is stored, and not only at the commit.
constexpr uint64_t kUncheckedBodyBytesMax = 4 << 20;

void check_encryption(const Call& call) {
    const std::string_view wanted = call.request.header("x-amz-server-side-encryption");
    if (wanted.starts_with("aws:kms")) fail(kNotImplemented, "SSE-KMS is not implemented.");
    if (!wanted.empty() && (wanted != "AES256" || customer_key(call))) {
        fail(kInvalidArgument, "x-amz-server-side-encryption must be AES256, and cannot be combined with SSE-C.");
    }
    check_blocked_encryption(call);
    if (!wanted.empty() || !call.bucket->document("encryption").empty()) demand_encrypted_disks(call);
}

void describe_lock(Call& call, pb::ObjectVersion* object) {
    const std::string_view mode = call.request.header("x-amz-object-lock-mode");
    const std::string_view until = call.request.header("x-amz-object-lock-retain-until-date");
    if (!mode.empty() || !until.empty()) {
        demand_object_lock(call);
        call.demand_right("s3:PutObjectRetention");
        *object->mutable_retention() = retention_of(mode, until, retention_start_us(call));
    }
    const std::string_view hold = call.request.header("x-amz-object-lock-legal-hold");
    if (hold.empty()) return;
    demand_object_lock(call);
    call.demand_right("s3:PutObjectLegalHold");
    if (hold != "ON" && hold != "OFF") fail(kInvalidArgument, "The legal hold status must be ON or OFF.");
    object->set_legal_hold(hold == "ON");
}

// While the job waits for its turn, that of another upload may do its work.
Task<> hash_with_others(ContentCheck* check, std::string_view bytes) {
    Md5::Offer offer = check->offer_to_md5(bytes);
    const std::function<void()> hash = [&offer] { offer.take(); };
    co_await run_byte_work(bytes.size(), hash);
}

}  // namespace

CustomerKey customer_key(const Call& call, std::string_view prefix) {
    const CustomerKey key(call.request.headers, prefix);
    if (key && !call.is_private())
        fail(kInvalidArgument, "Requests with a customer-provided key (SSE-C) must use a secure connection.");
    return key;
}

void demand_object_lock(const Call& call) {
    if (!call.bucket->settings.object_lock()) fail(kInvalidRequest, "Bucket is missing Object Lock Configuration");
}

void demand_encrypted_disks(const Call& call) {
    if (!call.options.encrypts_disks)
        fail(kNotImplemented, "SSE-S3 requires encryption at rest on the nodes (--encryption-key-file).");
}

pb::ObjectVersion describe_new(Call& call) {
    const Request& request = call.request;
    // As a plain put it would replace the object by what was meant to be a piece of it.
    if (request.headers.contains("content-range")) fail(kNotImplemented, "content-range is not implemented.");
    check_encryption(call);
    pb::ObjectVersion object;
    *object.mutable_headers() = metadata_in(request.headers);
    keep_imported_metadata(call, &object);
    *object.mutable_tags() = tags_in(request.header("x-amz-tagging"));
    object.set_storage_class(storage_class_in(request.headers));
    object.set_key_check(customer_key(call).make_check());
    object.set_acl(acl_in(request.headers));
    SANDSTORE_CHECK(object.acl() == pb::ACL_PRIVATE || !call.ignores_acls(), call.operation, " stores an ignored ACL");
    check_acl(object.acl(), call.bucket->settings);
    if (object.acl() != pb::ACL_PRIVATE) call.demand_right("s3:PutObjectAcl");
    if (!object.tags().empty() && !follows_minio(*call.bucket)) call.demand_right("s3:PutObjectTagging");
    describe_lock(call, &object);
    return object;
}

pb::ChangeObject put_step(Call& call, pb::ObjectVersion object) {
    pb::ChangeObject step;
    *step.mutable_put()->mutable_object() = std::move(object);
    add_import(call, &step);
    add_arrival(call, &step);
    if (call.request.headers.contains("if-match"))
        step.set_if_match(std::string(unquoted(call.request.header("if-match"))));
    if (!call.request.headers.contains("if-none-match")) return step;
    if (unquoted(call.request.header("if-none-match")) != "*")
        fail(kNotImplemented, "If-None-Match must be * on a write.");
    step.mutable_put()->set_if_absent(true);
    return step;
}

bool is_wanted(const Request& request, std::string_view prefix, const pb::ObjectVersion& object) {
    const auto header = [&](std::string_view name) { return request.header(str_cat(prefix, name)); };
    const auto has = [&](std::string_view name) { return request.headers.contains(str_cat(prefix, name)); };
    const auto names_it = [&object](std::string_view etags, bool also_weakly) {
        return std::ranges::any_of(list_in(etags, ","), [&](std::string_view etag) {
            if (also_weakly && etag.starts_with("W/")) etag.remove_prefix(2);
            return etag == "*" || unquoted(etag) == etag_of(object);
        });
    };
    const uint64_t modified_us = whole_seconds(object.modified_us());
    const bool holds = !has("match") ? modified_us <= parse_http_time(header("unmodified-since")).value_or(UINT64_MAX)
                                     : names_it(header("match"), false);
    if (!holds) fail_condition(str_cat(prefix, has("match") ? "match" : "unmodified-since"));
    if (has("none-match")) return !names_it(header("none-match"), true);
    const std::optional<uint64_t> known_us = parse_http_time(header("modified-since"));
    return !known_us || modified_us > *known_us || (request.is_read() && !is_current_at(object, *known_us));
}

Task<CopySource> open_copy_source(Call& call) {
    std::string_view named = call.request.header("x-amz-copy-source");
    CopySource source;
    const bool has_version = named.find("?versionId=") != std::string_view::npos;
    const std::string path = url_decode(take_until(&named, "?versionId="));
    std::string_view rest = std::string_view(path).substr(path.starts_with('/'));
    const std::string bucket(take_until(&rest, "/"));
    source.key = rest;
    if (bucket.empty() || rest.empty())
        fail(kInvalidArgument, "Copy Source must mention the source bucket and key: sourcebucket/sourcekey");
    check_key(source.key);
    source.bucket = co_await call.store.buckets().find(bucket);
    demand_admitted(call, *source.bucket);
    if (has_version) source.version = version_argument_in(source.bucket->settings, named);
    std::optional<pb::PartSelection> parts;
    if (call.request.query.contains("uploadId")) parts = parts_of_range(call.request.header("x-amz-copy-source-range"));
    source.object = co_await call.open(source.bucket, source.key, source.version, "s3:GetObject", true, parts);
    if (source.object.has_file() && source.object.data().size() != source.object.size())
        source.object = co_await lease_object(call, source.bucket, source.key, source.version);
    add_type_by_name(source.key, &source.object);
    customer_key(call, CustomerKey::kOfSource).demand_fits(source.object);
    if (!is_wanted(call.request, "x-amz-copy-source-if-", source.object)) {
        const bool has_etag = call.request.headers.contains("x-amz-copy-source-if-none-match");
        fail_condition(has_etag ? "x-amz-copy-source-if-none-match" : "x-amz-copy-source-if-modified-since");
    }
    if (source.bucket->settings.versioning() != pb::VERSIONING_OFF) {
        call.add_header("x-amz-copy-source-version-id", version_id_of(source.object));
    }
    co_return source;
}

// --- Taking bytes in

Intake::Intake(Call& call, const Fields& claims, pb::ChecksumKind kept)
    : call_(call),
      key_(customer_key(call)),
      check_(claims, kept),
      writer_(call.store, call.bucket, call.request.key, call.acknowledge()) {}

void Intake::absorb(std::span<char> bytes) {
    check_.add({bytes.data(), bytes.size()});
    key_.apply(writer_.id(), writer_.size(), bytes);
    writer_.note_filled(bytes.size());
}

Task<> Intake::add(std::string bytes) {
    for (size_t at = 0; at < bytes.size();) {
        std::span<char> space = co_await writer_.space(bytes.size() - at);
        space = space.first(bytes.copy(space.data(), std::min(space.size(), IoJob::bytes_max()), at));
        at += space.size();
        const std::function<void()> work = [this, &space] { absorb(space); };
        co_await run_byte_work(space.size(), work);
    }
}

Task<> Intake::expect_size(uint64_t bytes) {
    writer_.expect_size(bytes);
    if (bytes <= kUncheckedBodyBytesMax) co_return;
    co_await call_.store.demand_room(call_.bucket, call_.request.key, bytes, call_.request.query.contains("uploadId"));
}

Task<> Intake::add_body() {
    const RequestHead& head = call_.exchange.head();
    if (!head.content_length && !head.chunked)
        fail(kMissingContentLength, "You must provide the Content-Length HTTP header.");
    call_.expect_body(put_bytes_max(call_), kEntityTooLarge);
    const uint64_t length = call_.announced_body_bytes();
    co_await expect_size(length);
    std::string_view unhashed;  // In the writer's buffer, which stays until the next call of space().
    const HttpExchange::Processor process = [this, &unhashed](std::span<char> bytes) {
        if (key_) return absorb(bytes);  // SSE-C encrypts them in place.
        SANDSTORE_CHECK(unhashed.empty(), "unhashed=", unhashed.size());
        unhashed = {bytes.data(), bytes.size()};
        check_.add_to_checksums(unhashed);
        writer_.note_filled(bytes.size());
    };
    for (bool has_more = length > BodyDecoder::kDecodedOnLoopBytesMax; has_more && size() < length;) {
        const std::span<char> space = co_await writer_.space(length - size());
        has_more = co_await call_.read_into(space, process);
        if (!unhashed.empty()) co_await hash_with_others(&check_, std::exchange(unhashed, {}));
    }
    while (true) {
        std::string bytes = co_await call_.read();
        if (bytes.empty()) break;
        co_await add(std::move(bytes));
    }
    trailers_ = call_.trailers();
}

Task<> Intake::add_copy(const CopySource& source, uint64_t offset, uint64_t length) {
    co_await expect_size(length);
    const CustomerKey key = customer_key(call_, CustomerKey::kOfSource);
    BlobReader reader(call_.store, source.bucket, source.object, offset, length);
    while (true) {
        const BlobReader::Piece piece = co_await reader.next();
        call_.exchange.demand_client();  // It may have tried again, and gone on to write something newer.
        if (piece.bytes.empty()) break;
        for (size_t at = 0; at < piece.bytes.size();) {
            std::span<char> space = co_await writer_.space(piece.bytes.size() - at);
            space = space.first(std::min({space.size(), piece.bytes.size() - at, IoJob::bytes_max()}));
            co_await call_.exchange.pace(space.size());
            const std::function<void()> copy = [&] {
                piece.bytes.copy_to(at, space);
                key.apply(piece.blob, piece.offset + at, space);
                absorb(space);
            };
            co_await run_byte_work(space.size(), copy);
            at += space.size();
        }
    }
}

BlobWriter& Intake::finish(pb::ChangeObject* step) {
    check_.finish(trailers_);
    const auto fill = [this](auto* made) {
        made->set_etag(key_.etag(check_.md5()));
        made->set_checksum(check_.kept());
        made->set_size(size());
    };
    if (step->has_put()) {
        fill(step->mutable_put()->mutable_object());
        step->mutable_put()->mutable_object()->set_checksum_kind(check_.kept_kind());
    } else {
        fill(step->mutable_put_part()->mutable_part());
        if (keeps_sent_checksum_) {
            step->mutable_put_part()->mutable_part()->set_sent_checksum_kind(check_.claimed_kind());
            step->mutable_put_part()->mutable_part()->set_sent_checksum(check_.claimed());
        }
    }
    return writer_;
}

// --- Telling of it

std::string in_quotes(std::string_view etag) {
    return str_cat('"', etag, '"');
}

std::string checksum_text(const pb::ObjectVersion& object) {
    return base64_encode(object.checksum()) + (object.composite() ? str_cat("-", object.parts_count()) : "");
}

std::string_view checksum_type(const pb::ObjectVersion& object) {
    return object.composite() ? "COMPOSITE" : "FULL_OBJECT";
}

void add_checksum(const pb::ObjectVersion& object, XmlWriter* xml) {
    xml->add(names_of(object.checksum_kind()).element, checksum_text(object))
        .add("ChecksumType", checksum_type(object));
}

void add_upload(const pb::ObjectVersion& upload, XmlWriter* xml) {
    xml->add("UploadId", id_text(upload.sequence())).add("StorageClass", storage_class_of(upload));
    add_owner(xml, "Initiator");
    add_owner(xml);
    if (upload.checksum_kind() == pb::CHECKSUM_NONE) return;
    xml->add("ChecksumAlgorithm", names_of(upload.checksum_kind()).algorithm)
        .add("ChecksumType", checksum_type(upload));
}

std::string location_of(const Call& call) {
    const Request& request = call.request;
    return str_cat(call.exchange.is_secure() ? "https://" : "http://", request.header("host"), "/",
                   request.is_virtual_host ? "" : request.bucket + "/", url_encode(request.key, true));
}

void add_encryption_headers(Call& call) {
    const CustomerKey key = customer_key(call);
    call.add_headers(key.headers());
    if (!key && call.options.encrypts_disks) call.add_header("x-amz-server-side-encryption", "AES256");
}

void add_expiry_header(Call& call, const pb::ObjectVersion& object) {
    const Expiry expiry =
        Lifecycle(call.bucket->settings, call.store.options().day_us).of_current(call.request.key, object);
    if (expiry.at_us == UINT64_MAX || object.replaced_us() != 0) return;
    call.add_header("x-amz-expiration", str_cat("expiry-date=", in_quotes(http_date(expiry.at_us)),
                                                ", rule-id=", in_quotes(url_encode(expiry.rule))));
}

void add_headers_of_new(Call& call, pb::ObjectVersion* object, const pb::ObjectChanged& changed) {
    if (changed.overwrote()) call.gateway().traffic().count_overwrite(*call.bucket);
    object->set_modified_us(changed.modified_us());
    if (changed.version() != kNullVersion) call.add_version(changed.version(), changed.imported_id());
    if (!object->storage_class().empty()) call.add_header("x-amz-storage-class", object->storage_class());
    add_encryption_headers(call);
    add_expiry_header(call, *object);
}

}  // namespace sandstore::s3
