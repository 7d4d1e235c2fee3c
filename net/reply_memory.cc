#include "net/reply_memory.h"

#include <algorithm>
#include <utility>

#include "messages/envelope.pb.h"
#include "net/frame.h"

namespace sandstore {
namespace {

constexpr size_t kUnreservedReplyBytes = 64 << 10;
constexpr size_t kPageReplyBytes = 1 << 20;  // Of rows or directory entries.
constexpr uint64_t kReplyExpiryUs = 10'000'000;
constexpr size_t kRequestsAwaitingMemoryMax = 8192;

// 0 for a request that needs no reservation.
size_t reply_bytes_of(const Message& request) {
    if (request->request_id() == 0) return 0;
    const pb::Query& query = request->query();
    const bool scans = query.has_read_rows() && query.read_rows().limit() != 1;
    if (scans || query.has_list_directory()) return kPageReplyBytes;
    const size_t bytes = std::min<uint64_t>(request->chunk_get().length(), kFramePayloadBytesMax);
    return bytes > kUnreservedReplyBytes ? bytes : 0;
}

}  // namespace

ReplyMemory::ReplyMemory(event_base* base, MemoryBudget& budget, const Connection& connection, size_t bytes_max,
                         std::function<void(Message)> serve)
    : budget_(budget),
      connection_(connection),
      bytes_max_(bytes_max),
      serve_(std::move(serve)),
      expiry_timer_(base, [this] { expire(); }) {}

ReplyMemory::~ReplyMemory() {
    if (is_in_queue_) budget_.forget(*this);
}

ReplyMemory::Verdict ReplyMemory::admit(Message& request) {
    if (reply_bytes_of(request) == 0) {
        if (!request.payload.empty()) keep(request, {});
        return Verdict::kServe;
    }
    if (waiting_.empty() && has_room()) {
        std::optional<MemoryCharge> charge = budget_.ask(reply_bytes_of(request), *this);
        is_in_queue_ = !charge;
        if (charge) {
            keep(request, std::move(*charge));
            return Verdict::kServe;
        }
    }
    if (waiting_.size() >= kRequestsAwaitingMemoryMax) return Verdict::kTooMany;
    waiting_.push_back(std::move(request));
    return Verdict::kQueued;
}

bool ReplyMemory::has_room() const {
    size_t bytes = connection_.queued_bytes();
    for (const auto& [id, reserved] : reserved_) bytes += reserved.charge.bytes();
    return bytes < bytes_max_;
}

void ReplyMemory::keep(const Message& request, MemoryCharge charge) {
    charge.arrived();
    reserved_[request->request_id()] = {std::move(charge),
                                        request.payload.empty() ? nullptr : request.payload.pieces().front().owner};
    if (!expiry_timer_.running()) expiry_timer_.start_us(kReplyExpiryUs);
}

// The payload of an acknowledged write may still wait for a slow disk or replica.
void ReplyMemory::release(uint64_t request_id) {
    if (const auto ended = reserved_.extract(request_id)) end_charge(ended.mapped().request_payload.lock());
    resume();
}

void ReplyMemory::resume() {
    if (is_in_queue_ || waiting_.empty() || !has_room()) return;
    is_in_queue_ = true;
    budget_.enqueue(reply_bytes_of(waiting_.front()), *this);
}

// A request whose deadline has passed may be dropped without a response.
void ReplyMemory::expire() {
    std::erase_if(reserved_, [](const auto& entry) { return entry.second.is_old; });
    for (auto& [id, reserved] : reserved_) reserved.is_old = true;
    if (!reserved_.empty()) expiry_timer_.start_us(kReplyExpiryUs);
    resume();
}

// The next request goes to the end of the budget's queue, so that connections take turns.
void ReplyMemory::on_memory(MemoryCharge charge) {
    Message request = std::move(waiting_.front());
    waiting_.pop_front();
    keep(request, std::move(charge));
    is_in_queue_ = false;
    resume();
    const std::function<void(Message)> serve = serve_;
    serve(std::move(request));
}

}  // namespace sandstore
