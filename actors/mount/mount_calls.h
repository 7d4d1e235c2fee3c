// The kernel's calls that have no answer yet: their dispatch, timeouts and interrupts.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "actors/mount/mount_part.h"
#include "runtime/metrics.h"
#include "runtime/request_metrics.h"

namespace sandstore {

class MountCalls : public MountPart {
 public:
    // Few programs expect EINTR from file operations, so a signal ends only a call that has taken this long.
    static constexpr uint64_t kPatienceUs = 3'000'000;

    using MountPart::MountPart;

    void on_kernel_call(Message message, Context& context);
    void dispatch(const Call& call, Message message, Context& context);
    // Only the first answer to a call is sent.
    void answer(const Call& call, pb::KernelReply reply, Context& context, Payload bytes = {});
    void answer(const Call& call, const pb::Status& status, Context& context);
    // The call waits for something that has no timeout of its own, so it gets one, and a fatal signal can end it.
    void stall(const Call& call, Context& context);

    void add_metrics(Context& context);
    bool has_ended(const Call& call) const { return !calls_.contains(call.number); }
    void end_stall(const Call& call) { stalled_.erase(call.number); }
    bool is_interrupted(const Call& call) const { return interrupted_.contains(call.number); }
    size_t count() const { return calls_.size(); }
    uint64_t next_number() const { return next_call_; }
    std::vector<Call> lookups_before(uint64_t time_us) const;  // The unanswered ones that began before this time.
    // Whether the call's thread has made another one since that `counts` and has no answer yet.
    bool has_later_call(const Call& call, const std::function<bool(const Call&)>& counts) const;
    std::set<uint64_t> handles_in_calls() const;  // MountCall::handle of the unanswered ones. Reads have none.
    // The call may give the kernel an inode.
    void note_finding(const Call& call) { finding_.insert(call.number); }
    bool is_finding_before(uint64_t number) const { return !finding_.empty() && *finding_.begin() < number; }

 private:
    void admit(const Call& call, Message message, Context& context);
    void serve(const Call& call, Message message, Context& context);
    void check_stalled(Context& context);
    void interrupt(const pb::Interrupt& request, Context& context);
    void release_hidden(uint64_t number, Context& context);

    std::map<uint64_t, Call> calls_;  // Without an answer.
    std::set<uint64_t> stalled_;      // Those of calls_ that have a timeout; see stall().
    std::set<uint64_t> interrupted_;  // Those of calls_ whose threads got a fatal signal.
    std::set<uint64_t> finding_;      // Those that may give the kernel an inode.
    uint64_t next_call_ = 1;          // Numbers of calls rise.
    // What the lookups and stats among the calls ask for.
    std::map<uint64_t, EntryName> stats_;
    uint64_t next_restart_us_ = 0;  // Until then release_hidden() answers none of them with ESTALE.
    bool is_checking_stalled_ = false;
    std::optional<RequestMetrics> metrics_;  // From the start on.
    Gauge* unstored_bytes_ = nullptr;
};

}  // namespace sandstore
