// sandstore token: creates, lists and revokes join tokens.
#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>

#include "apps/common/client_flags.h"
#include "apps/common/subcommands.h"
#include "apps/operator/access_call.h"
#include "apps/operator/node_endpoints.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/join_token.h"
#include "apps/setup/setup_commands.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/flag_environment.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "services/access/join_tokens.h"
#include "services/crypto/node_certificate.h"

DEFINE_string(token_ttl, "1h", "how long the token admits nodes");

namespace sandstore {
namespace {

constexpr size_t kTokenAddressesMax = 3;

const FlagRule kTokenTtlRule("token_ttl", duration_between(1'000'000, kJoinTokenTtlMaxS * 1'000'000));

CommandSpec token_spec(std::string_view name, std::string_view summary, std::string_view usage,
                       std::vector<std::string_view> flags) {
    return {.name = name,
            .summary = summary,
            .usage = usage,
            .groups = {{"Options", std::move(flags)}, with_security({"Cluster", {"servers", "timeout"}})},
            .command_line_only = {"ttl"}};
}

Json::Value call_tokens(const std::string& method, const std::string& path, const Json::Value& body = {}) {
    const ClientOptions cluster = client_options_from_flags();
    return access_call(cluster.servers, cluster.timeout_us, method, path, body);
}

int create_token(int argc, char** argv) {
    CommandSpec spec = token_spec("token create", "Print a new token for `sandstore join`.",
                                  "sandstore token create [flags]", {"ttl=token_ttl"});
    spec.notes = "A token admits any number of nodes, and gives each the cluster's keys. Only root can create one.";
    return run_setup_command(spec, argc, argv, [](const std::vector<std::string>&) {
        if (flag_value("tls_ca").empty())
            throw std::runtime_error(
                "tokens need a cluster with TLS; run this as root on a node that `sandstore init` or `join` has set "
                "up");
        JoinToken token;
        token.fingerprint = ca_fingerprint(pem_in(flag_value("tls_ca")));
        for (const Json::Value& member : call_tokens("GET", "members")) {
            const std::string http = member["http_address"].asString();
            if (http.empty() || token.addresses.size() == kTokenAddressesMax) continue;
            // All drives of a host have its port.
            const std::string address = reachable_address(http, member["address"].asString());
            if (std::ranges::count(token.addresses, address) == 0) token.addresses.push_back(address);
        }
        if (token.addresses.empty()) throw std::runtime_error("no node reports its HTTP address; try again");
        Json::Value request;
        request["ttl_seconds"] = Json::UInt64{parse_duration_us(FLAGS_token_ttl).value() / 1'000'000};
        const Json::Value created = call_tokens("POST", "tokens", request);
        token.id = created["id"].asString();
        token.secret = created["secret"].asString();
        std::puts(token.text().c_str());
    });
}

int list_tokens(int argc, char** argv) {
    const CommandSpec spec = token_spec("token list", "List the join tokens that are still valid.",
                                        "sandstore token list [flags]", {"json"});
    return run_setup_command(spec, argc, argv, [](const std::vector<std::string>&) {
        const Json::Value tokens = call_tokens("GET", "tokens");
        std::vector<std::vector<std::string>> rows = {{"ID", "EXPIRES"}};
        for (const Json::Value& token : tokens) rows.push_back({token["id"].asString(), token["expires"].asString()});
        if (!FLAGS_json) return print_table(rows);
        std::puts(json_line(tokens).c_str());
    });
}

int revoke_token(int argc, char** argv) {
    CommandSpec spec = token_spec("token revoke", "Revoke a join token. Nodes that have joined with it stay.",
                                  "sandstore token revoke ID|TOKEN [flags]", {});
    spec.positionals_min = spec.positionals_max = 1;
    spec.positionals_name = "ID";
    return run_setup_command(spec, argc, argv, [](const std::vector<std::string>& given) {
        const std::string id = given[0].starts_with(JoinToken::kPrefix) ? JoinToken::parse(given[0]).id : given[0];
        // A damaged token must not reach the audit log.
        if (from_hex(id).value_or("").size() != kJoinTokenIdBytes)
            throw std::invalid_argument("expected a token, or an ID from `sandstore token list`");
        call_tokens("DELETE", "tokens/" + id);
        std::printf("revoked %s\n", id.c_str());
    });
}

}  // namespace

int token_command(int argc, char** argv) {
    constexpr Command kCommands[] = {{"create", create_token, "print a new token"},
                                     {"list", list_tokens, "list the tokens that are still valid"},
                                     {"revoke", revoke_token, "revoke a token", "revoke ID|TOKEN"}};
    return run_subcommand({"token", "manage the tokens with which nodes join.", "[flags]",
                           "A new host uses one with `sandstore join TOKEN`."},
                          kCommands, argc, argv);
}

}  // namespace sandstore
