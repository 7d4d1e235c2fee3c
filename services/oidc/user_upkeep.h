// Removes the people whose records have expired (services/access/people.h), and reports to health when the identities'
// space runs short. Every node does this. Their changes are compare-and-swaps, so they cannot harm each other.
#pragma once

#include <cstdint>
#include <string>

#include "services/access/gatekeeper.h"

namespace sandstore::oidc {

class UserUpkeep {
 public:
    explicit UserUpkeep(Gatekeeper& keeper);  // The keeper must own this, so that its timers end with it.
    UserUpkeep(const UserUpkeep&) = delete;

 private:
    void tick();
    void report();
    void sweep();

    Gatekeeper& keeper_;
    uint64_t measured_version_ = 0;  // Of the directory.
    std::string warning_;
    uint64_t next_sweep_us_ = 0;
};

}  // namespace sandstore::oidc
