#include "services/search/catalog/mapping_memory.h"

#include <algorithm>
#include <unordered_set>

#include "runtime/node_memory.h"
#include "search/base/error.h"

namespace sandstore::search {
namespace {

// Measured for dynamically mapped strings, per byte of a mapping's text.
constexpr uint64_t kParsedMappingFactor = 48;  // Indices with the same mapping share this memory.
constexpr uint64_t kSegmentFieldsFactor = 12;

uint64_t bytes_outside_shares(const NodeMemory& memory) {
    uint64_t bytes = memory.used();
    for (size_t use = 0; use < kMemoryUses; ++use) bytes -= std::min(bytes, memory.used(static_cast<MemoryUse>(use)));
    return bytes;
}

bool adds_fields(const CatalogState& before, const CatalogState& after) {
    const auto has_grown = [&before](const auto& entry) {
        const IndexPointer old = before.metadata.find(entry.first);
        return old && old->mapping_text().size() < entry.second->mapping_text().size();
    };
    return after.creating.size() > before.creating.size() || std::ranges::any_of(after.metadata.indices(), has_grown);
}

}  // namespace

// The estimate alone would count shards on other nodes, and the measurement alone the load of other services.
void check_mapping_memory(const CatalogState& before, const CatalogState& after) {
    const NodeMemory& memory = node_memory();
    const uint64_t allowed_bytes = memory.limit() / 4;
    const uint64_t measured_bytes = bytes_outside_shares(memory);
    if (measured_bytes <= allowed_bytes || !adds_fields(before, after)) return;
    // Segments have only the fields that are used, so their estimate needs stronger evidence.
    const bool counts_segments = memory.squeezes_caches() && measured_bytes > memory.limit() / 2;
    std::unordered_set<std::string_view> texts;
    uint64_t bytes = 0;
    for (const auto& [name, index] : before.metadata.indices()) {
        const std::string& text = index->mapping_text();
        if (texts.insert(text).second) bytes += kParsedMappingFactor * text.size();
        if (counts_segments) bytes += kSegmentFieldsFactor * text.size();
    }
    if (bytes <= allowed_bytes) return;
    Error error(429, "circuit_breaking_exception",
                str_cat("[parent] Data too large, data for [mappings] would be [", bytes,
                        "] bytes, which is larger than the limit of [", allowed_bytes,
                        "]; to add indices or fields, delete indices or raise --memory-limit"));
    throw Error(error.with("bytes_wanted", bytes).with("bytes_limit", allowed_bytes).with("durability", "PERMANENT"));
}

}  // namespace sandstore::search
