#include "services/feed/jobs/notifications.h"

#include "runtime/text/utf8.h"
#include "services/feed/jobs/waiting_events.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kWebhookPatienceUs = uint64_t{30} * 86'400'000'000;
constexpr size_t kNotificationRulesMax = 100;
constexpr size_t kNotifyingBucketsMax = 1000;

// arn:minio:sqs:[REGION]:NAME:webhook. Returns an empty string for anything else.
std::string target_in_arn(std::string_view arn) {
    if (!arn.starts_with("arn:minio:sqs:") || !arn.ends_with(":webhook") || std::ranges::count(arn, ':') != 5)
        return "";
    arn = arn.substr(0, arn.rfind(':'));
    return std::string(arn.substr(arn.rfind(':') + 1));
}

NotificationRules::Rule rule_in(const s3::Element& queue, const Documents& targets) {
    const std::string& arn = queue.needed("Queue").text;
    NotificationRules::Rule rule{queue["Id"].text, arn, target_in_arn(arn), {}};
    if (!targets.contains(rule.target)) {
        cluster::fail(s3::kInvalidArgument,
                      str_cat("The destination ", arn,
                              " does not exist. Use arn:minio:sqs::NAME:webhook, "
                              "after an administrator has run `sandstore s3 webhook set NAME URL`."));
    }
    for (const s3::Element* event : queue.all("Event")) check_event_name(rule.events.emplace_back(event->text));
    if (rule.events.empty()) cluster::fail(s3::kMalformedXml, "A QueueConfiguration needs at least one Event.");
    for (const s3::Element* filter : queue["Filter"]["S3Key"].all("FilterRule")) {
        const std::string name = lower_case(filter->needed("Name").text);
        const std::string& value = (*filter)["Value"].text;
        std::optional<std::string>& part = name == "prefix" ? rule.prefix : rule.suffix;
        if ((name != "prefix" && name != "suffix") || part || value.size() > kObjectKeyBytesMax)
            cluster::fail(s3::kInvalidArgument,
                          "A filter may have one prefix and one suffix, of at most 1024 bytes each.");
        part = value;
    }
    return rule;
}

// The store confirms a deletion last when it has sealed the empty bucket, so no change can follow that flush.
class FlushingGuard final : public s3::RequestGuard {
 public:
    FlushingGuard(s3::ObjectStore& store, s3::BucketPointer bucket) : site_(store, {}), bucket_(std::move(bucket)) {}

    Task<> confirm(std::string key) override {
        if (!has_reported_gap_) co_await flush();
        co_await bucket_.confirm(std::move(key));
    }
    s3::FileCaller file_caller(bool writes) const override { return bucket_.file_caller(writes); }

 private:
    Task<> flush() {
        const NotificationRules current = co_await read_notifications(site_, bucket_->settings.id());
        if (current.rules.empty()) co_return;
        if (!bucket_->is_directory()) {
            s3::ObjectStore::List any;
            any.set_kind(s3::ObjectStore::List::VERSIONS);
            any.set_limit(1);
            const pb::ObjectsRead found = co_await site_.store.list(bucket_, "", any);
            if (!found.entries().empty()) co_return;  // The deletion will be refused.
        }
        const NotificationRules none;
        const bool is_complete = co_await flush_events(site_, bucket_, current, none);
        has_reported_gap_ = !is_complete;
    }

    Site site_;  // Its own, because the console also deletes buckets on nodes that run no jobs.
    const s3::BucketPointer bucket_;
    bool has_reported_gap_ = false;
};

}  // namespace

NotificationRules NotificationRules::parse(const Json::Value& stored) {
    NotificationRules parsed{stored["bucket"].asString(), {}};
    for (const Json::Value& one : stored["rules"]) {
        Rule rule{one["id"].asString(), one["arn"].asString(), one["target"].asString(), {}};
        for (const Json::Value& event : one["events"]) rule.events.push_back(event.asString());
        if (one.isMember("prefix")) rule.prefix = one["prefix"].asString();
        if (one.isMember("suffix")) rule.suffix = one["suffix"].asString();
        parsed.rules.push_back(std::move(rule));
    }
    return parsed;
}

