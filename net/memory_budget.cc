#include "net/memory_budget.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <stdexcept>
#include <utility>

#include "net/frame.h"
#include "runtime/check.h"

namespace sandstore {
namespace {

// Frames on their way in: a few of the largest at a time, or 1/32 of a large budget.
constexpr size_t kReceivingMax = size_t{48} << 20;
constexpr size_t kFrameBytesMax = kFrameHeaderBytes + kFrameBodyBytesMax + kFramePayloadBytesMax;
static_assert(kFrameBytesMax <= MemoryBudget::kBytesMin / 2);

void wake(const MemoryAccount& account) {
    const uint64_t one = 1;
    while (write(account.wake.number(), &one, sizeof(one)) < 0 && errno == EINTR) {
    }
}

// The node learns the budget's use only at its next sample, so all growth since the last one has to fit.
bool fits_free_memory(size_t wanted) {
    if (node_memory().is_exhausted()) return false;
    const uint64_t sampled = node_memory().used(MemoryUse::kClients);
    return wanted <= sampled || MemoryReservation(MemoryUse::kClients).try_grow(wanted - sampled);
}

}  // namespace

// --- A charge

MemoryCharge::MemoryCharge(std::shared_ptr<MemoryAccount> account, size_t bytes, bool receiving)
    : account_(std::move(account)), bytes_(bytes), receiving_(receiving) {
    account_->used += bytes_;
    if (receiving_) account_->receiving += bytes_;
}

MemoryCharge& MemoryCharge::operator=(MemoryCharge&& other) noexcept {
    if (this == &other) return *this;
    give_back();
    swap(other);
    return *this;
}

void MemoryCharge::swap(MemoryCharge& other) noexcept {
    account_.swap(other.account_);
    std::swap(bytes_, other.bytes_);
    std::swap(receiving_, other.receiving_);
}

void MemoryCharge::arrived() {
    if (!account_ || !std::exchange(receiving_, false)) return;
    account_->receiving -= bytes_;
    if (account_->awaited) wake(*account_);
}

void MemoryCharge::give_back() {
    if (!account_) return;
    const std::shared_ptr<MemoryAccount> account = std::move(account_);
    account_.reset();
    if (receiving_) account->receiving -= bytes_;
    account->used -= bytes_;
    if (account->awaited) wake(*account);
}

// --- The budget

MemoryBudget::MemoryBudget(event_base* base, MetricsRegistry& metrics, size_t bytes_max)
    : bytes_max_(std::max(bytes_max, kBytesMin)),
      receiving_max_(std::clamp(kReceivingMax, bytes_max_ / 32, bytes_max_ / 2)),
      account_(std::make_shared<MemoryAccount>()),
      waits_(metrics.counter("sandstore_memory_waits_total",
                             "Times that reading from a client was paused because the memory budget was exhausted.")),
      refusals_(metrics.counter(
          "sandstore_memory_refusals_total",
          "Client connections closed because they waited for, or held, the memory budget for too long.")),
      probe_(MemoryUse::kClients, [this](uint64_t) {
          if (awaited()) node_memory().note_shortage(MemoryUse::kClients);
          return used();
      }) {
    account_->wake = FileDescriptor(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
    if (!account_->wake.open()) throw std::runtime_error("cannot create an eventfd for the memory budget");
    const auto on_wake = [](evutil_socket_t, short, void* budget) { static_cast<MemoryBudget*>(budget)->serve(); };
    wake_event_.reset(event_new(base, account_->wake.number(), EV_READ | EV_PERSIST, on_wake, this));
    event_add(wake_event_.get(), nullptr);
    metrics.gauge("sandstore_memory_budget_bytes", "Memory budget for client requests and responses.")
        .set(static_cast<double>(bytes_max_));
    Gauge& used = metrics.gauge("sandstore_memory_used_bytes",
                                "Memory budget in use: frames being received, puts in flight and unread responses.");
    Gauge& receiving =
        metrics.gauge("sandstore_memory_receiving_bytes", "Memory budget used by frames being received.");
    metrics.before_render([account = account_, &used, &receiving] {
        used.set(static_cast<double>(account->used));
        receiving.set(static_cast<double>(account->receiving));
    });
}

MemoryBudget::~MemoryBudget() = default;

std::optional<MemoryCharge> MemoryBudget::ask(size_t bytes, MemoryWaiter& waiter) {
    SANDSTORE_CHECK(bytes <= kFrameBytesMax, "bytes=", bytes);
    if (queue_.empty() && has_room(bytes)) return take(bytes, true);
    enqueue(bytes, waiter);
    return std::nullopt;
}

void MemoryBudget::enqueue(size_t bytes, MemoryWaiter& waiter) {
    waits_.add();
    queue_.push_back({&waiter, bytes});
    account_->awaited = true;
    // Given back between the look and the mark, nobody would wake the loop.
    wake(*account_);
}

void MemoryBudget::forget(MemoryWaiter& waiter) {
    std::erase_if(queue_, [&](const Waiting& waiting) { return waiting.waiter == &waiter; });
    account_->awaited = !queue_.empty();
    if (account_->awaited) wake(*account_);  // Those behind it may fit.
}

MemoryCharge MemoryBudget::take(size_t bytes, bool receiving) {
    return MemoryCharge(account_, bytes, receiving);
}

void MemoryBudget::remove_unread(size_t bytes) {
    account_->used -= bytes;
    if (account_->awaited) wake(*account_);
}

bool MemoryBudget::has_room(size_t bytes) const {
    if (bytes == 0) return !exhausted();
    const size_t wanted = account_->used + bytes;
    if (wanted > bytes_max_ || account_->receiving + bytes > receiving_max_) return false;
    // The waiting frame is served when the memory in use has been given back, even if the node stays exhausted.
    return wanted <= kFrameBytesMax || fits_free_memory(wanted);
}

void MemoryBudget::serve() {
    uint64_t count;
    [[maybe_unused]] const ssize_t taken = read(account_->wake.number(), &count, sizeof(count));
    while (!queue_.empty() && has_room(queue_.front().bytes)) {
        const Waiting next = queue_.front();
        queue_.pop_front();
        account_->awaited = !queue_.empty();
        node_memory().note_progress(MemoryUse::kClients);
        next.waiter->on_memory(take(next.bytes, true));  // May ask again, or make others go.
    }
}

}  // namespace sandstore
