#include "actors/root/group_table.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "actors/state/state_hasher.h"
#include "actors/table/search_tables.h"
#include "runtime/names.h"
#include "runtime/planted.h"
#include "runtime/standby.h"
#include "runtime/status_reason.h"

namespace sandstore {

namespace {

// The result of an entry has no reason, because it must be the same on replicas of all releases.
constexpr std::string_view kTooManyGroupsText = "too many Raft groups (limit 10000); remove unused tables or buckets";
static_assert(kTooManyGroupsText.starts_with(legacy_words::kTooManyGroups));

bool is_plain_name(std::string_view name) {
    return !name.empty() && name.size() <= GroupTable::kNameBytesMax && std::ranges::all_of(name, [](char c) {
        const bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        return is_letter || (c >= '0' && c <= '9') || c == '-' || c == '_' || c == '.';
    });
}

constexpr std::string_view kInvalidPlacement = "a shard needs at least one data replica and at most 8 valid tier names";

bool is_placement(const pb::ShardPlacement& placement) {
    return placement.data_replicas() > 0 && static_cast<size_t>(placement.tiers_size()) <= GroupTable::kTiersMax &&
           std::ranges::all_of(placement.tiers(), is_plain_name);
}

void set_placement(const pb::ShardPlacement& placement, GroupTable::Group* group) {
    group->data_replicas = placement.data_replicas();
    group->tiers.assign(placement.tiers().begin(), placement.tiers().end());
}

// Only shards have witnesses, and a shard keeps a data replica.
bool has_valid_witnesses(const GroupTable::Group& group) {
    if (group.data_replicas == 0) return std::ranges::none_of(group.replicas, &GroupTable::Replica::witness);
    return std::ranges::any_of(group.replicas, [](const GroupTable::Replica& replica) {
        return !replica.witness && replica.phase != pb::GroupReplica::GOES && !is_standby_phase(replica.phase);
    });
}

constexpr std::string_view kInvalidWitnesses = "only a shard may have witnesses, and it needs a data replica too";

}  // namespace

bool GroupTable::is_name(std::string_view name) {
    if (!is_shard_table(name)) return is_plain_name(name) || name == kSearchCatalogTable || name == kSearchTasksTable;
    const std::string_view number = name.substr(name.rfind(':') + 1);
    return name.size() <= kNameBytesMax && is_plain_name(index_uuid_of(name)) && !number.empty() &&
           number.find_first_not_of("0123456789") == std::string_view::npos;
}

std::vector<uint32_t> GroupTable::ids_of(const std::string& table) const {
    std::vector<uint32_t> ids;
    for (auto at = names_.lower_bound(Named{table, 0}); at.valid() && at.key().name == table; at.next()) {
        ids.push_back(at.key().id);
    }
    return ids;
}

bool GroupTable::has_table(std::string_view name) const {
    const auto at = names_.lower_bound(Named{std::string(name), 0});
    return at.valid() && at.key().name == name;
}

bool GroupTable::has_table_with_prefix(std::string_view prefix, bool (*matches)(std::string_view)) const {
    auto at = names_.lower_bound(Named{std::string(prefix), 0});
    for (; at.valid() && at.key().name.starts_with(prefix); at.next()) {
        if (matches(at.key().name)) return true;
    }
    return false;
}

Outcome GroupTable::make_table(const pb::MakeTable& request, uint64_t index, pb::MutationResult* result) {
    if (!is_name(request.name())) {
        return {pb::STATUS_EINVAL, "a table name must consist of 1 to 128 letters, digits, '-', '_' and '.'"};
    }
    std::set<std::string> nodes;
    for (const pb::RaftStorage& replica : request.replicas()) nodes.insert(replica.id());
    if (nodes.empty() || nodes.size() > kReplicasMax || nodes.size() != static_cast<size_t>(request.replicas_size())) {
        return {pb::STATUS_INVALID_ARGUMENT, "a group must have 1 to 7 replicas"};
    }
    if (is_shard_table(request.name()) ? !is_placement(request.shard()) : request.has_shard()) {
        return {pb::STATUS_INVALID_ARGUMENT, kInvalidPlacement};
    }
    if (!ids_of(request.name()).empty()) return pb::STATUS_EEXIST;
    if (groups_.size() >= kGroupsMax) return {pb::STATUS_ENOSPC, kTooManyGroupsText};
    Group group;
    group.name = request.name();
    group.created = group.epoch = index;
    for (const pb::RaftStorage& founder : request.replicas()) {
        group.founders.push_back({founder.id(), founder.storage()});
        const bool witness = std::ranges::count(request.witnesses(), founder.id()) > 0;
        group.replicas.push_back({founder.id(), pb::GroupReplica::STAYS, index, witness});
    }
    set_placement(request.shard(), &group);
    if (!has_valid_witnesses(group)) return {pb::STATUS_INVALID_ARGUMENT, kInvalidWitnesses};
    next_id_ = std::max(next_id_, request.id_min());
    const uint32_t id = next_id_++;
    fill(id, group, result->add_groups());
    restore_group(id, std::move(group));
    epoch_ = index;
    return {};
}

Outcome GroupTable::remove_table(const pb::RemoveTable& request, uint64_t index) {
    const std::vector<uint32_t> gone = ids_of(request.name());
    if (gone.empty()) return pb::STATUS_ENOENT;
    for (const uint32_t id : gone) erase(id);
    epoch_ = index;
    return {};
}

Outcome GroupTable::place_shards(const pb::PlaceShards& request, uint64_t index) {
    if (!is_placement(request.placement())) return {pb::STATUS_INVALID_ARGUMENT, kInvalidPlacement};
    const std::string prefix = str_cat(kSearchTablePrefix, request.index_uuid(), ":");
    std::vector<uint32_t> ids;
    for (auto at = names_.lower_bound(Named{prefix, 0}); at.valid() && at.key().name.starts_with(prefix); at.next()) {
        ids.push_back(at.key().id);
    }
    if (ids.empty()) return {pb::STATUS_ENOENT, "the index has no shards"};
    for (const uint32_t id : ids) {
        const Group& before = *groups_.find(id);
        Group group = before;
        set_placement(request.placement(), &group);
        if (group.data_replicas == before.data_replicas && group.tiers == before.tiers) continue;
        group.epoch = epoch_ = index;
        replace(id, std::move(group));
    }
    return {};
}

namespace {

// Empty: these nodes can host a group.
std::string_view problem_with(const google::protobuf::RepeatedPtrField<pb::GroupReplica>& replicas) {
    std::set<std::string> nodes;
    int left = 0;
    for (const pb::GroupReplica& replica : replicas) {
        nodes.insert(replica.node());
        left += replica.phase() == pb::GroupReplica::GOES ? 0 : 1;
        if (replica.node().empty() || !pb::GroupReplica::Phase_IsValid(replica.phase()) ||
            is_standby_phase(replica.phase()))
            return "a replica has no node or an invalid phase";
    }
    if (nodes.size() != static_cast<size_t>(replicas.size())) return "a node may hold at most one replica of a group";
    const bool is_possible =
        left >= 1 && left <= GroupTable::kReplicasMax && replicas.size() <= 2 * GroupTable::kReplicasMax;
    return is_possible ? "" : "a group must have 1 to 7 replicas";
}

// The standby copy is stored after the replicas, and known by its phase. Adds none for a node that has a replica.
void add_standby(const GroupTable::Replica& standby, GroupTable::Group* group) {
    const bool has_replica = std::ranges::count(group->replicas, standby.node, &GroupTable::Replica::node) > 0;
    const bool is_valid =
        !standby.node.empty() && standby.node.size() <= kNodeIdBytesMax && is_standby_phase(standby.phase);
    if (is_valid && !has_replica && group->replicas.size() < 2 * size_t{GroupTable::kReplicasMax}) {
        group->replicas.push_back(standby);
    }
}

void change_standby(const pb::ChangeGroup& request, const GroupTable::Group& before, uint64_t index,
                    GroupTable::Group* group) {
    if (!request.has_standby()) return add_standby(before.replicas.back(), group);
    const auto known = std::ranges::find(before.replicas, request.standby().node(), &GroupTable::Replica::node);
    const uint64_t since = known == before.replicas.end() ? index : known->since;
    add_standby({request.standby().node(), request.standby().phase(), since}, group);
}

}  // namespace

Outcome GroupTable::change(const pb::ChangeGroup& request, uint64_t index, pb::MutationResult* result) {
    const Group* before = groups_.find(request.id());
    if (before == nullptr) return {pb::STATUS_ENOENT, "the group does not exist"};
    if (before->epoch != request.epoch()) return {pb::STATUS_ESTALE, "the group was modified concurrently; try again"};
    if (!is_free(request.id())) return {pb::STATUS_INVALID_ARGUMENT, "the group is being merged"};
    if (const std::string_view problem = problem_with(request.replicas()); !problem.empty()) {
        return {pb::STATUS_INVALID_ARGUMENT, std::string(problem)};
    }
    Group group = *before;
    group.replicas.clear();
    for (const pb::GroupReplica& replica : request.replicas()) {
        const auto known = std::ranges::find(before->replicas, replica.node(), &Replica::node);
        const uint64_t since = known == before->replicas.end() ? index : known->since;
        if (known != before->replicas.end() && known->witness != replica.witness()) {
            return {pb::STATUS_INVALID_ARGUMENT, "a replica cannot change between data replica and witness"};
        }
        group.replicas.push_back({replica.node(), replica.phase(), since, replica.witness()});
    }
    change_standby(request, *before, index, &group);
    if (!has_valid_witnesses(group)) return {pb::STATUS_INVALID_ARGUMENT, kInvalidWitnesses};
    group.epoch = epoch_ = index;
    group.begins = false;  // Whoever can be changed is there.
    fill(request.id(), group, result->add_groups());
    replace(request.id(), std::move(group));
    return {};
}

void GroupTable::replace(uint32_t id, Group group) {
    erase(id);
    restore_group(id, std::move(group));
}

void GroupTable::erase(uint32_t id) {
    const Group& group = *groups_.find(id);
    sum_ -= hash_of(id, group);
    merged_ -= group.is_merged() ? 1 : 0;
    gone_.erase(Gone{group.gone_at_us, id});
    names_.erase(Named{group.name, id});
    touched_.push_back(id);
    groups_.erase(id);
}

bool GroupTable::is_settled(const Group& group) {
    return !group.begins && std::ranges::all_of(group.replicas, [](const Replica& replica) {
        return replica.phase == pb::GroupReplica::STAYS || replica.phase == pb::GroupReplica::STANDBY;
    });
}

// Neither on its way into another group, nor are others on their way into it, nor has one that was split off it yet to
// take its rows out of it: another one would get them, too.
bool GroupTable::is_free(uint32_t id) const {
    if (groups_.find(id)->joins != 0) return false;
    for (auto at = groups_.begin(); at.valid(); at.next()) {
        const bool takes_rows = at.value().begins && at.value().parent == id && !planted("split-while-split");
        if (at.value().joins == id || takes_rows) return false;
    }
    return true;
}

// From here on the new group has the keys, though its parent may serve them until it has heard of that.
Outcome GroupTable::split(const pb::SplitGroup& request, uint64_t index, pb::MutationResult* result) {
    const Group* before = groups_.find(request.id());
    if (before == nullptr) return {pb::STATUS_ENOENT, "the group does not exist"};
    if (before->epoch != request.epoch()) return {pb::STATUS_ESTALE, "the group was modified concurrently; try again"};
    const bool is_within = request.at() > before->from && (before->to.empty() || request.at() < before->to);
    if (!is_within || !is_settled(*before) || !is_free(request.id()) || request.founders().empty() ||
        request.founders_size() > kReplicasMax || is_search_table(before->name)) {
        return {pb::STATUS_INVALID_ARGUMENT, "invalid split for this group"};
    }
    if (groups_.size() >= kGroupsMax) return {pb::STATUS_ENOSPC, kTooManyGroupsText};
    Group lower = *before;
    Group upper = lower;
    lower.to = upper.from = request.at();
    lower.epoch = upper.epoch = upper.created = epoch_ = index;
    upper.parent = request.id();
    upper.recovered_at = 0;  // It begins a life of its own.
    upper.begins = true;
    upper.feature_level = request.feature_level();
    upper.founders.clear();
    for (const pb::RaftStorage& founder : request.founders()) {
        upper.founders.push_back({founder.id(), founder.storage()});
    }
    for (Replica& replica : upper.replicas) replica.since = index;
    next_id_ = std::max(next_id_, request.id_min());
    const uint32_t id = next_id_++;
    fill(id, upper, result->add_groups());
    fill(request.id(), lower, result->add_groups());
    replace(request.id(), std::move(lower));
    restore_group(id, std::move(upper));
    return {};
}

// All other replicas are of a life that is over: their nodes remove them, also when they come back much later. Who gets
// one from now on has a younger entry to show for it (group_host_recover.cc).
Outcome GroupTable::recover(const pb::RecoverGroup& request, uint64_t index, pb::MutationResult* result) {
    const Group* before = groups_.find(request.id());
    if (before == nullptr) return {pb::STATUS_ENOENT, "the group does not exist"};
    if (before->epoch != request.epoch()) return {pb::STATUS_ESTALE, "the group was modified concurrently; try again"};
    const auto survivor = std::ranges::find(before->replicas, request.node(), &Replica::node);
    if (survivor == before->replicas.end())
        return {pb::STATUS_INVALID_ARGUMENT, "that node has no replica of the group"};
    if (survivor->witness) return {pb::STATUS_INVALID_ARGUMENT, "a shard cannot be recovered from its witness"};
    Group group = *before;
    group.replicas = {{survivor->node, pb::GroupReplica::STAYS, survivor->since}};
    group.epoch = group.recovered_at = epoch_ = index;
    fill(request.id(), group, result->add_groups());
    replace(request.id(), std::move(group));
    return {};
}

// --- Adopting groups from the lost part of a root log ----------------------------------------------------------------

namespace {

constexpr uint32_t kIncarnationsMax = 400;  // So that ids fit in 32 bits.

uint64_t newest_epoch(const std::map<uint32_t, GroupTable::Group>& groups) {
    uint64_t epoch = 0;
    for (const auto& [id, group] : groups) epoch = std::max(epoch, group.epoch);
    return epoch;
}

// Accepts only what a snapshot can restore (file_state_restorer.cc).
bool is_adoptable(const pb::Group& group, uint64_t index) {
    const auto is_node = [](const std::string& node) { return !node.empty() && node.size() <= kNodeIdBytesMax; };
    return group.parent() < group.id() && group.id() < (kIncarnationsMax + 1) * GroupTable::kIdsPerIncarnation &&
           (!group.begins() || group.parent() != 0) && group.recovered_at() < index &&
           std::max(group.range().from().size(), group.range().to().size()) <= GroupTable::kKeyBytesMax &&
           !group.founders().empty() && group.founders_size() <= GroupTable::kReplicasMax &&
           std::ranges::all_of(group.founders(), is_node, &pb::RaftStorage::id) &&
           std::ranges::all_of(group.replicas(), is_node, &pb::GroupReplica::node) &&
           problem_with(group.replicas()).empty();
}

GroupTable::Group adopted(const pb::Group& record, const std::string& table, uint64_t index, uint64_t clock_us) {
    GroupTable::Group group;
    group.name = table;
    group.from = record.range().from();
    group.to = record.gone_at_us() == 0 ? record.range().to() : group.from;
    for (const pb::RaftStorage& founder : record.founders())
        group.founders.push_back({founder.id(), founder.storage()});
    for (const pb::GroupReplica& replica : record.replicas()) {
        const uint64_t since = replica.since() == 0 ? index : replica.since();
        group.replicas.push_back({replica.node(), replica.phase(), since, replica.witness()});
    }
    const pb::GroupReplica& standby = record.standby();
    add_standby({standby.node(), standby.phase(), standby.since() == 0 ? index : standby.since()}, &group);
    set_placement(record.shard(), &group);
    group.created = record.created();
    group.epoch = index;
    group.parent = record.parent();
    group.begins = record.begins() && record.gone_at_us() == 0;
    group.feature_level = record.feature_level();
    group.recovered_at = record.recovered_at();
    group.joins = record.gone_at_us() == 0 ? record.joins() : 0;
    group.gone_at_us = record.gone_at_us() == 0 ? 0 : clock_us + GroupTable::kAnswersUs;
    return group;
}

// Every key is in exactly one group, and a group merges only into the one before it.
bool cover_all_keys(const std::map<uint32_t, GroupTable::Group>& groups) {
    std::map<std::string_view, uint32_t> by_first_key;
    for (const auto& [id, group] : groups) {
        if (group.gone_at_us == 0 && !by_first_key.emplace(group.from, id).second) return false;
    }
    std::string_view end;
    uint32_t before = 0;
    for (const auto& [from, id] : by_first_key) {
        const GroupTable::Group& group = groups.at(id);
        if (from != end || (group.joins != 0 && group.joins != before)) return false;
        end = group.to;
        before = id;
    }
    return before != 0 && end.empty();
}

}  // namespace

uint32_t GroupTable::id_min(const pb::RaftConfiguration& root) {
    if (root.feature_level() < kAdoptionLevel) return 0;
    return std::min(static_cast<uint32_t>(root.recovered_size()), kIncarnationsMax) * kIdsPerIncarnation;
}

Outcome GroupTable::adopt(const pb::AdoptRanges& request, uint64_t index, uint64_t clock_us,
                          pb::MutationResult* result) {
    if (!is_name(request.table()) || request.groups().empty()) {
        return {pb::STATUS_INVALID_ARGUMENT, "an adoption needs a valid table name and at least one group"};
    }
    std::map<uint32_t, Group> table;
    for (auto at = groups_.begin(); at.valid(); at.next()) {
        if (at.value().name == request.table()) table.emplace(at.key(), at.value());
    }
    if (newest_epoch(table) != request.epoch()) {
        return {pb::STATUS_ESTALE, "the table was modified concurrently; try again"};
    }
    const size_t of_other_tables = groups_.size() - table.size();
    for (const pb::Group& record : request.groups()) {
        if (!is_adoptable(record, index)) return {pb::STATUS_INVALID_ARGUMENT, "the record of a group is invalid"};
        if (groups_.find(record.id()) != nullptr && !table.contains(record.id())) {
            return {pb::STATUS_EEXIST, "another table uses the id of the group"};
        }
        table[record.id()] = adopted(record, request.table(), index, clock_us);
        const bool is_placed = is_shard_table(request.table()) ? is_placement(record.shard()) : !record.has_shard();
        if (!is_placed) return {pb::STATUS_INVALID_ARGUMENT, kInvalidPlacement};
        if (!has_valid_witnesses(table[record.id()])) return {pb::STATUS_INVALID_ARGUMENT, kInvalidWitnesses};
    }
    if (!cover_all_keys(table)) return {pb::STATUS_INVALID_ARGUMENT, "the ranges must cover every key exactly once"};
    if (of_other_tables + table.size() > kGroupsMax) {
        return {pb::STATUS_ENOSPC, kTooManyGroupsText};
    }
    epoch_ = index;
    for (auto& [id, group] : table) {
        if (group.epoch != index) continue;
        next_id_ = std::max(next_id_, id + 1);
        if (result->groups().empty()) fill(id, group, result->add_groups());  // Sessions keep results: one is enough.
        if (groups_.find(id) != nullptr) erase(id);
        restore_group(id, std::move(group));
    }
    return {};
}

// --- Merging ---------------------------------------------------------------------------------------------------------

// Nothing takes it back: once this is in the log, the upper group closes, and its rows go to the lower one.
Outcome GroupTable::begin_merge(const pb::MergeGroup& request, const Group& lower, const Group& upper) const {
    const bool are_neighbours = upper.name == lower.name && !upper.from.empty() && upper.from == lower.to;
    const bool have_keys = lower.gone_at_us == 0 && upper.gone_at_us == 0;
    const bool are_free = is_settled(lower) && is_settled(upper) && is_free(request.into()) && is_free(request.id());
    // What was recovered may have lost an end of its range that it had taken over, and so may what was split off it.
    bool are_whole = true;
    for (auto at = groups_.begin(); at.valid() && are_whole; at.next()) {
        are_whole = at.value().name != lower.name || at.value().recovered_at == 0;
    }
    if (are_neighbours && have_keys && are_free && are_whole) return {};
    return {pb::STATUS_INVALID_ARGUMENT, "the groups cannot be merged now"};
}

Outcome GroupTable::merge(const pb::MergeGroup& request, uint64_t index, uint64_t clock_us,
                          pb::MutationResult* result) {
    const Group* upper_before = groups_.find(request.id());
    const Group* lower_before = groups_.find(request.into());
    if (upper_before == nullptr || lower_before == nullptr) return {pb::STATUS_ENOENT, "the group does not exist"};
    if (upper_before->epoch != request.epoch() || lower_before->epoch != request.into_epoch()) {
        return {pb::STATUS_ESTALE, "the groups were modified concurrently; try again"};
    }
    Group upper = *upper_before;
    Group lower = *lower_before;
    if (!request.done()) {
        if (Outcome outcome = begin_merge(request, lower, upper); !outcome.ok()) return outcome;
        upper.joins = request.into();
    } else {
        if (upper.joins != request.into()) return {pb::STATUS_INVALID_ARGUMENT, "the groups are not being merged"};
        upper.joins = 0;
        upper.gone_at_us = clock_us + kAnswersUs;
        lower.to = std::exchange(upper.to, upper.from);  // No key is between the two ends.
    }
    upper.epoch = lower.epoch = epoch_ = index;
    fill(request.into(), lower, result->add_groups());
    fill(request.id(), upper, result->add_groups());
    replace(request.into(), std::move(lower));
    replace(request.id(), std::move(upper));
    return {};
}

void GroupTable::remove_gone(uint64_t index, uint64_t clock_us) {
    while (!gone_.empty() && gone_.begin().key().at_us <= clock_us) {
        erase(gone_.begin().key().id);
        epoch_ = index;
    }
}

Outcome GroupTable::list(const pb::ListGroups& query, pb::QueryResult* result) const {
    if (query.table().empty()) {
        result->set_groups_epoch(epoch_);
        if (!query.epoch_only()) fill(result->mutable_groups());
        return {};
    }
    for (const uint32_t id : ids_of(query.table())) fill(id, *groups_.find(id), result->add_groups());
    if (result->groups().empty()) return {pb::STATUS_ENOENT, "the table does not exist"};
    return {};
}

void GroupTable::end_entry() {
    for (const uint32_t id : touched_) journal_.insert({epoch_, id}, {});
    while (journal_.size() > kJournalMax) {
        const Change oldest = journal_.begin().key();
        journal_since_ = oldest.epoch;
        journal_.erase(oldest);
    }
}

bool GroupTable::fill_changes(uint64_t since, pb::GroupChanges* changes) const {
    if (since == 0 || since < journal_since_ || since > epoch_) return false;
    changes->set_since(since);
    changes->set_index(epoch_);
    std::set<uint32_t> ids;
    for (auto at = journal_.lower_bound(Change{since + 1, 0}); at.valid(); at.next()) ids.insert(at.key().id);
    for (const uint32_t id : ids) {
        if (const Group* group = groups_.find(id)) {
            fill(id, *group, changes->add_groups());
        } else {
            changes->add_removed(id);
        }
    }
    return true;
}

void GroupTable::fill(google::protobuf::RepeatedPtrField<pb::Group>* groups) const {
    for (auto at = groups_.begin(); at.valid(); at.next()) fill(at.key(), at.value(), groups->Add());
}

void GroupTable::fill(uint32_t id, const Group& group, pb::Group* out) {
    out->set_id(id);
    out->set_kind(group.kind);
    out->set_name(group.name);
    out->mutable_range()->set_from(group.from);
    out->mutable_range()->set_to(group.to);
    for (const Founder& founder : group.founders) {
        pb::RaftStorage* added = out->add_founders();
        added->set_id(founder.node);
        added->set_storage(founder.storage);
    }
    for (const Replica& replica : group.replicas) {
        pb::GroupReplica* added = is_standby_phase(replica.phase) ? out->mutable_standby() : out->add_replicas();
        added->set_node(replica.node);
        added->set_phase(replica.phase);
        added->set_since(replica.since);
        added->set_witness(replica.witness);
    }
    out->set_created(group.created);
    out->set_epoch(group.epoch);
    out->set_parent(group.parent);
    out->set_begins(group.begins);
    out->set_feature_level(group.feature_level);
    out->set_recovered_at(group.recovered_at);
    out->set_joins(group.joins);
    out->set_gone_at_us(group.gone_at_us);
    if (group.data_replicas == 0) return;
    out->mutable_shard()->set_data_replicas(group.data_replicas);
    out->mutable_shard()->mutable_tiers()->Assign(group.tiers.begin(), group.tiers.end());
}

// --- The hash, and snapshots -----------------------------------------------------------------------------------------

uint64_t GroupTable::hash_of(uint32_t id, const Group& group) {
    StateHasher hasher(StateHasher::Kind::kGroup);
    hasher.add(id).add(group.kind).add(group.name).add(group.from).add(group.to).add(group.created).add(group.epoch);
    if (group.parent != 0) hasher.add(group.parent).add(group.begins ? 1 : 0).add(group.feature_level);
    if (group.recovered_at != 0) hasher.add(group.recovered_at);
    if (group.is_merged()) hasher.add(group.joins).add(group.gone_at_us);
    for (const Founder& founder : group.founders) hasher.add(founder.node).add(founder.storage);
    for (const Replica& replica : group.replicas) hasher.add(replica.node).add(replica.phase).add(replica.since);
    if (group.data_replicas != 0) {
        hasher.add(group.data_replicas).add(group.tiers.size());
        for (const std::string& tier : group.tiers) hasher.add(tier);
        for (const Replica& replica : group.replicas) hasher.add(replica.witness ? 1 : 0);
    }
    return hasher.value();
}

// Without any it adds nothing: a state is the same as before there were groups.
uint64_t GroupTable::combine(uint64_t sum) const {
    return epoch_ == 0 ? 0 : StateHasher(StateHasher::Kind::kGroup).add(sum).add(next_id_).add(epoch_).value();
}

uint64_t GroupTable::hash() const {
    return combine(sum_);
}

uint64_t GroupTable::walk_hash() const {
    uint64_t sum = 0;
    for (auto at = groups_.begin(); at.valid(); at.next()) sum += hash_of(at.key(), at.value());
    return combine(sum);
}

void GroupTable::restore(uint64_t epoch, uint32_t next_id) {
    epoch_ = journal_since_ = epoch;
    next_id_ = next_id;
}

bool GroupTable::restore_group(uint32_t id, Group group) {
    const uint64_t hash = hash_of(id, group);
    const uint64_t gone_at_us = group.gone_at_us;
    const bool is_merged = group.is_merged();
    if (id == 0 || id >= next_id_ || !groups_.insert(id, std::move(group))) return false;
    sum_ += hash;
    names_.insert({groups_.find(id)->name, id}, {});
    touched_.push_back(id);
    merged_ += is_merged ? 1 : 0;
    if (gone_at_us != 0) gone_.insert({gone_at_us, id}, {});
    return true;
}

}  // namespace sandstore
