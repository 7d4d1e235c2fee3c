// Changes who belongs to a cluster, and who leads it, through any of its nodes. Each operation works towards what is
// wanted: it looks at the cluster, asks for the next step if one is missing, and looks again, until the time is over.
// So a lost answer does no harm, and an operation that was broken off can be run again. The steps by which a node
// leaves come from next_step() (services/status/membership_plan.h).
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "apps/operator/node_calls.h"
#include "apps/operator/operation_deadline.h"
#include "messages/envelope.pb.h"
#include "runtime/node_pools.h"
#include "services/status/departure.h"
#include "services/status/membership_plan.h"

namespace sandstore {

// Where a member stands in a configuration.
enum class Standing { kNone, kVoter, kLearner, kHost, kJoining, kLeaving };
Standing standing_of(const pb::RaftConfiguration& configuration, std::string_view node);
std::string_view standing_name(Standing standing);  // "voter", "learner", "host" and so on.

// The members whose --host is `host`. None if that is empty.
std::vector<std::string> nodes_of_host(const pb::RaftConfiguration& configuration, std::string_view host);

// The nodes NAME-0 to NAME-(replicas - 1), as a Kubernetes StatefulSet names its pods.
struct NodeSetSize {
    std::string name;
    uint32_t replicas = 0;
};

// Parses "NAME=REPLICAS". Returns nothing if the text has another form.
std::optional<NodeSetSize> parse_node_set_size(std::string_view text);

class ClusterOperator {
 public:
    // Tells how far it is; a line each time.
    using Say = std::function<void(const std::string&)>;

    ClusterOperator(std::vector<std::string> servers, uint64_t timeout_us, Say say);

    // The timeout then starts again whenever data has moved, or a new member's snapshot has advanced.
    void wait_while_progressing() { deadline_.follow_progress(); }

    // For remove(), drain(), scale_down() and demote(). Each says first if redundancy falls below what is configured.
    struct DepartureOptions {
        bool dry_run = false;  // It says only that.
        bool shrink = false;   // The smaller size is intended, as with shrink().
    };
    void set_departure_options(DepartureOptions options) { departure_options_ = options; }

    // Empty: done. Else why not, and what to do next.
    // Where there are as many voters as the nodes were told to have, it becomes a host. It remains a learner while its
    // vote would make the root group depend on one zone or rack.
    [[nodiscard]] std::string add(const std::string& node, const std::string& address, bool as_learner);
    // Its chunks, and the replicas of tables, are moved to other nodes first. Where that cannot be, nothing changes,
    // unless `force`: then what is only there is lost, and that is said.
    [[nodiscard]] std::string remove(const std::string& node, bool force);
    // As remove(), unless no member has that ID and some have it as their --host. Those then leave together.
    [[nodiscard]] std::string remove_node_or_host(const std::string& name, bool force);
    // Its chunks are moved to other nodes, and it gets no new ones: until undrain(), or for good when it is removed
    // then.
    [[nodiscard]] std::string drain(const std::string& node);
    [[nodiscard]] std::string undrain(const std::string& node);
    // Drains and removes the members of these sets that are beyond their sizes, then gives the free votes to non-voting
    // masters. Refused if no voter or no data node would remain. After a failure the drains continue,
    // and the leader removes the members when all are empty.
    [[nodiscard]] std::string scale_down(const std::vector<NodeSetSize>& sizes);
    // Declares the members that are not draining to be the cluster's intended size (runtime/node_pools.h).
    [[nodiscard]] std::string shrink();
    // Records the promise (runtime/tolerance.h), and waits until all metadata has the replicas for it.
    [[nodiscard]] std::string tolerate(uint32_t failures);
    [[nodiscard]] std::string promote(const std::string& node);
    [[nodiscard]] std::string demote(const std::string& node);
    [[nodiscard]] std::string rejoin(const std::string& node);
    // The new one learns and catches up, the old one's chunks are moved as by remove(), then one change takes the new
    // one in and the old one out.
    [[nodiscard]] std::string replace(const std::string& old_node, const std::string& new_node,
                                      const std::string& new_address, bool force);
    // To the highest level that any node knows; refused while a member does not know it.
    [[nodiscard]] std::string raise_features();
    [[nodiscard]] std::string transfer(const std::string& node);  // Empty: to the best one.
    [[nodiscard]] std::string snapshot(const std::string& node, pb::SnapshotSaved* saved);
    [[nodiscard]] std::string allow_deletions(const std::string& node);
    // Records a command in the root log, from feature level 16 on (runtime/unfinished_commands.h).
    [[nodiscard]] std::string record_command(const pb::UnfinishedCommand& command);
    [[nodiscard]] std::string dismiss_command(const std::string& id);  // Removes that record, if there is one.

