#include "apps/gateways/node_s3.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <optional>

#include "actors/root/cluster_dialect.h"
#include "apps/common/key_flags.h"
#include "apps/common/memory_flags.h"
#include "apps/gateways/drive_link.h"
#include "apps/gateways/inline_limit.h"
#include "apps/gateways/minio_mode.h"
#include "apps/gateways/minio_routes.h"
#include "apps/gateways/node_console.h"
#include "apps/gateways/node_etcd_api.h"
#include "apps/gateways/node_gates.h"
#include "apps/gateways/node_https.h"
#include "apps/gateways/node_proxies.h"
#include "apps/terminal/units.h"
#include "client/client_actor.h"
#include "net/curl/outside_client.h"
#include "net/http/browsers.h"
#include "net/transport.h"
#include "runtime/event_runtime.h"
#include "runtime/flag_environment.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "services/api/cluster_api.h"
#include "services/feed/jobs/service.h"
#include "services/objects/blob_registration.h"
#include "services/objects/sweeper.h"
#include "services/s3/bucket_usage.h"
#include "services/s3/gateway.h"
#include "services/s3/website.h"
#include "services/status/host_voice.h"
#include "services/status/http_server.h"

DECLARE_string(cluster_key_file);
DECLARE_string(root_access_key);
DECLARE_string(encryption_key);
DECLARE_string(encryption_key_file);
DECLARE_string(encryption_key_command);
DEFINE_string(s3_listen, "",
              "listen address for the S3 API; needs --cluster-key-file or --root-access-key; empty: no S3");
DEFINE_string(
    s3_advertise, "",
    "S3 address for browsers and commands, as host:port or :port; empty: the node's host with the --s3-listen port");
DEFINE_string(s3_cache, "auto",
              "size of the cache for recently read objects of up to 1 MiB; auto: 1/16 of --memory-limit; 0: no cache");
DEFINE_string(s3_region, "us-east-1", "region that S3 clients use in request signatures");
DEFINE_string(s3_domain, "",
              "domain for virtual-hosted-style requests (BUCKET.DOMAIN); path-style requests always work");
DEFINE_string(s3_inline_size, "4KiB",
              "objects up to this size are stored inline: one round trip and one fsync; 0: only empty objects");
DEFINE_string(
    s3_inline_memory, "auto",
    "once the rows of all buckets on this node reach this size, inline only objects of up to 256 bytes; "
    "auto: 1/32 of the disk of --data-dir (1/4 of a --metadata-drive), at least 256MiB; 0: never inline larger ones");
DEFINE_string(s3_reclaim_delay, "10m", "how long overwritten and deleted content is kept for downloads in progress");
DEFINE_string(s3_journal_size, "16MiB",
              "how many bytes of changes a key range or directory keeps for each new webhook or replication rule");
DEFINE_string(s3_day, "24h", "for tests only: length of a day in lifecycle rules");
DEFINE_string(website_listen, "", "listen address for buckets that are static websites; empty: no websites");
DEFINE_string(website_domain, "",
              "domain under which BUCKET.DOMAIN is a website; a bucket that is named like the host always is");

