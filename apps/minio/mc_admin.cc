// `mc admin`, in terms of Sandstore's identities. A start script runs at every start, so all of it can be repeated.
#include <json/reader.h>

#include <algorithm>
#include <cstdio>

#include "apps/access/minio_import.h"
#include "apps/access/minio_policy.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/mc_setup.h"
#include "apps/operator/access_call.h"
#include "apps/s3_import/identities.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"

namespace sandstore {
namespace {

constexpr int kMcNotFound = 404, kMcChanged = 412;
constexpr int kMcEditAttemptsMax = 10;

void print_mc_line(std::string_view line) {
    std::puts(one_line(line).c_str());
}

Json::Value minio_policy_in(const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_text_file(path, kJsonBytesMax, &error);
    const std::optional<Json::Value> json = text ? parse_json(*text, &error) : std::nullopt;
    if (!json) throw std::runtime_error(str_cat("cannot read the policy ", path, ": ", error));
    const TranslatedPolicy policy = translate_minio_policy(*json);
    for (const std::string& notice : policy.notices)
        std::fprintf(stderr, "mc: warning: %s: %s\n", path.c_str(), one_line(notice).c_str());
    if (policy.document.isNull()) throw std::runtime_error(path + " has no statement that applies to Sandstore");
    return policy.document;
}

class McAdmin {
 public:
    // `arguments` follow the alias.
    McAdmin(s3::Endpoint::Options server, std::vector<std::string> arguments, Fields flags)
        : who_(server.who), endpoint_(std::move(server)), arguments_(std::move(arguments)), flags_(std::move(flags)) {}

    void add_user() {
        const std::string& name = arguments_[0];
        Json::Value key;
        key["user"] = name;
        key["secret"] = arguments_[1];
        if (arguments_[1].size() < kMinioPasswordBytesMin)
            throw std::invalid_argument("a secret key must have at least 8 characters");
        if (name == who_.access_key) throw std::invalid_argument(name + " is the access key of this alias");
        const Json::Value present = find("keys/" + name);
        if (!present.isNull() && present["user"] != name)
            throw std::runtime_error(name + " is an access key of another user");
        create("users/" + name, Json::objectValue);
        call(present.isNull() ? "PUT" : "PATCH", "keys/" + name, key);
        print_mc_line(str_cat("Added user `", name, "` successfully."));
    }

    void add_service_account() {
        Json::Value key;
        key["user"] = arguments_.empty() ? who_.access_key : arguments_[0];
        if (flags_.contains("--secret-key")) key["secret"] = flags_["--secret-key"];
        if (flags_.contains("--expiry")) key["expires"] = flags_["--expiry"];
        if (flags_.contains("--policy")) key["policy"] = minio_policy_in(flags_["--policy"]);
        key["policy"] = service_account_policy(key["policy"]);
        if (key["user"] == who_.access_key) key["user"] = call("GET", "whoami")["name"];
        if (key["user"] == "root") {
            Json::Value user;
            user["policies"].append("readwrite");
            create(str_cat("users/", kMinioRootUser), user);
            key["user"] = kMinioRootUser;
        }
        const std::string& id = flags_["--access-key"];
        const bool is_repeated = !id.empty() && key.isMember("secret") && !find("keys/" + id).isNull();
        if (is_repeated && !flags_.contains("--policy")) key.removeMember("policy");  // That would widen it.
        const Json::Value made = call(is_repeated ? "PATCH" : "POST", id.empty() ? "keys" : "keys/" + id, key);
        print_mc_line("Access Key: " + made["name"].asString());
        print_mc_line("Secret Key: " + made.get("secret", key["secret"]).asString());
        print_mc_line("Expiration: " + made.get("expires", "no-expiry").asString());
    }

    void add_group() {
        create("groups/" + arguments_[0], Json::objectValue);
        for (size_t i = 1; i < arguments_.size(); ++i) extend("users/" + arguments_[i], "groups", {arguments_[0]});
        print_mc_line(str_cat("Added members to group `", arguments_[0], "` successfully."));
    }

    void create_policy() {
        Json::Value record;
        record["document"] = minio_policy_in(arguments_[1]);
        call("PUT", "policies/" + arguments_[0], record);
        print_mc_line(str_cat("Created policy `", arguments_[0], "` successfully."));
    }

    void attach_policies() {
        if (flags_.size() != 1) throw std::invalid_argument("expected either --user or --group");
        const auto& [flag, name] = *flags_.begin();
        extend((flag == "--user" || flag == "-u" ? "users/" : "groups/") + name, "policies", policy_names(arguments_));
        print_mc_line(str_cat("Attached the policies to `", name, "` successfully."));
    }

    // The earlier form, which replaces the list: POLICY[,POLICY] user=NAME.
    void set_policies() {
        std::string_view name = arguments_[1];
        const std::string_view noun = s3::take_until(&name, "=");
        if (noun != "user" && noun != "group") throw std::invalid_argument("expected user=NAME or group=NAME");
        Json::Value change;
        change["policies"] = Json::arrayValue;
        for (const std::string& policy : policy_names({arguments_[0]})) change["policies"].append(policy);
        call("PATCH", str_cat(noun, "s/", name), change);
        print_mc_line(str_cat("Policy `", arguments_[0], "` is set on ", noun, " `", name, "`"));
    }

    void import_identities() {
        const std::string& root = flags_.emplace("--minio-root-user", who_.access_key).first->second;
        import_minio_identities(arguments_[0], std::bind_front(&McAdmin::call, this), root, false);
    }

