// The replicated state of the first group: the namespace, which other groups there are, the identities, and the client
// sessions (actors/state/replicated_state.h). A command is a pb::Command, its outcome a serialized pb::MutationResult.
//
// A copy costs nothing and stays as it is while the original goes on (cow_map.h): that is how a snapshot is taken.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/fs/namespace.h"
#include "actors/root/grant_table.h"
#include "actors/root/group_table.h"
#include "actors/root/identity_table.h"
#include "actors/state/sessioned_state.h"
#include "messages/fs.pb.h"

namespace sandstore {

class FileState final : public SessionedState {
 public:
    void configure(const pb::StartStateMachine& settings) override;
    bool is_at_level_0() const override { return namespace_.is_at_level_0(); }
    void leave_level_0() override { namespace_.leave_level_0(); }
    bool is_unfinished() const override { return namespace_.is_copying(); }
    void go_on() override;
    uint64_t answer(const pb::Query& query, pb::QueryResult* result) const override;

    bool has_news(const pb::Query& query) const override;
    uint64_t work_due_us() const override;
    void fill_size(pb::StateSize* size) const override {
        size->set_memory_bytes(namespace_.memory_bytes() + sessions_.memory_bytes());
        size->set_snapshot_bytes(namespace_.snapshot_bytes() + sessions_.results().weight());
    }
    bool has_own_copies() const override { return namespace_.has_own_copies(); }
    bool is_watched() const override { return namespace_.open_files().has_clients(); }
    void note_changes(bool wanted) override { namespace_.note_changes(wanted); }
    std::vector<StateChange> take_changes() override { return namespace_.take_changes(); }
    std::string take_read_set() override { return std::exchange(read_set_, {}); }
    uint64_t answer_with_read_set(const pb::Query& query, pb::QueryResult* result) const override;
    void conceal(const pb::Query& query, pb::Changes* changes) const override;
    std::unique_ptr<StateWriter> freeze() const override;
    std::unique_ptr<StateWriter> freeze_for_export(bool oldest_format) const override;
    std::unique_ptr<StateRestorer> restorer(const pb::StartStateMachine& settings) const override;
    std::unique_ptr<ReplicatedState> copy() const override;
    void persist(PageEncoder& archive) override;
    void persist(PageDecoder& archive) override;
    void persist(NodeLister& archive) override;
    void avoid_damage() override;
    bool discard(size_t* nodes) override {
        return namespace_.discard(nodes) && sessions_.discard(nodes) && groups_.discard(nodes) &&
               identities_.discard(nodes) && grants_.discard(nodes) && namespace_.journal_.entries.discard(nodes);
    }
    uint64_t groups_epoch() const override { return groups_.epoch(); }
    void fill_groups(google::protobuf::RepeatedPtrField<pb::Group>* groups) const override { groups_.fill(groups); }
    bool fill_group_changes(uint64_t since, pb::GroupChanges* changes) const override {
        return groups_.fill_changes(since, changes);
    }
    uint64_t last_backup_us() const override { return namespace_.last_backup_us(); }
    bool is_in_maintenance() const override { return namespace_.jobs().has(pb::JOB_MAINTENANCE); }
    std::string_view leader_notes() const override { return leader_notes_; }

    const Namespace& files() const { return namespace_; }
    uint64_t format_version() const;  // Of its snapshots (file_state_format.h).

 private:
    friend class FileStateWriter;  // Snapshots hold everything that is here.
    friend class FileStateRestorer;
    friend class FileSalvage;

    void begin_entry(uint64_t index) override;
    void end_entry() override;
    void begin_life(uint64_t life) override;
    void pass_time() override;
    void note_level(uint32_t level) override;
    void keep_house() override;
    template <typename Work>
    bool try_cleanup(const Work& work);
    Outcome check(const pb::Mutation& mutation) const override;
    bool perform_for_cluster(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) override;
    Outcome perform(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result) override;
    Outcome perform_journaled(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    Outcome perform_checked(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    Outcome perform_guarded(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    Outcome perform_allowed(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    void read_identities(const pb::ReadIdentities& known, pb::Identities* identities) const;
    void end_session(uint64_t session) override;
    uint64_t tables_hash() const override {
        return namespace_.hash() + groups_.hash() + identities_.hash() + grants_.hash() + namespace_.journal_.hash() +
               notes_hash();
    }
    uint64_t walk_tables_hash() const override {
        return namespace_.walk_hash() + groups_.walk_hash() + identities_.walk_hash() + grants_.walk_hash() +
               namespace_.journal_.hash() + notes_hash();
    }
    uint64_t notes_hash() const;

    // file_state_delegations.cc
    Outcome check_turn(const pb::Mutation& mutation) override;
    Outcome remove_table(const pb::RemoveTable& request, const Occasion& when);
    void recall(const pb::Recall& request);
    void fill_recalled(uint64_t holder, pb::Changes* changes) const;
    Outcome perform_for_mount(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);
    bool may_delegate(uint64_t directory, uint64_t holder, const Occasion& when) const;
    void take_back(uint64_t holder, const pb::KeepFiles& request);
    void reserve_inodes(uint64_t holder, pb::DelegationGrant* grant);
    Outcome create_deferred(const pb::Mutation& mutation, Occasion when, pb::MutationResult* result);
    Outcome commit_deferred(const pb::Mutation& mutation, const Occasion& when, pb::MutationResult* result);

    Namespace namespace_;
    GroupTable groups_;
    IdentityTable identities_;
    GrantTable grants_;
    std::string leader_notes_;   // Not part of exports.
    uint64_t moved_before_ = 0;  // The entry under way. Not part of the state.
    uint32_t entry_level_ = 0;   // Likewise.
    std::string read_set_;       // For take_read_set(). Not part of the state.
    // After avoid_damage(). Not part of the state.
    uint64_t careful_index_ = 0;  // This entry leaves out the cleanup that needs a lost page.
    uint64_t cleanup_after_us_ = 0;
    uint64_t postponed_trees_ = 0;
};

}  // namespace sandstore
