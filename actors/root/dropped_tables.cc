#include "actors/root/dropped_tables.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "actors/table/search_tables.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

using VoterSets = std::set<std::set<std::string>>;

// The shards of an index share one record.
std::string record_name(const std::string& table) {
    return is_shard_table(table) ? table.substr(0, table.rfind(':') + 1) : table;
}

// A group that moves may have the voters from before the move, or those from after it.
void add_voter_sets(const pb::Group& group, VoterSets* sets) {
    if (group.gone_at_us() != 0) return;  // Its own log has closed it.
    for (const pb::GroupReplica::Phase absent : {pb::GroupReplica::COMES, pb::GroupReplica::GOES}) {
        std::set<std::string> voters;
        for (const pb::GroupReplica& replica : group.replicas()) {
            if (replica.phase() != absent) voters.insert(replica.node());
        }
        sets->insert(std::move(voters));
    }
}

void add_voter_sets(const pb::LeaderNotes::DroppedTable& table, VoterSets* sets) {
    for (const pb::LeaderNotes::DroppedTable::Voters& recorded : table.voters()) {
        std::set<std::string> voters;
        for (const uint32_t node : recorded.nodes()) voters.insert(table.nodes().at(static_cast<int>(node)));
        sets->insert(std::move(voters));
    }
}

void fill_voter_sets(const VoterSets& sets, pb::LeaderNotes::DroppedTable* table) {
    std::map<std::string, uint32_t> numbers;
    for (const std::set<std::string>& voters : sets) {
        for (const std::string& node : voters) numbers[node];
    }
    for (auto& [node, number] : numbers) {
        number = static_cast<uint32_t>(table->nodes_size());
        table->add_nodes(node);
    }
    for (const std::set<std::string>& voters : sets) {
        pb::LeaderNotes::DroppedTable::Voters& recorded = *table->add_voters();
        for (const std::string& node : voters) recorded.add_nodes(numbers.at(node));
    }
}

}  // namespace

void note_dropped_table(const google::protobuf::RepeatedPtrField<pb::Group>& groups, uint64_t index,
                        std::string* notes) {
    const std::string name = record_name(groups.at(0).name());
    // These are dropped only when an operator has declared all their replicas lost.
    if (name == kSearchCatalogTable || name == kSearchTasksTable || planted("dropped-table-not-fenced")) return;
    pb::LeaderNotes parsed;
    if (!parsed.ParseFromString(*notes)) parsed.Clear();
    VoterSets sets;
    for (const pb::Group& group : groups) add_voter_sets(group, &sets);
    // With its new entry, no earlier fence applies to the record.
    const auto earlier = std::ranges::find(parsed.dropped(), name, &pb::LeaderNotes::DroppedTable::name);
    if (earlier != parsed.dropped().end()) {
        add_voter_sets(*earlier, &sets);
        parsed.mutable_dropped()->erase(earlier);
    }
    pb::LeaderNotes::DroppedTable& table = *parsed.add_dropped();
    table.set_name(name);
    table.set_index(index);
    fill_voter_sets(sets, &table);
    *notes = parsed.SerializeAsString();
}

uint64_t unfenced_drop(const std::string& table, const std::string& notes) {
    pb::LeaderNotes parsed;
    if (!parsed.ParseFromString(notes)) return 0;
    const auto found = std::ranges::find(parsed.dropped(), record_name(table), &pb::LeaderNotes::DroppedTable::name);
    return found == parsed.dropped().end() ? 0 : found->index();
}

Outcome check_dropped_tables(const pb::Mutation& mutation, const std::string& notes) {
    if (mutation.has_remove_table() && notes.size() >= kDroppedTablesBytesMax) {
        return {pb::STATUS_RESOURCE_EXHAUSTED,
                "too many dropped tables still have replicas (limit 128 KiB of records); start the nodes that are "
                "down, or remove those that are permanently lost with `sandstore cluster remove NODE --force`"};
    }
    const std::string& name = mutation.make_table().name();
    if (!mutation.has_make_table() || is_shard_table(name) || unfenced_drop(name, notes) == 0) return {};
    return {pb::STATUS_RESOURCE_EXHAUSTED,
            "the replicas of a dropped table with this name may still accept writes; start the nodes that are down, "
            "wait for --repair-delay, or remove those that are permanently lost with `sandstore cluster remove NODE "
            "--force`"};
}

bool lacks_majority(const pb::LeaderNotes::DroppedTable& table,
                    const std::function<bool(const std::string& node)>& has_stopped) {
    std::vector<bool> may_run;
    for (const std::string& node : table.nodes()) may_run.push_back(!has_stopped(node));
    return std::ranges::none_of(table.voters(), [&](const pb::LeaderNotes::DroppedTable::Voters& voters) {
        const auto running = std::ranges::count_if(voters.nodes(), [&](uint32_t node) { return may_run.at(node); });
        return 2 * running > voters.nodes_size();
    });
}

}  // namespace sandstore
