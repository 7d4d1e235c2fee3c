// All that the replicas of a cluster agree on, as the StateMachine sees it. Whatever kind of state it is, there is one
// way to change it: apply(), command by command in the order of the log. A plain object without I/O, clock or
// randomness: the same configuration and commands give the same results and the same hash everywhere.
//
// A kind of state is a class derived from this one, made of tables whose copies cost nothing (cow_map.h), with a writer
// and a restorer of its own (state_writer.h, state_restorer.h). It keeps the protected members up to date.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/chunk/chunk_key.h"
#include "actors/state/change_log.h"
#include "messages/fs.pb.h"
#include "messages/groups.pb.h"

namespace sandstore {

class NodeLister;
class PageDecoder;
class PageEncoder;
class StateRestorer;
class StateWriter;

class ReplicatedState {
 public:
    static constexpr uint64_t kWorkOfCommand = 8;          // Of one that does little: most of it is reading it.
    static constexpr uint64_t kCommandBytesPerWork = 256;  // Beyond that.

    virtual ~ReplicatedState() = default;

    // Once, before all else. All nodes of a cluster must be given the same values; the hash covers them, so that a
    // difference shows.
    virtual void configure(const pb::StartStateMachine& settings) = 0;

    // A command's outcome, serialized. The index is the one after applied_index(); checked. Bytes that are no command
    // that is known here change nothing but applied_index(), and are a problem(). The entry's term is what chunk ids
    // are checked against; 0: they are not.
    virtual std::string apply(uint64_t index, std::string_view command_bytes, uint64_t term) = 0;
    // An entry of the log that is not a command. Its index as above.
    virtual void skip(uint64_t index) = 0;

    // Whether commands are applied by the rules of feature level 0. That ends irreversibly after an entry or a
    // snapshot whose configuration is of a higher level.
    virtual bool is_at_level_0() const { return false; }
    virtual void leave_level_0() {}

    // What the last entry asks for may take long. Its outcome is known, and questions find the state as it was
    // before; but until go_on() has made this false there is no other entry, no hash and no snapshot.
    virtual bool is_unfinished() const { return false; }
    virtual void go_on() {}

    // Answers with a status, too, what is no question about this kind of state. Gives how much work it was.
    virtual uint64_t answer(const pb::Query& query, pb::QueryResult* result) const = 0;

    // When there is something to do that only further entries bring on, by the cluster's clock: 0: nothing is left;
    // 1: now.
    virtual uint64_t work_due_us() const = 0;
    // Whether some files shall have another number of copies than all others.
    virtual bool has_own_copies() const { return false; }
    // Of all of it. Costs the same whatever its size.
    virtual uint64_t hash() const = 0;
    // Estimates for admission control. Costs the same whatever its size.
    virtual void fill_size(pb::StateSize*) const {}

    // What writes this state down as it is now, while it goes on. Costs nothing; never null.
    virtual std::unique_ptr<StateWriter> freeze() const = 0;
    // The same for a client, without what concerns only the running cluster. With `oldest_format`, which needs
    // all of the state in memory, it uses a format that every release reads if the content allows that.
    virtual std::unique_ptr<StateWriter> freeze_for_export(bool oldest_format) const;
    // What builds another state of this kind from a snapshot. Never null.
    virtual std::unique_ptr<StateRestorer> restorer(const pb::StartStateMachine& settings) const = 0;

    // --- State on disk (page_cache.h). Once it is there, whatever reads the maps may throw PageMiss.
    virtual std::unique_ptr<ReplicatedState> copy() const = 0;  // Costs nothing.
    // The members in the first page of a checkpoint (page_codec.h). Only the decoder changes them.
    virtual void persist(PageEncoder& archive) = 0;
    virtual void persist(PageDecoder& archive) = 0;
    virtual void persist(NodeLister& archive) = 0;
    virtual void prefetch(std::string_view /*command_bytes*/) const {}  // Requests pages that the command will need.
    // For an only replica whose next entry has met a damaged page. The first gives up what that entry can do without,
    // and the second the entry itself. Neither throws PageMiss.
    virtual void avoid_damage() {}
    void pass_over_entry() { ++applied_index_; }

