// Connection: large payloads are read and written by I/O jobs, with their TLS and checksums. The loop parses the frames
// and grants their memory, so a job reads only what has been admitted.
#include <cerrno>
#include <utility>
#include <vector>

#include "net/connection.h"

namespace sandstore {
namespace {

constexpr size_t kJobWriteVectors = 256;
constexpr size_t kJobHeadsBytes = 16 << 10;      // So that a payload of a round size fits one job with its head.
constexpr size_t kJobReadStepBytes = 256 << 10;  // The bytes are checksummed while they are in the CPU's cache.

}  // namespace

void Connection::start_job(std::function<void()> work, void (Connection::*end)()) {
    job_result_ = {};
    job_.start({LoopService::kNative, true}, std::move(work), [this, end](const std::exception_ptr& failure) {
        if (failure) std::rethrow_exception(failure);
        const auto alive = shared_from_this();
        (this->*end)();
    });
}

void Connection::start_read_job() {
    if (frame_began_us_ == 0) frame_began_us_ = last_read_us_;
    schedule_timeouts();
    start_job([this, bytes_max = IoJob::bytes_max()] { read_payload(bytes_max); }, &Connection::end_read_job);
}

void Connection::read_payload(size_t bytes_max) {
    BulkResult& all = job_result_;
    for (size_t wanted = wire_->payload_wanted(); wanted > 0 && all.bytes < bytes_max;) {
        const iovec area = wire_->space(std::min({wanted, bytes_max - all.bytes, kJobReadStepBytes})).front();
        const BulkResult step = read_until_blocked(*channel_, {static_cast<char*>(area.iov_base), area.iov_len});
        if (step.bytes > 0) wire_->received(step.bytes);
        all = {all.bytes + step.bytes, step.error, step.is_at_end};
        wanted -= step.bytes;
        // Bytes that did not go into the payload are the wire's own framing, which the loop has to parse.
        if (step.bytes < area.iov_len || wire_->payload_wanted() != wanted) break;
    }
}

void Connection::end_read_job() {
    const BulkResult result = job_result_;
    net_.received_bytes.add(result.bytes);
    if (result.bytes > 0) last_read_us_ = net_.host.now_us();
    size_t messages = 0;
    if (!closing_when_flushed_) deliver_messages(&messages);
    if (closed_) return;
    if (closing_when_flushed_) return write_some();
    closed_by_peer_ = result.is_at_end;
    if (result.is_at_end) return fail("closed by the peer");
    if (result.error != 0 && result.error != EAGAIN) return fail_with_error(result.error);
    continue_after_job();
    if (!queue_.empty()) write_some();
}

void Connection::start_write_job() {
    std::vector<iovec> vectors(kJobWriteVectors);
    vectors.resize(gather(vectors, IoJob::bytes_max() + kJobHeadsBytes));
    start_job([this, vectors = std::move(vectors)]() mutable { job_result_ = write_until_blocked(*channel_, vectors); },
              &Connection::end_write_job);
}

void Connection::end_write_job() {
    const int error = job_result_.error;
    written(job_result_.bytes);
    if (error != 0 && error != EAGAIN) return fail_with_error(error);
    const bool is_readable = is_read_deferred_;
    continue_after_job();
    // Reading goes first, or a long response would hold up the connection's requests.
    if (is_readable && !reading_paused_ && !closing_when_flushed_) read_some();
    if (closed_) return;
    error == 0 && !queue_.empty() ? write_some() : end_writing();
}

void Connection::continue_after_job() {
    const bool was_deferred = std::exchange(is_read_deferred_, false);
    update_read_pause();
    if (reading_paused_ || closing_when_flushed_) return;
    if (was_deferred) event_add(read_event_.get(), nullptr);
    if (channel_->has_unread()) event_active(read_event_.get(), EV_READ, 0);
}

}  // namespace sandstore
