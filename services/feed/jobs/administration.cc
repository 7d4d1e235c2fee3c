#include "services/feed/jobs/administration.h"

#include "actors/objects/object_headers.h"
#include "runtime/text.h"
#include "services/feed/jobs/conflict_log.h"
#include "services/feed/jobs/rule_commands.h"
#include "services/feed/jobs/rule_report.h"
#include "services/feed/jobs/target_versioning.h"
#include "services/feed/jobs/webhook_target.h"
#include "services/s3/protocol/words.h"
#include "services/status/feed_status.h"

namespace sandstore::feed {
namespace {

constexpr size_t kDefinitionsMax = 64;  // Of each kind.
constexpr uint32_t kConflictsInOverview = 20;
constexpr size_t kDefinitionNameBytesMax = 64;
constexpr uint64_t kDeleteDelayMinMs = 1000, kDeleteDelayMaxMs = uint64_t{366} * 86'400'000;
constexpr uint64_t kBandwidthMin = 16 << 10;
constexpr uint64_t kAdoptionWaitUs = 7'000'000;  // By then the job has the change, or no longer its lease.
constexpr uint64_t kAdoptionPollUs = 50'000;
constexpr cluster::ErrorCode kNoSuchFeed{404, "NoSuchFeed"};

void check_fields(const Json::Value& request) {
    require(request.isObject(), "the request must be a JSON object");
    for (const std::string& name : request.getMemberNames()) {
        const Json::Value& value = request[name];
        const bool is_valid =
            s3::is_among("delete from_environment overwrite_newer two_way converts", name) ? value.isBool()
            : s3::is_among("bandwidth delete_delay_ms delete_limit keep_versions_days pair", name)
                ? value.isUInt64()
                : s3::is_among(
                      "kind action name source url access_key secret region ca after expected_version "
                      "own_url own_access_key own_secret own_ca partner",
                      name) &&
                      json_string(request, name.c_str()) && (name.ends_with("ca") || is_header_value(value.asString()));
        require(is_valid, "unknown or invalid field " + s3::url_encode(name));
    }
    require(request["kind"] == kWebhook || request["kind"] == kReplication, "kind must be webhook or replication");
    const std::string ca = request["ca"].asString();
    require(ca.empty() || ca.find("CERTIFICATE-----") != std::string::npos, "the CA file has no PEM certificate");
    const uint64_t rate = request["bandwidth"].asUInt64();
    require(rate == 0 || (rate >= kBandwidthMin && rate <= INT64_MAX),
            "the bandwidth must be at least 16KiB per second, or 0");
    const uint64_t delay_ms = request.get("delete_delay_ms", kDeleteDelayMinMs).asUInt64();
    require(delay_ms >= kDeleteDelayMinMs && delay_ms <= kDeleteDelayMaxMs,
            "the delay of deletes must be between a second and a year");
    require(request["keep_versions_days"].asUInt64() <= kKeptDaysMax, "versions can be kept for at most 100 years");
    require(!request.isMember("keep_versions_days") || s3::is_among("add set", request["action"].asString()),
            "keep_versions_days is for add and set");
    require(!request.isMember("two_way") || (request["action"] == "add" && request["two_way"].asBool()),
            "two_way is for add, and must be true");
}

class Administration {
 public:
    Administration(Site& site, const Json::Value& request)
        : site_(site), request_(request), kind_(request["kind"].asString()), name_(request["name"].asString()) {}

    Task<Json::Value> run() {
        const std::string action = request_["action"].asString();
        const bool is_webhook = kind_ == kWebhook;
        require(s3::is_among(is_webhook ? "list set clear remove"
                                        : "list add set pause resume resync remove diff verify confirm keep prune",
                             action),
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
        if (request_.isMember("expected_version") && request_["expected_version"] != str_cat(stored_.version))
            cluster::fail(s3::kPreconditionFailed,
                          str_cat(name_, " has changed since it was read; nothing was changed"));
        if (action == "list") co_return co_await list();
        if (action == "diff") co_return co_await rule_differences(site_, name_, stored_, request_["after"].asString());
        const std::function<Task<>()> saver = std::bind_front(&Administration::save, this);
        if (!is_webhook) co_return co_await change_rule(site_, request_, all_, &stored_, saver);
        const uint64_t discarded = co_await change_webhook(site_, request_, &stored_, saver);
        Json::Value response(Json::objectValue);
        if (discarded != 0) response["discarded"] = discarded;
        co_return response;
    }

 private:
    std::string row(std::string_view prefix) const { return str_cat(prefix, kind_, "/", name_); }

    // Returns when no job follows the earlier definition any more.
    Task<> save() {
        co_await site_.put(row(kDefinitionRows), stored_);
        for (const Deadline deadline(site_.router, kAdoptionWaitUs); stored_.version != 0 && !deadline.has_passed();) {
            const Document lease = co_await site_.get(row(kLeaseRows));
            if (lease.version == 0 || lease.json["defined"].asUInt64() > stored_.version) break;
            co_await site_.router.sleep(kAdoptionPollUs);
        }
    }

    Task<Json::Value> list() {
        Json::Value entries(Json::arrayValue);
        for (const auto& one : all_) {
            if (!name_.empty() && one.first != name_) continue;
            Json::Value entry;
            if (kind_ == kReplication) {
                entry = co_await rule_status(site_, one.first, one.second,
                                             name_.empty() ? kConflictsInOverview : kConflictsKeptMax);
            } else {
                const Document lease = co_await site_.get(str_cat(kLeaseRows, kind_, "/", one.first));
                entry = job_status(kWebhook, one.first, one.second, lease);
                entry["from_environment"] = one.second.json["from_environment"].asBool();
            }
            entries.append(std::move(entry));
        }
        co_return entries;
    }

    Site& site_;
    const Json::Value& request_;
    const std::string kind_;
    const std::string name_;
    Documents all_;
    Document stored_;
};

}  // namespace

void require(bool holds, std::string_view otherwise) {
    if (!holds) cluster::fail(s3::kInvalidArgument, otherwise);
}

Json::Value job_status(const char* kind, const std::string& name, const Document& definition, const Document& lease) {
    Json::Value entry = lease.json.get("status", feed_json({}));
    if (lease.json["defined"].asUInt64() != definition.version) entry["state"] = "starting";
    entry["kind"] = kind;
    entry["name"] = name;
    entry["version"] = str_cat(definition.version);
    entry["node"] = lease.json["node"].asString();
    entry["target"] = definition.json["target"];
    return entry;
}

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
