#include "apps/common/saved_settings.h"

#include <gflags/gflags.h>
#include <unistd.h>

#include <algorithm>
#include <stdexcept>

#include "actors/cluster/member_record.h"
#include "apps/common/client_flags.h"
#include "apps/common/files.h"
#include "apps/common/known_voters.h"
#include "apps/common/own_node.h"
#include "apps/common/server_socket.h"
#include "apps/common/settings_file.h"
#include "apps/operator/node_endpoints.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/node_addresses.h"
#include "runtime/text.h"

DEFINE_string(profile, "", "profile of `sandstore login` to use; empty: the current one; none: use no saved settings");
DEFINE_string(settings_file, "",
              "file with a node's settings as NAME=VALUE lines, such as /etc/sandstore/sandstore.env");

namespace sandstore {
namespace {

const FlagRule kProfileRule("profile", {"letters, digits, '-', '_', '.'",
                                        [](std::string_view name) { return name.empty() || is_node_name(name); }});

constexpr std::string_view kSavedSource = "saved in ";
constexpr std::string_view kCredentialFlags[] = {"access_key",       "secret_key", "secret_key_file",
                                                 "cluster_key_file", "tls_cert",   "tls_key"};

struct SavedCluster {
    std::string path;  // Empty: nothing is saved.
    Environment variables;
    bool is_node = false;
    std::vector<std::string> addresses;  // Every host:port that is known to mean this cluster.

