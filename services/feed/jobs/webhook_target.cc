#include "services/feed/jobs/webhook_target.h"

#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/administration.h"
#include "services/feed/jobs/notifications.h"

namespace sandstore::feed {
namespace {

constexpr size_t kWebhookGenerationBytes = 6;

Task<> demand_unused(Site& site, std::string target) {
    const Documents configurations = co_await site.list(kNotificationRows);
    for (const auto& one : configurations) {
        if (!targets_in(one.second.json).contains(target)) continue;
        const std::string name = one.second.json["bucket"].asString();
        const s3::BucketPointer bucket = co_await site.find_bucket(name, one.first);
        if (!bucket) continue;
        cluster::fail(kFeedConflict,
                      str_cat("the bucket ", name, " sends events to ", target, "; run `sandstore s3 events s3://",
                              name, " ", target, " --delete` first"));
    }
}

}  // namespace

Task<> change_webhook(Site& site, Json::Value request, Document* stored, std::function<Task<>()> save) {
    const std::string action = request["action"].asString(), name = request["name"].asString();
    Json::Value& target = stored->json;
    if (action != "set" || stored->version == 0)
        target["generation"] = to_hex(site.router.world().random(kWebhookGenerationBytes));
    if (action == "set") {
        const std::string url = request["url"].asString();
        if (url.find(' ') != std::string::npos) cluster::fail(s3::kInvalidArgument, "the URL must not contain spaces");
        origin_in(url);
        target["url"] = url;
        target["target"] = url.substr(0, url.find('?'));
        target["ca"] = request["ca"].asString();
        target["from_environment"] = request["from_environment"].asBool();
        target["cluster"] = site.cluster();
        site.set_secret(request["secret"].asString(), &target);
        if (target["from_environment"].asBool())
            co_return co_await site.put(str_cat(kDefinitionRows, kWebhook, "/", name), *stored);
        co_return co_await save();
    }
    if (action == "remove") {
        co_await demand_unused(site, name);
        target = Json::Value();
    }
    co_await site.remove_all(str_cat(kAsideRows, name, "/"));
    co_await save();
}

}  // namespace sandstore::feed
