#include "apps/s3_import/settings_plan.h"

#include <algorithm>
#include <chrono>
#include <stdexcept>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/s3/bucket_settings.h"
#include "runtime/text.h"
#include "services/feed/jobs/events.h"
#include "services/objects/errors.h"
#include "services/objects/lifecycle.h"
#include "services/s3/protocol/dialect_names.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

constexpr uint64_t kLifecycleDayUs = 86'400 * s3::kSecondUs;

uint64_t lifecycle_now_us() {
    return static_cast<uint64_t>(std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1));
}

void write_children(const s3::Element& element, s3::XmlWriter* xml) {
    if (element.children.empty()) xml->add_text(element.text);
    for (const s3::Element& child : element.children) {
        write_children(child, &xml->open(child.name));
        xml->close();
    }
}

// A document without elements is none.
std::string document_of(const s3::Element& root) {
    if (root.children.empty()) return "";
    s3::XmlWriter xml(root.name);
    write_children(root, &xml);
    return xml.finish();
}

uint64_t erase_children(s3::Element* parent, std::string_view names) {
    return std::erase_if(parent->children,
                         [names](const s3::Element& child) { return s3::is_among(names, child.name); });
}

class SettingsPlanner {
 public:
    SettingsPlanner(const SourceBucket& source, const TargetCluster& cluster) : source_(source), cluster_(cluster) {
        plan_.parsed.set_name(source.name());
        plan_.parsed.set_dialect(follows_minio() ? pb::DIALECT_MINIO : pb::DIALECT_AWS);
    }

    SettingsPlan run() {
        for (const std::string subresource : s3::kBucketSubresources) {
            subresource_ = subresource;
            std::string document;
            try {
                document = s3::read_bucket_setting(source_.place(), subresource);
            } catch (const s3::Refused& refused) {
                throw std::runtime_error(
                    str_cat("cannot read the setting ", subresource, " of ", source_.name(), ": ", refused.what()));
            }
            if (!document.empty()) document = translate(std::move(document));
            if (!document.empty()) add(document);
        }
        subresource_ = "quota";
        try {
            plan_.quota_bytes = source_.is_minio() ? s3::read_minio_quota(source_.place()) : read_sandstore_quota();
        } catch (const s3::Refused& refused) {
            if (refused.code / 100 != 4) throw;
            lose(Loss::kSettings, 1, str_cat("quotas cannot be read: ", refused.what()));
        }
        return std::move(plan_);
    }

 private:
    void lose(Loss kind, uint64_t count, std::string what) {
        if (count != 0) plan_.weakened[subresource_].insert(kind);
        plan_.losses.add(kind, source_.name(), count, std::move(what));
    }

    bool follows_minio() const {
        if (!is_sandstore_) return source_.is_minio();
        return source_.place().call({"GET", {{s3::kDialectParameter, ""}}}).xml("").text == "minio";
    }

    uint64_t read_sandstore_quota() {
        if (!is_sandstore_) return 0;
        const s3::Element quota = source_.place().call({"GET", {{"quota", ""}}}).xml("BucketQuota");
        lose(Loss::kSettings, quota["MaxObjects"].text != "0", "limits on the number of objects are not copied");
        return s3::whole_number(quota["MaxBytes"].text).value_or(0);
    }

    // The gateway's own parser decides, so the switch meets no refusal that the plan has not named.
    void add(const std::string& document) {
        try {
            pb::Bucket tried = plan_.parsed;
            if (subresource_ != "notification") s3::put_setting(subresource_, document, &tried);
            plan_.parsed = std::move(tried);
            plan_.documents[subresource_] = document;
        } catch (const s3::Error& error) {
            // Without these two, the history could not be protected or continued.
            if (s3::is_among("versioning object-lock", subresource_))
                throw std::runtime_error(
                    str_cat("the setting ", subresource_, " of ", source_.name(), " is refused: ", error.what()));
            lose(Loss::kSettings, 1, str_cat(subresource_, " settings are not copied: ", error.what()));
        }
    }

    std::string translate(std::string document) {
        if (subresource_ == "policy") return document;
        s3::Element root = s3::Element::parse(document, "");
        if (subresource_ == "versioning") {
            const bool has_exceptions = root["ExcludeFolders"].is_true() || !root.all("ExcludedPrefixes").empty();
            lose(Loss::kSettings, has_exceptions,
                 "buckets will keep versions of their excluded prefixes and folders too");
            lose(Loss::kSettings, root["MfaDelete"].text == "Enabled", "buckets lose MFA delete");
            if (plan_.weakened.contains(subresource_))
                erase_children(&root, "ExcludeFolders ExcludedPrefixes MfaDelete");
        } else if (subresource_ == "lifecycle") {
            translate_lifecycle(&root);
        } else if (subresource_ == "encryption") {
            translate_encryption(&root);
        } else if (subresource_ == "notification") {
            const auto is_unusable = [this](const s3::Element& rule) { return !can_notify(rule); };
            lose(Loss::kNotifications, std::erase_if(root.children, is_unusable),
                 "notification rules have a target or an event that the cluster lacks; see `sandstore s3 webhook`");
        } else if (s3::is_among("acl logging replication", subresource_)) {
            if (subresource_ == "acl") lose(Loss::kAcls, 1, "buckets lose their ACL, and become private");
            if (subresource_ == "logging") lose(Loss::kSettings, 1, "buckets lose their access logging");
            if (subresource_ == "replication")
                lose(Loss::kReplication, std::max<size_t>(root.all("Rule").size(), 1),
                     "replication rules are not copied; see `sandstore s3 replicate`");
            return "";
        }
        return plan_.weakened.contains(subresource_) ? document_of(root) : document;
    }