    // The last look at the cluster.
    const pb::ClusterStatus& status() const { return status_; }
    [[nodiscard]] std::string look();                        // Any node's view.
    [[nodiscard]] std::string look_with_leader();            // Waits for a leader that answers.
    bool was_denied() const { return calls_.was_denied(); }  // Whether the last look failed for lack of permission.

 private:
    using Change = pb::ChangeMembership::Change;
    struct Step {
        Change::Kind kind;
        std::string node;
        std::string address;
    };
    using IsDone = std::function<bool(const pb::RaftConfiguration&)>;

    struct Plan {
        std::vector<std::string> nodes;
        pb::RaftConfiguration after;
        bool has_warned = false;
    };

    // cluster_operator_redundancy.cc. Only the first announcement counts, so that the steps of an operation are not
    // announced again. False: this is a dry run, which ends here.
    bool announce(std::vector<std::string> nodes, pb::RaftConfiguration after);
    bool announce(const std::string& node, Departure departure);
    void announce_replacement(const std::string& old_node, const std::string& new_node,
                              const pb::RaftConfiguration& first);
    void warn_of_departure();
    std::string weakened_by_vote_of(const std::string& node) const;
    std::string promote_if_safe(const std::string& node);

    const pb::RaftStatus& leader() const;  // After look_with_leader().
    std::string change(const std::vector<Step>& steps, const IsDone& is_done);
    std::string change(const pb::ChangeMembership& request, const IsDone& is_done);
    bool has_its_voters() const;
    std::string fill_voters();
    bool lacks_master_role(const std::string& node, const std::string& address);  // False if that is unknown.
    std::string correct_address(const std::string& node, const std::string& address);
    std::string add_host(const std::string& node, const std::string& address);
    std::string add_learner(const std::string& node, const std::string& address);
    std::string await_caught_up(const std::string& node);
    std::string await_tables_rebuilt(const std::string& node);
    const pb::CopiesReport& copies() const;  // As the leader counted them; after look_with_leader().

    // cluster_operator_drain.cc
    enum class Until { kStandbyVotes, kDrainBegun, kDone };
    struct DrainProgress;
    // Carries out the planner's steps.
    std::string pursue(MembershipGoal goal, Until until = Until::kDone);
    MembershipStep plan_step(const MembershipGoal& goal);  // For the last status.
    std::string remove_together(const std::vector<std::string>& nodes);
    std::string record_removals(const std::vector<std::string>& nodes);
    std::string carry_out(const MembershipStep& step, const MembershipGoal& goal);
    // Each shows the progress, and returns a problem if the time is over. It sets `stuck` if waiting cannot help.
    std::string watch_chunks(const std::string& node, bool is_counted, DrainProgress* progress);
    std::string watch_replicas(const std::string& node, const std::string& why, DrainProgress* progress);
    std::string give_up_drain(const MembershipGoal& goal, const std::string& stuck);
    std::string say_what_is_lost(const std::string& node);
    std::string take_back(const std::string& node);

    std::string out_of_time(std::string_view doing) const;
    bool time_is_over() const;
    uint64_t time_left_us() const;
    bool is_cut_short(const Message& reply) const;
    void note(std::string text);  // Says it, unless it was the last thing said.

    NodeCalls calls_;
    OperationDeadline deadline_;
    Say say_;
    pb::ClusterStatus status_;
    DepartureOptions departure_options_;
    std::optional<Plan> plan_;
    std::optional<PoolSizes> declared_;  // Sent with each change by which a node leaves.
    std::string said_;
    std::string last_problem_;
};

}  // namespace sandstore
