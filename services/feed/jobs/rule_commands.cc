#include "services/feed/jobs/rule_commands.h"

#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/pair_peer.h"
#include "services/feed/jobs/pairing.h"
#include "services/feed/jobs/pending_deletes.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/rule_report.h"
#include "services/feed/jobs/target_versioning.h"
#include "services/feed/jobs/verified_pairs.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kRuleGenerationBytes = 6;
constexpr uint32_t kConfirmedRowsReadMax = 100;  // As many as a rule's report counts exactly.
constexpr uint64_t kStoredClockWaitUs = 5'000'000;
constexpr uint64_t kStoredClockPollUs = 100'000;

class RuleCommand {
 public:
    RuleCommand(Site& site, const Json::Value& request, Document* stored)
        : site_(site),
          request_(request),
          name_(request["name"].asString()),
          action_(request["action"].asString()),
          stored_(*stored),
          before_(read_state<ReplicationRule>(stored->json)),
          rule_(before_) {}

    Task<Json::Value> remove(const std::function<Task<>()>& save) {
        co_await guard_source(site_, before_, "");  // First, or a failure could leave a guard without a rule.
        rule_.known_target = co_await read_known_target(site_, name_, before_);
        stored_.json = Json::Value();
        co_await save();
        co_await end_generation();
        co_await site_.remove_all(delete_rows_of(name_));
        co_await site_.remove_all(VerifiedPairs::rows_of(name_));
        Json::Value response(Json::objectValue);
        Pairing pairing(site_, request_, &rule_, &response);
        if (rule_.is_two_way) co_await pairing.part();
        co_return response;
    }

    Task<Json::Value> change(const Documents& all, const std::function<Task<>()>& save) {
        if (action_ == "add") name_ends(all);
        const bool is_new = stored_.version == 0;
        const bool pairs = request_["two_way"].asBool();
        const bool begins = is_new || pairs || action_ == "resync" || request_["overwrite_newer"].asBool();
        Json::Value response(Json::objectValue);
        Pairing pairing(site_, request_, &rule_, &response);
        if (pairs && !is_new && !rule_.is_two_way) co_await demand_in_sync();
        rule_.is_two_way |= pairs;
        if (rule_.is_two_way) pairing.check_request();
        take_settings();
        if (action_ == "pause") co_await note_completeness();
        if (action_ == "resume") co_await demand_same_source();
        if (begins || action_ == "resume") rule_.target_sent.clear();
        if (begins) co_await bind_source(site_, &rule_);
        if (begins && rule_.is_two_way) co_await pairing.check_source(all);
        const bool has_new_access =
            request_.isMember("secret") || request_.isMember("access_key") || request_.isMember("region");
        const bool asks_target =
            begins || action_ == "resume" || has_new_access || request_.isMember("keep_versions_days");
        if (asks_target) co_await check_target();
        if (is_new) demand_unshared_target(all);
        if (pairs) co_await pairing.pair(peer_);
        if (action_ == "resync" && rule_.is_two_way) co_await pairing.resync(peer_);
        if (asks_target && !rule_.is_two_way) co_await settle_versioning(is_new, &response);
        if (begins) co_await begin_generation();
        write_state(rule_, &stored_.json);
        co_await save();
        if (begins && !is_new) co_await end_generation();
        const std::string guard = rule_.deletes ? name_ : "";
        co_await guard_source(site_, rule_, guard);
        co_return response;
    }

