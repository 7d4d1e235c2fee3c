#include "search/phases/phase_messages.h"

#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr uint8_t kPhaseProtocolVersion = 1;

// Not corrupt(): a malformed message says nothing about the replica's files.
[[noreturn]] void malformed_phase_message(std::string_view reason) {
    fail(500, "transport_serialization_exception", "malformed search message: ", reason);
}

PhaseRequest read_phase_request(ByteReader in) {
    if (in.fixed<uint8_t>() != kPhaseProtocolVersion) corrupt("unknown version");
    PhaseRequest request;
    request.kind = in.fixed<PhaseRequest::Kind>();
    request.scope = in.fixed<PhaseRequest::Scope>();
    for (std::string_view* text : {&request.token, &request.context, &request.owner, &request.body,
                                   &request.alias_filter, &request.statistics, &request.text}) {
        *text = in.string();
    }
    for (uint64_t* number : {&request.buckets_max, &request.first, &request.end, &request.shard}) *number = in.varint();
    request.keep_alive_ms = in.signed_varint();
    request.now_ms = in.signed_varint();
    request.boost = in.fixed<float>();
    request.is_only_shard = in.boolean();
    request.prefers_stored_position = in.boolean();
    if (in.boolean()) request.position = in.fixed<ScrollPosition>();
    return request;
}

}  // namespace

std::string PhaseRequest::encode() const {
    std::string bytes;
    bytes.reserve(128 + body.size());
    ByteWriter out(&bytes);
    out.fixed(kPhaseProtocolVersion);
    out.fixed(kind);
    out.fixed(scope);
    for (const std::string_view part : {token, context, owner, body, alias_filter, statistics, text}) out.string(part);
    for (const uint64_t number : {buckets_max, first, end, shard}) out.varint(number);
    out.signed_varint(keep_alive_ms);
    out.signed_varint(now_ms);
    out.fixed(boost);
    out.boolean(is_only_shard);
    out.boolean(prefers_stored_position);
    out.boolean(position.has_value());
    if (position) out.fixed(*position);
    return bytes;
}

PhaseRequest PhaseRequest::decode(std::string_view bytes) {
    try {
        return read_phase_request(ByteReader(bytes));
    } catch (const Error& error) {
        malformed_phase_message(error.reason);
    }
}

bool take_continuation_flag(std::string* reply) {
    if (reply->empty()) malformed_phase_message("the reply is empty");
    const bool continues = reply->back() != 0;
    reply->pop_back();
    return continues;
}

std::string QueryReply::encode() const {
    size_t size = 64 + directions.size() + hits.size() + aggregations.size();
    for (const std::string_view hit : fetched) size += hit.size() + 4;
    std::string bytes;
    bytes.reserve(size);
    ByteWriter out(&bytes);
    out.varint(total);
    out.varint(page_size);
    out.fixed(max_score);
    for (const bool flag :
         {timed_out, has_context, has_explanations, terminated_early.has_value(), terminated_early.value_or(false)}) {
        out.boolean(flag);
    }
    for (const std::string_view part : {directions, hits, aggregations, groups, suggestions}) out.string(part);
    out.boolean(position.has_value());
    if (position) out.fixed(*position);
    out.varint(fetched.size());
    for (const std::string_view hit : fetched) out.string(hit);
    return bytes;
}

QueryReply QueryReply::decode(std::string_view bytes) {
    ByteReader in(bytes);
    QueryReply reply;
    reply.total = in.varint();
    reply.page_size = in.varint();
    reply.max_score = in.fixed<float>();
    for (bool* flag : {&reply.timed_out, &reply.has_context, &reply.has_explanations}) *flag = in.boolean();
    const bool may_terminate = in.boolean();
    const bool has_terminated = in.boolean();
    if (may_terminate) reply.terminated_early = has_terminated;
    for (std::string_view* part :
         {&reply.directions, &reply.hits, &reply.aggregations, &reply.groups, &reply.suggestions}) {
        *part = in.string();
    }
    if (in.boolean()) reply.position = in.fixed<ScrollPosition>();
    reply.fetched.resize(in.count());
    for (std::string_view& hit : reply.fetched) hit = in.string();
    return reply;
}

std::string encode_hits(std::span<const Hit> hits) {
    std::string bytes;
    ByteWriter out(&bytes);
    for (const Hit& hit : hits) hit.encode(&out);
    return bytes;
}

}  // namespace sandstore::search
