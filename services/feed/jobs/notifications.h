// The notification configurations of buckets. Tasks throw cluster::Error.
#pragma once

#include "services/feed/jobs/events.h"
#include "services/feed/jobs/site.h"

namespace sandstore::feed {

// A row of kNotificationRows, which is only ever replaced whole.
struct NotificationRules {
    struct Rule {
        std::string id;
        std::string arn;
        std::string target;
        std::vector<std::string> events;
        std::optional<std::string> prefix = {};
        std::optional<std::string> suffix = {};
    };

    static NotificationRules parse(const Json::Value& stored);
    Json::Value json() const;  // Null without rules.
    std::string xml() const;   // A NotificationConfiguration.

    std::set<std::string> targets() const;
    std::vector<EventFilter> of_target(const std::string& target) const;

    std::string bucket;  // Its name.
    std::vector<Rule> rules;
};

Task<NotificationRules> read_notifications(const Site& site, std::string bucket_id);
Feed webhook_feed(const Site& site, const s3::Bucket& bucket, const std::string& target);

Task<std::string> get_notifications(Site& site, s3::BucketPointer bucket);  // A NotificationConfiguration, as XML.
// The changes that begin after this has ended follow the new configuration. For earlier ones, see waiting_events.h.
// `check` receives the XML of the configuration that is replaced, and may throw.
Task<> put_notifications(Site& site, s3::BucketPointer bucket, std::string xml,
                         std::function<void(std::string_view)> check = {});
// ObjectStore::delete_bucket(), after the last events have left the journal or were reported as a gap.
Task<> delete_notifying_bucket(s3::ObjectStore& store, s3::BucketPointer bucket);

}  // namespace sandstore::feed