    Task<Json::Value> ask_job() {
        Document row = co_await site_.get(request_row_of(name_, rule_));
        const Document lease = co_await site_.get(str_cat(kLeaseRows, kReplication, "/", name_));
        auto requests = read_state<RuleRequests>(row.json);
        const RuleProgress progress = progress_in(lease, rule_);
        Json::Value response(Json::objectValue);
        if (rule_.is_two_way) Pairing(site_, request_, &rule_, &response).check_request();
        if (rule_.is_two_way && action_ == "confirm") {
            const uint64_t confirmed = co_await confirm_conflicts(site_, name_);
            response["confirmed_conflicts"] = confirmed;
            co_return response;
        }
        if (s3::is_among("confirm prune", action_) && (rule_.is_paused || lease.json["status"]["state"] == "stopped"))
            cluster::fail(kFeedConflict, str_cat("the rule ", name_, " is paused or stopped, so it deletes nothing"));
        // A client that keeps asking must not keep the rule scanning.
        const bool is_requested = requests.scan > progress.finished_request.value_or(0);
        if (action_ == "verify" && is_requested && !rule_.is_two_way) co_return response;
        if (action_ == "confirm") {
            const Confirmation confirmation = co_await confirm_pending(progress);
            requests.confirmed_us = confirmation.noted_before_us;
            response["confirmed"] = confirmation.deletes;
        } else {
            requests.scan = std::max(requests.scan, progress.finished_request.value_or(0)) + 1;
            if (action_ == "prune") requests.prune = requests.scan;
            if (rule_.is_two_way) requests.both_ways = requests.scan;
        }
        write_state(requests, &row.json);
        co_await site_.put(request_row_of(name_, rule_), row);
        co_return response;
    }

 private:
    struct Confirmation {
        uint64_t noted_before_us = 0;
        uint64_t deletes = 0;
    };

    // A rule's report counts rows that are newer than the stored clock. They are confirmed only once that clock has
    // passed them: after a crash, a confirmation ahead of it would cover deletes that nobody has seen.
    Task<Confirmation> confirm_pending(RuleProgress progress) {
        const Confirmation stored{progress.deletes.clock_us, progress.deletes.pending};
        const Documents rows = co_await site_.list_page(delete_rows_of(name_, rule_), "", kConfirmedRowsReadMax);
        if (rows.size() == kConfirmedRowsReadMax) co_return stored;
        Confirmation listed{stored.noted_before_us, rows.size()};
        for (const auto& row : rows) {
            const uint64_t noted_us = read_state<PendingDelete>(row.second.json).noted_us;
            listed.noted_before_us = std::max(listed.noted_before_us, noted_us + 1);
        }
        const uint64_t until_us = site_.router.now_us() + kStoredClockWaitUs;
        while (progress.deletes.clock_us < listed.noted_before_us) {
            if (site_.router.now_us() >= until_us) co_return stored;
            co_await site_.router.sleep(kStoredClockPollUs);
            const Document lease = co_await site_.get(str_cat(kLeaseRows, kReplication, "/", name_));
            progress = progress_in(lease, rule_);
        }
        co_return listed;
    }

    void take_settings() {
        rule_.access_key = request_.get("access_key", rule_.access_key).asString();
        rule_.region = request_.get("region", rule_.region).asString();
        rule_.ca = request_.get("ca", rule_.ca).asString();
        rule_.bandwidth = request_.get("bandwidth", rule_.bandwidth).asUInt64();
        rule_.deletes = !rule_.is_two_way && request_.get("delete", rule_.deletes).asBool();
        rule_.delete_delay_us = request_.get("delete_delay_ms", rule_.delete_delay_us / 1000).asUInt64() * 1000;
        rule_.delete_limit = request_.get("delete_limit", rule_.delete_limit).asUInt64();
        if (request_.isMember("secret"))
            rule_.secret = site_.encrypt(request_["secret"].asString(), rule_.url, before_.secret);
        if (s3::is_among("pause resume resync", action_)) rule_.is_paused = action_ == "pause";
        if (action_ == "keep" || rule_.deletes != before_.deletes) rule_.deletes_since_us = site_.router.wall_us();
    }

