#include "search/phases/search_id.h"

#include <algorithm>
#include <tuple>

#include "runtime/crc32c.h"
#include "runtime/text/base64.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

constexpr uint8_t kSearchIdVersion = 1;
constexpr size_t kSearchIdShardsMax = 65'536;
constexpr size_t kSearchIdNameBytesMax = 255;

// Names repeat from shard to shard, so each is written once and then referred to by its number.
void write_id_name(std::string_view name, std::vector<std::string_view>* names, ByteWriter* out) {
    const auto found = std::ranges::find(*names, name);
    out->varint(found - names->begin());
    if (found != names->end()) return;
    out->string(name);
    names->push_back(name);
}

std::string_view read_id_name(std::vector<std::string_view>* names, ByteReader* in) {
    const uint64_t number = in->varint();
    if (number == names->size()) names->push_back(in->string());
    if (number >= names->size() || (*names)[number].size() > kSearchIdNameBytesMax) corrupt("bad name");
    return (*names)[number];
}

SearchId read_search_id(std::string_view bytes) {
    ByteReader in(bytes);
    const auto checksum = in.fixed<uint32_t>();
    if (checksum != crc32c(in.rest()) || in.fixed<uint8_t>() != kSearchIdVersion) corrupt("bad checksum or version");
    SearchId id;
    id.scope = in.fixed<PhaseRequest::Scope>();
    id.is_first_page = in.boolean();
    id.context = in.raw(kSearchTokenBytes);
    std::vector<std::string_view> names;
    while (!in.at_end()) {
        SearchId::Shard shard;
        ShardAddress& address = shard.address;
        for (std::string* name : {&address.index, &address.index_uuid, &address.node})
            *name = read_id_name(&names, &in);
        address.shard = static_cast<uint32_t>(in.varint());
        if (in.boolean()) shard.position = in.fixed<ScrollPosition>();
        if (!id.shards.empty() && !shard_precedes(id.shards.back().address, address)) corrupt("shards out of order");
        if (id.shards.size() == kSearchIdShardsMax) corrupt("too many shards");
        id.shards.push_back(std::move(shard));
    }
    return id;
}

}  // namespace

bool shard_precedes(const ShardAddress& a, const ShardAddress& b) {
    return std::tie(a.shard, a.index) < std::tie(b.shard, b.index);
}

std::string SearchId::encode() const {
    std::string content;
    ByteWriter out(&content);
    out.fixed(kSearchIdVersion);
    out.fixed(scope);
    out.boolean(is_first_page);
    out.raw(context);
    std::vector<std::string_view> names;
    for (const auto& [address, position] : shards) {
        for (const std::string* name : {&address.index, &address.index_uuid, &address.node}) {
            write_id_name(*name, &names, &out);
        }
        out.varint(address.shard);
        out.boolean(position.has_value());
        if (position) out.fixed(*position);
    }
    std::string bytes;
    ByteWriter(&bytes).fixed(crc32c(content));
    return base64url_encode(bytes + content);
}

SearchId SearchId::decode(std::string_view text, PhaseRequest::Scope scope) {
    try {
        SearchId id = read_search_id(base64url_decode(text).value_or(""));
        if (id.scope != scope) corrupt("wrong kind of id");
        return id;
    } catch (const Error&) {
        if (scope == PhaseRequest::Scope::kScroll) illegal_argument("Cannot parse scroll id");
        illegal_argument("invalid id: [", text.substr(0, 200), "]");
    }
}

}  // namespace sandstore::search
