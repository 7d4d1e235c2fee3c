#include "apps/setup/join_service.h"

#include <algorithm>

#include "actors/cluster/member_record.h"
#include "apps/gateways/minio_mode.h"
#include "apps/gateways/node_gates.h"
#include "apps/minio/drive_list.h"
#include "apps/operator/cluster_operator.h"
#include "apps/setup/cluster_calls.h"
#include "apps/setup/this_machine.h"
#include "net/http/browsers.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/features/membership.h"
#include "runtime/flag_environment.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/members.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/join_tokens.h"
#include "services/crypto/key_ring.h"
#include "services/crypto/node_certificate.h"
#include "services/http/request_access.h"
#include "services/http/route_table.h"
#include "services/status/http_server.h"

namespace sandstore {
namespace {

constexpr uint64_t kIdReservedUs = 300'000'000;  // Cloned machines have one name, and join before either is a member.
constexpr uint64_t kJoinStepTimeoutUs = 5'000'000;

// All nodes of a cluster should agree on these.
constexpr std::string_view kSharedFlags =
    "voters copies placement election_timeout heartbeat_interval repair_delay repair_interval code_after chunk_size "
    "recode_after "
    "range_size range_rows s3_region s3_domain s3_inline_size s3_inline_memory s3_reclaim_delay etcd_api_retention "
    "etcd_api_quota etcd_api_progress_interval search_tika_url open_metrics http_data_api audit_webhook "
    "search_ocr "
    "proxy_protocol_from forwarded_for_from tls_cert_lifetime search_embeddings_url search_embeddings_model "
    "search_embeddings_document_prefix search_embeddings_query_prefix search_embeddings_timeout host_repair_delay";

Task<HttpAnswerText> serve_ca(HttpExchange& exchange, const std::string& /*body*/) {
    if (!exchange.head().only_reads()) co_return error_answer(405, "method not allowed; use GET");
    co_return HttpAnswerText{200, kTextType, certificates_only(pem_in(flag_value("tls_ca")))};
}

class JoinService {
 public:
    explicit JoinService(const NodeDoors& node)
        : dispatcher_(node.runtime.dispatcher()),
          transport_(node.transport),
          options_(node.options),
          keeper_(node.keeper) {}

    Task<HttpAnswerText> serve(HttpExchange& exchange, const std::string& body) {
        if (exchange.head().method != "POST") co_return error_answer(405, "method not allowed; use POST");
        if (!exchange.is_secure()) co_return error_answer(400, "joining needs HTTPS");
        if (!keeper_ || flag_value("tls_ca_key_file").empty())
            co_return error_answer(501,
                                   "this node cannot serve joins without --tls-ca-key-file and --cluster-key-file");
        std::string problem;
        const Json::Value request = parse_json(body, &problem).value_or(Json::Value());
        const std::string node_id = request.isObject() ? json_string(request, "node_id").value_or("") : "";
        const std::string address = request.isObject() ? json_string(request, "address").value_or("") : "";
        if (!is_node_name(node_id) || !address_problem(address).empty())
            co_return error_answer(400, "expected a JSON object with a valid node_id and address");

        // A node that is cut off may have missed a revocation.
        RequestAccess access(keeper_.get(), exchange, "http");
        const Awaited<bool> renewed;
        keeper_->cache().renew(Gatekeeper::kPatienceUs, renewed.callback());
        const bool is_current = co_await renewed;
        if (!is_current) co_return error_answer(503, "this node cannot reach a majority, so it cannot check the token");
        const ShownCredentials shown = ShownCredentials::in(exchange.head());
        const std::string& id = shown.access_key;
        const bool is_id = from_hex(id).value_or("").size() == kJoinTokenIdBytes;  // Anything else may be a secret.
        access.guest.subject = str_cat(node_id, " at ", address, " with token ", is_id ? id : "?");
        problem = problem_with_join_token(keeper_->cache().directory(), keeper_->options().key, id, shown.proof,
                                          dispatcher_.wall_us());
        if (!problem.empty()) {
            keeper_->note(access.guest, "join", make_status(pb::STATUS_EPERM, problem));
            co_return error_answer(403, problem + "; run `sandstore token create` on a node");
        }
        exchange.welcome();
        const Awaited<pb::ClusterStatus> answered;
        dispatcher_.ask(pb::ACTOR_STATUS, local_status_request(), kJoinStepTimeoutUs,
                        [done = answered.callback()](const Message& reply) { done(reply->cluster_status()); });
        const pb::ClusterStatus local = co_await answered;
        co_return admit(access.guest, request, local);
    }