    // Adding the same rule again only updates its settings, so scripts and retries can repeat it.
    void name_ends(const Documents& all) {
        const std::string url = request_["url"].asString(), origin = origin_in(url);
        std::string_view rest = s3::trimmed(std::string_view(url).substr(origin.size()), "/");
        const std::string source = request_["source"].asString(), target = str_cat(origin, "/", rest);
        require(!rest.empty() && rest.find('?') == std::string_view::npos,
                "the target must be http[s]://HOST[:PORT]/BUCKET[/PREFIX]");
        require(!request_["access_key"].asString().empty() && !request_["secret"].asString().empty(),
                "the target needs an access key and a secret key (--target-access-key, --target-secret-key)");
        for (const auto& [name, definition] : all) {
            const auto other = read_state<ReplicationRule>(definition.json);
            const std::string taken = other.target + "/";
            if (name == name_ ? other.source != source || other.target != target
                              : taken.starts_with(target + "/") || target.starts_with(taken))
                cluster::fail(kFeedConflict,
                              str_cat("the rule ", name, " already replicates ", other.source, " to ", taken));
        }
        rule_.source = source;
        rule_.target = target;
        rule_.url = origin;
        rule_.target_bucket = s3::take_until(&rest, "/");
        rule_.target_prefix = str_cat(rest, rest.empty() ? "" : "/");
    }

    // A Sandstore target names itself first in `places`, whichever of its addresses a rule uses.
    void demand_unshared_target(const Documents& all) const {
        const std::string own = rule_.places.substr(0, rule_.places.find(','));
        for (const auto& [name, definition] : all) {
            const auto other = read_state<ReplicationRule>(definition.json);
            const std::string taken = other.places.substr(0, other.places.find(','));
            if (!own.empty() && !taken.empty() && (own.starts_with(taken) || taken.starts_with(own)))
                cluster::fail(kFeedConflict, str_cat("the rule ", name, " already replicates ", other.source, " to ",
                                                     other.target, "/, which overlaps this target"));
        }
    }

    Task<> check_target() {
        const KnownTarget known = co_await read_known_target(site_, name_, before_);
        for (bool may_change_region = !request_.isMember("region");; may_change_region = false) {
            try {
                RemoteBucket target(site_, rule_, known);
                if (action_ == "resync" || request_["two_way"].asBool()) target.accept_successor();
                rule_.places = co_await target.probe(!rule_.is_two_way);
                if (rule_.is_two_way) {
                    peer_ = co_await describe_peer(target);
                    rule_.places = peer_.places;
                }
                rule_.target_sent = target.sent();
                rule_.known_target = target.known();
                target_clock_us_ = target.clock_us();
                break;
            } catch (const std::runtime_error& error) {
                const auto* refusal = dynamic_cast<const RemoteRefusal*>(&error);
                const auto* silence = dynamic_cast<const RemoteSilence*>(&error);
                const bool is_untrusted = silence != nullptr && silence->is_untrusted;
                require(may_change_region && refusal != nullptr && !refusal->region.empty(),
                        str_cat("cannot list ", rule_.target, ": ", error.what(),
                                is_untrusted ? ". If a private CA has issued it, name that with --target-ca" : ""));
                if (refusal != nullptr) rule_.region = s3::url_encode(refusal->region);
            }
        }
        // The other site's one-way rule is about to become two-way. The job still detects any other loop.
        if (request_["converts"].asBool()) co_return;
        if (closes_loop(rule_, rule_.places) && !rule_.is_paused) cluster::fail(kFeedConflict, kLoopRefusal);
    }

    // Only a new rule changes the target's settings without being asked to, so repeating `add` undoes no choice.
    Task<> settle_versioning(bool is_new, Json::Value* response) {
        const bool is_requested = request_.isMember("keep_versions_days");
        const uint64_t days = request_.get("keep_versions_days", is_new ? kDefaultKeptDays : 0).asUInt64();
        if (is_requested) rule_.kept_days = days;
        RemoteBucket target(site_, rule_, rule_.known_target);
        try {
            std::vector<std::string> sentences;
            if (days != 0) sentences = co_await keep_versions(target, rule_.target_prefix, days, is_requested);
            for (const std::string& sentence : sentences) (*response)["notes"].append(escape_invalid_utf8(sentence));
            const TargetVersioning versioning = co_await read_versioning(target, rule_.target_prefix);
            const uint64_t wanted_days = rule_.kept_days == 0 ? kDefaultKeptDays : rule_.kept_days;
            rule_.notice = escape_invalid_utf8(versioning.notice(name_, wanted_days));
        } catch (const std::runtime_error& error) {
            require(days == 0, str_cat("cannot set up versioning on ", rule_.target, ": ", error.what(),
                                       ". Try again with --keep-versions=30d, or decline with --keep-versions=0"));
        }
        if (!rule_.notice.empty()) (*response)["notice"] = rule_.notice;
    }

