// The replicated state behind the etcd gateway: keys with etcd's revisions, their history, and leases. TableState calls
// these functions for its rows. They are pure functions of the log, and each does a bounded amount of work.
//
// A table becomes a keyspace with its first ChangeKeyspace, if it is empty or was restored from a keyspace's backup.
// From then on nothing else may write to its rows.
#pragma once

#include <cstdint>

#include "actors/keyspace/backlog.h"
#include "actors/state/occasion.h"
#include "actors/table/row_table.h"
#include "messages/keyspace.pb.h"

namespace sandstore::keyspace {

bool is_open(const RowTable& table);

// Applies the request completely, or refuses it and changes no key or lease. Returns the work beyond changing rows.
uint64_t change(const pb::ChangeKeyspace& request, const Occasion& when, RowTable* table, Backlog* backlog,
                pb::KeyspaceResult* result);
// `clock_us` is the cluster clock at the newest command. Returns the work that it took.
uint64_t read(const pb::ReadKeyspace& request, const RowTable& table, const Backlog& backlog, uint64_t clock_us,
              pb::KeyspaceResult* result);
void prefetch(const pb::ChangeKeyspace& request, const RowTable& table);  // As ReplicatedState::prefetch().
// False while a query for events has to wait for its first revision.
bool can_answer(const pb::ReadKeyspace& request, const RowTable& table);

// The following functions require is_open(). `index` is that of the log entry that is being applied.

void pass_time(RowTable* table, uint64_t index, uint64_t clock_us);  // Before every command.
// Compacts the history. In format 2 it also renews leases, and is the only place where they expire (lease_renewals.h).
Backlog keep_house(RowTable* table, uint64_t index, uint64_t clock_us, const pb::ChangeKeyspace::Renewals& renewals);
void continue_backlog(RowTable* table, uint64_t index, Backlog* backlog);  // Until it is empty, before the next entry.
// After an entry that is no command, such as a new leader's first. Clients could not renew their leases during the
// election, so the next command renews all of them, as etcd's new leader does.
void note_election(RowTable* table, uint64_t index);
// After a forced recovery. Clients may have seen revisions that are lost: those are never used again, and watches fail
// as compacted.
void skip_lost_revisions(RowTable* table, uint64_t index);
uint64_t work_due_us(const RowTable& table, uint64_t clock_us);  // As ReplicatedState::work_due_us().

}  // namespace sandstore::keyspace
