// The read leases that the root group's leader has granted to mounts, and their recalls (docs/design/read-leases.md).
// The table is not replicated: a new leader waits for each mount to drop its leases, or for their duration.
//
// Invariant: while a holder's leases last, every applied change of another session to one of its keys has either been
// acknowledged by the holder, or is covered by a recall. FileService holds back the responses that a recall blocks.
// Every key's conditions are among its holder's, and a change that breaks one recalls all leases of that holder.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "actors/frontend/request_scope.h"
#include "actors/fs/inode_filter.h"
#include "actors/fs/lease_key.h"
#include "messages/fs.pb.h"

namespace sandstore {

class ReadLeases {
 public:
    static constexpr uint64_t kLeaseUs = 1'000'000;
    static constexpr uint64_t kContendedUs = 1'000'000;  // A recalled key is leased again after so long a quiet.
    static constexpr size_t kKeysPerHolderMax = 250'000;
    static constexpr size_t kKeysMax = 1'000'000;

    using RecallIds = std::vector<uint64_t>;

    // --- Terms
    // Forgets the holders of earlier terms. Their recalls run out.
    void begin_term(uint64_t term);
    // Blocks all responses until `until_us`, or until the mounts that set_mounts() names have dropped their leases.
    void await_earlier_leases(uint64_t until_us);
    void set_mounts(const pb::QueryResult& list);
    // Recalls all leases, and grants none until every node has learned what is permitted now.
    void recall_all(uint64_t now_us);

    // --- Holders, by their sessions
    // Takes the acknowledgement in a new query. Returns false if the mount has yet to learn its epoch.
    bool take_request(uint64_t session, const pb::ReadLeaseRequest& request, uint64_t after_index, uint64_t now_us);
    void remove_holder(uint64_t session);
    bool is_awaited(uint64_t session) const;

    // --- Changes and responses
    void apply(const pb::AppliedChanges& applied, uint64_t now_us);
    // Adds the grant, and removes the changes that do not concern the mount. Needs a read index of this term.
    // Returns false if the result has no news for the mount.
    bool grant(uint64_t session, const pb::Query& query, pb::QueryResult* result, uint64_t now_us);
    void grant(uint64_t session, uint64_t index, pb::MutationResult* result, uint64_t now_us);

    // The recalls that block a response. `index`: the mutation's entry, or 0. `reader`: the session, if the response
    // itself tells it of the changes, or 0.
    RecallIds blocking(const RequestScope& scope, uint64_t index, uint64_t reader) const;
    bool has_recalls() const { return !recalls_.empty(); }
    bool has_any(const RecallIds& recalls) const;
    void expire(uint64_t now_us);

 private:
    struct Holder {
        uint64_t epoch = 0;
        uint64_t generation = 0;
        bool knows_epoch = false;
        std::set<LeaseKey> keys;
        // Of all its keys together (pb::LeaseConditions). With a directory's place_key() it has those above as well.
        std::set<LeaseKey> conditions;
        uint64_t until_us = 0;        // All its leases end then.
        uint64_t asked_us = 0;        // Its latest query.
        uint64_t heard_index = 0;     // It has acknowledged the changes up to here.
        uint64_t recalled_index = 0;  // Its leases are not renewed until it has acknowledged this entry.
        InodeFilter cached;
        bool is_declared = false;  // `cached` has all inodes that the mount knows.
        bool awaits_lock = false;
        std::map<uint64_t, std::vector<LeaseKey>> own_changes;  // By entry, until the mutation is answered.
    };
    struct Recall {
        uint64_t index = 0;  // 0: of everything, which a holder acknowledges by knowing its epoch.
        uint64_t until_us = 0;
        std::set<uint64_t> inodes;
        std::set<uint64_t> sessions;  // That have not acknowledged it.
    };
    struct Contention {
        uint64_t session = 0;   // That has changed the key last,
        uint64_t last_us = 0;   // and when.
        uint64_t other_us = 0;  // When another session used it last.
    };

    void apply_entry(const pb::AppliedChanges::Entry& entry, uint64_t now_us);
    void check_conditions(const pb::AppliedChanges::Entry& entry, uint64_t now_us);
    void recall_holders(const std::function<bool(const Holder&)>& is_affected, uint64_t now_us);
    void add_condition(Holder& holder, const LeaseKey& key);
    void inherit_conditions(Holder& holder, uint64_t index, const pb::MutationResult& result);
    void note_change(const LeaseKey& key, uint64_t session, bool is_recalled, uint64_t now_us);
    bool is_contended(uint64_t session, const LeaseKey& key, uint64_t now_us) const;
    void lease(Holder& holder, const LeaseKey& key, bool is_refused, pb::ReadLeaseGrant* grant, uint64_t now_us);
    void lease_answer(uint64_t session, Holder& holder, const pb::Query& query, pb::QueryResult* result,
                      uint64_t now_us);
    void begin_grant(uint64_t session, const Holder& holder, pb::ReadLeaseGrant* grant) const;
    bool has_room(const Holder& holder, uint64_t now_us);
    void acknowledge(uint64_t session, uint64_t index);
    void begin_epoch(Holder& holder);
    void clear_keys(Holder& holder);

    uint64_t next_epoch_ = 1;
    std::map<uint64_t, Holder> holders_;
    size_t key_count_ = 0;
    std::map<uint64_t, Recall> recalls_;
    uint64_t next_recall_ = 1;
    uint64_t earlier_recall_ = 0;  // Of await_earlier_leases().
    uint64_t paused_until_us_ = 0;
    uint64_t swept_us_ = 0;
    std::map<LeaseKey, Contention> contended_;
    uint64_t applied_index_ = 0;
    std::map<LeaseKey, uint64_t> last_changes_;  // The entries that have changed these keys last,
    uint64_t last_changes_after_ = 0;            // of all after this one.
};

}  // namespace sandstore
