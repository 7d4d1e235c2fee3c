// Who the caller is and what they may use, so that the console can hide the rest.
#include "services/access/records.h"
#include "services/console/handlers.h"
#include "services/policy/decision.h"

namespace sandstore::console {
namespace {

constexpr std::string_view kBucketArn = "arn:aws:s3:::";
constexpr std::string_view kHintedActions =
    "cluster:GetStatus cluster:GetGroups cluster:GetQuota cluster:SetQuota cluster:DrainNode cluster:RemoveNode "
    "cluster:Rebalance cluster:Repair s3:CreateBucket s3:ListAllMyBuckets fs:Read fs:Write kv:Read kv:Write "
    "kv:CreateTable kv:DeleteTable search:Read search:Write search:ManageIndex search:MonitorCluster "
    "search:ManageCluster iam:GetUser iam:PutUser iam:DeleteUser iam:GetGroup iam:PutGroup iam:DeleteGroup "
    "iam:GetPolicy iam:PutPolicy iam:DeletePolicy iam:GetAccessKey iam:PutAccessKey iam:DeleteAccessKey iam:GetLimit "
    "iam:PutLimit iam:DeleteLimit s3:PutBucketVersioning iam:GetProvider iam:PutProvider iam:DeleteProvider "
    "cluster:ListMounts cluster:EvictMount cluster:Internal cluster:ListRequests";

// A pattern such as "photos/*" names only objects, so a bucket name is tried for each pattern without a slash.
bool may_create_some_bucket(const Call& call, const Account& account) {
    for (const Policy* policy : account.policies) {
        for (const PolicyStatement& statement : policy->statements) {
            for (std::string name : statement.resources.texts) {
                if (statement.denies || !name.starts_with(kBucketArn) || name.find('/') != std::string::npos) continue;
                name = with_user_name(std::move(name), account.caller.name());
                for (char& letter : name) letter = letter == '*' || letter == '?' ? 'x' : letter;
                if (call.may("s3:CreateBucket", name)) return true;
            }
        }
    }
    return call.may("s3:CreateBucket", str_cat(kBucketArn, "new-bucket"));
}

// On at least one resource. Reading identities counts only if it includes listing them.
bool may_somewhere(const Call& call, std::string_view action) {
    const Account* account = call.account();
    if (account == nullptr) {
        const bool is_closed =
            call.api.gateway.options().needs_tls && action.starts_with("cluster:") && action != "cluster:GetStatus";
        return !is_closed && !action.starts_with("iam:");
    }
    if (action == "s3:CreateBucket") return may_create_some_bucket(call, *account);
    if (action.starts_with("iam:Get") || action.starts_with("fs:") || action == "cluster:GetStatus")
        return call.may(std::string(action));
    return decide_for_prefix(access_request(account->principal, action, ""), account->policies, nullptr) ==
           Decision::kAllow;
}

Json::Value exports_of(const Account* account) {
    Json::Value exports(Json::arrayValue);
    const auto add = [&exports](std::string_view path, bool writable) {
        Json::Value& line = exports.append(Json::objectValue);
        line["path"] = displayed(path);
        line["writable"] = writable;
    };
    if (account == nullptr || account->caller.unchecked()) {
        add("/", true);
    } else {
        for (const pb::Export& rule : account->caller.exports()) add(rule.path(), rule.writable());
    }
    return exports;
}

void set_area(Call& call, const char* name, Area area, bool is_permitted) {
    const Obstacle obstacle = call.obstacle_to(area);
    call.result["areas"][name] = obstacle.login_helps ? "login" : obstacle.why.empty() && is_permitted ? "yes" : "no";
    if (!obstacle.why.empty()) call.result["notes"][name] = std::string(obstacle.why);
}

// Returns whether only a bucket's policy or ACL can give the caller access to it.
bool describe_caller(Call& call) {
    const Account* account = call.account();
    Json::Value& json = call.result;
    const bool has_key = !call.guest.access_key.empty();
    json["user"] =
        has_key ? Json::Value(account == nullptr ? std::string(kRootUser) : account->caller.name()) : Json::Value();
    json["access_key"] = has_key ? Json::Value(std::string(key_id_of(call.guest.access_key))) : Json::Value();
    const auto* temporary =
        call.keeper == nullptr ? nullptr : call.keeper->temporary_keys().find(call.guest.access_key);
    if (temporary != nullptr && !temporary->grant.subject.empty()) {
        json["provider"] = temporary->grant.parent;
        json["display_name"] = temporary->grant.label;
    }
    json["administrator"] = account == nullptr || account->caller.unchecked();
    json["authentication"] = call.keeper == nullptr ? "off" : call.keeper->options().required ? "required" : "optional";
    json["can_log_in"] = call.api.options.sessions != nullptr;
    json["node"] = std::string(call.router.world().dispatcher.node_id());
    json["exports"] = exports_of(account);
    json["notes"] = Json::objectValue;
    json["actions"] = Json::arrayValue;
    std::string allowed;
    for (const std::string_view action : s3::list_in(kHintedActions, " ")) {
        if (!may_somewhere(call, action)) continue;
        json["actions"].append(std::string(action));
        str_append(&allowed, " ", action);
    }
    const auto has = [&allowed](std::string_view part) { return allowed.find(part) != std::string::npos; };
    set_area(call, "cluster", Area::kNone, has("cluster:GetStatus"));
    set_area(call, "buckets", Area::kBuckets, has("s3:"));
    set_area(call, "files", Area::kFiles, has("fs:") && !json["exports"].empty());
    set_area(call, "tables", Area::kTables, has("kv:"));
    set_area(call, "search", Area::kSearch, has("search:"));
    set_area(call, "access", Area::kNone, has("iam:Get"));
    set_area(call, "own_keys", Area::kNone,
             account != nullptr && !account->is_root() &&
                 (!account->has_restricted_key() || (json.isMember("provider") && !account->is_from_sts)));
    if (call.keeper == nullptr) json["notes"]["access"] = "users and policies require --cluster-key-file";
    if (call.keeper != nullptr && !has_key) json["areas"]["access"] = "login";
    return !has("s3:") && call.obstacle_to(Area::kBuckets).why.empty();
}

}  // namespace

// Like the status, this works on a node that is cut off, by the last known identities.
Task<> get_me(Call& call) {
    const bool is_current = co_await call.access.try_identities();
    Need need;
    need.door = "iam";
    call.admit(need);
    if (!describe_caller(call) || !is_current) co_return;
    try {
        const Json::Value buckets = co_await usable_buckets(call, "", 1);
        if (!buckets.empty()) call.result["areas"]["buckets"] = "yes";
    } catch (const cluster::Error& error) {
        call.result["notes"]["buckets"] = displayed(error.what());
    }
}

}  // namespace sandstore::console