    // A rule that is refused costs only itself. Without it, the others delete no more than before.
    void translate_lifecycle(s3::Element* lifecycle) {
        const auto is_action = [](const s3::Element& child) {
            return child.name != "Filter" && !child.children.empty();
        };
        std::vector<s3::Element> kept;
        for (s3::Element& rule : lifecycle->children) {
            const uint64_t transitions = erase_children(&rule, "Transition NoncurrentVersionTransition");
            lose(Loss::kTiers, transitions, "lifecycle transitions are not copied");
            if (transitions != 0 && std::ranges::none_of(rule.children, is_action)) continue;
            try {
                pb::Bucket tried = plan_.parsed;
                s3::put_setting(subresource_, document_of({lifecycle->name, "", {rule}}), &tried);
                kept.push_back(std::move(rule));
            } catch (const s3::Error& error) {
                lose(Loss::kSettings, 1, str_cat("lifecycle rules are not copied: ", error.what()));
            }
        }
        lifecycle->children = std::move(kept);
    }

    void translate_encryption(s3::Element* root) {
        if (!cluster_.encrypts_disks) {
            lose(Loss::kEncryption, 1, "buckets lose their default encryption: the cluster has no encryption at rest");
            root->children.clear();
        } else if ((*root)["Rule"]["ApplyServerSideEncryptionByDefault"]["SSEAlgorithm"].text.starts_with("aws:kms")) {
            lose(Loss::kKms, 1, "buckets use the cluster's encryption at rest instead of their KMS key");
            const s3::Element by_default{"ApplyServerSideEncryptionByDefault", "", {{"SSEAlgorithm", "AES256", {}}}};
            root->children = {{"Rule", "", {by_default}}};
        }
    }

    bool can_notify(const s3::Element& rule) const {
        const std::string& arn = rule["Queue"].text;
        const auto is_target = [&arn](const std::string& name) {
            return arn.ends_with(str_cat(":", name, ":webhook"));
        };
        if (!arn.starts_with("arn:minio:sqs:") || std::ranges::none_of(cluster_.webhooks, is_target)) return false;
        try {
            for (const s3::Element* event : rule.all("Event")) feed::check_event_name(event->text);
            return true;
        } catch (const s3::Error&) {
            return false;
        }
    }

    const SourceBucket& source_;
    const TargetCluster& cluster_;
    const bool is_sandstore_ = !source_.is_minio() && s3::is_from_sandstore(source_.place().call({"HEAD"}).headers);
    std::string subresource_;  // The one that is being planned.
    SettingsPlan plan_;
};

// An empty document removes the setting.
void store_setting(const s3::Place& target, const std::string& subresource, std::string document,
                   const Fields& headers = {}) {
    if (s3::read_bucket_setting(target, subresource) == document) return;
    if (document.empty() && subresource == "notification")
        document = s3::XmlWriter("NotificationConfiguration").finish();
    try {
        target.call({document.empty() ? "DELETE" : "PUT", {{subresource, ""}}, headers, document});
    } catch (const s3::Refused& refused) {
        throw std::runtime_error(str_cat("cannot set ", subresource, " on ", target.bucket, ": ", refused.what()));
    }
}

void store_quota(const s3::Place& target, uint64_t bytes) {
    if (target.call({"GET", {{"quota", ""}}}).xml("BucketQuota")["MaxBytes"].text == str_cat(bytes)) return;
    target.call({"PUT", {{"quota", ""}}, {}, s3::XmlWriter("BucketQuota").add("MaxBytes", bytes).finish()});
}

std::string planned_document(const SettingsPlan& plan, const std::string& subresource) {
    const auto found = plan.documents.find(subresource);
    return found == plan.documents.end() ? "" : found->second;
}

}  // namespace

bool SettingsPlan::expires(const std::string& key, const pb::ObjectVersion& version, uint64_t newer) const {
    const uint64_t now_us = lifecycle_now_us();
    const s3::Lifecycle rules(parsed, kLifecycleDayUs);
    if (version.replaced_us() == 0) return rules.of_current(key, version).at_us <= now_us;
    const bool is_locked = version.legal_hold() || version.retention().until_us() > now_us;
    return !is_locked && rules.of_noncurrent(key, version, newer).at_us <= now_us;
}

bool SettingsPlan::expires_all_versions(const std::string& key, const pb::ObjectVersion& current) const {
    return s3::Lifecycle(parsed, kLifecycleDayUs).of_all_versions(key, current).at_us <= lifecycle_now_us();
}

SettingsPlan plan_settings(const SourceBucket& source, const TargetCluster& cluster) {
    return SettingsPlanner(source, cluster).run();
}

void apply_settings_for_copy(const SettingsPlan& plan, const TargetBucket& bucket) {
    const s3::Place& target = bucket.place();
    for (const char* subresource : {"policy", "publicAccessBlock"}) store_setting(target, subresource, "");
    store_quota(target, 0);
    for (const char* subresource : {"versioning", "object-lock"})
        store_setting(target, subresource, planned_document(plan, subresource),
                      {{s3::kImportHeader, bucket.step_header()}});
}

// The policy can deny the requests that would follow it. Only the block of public policies must come after it.
void apply_all_settings(const SettingsPlan& plan, const s3::Place& target) {
    store_quota(target, plan.quota_bytes);
    for (const char* subresource :
         {"lifecycle", "tagging", "encryption", "cors", "website", "ownershipControls", "notification", "policy"})
        store_setting(target, subresource, planned_document(plan, subresource));
    if (plan.documents.contains("publicAccessBlock"))
        store_setting(target, "publicAccessBlock", plan.documents.at("publicAccessBlock"));
}

}  // namespace sandstore::s3_import
