#include "apps/cluster/forced_recovery.h"

#include <algorithm>
#include <string_view>

#include "actors/cluster/identity.h"
#include "actors/log/segment_format.h"
#include "actors/log/snapshot_format.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

pb::Identity identity_of_follower(const pb::Identity& before, const std::string& founding, uint64_t random) {
    pb::Identity identity;
    identity.set_format(before.format());
    identity.set_cluster_id(before.cluster_id());
    identity.set_node_id(before.node_id());
    // The groups of tables keep their logs here, and their votes are bound to this storage.
    identity.set_storage(before.storage() != 0 ? before.storage() : random | 1);
    *identity.mutable_starts() = before.starts();
    identity.set_joined(true);
    identity.set_founding(founding);
    *identity.mutable_recovered() = before.recovered();
    if (!before.founding().empty()) identity.add_recovered(before.founding());
    return identity;
}

}  // namespace

std::string why_not_recoverable(const pb::Identity& identity, const OfflineLog& log) {
    const pb::RaftConfiguration& members = log.configuration;
    const std::string& self = identity.node_id();
    if (log.last_index == 0 || members.voters().empty()) {
        return str_cat("the log of ", self, " is empty; choose another node");
    }
    const auto is_among = [&self](const auto& nodes) { return std::ranges::count(nodes, self) > 0; };
    if (!is_among(members.voters()) && !is_among(members.learners()) && !is_among(members.old_voters())) {
        return str_cat(self, " is no longer a member according to its own log; choose another node");
    }
    if (members.voters_size() == 1 && members.voters(0) == self && members.old_voters().empty()) {
        return str_cat("no recovery is needed: ", self, " is the only voter. Start it normally");
    }
    return "";
}

Kinship kinship_with(const pb::Identity& identity, const std::string& founding) {
    if (identity.recover_founding() == founding) return Kinship::kFounder;
    if (identity.founding() != founding) return Kinship::kStranger;
    if (!identity.joined()) return Kinship::kFounder;
    return identity.recover_founding().empty() ? Kinship::kMember : Kinship::kStranger;
}

// The markers come first: a node that starts with its new identity must not trust the root log about its replicas.
std::string prepare_to_lead(OfflineDirectory& directory, const OfflineLog& log, uint64_t random) {
    pb::Identity identity = directory.identity();
    // A second incarnation would orphan the nodes that were told to follow the first.
    SANDSTORE_CHECK(identity.recover_founding().empty(), "already recovered as ", identity.recover_founding());
    SANDSTORE_CHECK(why_not_recoverable(identity, log).empty(), why_not_recoverable(identity, log));
    if (std::string problem = directory.set_replicas_aside(log.configuration.founding()); !problem.empty())
        return problem;
    identity.set_recover_founding(recovered_founding(identity, random));
    return directory.write_identity(identity);
}

// The log and snapshots go before the identity: a crash in between leaves a node that lost its log, which promises
// nothing. The other order would leave a member of the new incarnation with entries of the old one.
std::string prepare_to_follow(OfflineDirectory& directory, const std::string& founding, uint64_t random,
                              std::string* set_aside) {
    const pb::Identity before = directory.identity();
    SANDSTORE_CHECK(is_founding(founding) && kinship_with(before, founding) == Kinship::kStranger, before.node_id(),
                    " would lose its log of ", founding);
    const pb::Identity identity = identity_of_follower(before, founding, random);
    if (planted("identity-written-before-markers")) {
        if (std::string problem = directory.write_identity(identity); !problem.empty()) return problem;
    }
    if (std::string problem = directory.set_replicas_aside(before.founding()); !problem.empty()) return problem;
    for (const std::string_view part : {kLogDirectory, kSnapshotDirectory}) {
        std::string name;
        if (std::string problem = directory.set_aside(part, &name); !problem.empty()) return problem;
        if (!name.empty()) str_append(set_aside, set_aside->empty() ? "" : ", ", name);
    }
    return directory.write_identity(identity);
}

}  // namespace sandstore
