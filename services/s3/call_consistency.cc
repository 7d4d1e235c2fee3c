// x-sandstore-consistency: the request's word goes before the bucket's (docs/reference/s3-api.md).
#include "services/access/records.h"
#include "services/s3/call.h"
#include "services/s3/forced_delete.h"
#include "services/s3/import_operations.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {

Task<> Call::find_bucket(bool is_needed, bool only_reads) {
    authorization_->operation = operation;
    authorization_->lineage = requested_lineage(operation, request.header(kLineageHeader));
    asked_ = consistency_called(request.header("x-sandstore-consistency"));
    // Who has only a URL must not choose to be judged by an old ACL, or to have every copy read.
    if (only_reads && !is_signed_in_header() && asked_ != pb::CONSISTENCY_QUORUM) asked_ = {};
    lost_partner_ = co_await store.router().lost_partner();
    if (!only_reads) begin_writing();
    if (!only_reads && !request.key.empty() && request.method != "DELETE") store.quotas().read_ahead(request.bucket);
    // Nobody but root chooses to be judged by an old policy.
    if (only_reads && (!lost_partner_.empty() ||
                       (asked_ == pb::CONSISTENCY_ONE && user_ == kRootUser && !is_session_token(guest_.access_key)))) {
        settings_reading.level = pb::CONSISTENCY_ONE;
    }
    if (is_needed) bucket = co_await store.buckets().find(request.bucket, &settings_reading);
    bucket.set_guard(authorization_);
    if (bucket) demand_admitted(*this, *bucket);
    if (authorization_->lineage.has_origin() && !may_show(kReplicateAction)) authorization_->lineage.Clear();
    authorization_->set_stale_settings(settings_reading.level == pb::CONSISTENCY_ONE);
    if (operation == "DeleteObjects" || (request.method == "DELETE" && bucket && is_forced_delete(*this)))
        authorization_->set_independent_keys();
    if (!only_reads) co_return;
    const pb::Consistency level = asked_ == pb::CONSISTENCY_DEFAULT && bucket ? bucket->settings.reads() : asked_;
    reading.level = level == pb::CONSISTENCY_DEFAULT ? settings_reading.level : level;
    if (reading.level != pb::CONSISTENCY_ONE) demand_partner();
}

void Call::demand_partner() const {
    if (lost_partner_.empty()) return;
    fail(kUnavailable,
         str_cat("The cluster has two nodes, and ", lost_partner_,
                 " is unreachable. Until it returns, writes are rejected and reads use a single replica."));
}

void Call::begin_writing() {
    reading = settings_reading = {};
    authorization_->set_stale_settings(false);
    demand_partner();
}

pb::Acknowledge Call::acknowledge() const {
    const pb::Consistency usual = bucket->settings.writes();
    const pb::Consistency level = asked_ == pb::CONSISTENCY_DEFAULT ? usual : asked_;
    if (level == pb::CONSISTENCY_ALL) return pb::ACKNOWLEDGE_ALL;
    // It can lose what was acknowledged: that is for who owns the bucket to allow.
    return level == pb::CONSISTENCY_ONE && usual == level ? pb::ACKNOWLEDGE_ONE : pb::ACKNOWLEDGE_QUORUM;
}

void Call::tell_consistency() {
    if (!lost_partner_.empty()) add_header("x-sandstore-degraded", lost_partner_ + " is lost: read-only");
    if (reading.level == pb::CONSISTENCY_ALL) add_header("x-sandstore-consistency", "all");
    if (reading.level != pb::CONSISTENCY_ONE && settings_reading.level != pb::CONSISTENCY_ONE) return;
    add_header("x-sandstore-consistency", "one");
    const bool is_known = reading.staleness_us && settings_reading.staleness_us;
    add_header(
        "x-sandstore-staleness-ms",
        is_known ? str_cat(*std::max(reading.staleness_us, settings_reading.staleness_us) / 1000 + 1) : "unknown");
    if (object.modified_us() != 0)
        add_header("x-sandstore-version-age-ms", (wall_us() - std::min(wall_us(), object.modified_us())) / 1000);
}

}  // namespace sandstore::s3
