#include "tests/sim/replication/two_way/paired_sites.h"

#include <optional>
#include <stdexcept>
#include <utility>

#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kPairSliceUs = 10'000;  // Both clusters run for this long in turn.
constexpr uint64_t kPairSilenceUs = 4'000'000;
constexpr uint64_t kPairCallUs = 200'000'000;
constexpr const char* kPairRuleRow = "define/replication/pair";
constexpr const char* kPairKey = "root";
constexpr const char* kPairSecret = "secret-of-both-sites";

SimOptions paired_cluster_options() {
    SimOptions options;
    options.election_min_ms = 1000;
    options.election_max_ms = 2000;
    options.heartbeat_ms = 300;
    options.range_rows_max = 32;
    options.inline_bytes = 4096;
    return options;
}

s3::GatewayOptions paired_gateway_options(s3::ObjectStore& store, const SiteOptions& site) {
    s3::GatewayOptions options;
    options.root = AccessKey{kPairKey, kPairSecret};
    options.incarnation = site.incarnation;
    options.feed = std::make_shared<Service>(store, site);
    return options;
}

std::string origin_of_site(int site) {
    return str_cat("http://site-", site, ".test");
}

}  // namespace

PairedSites::Node::Node(const cluster::World& world, const SiteOptions& options)
    : store(world, {}), gateway(store, paired_gateway_options(store, options)) {}

PairedSites::Cluster::Cluster(int size, uint64_t seed)
    : machines(size, seed, paired_cluster_options()), worlds(machines, seed), incarnation(str_cat("cluster ", seed)) {}

PairedSites::PairedSites(uint64_t seed, Options options) : dice(seed, 120), options_(options) {
    for (const int site : {0, 1}) found(site);
    pass_ms(5000);
    for (const int site : {0, 1}) make_bucket(site, "data");
}

// --- Time

void PairedSites::later(uint64_t delay_us, std::function<void()> action) {
    events_.emplace(now_us_ + delay_us, std::move(action));
}

void PairedSites::pass_ms(uint64_t milliseconds) {
    for (const uint64_t until_us = now_us_ + milliseconds * 1000; now_us_ < until_us;) {
        now_us_ += kPairSliceUs;
        for (const auto& site : sites_) site->machines.runtime().run_for(kPairSliceUs);
        while (!events_.empty() && events_.begin()->first <= now_us_) events_.extract(events_.begin()).mapped()();
    }
}

template <typename Value>
Value PairedSites::finish(Task<Value> task) {
    for (const uint64_t until_us = now_us_ + kPairCallUs; !task.is_done(); pass_ms(1)) {
        if (now_us_ > until_us) throw std::runtime_error("a call does not end");
    }
    return task.take();
}

void PairedSites::shift_clock(int site, int64_t offset_s) {
    Cluster& cluster = *sites_.at(site);
    for (const std::string& id : cluster.machines.ids())
        cluster.machines.runtime().jump_wall_clock(id, (offset_s - cluster.clock_offset_s) * 1'000'000);
    cluster.clock_offset_s = offset_s;
}

// --- Clusters

void PairedSites::found(int site) {
    sites_.at(site) = std::make_unique<Cluster>(options_.nodes, dice.below(1'000'000) * 1000 + ++foundings_);
    SimCluster& machines = sites_.at(site)->machines;
    for (const std::string& id : machines.ids()) machines.runtime().jump_wall_clock(id, static_cast<int64_t>(now_us_));
    machines.start_all();
    for (const std::string& id : machines.ids()) start(site, id);
}

void PairedSites::start(int site, const std::string& id) {
    Cluster& cluster = *sites_.at(site);
    cluster::World world = cluster.worlds.world(id);
    world.send = std::bind_front(&PairedSites::send, this, site);
    world.timeout_us = 30'000'000;
    const SiteOptions options{{ClusterKey(std::string(32, 'k'))},
                              [name = cluster.incarnation] { return name; },
                              "us-east-1",
                              options_.journal_bytes};
    cluster.nodes.try_emplace(id, world, options);
}

PairedSites::Node& PairedSites::any_node(int site) {
    auto& nodes = sites_.at(site)->nodes;
    return std::next(nodes.begin(), static_cast<ptrdiff_t>(dice.below(nodes.size())))->second;
}