 private:
    Json::Value call(const std::string& method, const std::string& path, const Json::Value& body = {}) {
        try {
            return s3_import::access_call_on_s3_port(endpoint_, who_.secret, method, path, body);
        } catch (const AccessRefused& refusal) {
            throw s3::Refused(static_cast<int>(refusal.code), "", refusal.what());
        }
    }

    Json::Value find(const std::string& path) {  // Null: there is no such record.
        if (path.ends_with('/')) throw std::invalid_argument("a name must not be empty");
        try {
            return call("GET", path);
        } catch (const s3::Refused& refused) {
            if (refused.code != kMcNotFound) throw;
            return {};
        }
    }

    void create(const std::string& path, const Json::Value& record) {
        try {
            call("POST", path, record);
        } catch (const s3::Refused&) {
            if (find(path).isNull()) throw;
        }
    }

    // Adds names to a list in a record, without losing what another script adds concurrently.
    void extend(const std::string& path, const char* field, const std::vector<std::string>& names) {
        for (int attempt = 1;; ++attempt) {
            const Json::Value record = find(path);
            if (record.isNull()) throw std::runtime_error(path + " does not exist");
            Json::Value change;
            change["expected"] = record;
            Json::Value& list = change[field] = record[field];
            for (const std::string& name : names) {
                if (std::find(list.begin(), list.end(), Json::Value(name)) == list.end()) list.append(name);
            }
            try {
                if (list != record[field]) call("PATCH", path, change);
                return;
            } catch (const s3::Refused& refused) {
                if (refused.code != kMcChanged || attempt == kMcEditAttemptsMax) throw;
            }
        }
    }

    static std::vector<std::string> policy_names(const std::vector<std::string>& lists) {
        std::vector<std::string> names;
        for (const std::string& list : lists) {
            for (const std::string_view name : s3::list_in(list, ",")) {
                if (name == "consoleAdmin")
                    std::fputs("mc: warning: consoleAdmin covers only S3; administrators need the role admin\n",
                               stderr);
                names.emplace_back(name);
            }
        }
        return names;
    }

    const s3::Credential who_;
    s3::Endpoint endpoint_;
    const std::vector<std::string> arguments_;
    Fields flags_;
};

struct McAdminCommand {
    std::string_view name;
    std::string_view usage;  // After the alias.
    size_t arguments_min;
    size_t arguments_max;
    void (McAdmin::*run)();
    std::string_view flags = {};  // Each takes a value.
};

constexpr std::string_view kMcKeyFlags = "--access-key --secret-key --policy --expiry --name --description";
constexpr McAdminCommand kMcAdminCommands[] = {
    {"user add", "NAME SECRET", 2, 2, &McAdmin::add_user},
    {"user svcacct add", "USER", 1, 1, &McAdmin::add_service_account, kMcKeyFlags},
    {"accesskey create", "[USER]", 0, 1, &McAdmin::add_service_account, kMcKeyFlags},
    {"group add", "GROUP USER...", 1, SIZE_MAX, &McAdmin::add_group},
    {"policy create", "NAME FILE", 2, 2, &McAdmin::create_policy},
    {"policy add", "NAME FILE", 2, 2, &McAdmin::create_policy},
    {"policy attach", "POLICY... --user NAME", 1, SIZE_MAX, &McAdmin::attach_policies, "--user -u --group -g"},
    {"policy set", "POLICY user=NAME", 2, 2, &McAdmin::set_policies},
    {"cluster iam import", "FILE", 1, 1, &McAdmin::import_identities, "--minio-root-user"},
};

void run_mc_admin_command(const McAdminCommand& command, std::span<const std::string> words, McAliases aliases) {
    const std::string usage =
        str_cat("expected `admin ", command.name, " ALIAS ", command.usage, "`",
                command.flags.empty() ? " and no flags" : ", with only these flags: ", command.flags);
    std::vector<std::string> arguments;
    Fields flags;
    bool takes_flags = true;
    for (size_t i = 0; i < words.size(); ++i) {
        if (words[i] == "--" && std::exchange(takes_flags, false)) continue;
        if (!takes_flags || !words[i].starts_with('-')) {
            arguments.push_back(words[i]);
            continue;
        }
        std::string_view value = words[i];
        const std::string flag(s3::take_until(&value, "="));
        if (flag == words[i] && i + 1 < words.size()) value = words[++i];
        if (!s3::is_among(command.flags, flag) || value.empty() || !flags.emplace(flag, value).second)
            throw std::invalid_argument(usage);
    }
    if (arguments.size() <= command.arguments_min || arguments.size() - 1 > command.arguments_max)
        throw std::invalid_argument(usage);
    McAdmin admin(aliases(s3::trimmed(arguments[0], "/")), {arguments.begin() + 1, arguments.end()}, std::move(flags));
    (admin.*command.run)();
}

}  // namespace

void mc_admin(const std::vector<std::string>& words, McAliases aliases) {
    std::string known;
    for (const McAdminCommand& command : kMcAdminCommands) {
        const std::vector<std::string_view> name = s3::list_in(command.name, " ");
        if (words.size() >= name.size() && std::equal(name.begin(), name.end(), words.begin()))
            return run_mc_admin_command(command, std::span(words).subspan(name.size()), aliases);
        str_append(&known, known.empty() ? "" : ", ", command.name);
    }
    throw std::invalid_argument("this command is not supported. Sandstore's mc admin has only: " + known);
}

}  // namespace sandstore
