#include "services/status/procedure_problems.h"

#include <string>

#include "runtime/text.h"
#include "services/status/membership_plan.h"

namespace sandstore {
namespace {

Problem pending_removal_problem(const pb::ClusterStatus& status, const pb::PendingRemoval& removal) {
    const std::string& node = removal.node_id();
    const MembershipStep step = next_step(status, removal);
    const bool needs_operator = step.is_refusal() || step.kind == MembershipStep::Kind::kPromoteStandby;
    return {"removal_pending", false, node,
            str_cat(node, " is being ", removal.successor().empty() ? "removed" : "replaced by ", removal.successor(),
                    step.why.empty() ? "" : ": ", step.why),
            str_cat(needs_operator ? "Run the command again."
                                   : "The leader removes it once it is empty; if it stays, see the leader's log.",
                    " `sandstore cluster drain ", node, " --undo` cancels the removal.")};
}

}  // namespace

void add_procedure_problems(const pb::ClusterStatus& status, const pb::RaftConfiguration& members,
                            std::vector<Problem>* all) {
    for (const pb::PendingRemoval& removal : members.pending_removals())
        all->push_back(pending_removal_problem(status, removal));
    for (const pb::UnfinishedCommand& command : members.unfinished_commands()) {
        all->push_back({"command_unfinished", false, "", str_cat(command.what(), " has begun and has not finished"),
                        str_cat(command.remedy(), " If it is no longer wanted, `sandstore cluster dismiss ",
                                command.id(), "` ends this warning.")});
    }
}

}  // namespace sandstore
