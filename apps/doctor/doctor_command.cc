// sandstore doctor: whether this machine is fit for a node, and the node's surroundings for it.
#include <gflags/gflags.h>
#include <json/json.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <fstream>
#include <set>

#include "actors/cluster/member_record.h"
#include "actors/etcd/etcd_range.h"
#include "actors/etcd/record_scan.h"
#include "apps/common/client_flags.h"
#include "apps/common/commands.h"
#include "apps/common/common_flags.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/files.h"
#include "apps/common/modules.h"
#include "apps/common/optional_variables.h"
#include "apps/common/saved_settings.h"
#include "apps/common/security_flags.h"
#include "apps/common/variable_aliases.h"
#include "apps/common/volatile_storage.h"
#include "apps/config/config_file.h"
#include "apps/doctor/disk_probe.h"
#include "apps/doctor/machine_probe.h"
#include "apps/doctor/network_probe.h"
#include "apps/operator/node_calls.h"
#include "apps/terminal/units.h"
#include "net/address.h"
#include "runtime/disk/disk_cipher.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "runtime/version.h"
#include "services/status/health.h"
#include "services/status/problems.h"

DECLARE_string(node_id);
DECLARE_string(listen);
DECLARE_string(http_listen);
DECLARE_string(data_dir);
DECLARE_string(log_dir);
DECLARE_string(peers);
DECLARE_string(masters);

namespace sandstore {

namespace {

constexpr uint64_t kConnectTimeoutUs = 2'000'000;
constexpr uint64_t kStatusTimeoutUs = 5'000'000;
constexpr int kRoundTrips = 3;
constexpr int64_t kCertificateWarningS = int64_t{30} * 86'400;
constexpr std::string_view kHttps = "https://";

class Doctor {
 public:
    explicit Doctor(NodeOptions options) : options_(std::move(options)) {}

    Findings examine() {
        const int64_t clock_before_us = wall_minus_monotonic_us();
        machine_ = look_at_machine();
        findings_.ok("version", version_number());
        look_at_certificate();
        look_at_key_files();
        look_at_ports();
        look_at_identity();
        look_at_disk();
        look_at_log_directory();
        judge_machine(machine_, &findings_);
        judge_clock(look_at_clock(clock_before_us), &findings_);
        look_at_peers(known_members());
        look_at_own_address();
        look_at_versions();
        if (!options_.single_node) {
            judge_election_timeout(options_.election_timeout_ms, options_.heartbeat_interval_ms,
                                   disk_.speed.sync_p99_us, slowest_round_trip_us_, &findings_);
        }
        return std::move(findings_);
    }

 private:
    static std::string error_text(int error) { return strerror(error); }

    // ":9400" as seen from here.
    static std::string local(const std::string& listen) {
        std::string error;
        const std::optional<HostPort> place = parse_listen_address(listen, &error);
        if (!place) return listen;
        const bool any = place->host.empty() || place->host == "0.0.0.0" || place->host == "::";
        return to_string(HostPort{any ? "127.0.0.1" : place->host, place->port});
    }

    // The status of the Sandstore node that listens there; empty if something else does.
    static pb::NodeStatus node_at(const std::string& address) {
        pb::ClusterStatusRequest request;
        request.set_local(true);
        NodeCalls calls({address});
        const Message reply = calls.ask(message_of(request), kStatusTimeoutUs);
        if (!reply->has_cluster_status() || reply->cluster_status().nodes_size() == 0) return {};
        return reply->cluster_status().nodes(0);
    }

    void look_at_certificate() {
        const int64_t now_s = std::time(nullptr);
        const std::optional<CertificateCheck> check = check_own_certificate(FLAGS_node_id, now_s);
        if (!check) return;
        const std::string file = flag_value("tls_cert");
        if (!check->problem.empty()) {
            const std::string text = str_cat(file, ": ", check->problem);
            const std::string advice = "issue another one, or correct --tls-ca (see docs/operations/tls.md)";
            // Only nodes of one cluster must accept certificates like their own.
            if (FLAGS_node_id.empty() || options_.single_node) return findings_.warn("certificate", text, advice);
            return findings_.fail("certificate", text, advice);
        }
        const std::string text =
            str_cat(file, " is valid until ", format_time(static_cast<uint64_t>(check->until_s) * 1'000'000));
        if (check->until_s < now_s + kCertificateWarningS) return findings_.warn("certificate", text, "renew it");
        findings_.ok("certificate", text);
    }

