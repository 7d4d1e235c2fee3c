// sandstore cluster rotate-keys: leads all members through the steps of services/crypto/key_rotation.h.
//
// The command keeps no state. It runs beside a node, and reads an unfinished rotation from that node's files. From
// feature level 16 on it only records the rotation and distributes the keys, and then watches the cluster finish it
// (runtime/rotation_record.h). Below that level it takes every step itself.
#include <gflags/gflags.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <functional>
#include <thread>
#include <utility>

#include "actors/objects/feed_table.h"
#include "apps/common/client_flags.h"
#include "apps/common/key_flags.h"
#include "apps/operator/access_call.h"
#include "apps/operator/cluster_operator.h"
#include "apps/operator/node_calls.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/setup_commands.h"
#include "apps/terminal/terminal.h"
#include "apps/terminal/units.h"
#include "client/table.h"
#include "net/channel.h"
#include "runtime/event_runtime.h"
#include "runtime/features/membership.h"
#include "runtime/flag_environment.h"
#include "runtime/json/strict_json.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/rotation_record.h"
#include "runtime/text.h"
#include "services/crypto/certificate_facts.h"
#include "services/crypto/crypto.h"
#include "services/crypto/key_rotation.h"
#include "services/crypto/node_certificate.h"
#include "services/status/status_json.h"

DEFINE_string(rotation_overlap, "",
              "how long the old keys stay valid after all nodes have begun to use the new ones; required to rotate");
DEFINE_bool(skip_down, false, "continue without members that are down; each then needs `join --refresh-keys`");
DEFINE_bool(keep_ca, false, "replace only the cluster key");
DEFINE_bool(list_exposed, false, "only list the secrets that a replaced cluster key decrypts");
DEFINE_bool(backdate_ca, false,
            "only make this node's CA valid from an earlier date, after a setup with a wrong clock");

namespace sandstore {
namespace {

constexpr auto kClosingPause = std::chrono::milliseconds(500);
constexpr auto kWatchPauseMin = std::chrono::milliseconds(50);
constexpr auto kWatchPauseMax = std::chrono::milliseconds(2000);
constexpr auto kStallMax = std::chrono::minutes(5);
constexpr uint64_t kMemberPatienceUs = 10'000'000;
constexpr int kRecordAttemptsMax = 20;
constexpr std::string_view kWatchAgain = "The rotation continues without this command, and `sandstore status` shows it";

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
        key_id_ = KeyRing::single(next.cluster_key).id();
        if (is_recorded_) record_beginning(next);
        if (!has_retired_) distribute(next);
        if (needs_clients_) return false;
        if (members_of(configuration_in(look())) != members_)
            throw std::runtime_error("the members have changed; run the command again");
        is_recorded_ ? watch() : switch_and_retire();
        if (purpose_in(configuration_in(look())) != next.purpose || !record_.removed().empty()) {
            report_rotation("A member was removed or --keep-ca differs since that rotation began. Starting another.");
            return KeyRotator().run();
        }
        report_end();
        return true;
    }

 private:
    static uint64_t overlap_us() { return parse_duration_us(FLAGS_rotation_overlap).value(); }

    void distribute(const NewKeys& next) {
        Json::Value request;
        request["attempt"] = Json::UInt64{next.attempt};
        request["purpose"] = next.purpose;
        request["cluster_key"] = next.cluster_key;
        request["ca"] = next.ca.certificate;
        request["ca_key"] = next.ca.key;
        const auto has_webhook = [](const Json::Value& state) { return state["audit_webhook_uses_ca"].asBool(); };
        affects_webhook_ = std::ranges::any_of(on_all("distribute", request), has_webhook) && !next.ca.key.empty();
        report_rotation(
            str_cat("The new keys are accepted by ", addresses_.size(), " of ", members_.size(), " nodes."));
    }

    void report_switch() const {
        report_rotation(str_cat("They use the new keys. The old ones stay valid for ", FLAGS_rotation_overlap, "."));
        if (affects_webhook_)
            report_rotation(
                "If the old CA issued the certificate of --audit-webhook, issue a new one now with `sandstore cert\n"
                "node`. Otherwise the webhook receives no audit records after that time.");
    }

