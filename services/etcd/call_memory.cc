#include "services/etcd/call_memory.h"

#include "actors/keyspace/request_check.h"
#include "runtime/text.h"
#include "services/etcd/call.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kSingleKeyBytes = 32 << 10;
constexpr int kSingleKeyReadsMax = 4;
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
    return contents.reads != 0 ? keyspace::kResponseBytesMax : 0;
}

size_t likely_result_bytes_of(const pb::ReadKeyspace& request) {
    if (!request.has_page()) return likely_result_bytes_of(request.txn());
    return keyspace::returns_one_key(request.page()) ? kSingleKeyBytes : 0;
}

// A failed compare-and-swap returns a value like the one that it has sent.
size_t likely_result_bytes_of(const pb::Etcd::TxnRequest& request) {
    const keyspace::TxnContents contents = keyspace::contents_of(request);
    return contents.reads != 0 && contents.reads <= kSingleKeyReadsMax && !contents.reads_spans
               ? kSingleKeyBytes + request.ByteSizeLong()
               : 0;
}

Task<> Call::hold(Semaphore* queue, size_t bytes) {
    if (bytes > kSmallCallBytes) {
        const Task<Semaphore::Permit> turn = queue->acquire(bytes, Deadline(shared.clock, MemoryReservation::kWaitUs));
        if (!turn.is_done()) node_memory().note_shortage(MemoryUse::kEtcdRequests);
        request_permit_ = co_await turn;
        if (!request_permit_) fail_without_memory();
        memory_.resize(0);
        memory_ = co_await reserve_for_read(bytes, true);
    }
    memory_.resize(bytes);
}

Task<> Call::hold_input(size_t bytes) {
    if (!request_permit_) co_await hold(&shared.input_bytes, bytes);
}

Task<> Call::hold_request(size_t bytes) {
    return hold(&shared.request_bytes, kCopiesOfRequest * bytes);
}

void Call::grow_or_fail(MemoryReservation* memory, size_t to_bytes) const {
    if (to_bytes > std::max<uint64_t>(memory->bytes(), kSmallCallBytes) && !owes_value_ &&
        !memory->grow_or_refuse(to_bytes - memory->bytes()))
        fail_without_memory();
    memory->resize(to_bytes);
}

Task<MemoryReservation> Call::reserve_for_read(size_t bytes, bool has_priority) {
    MemoryReservation reservation(MemoryUse::kEtcdRequests);
    // One large call can hold all that an exhausted node grants, and must not keep single keys from being read.
    const bool is_light = bytes <= 2 * kSingleKeyBytes && node_memory().used(MemoryUse::kEtcdRequests) <
                                                              node_memory().share(MemoryUse::kEtcdRequests) / 2;
    if (bytes == 0 || is_light) co_return MemoryReservation(MemoryUse::kEtcdRequests, bytes);
    // A response that has begun cannot be refused, so it waits for as long as its client does.
    while (true) {
        // A new read leaves room for a page. Otherwise first pages could fill the share, and no range could continue.
        // An exhausted node grants too little for both.
        const size_t room = node_memory().is_exhausted() ? 0 : kRangePageBytesMax;
        bool is_granted = false;
        if (has_priority) {
            is_granted = co_await reservation.grow_first(bytes);
        } else {
            is_granted = co_await reservation.grow_when_free(bytes + room);
        }
        if (is_granted) break;
        if (!is_answered() && !owes_value_) fail_without_memory();
        demand_client();
    }
    reservation.resize(bytes);
    co_return reservation;
}

}  // namespace sandstore::etcd
