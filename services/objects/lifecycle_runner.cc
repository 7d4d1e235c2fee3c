#include "services/objects/lifecycle_runner.h"

#include <functional>
#include <sstream>
#include <utility>

#include "actors/objects/feed_table.h"
#include "runtime/text.h"

namespace sandstore::s3 {
namespace {

// The row is "NODE running" or "NODE done SETTINGS_VERSION DAY ROWS_HASH DUE_US". It expires after a day, and backups
// leave it out.
constexpr const char* kLifecycleRows = "lifecycle/";
constexpr uint64_t kRenewalsPerTakeover = 4;

}  // namespace

uint64_t LifecycleRunner::today() const {
    return store_.router().wall_us() / store_.options().day_us;
}

Task<std::optional<LifecycleRunner::Result>> LifecycleRunner::run(BucketPointer bucket, uint32_t level,
                                                                  uint64_t rows_hash) {
    // A pass that is stuck at one page starts again each day, or the keys before that page would never expire.
    const bool is_stuck = has_failed_ && advanced_day_ != today();
    if (!has_unfinished_pass() || own_->settings_version != bucket->version || is_stuck) {
        key_ = kLifecycleRows + bucket->table();
        own_ = Result{.pass = {}, .settings_version = bucket->version, .day = today(), .rows_hash = rows_hash};
        cursor_ = {};
        advanced_day_ = today();
        lease_.reset();
        renew_at_us_ = 0;
    }
    is_done_ = false;
    bool may_run = true;
    if (is_long()) may_run = co_await hold_lease();
    if (may_run) {
        const std::function<Task<bool>()> between_pages = std::bind_front(&LifecycleRunner::may_continue, this);
        has_failed_ = true;
        is_done_ = co_await apply_lifecycle(store_, bucket, level, &cursor_, between_pages);
    }
    has_failed_ = false;
    if (others_) {
        own_.reset();
        co_return std::exchange(others_, std::nullopt);
    }
    if (!is_done_) co_return std::nullopt;
    own_->pass = cursor_.pass;
    if (lease_ && !cursor_.pass.must_repeat) {
        renew_at_us_ = 0;
        co_await hold_lease();
    }
    co_return std::exchange(own_, std::nullopt);
}

Task<bool> LifecycleRunner::may_continue() {
    advanced_day_ = today();
    if (!is_long()) co_return true;
    co_return co_await hold_lease();
}

// Returns false if another gateway runs the pass, or has finished it.
Task<bool> LifecycleRunner::hold_lease() {
    Router& router = store_.router();
    const uint64_t asked_us = router.now_us();
    if (asked_us < renew_at_us_) co_return true;
    try {
        if (!lease_) {
            const cluster::Rows rows(router, kFeedTable);
            const pb::TableRow row = co_await rows.get(key_);
            watch_.note(row.version(), row.heartbeat(), router.now_us());
            std::istringstream fields(row.value());
            std::string node, state;
            Result done;
            fields >> node >> state >> done.settings_version >> done.day >> done.rows_hash >> done.pass.due_us;
            if (fields && done.settings_version == own_->settings_version && done.day >= own_->day &&
                done.day <= today()) {
                done.pass.listed = UINT64_MAX;  // Unknown, but not short.
                others_ = done;
                co_return false;
            }
            if (state == "running" && node != router.world().dispatcher.node_id() &&
                !watch_.has_expired(asked_us, kRenewalsPerTakeover * renewal_us_))
                co_return false;
            cluster::JobLease::Terms terms;
            terms.key = key_;
            terms.valid_us = store_.options().day_us;
            terms.deletes_row = true;
            terms.encode = [this](pb::ChangeRows*) { return encode(); };
            lease_.emplace(rows, std::move(terms), row.version());
        }
        const bool is_held = co_await lease_->renew();
        if (!is_held) {
            lease_.reset();
            co_return false;
        }
    } catch (const Error&) {
        lease_.reset();  // It may have expired. The next attempt reads the row again.
    }
    renew_at_us_ = router.now_us() + renewal_us_;
    co_return true;
}

std::string LifecycleRunner::encode() const {
    const std::string& node = store_.router().world().dispatcher.node_id();
    if (!is_done_) return node + " running";
    return str_cat(node, " done ", own_->settings_version, " ", own_->day, " ", own_->rows_hash, " ",
                   cursor_.pass.due_us);
}

}  // namespace sandstore::s3
