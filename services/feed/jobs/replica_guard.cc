#include "services/feed/jobs/replica_guard.h"

#include <algorithm>
#include <optional>
#include <stdexcept>

#include "runtime/check.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/sent_objects.h"
#include "services/feed/jobs/target_versioning.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kClockDriftMaxUs = 10'000'000;  // Between a target's nodes, and between the sites during a scan.

}  // namespace

ReplicaGuard::ReplicaGuard(const RunningRule& running, SiteComparer& comparer, const RuleHistory& history)
    : running_(running),
      rule_(running.rule),
      rule_id_(rule_id_of(running.job.name)),
      comparer_(comparer),
      history_(history) {}

bool ReplicaGuard::may_be_extra(const std::string& key) const {
    return std::ranges::any_of(running_.progress.found.extra_directories, [&](const std::string& directory) {
        return directory == kAnyDirectory || directory == directory_of_key(key);
    });
}

// The rule wrote the replica in a period that the source's disks no longer know, so the target has its only copy.
bool ReplicaGuard::is_from_lost_history(const Replica& replica, const Evidence& evidence) const {
    return !evidence.is_recorded && is_of_this_generation(replica) && history_.has_lost(replica.stamp.mark);
}

// --- Overwriting a replica

// After a rollback of its disks, the source has an older object than the one that it has sent, and no record of a
// change that explains this. Replacing the replica would lose the later write.
bool ReplicaGuard::is_ahead_of_source(const SourceObject& object, const Replica& replica,
                                      const Evidence& evidence) const {
    const bool is_unexplained = !evidence.may_have_changed || is_from_lost_history(replica, evidence);
    return is_unexplained && is_of_this_generation(replica) && replica.stamp.changed_us > object.changed_us();
}

// --overwrite-newer covers what the target had when the command ran, by the target's own clock. A later write would
// look covered if that clock was set back since, so the flag then lapses, and also when the first scan ends.
bool ReplicaGuard::is_released_by_operator(const Replica& replica) const {
    const uint64_t until_us = rule_.overwrites_until_us;
    if (until_us == 0) return false;
    const uint64_t expected_us = until_us + replica.read_us - std::min(replica.read_us, rule_.since_us);
    const uint64_t target_now_us = s3::parse_http_time(replica.header("date")).value_or(expected_us);
    const bool has_lapsed = !is_first_scan() || target_now_us + kClockDriftMaxUs < expected_us;
    if (has_lapsed && !planted("overwrite-newer-lasts")) return false;
    const uint64_t written_us = s3::whole_number(replica.header(s3::kChangeTimeHeader)).value_or(replica.written_us);
    const bool is_from_before_a_correction = written_us > target_now_us + kClockDriftMaxUs;
    return s3::whole_seconds(written_us) <= until_us || is_from_before_a_correction;
}

// A scan has found this replica of an earlier generation equal, so it holds nothing that a restored source has lost,
// and a file with an older modification time may follow it.
bool ReplicaGuard::was_equal_replica(const Replica& replica, const Evidence& evidence) const {
    return rule_.is_directory() && evidence.may_have_changed && is_own(replica) &&
           replica.stamp.changed_us < rule_.since_us && has_found_all_equal() && !may_be_extra(replica.key);
}

// A client that copies an old version over the current one copies its stamp too, and only Sandstore tells such a copy
// from a replica. Elsewhere the versions show it: the stamp occurs twice, and the source's object has arrived before.
// Sending that object again would undo the client's restore.
Task<bool> ReplicaGuard::is_restored_by_client(const SourceObject& object, const Replica& replica,
                                               const Evidence& evidence) {
    // A target also has old versions if its versioning is suspended, or could not be read when the job began.
    const bool shows_versions = replica.headers.contains(kVersionIdHeader) && !planted("restore-needs-versioning");
    if (!running_.keeps_versions && !shows_versions) co_return false;
    if (evidence.is_new_change || replica.lineage.has_origin()) co_return false;
    if (planted("restored-version-is-a-replica")) co_return false;
    const RemoteBucket::Versions earlier = co_await running_.target.earlier_versions(replica.key);
    const auto may_be_original = [&replica](const RemoteBucket::Version& version) {
        return replica.data.md5.empty() ? version.size == replica.data.size : version.etag == replica.etag;
    };
    if (std::ranges::none_of(earlier.versions, may_be_original)) co_return false;
    bool has_arrived = false;
    for (const RemoteBucket::Version& version : earlier.versions) {
        const std::optional<Replica> old = co_await running_.target.head(replica.key, version.id);
        if (!old) continue;
        if (has_arrived && old->header(kStampHeader) == replica.header(kStampHeader)) co_return true;
        has_arrived |= object.is_source_of(*old) && old->stamp.changed_us == object.changed_us();
    }
    co_return false;
}

