// sandstore env: the cluster's endpoints and the caller's key, as variables for other clients.
#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "actors/cluster/member_record.h"
#include "apps/common/client_flags.h"
#include "apps/common/exported_key.h"
#include "apps/common/key_flags.h"
#include "apps/common/saved_settings.h"
#include "apps/common/settings_file.h"
#include "apps/operator/node_endpoints.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/setup_commands.h"
#include "net/address.h"
#include "net/channel.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"

DEFINE_string(env_host, "", "host to use in all URLs, such as a load balancer; empty: the nodes that are up");

namespace sandstore {
namespace {

const FlagRule kEnvHostRule("env_host", {"a host without a port", [](std::string_view host) {
                                             return is_cluster_name(host) || numeric_address({std::string(host), 0});
                                         }});

class ClientVariables {
 public:
    ClientVariables() : members_(members_from_flags()), key_(access_key_from_flags()) {
        if (program_security()) ca_ = std::filesystem::absolute(flag_value("tls_ca"));
        if (key_) user_ = str_cat(key_->id, ":", key_->secret);
    }

    // Each returns an empty string if no node serves that API.
    std::string aws() const {
        const std::string url = first_url("s3_url");
        if (url.empty()) return "";
        const AccessKey key = key_ ? *key_ : root_key_in(environment_with_saved_root_key()).value_or(AccessKey());
        std::string region;
        std::vector<std::string> addresses = urls("s3_url");
        for (const Json::Value& member : members_) {
            if (!member["s3_url"].asString().empty()) region = member["s3_region"].asString();
            addresses.push_back(member["address"].asString());
        }
        return lines({{"AWS_ENDPOINT_URL", url},
                      {"AWS_ENDPOINT_URL_S3", ""},
                      {"AWS_REGION", region},
                      {"AWS_DEFAULT_REGION", region},
                      {"AWS_ACCESS_KEY_ID", key.id},
                      {"AWS_SECRET_ACCESS_KEY", key.secret},
                      {"AWS_SESSION_TOKEN", ""},
                      {"AWS_CA_BUNDLE", ca_},
                      {kExportedKeyVariable, origin_of_exported_key(key.id, addresses)}});
    }

    std::string etcdctl() const {
        std::string endpoints;
        for (const std::string& url : urls("etcd_api_url")) str_append(&endpoints, endpoints.empty() ? "" : ",", url);
        if (endpoints.empty()) return "";
        return lines({{"ETCDCTL_ENDPOINTS", endpoints},
                      {"ETCDCTL_CACERT", ca_},
                      {"ETCDCTL_USER", user_},
                      {"ETCDCTL_CERT", flag_value("tls_cert")},
                      {"ETCDCTL_KEY", flag_value("tls_key")}});
    }

    // CURL_CA_BUNDLE would make curl distrust every other site.
    std::string curl() const {
        return lines({{"STORE_URL", first_url("http_address")},
                      {"STORE_SEARCH_URL", first_url("search_url")},
                      {"STORE_CA", ca_},
                      {"STORE_USER", user_}}) +
               str_cat("# curl ", ca_.empty() ? "" : "--cacert \"$STORE_CA\" ",
                       user_.empty() ? "" : "-u \"$STORE_USER\" ", "\"$STORE_URL/health\"\n");
    }

 private:
    // An empty value unsets what another cluster or service has left.
    static std::string lines(const std::vector<std::pair<const char*, std::string>>& variables) {
        std::string text, unset;
        for (const auto& [name, value] : variables) {
            if (value.empty()) str_append(&unset, " ", name);
            if (!value.empty()) str_append(&text, "export ", settings_line(name, value));
        }
        return unset.empty() ? text : str_cat(text, "unset", unset, "\n");
    }

    std::vector<std::string> urls(const char* field) const {
        std::vector<std::string> found;
        for (const Json::Value& member : members_) {
            if (!member["up"].asBool() || member[field].asString().empty()) continue;
            std::string url = reachable_address(member[field].asString(), member["address"].asString());
            if (const size_t slashes = url.find("//"); slashes != std::string::npos) url.erase(0, slashes + 2);
            const bool is_v6 = FLAGS_env_host.find(':') != std::string::npos;
            if (!FLAGS_env_host.empty())
                url.replace(0, url.rfind(':'), is_v6 ? str_cat("[", FLAGS_env_host, "]") : FLAGS_env_host);
            url.insert(0, ca_.empty() ? "http://" : "https://");
            if (std::ranges::count(found, url) == 0) found.push_back(url);
        }
        return found;
    }

    std::string first_url(const char* field) const {
        const std::vector<std::string> all = urls(field);
        return all.empty() ? "" : all.front();
    }

    const Json::Value members_;
    const std::optional<AccessKey> key_;
    std::string ca_;
    std::string user_;
};

void print_client_variables(const std::vector<std::string>& arguments) {
    const std::string tool = arguments.empty() ? "" : arguments[0];
    if (!tool.empty() && tool != "aws" && tool != "etcdctl" && tool != "curl")
        throw std::invalid_argument(str_cat("expected aws, etcdctl or curl, not \"", tool, "\""));
    const ClientVariables variables;
    std::string text;
    if (tool.empty() || tool == "aws") text += variables.aws();
    if (tool.empty() || tool == "etcdctl") text += variables.etcdctl();
    if (tool.empty() || tool == "curl") text += variables.curl();
    if (text.empty())
        throw std::runtime_error(
            str_cat("no node that is up has ", tool == "aws" ? "--s3-listen" : "--etcd-api-listen"));
    std::fputs(text.c_str(), stdout);
}

}  // namespace

int env_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "env",
        .summary = "Print the variables with which aws, etcdctl and curl reach the cluster.",
        .usage = "sandstore env [aws|etcdctl|curl] [flags]",
        .groups = {{"Options", {"host=env_host"}}, with_security({"Cluster", {"servers", "timeout"}})},
        .positionals_max = 1,
        .positionals_name = "the client",
        .notes = "Use it as `eval \"$(sandstore env)\"`. The output contains your secret key.",
        .command_line_only = {"host"},
    };
    return run_setup_command(spec, argc, argv, print_client_variables);
}

}  // namespace sandstore