    void switch_and_retire() {
        Json::Value request;
        request["key_id"] = key_id_;
        on_all("switch", request);
        report_switch();
        report_rotation(str_cat("Keep this command running: below feature level ", feature::kRotationRecord,
                                ", the cluster does not finish the rotation without it."));
        std::this_thread::sleep_for(std::chrono::microseconds(overlap_us()));
        find_members();
        // One node at a time, so that only one connection in the cluster is down.
        for (const auto& entry : addresses_) {
            for (Json::Value state = call(entry.first, "retire", request); state["closing"].asBool();) {
                std::this_thread::sleep_for(kClosingPause);
                state = call(entry.first, "check", Json::objectValue);
            }
        }
    }

    // Applies `edit` to the record, and repeats that if the leader or another command has changed it in between.
    void change_record(const std::function<void(pb::KeyRotation*)>& edit) {
        for (int attempt = 1;; ++attempt) {
            pb::ChangeMembership request;
            pb::KeyRotation& next = *request.mutable_key_rotation() = record_;
            edit(&next);
            next.set_revision(record_.revision() + 1);
            const Message reply = NodeCalls(options_.servers).ask(message_of(request), options_.timeout_us);
            const pb::Status& status = reply->has_membership_changed() ? reply->membership_changed().status()
                                                                       : reply->request_failed().status();
            if (status.code() == pb::STATUS_OK) {
                record_ = next;
                return;
            }
            if (attempt == kRecordAttemptsMax || status.code() == pb::STATUS_EACCES)
                throw std::runtime_error(str_cat("cannot record the rotation: ", status.message()));
            std::this_thread::sleep_for(kClosingPause);
            const pb::KeyRotation before = std::exchange(record_, configuration_in(look()).key_rotation());
            // New keys replace another rotation only at the stage at which choose_keys() has seen it.
            if (record_.key_id() != key_id_ &&
                (record_.key_id() != before.key_id() || record_.stage() != before.stage()))
                throw std::runtime_error("another key rotation is in progress; run the command again");
        }
    }

    void add_skipped(pb::KeyRotation* record) const {
        std::set<std::string> all = skipped_;
        all.insert(record->skipped().begin(), record->skipped().end());
        record->mutable_skipped()->Assign(all.begin(), all.end());
    }

    void record_beginning(const NewKeys& next) {
        change_record([&](pb::KeyRotation* record) {
            if (record->key_id() != key_id_) {
                record->Clear();
                record->set_stage(pb::KeyRotation::DISTRIBUTING);
                record->set_key_id(key_id_);
                record->set_attempt(next.attempt);
            }
            if (record->stage() == pb::KeyRotation::DISTRIBUTING) record->clear_skipped();  // They get the keys now.
            add_skipped(record);
            record->set_awaits_clients(needs_clients_);
            record->set_overlap_us(overlap_us());
            if (record->stage() == pb::KeyRotation::OVERLAP) begin_overlap(record, SystemClock().wall_us());
        });
        sets_overlap_ = record_.stage() <= pb::KeyRotation::OVERLAP;
    }

    // Returns when the record says that the rotation is done.
    void watch() {
        auto pause = kWatchPauseMin;
        auto progress_time = std::chrono::steady_clock::now();
        std::vector<std::string> last_awaited;
        for (;; pause = std::min(pause + pause / 4, kWatchPauseMax)) {
            pb::ClusterStatus status;
            try {
                status = look();
            } catch (const std::runtime_error& why) {
                throw std::runtime_error(str_cat(why.what(), ". ", kWatchAgain));
            }
            const pb::NodeStatus& informed = *best_informed(status);
            const pb::RaftConfiguration& members = informed.raft().configuration();
            const pb::KeyRotation::Stage before = std::exchange(record_, members.key_rotation()).stage();
            if (record_.key_id() != key_id_)
                throw std::runtime_error("another command has begun a later rotation; `sandstore status` shows it");
            const std::vector<std::string> awaited = awaited_members(members, status);
            const bool is_overlap = record_.stage() == pb::KeyRotation::OVERLAP;
            if (is_overlap || record_.stage() != before || awaited != last_awaited)
                progress_time = std::chrono::steady_clock::now();
            if (record_.stage() != before) pause = kWatchPauseMin;
            last_awaited = awaited;
            // A member that has stored that the overlap has begun cannot miss its end through a restart.
            const auto is_up = [&](const std::string& id) { return line_of(status, id).up(); };
            if (record_.stage() >= pb::KeyRotation::OVERLAP && (!is_overlap || std::ranges::none_of(awaited, is_up)) &&
                std::exchange(sets_overlap_, false)) {
                report_switch();
                if (is_overlap) report_rotation("The cluster finishes the rotation, even if you end this command.");
            }
            const bool is_committed = informed.raft().commit_index() >= informed.raft().configuration_index();
            if (record_.stage() == pb::KeyRotation::DONE && is_committed) break;
            if (!is_overlap && is_unfinished(record_)) check_awaited(status, awaited);
            if (std::chrono::steady_clock::now() - progress_time > kStallMax)
                throw std::runtime_error(str_cat("the members have made no progress for 5 minutes. ", kWatchAgain));
            std::this_thread::sleep_for(pause);
        }
        skipped_.insert(record_.skipped().begin(), record_.skipped().end());
    }