// --- Overwriting a client's write

// The target's own rule in the other direction had sent this object, and it has not changed since.
Task<bool> ReplicaGuard::has_reached_source(const Replica& replica) {
    const uint64_t complete_us = sent_until_us(running_.target.sent(), replica.key);
    if (complete_us == 0) co_return false;
    const bool is_later = co_await comparer_.is_written_after(replica, complete_us);
    co_return !is_later;
}

// A directory may have been renamed at the target since its last report, which keeps the files' times.
Task<bool> ReplicaGuard::has_reached_source_by_new_report(const Replica& replica) {
    const bool was_sent = co_await has_reached_source(replica);
    if (!was_sent) co_return false;
    co_await running_.target.probe(true);
    co_return co_await has_reached_source(replica);
}

// The source once had the target's object, and a client has replaced it there, so no write is lost. Without a lineage
// the proof is a record from the past, and a source that looks older may have been restored since.
Task<bool> ReplicaGuard::is_ancestor(const SourceObject& object, const Replica& replica,
                                     const ObjectDifference& difference) {
    if (difference.ancestor != ObjectDifference::Ancestor::kUnknown)
        co_return difference.ancestor == ObjectDifference::Ancestor::kTarget;
    if (difference.is_target_newer) co_return false;
    if (replica.equal_in_generation == rule_.generation) co_return true;
    // The source's lineage knows the target's site, but not this write: it came later, whatever its time says.
    if (replica.write && object.version.has_lineage() && !object.version.has_file() &&
        std::ranges::none_of(object.version.lineage().seen(),
                             [&replica](const pb::SiteWrite& seen) { return seen.etag() == replica.etag; }))
        co_return false;
    // No client has written the source's object, which is a replica itself.
    if (!object.stamp.rule.empty()) co_return false;
    // The target's report rests on its clock and may be outdated, so it never suffices to destroy a write.
    if (!running_.keeps_versions) co_return false;
    const bool was_sent = co_await has_reached_source_by_new_report(replica);
    if (!was_sent) co_return false;
    co_return co_await stays_as_version(replica);
}

// If the target has had the source's data under this key, a client has replaced it there on purpose. A record in the
// journal does not disprove that: it may be read a second time after a crash, or only say that a file was touched.
Task<bool> ReplicaGuard::has_source_changed(const SourceObject& object, const Replica& replica,
                                            const Evidence& evidence) {
    if (!evidence.may_have_changed && !is_first_scan()) co_return false;
    const RemoteBucket::Versions earlier = co_await running_.target.earlier_versions(replica.key);
    for (const RemoteBucket::Version& version : earlier.versions) {
        const std::optional<Replica> old = co_await running_.target.head(replica.key, version.id);
        if (!old) continue;
        if (object.is_source_of(*old)) co_return false;
        const std::optional<bool> is_same = co_await comparer_.has_same_data(object, *old, UINT64_MAX);
        if (is_same != false) co_return false;
        if (is_of_this_generation(*old)) co_return true;  // The last replica.
    }
    co_return earlier.is_complete;
}

// If versioning was suspended since the job last asked, a write destroys the null version.
Task<bool> ReplicaGuard::stays_as_version(const Replica& replica) {
    const std::string_view id = replica.header(kVersionIdHeader);
    if (!id.empty() && id != "null") co_return true;
    const TargetVersioning versioning = co_await read_versioning(running_.target, rule_.target_prefix);
    co_return versioning.keeps_versions();
}

