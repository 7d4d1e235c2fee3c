#include "search/shard/shard_state.h"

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
    if (const std::string_view encoded = in.string(); !encoded.empty()) {
        definition = std::make_shared<const IndexDefinition>(IndexDefinition::decode(encoded));
    }
    tombstones.read(&in);
    replies.read(&in);
}

uint64_t ShardState::batches_in(std::string_view bytes) {
    return open_shard_state(bytes).varint();
}

}  // namespace sandstore::search