    static const pb::NodeStatus& line_of(const pb::ClusterStatus& status, const std::string& id) {
        const auto line = std::ranges::find(status.nodes(), id, &pb::NodeStatus::id);
        return line == status.nodes().end() ? pb::NodeStatus::default_instance() : *line;
    }

    void check_awaited(const pb::ClusterStatus& status, const std::vector<std::string>& awaited) {
        for (const std::string& id : awaited) {
            const pb::NodeStatus& line = line_of(status, id);
            if (!line.keys().problem().empty())
                throw std::runtime_error(str_cat(id, ": ", line.keys().problem(), ". ", kWatchAgain));
            // A member seems to be down while its connections are being replaced.
            if (line.up() || answers(line, std::min(options_.timeout_us, kMemberPatienceUs))) continue;
            if (!FLAGS_skip_down) {
                throw std::runtime_error(
                    str_cat(id, " is down, so the rotation is unfinished. It continues when you start ", id,
                            ", or run this command with --skip-down"));
            }
            skipped_.insert(id);
            change_record([this](pb::KeyRotation* record) { add_skipped(record); });
        }
    }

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
        return member.up() || (member.slow() && answers(member, options_.timeout_us));
    }

    static bool answers(const pb::NodeStatus& member, uint64_t timeout_us) {
        if (member.address().empty()) return false;
        try {
            access_call({member.address()}, timeout_us, "GET", "whoami", Json::Value());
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
        is_recorded_ = members.feature_level() >= feature::kRotationRecord;
        record_ = members.key_rotation();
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
        uint64_t attempt = record_.attempt();
        for (const Json::Value& state : states) {
            if (state["file"] == mark) own = &state;
            is_in_use |= state["stage"] == static_cast<int>(KeyRing::Stage::kSwitched);
            is_everywhere &= state["key_id"] == ring.newest_id();
            attempt = std::max(attempt, state["attempt"].asUInt64());
        }
        if (own == nullptr)
            throw std::runtime_error(str_cat(path, " is not the file of a running member; run this command on a node"));
        ca_key_path_ = (*own)["ca_key_file"].asString();
        is_in_use |= record_.key_id() == ring.newest_id() && is_unfinished(record_) &&
                     record_.stage() != pb::KeyRotation::DISTRIBUTING;
        if (is_in_use && record_.key_id() == ring.newest_id() && !is_unfinished(record_))
            throw std::runtime_error("a member is still catching up with the last rotation; run the command again");
        if (is_in_use || (is_everywhere && ring.purpose == purpose_)) {
            has_retired_ = ring.stage == KeyRing::Stage::kStable;
            report_rotation("Resuming an unfinished key rotation.");
            return {ring.attempt, ring.purpose, ring.keys.back().bytes, ring.next_ca};
        }
        NewKeys next{attempt + 1, purpose_, to_hex(random_bytes(kKeyBytes))};
        if (!replaces_ca()) return next;
        const Certificate authority{pem_in(flag_value("tls_ca")), pem_in(ca_key_path_)};
        next.ca = make_next_authority(authority, next.attempt, std::time(nullptr));
        confirm_dropped_authority(authority);
        needs_clients_ = !can_cross_sign(authority, std::time(nullptr));
        return next;
    }

    static std::string dropped_authority_warning(const std::string& name, std::string_view rotation) {
        return str_cat("warning: ", rotation, " cuts off all clients that trust only the CA \"", name,
                       "\". First give ", flag_value("tls_ca"), " to the\n",
                       "profiles, backup timers, replication rules and mounts that may still have it.");
    }

    // Those clients fail from the switch on, however long the overlap is. A script was warned by the last rotation.
    static void confirm_dropped_authority(const Certificate& authority) {
        const std::string name = authority_dropped_next(authority);
        if (name.empty()) return;
        report_rotation(dropped_authority_warning(name, "this rotation"));
        if (!is_terminal()) return;
        std::fputs("Continue? [y/N] ", stdout);
        std::fflush(stdout);
        if (const int answer = std::getchar(); answer != 'y' && answer != 'Y')
            throw std::runtime_error("nothing was changed");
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
            if (const std::string name = authority_dropped_next({"", pem_in(ca_key_path_)}); !name.empty())
                report_rotation(dropped_authority_warning(name, "the next rotation"));
        }
        for (const std::string& id : skipped_) {
            report_rotation(str_cat(id, " was skipped, and still has the old keys. ",
                                    is_recorded_ ? "Start it; if it does not catch up, run" : "Run",
                                    " `sandstore join --refresh-keys TOKEN` there."));
        }
    }

    const ClientOptions options_ = client_options_from_flags();
    std::set<std::string> members_;
    std::set<std::string> skipped_;
    std::map<std::string, std::string> addresses_;  // Of the others, in the order in which they take each step.
    std::string purpose_;
    std::string key_id_;
    std::string ca_key_path_;
    pb::KeyRotation record_;  // As last seen.
    bool is_recorded_ = false;
    bool has_retired_ = false;   // This host's node has already dropped the old keys.
    bool sets_overlap_ = false;  // This command's --overlap applies, which it has not reported yet.
    bool affects_webhook_ = false;
    bool needs_clients_ = false;
};

