// Which Raft groups there are beside the first one, who hosts them and what they are for (messages/table.proto). Part
// of the first group's state. Copying it costs nothing (cow_map.h).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "actors/state/cow_map.h"
#include "actors/state/outcome.h"
#include "messages/fs.pb.h"
#include "messages/groups.pb.h"
#include "runtime/features.h"

namespace sandstore {

class GroupTable {
 public:
    static constexpr size_t kGroupsMax = 10'000;
    static constexpr size_t kJournalMax = 1024;  // Changes that fill_changes() can look back on.
    static constexpr size_t kNameBytesMax = 128;
    static constexpr size_t kKeyBytesMax = 4096;  // Of a table's rows.
    static constexpr size_t kTiersMax = 8;        // Of a shard's placement.
    static constexpr int kReplicasMax = 7;  // Of those that stay or come; while some go there may be twice as many.
    // So long a group that was merged tells what became of changes that were asked of it: longer than any client asks.
    static constexpr uint64_t kAnswersUs = 600'000'000;
    static constexpr uint32_t kMergeLevel =
        feature::kMerge;  // Of logs with what merges groups (actors/raft/feature_level.h).
    static constexpr uint32_t kAdoptionLevel = feature::kAdoption;  // Of logs with AdoptRanges and id_min.
    // After each `cluster recover`, group ids continue at the next multiple of this.
    static constexpr uint32_t kIdsPerIncarnation = 10'000'000;

    // The lowest id for a new group of a cluster with this root configuration. 0: any.
    static uint32_t id_min(const pb::RaftConfiguration& root);

    struct Founder {
        std::string node;
        uint64_t storage = 0;
    };
    struct Replica {
        std::string node;
        pb::GroupReplica::Phase phase = pb::GroupReplica::STAYS;
        uint64_t since = 0;
        bool witness = false;
    };
    struct Group {
        pb::GroupKind kind = pb::GROUP_TABLE;
        std::string name;
        std::string from;
        std::string to;
        std::vector<Founder> founders;
        std::vector<Replica> replicas;
        uint64_t created = 0;
        uint64_t epoch = 0;
        uint32_t parent = 0;
        bool begins = false;
        uint32_t feature_level = 0;
        uint64_t recovered_at = 0;  // The entry by which one of its nodes went on alone. 0: none did.
        uint32_t joins = 0;
        uint64_t gone_at_us = 0;
        uint32_t data_replicas = 0;  // Not 0: it is a search shard, and this and the next are its ShardPlacement.
        std::vector<std::string> tiers;
        void persist(auto& archive) {
            archive(kind, name, from, to, founders, replicas, created, epoch, parent, begins, feature_level,
                    recovered_at, joins, gone_at_us, data_replicas, tiers);
        }
        bool is_merged() const { return joins != 0 || gone_at_us != 0; }
    };
    using Groups = CowMap<uint32_t, Group>;

    // The index is that of the entry.
    Outcome make_table(const pb::MakeTable& request, uint64_t index, pb::MutationResult* result);
    Outcome remove_table(const pb::RemoveTable& request, uint64_t index);
    Outcome place_shards(const pb::PlaceShards& request, uint64_t index);  // ENOENT: the index has no shard.
    Outcome change(const pb::ChangeGroup& request, uint64_t index, pb::MutationResult* result);
    Outcome split(const pb::SplitGroup& request, uint64_t index, pb::MutationResult* result);
    Outcome recover(const pb::RecoverGroup& request, uint64_t index, pb::MutationResult* result);
    // Changes nothing unless the table's ranges then cover every key exactly once.
    Outcome adopt(const pb::AdoptRanges& request, uint64_t index, uint64_t clock_us, pb::MutationResult* result);
    Outcome merge(const pb::MergeGroup& request, uint64_t index, uint64_t clock_us, pb::MutationResult* result);
    // Groups without keys go when their time is over.
    void remove_gone(uint64_t index, uint64_t clock_us);
    uint64_t work_due_us() const { return gone_.empty() ? 0 : gone_.begin().key().at_us; }  // 0: there is none.

    Outcome list(const pb::ListGroups& query, pb::QueryResult* result) const;
    bool has_table(std::string_view name) const;
    // Whether `matches` accepts the name of a table that begins with `prefix`.
    bool has_table_with_prefix(std::string_view prefix, bool (*matches)(std::string_view)) const;
    // Of all groups, in the order of their numbers.
    void fill(google::protobuf::RepeatedPtrField<pb::Group>* groups) const;

    // Around each log entry, so that the groups which it changes are recorded in the journal.
    void begin_entry() { touched_.clear(); }
    void end_entry();
    // The changes after the epoch `since`, in the order of the groups' numbers. Returns false, and leaves `changes`
    // alone, if `since` is 0 or the journal does not reach back to it.
    bool fill_changes(uint64_t since, pb::GroupChanges* changes) const;

    const Groups& groups() const { return groups_; }
    uint64_t epoch() const { return epoch_; }  // The entry that changed any of them last. 0: there were none.
    uint32_t next_id() const { return next_id_; }
    bool has_merged() const { return merged_ != 0; }  // Some are on their way into others, or have no keys any more.
    uint64_t hash() const;
    uint64_t walk_hash() const;  // The same, computed from scratch.

    // From a snapshot: new, and in the order of their numbers. False: it cannot be so.
    void restore(uint64_t epoch, uint32_t next_id);
    bool restore_group(uint32_t id, Group group);

    void persist(auto& archive) {
        archive(groups_, next_id_, epoch_, sum_, gone_, merged_, names_, journal_, journal_since_);
    }
    bool discard(size_t* nodes) {
        return groups_.discard(nodes) && gone_.discard(nodes) && names_.discard(nodes) && journal_.discard(nodes);
    }

 private:
    friend class FileStateWriter;  // Recomputes the hash.

    struct Gone {
        uint64_t at_us = 0;
        uint32_t id = 0;
        auto operator<=>(const Gone&) const = default;
    };
    struct Nothing {};
    struct Named {
        std::string name;
        uint32_t id = 0;
        auto operator<=>(const Named&) const = default;
    };
    struct Change {
        uint64_t epoch = 0;
        uint32_t id = 0;
        auto operator<=>(const Change&) const = default;
    };

    std::vector<uint32_t> ids_of(const std::string& table) const;  // In ascending order.
    static bool is_name(std::string_view name);
    static bool is_settled(const Group& group);
    bool is_free(uint32_t id) const;
    Outcome begin_merge(const pb::MergeGroup& request, const Group& lower, const Group& upper) const;
    void replace(uint32_t id, Group group);
    void erase(uint32_t id);
    static uint64_t hash_of(uint32_t id, const Group& group);
    static void fill(uint32_t id, const Group& group, pb::Group* out);
    uint64_t combine(uint64_t sum) const;

    Groups groups_;
    uint32_t next_id_ = 1;
    uint64_t epoch_ = 0;
    uint64_t sum_ = 0;            // Of the groups' hashes.
    CowMap<Gone, Nothing> gone_;  // This and the next follow from the groups.
    size_t merged_ = 0;
    CowMap<Named, Nothing> names_;  // An index of the groups.

    // Not replicated state: a replica that has loaded a snapshot has a shorter journal.
    CowMap<Change, Nothing> journal_;
    uint64_t journal_since_ = 0;     // The journal holds all changes after this epoch.
    std::vector<uint32_t> touched_;  // By the current entry.
};

}  // namespace sandstore
