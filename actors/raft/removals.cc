#include "actors/raft/removals.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <vector>

#include "runtime/features/membership.h"
#include "runtime/members.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

// An administrator's ADD_HOST has no profile.
bool is_own_request(const pb::ChangeMembership::Change& change) {
    return change.kind() == pb::ChangeMembership::Change::JOIN ||
           (change.kind() == pb::ChangeMembership::Change::ADD_HOST && change.has_profile());
}

pb::RaftStorage directory_record(const std::string& node, uint64_t storage) {
    pb::RaftStorage record;
    record.set_id(node);
    record.set_storage(storage);
    return record;
}

// An administrator names no directory, and means the last one of that name.
void forget_removal(const pb::ChangeMembership::Change& added, std::vector<pb::RaftStorage>* removed) {
    const auto found = std::find_if(removed->rbegin(), removed->rend(), [&](const pb::RaftStorage& record) {
        if (!is_own_request(added) || record.storage() == 0) return record.id() == added.node_id();
        return record.storage() == added.storage();
    });
    if (found != removed->rend()) removed->erase(std::next(found).base());
}

}  // namespace

bool is_removed_directory(const pb::RaftConfiguration& members, uint64_t storage) {
    return storage != 0 && std::ranges::count(members.removed(), storage, &pb::RaftStorage::storage) > 0;
}

std::string why_removal_lasts(const pb::RaftConfiguration& members, const pb::ChangeMembership::Change& request) {
    if (members.feature_level() < feature::kRemovals || request.undoes_removal()) return "";
    const bool has_removed_name = std::ranges::count(members.removed(), request.node_id(), &pb::RaftStorage::id) > 0;
    // The log also gives away a member whose removal was not recorded, or has been forgotten.
    const bool was_removed = is_removed_directory(members, request.storage()) || request.has_log() ||
                             (has_removed_name && (request.was_member() || !request.is_new()));
    if (!was_removed) return "";
    return str_cat(request.node_id(), " was removed from the cluster; to add it again, run `sandstore cluster add ",
                   request.node_id(), " ", request.address(), "`");
}

std::string plan_removals(const pb::RaftConfiguration& now, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned) {
    if (now.feature_level() < feature::kRemovals) return "";
    std::map<std::string, uint64_t> directories;
    for (const pb::RaftStorage& known : now.directories()) directories[known.id()] = known.storage();
    for (const pb::RaftStorage& known : now.storages()) directories[known.id()] = known.storage();
    std::vector<pb::RaftStorage> removed(now.removed().begin(), now.removed().end());
    std::set<std::string> members = members_of(now);
    for (const pb::ChangeMembership::Change& change : request.changes()) {
        const std::string& node = change.node_id();
        if (change.kind() == pb::ChangeMembership::Change::REMOVE) {
            removed.push_back(directory_record(node, directories[node]));
            directories.erase(node);
            members.erase(node);
        } else if (members.insert(node).second) {
            if (std::string why = why_removal_lasts(now, change); is_own_request(change) && !why.empty()) return why;
            forget_removal(change, &removed);
            directories[node] = change.storage();
        }
    }
    if (std::ssize(removed) > kRemovalsMax) removed.erase(removed.begin(), removed.end() - kRemovalsMax);
    planned->mutable_removed()->Assign(removed.begin(), removed.end());
    for (const std::string& voter : planned->voters()) directories.erase(voter);
    for (const auto& [node, storage] : directories) {
        if (storage != 0) *planned->add_directories() = directory_record(node, storage);
    }
    return "";
}

}  // namespace sandstore
