#include "services/search/indexer/source_lease.h"

#include "runtime/hex.h"
#include "services/search/sources/waiting.h"

namespace sandstore::search {
namespace {

constexpr uint64_t kLeaseRenewalUs = 1'000'000;
constexpr uint64_t kLeaseValidUs = SourceLease::kExpiryUs - 500'000;
constexpr size_t kLeaseTokenBytes = 12;

}  // namespace

SourceLease::SourceLease(s3::Router& router, std::string uuid, SourceRecord previous)
    : record(std::move(previous)), router_(router), uuid_(std::move(uuid)) {
    record.node = router.world().dispatcher.node_id();
    record.token = to_hex(router.world().random(kLeaseTokenBytes));
    record.state = "starting";
    record.error.clear();
    renewer_.emplace(keep_renewing());
}

bool SourceLease::is_held() const {
    return !is_lost_ && renewed_us_ != 0 && router_.now_us() < renewed_us_ + kLeaseValidUs;
}

Task<> SourceLease::save() {
    const std::function<bool()> is_free = [this] { return !is_saving_; };
    co_await await_condition(router_, kWaitForever, is_free);
    const uint64_t sent_us = router_.now_us();
    std::optional<uint64_t> version;
    is_saving_ = true;
    try {
        if (!is_lost_) version = co_await write_source_record(router_, uuid_, record);
    } catch (const std::exception&) {
        is_saving_ = false;
        throw;
    }
    is_saving_ = false;
    is_lost_ = !version;
    if (is_lost_) s3::fail(s3::kUnavailable, "another node has taken over the job");
    record.version = *version;
    renewed_us_ = sent_us;
}

Task<> SourceLease::keep_renewing() {
    while (!is_lost_) {
        try {
            co_await save();
        } catch (const std::exception&) {
            // The job notices through is_held().
        }
        co_await router_.world().sleep(kLeaseRenewalUs);
    }
}

}  // namespace sandstore::search
