// The calls about the service itself: version, health, status, maintenance, member list and authentication.
#include "runtime/async/scope_exit.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"
#include "services/etcd/token.h"
#include "services/status/health.h"

namespace sandstore::etcd {
namespace {

// Clients choose their paths and features by the version, so it names the etcd release whose API the gateway follows.
// kube-apiserver sends progress requests from this one on.
constexpr std::string_view kApiVersion = "3.5.13";
constexpr size_t kHealthWatchesMax = 256;  // They need no login.
constexpr uint64_t kHealthWatchEveryUs = 1'000'000;
constexpr int kServiceUnavailable = 503;

// For responses that did not come from the keyspace. A stale term would make Patroni distrust the node.
Etcd::Header plain_header(const Call& call) {
    Etcd::Header header = call.shared.keyspace.header(0);
    header.clear_raft_term();
    return header;
}

Task<Verdict> own_verdict(Call& call) {
    pb::ClusterStatusRequest request;
    request.set_local(true);
    const LocalAddress address{pb::ACTOR_STATUS};
    const Message reply = co_await cluster::ask_once(call.shared.keyspace.world(), "", address, message_of(request),
                                                     KeyspaceClient::kTimeoutUs);
    co_return node_serves(reply->cluster_status(), NodeUse::kReads);
}

// The nodes for whose lack of disk space or memory the leader refuses puts. A full minority refuses nothing, and an
// alarm would make `etcdctl endpoint health` fail.
Task<std::set<std::string>> nodes_refusing_puts(Call& call) {
    constexpr uint64_t kLeaderPatienceUs = 500'000;
    const KeyspaceClient& client = call.shared.keyspace;
    std::set<std::string> full;
    if (client.is_cut_off() || client.world().is_down(client.leader())) co_return full;
    const std::string leader = client.leader();
    const LocalAddress address{pb::ACTOR_RAFT, client.group()};
    const Message reply = co_await cluster::ask_once(client.world(), leader, address,
                                                     message_of(pb::RaftStatusRequest()), kLeaderPatienceUs);
    const pb::RaftStatus& raft = reply->raft_status();
    if (raft.role() != pb::RoleChanged::LEADER) co_return full;
    const PeerTable& peers = call.shared.dispatcher.peers();
    int writable = 0;
    for (const std::string& voter : raft.voters()) {
        const auto peer = std::ranges::find(raft.peers(), voter, &pb::RaftPeerStatus::node_id);
        const bool is_self = voter == call.shared.dispatcher.node_id();
        const pb::NodeCondition& condition = is_self ? peers.view().condition() : peers.peer(voter).condition();
        if (voter == raft.leader_id() ? raft.disk_full() : condition.full()) {
            full.insert(voter);
        } else if (peer == raft.peers().end() || peer->reachable()) {
            ++writable;
        }
    }
    if (2 * writable > raft.voters_size()) full.clear();
    if (raft.limits().memory().full()) full.insert(raft.limits().node_id());
    co_return full;
}

// The IDs of the members that have the alarm NOSPACE.
Task<std::set<uint64_t>> members_out_of_space(Call& call, const pb::KeyspaceResult& result) {
    const std::set<std::string> nodes = co_await nodes_refusing_puts(call);
    std::set<uint64_t> members;
    for (const std::string& node : nodes) members.insert(member_id_of(node));
    if (result.indexed() && result.size_bytes() >= call.shared.options.limits.quota_bytes())
        members.insert(call.shared.keyspace.header(0).member_id());
    co_return members;
}

bool has_health_parameter(const Call& call, std::string_view parameter) {
    return str_cat("&", call.head.query(), "&").find(str_cat("&", parameter, "&")) != std::string::npos;
}

// Empty: the node serves. As in etcd, that includes a read of the keyspace. Liveness probes ask with
// serializable=true, and must not restart a node that is only catching up or on probation. Also as in etcd,
// only /health counts the alarm, with or without serializable=true.
Task<std::string> serving_problem(Call& call) {
    if (call.shared.dispatcher.peers().view().condition().stopping()) co_return "the node is stopping";
    try {
        const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace());
        demand(result.refusal());
        if (call.head.path() == "/health" && !has_health_parameter(call, "exclude=NOSPACE")) {
            const std::set<uint64_t> alarmed = co_await members_out_of_space(call, result);
            if (!alarmed.empty()) co_return "ALARM NOSPACE";
        }
    } catch (const Error& error) {
        co_return *error.what() == '\0' ? "internal error" : error.what();
    }
    if (has_health_parameter(call, "serializable=true")) co_return "";
    const Verdict verdict = co_await own_verdict(call);
    co_return verdict.yes ? "" : verdict.why;
}

Task<wire::HealthCheckResponse> grpc_health(Call& call, bool is_known_service) {
    using Response = wire::HealthCheckResponse;
    const std::string problem = co_await serving_problem(call);
    Response response;
    response.set_status(problem.empty() ? Response::SERVING : Response::NOT_SERVING);
    if (!is_known_service) response.set_status(Response::SERVICE_UNKNOWN);
    co_return response;
}

// A node without a replica describes the leader's. The revision never falls, also across a restart, because clients
// take a lower one for a restored or different cluster.
Task<KeyspaceClient::Replica> describe_replica(Call& call) {
    KeyspaceClient& client = call.shared.keyspace;
    std::optional<KeyspaceClient::Replica> replica = co_await client.local_replica();
    if (replica && replica->may_be_replaying && client.is_cut_off())
        fail(Code::kUnavailable, kNoLeader, "this node has restarted, and cannot tell which entries are committed");
    if (!replica || replica->may_be_replaying || (replica->raft.leader_id().empty() && !client.is_cut_off())) {
        const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace(), client.is_cut_off());
        demand(result.refusal());
        if (!replica) replica = co_await client.local_replica();
        if (!replica) {
            replica.emplace().state = result;
            if (client.is_local()) replica->state.clear_applied_index();  // Its replica has yet to start.
        }
        replica->raft.set_leader_id(client.leader());
    }
    replica->state.set_revision(std::max(replica->state.revision(), client.revision_seen()));
    co_return std::move(*replica);
}

