// Restores webhooks, notification rules and replication rules: the rows of kFeedTable (services/feed/jobs/site.h).
// They are merged into the cluster's own, which are never overwritten. Each is reported as restored or as left out.
// Webhooks and replication rules arrive stopped, and without the state of their jobs, such as pending deletes.
#pragma once

#include <json/value.h>

#include <map>
#include <set>
#include <string>
#include <string_view>

#include "client/client.h"

namespace sandstore {

class RuleRestore {
 public:
    struct Bucket {
        std::string name;
        std::string id;
    };
    struct Scope {
        bool is_everything = false;              // Otherwise only the rules of `restored`.
        std::map<std::string, Bucket> restored;  // The buckets as they are in the cluster, by their IDs in the backup.
        std::set<std::string> existing_ids;      // Of the buckets that the cluster had before.
    };

    explicit RuleRestore(Client& client) : client_(client) {}  // The client must outlive this object.

    ClientStatus add(std::string_view piece);  // A serialized pb::RowsRead of the backup. Writes nothing.
    // Call it when all gateways know the buckets, because they delete the rules of unknown ones. It can be repeated.
    ClientStatus merge(const Scope& scope);
    bool has_added() const { return !added_.rows().empty(); }
    // For a restore of only files: names the replication rules that cover a part of `path`. Empty: of any file.
    void report_directory_rules(const std::string& path) const;

 private:
    struct Rules {
        bool take(const pb::TableRow& row);  // Returns false if the row is not a valid rule.
        bool empty() const { return webhooks.empty() && replications.empty() && notifications.empty(); }

        std::map<std::string, Json::Value> webhooks;       // By name.
        std::map<std::string, Json::Value> replications;   // By name.
        std::map<std::string, Json::Value> notifications;  // By bucket ID.
    };

    void narrow_to(const Scope& scope);
    void plan_webhook(const std::string& name, const Json::Value& webhook);
    void plan_notifications(const std::string& bucket_id, const Json::Value& configuration, const Scope& scope);
    void plan_replication(const std::string& name, const Json::Value& rule);
    void plan_row(std::string key, const Json::Value& value);

    Client& client_;
    Rules saved_;
    Rules own_;                                   // The cluster's.
    std::map<std::string, pb::RowsRead> events_;  // That were set aside, by webhook.
    pb::RowsRead added_;
    std::vector<std::string> notices_;  // Printed once `added_` is written.
};

}  // namespace sandstore
