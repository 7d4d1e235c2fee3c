#include "services/access/provider_users.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"
#include "services/access/identity_space.h"
#include "services/access/people.h"
#include "services/access/user_ids.h"

namespace sandstore {
namespace {

constexpr std::string_view kProviderPathStart = "providers/", kProviderUsersEnd = "/users";
constexpr int kUsersRemovedAtOnceMax = 1000;

bool is_as_enrolled(const Directory& directory, std::string_view name, const Json::Value& user) {
    const auto is_of_sign_on = [](const std::string& field) {
        return field == "issuer" || field == "subject" || field == "login" || field == "uid" || field == "expires";
    };
    return std::ranges::all_of(user.getMemberNames(), is_of_sign_on) &&
           user["uid"].asUInt() == preferred_uid(person_key(user)) &&
           directory.find("limits", str_cat("user:", name)) == nullptr;
}

}  // namespace

bool is_provider_users_call(const pb::AccessCall& call) {
    const std::string& path = call.path();
    return path.size() > kProviderPathStart.size() + kProviderUsersEnd.size() && path.starts_with(kProviderPathStart) &&
           path.ends_with(kProviderUsersEnd);
}

AccessPlan plan_provider_users_call(const pb::AccessCall& call, const Directory& directory) {
    const bool removes = call.method() == "DELETE";
    if (!removes && call.method() != "GET") return {access_error(405, "method not allowed; use GET or DELETE"), {}};
    std::string_view provider = std::string_view(call.path()).substr(kProviderPathStart.size());
    provider.remove_suffix(kProviderUsersEnd.size());
    AccessPlan plan;
    Json::UInt removable = 0, kept = 0;
    for (const auto& [path, record] : directory.records_in("users")) {
        const std::string_view name = std::string_view(path).substr(path.find('/') + 1);
        if (!is_person(record.fields) || provider_in_name(name) != provider) continue;
        if (!is_as_enrolled(directory, name, record.fields)) {
            ++kept;
        } else if (removes && plan.change.records_size() < kUsersRemovedAtOnceMax) {
            plan.change.add_records()->set_path(path);
        } else {
            ++removable;
        }
    }
    if (removable + kept == 0 && plan.change.records().empty() && directory.find("providers", provider) == nullptr)
        return {access_error(404, str_cat("no such provider, and no user of one: ", provider)), {}};
    Json::Value json;
    json["removable"] = removable;
    json["kept"] = kept;
    if (removes) json["removed"] = plan.change.records_size();
    plan.reply.set_code(200);
    plan.reply.set_json(json_line(json) + "\n");
    plan.subject = str_cat(call.path(), ": ", plan.change.records_size(), " users");
    return plan;
}

Json::Value unstored_person(const Directory& directory, std::string_view name) {
    if (!is_person_name(name) || directory.find("users", name) != nullptr) return {};
    const std::string_view provider_name = provider_in_name(name), key = name.substr(provider_name.size() + 1);
    const Directory::Record* provider = directory.find("providers", provider_name);
    if (provider == nullptr || directory.find_person(key) != nullptr) return {};
    Json::Value user;
    user["subject"] = percent_decode(key.substr(key.find(':') + 1), false).value_or("");
    // A provider need not name its issuer. The key has a hash of it, which confirms a guess.
    const std::string url = provider->fields["discovery_url"].asString(),
                      base = url.substr(0, url.find("/.well-known/"));
    for (const std::string& issuer : {provider->fields["issuer"].asString(), base, base + "/"}) {
        user["issuer"] = issuer;
        if (person_key(user) == key) return user;
    }
    return {};
}

}  // namespace sandstore