 private:
    static Message local_status_request() {
        pb::ClusterStatusRequest request;
        request.set_local(true);
        return message_of(std::move(request));
    }

    HttpAnswerText admit(const Guest& guest, const Json::Value& request, const pb::ClusterStatus& local) {
        if (local.nodes().empty() || local.nodes(0).raft().configuration().voters().empty())
            return error_answer(503, "this node does not know the members yet");
        const std::string address = request["address"].asString();
        const pb::RaftConfiguration& members = local.nodes(0).raft().configuration();
        const bool refreshes = request.isMember("member_of");
        std::string conflict =
            refreshes ? why_no_refresh(request, local) : conflict_with(members, request["node_id"].asString(), address);
        if (conflict.empty() && !refreshes) conflict = conflict_of_drives(request, members);
        if (!conflict.empty()) {
            audit(guest, make_status(pb::STATUS_EEXIST, conflict));
            return error_answer(409, conflict);
        }
        if (request["probe"] == true) {
            dispatcher_.ask(Address("@" + address, pb::ACTOR_STATUS), local_status_request(), kJoinStepTimeoutUs,
                            [](const Message&) {});
            return {200, kJsonType, "{}\n"};
        }
        try {
            Json::Value grant = keys();
            grant["settings"] = shared_settings(local);
            audit(guest, {});
            granted_[request["node_id"].asString()] = {address.substr(0, address.rfind(':') + 1),
                                                       dispatcher_.wall_us()};
            dispatcher_.logger().write(LogLevel::kInfo, dispatcher_.wall_us(), "access",
                                       "Sent the cluster's keys to a joining node",
                                       {{"joining", guest.subject}, {"from", guest.remote}});
            return {200, kJsonType, json_line(grant) + "\n"};
        } catch (const std::runtime_error& why) {
            return error_answer(500, why.what());
        }
    }

    // For `join --refresh-keys`.
    static std::string why_no_refresh(const Json::Value& request, const pb::ClusterStatus& local) {
        const std::string node_id = request["node_id"].asString();
        const pb::RaftConfiguration& members = local.nodes(0).raft().configuration();
        if (request["member_of"] == local.cluster_id() &&
            (members_of(members).contains(node_id) ||
             !nodes_of_host(members, json_string(request, "host").value_or("")).empty()))
            return "";
        return str_cat("this ", node_id, " is not a member of ", local.cluster_id(), ", so it gets no keys");
    }

    static std::string conflict_of_drives(const Json::Value& request, const pb::RaftConfiguration& members) {
        if (!request["drives"].isUInt()) return "";
        if (members.feature_level() < feature::kHostLabels)
            return "a host with drives needs a newer feature level; first run `sandstore cluster raise-features`";
        if (members_of(members).size() + request["drives"].asUInt() > kDrivesMax) return too_many_drives();
        const std::string host = json_string(request, "host").value_or("");
        if (nodes_of_host(members, host).empty()) return "";
        return str_cat("the cluster already has a host ", host, "; choose another --node-id, or if that host is lost, ",
                       "first run `sandstore cluster remove ", host, "`");
    }

