#include "apps/cluster/range_adoption.h"

#include <algorithm>
#include <set>
#include <utility>

#include "actors/root/group_table.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/standby.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

using RecordsById = std::map<uint32_t, pb::Group>;

bool has_keys(const pb::Group& group) {
    return group.gone_at_us() == 0;
}

bool holds_key(const pb::KeyRange& range, const std::string& key) {
    return key >= range.from() && (range.to().empty() || key < range.to());
}

void take_keys_away(pb::Group* group) {
    group->set_gone_at_us(1);  // The root group sets the deadline.
    group->mutable_range()->set_to(group->range().from());
}

const pb::HeldRange* held_by(const RangeReports& reports, uint32_t group) {
    const auto report = reports.find(group);
    return report != reports.end() && report->second.has_held() ? &report->second.held() : nullptr;
}

// Those with keys, in key order.
std::vector<pb::Group*> in_key_order(RecordsById& records) {
    std::vector<pb::Group*> sorted;
    for (auto& [id, group] : records) {
        if (has_keys(group)) sorted.push_back(&group);
    }
    std::ranges::sort(sorted, {}, [](const pb::Group* group) { return group->range().from(); });
    return sorted;
}

// A group's first key never changes, so each range ends where the next one begins.
void tile(RecordsById& records) {
    const std::vector<pb::Group*> sorted = in_key_order(records);
    for (size_t i = 0; i < sorted.size(); ++i) {
        pb::Group& group = *sorted[i];
        if (i == 0) group.mutable_range()->clear_from();
        group.mutable_range()->set_to(i + 1 < sorted.size() ? sorted[i + 1]->range().from() : "");
        if (group.joins() != 0) group.set_joins(i == 0 ? 0 : sorted[i - 1]->id());
        if (!records.contains(group.parent())) group.set_begins(false);
    }
}

pb::AdoptRanges changes_between(const RecordsById& before, const RecordsById& after, const std::string& table) {
    pb::AdoptRanges request;
    request.set_table(table);
    for (const auto& [id, group] : before) request.set_epoch(std::max(request.epoch(), group.epoch()));
    for (const auto& [id, group] : after) {
        const auto old = before.find(id);
        if (old == before.end() || old->second.SerializeAsString() != group.SerializeAsString()) {
            *request.add_groups() = group;
        }
    }
    return request;
}

// --- Adoption --------------------------------------------------------------------------------------------------------

// The former search catalog becomes an ordinary table.
std::string ordinary_name(std::string table) {
    std::ranges::replace(table, ':', '-');
    return table;
}

class TableAdopter {
 public:
    TableAdopter(const std::vector<pb::Group>& root, const RangeReports& reports, uint32_t first_new_id)
        : root_(root), reports_(reports), first_new_id_(first_new_id) {}

    // All `orphans` have a record, and are of one table.
    TableAdoption plan(const std::string& table, const std::vector<OrphanReplica>& orphans) const {
        std::string name = table;
        bool is_known = false;
        for (const OrphanReplica& orphan : orphans) {
            const auto known = std::ranges::find(root_, orphan.replica.group().id(), &pb::Group::id);
            if (known == root_.end()) continue;
            name = known->name();
            is_known = true;
        }
        if (!is_known && was_created_again(name, orphans.front().replica.known_index())) name = unused_name(table);
        const RecordsById before = records_of(name);
        RecordsById after = before;
        std::map<uint32_t, uint64_t> as_of;  // The entry of the lost log after which a record was true.
        for (const auto& [id, group] : before) {
            as_of[id] = std::min(group.epoch(), orphans.front().replica.known_index());
        }
        std::map<uint32_t, std::vector<const OrphanReplica*>> by_group;
        for (const OrphanReplica& orphan : orphans) by_group[orphan.replica.group().id()].push_back(&orphan);
        for (const auto& [id, replicas] : by_group) {
            const auto known = before.find(id);
            const pb::SetAsideReplica& newest = newest_of(replicas).replica;
            // A range that was merged away is adopted too. The surviving replica of its neighbour may lack its rows.
            if (known == before.end() && !has_keys(newest.group()) && planted("merged-range-not-adopted")) continue;
            after[id] = merged_record(known == before.end() ? nullptr : &known->second, replicas);
            as_of[id] = newest.group().epoch();
        }
        // Of a table that was dropped or is lost, only ranges without keys may be left.
        if (in_key_order(after).empty()) return {table, changes_between(before, before, name), orphans};
        drop_superseded(as_of, &after);
        tile(after);
        check_nothing_is_dropped(before, after, by_group);
        return {table, changes_between(before, after, name), orphans};
    }

