#include "services/cluster/job_lease.h"

#include "runtime/planted.h"

namespace sandstore::cluster {
namespace {

constexpr int kLeaseWritesMax = 8;  // Of one renewal.
constexpr uint64_t kTableRenewalsPerLifetime = 8;

}  // namespace

Task<bool> JobLease::renew() {
    const Deadline never(rows_.router());
    const Mutex::Lock turn = co_await renewals_.lock(never);
    const uint64_t sent_us = rows_.router().now_us();
    if (terms_.deletes_row && (!has_begun() || sent_us >= renewed_us_ + terms_.valid_us / kTableRenewalsPerLifetime)) {
        table_lease_ = co_await rows_.lease(table_lease_, terms_.valid_us);
        renewed_us_ = sent_us;
    }
    for (int writes = 0; writes < kLeaseWritesMax && !is_lost_; ++writes) {
        pb::ChangeRows request;
        if (!planted("job-lease-without-fencing")) add_condition(&request, terms_.key, token_);
        std::string value = terms_.encode(&request);
        add_put(&request, terms_.key, std::move(value), table_lease_);
        const pb::RowsChanged changed = co_await rows_.change(std::move(request));
        if (!changed.refused()) {
            token_ = changed.version();
            if (!terms_.deletes_row) renewed_us_ = sent_us;
            has_renewed_.notify_all();
            co_return true;
        }
        is_lost_ = changed.found().version() == 0 || !terms_.adopt || !terms_.adopt(changed.found());
        if (!is_lost_) token_ = changed.found().version();
    }
    co_return false;
}

Task<> JobLease::wait_until_held() {
    for (const Deadline never(rows_.router()); !is_held();) co_await has_renewed_.wait(never);
}

}  // namespace sandstore::cluster
