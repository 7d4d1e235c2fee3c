#include "apps/minio/drives_host.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <utility>

#include "actors/cluster/identity.h"
#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/drive_supervisor.h"
#include "apps/minio/server_directory.h"
#include "apps/terminal/units.h"
#include "client/client.h"
#include "runtime/flag_environment.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"

namespace sandstore {
namespace {

constexpr int kNodeKeyLockMs = 30'000;
constexpr uint64_t kHostCertificateUs = 365 * 86'400'000'000;
constexpr const char* kKeyDirectoryVariable = "NEXT_START_key_directory";  // For the child of next_start.h.

std::string members_path_of(const Environment& host, const ServerDirectory& drive) {
    const std::string shared = plain_variable(host, "SANDSTORE_MEMBERS_FILE");
    return shared.empty() ? drive.members_path : shared;
}

std::string recorded_members_at(const std::string& path) {
    std::string ignored;
    return exists(path) ? read_settings_text(path, &ignored).value_or("") : "";
}

NodeHistory history_of_node(const Environment& host, const ServerDirectory& drive) {
    return {exists(str_cat(drive.node_path, "/", kIdentityFile)), exists(drive.node_path + "/log.before-recover"),
            recorded_members_at(members_path_of(host, drive))};
}

// `keys` is null if the host's variables name its key files.
Environment with_drive_paths(Environment node, const ServerDirectory& drive, const KeyDirectory* keys, bool has_tls) {
    node["SANDSTORE_DATA_DIR"] = drive.node_path;
    node.emplace("SANDSTORE_MEMBERS_FILE", drive.members_path);
    if (keys == nullptr) return node;
    node.emplace("SANDSTORE_CLUSTER_KEY_FILE", keys->cluster_key_path());
    if (!has_tls) return node;
    const HostCertificate files = keys->certificate();
    node["SANDSTORE_TLS_CA"] = files.ca_path;
    node["SANDSTORE_TLS_CA_KEY_FILE"] = files.ca_key_path;
    node["SANDSTORE_TLS_CERT"] = files.path;
    node["SANDSTORE_TLS_KEY"] = files.key_path;
    return node;
}

// Commands take it as --settings-file. It names the keys, and holds no secret.
void write_settings_for_commands(const ServerDirectory& drive, Environment node) {
    node["SANDSTORE_MEMBERS_FILE"] = std::filesystem::absolute(node["SANDSTORE_MEMBERS_FILE"]);
    std::string text = "# For commands: sandstore status --settings-file=THIS. The server rewrites it at each start.\n";
    for (const char* flag :
         {"node_id", "listen", "http_listen", "peers", "members_file", "cluster_key_file", "tls_ca"}) {
        if (const auto found = node.find(variable_of_flag(flag)); found != node.end())
            text += settings_line(found->first, found->second);
    }
    write_file_durably(drive.settings_path, text);  // A full drive still serves, and the others have the file too.
}

// The keys do not wait for a leader, which the cluster may lack until the caller's nodes have them.
std::optional<std::string> answer_as_member(const RootSeal& seal, const KeyDirectory& keys, const std::string& cluster,
                                            std::string_view request, const Json::Value& news) {
    HostGreeting own{.problem = "its cluster has no leader yet, or its nodes are catching up", .news = {cluster}};
    try {
        own.keys = keys.read(0);
        if (!own.keys.has_ca() || own.keys.is_rotating()) {
            own = {.problem = "a key rotation is in progress"};
        } else if (!news.isNull()) {
            own.state = HostGreeting::State::kRunning;
            own.problem = "it is a member";
            own.news = ClusterNews::from_json(news);
            own.news.cluster = cluster;
        }
    } catch (const std::runtime_error& why) {
        own = {.problem = why.what()};
    }
    return answer_greeting(seal, request, own);
}

DrivesHost configured_host(Environment variables) {
    const auto value = [&variables](const char* flag) { return plain_variable(variables, variable_of_flag(flag)); };
    for (const char* flag : {"cluster_id", "advertise", "peers", "members_file"}) {
        if (!value(flag).empty()) continue;
        throw std::invalid_argument(str_cat("--drives needs ", variable_of_flag(flag),
                                            "; set the host up with `sandstore init` or `sandstore join`"));
    }
    variables.emplace("SANDSTORE_LISTEN", ":8080");
    DrivesHost host{.wishes = {.form = HostWishes::Form::kConfigured}, .variables = variables};
    HostWishes& wishes = host.wishes;
    wishes.paths = expand_drives(split_servers(value("drives")));
    host.add_metadata_drives(value("metadata_drives"));
    wishes.new_server = to_hex(random_bytes(8));
    wishes.name = value("node_id");
    std::string error;
    const std::optional<HostPort> first = parse_address(value("advertise"), &error);
    if (!first) throw std::invalid_argument(error);
    wishes.first_address = *first;
    const std::string recorded = recorded_members_at(value("members_file"));
    wishes.configured = {value("cluster_id"), members_in_text(recorded.empty() ? value("peers") : recorded)};
    const std::vector<KnownMember>& members = wishes.configured.members;
    wishes.is_first = recorded.empty() && members.size() == 1 && members[0].id == wishes.name + "-1";
    return host;
}

int run_configured_host(const Environment& variables, const std::function<int(const DeriveVariables&)>& run_node) {
    try {
        DrivesHost host = configured_host(variables);
        host.run_node = run_node;
        supervise_drives(host);
        return 0;
    } catch (const std::exception& why) {
        std::fprintf(stderr, "sandstore node: %s\n", one_line(why.what()).c_str());
        return dynamic_cast<const std::invalid_argument*>(&why) != nullptr ? 2 : 1;
    }
}

std::string problem_of_configured_host(const Environment& variables, std::span<const std::string> running) {
    try {
        return configured_host(variables).problem_of_next_start(running);
    } catch (const std::exception& why) {
        return one_line(why.what());
    }
}

}  // namespace

HostPort address_of_drive(HostPort first, uint32_t number) {
    if (first.port + number - 1 > UINT16_MAX)
        throw std::invalid_argument(str_cat("there are no ", number, " ports from ", to_string(first), " on"));
    first.port += number - 1;
    return first;
}

void enable_node_drives() {
    node_drives_hooks() = {run_configured_host, problem_of_configured_host};
}

void DrivesHost::add_metadata_drives(const std::string& list) {
    if (list.empty()) return;
    for (const std::string& path : expand_drives(split_servers(list))) {
        wishes.metadata_drives.insert(wishes.paths.size());
        wishes.paths.push_back(path);
    }
    expand_drives(wishes.paths);  // It refuses too many, and a drive that is in both lists.
}

DriveSettings DrivesHost::settings() const {
    return {variables, wishes.paths.size(), tolerate};
}

std::optional<HostCertificate> DrivesHost::certificate(const KeyDirectory& keys) const {
    const auto value = [this](const char* flag) { return plain_variable(variables, variable_of_flag(flag)); };
    const auto lifetime_s =
        static_cast<int64_t>(parse_duration_us(value("tls_cert_lifetime")).value_or(kHostCertificateUs) / 1'000'000);
    if (wishes.form == HostWishes::Form::kListed) return keys.certificate(lifetime_s);
    if (value("tls_ca_key_file").empty()) return std::nullopt;
    return HostCertificate{value("tls_ca"), value("tls_ca_key_file"), value("tls_cert"), value("tls_key"), lifetime_s};
}

int DrivesHost::run_drive(const std::string& directory, const Admission& admission, const KeyDirectory& keys) const {
    const DriveLabel& label = admission.label;
    const RootSeal* const sealing = seal ? &*seal : nullptr;
    const KeyDirectory* const own_keys = has_key_directory() ? &keys : nullptr;
    // A node that has not joined yet must find the cluster after a restart too.
    const std::string hints = sealing != nullptr && label.founders == 0 ? peers_text(admission.news.members) : "";
    const DriveLabel before = DriveContents::read(directory, sealing).label;
    claim_drive(directory, label, own_keys != nullptr ? keys.read(kNodeKeyLockMs) : HostKeys(), sealing, hints);
    const ServerDirectory drive(directory);
    MinioMode& mode = minio_mode();
    mode.drives = wishes.paths.size();
    mode.tolerate = label.record.host.empty() ? 0 : tolerate;  // An older server keeps its settings.
    mode.forming = admission.news.forming;
    if (before.record.host.empty() && !label.record.host.empty()) mode.outgrown_drives = before.founders;
    mode.is_shared = label.record.is_shared;
    for (const auto& node : admission.addresses) mode.siblings.insert(label.record.node_id(node.first));
    if (own_keys != nullptr) {
        drive.prepare(wishes.has_default_credentials);
        mode.store_keys = [&] { store_drive_keys(directory, keys.read(kNodeKeyLockMs), sealing); };
        ::setenv(kKeyDirectoryVariable, keys.path().c_str(), 1);
    }
    if (sealing != nullptr)
        mode.answer_greeting = std::bind_front(answer_as_member, *sealing, keys, label.record.cluster_id());
    const NodeHistory history = history_of_node(variables, drive);
    const DeriveVariables derive = [&](Environment host) {
        if (!has_key_directory()) host.emplace("SANDSTORE_LISTEN", ":8080");
        const DriveSettings derived(std::move(host), wishes.paths.size(), tolerate);
        return with_drive_paths(derived.of_node(admission, history), drive, own_keys, sealing != nullptr);
    };
    if (own_keys != nullptr) write_settings_for_commands(drive, derive(variables));
    return run_node(derive);
}

std::string DrivesHost::problem_of_next_start(std::span<const std::string> running) const {
    const auto holds_node = [&](const std::string& drive) {
        return running[3] == drive || running[3].starts_with(drive + "/.sandstore/");
    };
    const auto own = std::ranges::find_if(wishes.paths, holds_node);
    if (own == wishes.paths.end()) return str_cat(running[3], " is no longer on one of the server's drives");
    const ServerDirectory drive(*own);
    drive.check(wishes.has_default_credentials);
    const DriveContents found = DriveContents::read(*own, seal ? &*seal : nullptr);
    if (!found.error.empty() || found.is_single) return found.error;
    const HostRecord& record = found.label.record;
    if (record.is_shared && wishes.form == HostWishes::Form::kAlone)
        return str_cat(*own, " belongs to a cluster of several hosts, but no URLs are named");
    if (wishes.paths.size() <= record.active().size() / 2)
        return str_cat(*own, " does not belong to a server with ", wishes.paths.size(), " drives");
    // Free ports are chosen at the start. Any others will do for this check.
    constexpr uint16_t kAnyPort = 1024;
    const bool has_ports = wishes.first_address.port != 0;
    Admission admission{found.label};
    for (uint32_t number = 1; number <= record.highest; ++number)
        admission.addresses[number] =
            address_of_drive(has_ports ? wishes.first_address : HostPort{"127.0.0.1", kAnyPort}, number);
    Environment node = settings().of_node(admission, history_of_node(variables, drive));
    std::vector<FileDescriptor> reservations;
    if (!has_ports) node["SANDSTORE_LISTEN"] = to_string(reserve_loopback_port(&reservations));
    const std::string key_directory = plain_variable(process_environment(), kKeyDirectoryVariable);
    // A node of release 0.6 runs with the key on its drive.
    const KeyDirectory keys(key_directory.empty() ? drive.own_path : key_directory);
    minio_mode().is_shared = record.is_shared;
    const bool has_tls = record.is_shared && has_key_directory();
    return problem_of_next_run(with_drive_paths(node, drive, has_key_directory() ? &keys : nullptr, has_tls), running);
}

}  // namespace sandstore