    // Takes it apart, at most so many nodes of its maps at a time; counts them down. True when nothing is left.
    virtual bool discard(size_t* nodes) = 0;

    uint64_t applied_index() const { return applied_index_; }  // Of the last entry; 0: none so far.
    uint64_t clock_us() const { return clock_us_; }            // The cluster's: the greatest that a leader reckoned.
    // What the entries so far have cost, in objects looked at or changed, for differences. Not part of the state.
    uint64_t work() const { return work_; }
    // Why whoever has applied the last command must not go on: another version may have carried it out. Or empty.
    const std::string& problem() const { return problem_; }
    // Who sent the last command, and what it changed if that is to be noted. Neither is part of the state.
    uint64_t author() const { return author_; }
    virtual bool is_watched() const { return false; }  // By clients that remember what they were told.
    virtual void note_changes(bool) {}
    virtual std::vector<StateChange> take_changes() { return {}; }
    // What the last command has read, as a serialized pb::MutationResult with only `read_set`. Empty: unknown.
    virtual std::string take_read_set() { return {}; }
    // As answer(), and fills in QueryResult.read_set where read leases may need it.
    virtual uint64_t answer_with_read_set(const pb::Query& query, pb::QueryResult* result) const {
        return answer(query, result);
    }
    virtual void conceal(const pb::Query&, pb::Changes*) const {}  // What is none of the business of whoever asks.
    // Which groups there are beside the first one, as its state says: the entry that changed it last, and all of them.
    virtual uint64_t groups_epoch() const { return 0; }
    virtual void fill_groups(google::protobuf::RepeatedPtrField<pb::Group>*) const {}
    // The changes to them after an earlier epoch. False: those are no longer known.
    virtual bool fill_group_changes(uint64_t, pb::GroupChanges*) const { return false; }
    virtual bool is_in_maintenance() const { return false; }
    // A serialized pb::LeaderNotes, valid until the state changes.
    virtual std::string_view leader_notes() const { return {}; }
    virtual uint64_t last_backup_us() const { return 0; }  // When the last good backup began. 0: none is recorded.
    // What GroupHost is to know of a table's group; nothing of others.
    virtual void fill_shape(pb::GroupShape*) const {}
    // One of those whose rows the last command changed. Not part of the state. Empty: none, or there are no rows.
    virtual std::string_view changed_key() const { return {}; }
    // The next piece of what goes to another group, after this key. False: nothing does.
    virtual bool fill_piece(std::string_view, pb::TakeRows*) const { return false; }
    // Of a question that waits for a change: there was one, or there is another answer.
    virtual bool has_news(const pb::Query&) const { return true; }
    // Another group's first state is held here: there can be no snapshot. It is written as one of its own; null: none.
    virtual bool is_dividing() const { return false; }
    virtual std::unique_ptr<StateWriter> freeze_given() const = 0;
    // Something large that is no longer needed, to be taken apart; null: nothing.
    virtual std::unique_ptr<ReplicatedState> take_dropped() { return nullptr; }
    // Chunks that no command can use again since the last command. Not part of the state.
    const std::vector<ChunkKey>& collected() const { return collected_; }

 protected:
    ReplicatedState() = default;
    ReplicatedState(const ReplicatedState&) = default;
    ReplicatedState(ReplicatedState&&) = default;
    ReplicatedState& operator=(const ReplicatedState&) = default;
    ReplicatedState& operator=(ReplicatedState&&) = default;

    uint64_t applied_index_ = 0;
    uint64_t clock_us_ = 0;
    uint64_t work_ = 0;
    std::string problem_;  // Not part of the state: nothing comes after it.
    std::vector<ChunkKey> collected_;
    uint64_t author_ = 0;  // A session; 0: the cluster itself.
};

}  // namespace sandstore
