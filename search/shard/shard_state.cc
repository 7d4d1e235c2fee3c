#include "search/shard/shard_state.h"

#include <algorithm>

#include "search/base/error.h"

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

}  // namespace sandstore::search