    std::string conflict_with(const pb::RaftConfiguration& members, const std::string& node_id,
                              const std::string& address) const {
        for (const std::string& id : members_of(members)) {
            const auto known = transport_.members().find(id);
            if (id != node_id && (known == transport_.members().end() || known->second != address)) continue;
            return str_cat("the member ", id, " already has this ", id == node_id ? "--node-id" : "--advertise address",
                           "; choose another, or if that node is lost, first run `sandstore cluster remove ", id, "`");
        }
        const auto earlier = granted_.find(node_id);
        if (earlier == granted_.end() || address.starts_with(earlier->second.first) ||
            dispatcher_.wall_us() - earlier->second.second > kIdReservedUs)
            return "";
        return "another host has joined with this --node-id in the last five minutes; choose another";
    }

    // Unlike Gatekeeper::note(), this cannot be suppressed by a flood of refusals.
    void audit(const Guest& guest, const pb::Status& outcome) {
        Pass pass;
        pass.changes = true;
        pass.event.operation = "join";
        pass.event.source = guest.remote;
        pass.event.route = guest.route;
        pass.event.subject = guest.subject;
        keeper_->finish(std::move(pass), outcome);
    }

    Json::Value keys() const {
        std::string error;
        const std::optional<std::string> cluster_key =
            read_input_bytes(flag_value("cluster_key_file"), kKeyInputBytesMax, &error);
        if (!cluster_key) throw std::runtime_error("cannot read --cluster-key-file: " + error);
        if (KeyRing::parse(*cluster_key).stage != KeyRing::Stage::kStable)
            throw std::runtime_error("a key rotation has begun");
        Json::Value json;
        json["cluster_key"] = base64_encode(*cluster_key);
        json["ca_certificate"] = pem_in(flag_value("tls_ca"));
        json["ca_key"] = pem_in(flag_value("tls_ca_key_file"));
        if (const std::optional<AccessKey>& root = keeper_->options().root) {
            json["root_access_key"] = root->id;
            json["root_secret_key"] = root->secret;
        }
        return json;
    }

    Json::Value shared_settings(const pb::ClusterStatus& local) const {
        Json::Value settings;
        for (std::string_view rest = kSharedFlags; !rest.empty();) {
            const std::string flag(take_item(&rest, ' '));
            if (flag_source(flag) != "default") settings[flag] = flag_value(flag);
        }
        for (const char* flag : {"encryption_key", "encryption_key_file", "encryption_key_command"}) {
            if (!flag_value(flag).empty()) settings["encryption"] = "on";
        }
        std::string hosts;
        for (const std::string& host : options_.http_hosts) {
            if (host != host_name_in(options_.address) && host != machine_name())
                str_append(&hosts, hosts.empty() ? "" : ",", host);
        }
        if (!hosts.empty()) settings["http_hosts"] = hosts;
        settings["cluster_id"] = local.cluster_id();
        settings["peers"] = peers_of(local.nodes(0).raft().configuration());
        if (minio_mode().supervisor >= 0) settings.removeMember("voters");  // The supervisor may have set it.
        return settings;
    }

    // The voters, and the members whose addresses the new node will not find in the log.
    std::string peers_of(const pb::RaftConfiguration& members) const {
        std::string peers;
        for (const std::string& id : members_of(members)) {
            const bool is_needed = std::ranges::count(members.voters(), id) > 0 ||
                                   std::ranges::count(members.addresses(), id, &pb::RaftMember::id) == 0;
            const auto known = transport_.members().find(id);
            if (!is_needed || (known == transport_.members().end() && id != options_.node_id)) continue;
            str_append(&peers, peers.empty() ? "" : ",", id, "=",
                       id == options_.node_id ? options_.address : known->second);
        }
        return peers;
    }

    Dispatcher& dispatcher_;
    const Transport& transport_;
    const NodeOptions& options_;
    const std::shared_ptr<Gatekeeper> keeper_;                         // Null without authentication.
    std::map<std::string, std::pair<std::string, uint64_t>> granted_;  // By node ID: "HOST:" and the wall time.
};

}  // namespace

void add_join_routes(const NodeDoors& node) {
    if (!program_security()) return;
    node.http.add_open_route("/ca.crt", serve_ca);
    node.http.add_open_route("/join", std::bind_front(&JoinService::serve, std::make_shared<JoinService>(node)));
}

}  // namespace sandstore
