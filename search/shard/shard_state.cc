#include "search/shard/shard_state.h"

#include <algorithm>

#include "search/base/error.h"

#include "runtime/hex.h"
#include "search/base/values.h"
#include "search/shard/operations.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kShardStateMagic = "SSHS";
constexpr uint64_t kShardStateFormat = 1;

ByteReader open_shard_state(std::string_view bytes) {
    ByteReader in(bytes);
    if (in.raw(kShardStateMagic.size()) != kShardStateMagic) corrupt("a shard's commit has no state");
    if (const uint64_t format = in.varint(); format != kShardStateFormat) {
        fail(500, "index_format_too_new_exception", "a shard's state has format ", format, "; upgrade this node");
    }
    return in;
}

// No document has an empty id.
std::optional<RecentValues::Watermark> tombstone_watermark(std::string_view /*id*/, std::string_view version) {
    return {{"", parse_int64(version).value_or(0)}};
}

std::optional<RecentValues::Watermark> reply_watermark(std::string_view id, std::string_view value) {
    constexpr size_t kSenderBytes = WriteRequest::kSenderBytes;
    if (id.size() == kSenderBytes) return {{id, parse_int64(value).value_or(0)}};
    if (id.size() != kSenderBytes + sizeof(uint64_t)) return std::nullopt;
    return {{id.substr(0, kSenderBytes), static_cast<int64_t>(from_big_endian(id.substr(kSenderBytes)))}};
}

}  // namespace

std::string ShardState::encode() const {
    std::string bytes;
    ByteWriter out(&bytes);
    out.raw(kShardStateMagic);
    out.varint(kShardStateFormat);
    out.varint(batches);
    out.fixed(history);
    out.signed_varint(next_seq_no);
    out.signed_varint(wall_ms);
    out.signed_varint(clock_ms);
    out.string(definition == nullptr ? "" : definition->encode());
    tombstones.write(&out);
    replies.write(&out);
    return bytes;
}

void ShardState::decode(std::string_view bytes) {
    ByteReader in = open_shard_state(bytes);
    batches = in.varint();
    history = in.fixed<uint64_t>();
    next_seq_no = in.signed_varint();
    wall_ms = in.signed_varint();
    clock_ms = in.signed_varint();
    if (const std::string_view encoded = in.string(); !encoded.empty()) {
        definition = std::make_shared<const IndexDefinition>(IndexDefinition::decode(encoded));
    }
    tombstones.read(&in);
    replies.read(&in);
}

void ShardState::advance_clock(int64_t batch_wall_ms) {
    constexpr int64_t kStepMaxMs = 10'000;
    constexpr int64_t kSkewMaxMs = 3'600'000;  // A time that is further back means that the clock was corrected.
    clock_ms += std::clamp<int64_t>(batch_wall_ms - wall_ms, 0, kStepMaxMs);
    if (batch_wall_ms > wall_ms || batch_wall_ms < wall_ms - kSkewMaxMs) wall_ms = batch_wall_ms;
}

uint64_t ShardState::batches_in(std::string_view bytes) {
    return open_shard_state(bytes).varint();
}

void ShardState::summarize_before(int64_t tombstones_ms, int64_t replies_ms) {
    tombstones.summarize_before(tombstones_ms, tombstone_watermark);
    replies.summarize_before(replies_ms, reply_watermark);
}

bool ShardState::may_have_forgotten_delete(int64_t version_min, int64_t since_ms) const {
    return tombstones.is_at_or_below({"", version_min}, since_ms);
}

bool ShardState::may_have_forgotten_reply(std::string_view request_id) const {
    const auto mark = reply_watermark(request_id, "");
    return mark && replies.is_at_or_below(*mark, INT64_MIN) && replies.find(request_id, INT64_MIN) == nullptr;
}

}  // namespace sandstore::search
