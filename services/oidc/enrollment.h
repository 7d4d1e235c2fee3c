// Stores the user records of people at their first sign-on (services/access/people.h). Concurrent sign-ons share one
// log entry, so they cannot crowd out each other or other changes of the identities.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "services/access/gatekeeper.h"

namespace sandstore::oidc {

class Enrollment {
 public:
    using Done = std::function<void(pb::Status)>;

    explicit Enrollment(Gatekeeper& keeper) : keeper_(keeper) {}

    // Calls `done` once. OK: this node's directory has the person. EACCES: there is no space. Otherwise UNAVAILABLE.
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
    void audit(const pb::ChangeIdentities& change);

    Gatekeeper& keeper_;
    std::vector<Waiter> waiting_;  // While there are any, one attempt is in progress or scheduled.
    std::string last_failure_;
};

}  // namespace sandstore::oidc
