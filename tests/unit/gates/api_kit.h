// The API for identities over a table that takes each change at once. Also for the fuzzers.
#pragma once

#include <string>

#include "actors/root/identity_table.h"
#include "services/access/access_api.h"

namespace sandstore {

struct ApiKit {
    // As root; the code of the answer.
    uint32_t call(std::string_view method, std::string_view path, std::string_view json = "") {
        pb::AccessCall asked;
        asked.set_method(std::string(method));
        asked.set_path(std::string(path));
        asked.set_json(std::string(json));
        need = need_of(asked, directory);
        plan = plan_access_call(asked, *directory.account("root"), directory, key);
        commit(plan.change);
        return plan.reply.code();
    }
    void commit(const pb::ChangeIdentities& change) {
        if (!table.change(change, table.version() + 1).ok()) return;
        pb::Identities all;
        table.fill(directory.question(), &all);
        all.set_has_own_uids(has_own_uids);
        directory.update(all);
    }

    ClusterKey key{"the key of a cluster in a test.."};
    IdentityTable table;
    Directory directory;
    bool has_own_uids = false;  // From the next call on.
    Need need;                  // Of the last call,
    AccessPlan plan;            // and so is this.
};

}  // namespace sandstore
