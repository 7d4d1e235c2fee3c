// sandstore cluster rotate-keys: leads all members through the steps of services/crypto/key_rotation.h.
//
// The command keeps no state. It runs beside a node, and reads an unfinished rotation from that node's files.
#include <gflags/gflags.h>

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <thread>

#include "actors/objects/feed_table.h"
#include "apps/common/client_flags.h"
#include "apps/common/key_flags.h"
#include "apps/operator/access_call.h"
#include "apps/operator/cluster_operator.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/setup_commands.h"
#include "apps/terminal/units.h"
#include "client/table.h"
#include "net/channel.h"
#include "runtime/features/membership.h"
#include "runtime/flag_environment.h"
#include "runtime/json/strict_json.h"
#include "runtime/members.h"
#include "runtime/text.h"
#include "services/crypto/crypto.h"
#include "services/crypto/key_rotation.h"
#include "services/crypto/node_certificate.h"
#include "services/status/status_json.h"

DEFINE_string(rotation_overlap, "",
              "how long the old keys stay valid after all nodes have begun to use the new ones; required to rotate");
DEFINE_bool(skip_down, false, "continue without members that are down; each then needs `join --refresh-keys`");
DEFINE_bool(keep_ca, false, "replace only the cluster key");
DEFINE_bool(list_exposed, false, "only list the secrets that a replaced cluster key decrypts");