    void look_at_key_files() {
        for (const char* flag : kKeyFileFlags) {
            const std::string risk = risk_of_key_file(flag_value(flag), FLAGS_data_dir);
            if (!risk.empty()) findings_.warn("key_file", risk, kVolatileKeyAdvice);
        }
    }

    void look_at_ports() {
        pb::NodeStatus running;
        look_at_port("port", "--listen", FLAGS_listen, [&](const std::string& at) {
            running = node_at(at);
            return running.id();
        });
        look_at_port("http_port", "--http-listen", FLAGS_http_listen, [&](const std::string& at) -> std::string {
            // With TLS or authentication, the node refuses the request below.
            if (local(running.http_address()) == at) return running.id();
            const HttpProbe probe = probe_http(at, "/status", kStatusTimeoutUs);
            return probe.code == 200 && probe.body.find("\"cluster_id\"") != std::string::npos ? "a Sandstore node"
                                                                                               : "";
        });
    }

    template <typename WhoIsThere>
    void look_at_port(std::string_view check, std::string_view flag, const std::string& listen, WhoIsThere who) {
        const int error = probe_listen(listen);
        const std::string text = str_cat(flag, " ", listen);
        if (error == 0) return findings_.ok(check, str_cat(text, ": free"));
        if (error == EADDRINUSE) {
            const std::string holder = who(local(listen));
            const bool ours =
                !holder.empty() && (FLAGS_node_id.empty() || holder == FLAGS_node_id || check == "http_port");
            node_runs_ |= ours;
            if (ours) return findings_.ok(check, str_cat(text, ": held by ", holder, ", which is running"));
            if (!holder.empty()) {
                return findings_.fail(check, str_cat(text, ": held by the Sandstore node ", holder),
                                      str_cat("give each node on a machine its own ", flag));
            }
            return findings_.fail(check, str_cat(text, ": in use by another program"),
                                  str_cat("stop it, or choose another port with ", flag));
        }
        const std::string advice = error == EACCES ? "ports below 1024 need privileges: choose a higher one"
                                                   : "use an address of this machine, or omit the host";
        findings_.fail(check, str_cat(text, ": ", error_text(error)), advice);
    }

    void look_at_identity() {
        const std::string path = str_cat(FLAGS_data_dir, "/identity.json");
        if (!exists(path)) {
            if (exists(FLAGS_data_dir))
                findings_.ok("identity", str_cat(FLAGS_data_dir, " does not belong to a node yet"));
            return;
        }
        std::ifstream file(path);
        Json::Value identity;
        std::string error;
        if (!file) {
            return findings_.fail("identity", str_cat(path, ": ", error_text(errno)),
                                  "run this as the user that the node runs as");
        }
        if (read_input_bytes(path, DiskCipher::kMagic.size(), &error) == DiskCipher::kMagic) {
            return findings_.ok("identity", str_cat(FLAGS_data_dir, " is encrypted; its owner was not checked"));
        }
        if (!Json::parseFromStream(Json::CharReaderBuilder(), file, &identity, &error) || !identity.isObject() ||
            !identity["node_id"].isString() ||
            !(identity["cluster_id"].isString() || identity["cluster_id"].isNull())) {
            return findings_.fail("identity", str_cat(path, " cannot be read"),
                                  "a node will not start with this directory: replace the node under a new ID");
        }
        const std::string node = identity["node_id"].asString();
        const std::string text =
            str_cat(FLAGS_data_dir, " belongs to ", node, " of cluster ", identity["cluster_id"].asString());
        if (!FLAGS_node_id.empty() && node != FLAGS_node_id) {
            return findings_.fail("identity", str_cat(text, ", not to ", FLAGS_node_id),
                                  "each node needs its own directory: check --data-dir and --node-id");
        }
        findings_.ok("identity", text);
    }

    void look_at_disk() {
        disk_ = probe_disk(FLAGS_data_dir, node_runs_);
        judge_disk_space(disk_.space, machine_.container, &findings_);
        if (disk_.error != 0) {
            struct stat facts {};
            const bool known = ::stat(disk_.directory.c_str(), &facts) == 0;
            const std::string whose =
                known ? str_cat(" (owned by user ", facts.st_uid, ", running as user ", geteuid(), ")") : "";
            return findings_.fail("data_dir", str_cat(disk_.directory, ": ", error_text(disk_.error), whose),
                                  "the node's user must be able to write there; in a container, mount a named volume");
        }
        findings_.ok(
            "data_dir",
            str_cat(FLAGS_data_dir, disk_.exists ? " is writable" : str_cat(" will be created in ", disk_.directory)));
        judge_disk_speed(disk_.speed, &findings_);
    }

