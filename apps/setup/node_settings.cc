#include "apps/setup/node_settings.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <filesystem>
#include <stdexcept>

#include "actors/cluster/member_record.h"
#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/common/settings_file.h"
#include "apps/minio/drive_list.h"
#include "client/client.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

// These flags of a node have other defaults here.
DEFINE_string(setup_node_id, "",
              "ID of this node, or with drives the stem of their nodes' IDs; by default its host name");
DEFINE_string(
    setup_advertise, "",
    "address at which other nodes and clients reach this one; by default its IP address and the port of --listen");
DEFINE_string(setup_http_hosts, "", "further names for the certificates and for browsers, such as a load balancer's");
DEFINE_string(setup_s3_listen, ":9000", "listen address for S3; empty: off");
DEFINE_string(setup_etcd_api_listen, ":2379", "listen address for the etcd API; empty: off");
DEFINE_string(setup_search_listen, ":9200", "listen address for the search API; empty: off");

namespace sandstore {
namespace {

const ValueRule kOptionalListener{"host:port or :port",
                                  [](std::string_view text) { return text.empty() || listen_address().accepts(text); }};
const FlagRule kSetupNodeIdRule("setup_node_id", {"letters, digits, '-', '_', '.'; at most 63", is_node_name});
const FlagRule kSetupAdvertiseRule("setup_advertise",
                                   {"host:port", [](std::string_view text) { return address_problem(text).empty(); }});
const FlagRule kSetupHostsRule("setup_http_hosts", {"host names, comma separated", [](std::string_view text) {
                                                        return std::ranges::all_of(split_servers(text),
                                                                                   is_cluster_name);
                                                    }});
const FlagRule kSetupS3Rule("setup_s3_listen", kOptionalListener);
const FlagRule kSetupEtcdRule("setup_etcd_api_listen", kOptionalListener);
const FlagRule kSetupSearchRule("setup_search_listen", kOptionalListener);

// As in scripts/packaging/sandstore.env.
constexpr std::pair<std::string_view, std::string_view> kShippedSettings[] = {{"node_id", "node-1"},
                                                                              {"peers", "node-1=127.0.0.1:8080"},
                                                                              {"listen", "127.0.0.1:8080"},
                                                                              {"http_listen", "127.0.0.1:9400"}};

}  // namespace

std::vector<std::string_view> NodeSettings::flags() {
    std::vector<std::string_view> names = {"node_id=setup_node_id",
                                           "advertise=setup_advertise",
                                           "data_dir",
                                           "http_hosts=setup_http_hosts",
                                           "certs_dir",
                                           "zone",
                                           "rack",
                                           "proxy_protocol_from",
                                           "forwarded_for_from",
                                           "listen",
                                           "http_listen",
                                           "s3_listen=setup_s3_listen",
                                           "etcd_api_listen=setup_etcd_api_listen"};
    if (search_module().open_search != nullptr) names.emplace_back("search_listen=setup_search_listen");
    return names;
}

NodeSettings::NodeSettings(std::string path) : path_(std::move(path)) {
    std::string error;
    const std::optional<std::string> text = exists(path_) ? read_settings_text(path_, &error) : "";
    if (!text) throw std::runtime_error(error);
    text_ = *text;
    variables_ = parse_settings(text_);
    is_complete_ = !get("members_file").empty() && !get("tls_cert").empty();
    for (const auto& [flag, value] : kShippedSettings) {
        if (!is_complete_ && get(flag) == value) variables_.erase(variable_of_flag(flag));
    }
    std::vector<std::string_view> given = flags();
    given.emplace_back("cluster_id");
    for (const std::string_view entry : given) {
        const std::string_view flag = entry.substr(0, entry.find('='));
        if (flag_source(flag) == "default") continue;
        std::string value = flag_value(flag);
        if (flag == "data_dir" || (flag == "certs_dir" && !value.empty()))
            value = (std::filesystem::absolute(value) / "").lexically_normal().parent_path();
        // The first run has extended these two.
        const bool is_same = get(flag) == value || (flag == "http_hosts" && get(flag).starts_with(value + ",")) ||
                             (flag == "data_dir" && get(flag) == value + "/.sandstore/node");
        if (!is_complete_) {
            set(flag, value);
        } else if (!is_same) {
            throw std::runtime_error(str_cat("this node is already set up with ", variable_of_flag(flag), "=",
                                             get(flag), ", and nothing was changed; edit ", path_, " to change that"));
        }
    }
}

std::string NodeSettings::get(std::string_view flag) const {
    const auto found = variables_.find(variable_of_flag(flag));
    return found == variables_.end() ? "" : found->second;
}

void NodeSettings::set(std::string_view flag, const std::string& value) {
    variables_[variable_of_flag(flag)] = value;
}

void NodeSettings::set_default(std::string_view flag, const std::string& value) {
    variables_.emplace(variable_of_flag(flag), value);
}

std::vector<std::string> NodeSettings::drives() const {
    return split_servers(str_cat(get("drives"), ",", get("metadata_drives")));
}

std::vector<std::string> NodeSettings::add_drives(const std::vector<std::string>& arguments) {
    const std::vector<std::string> for_metadata = split_servers(flag_value("metadata_drives"));
    if (arguments.empty() && for_metadata.empty()) return {};
    if (flag_source("data_dir") != "default") throw std::invalid_argument("name either drives or --data-dir");
    const bool gains_drives = is_complete_ && get("drives").empty();
    if (gains_drives) {  // `init --adopt` has left the data of a server where it was.
        constexpr std::string_view kBelowServer = "/.sandstore/node";
        const std::string own = (std::filesystem::absolute(get("data_dir")) / "").lexically_normal().parent_path();
        if (own.find(',') != std::string::npos) throw std::invalid_argument(str_cat(own, " has a comma in its name"));
        set("drives", own.ends_with(kBelowServer) ? own.substr(0, own.size() - kBelowServer.size()) : own);
    }
    std::vector<std::string> added;
    for (const auto& [flag, patterns] : {std::pair("drives", &arguments), {"metadata_drives", &for_metadata}}) {
        for (const std::string& given : patterns->empty() ? std::vector<std::string>() : expand_drives(*patterns)) {
            const std::string drive = (std::filesystem::absolute(given) / "").lexically_normal().parent_path();
            if (drive.find(',') != std::string::npos)
                throw std::invalid_argument(str_cat(drive, " has a comma in its name"));
            if (std::ranges::count(drives(), drive) > 0) continue;
            set(flag, str_cat(get(flag), get(flag).empty() ? "" : ",", drive));
            added.push_back(drive);
        }
    }
    if (gains_drives && added.empty()) {
        variables_.erase(variable_of_flag("drives"));
        return {};
    }
    if (get("drives").empty()) throw std::invalid_argument("--metadata-drives needs further drives for the data");
    if (drives().size() > kDrivesMax) throw std::invalid_argument(too_many_drives());
    return added;
}

std::string NodeSettings::first_node() const {
    return get("node_id") + (get("drives").empty() ? "" : "-1");
}

void NodeSettings::add_http_hosts(const std::string& hosts) {
    for (const std::string& host : split_servers(hosts)) {
        const std::string present = get("http_hosts");
        if (std::ranges::count(split_servers(present), host) == 0)
            set("http_hosts", str_cat(present, present.empty() ? "" : ",", host));
    }
}

bool NodeSettings::recover_from_key_files() {
    const std::filesystem::path directory = std::filesystem::path(path_).parent_path();
    std::string ignored;
    const std::string members = read_settings_text(directory / "node/members", &ignored).value_or("");
    for (const pb::Member& member : parse_peers(trim_blanks(members), &ignored).value_or(std::vector<pb::Member>())) {
        const std::string prefix = directory / "node" / member.id();
        if (!exists(prefix + ".crt")) continue;
        set("node_id", member.id());
        set("advertise", member.address());
        set("tls_cert", prefix + ".crt");
        set("tls_key", prefix + ".key");
        set("tls_ca", directory / "ca.crt");
        set("tls_ca_key_file", directory / "ca.key");
        set("cluster_key_file", directory / "cluster.key");
        set("members_file", directory / "node/members");
        return true;
    }
    return false;
}

void NodeSettings::refuse_manual_setup() const {
    const std::string peers = get("peers");
    const bool is_alone =
        peers.find(',') == std::string::npos && (get("node_id").empty() || peers.starts_with(get("node_id") + "="));
    for (const std::string_view flag : {"peers", "masters", "etcd_endpoints", "join", "replicator", "config", "tls",
                                        "tls_ca", "tls_cert", "identities"}) {
        if (get(flag).empty() || (flag == "peers" && is_alone)) continue;
        throw std::runtime_error(str_cat(path_, " sets ", variable_of_flag(flag),
                                         ", so this node is configured manually, and nothing was changed. Remove that "
                                         "line, or see docs/operations/membership.md"));
    }
}

std::string NodeSettings::text() const {
    std::string text =
        "# This node's settings. Every flag of `sandstore node` has a variable: --data-dir is SANDSTORE_DATA_DIR.\n"
        "# `sandstore node --help-all` lists them. Restart the node to apply changes.\n";
    for (const auto& [name, value] : variables_) text += settings_line(name, value);
    return text;
}

}  // namespace sandstore