void PairedSites::crash_a_node(int site) {
    Cluster& cluster = *sites_.at(site);
    const std::string victim = cluster.machines.ids()[dice.below(cluster.machines.ids().size())];
    cluster.nodes.erase(victim);
    cluster.machines.power_cut(victim);
    pass_ms(dice.below(6000));
    cluster.machines.start(victim);
    start(site, victim);
    pass_ms(4000);
}

PairedSites::Backup PairedSites::back_up(int site) {
    Node& node = any_node(site);
    const s3::BucketPointer bucket = finish(node.store.buckets().find("data"));
    const cluster::Rows rows(node.store.router(), bucket->table());
    // A backup is of one moment, so nothing may arrive while the ranges are read.
    const Link before = std::exchange(link, {.is_cut = {true, true}});
    pass_ms(1000);
    Backup backup{bucket->settings, {}, {}};
    const std::vector<pb::Group> groups = finish(node.store.router().groups(bucket->table()));
    for (const pb::Group& group : groups) {
        if (group.gone_at_us() != 0) continue;
        for (pb::TableRow& row : finish(rows.list(group.range().from(), group.range().to(), false)))
            backup.rows.push_back(std::move(row));
    }
    link = before;
    const Document rule = finish(node.gateway.options().feed->site().get(kPairRuleRow));
    if (rule.version != 0) backup.rule = rule.json;
    return backup;
}

// As `backup restore`, it publishes the bucket last and with a new site, and leaves the rule stopped.
void PairedSites::replace(int site, const Backup* backup) {
    const Link before = std::exchange(link, {.is_cut = {true, true}});
    found(site);
    pass_ms(5000);
    make_bucket(site, "data");
    if (backup != nullptr) {
        Node& node = any_node(site);
        const s3::BucketPointer bucket = finish(node.store.buckets().find("data"));
        for (const pb::TableRow& row : backup->rows) {
            Message request;
            cluster::add_put(request->mutable_mutation()->mutable_change_rows(), row.key(), row.value());
            finish(node.store.router().ask_table(bucket->table(), row.key(), std::move(request)));
        }
        const auto publish = [&](pb::Bucket* settings) {
            if (!backup->settings.has_pairing()) return;
            *settings->mutable_pairing() = backup->settings.pairing();
            settings->mutable_pairing()->set_site(dice.next() | 1);
        };
        finish(node.store.buckets().change(bucket, publish));
        Document rule{backup->rule};
        if (!rule.json.isNull()) {
            rule.json["cluster"] = "restored";
            rule.json["bucket_id"] = bucket->settings.id();
            finish(node.gateway.options().feed->site().put(kPairRuleRow, rule));
        }
    }
    link = before;
}

// --- The link

Task<> PairedSites::serve(Cluster* cluster, Node* node, RequestHead head, std::string body, Respond respond) {
    s3::MemoryExchange exchange(cluster->worlds, std::move(head), std::move(body));
    co_await node->gateway.serve(exchange);
    s3::Reply reply = exchange.reply();
    respond({.code = reply.code, .headers = std::move(reply.headers), .body = std::move(reply.body)});
}

void PairedSites::deliver(int to, RequestHead head, std::string body, Respond respond) {
    if (sites_.at(to)->nodes.empty()) return;
    Node& node = any_node(to);
    node.requests.remove_if([](Task<>& served) {
        if (!served.is_done()) return false;
        served.take();  // Throws for a broken assertion.
        return true;
    });
    head.content_length = body.size();
    head.headers["content-length"] = str_cat(body.size());
    node.requests.push_back(serve(sites_.at(to).get(), &node, std::move(head), std::move(body), std::move(respond)));
}