Task<> reply_with_revision(Call& call) {
    const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace());
    demand(result.refusal());
    wire::HeaderResponse response;
    *response.mutable_header() = call.shared.keyspace.header(result.revision());
    co_await call.reply(response);
}

}  // namespace

Task<> version(Call& call) {
    return call.reply(Payload(str_cat(R"({"etcdserver":")", kApiVersion, R"(","etcdcluster":"3.5.0"})")));
}

Task<> health(Call& call) {
    const std::string problem = co_await serving_problem(call);
    const int http_status = problem.empty() ? Call::kOk : kServiceUnavailable;
    Json::Value body;
    body["health"] = str_cat(problem.empty());
    if (!problem.empty()) body["reason"] = problem;
    co_await call.reply(Payload(json_line(body)), http_status);
}

Task<> liveness(Call& call) {
    return call.reply(Payload::copy_of(R"({"health":"true"})"));
}

Task<> health_check(Call& call) {
    if (!call.parse<wire::HealthCheckRequest>().service().empty()) fail(Code::kNotFound, "unknown service");
    const wire::HealthCheckResponse response = co_await grpc_health(call, true);
    co_await call.reply(response);
}

Task<> health_watch(Call& call) {
    const bool is_known_service = call.parse<wire::HealthCheckRequest>().service().empty();
    const ScopeExit leave([&call] { --call.shared.health_watches; });
    if (++call.shared.health_watches > kHealthWatchesMax) {
        fail(Code::kResourceExhausted,
             str_cat("this node has too many health watches (limit ", kHealthWatchesMax, ")"));
    }
    call.welcome();
    for (auto sent = wire::HealthCheckResponse::UNKNOWN;;) {
        const wire::HealthCheckResponse response = co_await grpc_health(call, is_known_service);
        if (std::exchange(sent, response.status()) != response.status())
            co_await call.send(encode(call.encoding, response));
        co_await call.shared.clock.sleep(kHealthWatchEveryUs);
    }
}

Task<> status(Call& call) {
    const KeyspaceClient::Replica replica = co_await describe_replica(call);
    const pb::KeyspaceResult& result = replica.state;
    const bool has_no_leader = call.shared.keyspace.is_cut_off();
    wire::StatusResponse response;
    *response.mutable_header() = call.shared.keyspace.header(result.revision());
    response.set_version(std::string(kApiVersion));
    response.set_dbsize(result.size_bytes());
    response.set_dbsizeinuse(result.size_bytes());
    response.set_dbsizequota(call.shared.options.limits.quota_bytes());
    response.set_leader(has_no_leader ? 0 : member_id_of(replica.raft.leader_id()));
    if (has_no_leader) response.add_errors(std::string(kNoLeader));
    response.set_raftindex(std::max(replica.raft.commit_index(), result.applied_index()));
    response.set_raftappliedindex(result.applied_index());
    response.set_raftterm(std::max(replica.raft.term(), response.header().raft_term()));
    const std::set<uint64_t> alarmed = co_await members_out_of_space(call, result);
    for (const uint64_t member : alarmed) response.add_errors(str_cat("memberID:", member, " alarm:NOSPACE"));
    co_await call.reply(response);
}

// The alarm follows the keyspace's size and the nodes' free space, so disarming it has nothing to do.
Task<> alarms(Call& call) {
    const wire::AlarmRequest::Action action = call.parse<wire::AlarmRequest>().action();
    if (action == wire::AlarmRequest::ACTIVATE) fail(Code::kUnimplemented, "raising an alarm is not supported");
    const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace());
    demand(result.refusal());
    wire::AlarmResponse response;
    *response.mutable_header() = call.shared.keyspace.header(result.revision());
    std::set<uint64_t> alarmed;
    if (action == wire::AlarmRequest::GET) alarmed = co_await members_out_of_space(call, result);
    for (const uint64_t member : alarmed) {
        wire::Alarm* alarm = response.add_alarms();
        alarm->set_memberid(member);
        alarm->set_alarm(wire::Alarm::NOSPACE);
    }
    co_await call.reply(response);
}

