#include "tests/sim/s3/s3_site.h"

#include "runtime/async/scope_exit.h"
#include "runtime/text/base64.h"
#include "services/objects/sweeper.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kSitePollUs = 20'000;

SimOptions site_cluster_options() {
    SimOptions options;
    options.election_min_ms = 1000;
    options.election_max_ms = 2000;
    options.heartbeat_ms = 300;
    options.range_rows_max = 32;
    options.inline_bytes = 4096;
    return options;
}

GatewayOptions site_gateway_options(const World& world, bool is_minio_server) {
    const GateOptions gate{ClusterKey(std::string(32, 'k')), AccessKey{"root", S3Site::kSecret}};
    GatewayOptions options;
    options.keeper = std::make_shared<Gatekeeper>(world.sleep, world.dispatcher, gate);
    options.is_minio_server = is_minio_server;
    return options;
}

}  // namespace

S3Site::Node::Node(const World& world, bool is_minio_server)
    : store(world, {.cache_bytes = 0, .reclaim_delay_us = 5 * kSecondUs, .day_us = kDayS * kSecondUs}),
      gateway(store, site_gateway_options(world, is_minio_server)),
      sweeper(keep_sweeping(store)) {}

S3Site::S3Site(uint64_t seed, bool is_minio_server)
    : dice(seed, 95),
      is_minio_server_(is_minio_server),
      cluster_(3, seed, site_cluster_options()),
      worlds_(cluster_, seed) {
    cluster_.start_all();
    for (const std::string& id : cluster_.ids()) start(id);
}

Task<Reply> S3Site::send(std::string key, std::string line, std::string body, std::shared_ptr<bool> is_held) {
    std::string_view rest = line;
    RequestHead head;
    head.method = take_until(&rest, " ");
    head.target = take_until(&rest, " ");
    head.content_length = body.size();
    Request request = Request::parse(head.method, head.target, Fields(), "");
    request.headers["host"] = "s3.test";
    request.headers["content-length"] = str_cat(body.size());
    if (!body.empty()) request.headers["content-md5"] = base64_encode(Hash().add(body).finish());
    for (std::string_view value : list_in(rest, " ")) {
        const std::string name(take_until(&value, ":"));
        request.headers[name] = value;
    }
    if (!key.empty()) head.target = sign(&request, body, {key, kSecret, "us-east-1"}, wall_us());
    head.headers = request.headers;
    MemoryExchange exchange(worlds_, std::move(head), std::move(body));
    exchange.is_held = std::move(is_held);
    Node& node = any_node();
    const std::weak_ptr<bool> life = node.life;
    const auto serving = node.requests.insert(node.requests.end(), node.gateway.serve(exchange));
    const ScopeExit forget([&] {
        if (!life.expired()) node.requests.erase(serving);
    });
    while (!life.expired() && !serving->is_done()) co_await worlds_.sleep(kSitePollUs);
    if (!life.expired()) serving->take();  // Throws for a broken assertion.
    co_return exchange.reply();
}

Reply S3Site::must(const std::string& line, const std::string& body) {
    Reply reply = worlds_.finish(send("root", line, body));
    if (reply.code / 100 != 2) throw std::runtime_error(str_cat(line, " fails: ", reply.code, " ", reply.body));
    return reply;
}

Task<bool> S3Site::administer(std::string method, std::string path, std::string json) {
    Guest root("192.0.2.2:4000", true);
    root.access_key = "root";
    pb::AccessCall call;
    call.set_method(method);
    call.set_path(path);
    call.set_json(json);
    const auto code = std::make_shared<std::optional<uint32_t>>();
    const Node& node = any_node();
    const std::weak_ptr<bool> life = node.life;
    node.gateway.options().keeper->call(
        root, call, "", Gatekeeper::kPatienceUs,
        [code](const pb::Status&, const pb::AccessReply& reply) { *code = reply.code(); });
    while (!life.expired() && !*code) co_await worlds_.sleep(kSitePollUs);
    co_return code->value_or(0) / 100 == 2;
}

Task<bool> S3Site::add_key(const std::string& id, const std::string& user) {
    return administer("POST", "keys/" + id, str_cat(R"({"user": ")", user, R"(", "secret": ")", kSecret, "\"}"));
}

void S3Site::cause_a_fault() {
    const std::string victim = cluster_.ids()[dice.below(3)];
    if (dice.below(2) == 0) {
        cluster_.network().partition({victim});
        pass(1 + dice.below(6));
        return cluster_.network().heal();
    }
    nodes_.erase(victim);
    cluster_.power_cut(victim);
    pass(dice.below(4));
    cluster_.start(victim);
    start(victim);
}

}  // namespace sandstore::s3
