#include "apps/setup/node_upkeep.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <future>

#include "actors/cluster/identity.h"
#include "actors/cluster/member_record.h"
#include "actors/cluster/peer_hints.h"
#include "apps/common/files.h"
#include "apps/common/settings_file.h"
#include "apps/gateways/minio_mode.h"
#include "apps/minio/host_keys.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/rotation_service.h"
#include "apps/terminal/units.h"
#include "client/client.h"
#include "net/event_handle.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "runtime/thread_mutex.h"
#include "services/crypto/node_certificate.h"

DEFINE_string(tls_ca_key_file, "",
              "private key of the CA, with which this node renews its certificate and serves `sandstore join`");
DEFINE_string(tls_cert_lifetime, "365d", "lifetime of a renewed certificate; the node renews it after half of that");
DEFINE_string(
    members_file, "",
    "file outside the data directory in which the node records the members, to rejoin them after a disk loss");

namespace sandstore {
namespace {

constexpr uint64_t kUpkeepIntervalUs = 1'000'000;
constexpr int kRenewalLockMs = 10'000;
constexpr uint64_t kRoundsPerCertificateCheck = 5;

const FlagRule kCertLifetimeRule("tls_cert_lifetime", duration_between(30'000'000, 3650 * 86'400'000'000));

// The file's content cannot be used here, because it may be encrypted.
bool has_identity(const NodeOptions& options) {
    return exists(str_cat(options.data_directory, "/", kIdentityFile));
}

// Returns nothing if --members-file exists but cannot be read.
std::optional<std::vector<pb::Member>> recorded_members(std::string* error) {
    if (!exists(FLAGS_members_file)) return std::vector<pb::Member>();
    const std::optional<std::string> text = read_settings_text(FLAGS_members_file, error);
    return text ? parse_peers(trim_blanks(*text), error) : std::nullopt;
}

class NodeUpkeep {
 public:
    explicit NodeUpkeep(const NodeDoors& node)
        : dispatcher_(node.runtime.dispatcher()),
          transport_(node.transport),
          wanted_{node.options.node_id, certificate_hosts(node.options.address, node.options.http_hosts),
                  static_cast<int64_t>(parse_duration_us(FLAGS_tls_cert_lifetime).value() / 1'000'000)},
          timer_(node.runtime.base(), [this] { start_round(); }) {
        log_renewal(renew_certificate());
        rotation_ = start_rotation_service(node, [this] { return renew_certificate().problem; });
        timer_.start_us(kUpkeepIntervalUs);
    }

 private:
    struct Outcome {
        bool has_renewed = false;
        std::string problem;
    };

    Outcome renew_certificate() const {
        if (FLAGS_tls_ca_key_file.empty()) return {};
        const MutexLock lock(renewal_mutex_);
        std::string error;
        try {
            // The nodes of a host share one certificate.
            const FileDescriptor shared =
                minio_mode().supervisor < 0 ? FileDescriptor() : lock_host_file(key_path_, kRenewalLockMs);
            const Certificate current{pem_in(certificate_path_), pem_in(key_path_)};
            const auto now_s = static_cast<int64_t>(SystemClock().wall_us() / 1'000'000);
            const std::optional<Certificate> next = renewed_node_certificate(
                {pem_in(ca_path_), pem_in(FLAGS_tls_ca_key_file)}, current, wanted_, now_s, &error);
            if (next && next->certificate == current.certificate) return {};
            if (next) error = replace_file(certificate_path_, next->certificate, 0644);
            if (error.empty()) error = program_security()->look_at_files().problem;
        } catch (const std::runtime_error& why) {
            error = why.what();
        }
        return {error.empty(), error.empty() ? "" : str_cat("cannot renew ", certificate_path_, ": ", error)};
    }

    static Outcome record_members(const std::string& members) {
        std::string ignored;
        if (members.empty() || read_settings_text(FLAGS_members_file, &ignored) == members) return {};
        return {false, replace_file(FLAGS_members_file, members, 0644)};
    }

    void start_round() {
        timer_.start_us(kUpkeepIntervalUs);
        if (const std::optional<Outcome> outcome = collect("certificate_renewal", &renewal_)) log_renewal(*outcome);
        if (!FLAGS_tls_ca_key_file.empty() && !renewal_.valid() && ++rounds_ % kRoundsPerCertificateCheck == 0)
            renewal_ = std::async(std::launch::async, &NodeUpkeep::renew_certificate, this);
        if (FLAGS_members_file.empty()) return;
        if (const auto outcome = collect("members_file", &recording_); outcome && !outcome->problem.empty())
            recorded_.clear();
        pb::ClusterStatusRequest request;
        request.set_local(true);
        dispatcher_.ask(pb::ACTOR_STATUS, message_of(request), kUpkeepIntervalUs, [this](const Message& reply) {
            correct_hints_of_data_node(reply->cluster_status());
            const std::string members = members_text(reply->cluster_status());
            if (members.empty() || members == recorded_ || recording_.valid()) return;
            recorded_ = members;
            recording_ = std::async(std::launch::async, record_members, members);
        });
    }

    // Raft sends Bootstrap only the configurations in its log, and a non-voting data node has none. This one is not
    // marked as committed, which would record that the log has begun.
    void correct_hints_of_data_node(const pb::ClusterStatus& local) {
        if (local.nodes().empty()) return;
        const pb::RaftConfiguration& members = local.nodes(0).raft().configuration();
        if (std::ranges::count(members.hosts(), wanted_.node_id) == 0) return;
        pb::ConfigurationChanged changed;
        *changed.mutable_configuration() = members;
        dispatcher_.send(pb::ACTOR_BOOTSTRAP, message_of(std::move(changed)));
    }

    // A node that is still catching up may have an early configuration, which must not replace the recorded one.
    std::string members_text(const pb::ClusterStatus& local) const {
        if (local.nodes().empty()) return "";
        const std::set<std::string> members = members_of(local.nodes(0).raft().configuration());
        if (!members.contains(local.leader_id()) || !members.contains(wanted_.node_id)) return "";
        std::string text;
        size_t listed = 0;
        for (const auto& [id, address] : transport_.members()) {
            if (members.contains(id) && listed < kMembersMax)
                str_append(&text, listed++ == 0 ? "" : ",", id, "=", address);
        }
        return text.empty() ? "" : text + "\n";
    }

    // Takes the outcome of a finished job, and reports it to health.
    std::optional<Outcome> collect(const char* job, std::future<Outcome>* work) {
        if (!work->valid() || work->wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
        Outcome outcome = work->get();
        pb::JobHealth health;
        health.set_job(job);
        health.set_error(outcome.problem);
        dispatcher_.send(pb::ACTOR_STATUS, message_of(std::move(health)));
        return outcome;
    }

    void log_renewal(const Outcome& outcome) {
        Logger& logger = dispatcher_.logger();
        if (outcome.has_renewed)
            logger.write(LogLevel::kInfo, dispatcher_.wall_us(), "main", "Renewed the TLS certificate", {});
        if (std::exchange(logged_problem_, outcome.problem) != outcome.problem && !outcome.problem.empty())
            logger.write(LogLevel::kError, dispatcher_.wall_us(), "main", outcome.problem, {});
    }

    Dispatcher& dispatcher_;
    const Transport& transport_;
    const NodeCertificateWanted wanted_;
    const std::string ca_path_ = flag_value("tls_ca");
    const std::string certificate_path_ = flag_value("tls_cert");
    const std::string key_path_ = flag_value("tls_key");
    uint64_t rounds_ = 0;
    std::string recorded_;
    std::string logged_problem_;
    LoopTimer timer_;
    // Guards no field, but the certificate's files: a key rotation renews them too, on a thread of its own.
    mutable ThreadMutex renewal_mutex_;
    std::shared_ptr<void> rotation_;
    std::future<Outcome> recording_;
    std::future<Outcome> renewal_;  // Its thread reads the constants above, and its destructor waits for that thread.
};

}  // namespace

void add_recorded_members(NodeOptions* options) {
    options->may_stand_by = !FLAGS_members_file.empty();  // Only `init`, `join` and `server` set that flag.
    std::vector<pb::Member>& peers = options->peers;
    const auto is_self = [options](const pb::Member& member) { return member.id() == options->node_id; };
    if (minio_mode().supervisor >= 0) {  // It has merged the file into --peers.
        for (pb::Member& peer : peers) {
            if (!is_self(peer))
                peer.set_role(std::string(minio_mode().siblings.contains(peer.id()) ? kSiblingRole : kHintRole));
        }
        return;
    }
    // One of several founders asks the others before it creates a cluster, and its list is the operator's own.
    if (FLAGS_members_file.empty() || peers.empty() || (peers.size() > 1 && std::ranges::any_of(peers, is_self)))
        return;
    std::string ignored;  // problem_with_upkeep_flags() reports it.
    const bool is_empty = !has_identity(*options);
    for (const pb::Member& member : recorded_members(&ignored).value_or(std::vector<pb::Member>())) {
        options->was_member |= is_self(member);
        if (is_self(member)) continue;
        if (is_empty)
            std::erase_if(peers, [&](const pb::Member& peer) { return is_self(peer) || peer.id() == member.id(); });
        if (std::ranges::count(peers, member.id(), &pb::Member::id) == 0) peers.push_back(member);
    }
    for (pb::Member& peer : peers) {
        if (!is_self(peer)) peer.set_role(std::string(kHintRole));
    }
}

std::string problem_with_upkeep_flags(const NodeOptions& options) {
    if (!FLAGS_tls_ca_key_file.empty() && (flag_value("tls_cert").empty() || flag_value("tls") == "off"))
        return "--tls-ca-key-file needs TLS: set --tls-ca, --tls-cert and --tls-key";
    std::string error;
    if (has_identity(options) || recorded_members(&error)) return "";
    return str_cat("cannot use --members-file=", FLAGS_members_file, ": ", error, "; copy it from another node");
}

std::shared_ptr<void> start_upkeep(const NodeDoors& node) {
    if (FLAGS_tls_ca_key_file.empty() && FLAGS_members_file.empty())
        return start_rotation_service(node, [] { return std::string(); });
    return std::make_shared<NodeUpkeep>(node);
}

std::vector<std::string> certificate_hosts(const std::string& advertise, const std::vector<std::string>& http_hosts) {
    std::vector<std::string> hosts;
    std::string ignored;
    if (const std::optional<HostPort> own = parse_address(advertise, &ignored)) hosts.push_back(own->host);
    for (const std::string& host : http_hosts) {
        // A pattern for browsers, such as .example.com, is no name, and must not make the renewal fail.
        if (is_cluster_name(host) || numeric_address({host, 0})) hosts.push_back(host);
    }
    for (const std::string& domain : split_servers(command_takes_flag("s3_domain") ? flag_value("s3_domain") : "")) {
        if (is_cluster_name(domain)) hosts.insert(hosts.end(), {domain, "*." + domain});
    }
    return hosts;
}

}  // namespace sandstore