// It needs no running cluster, because nobody can connect to one whose CA is not valid yet.
void backdate_ca() {
    const std::string ca_path = flag_value("tls_ca");
    const std::string key_path = std::filesystem::path(ca_path).replace_filename("ca.key");
    if (ca_path.empty()) throw std::runtime_error("--backdate-ca needs --tls-ca; run it as root on a node");
    const Certificate authority{pem_in(ca_path), pem_in(key_path)};
    const int64_t now_s = std::time(nullptr);
    const auto is_valid = [now_s](const CertificateFacts& facts) { return facts.from_s <= now_s; };
    if (std::ranges::all_of(read_certificate_facts(authority.certificate), is_valid))
        return report_rotation(str_cat("The CA in ", ca_path, " is valid already. Nothing was changed."));
    const std::string text = backdated_authority(authority, now_s - kClusterCaBackdatedS);
    const std::string file = std::filesystem::canonical(ca_path);
    struct stat before {};
    if (::stat(file.c_str(), &before) != 0) throw std::runtime_error(str_cat(file, ": ", std::strerror(errno)));
    throw_if_problem(replace_file(file, text, before.st_mode & ACCESSPERMS));
    if (::lchown(file.c_str(), before.st_uid, before.st_gid) != 0)
        throw std::runtime_error(str_cat("cannot restore the owner of ", file, ": ", std::strerror(errno)));
    report_rotation(str_cat("The CA in ", ca_path, " is valid now, and a running node loads it within seconds.\n",
                            "Run this on every node, and copy the file to the clients. Its fingerprint is\n",
                            to_hex(ca_fingerprint(text)), "."));
}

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
    if (FLAGS_backdate_ca) return backdate_ca();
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
        .groups = {{"Options", {"overlap=rotation_overlap", "skip_down", "keep_ca", "list_exposed", "backdate_ca"}},
                   with_security({"Cluster", {"servers", "timeout"}})},
        .notes =
            "Run it as root on a node. Once the keys are distributed, the cluster finishes without it.\n"
            "Running it again on any node resumes, with the new --overlap.",
        .command_line_only = {"overlap", "skip_down", "keep_ca", "list_exposed", "backdate_ca"},
    };
    return run_setup_command(spec, argc, argv, rotate_keys);
}

}  // namespace sandstore
