#include "services/feed/jobs/object_copier.h"

#include "actors/objects/object_headers.h"
#include "runtime/async/job_runner.h"
#include "runtime/check.h"
#include "runtime/planted.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/spare_keys.h"

namespace sandstore::feed {

ObjectCopier::ObjectCopier(const RunningRule& running, SiteComparer& comparer, PendingDeletes& deletes,
                           SpareKeeper* spares)
    : running_(running),
      rule_(running.rule),
      comparer_(comparer),
      deletes_(deletes),
      spares_(spares),
      history_(running.progress, running.site.router.wall_us()),
      guard_(running, comparer, history_),
      writer_(running, comparer, history_) {
    SANDSTORE_CHECK(running.keeps_versions == (spares == nullptr), running.job.name,
                    " needs either versions or spares");
}

// It follows the read, so that what was read is not from a restored or recovered source.
Task<> ObjectCopier::verify_source(std::string key) {
    Site& site = running_.site;
    const FeedSummary summary = co_await verify(site.router, replication_feed(site, rule_), row_of(rule_.prefix + key));
    if (!summary.is_intact) throw Outage("the source was restored or recovered");
    if (!rule_.is_directory()) co_return;
    const bool exists = co_await source_exists(site, rule_);
    if (!exists) throw Outage("the source was deleted or moved");
}

// Until the job has started the rule again with spares, nothing would keep the data that a write replaces.
void ObjectCopier::demand_expected_versioning() const {
    if (running_.keeps_versions && !running_.target.keeps_versions())
        throw Outage("the target has stopped keeping versions");
}

// --- Objects that the source has

// Returns whether the key needs no write. It stores what the comparison has found out, if a later one needs that.
Task<bool> ObjectCopier::is_settled(const SourceObject& object, const Replica& replica,
                                    const ObjectDifference& difference) {
    VerifiedPair pair{.stamp = std::string(replica.header(kStampHeader))};
    // A rewritten replica is another writer's object from then on, also once the source has changed.
    if (difference.is_rewritten) co_await comparer_.verified().store(replica.key, pair);
    // An equal object gets this rule's stamp only so that it can be deleted, or need not be read again.
    const bool needs_stamp = (rule_.deletes && replica.stamp.rule != rule_id_of(running_.job.name)) ||
                             (difference.has_read_data && object.stamp.rule.empty() && !object.is_source_of(replica));
    if (difference.kind != ObjectDifference::Kind::kNone || needs_stamp) co_return false;
    const bool needs_row = difference.has_read_data || guard_.needs_record_of_equality(object, replica);
    pair = {etag_of(object.version), replica.etag, pair.stamp, object.is_source_of(replica), rule_.generation};
    if (needs_row) co_await comparer_.verified().store(replica.key, pair);
    co_return true;
}

// Returns an object under a renamed file's old key that has its data, so that the target can copy it.
Task<std::optional<Replica>> ObjectCopier::find_renamed(const SourceObject& object, std::string old_key,
                                                        uint64_t bytes_max) {
    const std::optional<Replica> current = co_await comparer_.read_target(old_key);
    if (!current) co_return std::nullopt;
    std::optional<bool> is_same = co_await comparer_.has_same_data(object, *current, bytes_max);
    if (is_same == true) co_return current;
    // With versions the keys keep no order, so in a rotation the old key may have its next file already.
    if (!running_.keeps_versions || object.data.size <= kSmallReplicaBytes) co_return std::nullopt;
    const RemoteBucket::Versions earlier = co_await running_.target.earlier_versions(old_key);
    if (earlier.versions.empty() || earlier.versions.front().size != object.data.size) co_return std::nullopt;
    const std::optional<Replica> previous = co_await running_.target.head(old_key, earlier.versions.front().id);
    if (previous) is_same = co_await comparer_.has_same_data(object, *previous, bytes_max);
    co_return is_same == true ? previous : std::nullopt;
}

// An overwrite is a loss, like a delete, if the source has less content afterwards: the object was emptied, or a file
// that had a replica of its own was renamed over it. Without versions, other data in the place of the old is a loss
// too. That takes a rule that deletes, because another rule's key may be unable to remove the spares.
Task<bool> ObjectCopier::is_content_lost(const SourceObject& object, const Replica& replica, bool is_renamed_replica) {
    const bool leaves_less = object.data.size == 0 || (is_renamed_replica && rule_.deletes);
    const bool counts_updates = spares_ != nullptr && rule_.deletes;
    if (!(leaves_less || counts_updates) || replica.data.size == 0 || planted("only-deletes-are-losses"))
        co_return false;
    const std::optional<pb::Attributes> moved = co_await comparer_.find_moved_file(replica, object);
    co_return !moved && (leaves_less || spares_->overwritten().note_overwrite(replica.key));
}

// Returns false if the replica needs a spare, but is larger than `bytes_max`.
Task<bool> ObjectCopier::preserve(const Replica& replica, const SourceObject& successor, bool is_loss,
                                  Attempt attempt) {
    if (replica.data.size == 0) co_return true;
    bool is_needed = is_loss || attempt.has_lost_keys;
    if (!is_needed) is_needed = co_await spares_->is_needed(replica, successor);
    if (!is_needed || replica.data.size > attempt.bytes_max) co_return !is_needed;
    co_await spares_->make(replica, attempt.id, is_loss, writer_);
    co_return true;
}

Task<bool> ObjectCopier::update(std::string key, const SourceObject& object, const std::optional<Replica>& replica,
                                Evidence evidence, Attempt attempt) {
    if (!object.version.key_check().empty()) throw std::runtime_error("it is encrypted with its client's key (SSE-C)");
    std::optional<Replica> equal;  // An object of the target that has the data already.
    Fields kept_headers;
    if (replica) {
        const ObjectDifference difference = co_await comparer_.compare(object, *replica, attempt.bytes_max);
        if (difference.kind == ObjectDifference::Kind::kUnknown) co_return false;
        const bool needs_no_write = co_await is_settled(object, *replica, difference);
        if (needs_no_write) co_return true;
        co_await guard_.demand_replaceable(object, *replica, difference, evidence);
        if (difference.kind != ObjectDifference::Kind::kData) equal = replica;
        // Metadata that only the target has may be a client's addition.
        const bool may_have_additions =
            difference.is_target_newer ||
            (replica->stamp.rule.empty() && difference.ancestor != ObjectDifference::Ancestor::kTarget);
        if (equal && may_have_additions) kept_headers = replica->headers;
        std::erase_if(kept_headers, [](const auto& header) { return !is_stored_header(header.first); });
    }
    if (object.data.size > attempt.bytes_max) co_return false;
    const bool replaces_data = replica && !equal;
    if (!equal && !evidence.moved_from.empty())
        equal = co_await find_renamed(object, evidence.moved_from, attempt.bytes_max);
    bool is_loss = false;
    if (replaces_data) is_loss = co_await is_content_lost(object, *replica, equal.has_value());
    if (replaces_data && spares_ != nullptr && !attempt.is_preserved) {
        const Task<bool> preserving = preserve(*replica, object, is_loss, attempt);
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
    if (replica && (!evidence.is_recorded || rule_.is_directory())) co_await verify_source(key);
    SANDSTORE_CHECK(!replaces_data || running_.keeps_versions || attempt.is_preserved, "nothing keeps the data of ",
                    key);
    demand_expected_versioning();
    const Task<> writing =
        equal ? writer_.copy_there(key, object, replica, *equal, kept_headers) : writer_.upload(key, object, replica);
    co_await writing;
    if (is_loss && spares_ == nullptr) deletes_.count_loss();  // A spare is counted as a pending delete.
    if (is_loss && spares_ != nullptr) spares_->overwritten().note_replaced(key);
    if (replica && spares_ != nullptr) spares_->unsent().note_written(key, attempt.gaps);
    co_return true;
}

// --- Objects that the source lacks

Task<> ObjectCopier::note_absence(const Replica& replica, Evidence evidence) {
    const bool is_allowed = co_await guard_.may_delete(replica, evidence);
    const PendingDelete reason{.moved_to = evidence.moved_to,
                               .needs_confirmation = guard_.delete_needs_confirmation(replica, evidence)};
    if (is_allowed) co_await deletes_.add(replica, reason);
}

Task<> ObjectCopier::delete_if_due(std::string key, const KeyState& state, uint64_t version) {
    const std::optional<PendingDelete> pending = co_await deletes_.find_due(key, version);
    if (!pending) co_return;
    // Whatever a client has written at the target since the delete was noted is not meant. No client writes a spare.
    const bool is_unchanged =
        state.replica && (is_spare_key(key) || (state.replica->etag == pending->etag &&
                                                state.replica->header(kStampHeader) == pending->stamp));
    const bool has_returned = state.object.has_value();
    if (is_unchanged && !has_returned) {
        SANDSTORE_CHECK(pending->ordered_us.has_value(), "a delete of ", running_.job.name, " overtakes other changes");
        const bool counts = co_await deletes_.is_unconfirmed_loss(key, *pending);
        co_await verify_source(key);
        demand_expected_versioning();
        try {
            co_await writer_.remove(*state.replica);
        } catch (const RemoteRefusal& refusal) {
            // The key of a rule that does not delete may lack the permission. The spare then stays as an extra object.
            if (rule_.deletes || !is_spare_key(key) || refusal.code != s3::kAccessDenied.http) throw;
        }
        if (counts) deletes_.count_loss();
    }
    co_await deletes_.drop(key, version);
}

}  // namespace sandstore::feed
