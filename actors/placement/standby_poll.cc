#include "actors/placement/standby_poll.h"

#include "runtime/message_of.h"
#include "runtime/standby.h"

namespace sandstore {

namespace {

constexpr uint64_t kBacklogTimeoutUs = 10'000'000;

}  // namespace

void StandbyPoll::plan(Context& context) {
    if (timer_ == 0 && request_ == 0) timer_ = context.arm_timer(kIntervalUs, timer_tag_);
}

void StandbyPoll::on_timer(const std::string& standby, Context& context) {
    timer_ = 0;
    if (standby.empty()) return;
    request_ = context.ask(pb::ACTOR_STATE_MACHINE, message_of(standby_backlog_query(standby)), kBacklogTimeoutUs);
}

std::optional<uint64_t> StandbyPoll::on_answer(const Message& message) {
    if (request_ == 0 || message->reply_to() != request_) return std::nullopt;
    request_ = 0;
    return message->query_result().absent_chunks();
}

}  // namespace sandstore
