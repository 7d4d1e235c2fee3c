// What the table s3.feed stores about a replication rule. Each type is read once from its JSON object and written back
// into the same object, so members that a later release has added stay.
#pragma once

#include <json/json.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "services/feed/jobs/known_target.h"

namespace sandstore::feed {

inline constexpr uint64_t kDefaultDeleteDelayUs = 10'000'000;
inline constexpr size_t kListedFailuresMax = 10;

// The row define/replication/NAME. Only commands change it. Times are by the wall clock.
struct ReplicationRule {
    // --- The source. All but the first field are as of the start of this generation.
    std::string source;  // s3://BUCKET[/PREFIX] or :/DIRECTORY.
    std::string bucket;
    std::string bucket_id;
    std::string prefix;
    std::string path;  // Of a directory, URL-encoded.
    uint64_t inode = 0;
    uint64_t birth_time_us = 0;
    std::string cluster;
    std::string place;  // See replication_rule.h.

    // --- The target
    std::string target;  // The whole URL.
    std::string url;     // Its scheme, host and port.
    std::string target_bucket;
    std::string target_prefix;
    std::string places;
    std::string target_sent;   // See sent_objects.h. As of before this rule filled the target's journal.
    KnownTarget known_target;  // As of the last command that asked the target.
    std::string notice;        // TargetVersioning::notice(), as of the last command that knew it.
    uint64_t kept_days = 0;    // The last --keep-versions that was given. 0: none, or it declined.
    std::string access_key;
    std::string secret;  // Encrypted.
    std::string region = "us-east-1";
    std::string ca;

    std::string generation;  // `add` and `resync` begin a new one, with a new subscription and no progress.
    uint64_t since_us = 0;
    // What the target had by this time of its own clock is replaced even if it is newer. 0: nothing is.
    uint64_t overwrites_until_us = 0;
    uint64_t complete_us = 0;  // As in RuleProgress, when it was paused.
    bool is_paused = false;
    uint64_t bandwidth = 0;  // Bytes per second. 0: no limit.

    bool deletes = false;
    uint64_t deletes_since_us = 0;  // Earlier deletions do not count. A change drops all pending deletes.
    uint64_t delete_delay_us = kDefaultDeleteDelayUs;
    uint64_t delete_limit = 0;  // Per hour, without a confirmation. 0: derived from the size of the source.

    // --- A two-way rule. It has no prefixes and no `deletes`. Its numbers are those of pb::BucketPairing.
    bool is_two_way = false;
    uint64_t pair = 0;
    uint64_t first_site = 0;
    uint64_t peer_first_site = 0;

    bool is_directory() const { return inode != 0; }
};

// The row request/NAME/GENERATION: what commands ask of the running job.
struct RuleRequests {
    uint64_t scan = 0;          // The number of the last requested scan.
    uint64_t prune = 0;         // The number of the last scan that is to delete extra objects.
    uint64_t confirmed_us = 0;  // Deletes that were noted before this time of the rule's clock are confirmed.
    uint64_t both_ways = 0;     // The number of the last scan for which a two-way rule also has the other site scan.
};

struct ScanFindings {
    uint64_t extra = 0;    // Objects that only the target has, other than pending deletes.
    uint64_t skipped = 0;  // Names of a directory that cannot be objects.
    uint64_t omitted = 0;  // The skipped names that are regular files or directories.
    // Of a pair: keys whose current versions stay different, because a site has deleted a version for good.
    uint64_t different = 0;
    // The directories that have extra objects, each with a final slash, or kAnyDirectory.
    std::vector<std::string> extra_directories = {};
};
inline constexpr const char* kAnyDirectory = "*";

struct RuleScan {
    std::optional<uint64_t> since_us;  // Changes may be missing from then on. Nothing: it is only a check.
    bool has_gap = false;              // The journal has lost changes.
    bool is_quick = false;             // It trusts the listings, except for objects written since the last scan.
    bool prunes = false;
    uint64_t request = 0;  // See RuleRequests.
    uint64_t started_us = 0;
    std::string after;  // All keys up to this one are done.
    ScanFindings found;
};

// Times are by the rule's clock, which runs only while the rule does. So a wrong wall clock shortens no delay.
struct DeleteProgress {
    uint64_t clock_us = 0;
    uint64_t pending = 0;
    bool is_held = false;
    uint64_t confirmed_us = 0;
    uint64_t recent = 0;  // The losses of content that have reached the target without a confirmation in this hour.
    uint64_t recent_since_us = 0;  // The start of that hour.
};

// Of a two-way rule (pair_link.h).
struct PairProgress {
    std::string restart;             // Drawn whenever this site's disks may have been rolled back.
    std::string peer_life;           // The last PeerReport::life that a scan has been requested for.
    uint64_t verified_request = 0;   // The last RuleRequests::both_ways whose scan the other site has finished.
    bool is_peer_following = false;  // As of the last report.
    uint64_t conflicts = 0;          // That are not confirmed.
};

// What a site tells the other one about its bucket and that bucket's two-way rule (pair_peer.h). It is not stored.
struct PeerReport {
    std::string cluster;
    std::string obstacle;  // Why the bucket cannot be paired. Empty: it can.
    std::string places;    // As in kPlacesHeader, without those of the two-way rule.
    uint64_t pair = 0;     // These two as in pb::BucketPairing.
    uint64_t first_site = 0;
    std::string life;  // Changes whenever the bucket may have lost writes.

