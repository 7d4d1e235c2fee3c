#include "services/feed/jobs/administration.h"

#include "actors/objects/object_headers.h"
#include "runtime/hex.h"
#include "services/feed/file_records.h"
#include "services/feed/jobs/remote_bucket.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/webhook_target.h"
#include "services/s3/protocol/words.h"
#include "services/status/feed_status.h"

namespace sandstore::feed {
namespace {

constexpr size_t kDefinitionsMax = 64;  // Of each kind.
constexpr size_t kDefinitionNameBytesMax = 64;
constexpr size_t kGenerationBytes = 6;
constexpr uint64_t kBandwidthMin = 16 << 10;
constexpr uint64_t kAdoptionWaitUs = 7'000'000;  // By then the job has the change, or no longer its lease.
constexpr uint64_t kAdoptionPollUs = 50'000;
constexpr cluster::ErrorCode kNoSuchFeed{404, "NoSuchFeed"};

void require(bool holds, std::string_view otherwise) {
    if (!holds) cluster::fail(s3::kInvalidArgument, otherwise);
}

void check_fields(const Json::Value& request) {
    require(request.isObject(), "the request must be a JSON object");
    for (const std::string& name : request.getMemberNames()) {
        const Json::Value& value = request[name];
        const bool is_valid = s3::is_among("delete from_environment", name) ? value.isBool()
                              : name == "bandwidth"
                                  ? value.isUInt64()
                                  : s3::is_among("kind action name source url access_key secret region ca", name) &&
                                        json_string(request, name.c_str()) &&
                                        (name == "ca" || is_header_value(value.asString()));
        require(is_valid, "unknown or invalid field " + s3::url_encode(name));
    }
    require(request["kind"] == kWebhook || request["kind"] == kReplication, "kind must be webhook or replication");
    const std::string ca = request["ca"].asString();
    require(ca.empty() || ca.find("CERTIFICATE-----") != std::string::npos, "the CA file has no PEM certificate");
    const uint64_t rate = request["bandwidth"].asUInt64();
    require(rate == 0 || (rate >= kBandwidthMin && rate <= INT64_MAX),
            "the bandwidth must be at least 16KiB per second, or 0");
}

class Administration {
 public:
    Administration(Site& site, const Json::Value& request)
        : site_(site), request_(request), kind_(request["kind"].asString()), name_(request["name"].asString()) {}

    Task<Json::Value> run() {
        const std::string action = request_["action"].asString();
        const bool is_webhook = kind_ == kWebhook;
        require(s3::is_among(is_webhook ? "list set clear remove" : "list add set pause resume resync remove", action),
                "unknown action");
        all_ = co_await site_.list(str_cat(kDefinitionRows, kind_, "/"));
        if (all_.contains(name_)) {
            stored_ = all_.at(name_);
        } else if (action == (is_webhook ? "set" : "add")) {
            require(!name_.empty() && name_.size() <= kDefinitionNameBytesMax && s3::url_encode(name_) == name_,
                    "a name has 1 to 64 letters, digits, dashes, dots and underscores");
            require(all_.size() < kDefinitionsMax, "the cluster has 64 of these already, which is the limit");
            co_await site_.demand_level();
        } else if (action != "list" || !name_.empty()) {
            cluster::fail(kNoSuchFeed, str_cat("there is no ", is_webhook ? "webhook " : "replication rule ", name_));
        }
        if (action == "list") co_return co_await list();
        const Task<> changing =
            is_webhook ? change_webhook(site_, request_, &stored_, std::bind_front(&Administration::save, this))
                       : change_rule(action);
        co_await changing;
        co_return Json::Value(Json::objectValue);
    }

 private:
    std::string row(std::string_view prefix) const { return str_cat(prefix, kind_, "/", name_); }
    void begin_generation() { stored_.json["generation"] = to_hex(site_.router.world().random(kGenerationBytes)); }
    void take_fields(std::initializer_list<const char*> names) {
        for (const char* name : names) {
            if (request_.isMember(name)) stored_.json[name] = request_[name];
        }
    }