Task<ServiceResponse> PairedSites::send(int from, OutsideCall call) {
    call.sign(&call);
    const int to = call.request.url.starts_with(origin_of_site(0)) ? 0 : 1;
    RequestHead head;
    head.method = call.request.method;
    head.target = call.request.url.substr(origin_of_site(to).size());
    head.headers = call.request.headers;
    if (head.method != "GET" && head.target.starts_with("/data/")) ++sent_writes;
    const auto has_fault = [this] { return dice.below(300) < link.fault_percent; };
    const auto delay_us = [this] { return 10'000 + dice.below(dice.below(10) == 0 ? 400'000 : 30'000); };
    const auto travel = [&](uint64_t after_us, const Respond& respond) {
        later(after_us, [this, from, to, head, body = call.body, respond] {
            if (!link.is_cut.at(from)) deliver(to, head, body, respond);
        });
    };
    const Awaited<ServiceResponse> response;
    const auto is_over = std::make_shared<bool>();
    const Respond end = [is_over, callback = response.callback()](ServiceResponse result) {
        if (!std::exchange(*is_over, true)) callback(std::move(result));
    };
    const bool is_command = head.target.starts_with("/?feeds");
    const uint64_t silence_us = link.is_cut.at(from) ? 500'000 : is_command ? 10 * kPairSilenceUs : kPairSilenceUs;
    later(silence_us, [end] { end({.code = 0, .error = "timeout"}); });
    const bool is_lost = has_fault();
    if (!is_command && has_fault()) travel(dice.below(3'000'000), [](const ServiceResponse&) {});
    if (!has_fault()) {
        travel(delay_us(), [this, end, is_lost, back_us = delay_us()](const ServiceResponse& result) {
            if (!is_lost) later(back_us, std::bind_front(end, result));
        });
    }
    co_return co_await response;
}

// --- Clients and the operator

s3::Reply PairedSites::exchange(int site, const std::string& line, const std::string& body) {
    std::string_view target = line;
    RequestHead head;
    head.method = s3::take_until(&target, " ");
    s3::Request request = s3::Request::parse(head.method, std::string(target), Fields(), "");
    request.headers["host"] = "s3.test";
    if (!body.empty()) request.headers["content-md5"] = base64_encode(s3::Hash().add(body).finish());
    head.target =
        s3::sign(&request, body, {kPairKey, kPairSecret, "us-east-1"}, any_node(site).store.router().wall_us());
    head.headers = request.headers;
    const auto result = std::make_shared<std::optional<ServiceResponse>>();
    deliver(site, std::move(head), body, [result](ServiceResponse response) { *result = std::move(response); });
    for (const uint64_t until_us = now_us_ + kPairCallUs; !*result && now_us_ < until_us;) pass_ms(1);
    const ServiceResponse response = result->value_or(ServiceResponse());
    return {response.code, response.headers, response.body};
}

int PairedSites::try_request(int site, const std::string& line, const std::string& body) {
    return exchange(site, line, body).code;
}

s3::Reply PairedSites::request(int site, const std::string& line, const std::string& body) {
    s3::Reply reply = exchange(site, line, body);
    if (reply.code / 100 != 2) throw std::runtime_error(str_cat(line, " fails: ", reply.code, " ", reply.body));
    return reply;
}

void PairedSites::make_bucket(int site, const std::string& name) {
    request(site, "PUT /" + name);
    request(site, str_cat("PUT /", name, "?versioning"),
            "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
}

PairedSites::Listing PairedSites::list(int site, int page_size) {
    Listing listing;
    for (std::string marker;;) {
        const s3::Element page = request(site, str_cat("GET /data?versions&max-keys=", page_size, marker)).xml("");
        for (const s3::Element& entry : page.children) {
            if (entry.name != "Version" && entry.name != "DeleteMarker") continue;
            listing[entry["Key"].text].push_back(
                {entry["VersionId"].text, std::string(s3::unquoted(entry["ETag"].text))});
        }
        if (!page["IsTruncated"].is_true()) return listing;
        marker = str_cat("&key-marker=", page["NextKeyMarker"].text,
                         "&version-id-marker=", page["NextVersionIdMarker"].text);
    }
}

Json::Value PairedSites::command(int site, const std::string& action, const std::string& json) {
    std::string error;
    Json::Value request = parse_json(json, &error).value();
    const auto suggest = [&request](const char* name, const Json::Value& value) {
        if (!request.isMember(name)) request[name] = value;
    };
    request["kind"] = kReplication;
    request["action"] = action;
    suggest("name", "pair");
    if (action == "add") {
        suggest("source", "s3://data");
        suggest("url", origin_of_site(1 - site) + "/data");
        suggest("two_way", true);
        if (!request["two_way"].asBool()) request.removeMember("two_way");
        request["own_url"] = origin_of_site(site);
        request["access_key"] = request["own_access_key"] = kPairKey;
        request["secret"] = request["own_secret"] = kPairSecret;
    }
    const s3::Reply reply = exchange(site, "PUT /?feeds", json_line(request));
    last_error = reply.code == 200 ? "" : reply.body;
    return reply.code == 200 ? parse_json(reply.body, &error).value() : Json::Value();
}

}  // namespace sandstore::feed
