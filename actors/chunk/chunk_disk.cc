#include "actors/chunk/chunk_disk.h"

#include <utility>

#include "actors/chunk/chunk_checks.h"
#include "runtime/disk/disk_error.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

pb::Status DiskOutcome::status(std::string_view doing) const {
    if (ok()) return {};
    if (answered) return status_of_disk_error(reply.error(), doing);
    return status_of(refused() ? failure.code() : pb::STATUS_UNAVAILABLE,
                     str_cat("cannot ", doing, ": ", failure.message()));
}

// --- Asking

void ChunkDisk::ask(DiskCall call, Done done, Context& context) {
    if (out_) {
        refused_.push_back(std::move(done));
        if (refused_.size() == 1 && !ending_refused_) context.arm_timer(0, retry_tag_, kEndRefused);
        return;
    }
    const RequestId id = context.ask(Address(pb::PORT_CHUNK_DISK, number_),
                                     message_of(std::move(call.request), std::move(call.payload)), kTimeoutUs);
    requests_.emplace(id, std::move(done));
}

void ChunkDisk::ask_patiently(DiskCall call, std::string_view doing, Done done, Context& context) {
    if (out_) return;
    Patience patience{call, std::string(doing), std::move(done)};
    ask(
        std::move(call),
        [this, patience = std::move(patience)](DiskOutcome& outcome, Context& now) mutable {
            if (outcome.answered && !is_passing_disk_error(outcome.error())) return patience.done(outcome, now);
            if (out_) return;
            now.warn(str_cat(outcome.status(patience.doing).message(), "; retrying"));
            const uint64_t number = next_wait_++;
            waiting_.emplace(number, std::move(patience));
            now.arm_timer(kRetryUs, retry_tag_, number);
        },
        context);
}

void ChunkDisk::on_retry(uint64_t data, Context& context) {
    if (data == kEndRefused) return end_refused(context);
    const auto found = waiting_.find(data);
    if (found == waiting_.end()) return;
    Patience patience = std::move(found->second);
    waiting_.erase(found);
    ask_patiently(std::move(patience.call), patience.doing, std::move(patience.done), context);
}

// --- Answers

void ChunkDisk::on_reply(Message message, Context& context) {
    DiskOutcome outcome;
    outcome.answered = true;
    outcome.reply = std::move(*message->mutable_disk_reply());
    outcome.payload = std::move(message.payload);
    if (outcome.reply.sync_failed() && !(on_broken_ && planted("failed-chunk-sync-ignored"))) {
        const std::string reason(outcome.status("sync").message());
        if (take_out(str_cat("fsync failed: ", reason), context)) return;
        return context.fail_stop(
            str_cat("chunk disk: fsync failed (", reason,
                    "). The state of the data on disk is unknown; check the disk, then restart the node"));
    }
    if (is_disk_gone(outcome.error()) && take_out(outcome.status("use the disk").message(), context)) return;
    end(message->reply_to(), std::move(outcome), context);
}

bool ChunkDisk::on_failure(uint64_t request_id, const pb::Status& status, Context& context) {
    if (!requests_.contains(request_id)) return false;
    DiskOutcome outcome;
    outcome.failure = status;
    if (!outcome.refused() && take_out(str_cat("the disk is not responding: ", status.message()), context)) return true;
    end(request_id, std::move(outcome), context);
    return true;
}

void ChunkDisk::end(uint64_t request_id, DiskOutcome outcome, Context& context) {
    const auto found = requests_.find(request_id);
    if (found == requests_.end()) return;
    const Done done = std::move(found->second);
    requests_.erase(found);
    done(outcome, context);
}

// --- A disk that is of no use any more

bool ChunkDisk::take_out(const std::string& why, Context& context) {
    if (out_) return true;
    if (!on_broken_ || !on_broken_(why, context)) return false;
    out_ = true;
    waiting_.clear();
    for (auto& [id, done] : std::exchange(requests_, {})) refused_.push_back(std::move(done));
    end_refused(context);
    return true;
}

void ChunkDisk::take_out_or_stop(const std::string& why, Context& context) {
    if (!take_out(why, context)) context.fail_stop(str_cat(why, ". Check the disk, then restart the node"));
}

// One after the other: what is done at an end may ask again.
void ChunkDisk::end_refused(Context& context) {
    if (std::exchange(ending_refused_, true)) return;
    while (!refused_.empty()) {
        const Done done = std::move(refused_.front());
        refused_.pop_front();
        DiskOutcome outcome;
        outcome.failure = status_of(pb::STATUS_UNAVAILABLE, "the chunk's disk was taken out of service");
        done(outcome, context);
    }
    ending_refused_ = false;
}

void ChunkDisk::warn(const std::string& text, Context& context) const {
    if (!out_) context.warn(text);
}

}  // namespace sandstore