    void look_at_log_directory() {
        if (FLAGS_log_dir.empty()) return;
        if (access(FLAGS_log_dir.c_str(), W_OK | X_OK) == 0) {
            return findings_.ok("log_dir", str_cat(FLAGS_log_dir, " is writable"));
        }
        findings_.fail("log_dir", str_cat(FLAGS_log_dir, ": ", error_text(errno)),
                       "create it, writable by the user that the node runs as");
    }

    // --- The surroundings

    std::vector<pb::Member> known_members() {
        if (!FLAGS_peers.empty()) return members_in_peers();
        if (FLAGS_masters.empty()) {
            // A node that is being set up would use the default etcd. A cluster that merely runs here may have none.
            const bool is_etcd_meant = !FLAGS_node_id.empty() || flag_source("etcd_endpoints") != "default";
            std::vector<pb::Member> members = is_etcd_meant ? std::vector<pb::Member>() : members_at_servers();
            return members.empty() ? members_in_etcd() : members;
        }
        std::vector<pb::Member> masters;
        for (const std::string& address : split_list(FLAGS_masters)) {
            pb::Member& master = masters.emplace_back();
            master.set_id("a master");
            master.set_address(address);
        }
        return masters;
    }

    static std::vector<pb::Member> members_at_servers() {
        std::string error;
        const auto status = NodeCalls(servers_in(FLAGS_servers)).cluster_status(false, kStatusTimeoutUs, &error);
        std::vector<pb::Member> members;
        if (!status) return members;
        for (const pb::NodeStatus& node : status->nodes()) {
            pb::Member& member = members.emplace_back();
            member.set_id(node.id());
            member.set_address(node.address());
        }
        return members;
    }

    std::vector<pb::Member> members_in_peers() {
        std::string error;
        const auto members = parse_peers(FLAGS_peers, &error);
        if (members) return *members;
        findings_.fail("peers", error, "--peers must be id=host:port,... and identical on all nodes");
        return {};
    }

    // "host:port" of one of --etcd-endpoints.
    static std::string place_of(const std::string& endpoint) {
        return endpoint.starts_with(kHttps) ? endpoint.substr(kHttps.size()) : endpoint;
    }

    // Over https without its clock.
    static HttpProbe etcd_version(const std::string& endpoint) {
        if (!endpoint.starts_with(kHttps)) return probe_http(endpoint, "/version", kConnectTimeoutUs);
        HttpAnswer answer = etcd_call(endpoint, "/version", "", kConnectTimeoutUs / 1000);
        return {std::move(answer.error), answer.code, std::move(answer.body), std::nullopt};
    }

    std::vector<pb::Member> members_in_etcd() {
        std::vector<pb::Member> members;
        bool listed = false;
        std::vector<std::string> places;
        for (const std::string& endpoint : options_.etcd_endpoints) places.push_back(place_of(endpoint));
        ask_for_names(places);
        for (const std::string& endpoint : options_.etcd_endpoints) {
            const ConnectProbe connected = probe_connect(place_of(endpoint), 1, kConnectTimeoutUs);
            if (!connected.error.empty()) {
                findings_.warn(
                    "etcd", str_cat(endpoint, ": ", connected.error),
                    "a running cluster works without etcd, but a new node waits for it: check --etcd-endpoints");
                continue;
            }
            const HttpProbe version = etcd_version(endpoint);
            if (version.code == 0 && endpoint.starts_with(kHttps)) {
                findings_.fail("etcd", str_cat(endpoint, ": ", version.error),
                               "check --etcd-ca, --etcd-cert and --etcd-key");
                continue;
            }
            if (version.code != 200) {
                findings_.fail("etcd", str_cat(endpoint, ": the server is not etcd"), "check --etcd-endpoints");
                continue;
            }
            findings_.ok("etcd", str_cat(endpoint, " responds, connected in ", format_duration(connected.connect_us)));
            if (version.clock_offset_us)
                judge_clock_offset(str_cat("etcd ", endpoint), *version.clock_offset_us, &findings_);
            if (!listed) listed = read_records(endpoint, &members);
        }
        return members;
    }

