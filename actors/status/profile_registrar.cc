#include "actors/status/profile_registrar.h"

#include <algorithm>
#include <utility>

#include "messages/envelope.pb.h"
#include "runtime/features/membership.h"
#include "runtime/member_directories.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/node_profile.h"

namespace sandstore {

void ProfileRegistrar::reconcile(const pb::StartStatus& self, const std::string& address,
                                 const pb::ConfigurationChanged& known, Context& context) {
    const pb::RaftConfiguration& members = known.configuration();
    const std::string& id = self.node_id();
    if (request_ != 0 || leader_.empty() || !known.committed() || known.index() < recorded_index_) return;
    if (members.feature_level() < kProfilesLevel) return;
    const bool lacks_address = !address.empty() && separates_roles(members) &&
                               std::ranges::count(members.addresses(), id, &pb::RaftMember::id) == 0;
    // A voter's first directory is recorded with its vote.
    const uint64_t recorded = directory_of(members, id);
    const bool lacks_directory = members.feature_level() >= feature::kMemberDirectories && storage_ != 0 &&
                                 recorded != storage_ &&
                                 (recorded != 0 || std::ranges::count(members.voters(), id) == 0);
    pb::NodeProfile profile = self.node_profile();
    if (members.feature_level() < feature::kHostLabels) profile.clear_host();
    if (members.feature_level() < feature::kMetadataDrives) profile.clear_metadata_drive();
    if (!lacks_address && !lacks_directory && is_same_profile(profile, profile_of(members, id))) return;
    if (!members_of(members).contains(id)) return;
    pb::ChangeMembership request;
    pb::ChangeMembership::Change& change = *request.add_changes();
    change.set_kind(pb::ChangeMembership::Change::SET_PROFILE);
    change.set_node_id(id);
    change.set_restarted(restarted_);
    change.set_storage(storage_);
    if (lacks_address) change.set_address(address);
    *change.mutable_profile() = std::move(profile);
    reports_directory_ = lacks_directory;
    const Address leader(leader_ == id ? "" : leader_, pb::ACTOR_RAFT);
    request_ = context.ask(leader, message_of(std::move(request)), kTimeoutUs);
}

bool ProfileRegistrar::on_answer(const Message& message, Context& context) {
    if (request_ == 0 || message->reply_to() != request_) return false;
    request_ = 0;
    if (!message->has_membership_changed()) return true;
    const pb::Status& status = message->membership_changed().status();
    if (status.code() == pb::STATUS_OK) {
        recorded_index_ = message->membership_changed().index();
        last_refusal_.clear();
        if (reports_directory_) context.info("Recorded this node's data directory");
    } else if (status.code() == pb::STATUS_INVALID_ARGUMENT && last_refusal_ != status.message()) {
        last_refusal_ = status.message();
        context.warn("The cluster refused this node's roles", {{"error", last_refusal_}});
    }
    return true;
}

}  // namespace sandstore