    std::string rule;  // Its name. Empty: there is none.
    std::string state;
    std::string generation;
    std::string partner;          // The cluster that the rule writes to.
    uint64_t finished_scan = 0;   // As RuleProgress::finished_request.
    uint64_t requested_scan = 0;  // The number of the scan that this request has asked for. 0: none.
};

// The member `progress` of the row lease/replication/NAME. Only the job changes it.
struct RuleProgress {
    std::optional<RuleScan> scan;
    std::optional<RuleScan> next_scan;
    std::optional<uint64_t> scanned_us;        // The end of the last scan that was not quick.
    uint64_t verified_us = 0;                  // The start of the last finished scan.
    std::optional<uint64_t> finished_request;  // Of the last finished scan. Nothing: release 0.5 runs the job.
    ScanFindings found = {.extra_directories = {kAnyDirectory}};  // The result of the last finished scan.

    uint64_t proven_us = 0;  // As `verified_us`, but not set by release 0.6, which took every stamp for proof.
    // A full scan has stored the rows that ReplicaGuard::needs_record_of_equality() asks for.
    bool has_recorded_equality = false;

    std::optional<uint64_t> synced_us;            // The lag counts from here.
    uint64_t complete_us = 0;                     // All changes before this time have arrived or were set aside.
    bool has_set_aside = false;                   // Some keys keep failing, and are no longer in the journal.
    bool has_changes_aside = false;               // A key that is set aside came from the journal.
    std::map<std::string, std::string> failures;  // The first keys that are set aside, with their errors.
    std::optional<std::string> places;            // As of the last probe.
    std::optional<KnownTarget> known_target;      // As of the last probe that a Sandstore cluster has answered.

    uint64_t renewed_ms = 0;  // See rule_history.h.
    std::vector<std::vector<uint64_t>> pauses;

    uint64_t deletes_since_us = 0;  // Of the rule, as last seen.
    DeleteProgress deletes;
    PairProgress pair;
};

// The row delete/NAME/GENERATION-DELETES_SINCE_US/KEY. Times are by the rule's clock.
struct PendingDelete {
    std::string etag = {};      // Of the object that is meant.
    std::string stamp = {};     // The header of that object.
    std::string moved_to = {};  // The key to which the source has renamed the file, if any.
    bool needs_confirmation = false;
    bool is_loss = false;                       // The object is a spare of content that the source has lost.
    std::optional<uint64_t> size = {};          // Of the object. Release 0.6 does not store it.
    std::optional<uint64_t> file_time_us = {};  // As in DataTraits.
    uint64_t inode = 0;                         // Of the source's file. 0: unknown.
    uint64_t noted_us = 0;
    std::optional<uint64_t> ordered_us = {};  // When all earlier changes had arrived.
};

// The row verified/NAME/KEY: the objects with these ETags have the same data. Without ETags, the target's object has
// other data than its stamp describes.
struct VerifiedPair {
    std::string source_etag = {};
    std::string target_etag = {};
    std::string stamp = {};       // The header of the target's object.
    bool proves_stamp = false;    // That header describes the source's object.
    std::string generation = {};  // Of the rule that has found the objects equal. Empty: unknown.
};

// For the types of whole rows, and RuleProgress. A missing member keeps its default.
template <typename State>
State read_state(const Json::Value& json);
template <typename State>
void write_state(State state, Json::Value* json);

}  // namespace sandstore::feed
