#include "services/objects/transfer.h"

#include <algorithm>
#include <bit>

#include "services/objects/object_store.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kReadPieceBytesMin = 64 << 10;  // One checksum block.
constexpr uint64_t kReadPieceBytesMax = 4 << 20;
constexpr uint64_t kFetchWindowBytes = 64 << 20;  // Another node's send queue holds no more.
constexpr uint64_t kSmallDocumentBytes = 4 << 10;
constexpr uint64_t kMemoryPerDocumentByte = 8;

}  // namespace

uint64_t transfer_buffer_bytes() {
    return node_memory().share(MemoryUse::kTransfers) / 4 * 3;
}

Task<> reserve_or_slow_down(MemoryReservation* memory, uint64_t bytes) {
    const bool is_granted = co_await memory->grow_when_free(bytes);
    if (is_granted) co_return;
    fail(kSlowDown, "The node has no memory for more requests of this kind (--memory-limit). Try again.", "",
         "Retry-After: 1\r\n");
}

Task<> reserve_for_document(MemoryReservation* memory, uint64_t bytes) {
    return reserve_or_slow_down(memory, bytes <= kSmallDocumentBytes ? 0 : kMemoryPerDocumentByte * bytes);
}

Transfer::Transfer(ObjectStore& store) : store_(store) {
    ++store_.transfers_;
}

Transfer::~Transfer() {
    set_extra(0);
    --store_.transfers_;
}

Task<> Transfer::admit(uint64_t total_bytes) {
    const bool is_needed = total_bytes > kSmallTransferBytes && base_.bytes() == 0;
    return reserve_or_slow_down(&base_, is_needed ? 2 * kReadPieceBytesMin : 0);
}

void Transfer::set_extra(uint64_t bytes) {
    store_.read_buffer_bytes_ += bytes - extra_.bytes();
    extra_.resize(bytes);
}

Task<Payload> Transfer::fetch(Task<Payload> read, uint64_t bytes) {
    const WriteMemory::Grant fetching(&store_.fetching_bytes_, bytes);
    const Task<Payload> reading = std::move(read);
    co_return co_await reading;
}

// Downloads share two thirds of what uploads leave. A slow client keeps its pieces, so a fair share alone would not
// bound the sum.
uint64_t Transfer::next_piece_bytes(uint64_t left_bytes) {
    set_extra(previous_extra_bytes_);
    const uint64_t all = store_.options_.transfer_memory_bytes;
    const uint64_t for_reads = (all - std::min<uint64_t>(all, store_.write_memory_.used_bytes())) / 3 * 2;
    const uint64_t free_bytes = for_reads - std::min(for_reads, store_.read_buffer_bytes_);
    const bool is_window_open = store_.fetching_bytes_ < kFetchWindowBytes / 4;
    const uint64_t of_window = kFetchWindowBytes / (is_window_open ? 1 : store_.transfers_);
    const uint64_t fair = std::bit_floor(std::min({for_reads / (2 * store_.transfers_), free_bytes, of_window}));
    const uint64_t wanted = std::min(left_bytes, std::clamp(fair, kReadPieceBytesMin, kReadPieceBytesMax));
    const uint64_t least = std::min(wanted, kReadPieceBytesMin);
    previous_extra_bytes_ = extra_.try_grow_optional(wanted - least) ? wanted - least : 0;
    store_.read_buffer_bytes_ += previous_extra_bytes_;
    return least + previous_extra_bytes_;
}

}  // namespace sandstore::s3
