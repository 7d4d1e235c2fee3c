#include "services/status/removal_finisher.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "net/sleep.h"
#include "runtime/message_of.h"
#include "services/status/membership_plan.h"

namespace sandstore {
namespace {

constexpr uint64_t kFinisherIdleUs = 5'000'000;
constexpr uint64_t kFinisherPollUs = 1'000'000;
constexpr uint64_t kFinisherTimeoutUs = 30'000'000;
// A command that still runs takes the step first. It may be connected to the leaving node, and has more to report.
constexpr int kPollsLeftToCommand = 3;

Task<Message> ask_for_finisher(Dispatcher& dispatcher, pb::ActorKind actor, Message request) {
    const Awaited<Message> reply;
    dispatcher.ask(actor, std::move(request), kFinisherTimeoutUs, reply.callback());
    co_return co_await reply;
}

// Returns why the step was not taken, or "".
Task<std::string> take_recorded_step(Dispatcher& dispatcher, MembershipStep step) {
    Message request = step.is_change() ? message_of(std::move(step.change)) : message_of(pb::TransferLeadership());
    const Message reply = co_await ask_for_finisher(dispatcher, pb::ACTOR_RAFT, std::move(request));
    if (reply->has_membership_changed()) co_return reply->membership_changed().status().message();
    if (reply->has_status_reply()) co_return reply->status_reply().status().message();
    co_return reply->request_failed().status().message();
}

}  // namespace

Task<> finish_removals(event_base* base, Dispatcher& dispatcher) {
    bool has_work = false;
    int polls_with_step = 0;
    std::string logged;
    while (true) {
        co_await sleep_on(base, has_work ? kFinisherPollUs : kFinisherIdleUs);
        const Message own = co_await ask_for_finisher(dispatcher, pb::ACTOR_RAFT, message_of(pb::RaftStatusRequest()));
        const pb::RaftStatus& raft = own->raft_status();
        has_work = !raft.configuration().pending_removals().empty();
        std::optional<MembershipStep> step;
        if (has_work && raft.role() == pb::RoleChanged::LEADER) {
            const Message all =
                co_await ask_for_finisher(dispatcher, pb::ACTOR_STATUS, message_of(pb::ClusterStatusRequest()));
            if (all->cluster_status().leader_id() == dispatcher.node_id())
                step = next_recorded_step(all->cluster_status());
        }
        polls_with_step = step ? std::min(polls_with_step, kPollsLeftToCommand) + 1 : 0;
        if (polls_with_step <= kPollsLeftToCommand) continue;
        const std::string problem = co_await take_recorded_step(dispatcher, std::move(*step));
        if (std::exchange(logged, problem) == problem || problem.empty()) continue;
        dispatcher.logger().write(LogLevel::kWarning, dispatcher.wall_us(), "main",
                                  "Cannot finish the removal of a drained member; retrying", {{"reason", problem}});
    }
}

}  // namespace sandstore
