#include "services/cluster/job_lease.h"

#include "runtime/planted.h"

namespace sandstore::cluster {
namespace {

constexpr int kLeaseWritesMax = 8;  // Of one renewal.
constexpr uint64_t kTableRenewalsPerLifetime = 8;

}  // namespace

Task<bool> JobLease::send_heartbeat(std::string value) {
    pb::TableRow row;
    row.set_key(terms_.key);
    row.set_value(std::move(value));
    row.set_version(token_);
    has_sent_heartbeat_ = true;
    const bool is_accepted = co_await rows_.send_heartbeat(std::move(row));
    // Once the lease has expired, a takeover may be in flight, and only a write makes that fail.
    co_return is_accepted && (is_held() || planted("heartbeat-revives-job-lease"));
}

Task<bool> JobLease::extend(Renewal renewal) {
    const Deadline never(rows_.router());
    const Mutex::Lock turn = co_await renewals_.lock(never);
    if (renewal == Renewal::kWriteAfterHeartbeat && !has_sent_heartbeat_) co_return true;
    const uint64_t sent_us = rows_.router().now_us();
    if (terms_.deletes_row && (!has_begun() || sent_us >= renewed_us_ + terms_.valid_us / kTableRenewalsPerLifetime)) {
        table_lease_ = co_await rows_.lease(table_lease_, terms_.valid_us);
        renewed_us_ = sent_us;
    }
    for (int writes = 0; writes < kLeaseWritesMax && !is_lost_; ++writes) {
        pb::ChangeRows request;
        if (!planted("job-lease-without-fencing")) add_condition(&request, terms_.key, token_);
        std::string value = terms_.encode(&request);
        std::optional<std::string> durable;
        if (terms_.durable_part) durable = terms_.durable_part();
        if (renewal == Renewal::kHeartbeat && stored_ && durable == stored_ && sent_us < stored_us_ + kStoredAgeMaxUs) {
            const bool is_extended = co_await send_heartbeat(value);
            if (is_extended) {
                renewed_us_ = sent_us;
                co_return true;
            }
        }
        stored_.reset();
        add_put(&request, terms_.key, std::move(value), table_lease_);
        const pb::RowsChanged changed = co_await rows_.change(std::move(request));
        if (!changed.refused()) {
            token_ = changed.version();
            stored_ = std::move(durable);
            stored_us_ = sent_us;
            has_sent_heartbeat_ = false;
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

Task<> JobLease::wait_until_stored() {
    const uint64_t token = token_;
    try {
        if (has_sent_heartbeat_) co_await extend(Renewal::kWriteAfterHeartbeat);
    } catch (const Error&) {
        // The next renewal is a write too.
    }
    for (const Deadline never(rows_.router()); has_sent_heartbeat_ && token_ == token;)
        co_await has_renewed_.wait(never);
    co_await wait_until_held();
}

}  // namespace sandstore::cluster
