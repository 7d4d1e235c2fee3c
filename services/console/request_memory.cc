#include "services/console/request_memory.h"

#include <algorithm>

#include "services/objects/transfer.h"

namespace sandstore::console {
namespace {

constexpr uint64_t kOneRowBytes = 1 << 20;
constexpr uint64_t kCopiesOfRow = 4;                  // The reply, base64, the JSON tree and its text.
constexpr uint64_t kListedItemMemoryBytes = 3 << 10;  // As a JSON tree and as text.

uint64_t memory_of_request(const Call& call, std::string_view route) {
    if (route.ends_with("/row")) {
        const RequestHead& head = call.exchange.head();
        const uint64_t sent = head.chunked ? kOneRowBytes : std::min(head.content_length.value_or(0), kOneRowBytes);
        const bool returns_row = call.only_reads() || call.query.contains("version");  // As a conflict does.
        return kCopiesOfRow * (returns_row ? kOneRowBytes : sent);
    }
    if (route.ends_with("/rows")) return kOneRowBytes + call.page_limit() * kListedItemMemoryBytes;
    const bool lists = route.ends_with("/list") || route.ends_with("/trash") || route.ends_with("/snapshots");
    return lists && call.only_reads() ? call.page_limit() * kListedItemMemoryBytes : 0;
}

}  // namespace

Task<> reserve_request_memory(Call& call, std::string_view route) {
    const uint64_t bytes = memory_of_request(call, route);
    call.exchange.set_memory(MemoryUse::kApiRequests, bytes);
    return s3::reserve_or_slow_down(&call.memory, bytes);
}

}  // namespace sandstore::console