 private:
    static const OrphanReplica& newest_of(const std::vector<const OrphanReplica*>& replicas) {
        return *std::ranges::max(replicas, {}, [](const auto* one) { return one->replica.group().epoch(); });
    }

    // A node deletes a replica that the root group's records do not list. So every range stays, and so does the
    // replica with the newest record, unless its group has been recovered from another one since.
    static void check_nothing_is_dropped(const RecordsById& before, const RecordsById& after,
                                         const std::map<uint32_t, std::vector<const OrphanReplica*>>& orphans) {
        for (const auto& [id, group] : before) SANDSTORE_CHECK(after.contains(id), "group=", id);
        for (const auto& [id, replicas] : orphans) {
            if (!after.contains(id) && planted("merged-range-not-adopted")) continue;
            SANDSTORE_CHECK(after.contains(id), "group=", id);
            const pb::Group& record = after.at(id);
            const OrphanReplica& newest = newest_of(replicas);
            SANDSTORE_CHECK(copy_on(record, newest.node) != nullptr ||
                                record.recovered_at() > newest.replica.known_index() ||
                                record.replicas_size() == 2 * GroupTable::kReplicasMax,
                            "group ", id, " would lose its newest replica, on ", newest.node);
        }
    }

    RecordsById records_of(const std::string& table) const {
        RecordsById records;
        for (const pb::Group& group : root_) {
            if (group.name() == table) records[group.id()] = group;
        }
        return records;
    }

    bool is_new(const pb::Group& group) const { return first_new_id_ != 0 && group.id() >= first_new_id_; }

    // By a client that came before this command: a put creates its table.
    bool was_created_again(const std::string& table, uint64_t known_index) const {
        return std::ranges::any_of(root_, [&](const pb::Group& group) {
            const bool is_later = is_new(group) || (group.created() > known_index && held_by(reports_, group.id()));
            return group.name() == table && group.parent() == 0 && is_later;
        });
    }

    std::string unused_name(const std::string& table) const {
        for (int i = 1;; ++i) {
            const std::string suffix = i == 1 ? ".recovered" : str_cat(".recovered-", i);
            std::string name = ordinary_name(table).substr(0, GroupTable::kNameBytesMax - suffix.size()) + suffix;
            if (records_of(name).empty()) return name;
        }
    }

    // Every node that may hold data stays listed, or its node would delete it. Those that the newest record lacks are
    // leaving: the Balancer removes them once the group works without them.
    pb::Group merged_record(const pb::Group* known, const std::vector<const OrphanReplica*>& replicas) const {
        const pb::SetAsideReplica& newest = newest_of(replicas).replica;
        const uint64_t known_index = newest.known_index();
        if (known != nullptr && known->recovered_at() > known_index) return *known;  // It went on without these.
        const bool keeps_record = known != nullptr && (held_by(reports_, known->id()) != nullptr || !has_keys(*known));
        pb::Group record = keeps_record ? *known : newest.group();
        const auto add_leaving = [&record](const std::string& node, uint64_t since, const pb::Group& former) {
            const bool is_listed = copy_on(record, node) != nullptr;
            if (is_listed || record.replicas_size() == 2 * GroupTable::kReplicasMax) return;
            pb::GroupReplica& added = *record.add_replicas();
            added.set_node(node);
            added.set_phase(pb::GroupReplica::GOES);
            added.set_since(since);
            const auto before = std::ranges::find(former.replicas(), node, &pb::GroupReplica::node);
            added.set_witness(before != former.replicas().end() && before->witness());
        };
        if (!keeps_record) {
            // Indexes of the lost log mean nothing in this one.
            for (pb::GroupReplica& replica : *record.mutable_replicas()) {
                if (replica.since() > known_index) replica.set_since(0);
                if (known == nullptr) continue;
                // A node that already runs the replica would take another entry for a new one, and delete its data.
                const auto listed = std::ranges::find(known->replicas(), replica.node(), &pb::GroupReplica::node);
                if (listed != known->replicas().end()) replica.set_since(listed->since());
            }
            if (record.standby().since() > known_index) record.mutable_standby()->set_since(0);
            if (record.recovered_at() > known_index) record.clear_recovered_at();
        }
        const uint64_t life = newest.group().recovered_at();
        for (const OrphanReplica* orphan : replicas) {
            if (orphan->replica.group().recovered_at() == life) add_leaving(orphan->node, 0, orphan->replica.group());
        }
        if (known != nullptr && (known->recovered_at() == life || known->created() > known_index)) {
            for (const pb::GroupReplica& replica : known->replicas()) {
                add_leaving(replica.node(), replica.since(), *known);
            }
        }
        return record;
    }

