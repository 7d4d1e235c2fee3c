// Remembers that an object of the target has the data of a source object, where ETags and stamps cannot show it: at a
// target whose ETags are no hashes of the data, and for replicas whose stamps name no ETag. Such data is then read
// once, and not in every scan. At a target without versions, a row also shows that the source once had a client's
// object, which may therefore be replaced. A missing row costs that reading, or sets the key aside. Tasks throw
// cluster::Error.
#pragma once

#include "services/feed/jobs/replica.h"
#include "services/feed/jobs/replication_state.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// The rows verified/NAME/KEY. They outlast the rule's generations.
class VerifiedPairs {
 public:
    // `site` must outlive it.
    VerifiedPairs(Site& site, const std::string& rule_name) : site_(site), rows_(rows_of(rule_name)) {}

    static std::string rows_of(const std::string& rule_name);

    // Sets the replica's `equal_` fields, and proves or drops the stamp, as far as the key's row allows.
    Task<> apply_to(Replica* replica) const;
    Task<> store(std::string key, VerifiedPair pair) const;
    Task<> forget(const Replica& replica) const;

 private:
    Site& site_;
    const std::string rows_;
};

}  // namespace sandstore::feed