    bool read_records(const std::string& endpoint, std::vector<pb::Member>* members) {
        RecordScan scan;
        while (!scan.is_done()) {
            const HttpAnswer answer = etcd_call(endpoint, "/v3/kv/range", scan.request(), kConnectTimeoutUs / 1000);
            std::string error = answer.error;
            if (answer.code == kEtcdResponseTooLarge) {
                error = scan.on_too_large();
            } else if (answer.code != 0) {
                error = answer.code == 200 ? scan.on_response(answer.body) : etcd_refusal(answer.code, answer.body);
            }
            if (error.empty()) continue;
            // The path is unknown to older ones.
            const bool is_old = answer.code == 404;
            findings_.warn(
                "members", str_cat(endpoint, ": ", error),
                is_old ? "etcd must be 3.4 or newer" : "nodes send the same request and will get the same error");
            return false;
        }
        for (const EtcdRecord& record : scan.records()) {
            if (!record.key.starts_with(kNodesPrefix)) continue;
            std::string error;
            const auto member = parse_member_record(record.key.substr(kNodesPrefix.size()), record.value, &error);
            if (record.too_large) error = "the value is too large";
            if (member) members->push_back(*member);
            if (!member) findings_.warn("members", str_cat(record.key, ": ", error), "correct or delete the record");
        }
        if (members->empty()) {
            findings_.warn("members", "etcd has no member records yet", "create them with sandstore cluster init");
        }
        return true;
    }

    void look_at_peers(const std::vector<pb::Member>& members) {
        std::vector<std::string> addresses;
        for (const pb::Member& member : members) addresses.push_back(member.address());
        ask_for_names(addresses);
        for (const pb::Member& member : members) {
            if (member.id() == FLAGS_node_id && !node_runs_) continue;
            const std::string name = str_cat(member.id(), " (", member.address(), ")");
            const ConnectProbe probe = probe_connect(member.address(), kRoundTrips, kConnectTimeoutUs);
            if (!probe.error.empty() && !probe.resolved) {
                findings_.fail("peer", str_cat(name, ": ", probe.error),
                               "correct the name, or this machine's DNS configuration");
            } else if (!probe.error.empty()) {
                findings_.warn("peer", str_cat(name, ": ", probe.error),
                               "start it if it is not running; otherwise check firewalls and its --listen");
            } else {
                slowest_round_trip_us_ = std::max(slowest_round_trip_us_, probe.connect_us);
                answering_.push_back(member.address());
                is_reached_ |= member.id() == FLAGS_node_id;
                findings_.ok("peer", str_cat(name, " responds, round trip ", format_duration(probe.connect_us)));
            }
        }
    }

    // Behind address translation, the node responds at an address that its machine does not have.
    void look_at_own_address() {
        const std::string advice = advice_on_own_address();
        if (advice.empty() || is_reached_) return;
        findings_.warn("address", "this node does not respond at its advertised address", advice);
    }

    void look_at_versions() {
        if (answering_.empty()) return;
        NodeCalls calls(answering_);
        std::string error;
        const auto status = calls.cluster_status(false, kStatusTimeoutUs, &error);
        if (!status) {
            return findings_.warn(
                "cluster", str_cat("no node returned the cluster status: ", error),
                "the server may require authentication or TLS, may still be starting, or may not be a Sandstore node");
        }
        std::set<std::string> versions{version_text()};
        std::string text;
        for (const pb::NodeStatus& node : status->nodes()) {
            if (node.version().empty()) continue;
            const std::string build =
                node.commit().empty() ? node.version() : str_cat(node.version(), " (", node.commit(), ")");
            versions.insert(build);
            str_append(&text, text.empty() ? "" : ", ", node.id(), " ", build);
            look_at_clock_of(node);
        }
        if (versions.size() > 1) {
            findings_.warn("versions", str_cat(text, "; this is ", version_text()),
                           "expected during an upgrade; finish with the same version on all nodes");
        } else {
            findings_.ok("versions", "all responding nodes run this version");
        }
        if (status->leader_id().empty()) {
            findings_.warn("cluster", "no leader is known",
                           "a majority of the voters must be running and able to reach each other");
        } else {
            findings_.ok("cluster", str_cat(status->leader_id(), " is the leader in term ", status->term()));
        }
        report_health(health_of(*status));
    }

    // The exit status says whether this machine can run a node, and starting one may be the cure. So the cluster's
    // problems only warn, even critical ones.
    void report_health(const ClusterHealth& health) {
        if (health.problems.empty()) findings_.ok("health", str_cat("the cluster is ", health.name()));
        for (const Problem& problem : health.problems) {
            findings_.warn("health", str_cat("the cluster is ", health.name(), ": ", problem.message),
                           problem.kind == "warning" ? "see the other checks, and the nodes' logs" : problem.advice);
        }
    }