Json::Value NotificationRules::json() const {
    Json::Value stored;
    if (!rules.empty()) stored["bucket"] = bucket;
    for (const Rule& rule : rules) {
        Json::Value& one = stored["rules"].append(Json::objectValue);
        one["id"] = rule.id;
        one["arn"] = rule.arn;
        one["target"] = rule.target;
        for (const std::string& event : rule.events) one["events"].append(event);
        if (rule.prefix) one["prefix"] = *rule.prefix;
        if (rule.suffix) one["suffix"] = *rule.suffix;
    }
    return stored;
}

std::string NotificationRules::xml() const {
    s3::XmlWriter xml("NotificationConfiguration");
    for (const Rule& rule : rules) {
        xml.open("QueueConfiguration").add("Id", rule.id).add("Queue", rule.arn);
        for (const std::string& event : rule.events) xml.add("Event", event);
        if (rule.prefix || rule.suffix) {
            xml.open("Filter").open("S3Key");
            if (rule.prefix) xml.open("FilterRule").add("Name", "prefix").add("Value", *rule.prefix).close();
            if (rule.suffix) xml.open("FilterRule").add("Name", "suffix").add("Value", *rule.suffix).close();
            xml.close().close();
        }
        xml.close();
    }
    return xml.finish();
}

std::set<std::string> NotificationRules::targets() const {
    std::set<std::string> names;
    for (const Rule& rule : rules) names.insert(rule.target);
    return names;
}

std::vector<EventFilter> NotificationRules::of_target(const std::string& target) const {
    std::vector<EventFilter> filters;
    for (const Rule& rule : rules) {
        if (rule.target == target)
            filters.emplace_back(rule.events, rule.prefix.value_or(""), rule.suffix.value_or(""));
    }
    return filters;
}

Task<NotificationRules> read_notifications(const Site& site, std::string bucket_id) {
    const Document stored = co_await site.get(kNotificationRows + bucket_id);
    co_return NotificationRules::parse(stored.json);
}

Feed webhook_feed(const Site& site, const s3::Bucket& bucket, const std::string& target) {
    return {bucket, str_cat("webhook/", target, "/", bucket.settings.id()), kWebhookPatienceUs,
            site.options.journal_bytes};
}

Task<std::string> get_notifications(Site& site, s3::BucketPointer bucket) {
    const NotificationRules current = co_await read_notifications(site, bucket->settings.id());
    co_return current.xml();
}

Task<> put_notifications(Site& site, s3::BucketPointer bucket, std::string xml,
                         std::function<void(std::string_view)> check) {
    const s3::Element parsed = s3::parse_request_document(xml, "NotificationConfiguration");
    if (parsed["EventBridgeConfiguration"])
        cluster::fail(s3::kNotImplemented, "EventBridgeConfiguration is not implemented.");
    if (parsed.children.size() > kNotificationRulesMax || !is_utf8(xml))
        cluster::fail(s3::kInvalidArgument, "A bucket may have at most 100 notification rules, in UTF-8.");
    const std::string key = kNotificationRows + bucket->settings.id();
    const Documents targets = co_await site.list(str_cat(kDefinitionRows, kWebhook, "/"));
    Document stored = co_await site.get(key);
    const NotificationRules before = NotificationRules::parse(stored.json);
    if (check) check(before.xml());
    NotificationRules after{bucket->settings.name(), {}};
    for (const s3::Element* queue : parsed.all("QueueConfiguration")) after.rules.push_back(rule_in(*queue, targets));
    if (stored.version == 0) {
        if (after.rules.empty()) co_return;
        const auto others = co_await site.rows.list(kNotificationRows, behind_prefix(kNotificationRows), true);
        if (others.size() >= kNotifyingBucketsMax)
            cluster::fail(s3::kInvalidRequest, "1000 buckets have notifications already, which is the limit.");
    }
    co_await flush_events(site, bucket, before, after);
    const std::set<std::string> old_targets = before.targets(), new_targets = after.targets();
    for (const std::string& target : new_targets) {
        if (!old_targets.contains(target)) co_await subscribe(site.router, webhook_feed(site, *bucket, target));
    }
    co_await bucket.confirm();
    stored.json = after.json();
    co_await site.put(key, stored);
    for (const std::string& target : old_targets) {
        if (!new_targets.contains(target)) co_await unsubscribe(site.router, webhook_feed(site, *bucket, target));
    }
}

Task<> delete_notifying_bucket(s3::ObjectStore& store, s3::BucketPointer bucket) {
    const auto guard = std::make_shared<FlushingGuard>(store, bucket);
    bucket.set_guard(guard);
    co_await store.delete_bucket(bucket);
}

}  // namespace sandstore::feed
