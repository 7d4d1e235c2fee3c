// The read leases that the root group's leader has granted to mounts, and their recalls (docs/design/read-leases.md).
// The table is not replicated: a new leader waits for each mount to drop its leases, or for their duration.
//
// Invariants:
// 1. While a holder's lease on a key lasts, every applied change of another session to that key has either been
//    acknowledged by the holder, or is covered by a recall that lasts as long. FileService holds back the responses
//    that a recall blocks. Otherwise a mount could open a file that another client has already replaced.
// 2. A lease is renewed only by a response that reports all applied changes. So a change to a key whose lease has
//    ended needs no recall.
// 3. Every key's conditions are among its holder's, and a change that breaks one recalls all leases of that holder.
// 4. key_count_ is the number of keys and conditions of all holders, which bounds the table's memory.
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
    // A holder's leases are not renewed while it has delayed others by more than this. A tenth of the time that passes
    // is forgiven, so in the long run that is the share for which one mount can make others wait.
    static constexpr uint64_t kDelayBudgetUs = 500'000;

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
        uint64_t until_us_of(const LeaseKey& key) const;
        uint64_t delay_us(uint64_t now_us) const;  // How long it has delayed others, less what is forgiven.

        uint64_t epoch = 0;        // Changes when the leader forgets the holder's keys.
        uint64_t generation = 0;   // Rises when the mount gives up its keys.
        bool knows_epoch = false;  // It has sent `epoch` back, and so has dropped the leases of earlier ones.
        std::set<LeaseKey> keys;   // What it may have cached. The lease on a key can have ended.
        // Of all its keys together (pb::LeaseConditions). With a directory's place_key() it has those above as well.
        std::set<LeaseKey> conditions;
        uint64_t all_until_us = 0;             // The lease on each of its keys lasts at least until then.
        std::map<LeaseKey, uint64_t> renewed;  // The ends of the leases that were renewed alone since.
        uint64_t until_us = 0;                 // None of its leases lasts longer.
        uint64_t charged_us = 0;               // When it last ended a recall,
        uint64_t charged_delay_us = 0;         // and its delay_us() at that time.
        uint64_t asked_us = 0;                 // When its latest query arrived.
        uint64_t heard_index = 0;              // It has acknowledged the changes up to here.
        uint64_t recalled_index = 0;           // Its leases are not renewed until it has acknowledged this entry.
        InodeFilter cached;                    // The inodes that it was given or has declared.
        bool is_declared = false;              // `cached` has all inodes that the mount knows.
        bool awaits_lock = false;              // Its watch must report the end of a wait for a lock.
        std::map<uint64_t, std::vector<LeaseKey>> own_changes;  // By entry, until the mutation is answered.
    };
    struct Recall {
        // The entry that has caused it. 0: it recalls everything, which a holder acknowledges by knowing its epoch.
        uint64_t index = 0;
        uint64_t until_us = 0;        // The end of the last lease that it recalls.
        std::set<uint64_t> inodes;    // The inodes of the changed keys.
        std::set<uint64_t> sessions;  // The holders that have not acknowledged it. Never empty.
        std::set<LeaseKey> keys;      // The changed keys, without the directories that only have new times.
        uint64_t began_us = 0;        // When the entry was applied.
    };
    struct Contention {
        uint64_t session = 0;   // The session that has changed the key last.
        uint64_t last_us = 0;   // When it did.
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
    // Returns the keys of the response.
    std::vector<LeaseKey> lease_answer(uint64_t session, Holder& holder, const pb::Query& query,
                                       pb::QueryResult* result, uint64_t now_us);
    void begin_grant(uint64_t session, const Holder& holder, pb::ReadLeaseGrant* grant) const;
    bool has_room(const Holder& holder, uint64_t now_us);
    static void renew(Holder& holder, const pb::Query& query, const std::vector<LeaseKey>& answered,
                      pb::ReadLeaseGrant* grant, uint64_t now_us);
    void acknowledge(uint64_t session, uint64_t index, uint64_t now_us);
    void charge(uint64_t session, const Recall& recall, uint64_t now_us);
    void check_key_count() const;
    void begin_epoch(Holder& holder);
    void clear_keys(Holder& holder);

    uint64_t next_epoch_ = 1;
    std::map<uint64_t, Holder> holders_;  // By session.
    size_t key_count_ = 0;                // See invariant 4.
    std::map<uint64_t, Recall> recalls_;  // By the ids that blocking() returns.
    uint64_t next_recall_ = 1;
    uint64_t earlier_recall_ = 0;                // Of await_earlier_leases().
    uint64_t paused_until_us_ = 0;               // No lease is granted before this time; see recall_all().
    uint64_t swept_us_ = 0;                      // When expire() last looked at all holders.
    std::map<LeaseKey, Contention> contended_;   // The keys that were recalled, until they are quiet.
    uint64_t applied_index_ = 0;                 // The last entry that apply() has seen.
    std::map<LeaseKey, uint64_t> last_changes_;  // The entry that has changed each key last.
    uint64_t last_changes_after_ = 0;            // last_changes_ lacks the entries up to this one.
};

}  // namespace sandstore
