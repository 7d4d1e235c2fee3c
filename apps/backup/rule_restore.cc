#include "apps/backup/rule_restore.h"

#include <algorithm>

#include "actors/objects/feed_table.h"
#include "actors/table/restore_mark.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/object_content.h"
#include "apps/backup/table_restore.h"
#include "apps/common/backup_services.h"
#include "apps/common/remote_path.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kSavedWebhookRows = "define/webhook/";
constexpr std::string_view kSavedReplicationRows = "define/replication/";
constexpr std::string_view kSavedNotificationRows = "notify/";
constexpr std::string_view kSavedEventRows = "aside/";
constexpr std::string_view kJobStateRows[] = {"lease/", "conflict/", "delete/", "request/", "verified/"};

std::string rule_field(const Json::Value& rule, const char* name) {
    return rule.isObject() ? json_string(rule, name).value_or("") : "";
}

// A job runs only in the cluster that its definition names. That could be this one, which may have made the backup.
Json::Value as_stopped(Json::Value definition) {
    definition["cluster"] = "restored";
    return definition;
}

bool are_nested_paths(const std::string& one, const std::string& other) {
    const auto is_within = [](const std::string& path, const std::string& top) {
        return (path + "/").starts_with(top.ends_with('/') ? top : top + "/");
    };
    return is_within(one, other) || is_within(other, one);
}

std::string replication_label(const std::string& name, const Json::Value& rule) {
    return str_cat("replication rule ", name, " (", rule_field(rule, "source"), " to ", rule_field(rule, "target"),
                   ")");
}

std::string notifications_label(const Json::Value& configuration) {
    return "the notification rules of bucket " + rule_field(configuration, "bucket");
}

std::string restart_advice(const std::string& name) {
    return str_cat("The target may have newer data: compare with `sandstore s3 replicate diff ", name,
                   "`, then start the rule with `sandstore s3 replicate resync ", name, "`");
}

void print_rule_notice(const std::string& text) {
    backup_says("notice: " + one_line(text));
}

}  // namespace

bool RuleRestore::Rules::take(const pb::TableRow& row) {
    for (const auto& [prefix, rules] :
         {std::pair(kSavedWebhookRows, &webhooks), std::pair(kSavedReplicationRows, &replications),
          std::pair(kSavedNotificationRows, &notifications)}) {
        if (!row.key().starts_with(prefix)) continue;
        std::string error;
        std::optional<Json::Value> rule = parse_json(row.value(), &error);
        if (!rule || !rule->isObject()) return false;
        (*rules)[row.key().substr(prefix.size())] = std::move(*rule);
        return true;
    }
    return false;
}

ClientStatus RuleRestore::add(std::string_view piece) {
    pb::RowsRead rows;
    if (!rows.ParseFromArray(piece.data(), static_cast<int>(piece.size())))
        return ClientStatus(pb::STATUS_CORRUPTED, "its rows cannot be read");
    for (const pb::TableRow& row : rows.rows()) {
        const std::string& key = row.key();
        if (std::ranges::any_of(kJobStateRows, [&](std::string_view prefix) { return key.starts_with(prefix); }))
            continue;
        if (key.starts_with(kSavedEventRows)) {
            const std::string rest = key.substr(kSavedEventRows.size());
            *events_[rest.substr(0, rest.find('/'))].add_rows() = row;
        } else if (!saved_.take(row)) {
            print_rule_notice(
                str_cat("row ", key, " of ", kFeedTable, " is not restored: this program cannot read it"));
        }
    }
    return {};
}

void RuleRestore::report_directory_rules(const std::string& path) const {
    for (const auto& [name, rule] : saved_.replications) {
        const std::string source = rule_field(rule, "source");
        if (!source.starts_with(":/") || !are_nested_paths(tidy_path(source.substr(1)), path)) continue;
        print_rule_notice(replication_label(name, rule) +
                          " is not restored with files alone; --only=tables restores the rules that the cluster lacks");
    }
}

// A copy under another name must neither send the original's events nor write to the original's second site.
void RuleRestore::narrow_to(const Scope& scope) {
    const auto is_left_out = [&](const std::string& bucket_id, const Json::Value& rule, const std::string& label) {
        const auto bucket = scope.restored.find(bucket_id);
        if (bucket == scope.restored.end()) return true;
        if (bucket->second.name == rule_field(rule, "bucket")) return false;
        print_rule_notice("not restored under a new name: " + label);
        return true;
    };
    std::erase_if(saved_.notifications,
                  [&](const auto& one) { return is_left_out(one.first, one.second, notifications_label(one.second)); });
    std::erase_if(saved_.replications, [&](const auto& one) {
        return is_left_out(rule_field(one.second, "bucket_id"), one.second, replication_label(one.first, one.second));
    });
    std::set<std::string> needed;
    for (const auto& [id, configuration] : saved_.notifications) {
        for (const Json::Value& rule : configuration["rules"]) needed.insert(rule_field(rule, "target"));
    }
    std::erase_if(saved_.webhooks, [&needed](const auto& one) { return !needed.contains(one.first); });
}

