#include "services/feed/jobs/webhook_target.h"

#include "runtime/check.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/waiting_events.h"

namespace sandstore::feed {
namespace {

constexpr size_t kWebhookGenerationBytes = 6;

Task<> demand_unused(Site& site, std::string target) {
    const Documents configurations = co_await site.list(kNotificationRows);
    for (const auto& one : configurations) {
        const NotificationRules rules = NotificationRules::parse(one.second.json);
        if (!rules.targets().contains(target)) continue;
        const std::string& name = rules.bucket;
        const s3::BucketPointer bucket = co_await site.find_bucket(name, one.first);
        if (!bucket) continue;
        cluster::fail(kFeedConflict,
                      str_cat("the bucket ", name, " sends events to ", target, "; run `sandstore s3 events s3://",
                              name, " ", target, " --delete` first"));
    }
}

// The gap is stored first, so that no failure hides the loss. The log outlasts a webhook that is removed.
Task<> discard_events(Site& site, std::string target, const Documents& events) {
    std::set<std::string> buckets;
    for (const auto& [number, event] : events) {
        const std::string key = event.json["Key"].asString();
        buckets.insert(key.substr(0, key.find('/')));
    }
    for (const std::string& bucket : buckets) {
        co_await store_gap(site, target, bucket);
        site.router.world().dispatcher.logger().write(LogLevel::kWarning, site.router.wall_us(), "s3",
                                                      "Discarding events that a webhook has refused",
                                                      {{"webhook", target}, {"bucket", bucket}});
    }
    if (!events.empty()) co_await site.remove_all(str_cat(kAsideRows, target, "/"));
}

}  // namespace

WebhookTarget WebhookTarget::parse(const Json::Value& stored) {
    return {.url = stored["url"].asString(),
            .ca = stored["ca"].asString(),
            .cluster = stored["cluster"].asString(),
            .is_from_environment = stored["from_environment"].asBool()};
}

void WebhookTarget::write_to(Json::Value* stored) const {
    (*stored)["url"] = url;
    (*stored)["target"] = url.substr(0, url.find('?'));  // For listings: a query may hold a secret.
    (*stored)["ca"] = ca;
    (*stored)["cluster"] = cluster;
    (*stored)["from_environment"] = is_from_environment;
}

Task<uint64_t> change_webhook(Site& site, Json::Value request, Document* stored, std::function<Task<>()> save) {
    const std::string action = request["action"].asString(), name = request["name"].asString();
    Documents aside;
    if (action != "set") aside = co_await site.list(str_cat(kAsideRows, name, "/"));
    // A new generation has no gaps, so only a `clear` that discards nothing ends the warning.
    if (action == "set" ? stored->version == 0 : aside.empty())
        stored->json["generation"] = to_hex(site.router.world().random(kWebhookGenerationBytes));
    if (action == "set") {
        WebhookTarget target = WebhookTarget::parse(request);
        if (target.url.find(' ') != std::string::npos)
            cluster::fail(s3::kInvalidArgument, "the URL must not contain spaces");
        origin_in(target.url);
        target.cluster = site.cluster();
        target.write_to(&stored->json);
        site.set_secret(request["secret"].asString(), &stored->json);
        const Task<> saving =
            target.is_from_environment ? site.put(str_cat(kDefinitionRows, kWebhook, "/", name), *stored) : save();
        co_await saving;
        co_return 0;
    }
    SANDSTORE_CHECK(action == "clear" || action == "remove", "the action ", action, " must not discard events");
    if (action == "remove") {
        co_await demand_unused(site, name);
        stored->json = Json::Value();
    }
    co_await discard_events(site, name, aside);
    co_await save();
    if (action == "remove") co_await site.remove_all(gap_rows_of(name));
    co_return aside.size();
}

}  // namespace sandstore::feed
