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

Task<> change_webhook(Site& site, Json::Value request, Document* stored, std::function<Task<>()> save) {
    const std::string action = request["action"].asString(), name = request["name"].asString();
    if (action != "set" || stored->version == 0)
        stored->json["generation"] = to_hex(site.router.world().random(kWebhookGenerationBytes));
    if (action == "set") {
        WebhookTarget target = WebhookTarget::parse(request);
        if (target.url.find(' ') != std::string::npos)
            cluster::fail(s3::kInvalidArgument, "the URL must not contain spaces");
        origin_in(target.url);
        target.cluster = site.cluster();
        target.write_to(&stored->json);
        site.set_secret(request["secret"].asString(), &stored->json);
        if (target.is_from_environment)
            co_return co_await site.put(str_cat(kDefinitionRows, kWebhook, "/", name), *stored);
        co_return co_await save();
    }
    SANDSTORE_CHECK(action == "clear" || action == "remove", "the action ", action, " must not discard events");
    if (action == "remove") {
        co_await demand_unused(site, name);
        co_await site.remove_all(gap_rows_of(name));
        stored->json = Json::Value();
    }
    co_await site.remove_all(str_cat(kAsideRows, name, "/"));
    co_await save();
}

}  // namespace sandstore::feed