    // Returns when no job follows the earlier definition any more.
    Task<> save() {
        co_await site_.put(row(kDefinitionRows), stored_);
        for (const Deadline deadline(site_.router, kAdoptionWaitUs); stored_.version != 0 && !deadline.has_passed();) {
            const Document lease = co_await site_.get(row(kLeaseRows));
            if (lease.version == 0 || lease.json["defined"].asUInt64() > stored_.version) break;
            co_await site_.router.sleep(kAdoptionPollUs);
        }
    }

    // The journal is read before the job's state. So if the first is empty, the second has any scan or failure that the
    // changes before this request have caused.
    Task<Json::Value> list() {
        Json::Value entries(Json::arrayValue);
        for (const auto& one : all_) {
            if (!name_.empty() && one.first != name_) continue;
            const Json::Value& definition = one.second.json;
            FeedSummary summary{.is_intact = false};
            try {
                bool has_source = kind_ == kReplication;
                if (has_source) has_source = co_await source_exists(site_, definition);
                if (has_source) summary = co_await summarize(site_.router, replication_feed(site_, definition));
            } catch (const cluster::Error&) {
                // The job reports why.
            }
            const Document lease = co_await site_.get(str_cat(kLeaseRows, kind_, "/", one.first));
            Json::Value& entry = entries.append(lease.json.get("status", feed_json({})));
            if (lease.json["defined"].asUInt64() != one.second.version) entry["state"] = "starting";
            entry["kind"] = kind_;
            entry["name"] = one.first;
            entry["node"] = lease.json["node"].asString();
            entry["target"] = definition["target"];
            for (const char* name : {"source", "delete", "bandwidth", "from_environment"}) {
                if (definition.isMember(name)) entry[name] = definition[name];
            }
            if (kind_ == kWebhook) continue;
            entry["failures"] = lease.json["progress"].get("failures", Json::objectValue);
            if (entry["state"] == "following") {
                const bool is_outdated = co_await may_be_rolled_back(site_, lease.json["progress"]);
                if (is_outdated) entry["state"] = "starting";
            }
            if (entry["state"] != "scanning") entry["backlog"] = summary.backlog;
            entry["in_sync"] = summary.is_intact && summary.backlog == 0 && entry["state"] == "following" &&
                               entry["set_aside"].asUInt64() == 0;
        }
        co_return entries;
    }

    Task<> change_rule(std::string action) {
        Json::Value& rule = stored_.json;
        const Json::Value before = rule;
        if (action == "add") name_ends();
        const bool begins = action == "resync" || stored_.version == 0;
        if (action == "remove") {
            rule = Json::Value();
        } else {
            take_fields({"access_key", "region", "ca", "bandwidth", "delete"});
            if (request_.isMember("secret")) site_.set_secret(request_["secret"].asString(), &rule);
            if (s3::is_among("pause resume resync", action)) rule["paused"] = action == "pause";
        }
        if (action == "resume") co_await demand_same_source();
        if (begins) co_await bind_source(site_, &rule);
        const bool has_new_access =
            request_.isMember("secret") || request_.isMember("access_key") || request_.isMember("region");
        if (begins || action == "resume" || (has_new_access && action != "remove")) co_await check_target();
        if (begins) co_await begin_rule();
        co_await save();
        if (stored_.version != 0 && (begins || action == "remove"))
            co_await unsubscribe(site_.router, replication_feed(site_, before));
    }

