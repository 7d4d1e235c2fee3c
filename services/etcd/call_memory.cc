#include "services/etcd/call_memory.h"

#include "actors/keyspace/request_check.h"
#include "runtime/text.h"
#include "services/etcd/call.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kSmallCallBytes = 16 << 10;  // Always granted, so that keepalives pass when large calls use the rest.

[[noreturn]] void fail_without_memory() {
    fail(Code::kResourceExhausted, kTooManyRequests,
         str_cat("the gateway's buffers are full (limit ", node_memory().share(MemoryUse::kEtcdRequests),
                 " bytes, by --memory-limit); try again"));
}

}  // namespace

size_t result_bytes_of(const pb::ReadKeyspace& request) {
    return request.has_page() ? kRangePageBytesMax : result_bytes_of(request.txn());
}

size_t result_bytes_of(const pb::Etcd::TxnRequest& request) {
    const keyspace::TxnContents contents = keyspace::contents_of(request);
    return contents.ranges || contents.returns_previous ? keyspace::kResponseBytesMax : 0;
}

void Call::hold(size_t bytes) {
    grow_or_fail(&memory_, memory_.bytes() + bytes);
}

void Call::grow_or_fail(MemoryReservation* memory, size_t to_bytes) {
    if (to_bytes > std::max<uint64_t>(memory->bytes(), kSmallCallBytes) &&
        !memory->grow_or_refuse(to_bytes - memory->bytes()))
        fail_without_memory();
    memory->resize(to_bytes);
}

Task<MemoryReservation> Call::reserve_for_read(size_t bytes) {
    MemoryReservation reservation(MemoryUse::kEtcdRequests);
    if (bytes == 0) co_return reservation;
    // A response that has begun cannot be refused, so it waits for as long as its client does.
    while (true) {
        const bool is_granted = co_await reservation.grow_when_free(bytes);
        if (is_granted) break;
        if (!is_answered()) fail_without_memory();
        demand_client();
    }
    co_return reservation;
}

}  // namespace sandstore::etcd