    // A range that was in another group's range after its own creation has been merged into that group, or belongs to
    // a table that was dropped and created again.
    void drop_superseded(const std::map<uint32_t, uint64_t>& as_of, RecordsById* records) const {
        for (auto& [id, group] : *records) {
            const pb::HeldRange* held = held_by(reports_, id);
            if (held != nullptr && has_keys(group)) group.mutable_range()->set_from(held->range().from());
        }
        const RecordsById all = *records;
        for (auto& [id, group] : *records) {
            const pb::HeldRange* held = held_by(reports_, id);
            if (!has_keys(group) || is_new(group)) continue;
            for (const auto& [other_id, other] : all) {
                const bool is_replaced = other.range().from() == group.range().from();
                if (other_id == id || !has_keys(other) || !holds_key(other.range(), group.range().from())) continue;
                const bool still_serves = held != nullptr && held->closed_into() == 0;
                if (is_replaced ? other_id > id : as_of.at(other_id) > group.created() && !still_serves) {
                    take_keys_away(&group);
                }
            }
        }
    }

    const std::vector<pb::Group>& root_;
    const RangeReports& reports_;
    const uint32_t first_new_id_;
};

// Gives a replica of an earlier release the root group's record. Returns why the replica cannot be adopted, or "".
std::string identify(const std::vector<pb::Group>& root, OrphanReplica* orphan) {
    pb::Group& record = *orphan->replica.mutable_group();
    const auto known = std::ranges::find(root, record.id(), &pb::Group::id);
    if (record.name().empty()) {
        if (known == root.end() || known->created() > orphan->replica.known_index()) {
            return "an earlier release stored the replica without the name of its table";
        }
        record = *known;
        record.set_epoch(std::min(record.epoch(), orphan->replica.known_index()));
        return "";
    }
    if (known == root.end()) return "";
    // An interrupted run may have adopted the table under another name (unused_name).
    const bool is_same = known->created() == record.created() &&
                         ordinary_name(known->name()).starts_with(ordinary_name(record.name()).substr(0, 100));
    return is_same ? "" : str_cat("table ", known->name(), " uses the same group id; drop that table and try again");
}

// --- Coverage --------------------------------------------------------------------------------------------------------

pb::KeyRange keys_between(const std::string& from, const std::string& to) {
    pb::KeyRange range;
    range.set_from(from);
    range.set_to(to);
    return range;
}

class CoverageCheck {
 public:
    CoverageCheck(const std::vector<pb::Group>& table, const RangeReports& reports) : reports_(reports) {
        for (const pb::Group& group : table) records_[group.id()] = group;
    }

    RangeCoverage run() {
        const RecordsById before = records_;
        pb::Group* previous = nullptr;
        for (pb::Group* group : in_key_order(records_)) {
            result_.repaired_group = group->id();
            result_.reason = check(group, previous);
            if (!result_.reason.empty()) {
                tile(records_);
                result_.repair = changes_between(before, records_, group->name());
                result_.gaps.clear();
                break;
            }
            previous = group;
        }
        return std::move(result_);
    }

 private:
    bool is_lost_group(uint32_t id) const { return reports_.contains(id) && is_lost(reports_.at(id)); }