    // Adding the same rule again only updates its settings, so scripts and retries can repeat it.
    void name_ends() {
        Json::Value& rule = stored_.json;
        const std::string url = request_["url"].asString(), origin = origin_in(url);
        std::string_view rest = s3::trimmed(std::string_view(url).substr(origin.size()), "/");
        const std::string target = str_cat(origin, "/", rest);
        require(!rest.empty() && rest.find('?') == std::string_view::npos,
                "the target must be http[s]://HOST[:PORT]/BUCKET[/PREFIX]");
        require(!request_["access_key"].asString().empty() && !request_["secret"].asString().empty(),
                "the target needs an access key and a secret key (--target-access-key, --target-secret-key)");
        for (const auto& [name, other] : all_) {
            const std::string taken = other.json["target"].asString() + "/";
            if (name == name_ ? other.json["source"] != request_["source"] || other.json["target"] != target
                              : taken.starts_with(target + "/") || target.starts_with(taken))
                cluster::fail(kFeedConflict, str_cat("the rule ", name, " already replicates ",
                                                     other.json["source"].asString(), " to ", taken));
        }
        if (stored_.version != 0) return;
        rule["source"] = request_["source"];
        rule["target"] = target;
        rule["url"] = origin;
        rule["target_bucket"] = std::string(s3::take_until(&rest, "/"));
        rule["target_prefix"] = str_cat(rest, rest.empty() ? "" : "/");
        rule["region"] = "us-east-1";
        rule["delete"] = false;
        rule["bandwidth"] = 0;
    }

    Task<> check_target() {
        Json::Value& rule = stored_.json;
        std::string places;
        for (bool may_change_region = !request_.isMember("region");; may_change_region = false) {
            try {
                RemoteBucket target(site_, rule);
                places = co_await target.probe();
                break;
            } catch (const std::runtime_error& error) {
                const auto* refusal = dynamic_cast<const RemoteRefusal*>(&error);
                require(may_change_region && refusal != nullptr && !refusal->region.empty(),
                        str_cat("cannot list ", rule["target"].asString(), ": ", error.what()));
                if (refusal != nullptr) rule["region"] = s3::url_encode(refusal->region);
            }
        }
        if (closes_loop(rule, places) && !rule["paused"].asBool()) cluster::fail(kFeedConflict, kLoopRefusal);
        rule["places"] = places;
    }

    Task<> demand_same_source() {
        const bool exists = co_await source_exists(site_, stored_.json);
        FeedSummary summary{.is_intact = false};
        if (exists) summary = co_await verify(site_.router, replication_feed(site_, stored_.json));
        if (summary.is_intact && stored_.json["cluster"] == site_.cluster()) co_return;
        cluster::fail(kFeedConflict,
                      str_cat("the source was deleted, moved, recreated or restored. If it is to overwrite the target, "
                              "run `sandstore s3 replicate resync ",
                              name_, "`"));
    }

    Task<> begin_rule() {
        Json::Value& rule = stored_.json;
        begin_generation();
        rule["cluster"] = site_.cluster();
        rule["since_us"] = site_.router.wall_us();
        const Feed feed = replication_feed(site_, rule);
        const FeedSummary summary = co_await subscribe(site_.router, feed);
        if (summary.is_intact) co_return;
        co_await unsubscribe(site_.router, feed);
        cluster::fail(cluster::kOverloaded, "two key ranges of the source were merged meanwhile; try again");
    }

    Site& site_;
    const Json::Value& request_;
    const std::string kind_;
    const std::string name_;
    Documents all_;
    Document stored_;
};

}  // namespace

std::string origin_in(const std::string& url) {
    std::string origin = url.substr(0, url.find_first_of("/?#", url.find("//") + 2));
    require((url.starts_with("http://") || url.starts_with("https://")) && !origin.ends_with('/') &&
                origin.find_first_of("@ ") == std::string::npos,
            "the URL must begin with http://HOST or https://HOST, without a user or a password");
    return origin;
}

Task<Json::Value> carry_out(Site& site, Json::Value request) {
    check_fields(request);
    Administration administration(site, request);
    co_return co_await administration.run();
}

}  // namespace sandstore::feed
