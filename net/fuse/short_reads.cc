#include "net/fuse/short_reads.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "net/fuse/kernel_answers.h"

namespace sandstore {

namespace {

constexpr uint64_t kShortReadPhaseUs = 100'000;

bool ends_before_kernel_size(const ShortReads::Read& read, const Message& answer) {
    if (!answer->kernel_reply().has_attributes()) return false;
    // The kernel may have ignored the size that it was last given, but it asks for no page beyond the one that it has.
    const uint64_t last_page = read.offset + read.length - std::min<uint64_t>(read.length, getpagesize());
    const uint64_t end = read.offset + answer.payload.size();
    return end <= last_page || end < answer->kernel_reply().attributes().size();
}

}  // namespace

ShortReads::~ShortReads() {
    for (auto& [inode, file] : files_) fail_held(file);
}

ShortReads::Read ShortReads::begin(Read read) {
    const auto file = files_.find(read.inode);
    read.is_retry = file != files_.end() && file->second.phase == Phase::kRetrying;
    if (read.is_retry) ++file->second.retries_in_flight;
    return read;
}

void ShortReads::end(const Read& read, const Message& answer) {
    const bool is_cut = ends_before_kernel_size(read, answer);
    if (read.is_retry) {
        File& file = files_.at(read.inode);
        --file.retries_in_flight;
        file.has_new_end = file.has_new_end || is_cut;
    }
    if (const int error = error_of(answer); error != 0) {
        fuse_reply_err(read.request, error);
    } else if (is_cut && !read.is_retry) {
        hold(read);
    } else {
        reply_bytes(read.request, answer);
    }
}

void ShortReads::hold(const Read& read) {
    File& file = files_[read.inode];
    file.held.push_back(read.request);
    if (file.timer) return;
    file.timer = std::make_unique<LoopTimer>(base_, [this, inode = read.inode] { advance(inode); });
    file.timer->start_us(kShortReadPhaseUs);
}

void ShortReads::fail_held(File& file) {
    for (fuse_req* request : std::exchange(file.held, {})) fuse_reply_err(request, ESTALE);
}

void ShortReads::advance(uint64_t inode) {
    File& file = files_.at(inode);
    if (file.phase == Phase::kHolding) {
        file.phase = Phase::kRetrying;
        fail_held(file);
    } else if (std::exchange(file.has_new_end, false) || file.retries_in_flight > 0) {
        file.phase = Phase::kSettling;
    } else if (file.held.empty()) {
        files_.erase(inode);
        return run_invalidation(inode);
    } else {
        file.phase = Phase::kHolding;
        run_invalidation(inode);
    }
    file.timer->start_us(kShortReadPhaseUs);
}

void ShortReads::invalidate(pb::ForgetCached request, std::function<void()> done) {
    waiting_ = Invalidation{std::move(request), std::move(done)};
    run_invalidation(0);
}

// A request that names several files goes out in parts, so that their retries cannot take turns in blocking it.
void ShortReads::run_invalidation(uint64_t released_inode) {
    if (!waiting_) return;
    pb::ForgetCached ready = std::exchange(waiting_->request, {});
    auto& changes = *ready.mutable_changes();
    const auto blocked = std::stable_partition(changes.begin(), changes.end(), [&](const pb::Changes::Change& change) {
        return !files_.contains(change.inode()) || change.inode() == released_inode;
    });
    waiting_->request.mutable_changes()->Add(blocked, changes.end());
    changes.erase(blocked, changes.end());
    if (!waiting_->request.changes().empty()) return invalidator_.run(std::move(ready), [] {});
    invalidator_.run(std::move(ready), std::move(waiting_->done));
    waiting_.reset();
}

}  // namespace sandstore
