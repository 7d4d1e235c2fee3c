#include "actors/raft/removals.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <utility>
#include <vector>

#include "runtime/features/membership.h"
#include "runtime/member_directories.h"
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

std::string recorded_address(const pb::RaftConfiguration& members, const std::string& node) {
    const auto found = std::ranges::find(members.addresses(), node, &pb::RaftMember::id);
    return found == members.addresses().end() ? "" : found->address();
}

// Returns why a change for a present member is refused, or an empty string.
std::string why_displaces(const pb::RaftConfiguration& now, const pb::ChangeMembership::Change& change) {
    if (ousted_directories(now).contains(change.storage())) return std::string(kOustedAdvice);
    const std::string address = recorded_address(now, change.node_id());
    if (change.kind() != pb::ChangeMembership::Change::SET_PROFILE || change.address().empty() || address.empty() ||
        change.address() == address) {
        return "";
    }
    // No member runs an earlier release at this level, and only such a node asks without naming its directory.
    const bool is_outdated =
        change.restarted() && change.storage() == 0 && now.feature_level() >= feature::kMemberDirectories;
    return is_outdated || is_predecessor(now, change) ? predecessor_advice(change, address) : "";
}

// The three lists of directories in a configuration, while a change is planned.
class DirectoryRecords {
 public:
    explicit DirectoryRecords(const pb::RaftConfiguration& now)
        : now_(now),
          follows_members_(now.feature_level() >= feature::kMemberDirectories),
          removed_(now.removed().begin(), now.removed().end()),
          replaced_(now.replaced().begin(), now.replaced().end()) {
        for (const std::string& node : members_of(now)) present_[node] = directory_of(now, node);
    }

    bool has_member(const std::string& node) const { return present_.contains(node); }

    void remove(const std::string& node) {
        const auto is_own = [&node](const pb::RaftStorage& record) { return record.id() == node; };
        std::ranges::copy_if(replaced_, std::back_inserter(removed_), is_own);
        std::erase_if(replaced_, is_own);
        removed_.push_back(directory_record(node, present_[node]));
        if (follows_members_) removed_.back().set_address(recorded_address(now_, node));
        present_.erase(node);
    }

    // An administrator names no directory, and may mean a removed one or a new one. The record stays until the member
    // reports which it has. At a level without such reports, the last one of that name is taken to be meant.
    void add(const pb::ChangeMembership::Change& added) {
        const auto found = std::find_if(removed_.rbegin(), removed_.rend(), [&](const pb::RaftStorage& record) {
            if (record.storage() != 0 && is_own_request(added)) return record.storage() == added.storage();
            return record.id() == added.node_id() && (record.storage() == 0 || !follows_members_);
        });
        if (found != removed_.rend()) removed_.erase(std::next(found).base());
        present_[added.node_id()] = added.storage();
    }

    // The member runs on this directory now.
    void note(const std::string& node, uint64_t storage) {
        if (storage == 0 || !follows_members_) return;
        const auto is_same = [storage](const pb::RaftStorage& record) { return record.storage() == storage; };
        std::erase_if(removed_, is_same);
        std::erase_if(replaced_, is_same);
        const uint64_t before = std::exchange(present_[node], storage);
        if (before == 0 || before == storage) return;
        replaced_.push_back(directory_record(node, before));
        if (std::ranges::count(replaced_, node, &pb::RaftStorage::id) > kReplacedPerMemberMax)
            replaced_.erase(std::ranges::find(replaced_, node, &pb::RaftStorage::id));
    }

    void fill(pb::RaftConfiguration* planned) const {
        const auto kept = std::min<std::ptrdiff_t>(std::ssize(removed_), kRemovalsMax);
        planned->mutable_removed()->Assign(removed_.end() - kept, removed_.end());
        planned->mutable_replaced()->Assign(replaced_.begin(), replaced_.end());
        for (const auto& [node, storage] : present_) {
            const bool is_in_storages = std::ranges::count(planned->voters(), node) > 0 &&
                                        (!follows_members_ || directory_of(*planned, node) == storage);
            if (storage != 0 && !is_in_storages) *planned->add_directories() = directory_record(node, storage);
        }
    }

 private:
    const pb::RaftConfiguration& now_;
    const bool follows_members_;               // Members report a change of their directory.
    std::map<std::string, uint64_t> present_;  // By member. 0: unknown.
    std::vector<pb::RaftStorage> removed_;
    std::vector<pb::RaftStorage> replaced_;
};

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

bool is_predecessor(const pb::RaftConfiguration& members, const pb::ChangeMembership::Change& request) {
    const uint64_t storage = request.storage();
    if (storage == 0 || storage == directory_of(members, request.node_id())) return false;
    // A removed host whose directory was emptied still has its members file and its address.
    const auto is_emptied_host = [&request](const pb::RaftStorage& removed) {
        return request.was_member() && removed.id() == request.node_id() &&
               (removed.address().empty() || removed.address() == request.address());
    };
    return is_removed_directory(members, storage) ||
           std::ranges::count(members.replaced(), storage, &pb::RaftStorage::storage) > 0 ||
           std::ranges::any_of(members.removed(), is_emptied_host);
}

std::string predecessor_advice(const pb::ChangeMembership::Change& request, std::string_view successor_address) {
    return str_cat("this node was replaced, and another node has its name now: ", request.node_id(), " at ",
                   successor_address,
                   ". Retire this machine, or empty the data directory and choose another --node-id. If that node is "
                   "permanently lost, run `sandstore cluster add ",
                   request.node_id(), " ", request.address(),
                   "` or correct the address in etcd or --peers, and start this node again");
}

std::string plan_removals(const pb::RaftConfiguration& now, const pb::ChangeMembership& request,
                          pb::RaftConfiguration* planned) {
    if (now.feature_level() < feature::kRemovals) return "";
    DirectoryRecords records(now);
    for (const pb::ChangeMembership::Change& change : request.changes()) {
        if (change.kind() == pb::ChangeMembership::Change::REMOVE) {
            records.remove(change.node_id());
        } else if (records.has_member(change.node_id())) {
            if (std::string why = why_displaces(now, change); !why.empty()) return why;
            records.note(change.node_id(), change.storage());
        } else {
            if (std::string why = why_removal_lasts(now, change); is_own_request(change) && !why.empty()) return why;
            records.add(change);
        }
    }
    for (const pb::RaftStorage& bound : planned->storages()) {
        if (std::ranges::count(now.voters(), bound.id()) > 0) continue;
        if (ousted_directories(now).contains(bound.storage()))
            return str_cat(bound.id(), " responds from a data directory that was removed from the cluster");
        records.note(bound.id(), bound.storage());
    }
    records.fill(planned);
    return "";
}

void keep_removals(const pb::RaftConfiguration& before, pb::RaftConfiguration* recovered) {
    const auto members = members_of(before);
    for (const pb::RaftStorage& removed : before.removed()) {
        // The recovered node stays a member, and its name in the record still ousts its predecessor.
        const bool has_dropped_successor =
            std::ranges::count(members, removed.id()) > 0 && std::ranges::count(recovered->voters(), removed.id()) == 0;
        if (!has_dropped_successor) {
            *recovered->add_removed() = removed;
        } else if (removed.storage() != 0) {
            *recovered->add_removed() = directory_record("", removed.storage());
        }
    }
}

}  // namespace sandstore