namespace sandstore {
namespace {

constexpr uint64_t kDayUs = 86'400'000'000;

const ValueRule kAddressOrNone{"host:port or :port",
                               [](std::string_view text) { return text.empty() || listen_address().accepts(text); }};
const FlagRule kListenRule("s3_listen", kAddressOrNone);
const FlagRule kAdvertiseRule("s3_advertise", kAddressOrNone);
const FlagRule kWebsiteListenRule("website_listen", kAddressOrNone);
const FlagRule kCacheRule("s3_cache", size_between(0, uint64_t{1} << 40));
const FlagRule kRegionRule("s3_region", {"lower-case letters, digits and dashes", [](std::string_view text) {
                                             return !text.empty() &&
                                                    text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") ==
                                                        std::string_view::npos;
                                         }});
const FlagRule kInlineRule("s3_inline_size", size_between(0, 64 << 10));
const FlagRule kInlineMemoryRule("s3_inline_memory", {"auto, or a size up to 1024GiB", [](std::string_view text) {
                                                          return text == "auto" ||
                                                                 size_between(0, uint64_t{1} << 40).accepts(text);
                                                      }});
const FlagRule kReclaimRule("s3_reclaim_delay", duration_between(1'000'000, 30 * kDayUs));
const FlagRule kJournalRule("s3_journal_size", size_between(4 << 10, 1 << 30));
const FlagRule kDayRule("s3_day", duration_between(1'000'000, kDayUs));

s3::World world_of(const NodeDoors& node) {
    return {.dispatcher = node.runtime.dispatcher(),
            .nodes = node.transport.members(),
            .make_client = [] { return std::make_unique<ClientActor>(); },
            .sleep = std::bind_front(sleep_on, node.runtime.base()),
            .random = random_bytes,
            .is_connected =
                [&peers = node.runtime.dispatcher().peers()](const std::string& id) {
                    return !peers.peer(id).id().empty() && peers.rank_for_chunks(id) != PeerTable::Rank::kUnreachable;
                },
            .send = std::bind_front(&OutsideClient::send, std::make_shared<OutsideClient>(node.runtime.base()))};
}

uint64_t inline_memory_bytes() {
    if (const std::optional<uint64_t> given = parse_size(FLAGS_s3_inline_memory)) return *given;
    return default_inline_limit(disk_capacity(flag_value("data_dir")), parse_size(flag_value("state_memory")) != 0,
                                flag_value("metadata_drive") == "true");
}

s3::StoreOptions store_options() {
    const uint64_t budget_bytes = parse_size(flag_value("memory_budget")).value_or(NodeMemory::kUnlimited);
    return {.inline_bytes_max = parse_size(FLAGS_s3_inline_size).value(),
            .inline_memory_bytes = inline_memory_bytes(),
            .transfer_memory_bytes = std::min(s3::transfer_buffer_bytes(), budget_bytes / 2),
            .cache_bytes = share_from_flag(MemoryUse::kS3Cache, "s3_cache"),
            .reclaim_delay_us = parse_duration_us(FLAGS_s3_reclaim_delay).value(),
            .day_us = parse_duration_us(FLAGS_s3_day).value()};
}

std::vector<std::string> browser_hosts(const NodeDoors& node) {
    std::vector<std::string> hosts = node.http.hosts();
    hosts.emplace_back(host_name_in(FLAGS_s3_advertise));
    if (!FLAGS_s3_domain.empty()) hosts.insert(hosts.end(), {FLAGS_s3_domain, "." + FLAGS_s3_domain});
    return hosts;
}

// All nodes need the same key, because --s3-advertise may name a load balancer. Without a cluster key the random
// incarnation serves: programs can read it from /status, but pages of other origins cannot.
std::function<std::string()> console_key_of(const NodeDoors& node) {
    if (node.keeper) {
        // Share links survive a key rotation. They also depend on their owner's secret key.
        const ClusterKey oldest = KeyRing::single(key_ring_at(FLAGS_cluster_key_file).keys.front().bytes);
        return [key = Signer(oldest.for_tickets()).sign("console")] { return key; };
    }
    return [&transport = node.transport, fallback = random_bytes(kKeyBytes)] {
        return transport.founding().empty() ? fallback : transport.founding();
    };
}

// Without authentication on every port, a web page must not get to the data through the user's browser.
bool serves_all_browsers(const NodeDoors& node) {
    return node.keeper && node.keeper->options().required;
}

pb::Bucket default_cors(const NodeDoors& node) {
    std::vector<std::string> origins = minio_mode().cors_origins;
    // A request with credentials needs its own origin in the response, and not "*".
    if (origins.empty() ? serves_all_browsers(node) : origins[0] == "*") origins = {"http://*", "https://*", "*"};
    pb::Bucket settings;
    for (const std::string& origin : origins) {
        pb::CorsRule& rule = *settings.add_cors();
        rule.add_origins(origin);
        rule.add_headers("*");
        for (const char* method : {"GET", "HEAD", "PUT", "POST", "DELETE"}) rule.add_methods(method);
        for (const char* header :
             {"ETag", "Accept-Ranges", "Content-Range", "Content-Disposition", "x-amz-version-id", "*"})
            rule.add_exposed(header);
    }
    return settings;
}

s3::GatewayOptions gateway_options(const NodeDoors& node) {
    const std::shared_ptr<Security>& security = node.options.https;
    return {.region = FLAGS_s3_region,
            .domain = FLAGS_s3_domain,
            .keeper = node.keeper,
            .root = root_key_from_flags(),
            .needs_tls = security && security->use() == Security::Use::kRequired,
            .encrypts_disks = !FLAGS_encryption_key_file.empty() || !FLAGS_encryption_key_command.empty() ||
                              !FLAGS_encryption_key.empty(),
            .hosts = browser_hosts(node),
            // --s3-advertise means that ports are forwarded, so another program may have the console's port number.
            .console_port = FLAGS_s3_advertise.empty() ? node.http.port() : uint16_t{0},
            .console_key = console_key_of(node),
            .is_minio_server = minio_mode().is_on,
            .has_fixed_region = minio_mode().is_on ? !minio_mode().accepts_any_region : FLAGS_s3_region != "us-east-1",
            .default_cors = default_cors(node),
            .incarnation = [&transport = node.transport] { return std::string(transport.founding()); }};
}

s3::GatewayOptions with_feeds(s3::GatewayOptions options, const NodeDoors& node, s3::ObjectStore& store) {
    feed::SiteOptions site{{}, options.incarnation, options.region, parse_size(FLAGS_s3_journal_size).value()};
    if (node.keeper) site.keys.push_back(node.keeper->options().key);
    if (options.root) site.keys.emplace_back(options.root->secret);
    if (!FLAGS_s3_listen.empty()) options.feed = std::make_shared<feed::Service>(store, std::move(site));
    return options;
}

HttpDoor::Options door_options(const NodeDoors& node) {
    HttpDoor::Options options{.accepted_below = node.descriptors.accepted_below, .security = node.options.https};
    options.service = LoopService::kS3;
    options.connections_max = std::clamp<size_t>(node.descriptors.connections / 2, 1, options.connections_max);
    return options;
}

// Without authentication, the S3 root key can still log in.
std::shared_ptr<WebSessions> sessions_of(const NodeDoors& node, const s3::GatewayOptions& options) {
    if (node.keeper || !options.root) return node.sessions;
    WebSessions::Options signing{options.console_key, {*options.root}};
    return std::make_shared<WebSessions>(std::bind_front(sleep_on, node.runtime.base()), node.runtime.dispatcher(),
                                         std::move(signing));
}

// Null unless the node shares its ports with the others of its host.
std::unique_ptr<HostVoice> voice_of_host(const NodeDoors& node) {
    if (minio_mode().supervisor < 0) return nullptr;
    return std::make_unique<HostVoice>(
        node.runtime.dispatcher(), HostVoice::Options{escape_invalid_utf8(minio_mode().drive), minio_mode().siblings,
                                                      node.http.before_maintenance_check()});
}

struct Doors {
    explicit Doors(const NodeDoors& node)
        : http(node.http),
          store(world_of(node), store_options()),
          gateway(store, with_feeds(gateway_options(node), node, store)),
          voice(voice_of_host(node)),
          minio_routes(node.runtime.base(), gateway,
                       voice ? std::bind_front(&HostVoice::check_next_starts, voice.get())
                             : node.http.before_maintenance_check()) {
        http.set_voice(voice.get());
        std::string address;
        if (!FLAGS_s3_listen.empty()) {
            s3_door.emplace(node.runtime.base(), node.runtime.dispatcher(), door_options(node),
                            std::bind_front(&MinioRoutes::serve, &minio_routes));
            start_sweeper();
            http.add_door(&*s3_door);
            Listener& listener = s3_door->listener();
            const std::string problem = listener.listen(FLAGS_s3_listen);
            if (!problem.empty())
                throw std::runtime_error(str_cat(problem, " (use --s3-listen to choose another address)"));
            address = FLAGS_s3_advertise.empty() ? str_cat(":", listener.port()) : FLAGS_s3_advertise;
        }
        node.http.set_api(&api.emplace(store, gateway.options(), address));
        api->ask_status = &node.http.ask_status();
        api->sessions = sessions_of(node, gateway.options());
        api->open_to_all = node.options.open_to_all;
        etcd_api = open_etcd_api(node, store.router());
        ExchangeHandler search;
        if (search_module().open_search != nullptr) search_api = search_module().open_search(node, store, &search);
        console =
            open_console(node, gateway, api->sessions, std::move(search), std::bind_front(&Doors::start_sweeper, this));
        if (!FLAGS_website_listen.empty()) open_websites(node);
        trust_proxies(http);
        certificates.emplace(watch_public_certificates(node.runtime, node.options.https));
        if (minio_mode().supervisor >= 0)
            drive_link.emplace(keep_drive_link(store.router(), http, [this] { return minio_routes.is_starting(); }));
    }
    Doors(const Doors&) = delete;
    ~Doors() {
        http.close_connections();
        http.set_voice(nullptr);
    }