    Task<> note_completeness() {
        const uint64_t now_us = site_.router.wall_us();
        const Json::Value status = co_await rule_status(site_, name_, stored_);
        const bool is_idle =
            status["state"] == "following" && status["backlog"].asUInt64() + status["open_files"].asUInt64() == 0;
        if (is_idle) rule_.complete_us = now_us;
        rule_.notice = status["notice"].asString();  // A paused rule does not ask the target.
    }

    // A delete that has not arrived would look like a write at the other site, which beats it.
    Task<> demand_in_sync() {
        const Json::Value status = co_await rule_status(site_, name_, stored_);
        if (status["in_sync"].asBool()) co_return;
        cluster::fail(kFeedConflict,
                      str_cat("the one-way rule ", name_, " is not in sync. Wait for that with `sandstore ",
                              "s3 replicate status ", name_, " --wait=1h`, or remove the rule first"));
    }

    Task<> demand_same_source() {
        const bool exists = co_await source_exists(site_, rule_);
        FeedSummary summary{.is_intact = false};
        if (exists) summary = co_await verify(site_.router, replication_feed(site_, rule_));
        if (summary.is_intact && rule_.cluster == site_.cluster()) co_return;
        cluster::fail(
            kFeedConflict,
            str_cat("the source was deleted, moved, recreated or restored. Compare the sites with `sandstore s3 "
                    "replicate diff ",
                    name_, "`, and continue with `sandstore s3 replicate resync ", name_, "`"));
    }

    Task<> begin_generation() {
        rule_.generation = to_hex(site_.router.world().random(kRuleGenerationBytes));
        rule_.cluster = site_.cluster();
        rule_.since_us = site_.router.wall_us();
        rule_.overwrites_until_us = request_["overwrite_newer"].asBool() ? target_clock_us_ : 0;
        // That clock shows whole seconds. What is written after the command has returned must get a later one.
        if (rule_.overwrites_until_us != 0) co_await site_.router.sleep(s3::kSecondUs);
        rule_.deletes_since_us = rule_.complete_us = 0;
        const Feed feed = replication_feed(site_, rule_);
        const FeedSummary summary = co_await subscribe(site_.router, feed);
        if (summary.is_intact) co_return;
        co_await unsubscribe(site_.router, feed);
        cluster::fail(cluster::kOverloaded, "two key ranges of the source were merged meanwhile; try again");
    }

    Task<> end_generation() {
        co_await unsubscribe(site_.router, replication_feed(site_, before_));
        co_await site_.rows.remove(request_row_of(name_, before_));
    }

    Site& site_;
    const Json::Value& request_;
    const std::string name_;
    const std::string action_;
    Document& stored_;
    const ReplicationRule before_;
    ReplicationRule rule_;
    uint64_t target_clock_us_ = 0;  // As of check_target(),
    PeerReport peer_;               // as is this, for a two-way rule.
};

}  // namespace

Task<Json::Value> change_rule(Site& site, const Json::Value& request, const Documents& all, Document* stored,
                              std::function<Task<>()> save) {
    RuleCommand command(site, request, stored);
    if (s3::is_among("verify confirm prune", request["action"].asString())) co_return co_await command.ask_job();
    const Task<Json::Value> changing = request["action"] == "remove" ? command.remove(save) : command.change(all, save);
    co_return co_await changing;
}

}  // namespace sandstore::feed
