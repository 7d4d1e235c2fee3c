#include "services/feed/jobs/object_copier.h"

#include "actors/objects/object_headers.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/sent_objects.h"
#include "services/feed/jobs/spare_keys.h"

namespace sandstore::feed {

ObjectCopier::ObjectCopier(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes,
                           UnsentData& unsent)
    : running_(running),
      rule_(running.rule),
      rule_id_(rule_id_of(running.job.name)),
      comparer_(comparer),
      deletes_(deletes),
      unsent_(unsent),
      history_(running.progress, running.site.router.wall_us()),
      writer_(running, comparer, history_) {}

// It follows the read, so that what was read is not from a restored or recovered source.
Task<> ObjectCopier::verify_source(std::string key) {
    Site& site = running_.site;
    const FeedSummary summary = co_await verify(site.router, replication_feed(site, rule_), row_of(rule_.prefix + key));
    if (!summary.is_intact) throw Outage("the source was restored or recovered");
    if (!rule_.is_directory()) co_return;
    const bool exists = co_await source_exists(site, rule_);
    if (!exists) throw Outage("the source was deleted or moved");
}

bool ObjectCopier::is_from_lost_history(const Replica& replica, const Evidence& evidence) const {
    return !evidence.is_recorded && replica.stamp.generation == rule_.generation &&
           history_.has_lost(replica.stamp.mark);
}

bool ObjectCopier::may_be_extra(const std::string& key) const {
    return std::ranges::any_of(running_.progress.found.extra_directories, [&](const std::string& directory) {
        return directory == kAnyDirectory || directory == directory_of_key(key);
    });
}

// --- Objects that the source has

void ObjectCopier::demand_older(const SourceObject& object, const Replica& replica, const ObjectDifference& difference,
                                const Evidence& evidence) const {
    const bool loses_something = difference.kind == ObjectDifference::Kind::kData || difference.loses_metadata;
    // A scan has found this replica of an earlier generation equal, so a file with an older time may follow it.
    const bool was_equal = rule_.is_directory() && evidence.may_have_changed && !difference.is_rewritten &&
                           replica.stamp.rule == rule_id_ && replica.stamp.changed_us < rule_.since_us &&
                           running_.progress.scanned_us && !running_.progress.has_set_aside &&
                           !may_be_extra(replica.key);
    const bool is_newer = difference.is_target_newer && !was_equal && replica.written_us > rule_.overwrites_until_us;
    // The source's disks were rolled back.
    const bool is_ahead = (!evidence.may_have_changed || is_from_lost_history(replica, evidence)) &&
                          replica.stamp.generation == rule_.generation &&
                          replica.stamp.changed_us > object.changed_us();
    if (!loses_something || (!is_newer && !is_ahead) || planted("replication-overwrites-newer")) return;
    throw std::runtime_error(
        str_cat("the target has a newer object; copy it back, or run `sandstore s3 replicate resync ",
                running_.job.name, " --overwrite-newer`"));
}

// Returns false if the replica needs a spare, but is larger than `bytes_max`.
Task<bool> ObjectCopier::preserve(const Replica& replica, const SourceObject& successor, Attempt attempt) {
    if (replica.data.size == 0 || planted("replicas-change-in-any-order") || planted("no-spares")) co_return true;
    bool is_needed = attempt.has_lost_keys;
    if (!is_needed) is_needed = co_await unsent_.may_include(replica, successor.version.file().inode());
    if (!is_needed) is_needed = co_await comparer_.has_moved_and_changed(replica, successor);
    if (!is_needed || replica.data.size > attempt.bytes_max) co_return !is_needed;
    Replica spare = replica;
    spare.key = spare_key_for(replica.key, attempt.id + replica.etag, kObjectKeyBytesMax - rule_.target_prefix.size());
    // The first row covers a crash during the copy. The second one makes the delete wait for all changes until now.
    co_await deletes_.add(spare, replica.key, false);
    const std::optional<Replica> earlier = co_await running_.target.head(spare.key);
    if (!earlier) co_await writer_.copy_to_spare(replica, spare.key);
    co_await deletes_.add(spare, replica.key, false);
    co_return true;
}

// A rewritten replica is another writer's object from then on, also once the source has changed.
Task<> ObjectCopier::remember(const SourceObject& object, const Replica& replica, bool is_equal) {
    VerifiedPair pair{.stamp = std::string(replica.header(kStampHeader))};
    if (is_equal) pair = {etag_of(object.version), replica.etag, pair.stamp, object.is_source_of(replica)};
    return comparer_.verified().store(replica.key, std::move(pair));
}

Task<bool> ObjectCopier::update(std::string key, const SourceObject& object, const std::optional<Replica>& replica,
                                Evidence evidence, Attempt attempt) {
    if (!object.version.key_check().empty()) throw std::runtime_error("it is encrypted with its client's key (SSE-C)");
    const uint64_t bytes_max = attempt.bytes_max;
    std::optional<Replica> equal;
    Fields kept_headers;
    if (replica) {
        const ObjectDifference difference = co_await comparer_.compare(object, *replica, bytes_max);
        if (difference.kind == ObjectDifference::Kind::kUnknown) co_return false;
        // An equal object gets this rule's stamp only so that it can be deleted, or need not be read again.
        const bool needs_stamp =
            (rule_.deletes && replica->stamp.rule != rule_id_) ||
            (difference.has_read_data && object.stamp.rule.empty() && !object.is_source_of(*replica));
        const bool is_settled = difference.kind == ObjectDifference::Kind::kNone && !needs_stamp;
        if (difference.is_rewritten || (is_settled && difference.has_read_data))
            co_await remember(object, *replica, is_settled);
        if (is_settled) co_return true;
        demand_older(object, *replica, difference, evidence);
        if (difference.kind != ObjectDifference::Kind::kData) equal = replica;
        if (equal && difference.is_target_newer) kept_headers = replica->headers;
        std::erase_if(kept_headers, [](const auto& header) { return !is_stored_header(header.first); });
    }
    if (object.data.size > bytes_max) co_return false;
    if (replica && !equal && !attempt.is_preserved) {
        const Task<bool> preserving = preserve(*replica, object, attempt);
        const bool takes_time = !preserving.is_done();
        attempt.is_preserved = co_await preserving;
        if (!attempt.is_preserved) co_return false;
        if (takes_time) {  // The version that was read may be gone.
            const std::optional<SourceObject> latest = co_await comparer_.read_source(key);
            if (!latest) co_return true;
            if (latest->changed_us() != object.changed_us())
                co_return co_await update(key, *latest, replica, evidence, attempt);
        }
    }
    if (!equal && !evidence.moved_from.empty()) {
        std::optional<Replica> earlier = co_await comparer_.read_target(evidence.moved_from);
        std::optional<bool> is_same;
        if (earlier) is_same = co_await comparer_.has_same_data(object, *earlier, bytes_max);
        if (is_same == true) equal = std::move(earlier);
    }
    if (replica && (!evidence.is_recorded || rule_.is_directory())) co_await verify_source(key);
    const Task<> writing =
        equal ? writer_.copy_there(key, object, replica, *equal, kept_headers) : writer_.upload(key, object, replica);
    co_await writing;
    if (replica) unsent_.note_written(key, attempt.gaps);
    co_return true;
}

// --- Objects that the source lacks

Task<bool> ObjectCopier::may_delete(const Replica& replica, Evidence::Removal removal) {
    const RuleProgress& progress = running_.progress;
    if (removal == Evidence::Removal::kPruned) {
        if (replica.stamp.rule == rule_id_ || planted("prune-deletes-the-last-copy")) co_return true;
        // If the target had replicated this object to the source, it has been deleted there.
        const uint64_t complete_us = sent_until_us(running_.target.sent(), replica.key);
        if (complete_us == 0) co_return false;
        const bool is_later = co_await comparer_.is_written_after(replica, complete_us);
        co_return !is_later;
    }
    if (removal == Evidence::Removal::kNone || replica.stamp.rule != rule_id_) co_return false;
    SANDSTORE_CHECK(rule_.deletes, "the rule ", running_.job.name, " must not delete");
    // An earlier generation's replica may be newer than what the source has deleted, until a scan has found it equal.
    if (replica.stamp.generation != rule_.generation && (!progress.scanned_us || progress.has_set_aside))
        co_return false;
    if (removal == Evidence::Removal::kRecorded || planted("tree-delete-reaches-into-the-past")) co_return true;
    co_return !may_be_extra(replica.key);
}

Task<> ObjectCopier::note_absence(const Replica& replica, Evidence evidence) {
    if (rule_.deletes && is_from_lost_history(replica, evidence))
        throw std::runtime_error("the replica is newer than the source, which was rolled back");
    const bool is_allowed = co_await may_delete(replica, evidence.removal);
    // An extra replica of another generation may be the last copy of what a restored source has lost.
    const bool is_doubtful = evidence.removal == Evidence::Removal::kPruned && replica.stamp.rule == rule_id_ &&
                             replica.stamp.generation != rule_.generation &&
                             sent_until_us(running_.target.sent(), replica.key) <= replica.written_us;
    if (is_allowed) co_await deletes_.add(replica, evidence.moved_to, is_doubtful);
}

Task<> ObjectCopier::delete_if_due(std::string key, const KeyState& state, uint64_t version) {
    const std::optional<PendingDelete> pending = co_await deletes_.find_due(key, version);
    if (!pending) co_return;
    if (!state.object && state.replica &&
        (is_spare_key(key) ||
         (state.replica->etag == pending->etag && state.replica->header(kStampHeader) == pending->stamp))) {
        SANDSTORE_CHECK(pending->ordered_us.has_value(), "a delete of ", running_.job.name, " overtakes other changes");
        co_await verify_source(key);
        try {
            co_await writer_.remove(*state.replica);
        } catch (const RemoteRefusal& refusal) {
            // The key of a rule that does not delete may lack the permission. The spare then stays as an extra object.
            if (rule_.deletes || !is_spare_key(key) || refusal.code != s3::kAccessDenied.http) throw;
        }
        deletes_.count_deleted(*pending);
    }
    co_await deletes_.drop(key, version);
}

}  // namespace sandstore::feed
