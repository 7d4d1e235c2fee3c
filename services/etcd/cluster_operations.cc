// The calls about the service itself: version, health, status, member list and authentication.
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"
#include "services/etcd/token.h"

namespace sandstore::etcd {
namespace {

// Clients choose their paths and features by the version, so it names the etcd release whose API the gateway follows.
constexpr std::string_view kApiVersion = "3.4.0";
constexpr int kServiceUnavailable = 503;

// For responses that did not come from the keyspace. A stale term would make Patroni distrust the node.
std::string with_plain_header(const Call& call, std::string_view members) {
    Etcd::Header header = call.shared.keyspace.header(0);
    header.clear_raft_term();
    return str_cat("{\"header\":", to_json(header), ",", members, "}");
}

}  // namespace

Task<> version(Call& call) {
    return call.reply(str_cat(R"({"etcdserver":")", kApiVersion, R"(","etcdcluster":")", kApiVersion, "\"}"));
}

Task<> health(Call& call) {
    bool is_healthy = false;
    try {
        const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace());
        is_healthy = result.refusal() == pb::KeyspaceResult::NONE;
    } catch (const Error&) {
        is_healthy = false;
    }
    const int http_status = is_healthy ? Call::kOk : kServiceUnavailable;
    co_await call.reply(str_cat(R"({"health":")", is_healthy, "\"}"), http_status);
}

Task<> status(Call& call) {
    const pb::KeyspaceResult result = co_await call.read(pb::ReadKeyspace());
    demand(result.refusal());
    const Etcd::Header header = call.shared.keyspace.header(result.revision());
    std::string text = str_cat("{\"header\":", to_json(header), R"(,"version":")", kApiVersion, '"');
    const auto add = [&text](std::string_view name, uint64_t number) {
        str_append(&text, ",\"", name, "\":\"", number, '"');
    };
    add("dbSize", result.size_bytes());
    add("leader", member_id_of(call.shared.keyspace.leader()));
    add("raftIndex", result.applied_index());
    add("raftTerm", header.raft_term());
    add("raftAppliedIndex", result.applied_index());
    add("dbSizeInUse", result.size_bytes());
    co_await call.reply(text + '}');
}

Task<> member_list(Call& call) {
    constexpr std::string_view kPlain = "http:";
    const MemberList::Urls urls = co_await call.shared.members.urls();
    const std::map<std::string, std::string>& addresses = call.shared.keyspace.world().nodes;
    Json::Value members(Json::arrayValue);
    for (const auto& [node, url] : urls) {
        Json::Value& member = members.append(Json::Value());
        member["ID"] = str_cat(member_id_of(node));
        member["name"] = node;
        // Where TLS is optional, a client that uses it must not be led to plain HTTP.
        const bool upgrades = call.exchange.is_secure() && url.starts_with(kPlain);
        member["clientURLs"].append(upgrades ? str_cat("https:", url.substr(kPlain.size())) : url);
        // The call needs no token, so a cluster with authentication keeps its internal addresses to itself.
        const auto address = addresses.find(node);
        if (address == addresses.end() || call.shared.options.keeper) continue;
        member["peerURLs"].append(str_cat("tcp://", address->second));
    }
    co_await call.reply(with_plain_header(call, str_cat("\"members\":", json_line(members))));
}

Task<> authenticate(Call& call) {
    constexpr std::string_view kFailed = "etcdserver: authentication failed, invalid user ID or password";
    if (!call.shared.options.keeper) fail(Code::kFailedPrecondition, "etcdserver: authentication is not enabled");
    const std::vector<Json::Value> objects = call.objects(1);
    const Json::Value request = objects.empty() ? Json::Value() : objects[0];
    const std::string name = json_string(request, "name").value_or("");
    const std::string password = json_string(request, "password").value_or("");
    if (name.empty()) fail(Code::kInvalidArgument, kFailed, "give an access key ID as name and its secret as password");
    const pb::Status outcome = co_await call.log_in(name, password);
    if (outcome.code() == pb::STATUS_EPERM) fail(Code::kInvalidArgument, kFailed, outcome.message());
    demand(outcome);
    const std::string token = Token::issue(name, password, call.shared.dispatcher.wall_us());
    co_await call.reply(with_plain_header(call, str_cat("\"token\":", json_line(token))));
}

}  // namespace sandstore::etcd