ClientStatus RuleRestore::merge(const Scope& scope) {
    if (!scope.is_everything) narrow_to(scope);
    if (saved_.empty()) return {};
    Table table(client_, kFeedTable);
    ClientStatus status = table.make();
    if (!status.ok() && status.code != pb::STATUS_EEXIST) return status;
    bool has_mark = false;  // Of an earlier release's interrupted restore.
    status = for_each_row(table, [&](const pb::TableRow& row) {
        has_mark |= row.key() == kRestoreMark;
        own_.take(row);
        return ClientStatus();
    });
    if (!status.ok()) return status;
    for (const auto& [name, webhook] : saved_.webhooks) plan_webhook(name, as_stopped(webhook));
    for (const auto& [id, configuration] : saved_.notifications) plan_notifications(id, configuration, scope);
    for (const auto& [name, rule] : saved_.replications) plan_replication(name, as_stopped(rule));
    TableRestore writer(client_, kFeedTable, "");
    uint64_t rows = 0;
    status = writer.add(added_.SerializeAsString(), &rows);
    if (!status.ok()) return status;
    for (const std::string& notice : notices_) print_rule_notice(notice);
    return has_mark && scope.is_everything ? writer.finish() : ClientStatus();
}

void RuleRestore::plan_row(std::string key, const Json::Value& value) {
    pb::TableRow& row = *added_.add_rows();
    row.set_key(std::move(key));
    row.set_value(json_line(value));
}

void RuleRestore::plan_webhook(const std::string& name, const Json::Value& webhook) {
    const std::string label = str_cat("webhook ", name, " (", rule_field(webhook, "target"), ")");
    const pb::RowsRead& events = events_[name];
    const auto own = own_.webhooks.find(name);
    if (own == own_.webhooks.end()) {
        added_.MergeFrom(events);  // They come first, because a job reads them only when it starts.
        plan_row(str_cat(kSavedWebhookRows, name), webhook);
    } else if (own->second != webhook) {
        notices_.push_back(
            str_cat(label, " is not restored",
                    events.rows().empty() ? "" : str_cat(", nor its ", events.rows_size(), " set-aside events"),
                    ": the cluster keeps its own of that name (", rule_field(own->second, "target"), ")"));
        return;
    }
    notices_.push_back(str_cat(label, " is restored, but stopped; start it with `sandstore s3 webhook set ", name,
                               " URL`, and give its token and CA again"));
}

void RuleRestore::plan_notifications(const std::string& bucket_id, const Json::Value& configuration,
                                     const Scope& scope) {
    const bool is_restored = scope.restored.contains(bucket_id);
    const std::string& id = is_restored ? scope.restored.at(bucket_id).id : bucket_id;
    const auto own = own_.notifications.find(id);
    std::string_view obstacle;
    if (own != own_.notifications.end()) {
        if (own->second == configuration) return;
        obstacle = "it has other rules now";
    } else if (!is_restored && !(own_.empty() && scope.existing_ids.contains(id))) {
        // Unless the whole table was lost, someone has removed the rules or their bucket on purpose.
        obstacle = "the bucket is not part of this restore";
    } else {
        plan_row(str_cat(kSavedNotificationRows, id), configuration);
    }
    notices_.push_back(
        notifications_label(configuration) +
        (obstacle.empty() ? " are restored"
                          : str_cat(" are not restored, because ", obstacle, ": ", json_line(configuration["rules"]))));
}

void RuleRestore::plan_replication(const std::string& name, const Json::Value& rule) {
    const std::string label = replication_label(name, rule);
    for (const auto& [other_name, other] : own_.replications) {
        const bool shares_target = are_nested_paths(rule_field(other, "target"), rule_field(rule, "target"));
        if (other_name == name ? other == rule : !shares_target) continue;
        const bool is_same = shares_target && other["source"] == rule["source"];
        notices_.push_back(
            str_cat(label, " is not restored: the cluster keeps its own ", replication_label(other_name, other),
                    is_same ? ", which stops if its source is restored. " + restart_advice(other_name) : ""));
        return;
    }
    if (!own_.replications.contains(name)) plan_row(str_cat(kSavedReplicationRows, name), rule);
    notices_.push_back(str_cat(label, " is restored, but stopped. ", restart_advice(name)));
    const std::optional<bool> opens = can_open_rule_secret(rule_field(rule, "url"), rule_field(rule, "secret"));
    if (opens.value_or(false)) return;
    notices_.push_back(str_cat(
        "replication rule ", name, ": its secret cannot be decrypted ",
        opens.has_value() ? "with this cluster's key" : "if the cluster key or root key has changed",
        "; first run `sandstore s3 replicate set ", name, " --target-access-key=KEY --target-secret-key=SECRET`"));
}

}  // namespace sandstore