// Compaction alone frees quota, and the storage engine reclaims its pages in the background.
Task<> defragment(Call& call) {
    return reply_with_revision(call);
}

Task<> move_leader(Call& call) {
    constexpr std::string_view kBadTransferee = "etcdserver: bad leader transferee";
    constexpr uint64_t kRetryUs = 100'000;
    KeyspaceClient& client = call.shared.keyspace;
    const uint64_t member = call.parse<wire::MoveLeaderRequest>().targetid();
    pb::TransferLeadership transfer;
    for (const auto& [node, address] : client.world().nodes) {
        if (member_id_of(node) == member) transfer.set_node_id(node);
    }
    if (transfer.node_id().empty()) fail(Code::kFailedPrecondition, kBadTransferee, "no member has this ID");
    call.require_on("cluster:TransferLeadership", str_cat("arn:aws:cluster:::node/", transfer.node_id()));
    call.audit_as_change(transfer.node_id());
    std::string problem;
    for (const Deadline deadline(call.shared.clock, KeyspaceClient::kTimeoutUs / 2);;) {
        co_await call.read(pb::ReadKeyspace());  // Checks the permission, and finds the leader.
        const LocalAddress raft{pb::ACTOR_RAFT, client.group()};
        const Message role = co_await cluster::ask_once(
            client.world(), client.leader(), raft, message_of(pb::RaftStatusRequest()), KeyspaceClient::kTimeoutUs);
        const std::string& leader = role->raft_status().leader_id();
        if (leader == transfer.node_id()) break;
        if (deadline.has_passed() && !problem.empty())
            fail(Code::kFailedPrecondition, str_cat(kBadTransferee, ": ", problem));
        const Message reply = co_await cluster::ask_once(
            client.world(), leader, raft, message_of(pb::TransferLeadership(transfer)), KeyspaceClient::kTimeoutUs);
        const pb::Status& outcome = cluster::status_of(reply);
        problem = outcome.message().empty() ? "another node was elected" : outcome.message();
        if (outcome.code() != pb::STATUS_OK) co_await call.shared.clock.sleep(kRetryUs);
    }
    co_await reply_with_revision(call);
}

Task<> auth_status(Call& call) {
    wire::AuthStatusResponse response;
    *response.mutable_header() = plain_header(call);
    response.set_enabled(call.shared.options.keeper != nullptr);
    return call.reply(response);
}

Task<> member_list(Call& call) {
    constexpr std::string_view kPlain = "http:";
    const MemberList::Urls urls = co_await call.shared.members.urls();
    const std::map<std::string, std::string>& addresses = call.shared.keyspace.world().nodes;
    wire::MemberListResponse response;
    *response.mutable_header() = plain_header(call);
    for (auto [node, url] : urls) {
        const auto known = addresses.find(node);
        const std::string address =
            known == addresses.end() ? "localhost:0" : call.exchange.address_for_client(known->second, call.head);
        // A gateway that listens on all addresses is reached at its node's host.
        if (const size_t no_host = url.find("//:"); no_host != std::string::npos)
            url.insert(no_host + 2, address.substr(0, address.rfind(':')));
        wire::Member& member = *response.add_members();
        member.set_id(member_id_of(node));
        member.set_name(node);
        // Where TLS is optional, a client that uses it must not be led to plain HTTP.
        const bool upgrades = call.exchange.is_secure() && url.starts_with(kPlain);
        member.add_clienturls(upgrades ? str_cat("https:", url.substr(kPlain.size())) : url);
        // The call needs no token, so a cluster with authentication keeps its internal addresses to itself.
        if (known == addresses.end() || call.shared.options.keeper) continue;
        member.add_peerurls(str_cat("tcp://", address));
    }
    co_await call.reply(response);
}

Task<> authenticate(Call& call) {
    constexpr std::string_view kFailed = "etcdserver: authentication failed, invalid user ID or password";
    if (!call.shared.options.keeper) fail(Code::kFailedPrecondition, "etcdserver: authentication is not enabled");
    const auto request = call.parse<wire::AuthenticateRequest>();
    const std::string& name = request.name();
    const std::string& password = request.password();
    if (name.empty()) fail(Code::kInvalidArgument, kFailed, "give an access key ID as name and its secret as password");
    const pb::Status outcome = co_await call.log_in(name, password);
    if (outcome.code() == pb::STATUS_EPERM) fail(Code::kInvalidArgument, kFailed, outcome.message());
    demand(outcome);
    wire::AuthenticateResponse response;
    *response.mutable_header() = plain_header(call);
    response.set_token(Token::issue(name, password, call.shared.dispatcher.wall_us()));
    co_await call.reply(response);
}

}  // namespace sandstore::etcd
