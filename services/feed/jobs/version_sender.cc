#include "services/feed/jobs/version_sender.h"

#include <algorithm>
#include <exception>
#include <stdexcept>
#include <utility>
#include <vector>

#include "actors/objects/ancestry.h"
#include "actors/objects/object_headers.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/feed/jobs/replica_writer.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/upload_retries.h"
#include "services/objects/blobs.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/website_settings.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {
namespace {

bool keeps_own_parts(const pb::ObjectVersion& version) {
    const auto fits = [](const pb::ObjectPart& part) { return part.size() <= VersionSender::kKeptPartBytesMax; };
    return version.parts_count() != 0 && std::cmp_equal(version.parts_count(), version.parts_size()) &&
           std::ranges::all_of(version.parts(), fits);
}

std::vector<pb::ObjectPart> parts_to_send(const pb::ObjectVersion& version) {
    if (keeps_own_parts(version)) return {version.parts().begin(), version.parts().end()};
    std::vector<pb::ObjectPart> parts;
    const uint64_t part_bytes = part_bytes_for(version.size());
    for (uint64_t offset = 0; offset == 0 || offset < version.size(); offset += part_bytes) {
        pb::ObjectPart& part = parts.emplace_back();
        part.set_number(static_cast<uint32_t>(parts.size()));
        part.set_size(std::min(part_bytes, version.size() - offset));
    }
    return parts;
}

// An upload can reproduce a CRC of the whole object with any parts, and other checksums only with the same ones.
bool upload_keeps_checksum(const pb::ObjectVersion& version) {
    if (version.checksum().empty()) return false;
    return version.composite() ? keeps_own_parts(version) : s3::names_of(version.checksum_kind()).polynomial != 0;
}

bool is_sent_in_parts(const pb::ObjectVersion& version) {
    if (version.parts_count() != 0) return true;
    const bool would_lose_checksum = !version.checksum().empty() && !upload_keeps_checksum(version);
    return version.size() > (would_lose_checksum ? VersionSender::kKeptPartBytesMax : kReplicaPartBytes);
}

// With it, the other site verifies the data from end to end.
void add_own_checksum(const pb::ObjectVersion& version, Fields* headers) {
    (*headers)[std::string(s3::names_of(version.checksum_kind()).header)] = base64_encode(version.checksum());
}

Fields headers_of_version(const pb::ObjectVersion& version) {
    Fields headers;
    for (const pb::NamedValue& header : version.headers()) {
        const bool is_stored = is_stored_header(header.name()) || header.name() == s3::kRedirectHeader;
        if (is_stored && header.name() != kStampHeader) headers[header.name()] = header.value();
    }
    if (!version.tags().empty()) headers[kTaggingHeader] = s3::tags_header(version.tags());
    if (!version.storage_class().empty()) headers["x-amz-storage-class"] = version.storage_class();
    return headers;
}

}  // namespace

VersionSender::VersionSender(const RunningRule& running)
    : running_(running), source_(source_of(running.rule)), buffers_(rule_buffer_bytes()) {}

s3::ArrivalHeader VersionSender::header_for(const pb::ObjectVersion& version) const {
    s3::ArrivalHeader header{.pair = running_.rule.pair};
    pb::PairedVersion& paired = *header.arrival.mutable_version();
    *paired.mutable_ancestry() = ancestry_of(version, running_.rule.first_site);
    if (version.paired().has_tags()) *paired.mutable_tags() = version.paired().tags();
    header.arrival.set_modified_us(version.modified_us());
    return header;
}

Task<> VersionSender::send(std::string key, const pb::ObjectVersion& version, bool is_superseded) {
    if (!version.key_check().empty())
        throw std::runtime_error("a version is encrypted with its client's key (SSE-C), so it cannot be replicated");
    s3::ArrivalHeader header = header_for(version);
    header.arrival.set_is_superseded(is_superseded);
    RemoteRequest request{version.marker() ? "DELETE" : "PUT", std::move(key), {}, headers_of_version(version)};
    if (is_sent_in_parts(version)) co_return co_await send_in_parts(std::move(request), version, std::move(header));
    request.headers[s3::kArrivalHeader] = header.text();
    if (!version.checksum().empty()) add_own_checksum(version, &request.headers);
    co_await send_range(std::move(request), version, 0, version.size());
}

