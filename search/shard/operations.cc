#include "search/shard/operations.h"

#include "search/base/bytes.h"

namespace sandstore::search {
namespace {

template <typename Enum>
Enum read_enum(ByteReader* in, Enum last) {
    const uint64_t value = in->varint();
    if (value > static_cast<uint64_t>(last)) corrupt("unknown code ", value, " in a message between nodes");
    return static_cast<Enum>(value);
}

void write_stored_document(ByteWriter* out, const StoredDocument& document) {
    out->string(document.id);
    out->string(document.routing);
    out->signed_varint(document.version);
    out->signed_varint(document.seq_no);
    out->string(document.source);
}

StoredDocument read_stored_document(ByteReader* in) {
    StoredDocument document;
    document.id = in->string();
    document.routing = in->string();
    document.version = in->signed_varint();
    document.seq_no = in->signed_varint();
    document.source = in->string();
    return document;
}

// New counters go at the end.
constexpr uint64_t ShardStats::*kStatsFields[] = {
    &ShardStats::documents,    &ShardStats::deleted_documents, &ShardStats::segments,      &ShardStats::disk_bytes,
    &ShardStats::memory_bytes, &ShardStats::next_seq_no,       &ShardStats::index_total,   &ShardStats::delete_total,
    &ShardStats::get_total,    &ShardStats::search_total,      &ShardStats::refresh_total, &ShardStats::flush_total,
    &ShardStats::merge_total};

}  // namespace

std::string ShardRequest::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.varint(static_cast<uint64_t>(kind));
    out.varint(definition_version);
    out.string(definition);
    out.raw(body);
    return bytes;
}

ShardRequest ShardRequest::decode(std::string_view bytes) {
    ByteReader in(bytes);
    ShardRequest request;
    request.kind = read_enum(&in, Kind::kExport);
    request.definition_version = in.varint();
    request.definition = in.string();
    request.body = in.rest();
    return request;
}

std::string ShardResponse::encode() const {
    return str_cat(static_cast<char>(status), body);
}

ShardResponse ShardResponse::decode(std::string_view bytes) {
    ByteReader in(bytes);
    const Status status = read_enum(&in, Status::kFailed);
    return {status, in.rest()};
}

std::string WriteRequest::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.string(request_id);
    out.boolean(refresh);
    out.varint(items.size());
    for (const WriteItem& item : items) {
        out.varint(static_cast<uint64_t>(item.action));
        out.string(item.id);
        out.boolean(item.is_id_generated);
        out.string(item.routing);
        out.varint(static_cast<uint64_t>(item.versioning));
        out.signed_varint(item.version);
        out.boolean(item.if_seq_no.has_value());
        out.signed_varint(item.if_seq_no.value_or(0));
        out.signed_varint(item.if_primary_term);
        out.boolean(item.wants_source);
        out.boolean(item.is_restored);
        out.string(item.body);
    }
    return bytes;
}

WriteRequest WriteRequest::decode(std::string_view bytes) {
    ByteReader in(bytes);
    WriteRequest request;
    request.request_id = in.string();
    request.refresh = in.boolean();
    for (size_t left = in.count(); left > 0; --left) {
        WriteItem& item = request.items.emplace_back();
        item.action = read_enum(&in, WriteItem::Action::kDelete);
        item.id = in.string();
        item.is_id_generated = in.boolean();
        item.routing = in.string();
        item.versioning = read_enum(&in, WriteItem::Versioning::kExternalGte);
        item.version = in.signed_varint();
        const bool has_condition = in.boolean();
        const int64_t seq_no = in.signed_varint();
        if (has_condition) item.if_seq_no = seq_no;
        item.if_primary_term = in.signed_varint();
        item.wants_source = in.boolean();
        item.is_restored = in.boolean();
        item.body = in.string();
    }
    return request;
}

std::string WriteReply::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.varint(results.size());
    for (const WriteResult& result : results) {
        out.varint(static_cast<uint64_t>(result.outcome));
        out.signed_varint(result.version);
        out.signed_varint(result.seq_no);
        out.string(result.error ? result.error->encode() : "");
        out.string(result.source);
    }
    out.string(mapping_update);
    return bytes;
}

WriteReply WriteReply::decode(std::string_view bytes) {
    ByteReader in(bytes);
    WriteReply reply;
    for (size_t left = in.count(); left > 0; --left) {
        WriteResult& result = reply.results.emplace_back();
        result.outcome = read_enum(&in, WriteResult::Outcome::kFailed);
        result.version = in.signed_varint();
        result.seq_no = in.signed_varint();
        if (const std::string_view error = in.string(); !error.empty()) result.error = Error::decode(error);
        result.source = in.string();
    }
    reply.mapping_update = in.string();
    return reply;
}

std::string GetRequest::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.boolean(realtime);
    out.varint(ids.size());
    for (const std::string& id : ids) out.string(id);
    return bytes;
}

GetRequest GetRequest::decode(std::string_view bytes) {
    ByteReader in(bytes);
    GetRequest request;
    request.realtime = in.boolean();
    for (size_t left = in.count(); left > 0; --left) request.ids.emplace_back(in.string());
    return request;
}

std::string GetReply::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.varint(documents.size());
    for (const std::optional<StoredDocument>& document : documents) {
        out.boolean(document.has_value());
        if (document) write_stored_document(&out, *document);
    }
    return bytes;
}

GetReply GetReply::decode(std::string_view bytes) {
    ByteReader in(bytes);
    GetReply reply;
    reply.documents.resize(in.count());
    for (std::optional<StoredDocument>& document : reply.documents) {
        if (in.boolean()) document = read_stored_document(&in);
    }
    return reply;
}

std::string ShardStats::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    for (const auto field : kStatsFields) out.varint(this->*field);
    return bytes;
}

ShardStats ShardStats::decode(std::string_view bytes) {
    ByteReader in(bytes);
    ShardStats stats;
    for (const auto field : kStatsFields) stats.*field = in.at_end() ? 0 : in.varint();
    return stats;
}

std::string VerifyReply::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    for (const uint64_t value : {next_seq_no, documents, hash}) out.varint(value);
    return bytes;
}

VerifyReply VerifyReply::decode(std::string_view bytes) {
    ByteReader in(bytes);
    VerifyReply reply;
    for (uint64_t* value : {&reply.next_seq_no, &reply.documents, &reply.hash}) *value = in.varint();
    return reply;
}

std::string ExportRequest::encode() const {
    return cursor;
}

ExportRequest ExportRequest::decode(std::string_view bytes) {
    return {std::string(bytes)};
}

std::string ExportReply::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.varint(documents.size());
    for (const StoredDocument& document : documents) write_stored_document(&out, document);
    out.string(cursor);
    return bytes;
}

ExportReply ExportReply::decode(std::string_view bytes) {
    ByteReader in(bytes);
    ExportReply reply;
    for (size_t left = in.count(); left > 0; --left) reply.documents.push_back(read_stored_document(&in));
    reply.cursor = in.string();
    return reply;
}

}  // namespace sandstore::search