Task<bool> ReplicaGuard::may_replace_clients_write(const SourceObject& object, const Replica& replica,
                                                   const ObjectDifference& difference, const Evidence& evidence) {
    if (planted("clocks-decide-overwrites")) co_return !difference.is_written_later;
    const bool descends = co_await is_ancestor(object, replica, difference);
    if (descends) co_return true;
    // Both sides may have changed. The times only choose which of the two stays the current version.
    if (!running_.keeps_versions || difference.is_target_newer) co_return false;
    const bool has_changed = co_await has_source_changed(object, replica, evidence);
    if (!has_changed) co_return false;
    co_return co_await stays_as_version(replica);
}

void ReplicaGuard::set_aside(std::string_view reason) const {
    throw std::runtime_error(str_cat(reason, "; copy it back, delete it there, or run `sandstore s3 replicate resync ",
                                     running_.job.name, " --overwrite-newer`"));
}

Task<> ReplicaGuard::demand_replaceable(const SourceObject& object, const Replica& replica,
                                        const ObjectDifference& difference, const Evidence& evidence) {
    SANDSTORE_CHECK(difference.kind != ObjectDifference::Kind::kUnknown, replica.key, " has not been compared");
    const bool loses_something = difference.kind == ObjectDifference::Kind::kData || difference.loses_metadata;
    if (!loses_something || planted("replication-overwrites-newer")) co_return;
    constexpr std::string_view kNewer = "the target has a newer object";
    if (is_ahead_of_source(object, replica, evidence)) set_aside(kNewer);
    if (is_released_by_operator(replica)) co_return;
    if (replica.stamp.rule.empty() || difference.is_rewritten) {
        const bool is_allowed = co_await may_replace_clients_write(object, replica, difference, evidence);
        if (is_allowed) co_return;
        set_aside(difference.is_target_newer ? kNewer : "a client has written the target's object, which may be newer");
    }
    // The replica is from before a restore of the source, or from another source.
    if (difference.is_target_newer && !was_equal_replica(replica, evidence)) set_aside(kNewer);
    const bool is_restored = co_await is_restored_by_client(object, replica, evidence);
    if (is_restored) set_aside("a client has restored an old version at the target, which makes that newer");
}

bool ReplicaGuard::needs_record_of_equality(const SourceObject& object, const Replica& replica) const {
    if (running_.keeps_versions || !replica.stamp.rule.empty() || replica.equal_in_generation == rule_.generation)
        return false;
    return object.version.has_file() || !object.has_seen(replica);  // A write to a file removes its lineage.
}

// --- Deleting

Task<bool> ReplicaGuard::may_delete(const Replica& replica, const Evidence& evidence) {
    using Removal = Evidence::Removal;
    if (rule_.deletes && is_from_lost_history(replica, evidence))
        throw std::runtime_error("the replica is newer than the source, which was rolled back");
    if (evidence.removal == Removal::kNone) co_return false;  // A scan alone cannot tell a deletion from a loss.
    if (evidence.removal == Removal::kPruned) {
        if (is_own(replica) || planted("prune-deletes-the-last-copy")) co_return true;
        // An object that never reached the source was not deleted there, and the target has its only copy.
        const Task<bool> asking =
            running_.keeps_versions ? has_reached_source(replica) : has_reached_source_by_new_report(replica);
        co_return co_await asking;
    }
    SANDSTORE_CHECK(rule_.deletes, "the rule ", running_.job.name, " must not delete");
    // The source's delete was not meant for what a client or another rule has written.
    const bool is_foreign = !is_own(replica);
    // An earlier generation's replica may be newer than what a restored source has deleted.
    const bool may_be_newer = !is_of_this_generation(replica) && !has_found_all_equal();
    // A removed directory says nothing of a file that was deleted before, and whose replica was kept on purpose.
    const bool may_be_kept = evidence.removal == Removal::kWithTree && may_be_extra(replica.key) &&
                             !planted("tree-delete-reaches-into-the-past");
    co_return !is_foreign && !may_be_newer && !may_be_kept;
}

bool ReplicaGuard::delete_needs_confirmation(const Replica& replica, const Evidence& evidence) const {
    if (evidence.removal != Evidence::Removal::kPruned) return false;
    if (!is_own(replica)) return !running_.keeps_versions && !running_.target.is_sent_current();
    return !is_of_this_generation(replica) && sent_until_us(running_.target.sent(), replica.key) <= replica.written_us;
}

}  // namespace sandstore::feed
