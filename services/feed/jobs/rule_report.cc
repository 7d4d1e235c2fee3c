#include "services/feed/jobs/rule_report.h"

#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/pair_comparer.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint32_t kExactPendingMax = 100;
constexpr size_t kComparedAtOnce = 16;
constexpr uint64_t kDiffPageUs = 5'000'000;
constexpr uint64_t kDiffReadUs = 20'000'000;  // For the data of one object. The client waits for a minute.

struct KeyDifference {
    std::string kind;  // Empty: none.
    std::string detail = {};
};

class DiffPage {
 public:
    DiffPage(Site& site, const std::string& name, const ReplicationRule& rule, KnownTarget known)
        : site_(site),
          rule_(rule),
          rows_(delete_rows_of(name, rule)),
          target_(site, rule, std::move(known)),
          comparer_(site, name, rule, target_) {}

    Task<Json::Value> run(std::string after) {
        const Deadline deadline(site_.router, kDiffPageUs);
        if (!target_.known().cluster.empty()) co_await target_.probe();  // A paused rule's address may be gone.
        ListedPage page = co_await comparer_.list_both(std::move(after));
        uint64_t equal = 0;
        for (auto next = page.keys.begin(); next != page.keys.end();) {
            std::list<std::pair<std::string, Task<KeyDifference>>> group;
            for (; next != page.keys.end() && group.size() < kComparedAtOnce; ++next)
                group.emplace_back(next->first, compare(next->first));
            for (const auto& one : group) {
                const KeyDifference difference = co_await one.second;
                difference.kind.empty() ? static_cast<void>(++equal) : add(one.first, difference);
            }
            if (!deadline.has_passed()) continue;
            page.last = group.back().first;
            break;
        }
        for (const pb::ObjectsRead::Skipped& name : page.skipped) {
            if (!page.last || name.path() <= page.last)
                add(name.path(), {name.has_data() ? "missing" : "skipped", name.reason()});
        }
        Json::Value result;
        result["equal"] = equal;
        result["differences"] = differences_;
        if (page.last) result["after"] = s3::url_encode(*page.last);
        co_return result;
    }

 private:
    void add(const std::string& key, const KeyDifference& difference) {
        Json::Value& entry = differences_.append(Json::Value());
        entry["key"] = escape_invalid_utf8(key);
        entry["kind"] = difference.kind;
        entry["detail"] = escape_invalid_utf8(difference.detail);
    }

    Task<KeyDifference> compare(std::string key) {
        KeyDifference difference{"unverified", "the comparison takes too long"};
        try {
            co_await ends_before(Deadline(site_.router, kDiffReadUs), classify(std::move(key), &difference));
        } catch (const std::runtime_error& error) {
            difference.detail = error.what();
        }
        co_return difference;
    }

    Task<> classify(std::string key, KeyDifference* result) {
        const KeyState state = co_await comparer_.read_both(key);
        if (!state.object) {
            const Document pending = co_await site_.get(rows_ + key);
            *result = {!state.replica ? "" : pending.version != 0 ? "deleting" : "extra"};
        } else if (!state.object->version.key_check().empty()) {
            *result = {"missing", "encrypted with its client's key (SSE-C)"};
        } else if (!state.replica) {
            *result = {"missing"};
        } else {
            ObjectDifference found = co_await comparer_.compare(*state.object, *state.replica, UINT64_MAX);
            if (found.kind == ObjectDifference::Kind::kNone) {
                co_await comparer_.compare_metadata(*state.object, *state.replica, &found);
                if (!found.loses_metadata) found = {};
            }
            const bool is_newer =
                found.is_target_newer || (state.replica->stamp.generation == rule_.generation &&
                                          state.replica->stamp.changed_us > state.object->changed_us());
            const bool is_data = found.kind == ObjectDifference::Kind::kData;
            *result = {is_newer && (is_data || found.loses_metadata) ? "newer" : "different",
                       is_data ? "" : "only metadata"};
            if (found.kind == ObjectDifference::Kind::kNone) *result = {};
        }
    }

    Site& site_;
    const ReplicationRule& rule_;
    const std::string rows_;
    RemoteBucket target_;
    SiteComparer comparer_;
    Json::Value differences_ = Json::arrayValue;
};

Task<Json::Value> pair_differences(Site& site, ReplicationRule rule, KnownTarget known, std::string after) {
    RemoteBucket peer(site, rule, std::move(known));
    co_await peer.probe();
    // Either bucket may have been restored or created again since the rule began.
    const PeerReport report = co_await describe_peer(peer);
    const s3::BucketPointer bucket = co_await site.store.buckets().find(rule.bucket);
    rule.first_site = std::max<uint64_t>(1, bucket->settings.pairing().first_site());
    rule.peer_first_site = std::max<uint64_t>(2, report.first_site);
    PairComparer comparer(site, rule, peer);
    const PairedPage page = co_await comparer.read_page(std::move(after));
    Json::Value result;
    Json::Value& differences = result["differences"] = Json::arrayValue;
    for (const auto& [key, state] : page.keys) {
        const size_t unsent = plan_transfers(state.own, state.peer).size();
        const size_t awaited = plan_transfers(state.peer, state.own).size();
        if (unsent + awaited == 0 && have_same_current(state.own, state.peer)) continue;
        Json::Value& entry = differences.append(Json::Value());
        entry["key"] = escape_invalid_utf8(key);
        entry["kind"] = unsent != 0 ? "missing" : awaited != 0 ? "extra" : "different";
        entry["detail"] = unsent + awaited == 0 ? "one site has deleted a version for good"
                                                : str_cat(unsent, " changes to send, ", awaited, " to receive");
    }
    result["equal"] = uint64_t{page.keys.size() - differences.size()};
    if (page.last) result["after"] = s3::url_encode(*page.last);
    co_return result;
}

}  // namespace

