// The rows of a table that a front end keeps for itself. The first write creates the table; until then it reads as
// empty. All rows of one change must be in the table's first range. Tasks throw Error.
#pragma once

#include "runtime/task_owner.h"
#include "services/cluster/router.h"

namespace sandstore::cluster {

class Rows : public TaskOwner {
 public:
    // `router` must outlive this, and this its tasks.
    Rows(Router& router, std::string table) : TaskOwner("Rows"), router_(router), table_(std::move(table)) {}

    Router& router() const { return router_; }
    Task<pb::TableRow> get(std::string key) const;  // Its version is 0 if there is none.
    // The rows in [from, to).
    Task<std::vector<pb::TableRow>> list(std::string from, std::string to, bool keys_only) const;
    Task<pb::RowsChanged> change(pb::ChangeRows request) const;
    Task<pb::RowsChanged> remove(const std::string& key) const;
    // Gives the row `row.value()` in the leader's memory only (actors/frontend/row_heartbeats.h). Returns false if the
    // row's version or heartbeat is no longer that of `row`, or the leader does not accept it. Reads return that value.
    Task<bool> send_heartbeat(pb::TableRow row) const;
    // Renews a lease of the table or, with 0, starts one, and returns its id. Throws kInternalError if it has expired.
    Task<uint64_t> lease(uint64_t lease_id, uint64_t lifetime_us) const;

 private:
    Task<pb::MutationResult> mutate(Message request) const;

    Router& router_;
    const std::string table_;
};

void add_put(pb::ChangeRows* request, const std::string& key, std::string value, uint64_t lease_id = 0);
void add_removal(pb::ChangeRows* request, const std::string& key);
void add_condition(pb::ChangeRows* request, const std::string& key, uint64_t version);

}  // namespace sandstore::cluster
