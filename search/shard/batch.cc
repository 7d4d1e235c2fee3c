#include "search/shard/batch.h"

#include "search/base/bytes.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kBatchMagic = "SSWB";
constexpr uint64_t kBatchFormat = 1;  // actors/frontend/admission.cc reads batches too.

}  // namespace

std::string WriteBatch::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.raw(kBatchMagic);
    out.varint(kBatchFormat);
    out.varint(number);
    out.fixed(id);
    out.fixed(previous_id);
    out.signed_varint(wall_ms);
    out.signed_varint(first_seq_no);
    out.boolean(refresh);
    out.string(definition);
    out.varint(operations.size());
    for (const Operation& operation : operations) {
        out.varint(static_cast<uint64_t>(operation.kind));
        out.string(operation.id);
        out.string(operation.routing);
        out.signed_varint(operation.version);
        out.string(operation.source);
    }
    out.varint(replies.size());
    for (const Reply& reply : replies) {
        out.string(reply.request_id);
        out.string(reply.bytes);
    }
    return bytes;
}

WriteBatch WriteBatch::decode(std::string_view bytes) {
    ByteReader in(bytes);
    if (in.raw(kBatchMagic.size()) != kBatchMagic) corrupt("a shard's row is not a batch of writes");
    if (const uint64_t format = in.varint(); format != kBatchFormat) {
        fail(500, "index_format_too_new_exception", "a batch of writes has format ", format, "; upgrade this node");
    }
    WriteBatch batch;
    batch.number = in.varint();
    batch.id = in.fixed<uint64_t>();
    batch.previous_id = in.fixed<uint64_t>();
    batch.wall_ms = in.signed_varint();
    batch.first_seq_no = in.signed_varint();
    batch.refresh = in.boolean();
    batch.definition = in.string();
    batch.operations.resize(in.count());
    for (Operation& operation : batch.operations) {
        const uint64_t kind = in.varint();
        if (kind > static_cast<uint64_t>(Operation::Kind::kDelete)) corrupt("unknown operation ", kind, " in a batch");
        operation.kind = static_cast<Operation::Kind>(kind);
        operation.id = in.string();
        operation.routing = in.string();
        operation.version = in.signed_varint();
        operation.source = in.string();
    }
    batch.replies.resize(in.count());
    for (Reply& reply : batch.replies) {
        reply.request_id = in.string();
        reply.bytes = in.string();
    }
    return batch;
}

}  // namespace sandstore::search
