#include "services/etcd/call_memory.h"

#include "actors/keyspace/request_check.h"
#include "runtime/text.h"
#include "services/etcd/call.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kSingleKeyBytes = 32 << 10;
// What one read has reserved, as JSON. It is not refused afterwards.
constexpr size_t kRenderedPageBytesMax = kRangePageBytesMax / 3 * 4;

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
    return request.page().range_end().empty() ? kSingleKeyBytes : 0;
}

// A failed compare-and-swap returns a value like the one that it has sent.
size_t likely_result_bytes_of(const pb::Etcd::TxnRequest& request) {
    const keyspace::TxnContents contents = keyspace::contents_of(request);
    return contents.reads == 1 && !contents.reads_spans ? kSingleKeyBytes + request.ByteSizeLong() : 0;
}

Task<> Call::hold_request(size_t bytes) {
    if (request_permit_) co_return;
    if (bytes > kSmallRequestBytes) {
        const Task<Semaphore::Permit> turn =
            shared.request_bytes.acquire(kCopiesOfRequest * bytes, Deadline(shared.clock, MemoryReservation::kWaitUs));
        if (!turn.is_done()) node_memory().note_shortage(MemoryUse::kEtcdRequests);
        request_permit_ = co_await turn;
        if (!request_permit_) fail_without_memory();
        memory_ = co_await reserve_for_read(kCopiesOfRequest * bytes);
    }
    memory_.resize(kCopiesOfRequest * bytes);
}

void Call::end_request(size_t bytes, bool is_stream) {
    memory_.resize(kCopiesOfRequest * bytes);
    if (is_stream) request_permit_.reset();
}

void Call::grow_or_fail(MemoryReservation* memory, size_t to_bytes) {
    if (to_bytes > std::max<uint64_t>(memory->bytes(), kRenderedPageBytesMax) &&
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
        if (!is_answered() && !owes_value_) fail_without_memory();
        demand_client();
    }
    co_return reservation;
}

}  // namespace sandstore::etcd