namespace sandstore {
namespace {

constexpr auto kClosingPause = std::chrono::milliseconds(500);

const FlagRule kRotationOverlapRule("rotation_overlap", duration_between(0, 7 * 86'400'000'000));

void report_rotation(const std::string& text) {
    std::puts(text.c_str());
    std::fflush(stdout);
}

class KeyRotator {
 public:
    // Returns false if it has stopped so that clients can get the new CA first.
    bool run() {
        find_members();
        const NewKeys next = choose_keys();
        Json::Value request;
        request["attempt"] = Json::UInt64{next.attempt};
        request["purpose"] = next.purpose;
        request["cluster_key"] = next.cluster_key;
        request["ca"] = next.ca.certificate;
        request["ca_key"] = next.ca.key;
        on_all("distribute", request);
        report_rotation(
            str_cat("The new keys are accepted by ", addresses_.size(), " of ", members_.size(), " nodes."));
        if (needs_clients_) return false;
        if (members_of(configuration_in(look())) != members_)
            throw std::runtime_error("the members have changed; run the command again");

        request = Json::objectValue;
        request["key_id"] = KeyRing::single(next.cluster_key).id();
        const std::vector<Json::Value> states = on_all("switch", request);
        report_rotation(str_cat("They use the new keys. The old ones stay valid for ", FLAGS_rotation_overlap, "."));
        const auto has_webhook = [](const Json::Value& state) { return state["audit_webhook_uses_ca"].asBool(); };
        if (!next.ca.key.empty() && std::ranges::any_of(states, has_webhook))
            report_rotation(
                "If the old CA issued the certificate of --audit-webhook, issue a new one now with `sandstore cert\n"
                "node`. Otherwise the webhook receives no audit records after that time.");
        std::this_thread::sleep_for(std::chrono::microseconds(parse_duration_us(FLAGS_rotation_overlap).value()));
        find_members();
        // One node at a time, so that only one connection in the cluster is down.
        for (const auto& entry : addresses_) {
            for (Json::Value state = call(entry.first, "retire", request); state["closing"].asBool();) {
                std::this_thread::sleep_for(kClosingPause);
                state = call(entry.first, "check", Json::objectValue);
            }
        }
        if (purpose_in(configuration_in(look())) != next.purpose) {
            report_rotation("A member was removed or --keep-ca differs since that rotation began. Starting another.");
            return KeyRotator().run();
        }
        report_end();
        return true;
    }

 private:
    static const pb::RaftConfiguration& configuration_in(const pb::ClusterStatus& status) {
        return best_informed(status)->raft().configuration();
    }

    static bool replaces_ca() { return program_security() && !FLAGS_keep_ca; }

    static std::string purpose_in(const pb::RaftConfiguration& members) {
        std::string all = replaces_ca() ? "key and CA: " : "key: ";
        for (const pb::RaftStorage& removed : members.removed())
            str_append(&all, removed.id(), " ", removed.storage(), " ");
        return to_hex(Signer("purpose").sign(all));
    }

    pb::ClusterStatus look() const {
        ClusterOperator cluster(options_.servers, options_.timeout_us, report_rotation);
        throw_if_problem(cluster.look_with_leader());
        return cluster.status();
    }

    // A member that is connected but missed the status request may be busy, or may hang.
    bool responds(const pb::NodeStatus& member) const {
        if (member.up() || !member.slow()) return member.up();
        try {
            access_call({member.address()}, options_.timeout_us, "GET", "whoami", Json::Value());
            return true;
        } catch (const std::runtime_error&) {
            return false;
        }
    }

    // A member that was skipped once stays skipped, because it has missed a step.
    void find_members() {
        const pb::ClusterStatus status = look();
        const pb::RaftConfiguration& members = configuration_in(status);
        if (members.feature_level() < feature::kKeyRotation)
            throw std::runtime_error(str_cat("key rotation requires feature level ", feature::kKeyRotation,
                                             " (`sandstore cluster raise-features`)"));
        members_ = members_of(members);
        purpose_ = purpose_in(members);
        addresses_.clear();
        for (const std::string& id : members_) {
            const auto line = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
            const bool is_up = !skipped_.contains(id) && line != status.nodes().end() && responds(*line);
            if (!is_up && !FLAGS_skip_down)
                throw std::runtime_error(str_cat(id,
                                                 " is down. Start it; if it is lost, run `sandstore cluster remove ",
                                                 id, "`; or use --skip-down"));
            if (!is_up) skipped_.insert(id);
            if (is_up) addresses_[id] = line->address();
        }
    }

    // Continues the unfinished rotation, unless no node uses its keys yet and they may be unsuitable.
    NewKeys choose_keys() {
        const std::string path = flag_value("cluster_key_file");
        Json::Value request;
        request["replaces_ca"] = replaces_ca();
        const std::vector<Json::Value> states = on_all("check", request);
        const KeyRing ring = key_ring_at(path);
        const std::string mark = key_file_mark(path);
        const Json::Value* own = nullptr;
        bool is_in_use = false;
        bool is_everywhere = ring.stage == KeyRing::Stage::kDistributed;
        uint64_t attempt = 0;
        for (const Json::Value& state : states) {
            if (state["file"] == mark) own = &state;
            is_in_use |= state["stage"] == static_cast<int>(KeyRing::Stage::kSwitched);
            is_everywhere &= state["key_id"] == ring.newest_id();
            attempt = std::max(attempt, state["attempt"].asUInt64());
        }
        if (own == nullptr)
            throw std::runtime_error(str_cat(path, " is not the file of a running member; run this command on a node"));
        if (is_in_use || (is_everywhere && ring.purpose == purpose_)) {
            report_rotation("Resuming an unfinished key rotation.");
            return {ring.attempt, ring.purpose, ring.keys.back().bytes, ring.next_ca};
        }
        NewKeys next{attempt + 1, purpose_, to_hex(random_bytes(kKeyBytes))};
        if (!replaces_ca()) return next;
        const Certificate authority{pem_in(flag_value("tls_ca")), pem_in((*own)["ca_key_file"].asString())};
        next.ca = make_next_authority(authority, next.attempt, std::time(nullptr));
        needs_clients_ = !can_cross_sign(authority, std::time(nullptr));
        return next;
    }

    Json::Value call(const std::string& node, const std::string& step, Json::Value request) const {
        request["node"] = node;
        try {
            return access_call({addresses_.at(node)}, options_.timeout_us, "POST", "rotation/" + step, request);
        } catch (const std::runtime_error& why) {
            throw std::runtime_error(
                str_cat(node, ": ", why.what(), step == "check" ? "" : ". The same command resumes the rotation"));
        }
    }

    std::vector<Json::Value> on_all(const std::string& step, const Json::Value& request) const {
        std::vector<Json::Value> states;
        states.reserve(addresses_.size());
        for (const auto& entry : addresses_) states.push_back(call(entry.first, step, request));
        return states;
    }

    void report_end() const {
        report_rotation(
            "The old cluster key is no longer accepted, nor are the root key, temporary keys, console sessions\n"
            "and join tokens that came from it. Replace your copies of " +
            flag_value("cluster_key_file") + ".");
        if (const std::string ca = flag_value("tls_ca"); program_security() && FLAGS_keep_ca) {
            report_rotation("The CA was kept: its key and its certificates still give access.");
        } else if (program_security()) {
            report_rotation(
                str_cat("Certificates of the old CA are no longer accepted. Clients that trust it keep working, but\n",
                        "its key can pose as the cluster to them: give them ", ca, ", with the fingerprint\n",
                        to_hex(ca_fingerprint(pem_in(ca))), "."));
        }
        for (const std::string& id : skipped_)
            report_rotation(str_cat(id, " was skipped. Run `sandstore join --refresh-keys TOKEN` there."));
    }

    const ClientOptions options_ = client_options_from_flags();
    std::set<std::string> members_;
    std::set<std::string> skipped_;
    std::map<std::string, std::string> addresses_;  // Of the others, in the order in which they take each step.
    std::string purpose_;
    bool needs_clients_ = false;
};

void add_exposed_identities(const ClientOptions& cluster, std::vector<std::string>* lines) {
    Json::Value page(Json::objectValue);
    do {
        page.removeMember("secrets");
        page = access_call(cluster.servers, cluster.timeout_us, "POST", "rotation/exposed", page);
        for (const Json::Value& secret : page["secrets"]) {
            const std::string path = secret["path"].asString(), name = path.substr(path.find('/') + 1);
            lines->push_back(path.starts_with("keys/") ? str_cat("access key ", name, " of ", secret["user"].asString())
                                                       : "client secret of the provider " + name);
        }
    } while (page.isMember("after"));
    if (page.isMember("root_access_key"))
        lines->push_back(str_cat("root's key ", page["root_access_key"].asString(),
                                 " (--root-secret-key), unless you have changed it since"));
}

// The rows are described in services/feed/jobs/site.h.
void add_exposed_targets(const ClientOptions& cluster, std::vector<std::string>* lines) {
    constexpr std::string_view kDefinitions = "define/";
    const ClusterKey key = cluster_key_in(flag_value("cluster_key_file"));
    Client client(cluster);
    Table table(client, kFeedTable);
    pb::KeyRange range = Table::with_prefix(kDefinitions);
    while (true) {
        const Result<pb::RowsRead> page = table.read(range);
        if (page.code() == pb::STATUS_ENOENT) return;
        if (!page.ok()) throw std::runtime_error("cannot list webhooks and replication rules: " + page.text());
        for (const pb::TableRow& row : page->rows()) {
            std::string ignored;
            const Json::Value target = parse_json(row.value(), &ignored).value_or(Json::Value());
            const auto secret = [&](const ClusterKey& with) {
                return with.open_secret("change feed", target["url"].asString(), target["secret"].asString());
            };
            if (target.isObject() && !secret(key.accepted().front()) && !secret(key).value_or("").empty())
                lines->push_back("secret of " + row.key().substr(kDefinitions.size()));
            range.set_from(row.key() + '\0');
        }
        if (!page->more()) return;
    }
}

void rotate_keys(const std::vector<std::string>& /*arguments*/) {
    if (flag_value("cluster_key_file").empty())
        throw std::runtime_error(
            "needs a node's --cluster-key-file; run it as root on a node, without a profile's key");
    // No default suits both a lost host and clients that must not fail, and the cluster has no list of temporary keys.
    if (!FLAGS_list_exposed && FLAGS_rotation_overlap.empty())
        throw std::invalid_argument(
            "--overlap is required: after that time, earlier temporary keys, console sessions, client certificates "
            "and root's key from `sandstore env` stop working. Use --overlap=12h to let sessions expire and to "
            "replace the rest, or --overlap=10s after losing a host");
    if (!FLAGS_list_exposed && !KeyRotator().run()) {
        throw std::runtime_error(
            str_cat("the old keys are still in use, because the old CA cannot cross-sign the new one ",
                    "for all clients. Copy ", flag_value("tls_ca"), ", which now has both, to the ",
                    "clients, and run this command again"));
    }
    const ClientOptions cluster = client_options_from_flags();
    std::vector<std::string> lines;
    add_exposed_identities(cluster, &lines);
    add_exposed_targets(cluster, &lines);
    report_rotation(
        lines.empty()
            ? "No stored secret is encrypted with a replaced key."
            : "A retired host's disk can reveal these secrets, and gives their access until you replace them:");
    for (const std::string& line : lines) report_rotation("  " + line);
}

}  // namespace

int rotate_keys_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "cluster rotate-keys",
        .summary = "Replace the cluster key and the CA on all nodes, while they keep serving.",
        .usage = "sandstore cluster rotate-keys --overlap=DURATION [flags]",
        .groups = {{"Options", {"overlap=rotation_overlap", "skip_down", "keep_ca", "list_exposed"}},
                   with_security({"Cluster", {"servers", "timeout"}})},
        .notes = "Run it as root on a node. After an interruption, run it again on any node to resume.",
        .command_line_only = {"overlap", "skip_down", "keep_ca", "list_exposed"},
    };
    return run_setup_command(spec, argc, argv, rotate_keys);
}

}  // namespace sandstore
