// RaftCore: what the log may hold (feature_level.h). The level rises through a configuration entry, and only when all
// members have said that they know it; whoever finds that it does not stops before it takes in anything of it.
#include "actors/raft/feature_check.h"
#include "actors/raft/raft_core.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

// --- Whoever reads the log

// True: this node cannot go on, and the effects say so.
bool RaftCore::is_beyond_us(const pb::RaftConfiguration& configuration) {
    std::string problem = feature_problem(configuration.feature_level(), options_.feature_level);
    if (problem.empty()) return false;
    effects_.fatal = std::move(problem);
    return true;
}

bool RaftCore::are_beyond_us(const std::vector<Record>& records) {
    for (const Record& record : records) {
        if (record.type != RecordType::kConfiguration) continue;
        Configuration configuration;
        if (!Configuration::parse(record.data.to_string(), &configuration)) continue;
        if (is_beyond_us(configuration.message())) return true;
    }
    return false;
}

// --- The leader

// Empty: all members know the level. Otherwise a sentence; *outcome is whether asking again may help.
std::string RaftCore::who_does_not_know(uint32_t level, RequestOutcome* outcome) const {
    if (planted("level-raised-unheard")) return "";
    std::string older;
    std::string silent;
    for (const std::string& node : configuration().members()) {
        if (is_self(node)) continue;
        const auto peer = peers_.find(node);
        const uint32_t known = peer == peers_.end() ? 0 : peer->second.health.feature_level;
        if (known != 0 && known < level) {
            str_append(&older, older.empty() ? "" : ", ", node, " supports level ", known);
        } else if (known == 0 || !is_heard(node)) {
            str_append(&silent, silent.empty() ? "" : ", ", node);
        }
    }
    if (older.empty() && silent.empty()) return "";
    *outcome = older.empty() ? RequestOutcome::kNotNow : RequestOutcome::kImpossible;
    return str_cat("not all members are known to support feature level ", level, ": ", older,
                   older.empty() || silent.empty() ? "" : "; ",
                   silent.empty() ? "" : str_cat("no response from ", silent),
                   older.empty() ? ". Start them, or remove those that are permanently lost"
                                 : ". Upgrade them first, or remove them");
}

// A learner that knows less stops when it reads the level; with a vote it would be missing from then on.
std::string RaftCore::why_not_promotable(const pb::ChangeMembership& request) const {
    const uint32_t level = configuration().feature_level();
    for (const auto& change : request.changes()) {
        if (change.kind() != pb::ChangeMembership::Change::PROMOTE) continue;
        const auto peer = peers_.find(change.node_id());
        const uint32_t known = peer == peers_.end() ? 0 : peer->second.health.feature_level;
        if (known == 0 || known >= level) continue;
        return str_cat(change.node_id(), " cannot become a voter: the cluster is at feature level ", level,
                       ", but the node supports only level ", known, ". Upgrade it first");
    }
    return "";
}

// Accepted, with nothing to do, also when the level is reached already.
RaftCore::RequestOutcome RaftCore::raise_features(const pb::ChangeMembership& request, std::string* problem) {
    const uint32_t level = request.raise_feature_level();
    if (!request.changes().empty()) {
        *problem = "cannot raise the feature level and change the membership in one request";
        return RequestOutcome::kImpossible;
    }
    if (level <= configuration().feature_level()) return RequestOutcome::kAccepted;
    if (level > options_.feature_level) {
        *problem = str_cat("the leader, ", options_.node_id, ", supports feature level ", options_.feature_level,
                           " but not ", level, ": upgrade it first");
        return RequestOutcome::kImpossible;
    }
    RequestOutcome outcome = RequestOutcome::kNotNow;
    *problem = who_does_not_know(level, &outcome);
    // A silent member has confirmed the level already: in the root group for a table's group, or as a founder.
    const bool is_confirmed = options_.may_sleep || level <= options_.founded_level;
    if (is_confirmed && outcome == RequestOutcome::kNotNow) problem->clear();
    if (problem->empty() && is_at_level_0()) *problem = "the cluster is completing an upgrade: try again in a moment";
    if (problem->empty()) *problem = why_not_committable(configuration());
    if (!problem->empty()) return outcome;
    pb::RaftConfiguration raised = configuration().message();
    raised.set_feature_level(level);
    append_configuration(raised);
    if (!options_.may_sleep) {  // One warning for the cluster, and none for each table.
        effects_.notice =
            str_cat("Feature level raised to ", level, "; versions that do not support it can no longer join");
    }
    send_appends_to_all();
    advance_commit();
    return RequestOutcome::kAccepted;
}

// Without a founded level, a log is new while it has only its first configuration. A leader writes the second with one
// of its first heartbeats: this one, or bind_starts's.
bool RaftCore::gets_its_features() const {
    // A table group gets the root group's level from its GroupHost.
    if (options_.may_sleep || is_at_level_0()) return false;
    if (options_.founded_level != 0) return configuration().feature_level() < options_.founded_level;
    return configuration_index() == 1 && configuration().feature_level() < options_.feature_level;
}

// Each founder writes the same first entry by itself, so that entry cannot depend on their releases. The leader adds
// the level that the founders agreed on. If they agreed on none, it waits until all members have reported their level.
void RaftCore::raise_features_of_new_log() {
    if (!gets_its_features()) return;
    pb::ChangeMembership request;
    request.set_raise_feature_level(options_.founded_level != 0 ? options_.founded_level : options_.feature_level);
    std::string problem;
    if (begin_change(request, &problem) != RequestOutcome::kAccepted) return;  // With the next heartbeat.
    effects_.notice.clear();
}

uint32_t RaftCore::awaited_level() const {
    if (options_.founded_level <= 1 || configuration().empty()) return 0;
    const uint32_t committed = configurations_.at(commit_index_).configuration.feature_level();
    return committed < options_.founded_level ? options_.founded_level : 0;
}

bool RaftCore::is_at_level_0() const {
    return !options_.upgrade_founding.empty() && is_level_0(configuration().message());
}

// Only nodes that support level 1 report a storage. One entry gives the log all that a level 0 log lacks: a level, an
// incarnation, and the storage that each vote is bound to. No operator is asked, because a node that has started with
// this release cannot be downgraded to level 0 anyway.
void RaftCore::leave_level_0() {
    if (!is_at_level_0() || !why_no_change_now().empty()) return;
    pb::RaftConfiguration upgraded = configuration().message();
    upgraded.clear_storages();
    for (const std::string& node : configuration().members()) {
        const auto heard = heard_storages_.find(node);
        const uint64_t storage = is_self(node) ? options_.storage : heard == heard_storages_.end() ? 0 : heard->second;
        if (storage == 0 || !is_heard(node)) return;
        if (!configuration().is_voter(node)) continue;
        pb::RaftStorage* bound = upgraded.add_storages();
        bound->set_id(node);
        bound->set_storage(storage);
    }
    upgraded.set_feature_level(1);
    upgraded.set_founding(options_.upgrade_founding);
    append_configuration(upgraded);
    effects_.notice = "All members are upgraded; run `sandstore cluster raise-features` to enable newer features";
    send_appends_to_all();
    advance_commit();
}

}  // namespace sandstore