    void open_websites(const NodeDoors& node) {
        HttpDoor::Options options = door_options(node);
        options.connections_max = options.connections_max / 2 + 1;  // Visitors must leave descriptors for S3.
        website_door.emplace(node.runtime.base(), node.runtime.dispatcher(), std::move(options),
                             [this](HttpExchange& exchange) { return gateway.serve_site(exchange, websites); });
        http.add_door(&*website_door);
        if (const std::string problem = website_door->listener().listen(FLAGS_website_listen); !problem.empty())
            throw std::runtime_error(str_cat(problem, " (use --website-listen to choose another address)"));
    }

    // A node without --s3-listen has nothing to sweep until the console changes a bucket through it.
    void start_sweeper() {
        if (!sweeper) sweeper.emplace(s3::keep_sweeping(store));
    }

    HttpServer& http;
    s3::ObjectStore store;
    Task<> block_closer = s3::keep_closing_abandoned_blocks(store.router());
    s3::Gateway gateway;
    s3::BucketMetrics bucket_metrics{store, gateway.traffic()};
    std::unique_ptr<HostVoice> voice;
    MinioRoutes minio_routes;
    std::optional<HttpDoor> s3_door;
    const s3::WebsiteOptions websites{FLAGS_website_domain, http.hosts()};
    std::optional<HttpDoor> website_door;
    std::optional<Task<>> sweeper;
    std::optional<api::ClusterApi> api;
    std::shared_ptr<void> etcd_api;
    std::shared_ptr<void> search_api;
    std::shared_ptr<void> console;
    std::optional<Task<>> certificates;
    std::optional<Task<>> drive_link;
};

}  // namespace

std::vector<std::string_view> s3_flags() {
    return {"s3_listen",        "s3_advertise",     "s3_region", "s3_domain",       "s3_cache",       "s3_inline_size",
            "s3_inline_memory", "s3_reclaim_delay", "s3_day",    "s3_journal_size", "website_listen", "website_domain"};
}

void read_s3_flags(NodeOptions* options) {
    options->s3_address = FLAGS_s3_listen.empty() || FLAGS_s3_advertise.empty() ? FLAGS_s3_listen : FLAGS_s3_advertise;
    options->s3_region = FLAGS_s3_region;
    if (minio_mode().is_on) options->default_dialect = kMinioDialect;
    // A node without S3 does not impose the default on gateways that were given a higher limit.
    if (FLAGS_s3_listen.empty() && flag_source("s3_inline_memory") == "default") return;
    options->s3_inline_memory_bytes = inline_memory_bytes();
}

std::string problem_with_s3_flags() {
    if (FLAGS_s3_listen.empty() || !FLAGS_cluster_key_file.empty() || !FLAGS_root_access_key.empty()) return "";
    return "--s3-listen needs credentials for clients: set --cluster-key-file, or --root-access-key and "
           "--root-secret-key";
}

std::shared_ptr<void> open_doors(const NodeDoors& node) {
    return std::make_shared<Doors>(node);
}

}  // namespace sandstore