    std::string get(std::string_view flag, const std::string& otherwise = "") const {
        const auto found = variables.find(variable_of_flag(flag));
        return found == variables.end() || found->second.empty() ? otherwise : found->second;
    }
};

// Like the flags, these belong to the process's one command line.
ConfigReader saved_config_reader = nullptr;
Environment saved_root_key;
SavedCluster used_node;
bool are_servers_updated = false;

bool has_own_value(std::string_view flag) {
    if (flag == "servers" && names_saved_cluster() && flag_source(flag).starts_with("environment")) return false;
    return command_takes_flag(flag) && flag_source(flag) != "default";
}

SavedCluster read_saved_file(const std::string& path) {
    std::string error;
    const std::optional<std::string> text = read_settings_text(path, &error);
    if (!text) throw std::runtime_error(error);
    return {path, parse_settings(*text), false, {}};
}

SavedCluster read_profile(std::string name, const Environment& environment) {
    const std::string directory = profiles_directory(environment);
    std::string ignored;
    if (name.empty() && !directory.empty())
        name = trim_blanks(read_settings_text(str_cat(directory, "/", kCurrentProfileFile), &ignored).value_or(""));
    if (name.empty()) return {};
    const std::string path = str_cat(directory, "/", name, ".env");
    if (directory.empty() || !exists(path)) {
        throw std::runtime_error(
            str_cat("the profile ", name, " does not exist; create it with `sandstore login`, or use --profile=none"));
    }
    SavedCluster saved = read_saved_file(path);
    saved.addresses = split_servers(saved.get("servers"));
    return saved;
}

// The node itself comes first. The other members serve while it is down.
void add_addresses_of_node(SavedCluster* saved) {
    const std::string own = reachable_address(saved->get("listen", ":8080"), "");
    const std::string http = reachable_address(saved->get("http_listen", ":9400"), "");
    const auto port_of = [](const std::string& address) { return address.substr(address.rfind(':') + 1); };
    saved->addresses = {own, "localhost:" + port_of(own), http, "localhost:" + port_of(http)};
    std::string ignored;
    std::string members(trim_blanks(read_settings_text(saved->get("members_file"), &ignored).value_or("")));
    if (members.empty()) members = saved->get("peers");
    saved->variables["SANDSTORE_PEERS"] = members;  // For `doctor`.
    std::string servers = own;
    for (const pb::Member& member : parse_peers(members, &ignored).value_or(std::vector<pb::Member>())) {
        saved->addresses.push_back(member.address());
        saved->addresses.push_back(str_cat(member.id(), ":", port_of(member.address())));
        if (member.id() != saved->get("node_id")) str_append(&servers, ",", member.address());
    }
    // The defaults already find a node as the package ships it, and they find `sandstore demo` too.
    const bool is_open = saved->get("tls_ca").empty() && saved->get("cluster_key_file").empty();
    if (is_open && servers == "127.0.0.1:8080" && http == "127.0.0.1:9400") return;
    saved->variables["SANDSTORE_SERVERS"] = servers;
    saved->variables["SANDSTORE_HTTP"] = http;
}

SavedCluster read_node_settings(const std::string& path) {
    SavedCluster saved = read_saved_file(path);
    saved.is_node = true;
    if (const std::string config = saved.get("config"); !config.empty() && saved_config_reader != nullptr) {
        std::vector<FileSetting> settings;
        if (const std::string problem = saved_config_reader(config, &settings); !problem.empty())
            throw std::runtime_error(str_cat(path, ": ", problem, " (--profile=none ignores this file)"));
        for (const FileSetting& setting : settings)
            saved.variables.emplace(variable_of_flag(setting.key), setting.value);
    }
    add_addresses_of_node(&saved);
    return saved;
}

SavedCluster find_saved_cluster(bool prefers_node, const Environment& environment) {
    const std::string path = default_settings_path();
    SavedCluster profile = read_profile("", environment);
    if (::access(path.c_str(), R_OK) != 0 || (!prefers_node && !profile.path.empty())) return profile;
    SavedCluster node = read_node_settings(path);
    return node.get("servers").empty() && !profile.path.empty() ? profile : node;
}

// The addresses of the native port that the command names itself.
std::string own_servers(const CommandSpec& spec, const ParsedCommandLine& parsed) {
    const bool has_source = spec.name == "mount" && parsed.positionals.size() == 2;
    const std::string source = has_source ? parsed.positionals[0].substr(0, parsed.positionals[0].find(":/")) : "";
    return source.empty() ? flag_value("servers") : source;
}

// These report on the very addresses that they are given.
bool is_about_node(const CommandSpec& spec) {
    return spec.name == "health" || spec.name == "doctor";
}

void update_servers(std::vector<std::string> servers, const std::vector<std::string>& more) {
    for (const std::string& server : more) {
        if (std::ranges::count(servers, server) == 0) servers.push_back(server);
    }
    std::string text;
    for (const std::string& server : servers) str_append(&text, text.empty() ? "" : ",", server);
    const std::string source = flag_source("servers") == "default" ? "command line" : flag_source("servers");
    are_servers_updated = set_flag("servers", text, source).empty();
}

// Whether a list with addresses that the saved cluster does not have is an outdated list of that cluster.
bool is_outdated_list(const SavedCluster& saved, const std::vector<std::string>& named,
                      const Environment& environment) {
    if (saved.get("tls_ca").empty() || saved.get("tls") == "off" || flag_value("tls") == "off") return false;
    const auto is_member = [&](const std::string& address) { return std::ranges::count(saved.addresses, address) > 0; };
    const std::string ca = has_own_value("tls_ca") ? flag_value("tls_ca") : saved.get("tls_ca");
    const bool was_ours = std::ranges::any_of(voters_in_file(known_voters_path(named, ca, environment)), is_member);
    const bool has_member = std::ranges::any_of(named, is_member);
    if (was_ours == has_member) return has_member;
    // With only one of these signs, a server that runs at another address may be the one that the caller means.
    std::vector<std::string> others = named;
    std::erase_if(others, is_member);
    return !any_accepts_connection(others);
}

bool is_list_of(const SavedCluster& saved, const std::string& servers) {
    const auto is_known = [&](const std::string& address) { return std::ranges::count(saved.addresses, address) > 0; };
    return servers.empty() || std::ranges::all_of(servers_in(servers), is_known);
}

bool names_another_endpoint(const SavedCluster& saved) {
    const auto is_known = [&](const std::string& address) { return std::ranges::count(saved.addresses, address) > 0; };
    if (flag_value("search_url").starts_with("http://")) return true;  // The secret would travel in plaintext.
    for (const std::string_view flag : {"http", "search_url"}) {
        if (!has_own_value(flag)) continue;
        std::string address = reachable_address(flag_value(flag), "");
        if (const size_t slashes = address.find("//"); slashes != std::string::npos) address.erase(0, slashes + 2);
        const std::string host = address.substr(0, address.rfind(':')) + ":";
        const auto has_host = [&](const std::string& known) { return known.starts_with(host); };
        if (is_machine_local(address) ? !is_known(address) : std::ranges::none_of(saved.addresses, has_host))
            return true;
    }
    return false;
}

std::vector<std::string_view> flags_to_fill(const SavedCluster& saved, const CommandSpec& spec) {
    std::vector<std::string_view> flags = {"servers", "tls", "tls_ca"};
    if (!has_own_value("servers")) flags.emplace_back("http");
    if (spec.name == "doctor" && saved.is_node && !saved.get("servers").empty() && !has_own_value("servers")) {
        for (const FlagGroup& group : spec.groups) flags.insert(flags.end(), group.names.begin(), group.names.end());
    } else if (std::ranges::any_of(kCredentialFlags, has_own_value)) {
        return flags;
    } else if (saved.is_node && !saved.get("cluster_key_file").empty()) {
        flags.emplace_back("cluster_key_file");  // Unlike the node's certificate, it cannot have expired.
    } else {
        flags.insert(flags.end(), std::begin(kCredentialFlags), std::end(kCredentialFlags));
    }
    return flags;
}

std::string apply_saved_cluster(const SavedCluster& saved, const CommandSpec& spec) {
    if (!saved.get("tls_ca").empty() && saved.get("tls") != "off" && !command_takes_flag("tls_ca"))
        return str_cat(saved.path, " needs TLS=on; this build has off. Use --profile=none to ignore it");
    for (const std::string_view flag : flags_to_fill(saved, spec)) {
        if (!command_takes_flag(flag) || has_own_value(flag) || saved.get(flag).empty()) continue;
        const std::string problem = set_flag(flag, saved.get(flag), str_cat(kSavedSource, saved.path));
        if (!problem.empty()) return str_cat(saved.path, ": ", problem, " (--profile=none ignores this file)");
    }
    if (saved.is_node) used_node = saved;
    for (const auto& variable : saved.variables) {
        if (variable.first.starts_with("SANDSTORE_ROOT_")) saved_root_key.insert(variable);
    }
    return "";
}

// `sandstore init` leaves the CA's certificate readable for everyone, but not the settings.
void warn_of_private_settings(ParsedCommandLine* parsed) {
    const std::string path = default_settings_path();
    if (!exists(path) || !exists(path.substr(0, path.rfind('/')) + "/ca.crt")) return;
    parsed->warnings.push_back(str_cat("sandstore: warning: cannot read this node's settings in ", path,
                                       ": permission denied; use sudo, or `sandstore login`"));
}

std::string apply_to_named_servers(const SavedCluster& saved, const std::string& servers, const CommandSpec& spec,
                                   const Environment& environment) {
    if (names_another_endpoint(saved)) return "";
    if (is_list_of(saved, servers)) return apply_saved_cluster(saved, spec);
    std::vector<std::string> named = servers_in(servers);
    if (is_about_node(spec) || !is_outdated_list(saved, named, environment)) return "";
    if (!std::ranges::any_of(kCredentialFlags, has_own_value))
        std::erase_if(named, [&](const std::string& address) { return !is_list_of(saved, address); });
    update_servers(std::move(named), split_servers(saved.get("servers")));
    return apply_saved_cluster(saved, spec);
}

std::string fill_from_saved_cluster(bool profile_counts, const CommandSpec& spec, const Environment& environment,
                                    ParsedCommandLine* parsed) {
    try {
        if (profile_counts && !FLAGS_profile.empty())
            return apply_saved_cluster(read_profile(FLAGS_profile, environment), spec);
        if (!FLAGS_settings_file.empty()) return apply_saved_cluster(read_node_settings(FLAGS_settings_file), spec);
        constexpr std::string_view kFlagsOfAnotherNode[] = {"config", "node_id", "data_dir", "peers"};
        if (is_about_node(spec) &&
            (!variables_naming_node().empty() || std::ranges::any_of(kFlagsOfAnotherNode, has_own_value)))
            return "";
        const SavedCluster saved = find_saved_cluster(is_about_node(spec), environment);
        const std::string servers = own_servers(spec, *parsed);
        if (saved.path.empty() && servers.empty() && !has_own_value("tls_ca")) warn_of_private_settings(parsed);
        return apply_to_named_servers(saved, servers, spec, environment);
    } catch (const std::runtime_error& problem) {
        const bool is_implicit = FLAGS_profile.empty() && FLAGS_settings_file.empty();
        if (!is_implicit || own_servers(spec, *parsed).empty()) return problem.what();
        parsed->warnings.push_back(str_cat("sandstore: warning: ignoring the saved settings: ", problem.what()));
        return "";
    }
}

std::string fill_from_saved_settings(const CommandSpec& spec, const Environment& environment,
                                     ParsedCommandLine* parsed) {
    saved_root_key.clear();
    used_node = {};
    are_servers_updated = false;
    if (!command_takes_flag("profile") || !command_takes_flag("settings_file")) return "";
    const bool profile_counts =
        flag_source("profile") == "command line" || flag_source("settings_file") != "command line";
    if (profile_counts && FLAGS_profile == kNoProfile) return "";
    const std::string given = own_servers(spec, *parsed);
    std::string problem = fill_from_saved_cluster(profile_counts, spec, environment, parsed);
    const std::string list = are_servers_updated ? given : own_servers(spec, *parsed);
    const bool is_current = !used_node.path.empty() && is_saved_flag("servers") && list == flag_value("servers");
    // `health` checks each address that it is given, but a profile's addresses stand for the whole cluster.
    const bool is_literal = is_about_node(spec) && !is_saved_flag("servers");
    if (!problem.empty() || list.empty() || is_current || is_literal || flag_value("tls") == "off") return problem;
    const std::vector<std::string> named = servers_in(list);
    const std::string path = known_voters_path(named, flag_value("tls_ca"), environment);
    if (!are_servers_updated) {
        const std::vector<std::string> successors = successors_of(named, path);
        if (!successors.empty()) update_servers(successors, is_about_node(spec) ? successors : named);
    }
    remember_voters_in(path, are_servers_updated ? servers_from_flags() : named);
    return "";
}

}  // namespace

void enable_saved_settings(ConfigReader read_config) {
    saved_config_reader = read_config;
    flag_hooks().fill_defaults = fill_from_saved_settings;
}

bool names_saved_cluster() {
    if (!command_takes_flag("profile") || !command_takes_flag("settings_file")) return false;
    if (flag_source("profile") == "command line") return !FLAGS_profile.empty() && FLAGS_profile != kNoProfile;
    return flag_source("settings_file") == "command line" && !FLAGS_settings_file.empty();
}

bool is_saved_flag(std::string_view flag) {
    return flag_source(flag).starts_with(kSavedSource);
}

bool has_updated_servers() {
    return are_servers_updated;
}

std::string advice_on_own_address() {
    return changed_address_advice(used_node.path, used_node.variables);
}

Environment environment_with_saved_root_key() {
    Environment environment = process_environment();
    if (!environment.contains("SANDSTORE_ROOT_ACCESS_KEY"))
        environment.insert(saved_root_key.begin(), saved_root_key.end());
    return environment;
}

std::string implicit_settings_path() {
    try {
        const SavedCluster saved = find_saved_cluster(false, process_environment());
        return saved.get("servers").empty() ? "" : saved.path;
    } catch (const std::runtime_error&) {
        return "";  // The commands report it.
    }
}

Environment variables_of_settings_file(std::span<const std::string> arguments, const Environment& environment,
                                       const CommandSpec& spec) {
    parse_flags(arguments, environment, spec);
    if (flag_value("settings_file").empty()) return {};
    Environment variables = read_saved_file(flag_value("settings_file")).variables;
    // The file's SANDSTORE_NODE_ID must not override a short variable such as NODE_ID.
    for (const FlagGroup& group : spec.groups) {
        for (const std::string_view flag : group.names) {
            if (flag_source(flag).starts_with("environment")) variables.erase(variable_of_flag(flag));
        }
    }
    for (const auto& [name, value] : environment) {
        if (!value.empty()) variables.erase(name);
    }
    return variables;
}

}  // namespace sandstore
