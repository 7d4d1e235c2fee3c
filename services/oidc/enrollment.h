// Stores the user records of people at their first sign-on (services/access/people.h). Concurrent sign-ons share one
// log entry, so they cannot crowd out each other or other changes of the identities.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "services/access/gatekeeper.h"

namespace sandstore::oidc {

// Sends a change of people's records to the root group, and audits the users that it adds and removes.
void store_people(Gatekeeper& keeper, const pb::ChangeIdentities& change, std::function<void(const pb::Status&)> done);

class Enrollment {
 public:
    using Done = std::function<void(pb::Status)>;

    // `is_for_owners` is as in plan_people().
    Enrollment(Gatekeeper& keeper, bool is_for_owners) : keeper_(keeper), is_for_owners_(is_for_owners) {}

    // Calls `done` once. OK: is_enrolled() holds on this node. EACCES: there is no space. Otherwise UNAVAILABLE.
    void add(std::string name, Json::Value record, Done done);

 private:
    struct Waiter {
        std::string name;
        Json::Value record;
        uint64_t until_us = 0;
        Done done;
    };

    void attempt();
    void store(bool is_current);

    Gatekeeper& keeper_;
    const bool is_for_owners_;
    std::vector<Waiter> waiting_;  // While there are any, one attempt is in progress or scheduled.
    std::string last_failure_;
};

}  // namespace sandstore::oidc
