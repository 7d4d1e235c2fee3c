#include "runtime/disk/page_format.h"

#include <google/protobuf/io/coded_stream.h>

#include <array>

#include "messages/envelope.pb.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"

namespace sandstore {
namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;

constexpr size_t kLengthBytes = 4;

void append_varint(uint64_t value, std::string* out) {
    std::array<uint8_t, 10> bytes{};
    out->append(bytes.data(), CodedOutputStream::WriteVarint64ToArray(value, bytes.data()));
}

PageRef reference_to(uint64_t id, std::span<const PageRef> children, std::string_view body) {
    PageRef ref{id, kStreamHeaderBytes + body.size(), 0, !children.empty()};
    std::string checksums;
    for (const PageRef& child : children) {
        ref.bytes += child.bytes;
        append_fixed32(child.checksum, &checksums);
    }
    ref.checksum = crc32c(checksums, crc32c(body));
    return ref;
}

}  // namespace

void append_fixed32(uint32_t value, std::string* out) {
    std::array<char, kLengthBytes> bytes{};
    CodedOutputStream::WriteLittleEndian32ToArray(value, reinterpret_cast<uint8_t*>(bytes.data()));
    out->append(bytes.data(), bytes.size());
}

uint32_t fixed32_at(std::string_view bytes, size_t offset) {
    uint32_t value = 0;
    CodedInputStream::ReadLittleEndian32FromArray(reinterpret_cast<const uint8_t*>(bytes.data() + offset), &value);
    return value;
}

PageRef append_page(uint64_t id, std::span<const PageRef> children, std::string_view body, std::string* payload) {
    std::string list;
    append_varint(children.size(), &list);
    for (const PageRef& child : children) {
        // Garbage collection relies on this order.
        SANDSTORE_CHECK(child.id != 0 && child.id < id, "page ", id, " refers to page ", child.id);
        append_varint(child.id << 1 | (child.has_children ? 1 : 0), &list);
        append_varint(child.bytes, &list);
        append_fixed32(child.checksum, &list);
    }
    append_fixed32(static_cast<uint32_t>(list.size() + body.size()), payload);
    payload->append(list).append(body);
    return reference_to(id, children, body);
}

std::optional<PageView> parse_unverified_page(std::string_view bytes) {
    CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
    uint64_t count = 0;
    if (!in.ReadVarint64(&count) || count > bytes.size()) return std::nullopt;
    PageView page{std::vector<PageRef>(count), {}};
    for (PageRef& child : page.children) {
        if (!in.ReadVarint64(&child.id) || !in.ReadVarint64(&child.bytes) || !in.ReadLittleEndian32(&child.checksum)) {
            return std::nullopt;
        }
        child.has_children = (child.id & 1) != 0;
        child.id >>= 1;
    }
    page.body = bytes.substr(static_cast<size_t>(in.CurrentPosition()));
    return page;
}

std::optional<PageView> parse_page(const PageRef& ref, std::string_view bytes) {
    std::optional<PageView> page = parse_unverified_page(bytes);
    if (!page) return std::nullopt;
    const PageRef found = reference_to(ref.id, page->children, page->body);
    if (found.checksum != ref.checksum || found.bytes != ref.bytes) return std::nullopt;
    return page;
}

void append_frame(std::string_view page, std::string* payload) {
    append_fixed32(static_cast<uint32_t>(page.size()), payload);
    payload->append(page);
}

std::string_view take_frame(std::string_view* payload) {
    if (payload->size() < kLengthBytes) return *payload = {};
    const std::string_view page = payload->substr(kLengthBytes, fixed32_at(*payload, 0));
    payload->remove_prefix(kLengthBytes + page.size());
    return page;
}

PageRef root_of(const pb::Checkpoint& checkpoint) {
    return {checkpoint.page(), checkpoint.bytes(), checkpoint.checksum(), true};
}

pb::Checkpoint checkpoint_of(uint64_t database, const PageRef& root) {
    pb::Checkpoint checkpoint;
    checkpoint.set_database(database);
    checkpoint.set_page(root.id);
    checkpoint.set_checksum(root.checksum);
    checkpoint.set_bytes(root.bytes);
    return checkpoint;
}

pb::PageJob page_job(pb::PageJob::Kind kind, uint32_t group, uint64_t database) {
    pb::PageJob job;
    job.set_kind(kind);
    job.set_group(group);
    job.set_database(database);
    return job;
}

Address port_for(const pb::PageJob& job) {
    return {pb::PORT_STATE, job.kind() < pb::PageJob::WRITE ? 0U : 1U};
}

const pb::Status& status_of_job(const Message& reply) {
    return reply->has_request_failed() ? reply->request_failed().status() : reply->page_job_done().status();
}

}  // namespace sandstore