Task<> VersionSender::send_tags(std::string key, const pb::ObjectVersion& version, pb::SiteWrite there) {
    s3::ArrivalHeader header = header_for(version);
    header.arrival.mutable_version()->clear_ancestry();
    *header.arrival.mutable_version()->mutable_ancestry()->mutable_write() = std::move(there);
    s3::XmlWriter xml("Tagging");
    xml.open("TagSet");
    for (const pb::NamedValue& tag : version.tags())
        xml.open("Tag").add("Key", tag.name()).add("Value", tag.value()).close();
    const RemoteRequest request{
        "PUT", std::move(key), {{"tagging", ""}}, {{s3::kArrivalHeader, header.text()}}, xml.finish()};
    co_await write(request);
}

// Clients of the other site may be uploading to the same key, so this aborts only its own upload.
Task<> VersionSender::send_in_parts(RemoteRequest create, const pb::ObjectVersion& version, s3::ArrivalHeader header) {
    if (version.parts_count() == 0) header.arrival.set_etag(version.etag());
    RemoteRequest complete{"POST", create.key, {}, {{s3::kArrivalHeader, header.text()}}};
    create.method = "POST";
    create.query["uploads"] = "";
    if (upload_keeps_checksum(version)) {
        create.headers["x-amz-checksum-algorithm"] = s3::names_of(version.checksum_kind()).algorithm;
        create.headers["x-amz-checksum-type"] = version.composite() ? "COMPOSITE" : "FULL_OBJECT";
        add_own_checksum(version, &complete.headers);
    }
    co_await running_.job.lease.wait_until_held();
    const ServiceResponse created = co_await running_.target.call(create);
    complete.query["uploadId"] = s3::Element::parse(created.body, "").needed("UploadId").text;
    std::exception_ptr failure;
    try {
        const RemoteRequest part{"PUT", create.key, complete.query};
        complete.body = co_await send_parts(part, version);
        const UploadStep finish = [&] { return write(complete); };
        const std::string etag = co_await retry_upload_step(running_.site.router, finish);
        if (!etag.empty()) co_return;
    } catch (const std::runtime_error&) {
        failure = std::current_exception();
    }
    try {
        const RemoteRequest abort{"DELETE", create.key, complete.query};
        co_await running_.target.call(abort);
    } catch (const std::runtime_error&) {
        // It is left to the other site's lifecycle rules.
    }
    if (failure) std::rethrow_exception(failure);
}

Task<std::string> VersionSender::send_parts(RemoteRequest part, const pb::ObjectVersion& version) {
    s3::XmlWriter list("CompleteMultipartUpload");
    uint64_t offset = 0;
    const std::vector<pb::ObjectPart> parts = parts_to_send(version);
    for (const pb::ObjectPart& one : parts) {
        part.query["partNumber"] = str_cat(one.number());
        const UploadStep step = [&] { return send_range(part, version, offset, one.size()); };
        const std::string etag = co_await retry_upload_step(running_.site.router, step);
        list.open("Part").add("PartNumber", one.number()).add("ETag", etag).close();
        offset += one.size();
    }
    co_return list.finish();
}

Task<std::string> VersionSender::send_range(RemoteRequest request, const pb::ObjectVersion& version, uint64_t offset,
                                            uint64_t length) {
    Semaphore::Permit permit;
    if (length > kSmallReplicaBytes) permit = co_await buffers_.acquire(length, Deadline(running_.site.router));
    const MemoryReservation memory(MemoryUse::kTransfers, std::min(length, rule_buffer_bytes()));
    request.body.reserve(length);
    for (s3::BlobReader reader(running_.site.store, source_, version, offset, length); !reader.is_done();) {
        const s3::BlobReader::Piece piece = co_await reader.next();
        request.body += piece.bytes.flat().flat_view();
    }
    SANDSTORE_CHECK(request.body.size() == length, "read ", request.body.size(), " bytes of ", length);
    co_return co_await write(std::move(request));
}

Task<std::string> VersionSender::write(RemoteRequest request) {
    co_await running_.job.lease.wait_until_held();
    const bool is_completion = request.method == "POST";
    try {
        const ServiceResponse response = co_await running_.target.call(std::move(request));
        if (response.code / 100 != 2) throw RemoteRefusal(response);  // RemoteBucket accepts a 404 to a DELETE.
        if (is_completion) co_return s3::Element::parse(response.body, "").needed("ETag").text;
        co_return std::string(value_in(response.headers, "etag"));
    } catch (const RemoteRefusal& refusal) {
        if (refusal.code != s3::kPreconditionFailed.http) throw;
    }
    co_return "";
}

}  // namespace sandstore::feed