    void look_at_clock_of(const pb::NodeStatus& node) {
        std::string error;
        std::optional<HostPort> http = parse_listen_address(node.http_address(), &error);
        const std::optional<HostPort> peer = parse_address(node.address(), &error);
        if (!http || !peer || node.id() == FLAGS_node_id) return;
        if (http->host.empty() || http->host == "0.0.0.0" || http->host == "::") http->host = peer->host;
        const HttpProbe probe = probe_http(to_string(*http), "/livez", kConnectTimeoutUs);
        if (probe.clock_offset_us) judge_clock_offset(node.id(), *probe.clock_offset_us, &findings_);
    }

    const NodeOptions options_;
    Findings findings_;
    Machine machine_;
    DiskProbe disk_;
    bool node_runs_ = false;
    bool is_reached_ = false;  // At the address that the members have for it.
    uint64_t slowest_round_trip_us_ = 0;
    std::vector<std::string> answering_;
};

// What the modules of this build read, and the doctor looks at.
NodeOptions node_options() {
    NodeOptions options;
    for (const Module* module : modules()) {
        if (module->read_flags) module->read_flags(&options);
    }
    return options;
}

void print_text(const Findings& findings) {
    size_t width = 0;
    for (const Finding& finding : findings.all()) width = std::max(width, finding.check.size());
    for (const Finding& finding : findings.all()) {
        std::printf("%-4s  %-*s  %s\n", std::string(name_of(finding.health)).c_str(), static_cast<int>(width),
                    finding.check.c_str(), finding.text.c_str());
        if (!finding.advice.empty()) {
            std::printf("      %-*s  -> %s\n", static_cast<int>(width), "", finding.advice.c_str());
        }
    }
}

void print_json(const Findings& findings) {
    Json::Value result;
    result["health"] = std::string(name_of(findings.worst()));
    result["checks"] = Json::Value(Json::arrayValue);
    for (const Finding& finding : findings.all()) {
        Json::Value line;
        line["health"] = std::string(name_of(finding.health));
        line["check"] = finding.check;
        line["text"] = finding.text;
        if (!finding.advice.empty()) line["advice"] = finding.advice;
        result["checks"].append(line);
    }
    std::puts(Json::writeString(Json::StreamWriterBuilder(), result).c_str());
}

}  // namespace

int doctor_command(int argc, char** argv) {
    CommandSpec spec;
    spec.name = "doctor";
    spec.summary = "Check a node's machine, before or while the node runs, and suggest fixes.";
    spec.usage = "sandstore doctor [the node's flags]";
    spec.groups = {with_security({"Node", {"config", "node_id", "data_dir", "listen", "http_listen", "log_dir"}}),
                   {"Discovery", discovery_module().node_flags},
                   {"Replication", replicator_module().node_flags},
                   {"Output", {"json"}}};
    spec.groups[1].names.insert(spec.groups[1].names.end(), {"peers", "roles", "masters", "servers"});
    if (!encryption_flags().empty())
        spec.groups[0].names.insert(spec.groups[0].names.end(), {"encryption_key_file", "tls_ca_key_file"});
    spec.absent = absent_node_flags();
    spec.read_config = read_config_file;
    spec.not_in_config = {"json", "servers"};
    spec.notes =
        "Use the same flags, environment or --config as the node. The check takes a few seconds and writes only an\n"
        "unnamed temporary file in the data directory, to measure the disk. Without --node-id, --peers, --masters and\n"
        "--etcd-endpoints, it checks the nodes of the cluster at --servers, if one responds.\n"
        "Exit status: 0 no check failed, 1 a check failed, 2 usage error.\n";
    const auto needs_servers = [] {
        return FLAGS_node_id.empty() && FLAGS_masters.empty() && flag_value("peers").empty() &&
               flag_source("etcd_endpoints") == "default";
    };
    const ParsedCommandLine parsed =
        parse_with_optional_variables(argc, argv, spec, {"SANDSTORE_SERVERS", "SANDSTORE_ADDR"}, needs_servers);
    if (parsed.exit_code) return finish(parsed);
    apply_variable_aliases(spec);
    catch_interrupts();
    const Findings findings = Doctor(node_options()).examine();
    if (interrupted()) return kInterruptedStatus;
    if (FLAGS_json) {
        print_json(findings);
    } else {
        print_text(findings);
    }
    return findings.worst() == Health::kFail ? 1 : 0;
}

}  // namespace sandstore