// Work moves from the journal and the requests to the job's state, and from there to the pending deletes. They are read
// in this order, so no work from before this request is overlooked.
Task<Json::Value> rule_status(Site& site, std::string name, Document definition, uint32_t conflicts_max) {
    const auto rule = read_state<ReplicationRule>(definition.json);
    FeedSummary summary{.is_intact = false};
    try {
        const bool has_source = co_await source_exists(site, rule);
        if (has_source) summary = co_await summarize(site.router, replication_feed(site, rule));
    } catch (const cluster::Error&) {
        // The job reports why.
    }
    const Document requests = co_await site.get(request_row_of(name, rule));
    const Document lease = co_await site.get(str_cat(kLeaseRows, kReplication, "/", name));
    const Documents deletes = co_await site.list_page(delete_rows_of(name, rule), "", kExactPendingMax);
    const RuleProgress progress = progress_in(lease, rule);

    Json::Value entry = job_status(kReplication, name, definition, lease);
    if (entry["state"] == "following") {
        const bool is_outdated = co_await may_be_rolled_back(site, progress);
        if (read_state<RuleRequests>(requests.json).scan > progress.finished_request.value_or(UINT64_MAX))
            entry["state"] = "scanning";
        if (read_state<RuleRequests>(requests.json).both_ways > progress.pair.verified_request)
            entry["state"] = "scanning";
        if (is_outdated) entry["state"] = "starting";
    }
    if (entry["state"] != "scanning") entry["backlog"] = summary.backlog;
    entry["source"] = rule.source;
    const bool is_job_current = lease.json["defined"].asUInt64() == definition.version;
    if (!is_job_current || !entry.isMember("notice")) entry["notice"] = rule.notice;
    const KnownTarget known = latest_known_target(rule, progress);
    entry["target_address"] = known.detour.empty() ? rule.url : known.detour;
    entry["bandwidth"] = rule.bandwidth;
    entry["delete"] = rule.deletes;
    entry["delete_delay_ms"] = rule.delete_delay_us / 1000;
    entry["delete_limit"] = rule.delete_limit;
    entry["failures"] = Json::objectValue;
    for (const auto& [key, error] : progress.failures) entry["failures"][key] = error;
    const uint64_t pending = std::max(deletes.size(), deletes.size() < kExactPendingMax ? 0 : progress.deletes.pending);
    entry["pending_deletes"] = pending;
    entry["held_deletes"] = std::min(pending, entry["held_deletes"].asUInt64());
    entry["open_files"] = summary.open_files;
    entry["lag_ms"] = std::max(entry["lag_ms"].asUInt64(), (summary.clock_us - summary.open_since_us) / 1000);
    entry["extra"] = progress.found.extra;
    entry["skipped"] = progress.found.skipped;
    entry["verified_at_ms"] = progress.verified_us / 1000;
    entry["in_sync"] = summary.is_intact && entry["state"] == "following" &&
                       summary.backlog + summary.open_files + pending + entry["set_aside"].asUInt64() == 0;
    entry["two_way"] = rule.is_two_way;
    if (!rule.is_two_way) co_return entry;
    const OpenConflicts conflicts = co_await read_conflicts(site, name, conflicts_max);
    entry["conflicts"] = conflicts.count;
    entry["latest_conflicts"] = conflicts.newest;
    entry["different"] = progress.found.different;
    entry["delete"] = true;
    entry["in_sync"] = entry["in_sync"].asBool() && progress.pair.is_peer_following;
    co_return entry;
}

Task<Json::Value> rule_differences(Site& site, std::string name, Document definition, std::string after) {
    auto rule = read_state<ReplicationRule>(definition.json);
    co_await bind_source(site, &rule);  // It may have been restored under its name.
    const KnownTarget known = co_await read_known_target(site, name, rule);
    try {
        if (rule.is_two_way) co_return co_await pair_differences(site, rule, known, s3::url_decode(after));
        DiffPage page(site, name, rule, known);
        co_return co_await page.run(s3::url_decode(after));
    } catch (const cluster::Error&) {
        throw;
    } catch (const std::runtime_error& error) {
        cluster::fail(s3::kInvalidRequest, str_cat("cannot list ", rule.target, ": ", error.what()));
    }
}

}  // namespace sandstore::feed
