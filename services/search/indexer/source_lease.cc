#include "services/search/indexer/source_lease.h"

#include "runtime/hex.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kLeaseRenewalUs = 1'000'000;
constexpr uint64_t kLeaseValidUs = SourceLease::kExpiryUs - 500'000;
constexpr size_t kLeaseTokenBytes = 12;

}  // namespace

SourceLease::SourceLease(cluster::Router& router, const std::string& uuid, SourceRecord previous)
    : record(std::move(previous)), lease_(source_record_lease(router, uuid, &record, kLeaseValidUs)) {
    record.node = router.world().dispatcher.node_id();
    record.token = to_hex(router.world().random(kLeaseTokenBytes));
    record.state = "starting";
    record.error.clear();
    record.listed_position = 0;  // After a restore, the log may be shorter.
    renewer_.emplace(keep_renewing(router));
}

Task<> SourceLease::save() {
    const bool is_saved = co_await lease_.renew();
    if (!is_saved) cluster::fail(cluster::kUnavailable, "another node has taken over the job");
}

Task<> SourceLease::keep_renewing(const AsyncClock& clock) {
    while (!is_lost()) {
        try {
            co_await lease_.keep_alive();
        } catch (const std::exception&) {
            // The job notices through is_held().
        }
        co_await clock.sleep(kLeaseRenewalUs);
    }
}

}  // namespace sandstore::search
