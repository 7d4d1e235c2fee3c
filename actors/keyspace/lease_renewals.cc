#include "actors/keyspace/lease_renewals.h"

#include <algorithm>

namespace sandstore::keyspace {

void LeaseRenewals::answer(const pb::ReadKeyspace& query, uint64_t clock_us, pb::KeyspaceResult* result) {
    const uint64_t ttl_us = static_cast<uint64_t>(result->lease().grantedttl()) * 1'000'000;
    const auto found = renewals_.find(result->lease().id());
    const bool is_known = found != renewals_.end();
    const uint64_t expiry_us = std::max(result->lease_expiry_us(), is_known ? found->second.clock_us + ttl_us : 0);
    result->set_lease_left_us(std::min(ttl_us, expiry_us - std::min(expiry_us, clock_us)));
    if (!query.renews() || expiry_us <= clock_us || (!is_known && size() >= kLeasesMax)) return;
    renewals_[result->lease().id()] = {clock_us, false};
    has_clients_ = true;
    result->set_renewed(true);
}

pb::ChangeKeyspace::Renewals LeaseRenewals::propose() {
    pb::ChangeKeyspace::Renewals batch;
    for (auto& [lease, renewal] : renewals_) {
        renewal.is_proposed = true;
        auto* added = batch.add_leases();
        added->set_lease(lease);
        added->set_clock_us(renewal.clock_us);
    }
    return batch;
}

void LeaseRenewals::note_applied() {
    std::erase_if(renewals_, [](const auto& entry) { return entry.second.is_proposed; });
}

}  // namespace sandstore::keyspace