    // Returns what was repaired, or "".
    std::string check(pb::Group* group, const pb::Group* previous) {
        const pb::HeldRange* below = previous == nullptr ? nullptr : held_by(reports_, previous->id());
        const bool is_held_below = below != nullptr && holds_key(below->range(), group->range().from());
        if (group->begins()) {
            const bool has_rows_already = below != nullptr && previous->id() == group->parent() && !is_held_below &&
                                          below->dividing_into() != group->id();
            if (!has_rows_already) return "";
            group->set_begins(false);
            return "its split had been completed";
        }
        if (is_lost_group(group->id())) {
            if (!is_held_below) {
                result_.gaps.push_back({group->id(), group->range()});
                return "";
            }
            take_keys_away(group);
            return str_cat("no replica survived, but group ", previous->id(), " still holds its keys");
        }
        const pb::HeldRange* held = held_by(reports_, group->id());
        if (held == nullptr) return "";
        if (held->closed_into() != 0 && group->joins() == 0 && previous != nullptr) {
            group->set_joins(previous->id());
            return str_cat("its merge into group ", previous->id(), " had begun");
        }
        if (held->range().from() > group->range().from()) {
            result_.gaps.push_back({group->id(), keys_between(group->range().from(), held->range().from())});
        }
        const std::string& end = held->range().to();
        return !end.empty() && holds_key(group->range(), end) ? fill_behind(*group, *held) : "";
    }

    // The group ends before the end of its record.
    std::string fill_behind(const pb::Group& group, const pb::HeldRange& held) {
        const std::string& end = held.range().to();
        if (held.dividing_into() != 0 && !records_.contains(held.dividing_into())) {
            pb::Group& child = records_[held.dividing_into()] = group;
            child.set_id(held.dividing_into());
            child.mutable_range()->set_from(end);
            child.set_parent(group.id());
            child.set_begins(true);
            child.set_created(group.epoch());
            child.clear_recovered_at();
            child.clear_founders();
            for (pb::GroupReplica& replica : *child.mutable_replicas()) {
                replica.set_since(0);
                if (replica.phase() != pb::GroupReplica::COMES) child.add_founders()->set_id(replica.node());
            }
            if (child.has_standby()) child.mutable_standby()->set_since(0);
            return str_cat("its split into group ", child.id(), " had begun");
        }
        for (auto& [id, merged] : records_) {
            if (has_keys(merged) || merged.range().from() != end || !reports_.contains(id) || is_lost_group(id))
                continue;
            merged.clear_gone_at_us();
            merged.set_joins(group.id());
            return str_cat("it lacks the rows of group ", id, ", which is merged into it again");
        }
        result_.gaps.push_back({group.id(), keys_between(end, group.range().to())});
        return "";
    }

    const RangeReports& reports_;
    RecordsById records_;
    RangeCoverage result_;
};

}  // namespace

bool is_lost(const pb::RecoveryReport& report) {
    return !report.has_majority() && report.holders().empty() && report.starting().empty();
}

AdoptionPlan plan_adoption(const std::vector<pb::Group>& root, const RangeReports& reports,
                           const std::vector<OrphanReplica>& orphans, uint32_t first_new_id) {
    AdoptionPlan plan;
    std::map<std::string, std::vector<OrphanReplica>> by_table;
    for (OrphanReplica orphan : orphans) {
        if (std::string why = identify(root, &orphan); why.empty()) {
            by_table[orphan.replica.group().name()].push_back(std::move(orphan));
        } else {
            plan.refused[orphan.replica.group().id()] = std::move(why);
        }
    }
    const TableAdopter adopter(root, reports, first_new_id);
    for (const auto& [table, replicas] : by_table) plan.tables.push_back(adopter.plan(table, replicas));
    return plan;
}

std::vector<pb::SetAsideRequest> releases_of(const TableAdoption& adoption, uint64_t index) {
    std::vector<const OrphanReplica*> ordered;
    ordered.reserve(adoption.release.size());
    for (const OrphanReplica& orphan : adoption.release) ordered.push_back(&orphan);
    std::ranges::stable_sort(ordered, {}, [](const OrphanReplica* one) {
        return planted("replicas-released-in-any-order") ? 0 : one->replica.group().epoch();
    });
    std::vector<pb::SetAsideRequest> releases;
    for (const OrphanReplica* orphan : ordered) {
        if (releases.empty() || releases.back().node() != orphan->node) releases.emplace_back().set_node(orphan->node);
        releases.back().set_after(UINT32_MAX);  // Lists nothing.
        releases.back().add_release(orphan->replica.group().id());
        releases.back().set_release_index(index);
    }
    return releases;
}

RangeCoverage check_coverage(const std::vector<pb::Group>& table, const RangeReports& reports) {
    return CoverageCheck(table, reports).run();
}

}  // namespace sandstore
