#include "apps/search/node_search.h"

#include <gflags/gflags.h>

#include <algorithm>
#include <optional>
#include <stdexcept>

#include "actors/table/search_tables.h"
#include "apps/common/document_readers.h"
#include "apps/common/memory_flags.h"
#include "apps/node/memory_limit.h"
#include "apps/search/embeddings_client.h"
#include "apps/search/index_namer.h"
#include "apps/search/tika_client.h"
#include "net/http/browsers.h"
#include "net/http_stream/http_door.h"
#include "runtime/event_runtime.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "services/objects/object_store.h"
#include "services/search/files/file_search_api.h"
#include "services/search/gateway.h"
#include "services/search/indexer/indexer.h"
#include "services/search/lifecycle/policy_runner.h"
#include "services/search/snapshots/snapshot.h"
#include "services/search/tasks/routes.h"
#include "services/search/tasks/task_manager.h"
#include "services/shards/search_port.h"
#include "services/status/http_server.h"

DEFINE_string(search_listen, "", "listen address for the OpenSearch-compatible REST API; empty: off");
DEFINE_string(search_advertise, "",
              "address of this node in the search API's node list, as host:port or :port; empty: --search-listen");
DEFINE_uint32(search_threads, 0, "number of threads for searches, and again for indexing; 0: one per CPU, up to 32");
DEFINE_string(search_cache, "auto",
              "size of the cache for blocks of search segments; auto: 1/4 to 1/16 of --memory-limit");
DEFINE_string(search_buffer, "auto",
              "memory for the search API's requests and responses in flight, beyond which they get HTTP 429; "
              "auto: 1/8 of --memory-limit");
DEFINE_string(search_tika_url, "",
              "Apache Tika server for the documents of attached indices that the node cannot read itself; empty: none");
DEFINE_string(search_ocr, "",
              "languages in which Tesseract reads the scans of attached indices, such as eng+deu, or off; "
              "empty: all that are installed");

namespace sandstore {
namespace {

constexpr uint32_t kSearchThreadsDefaultMax = 32;
constexpr uint64_t kCatalogCheckMinUs = 1'000'000;
constexpr uint64_t kCatalogCheckPerNodeUs = 50'000;  // It bounds the load that a large cluster puts on the masters.

const ValueRule kSearchAddress{"host:port or :port",
                               [](std::string_view text) { return text.empty() || listen_address().accepts(text); }};
const FlagRule kSearchListenRule("search_listen", kSearchAddress);
const FlagRule kSearchAdvertiseRule("search_advertise", kSearchAddress);
const FlagRule kSearchThreadsRule("search_threads", number_between(0, 256));
const FlagRule kSearchCacheRule("search_cache", size_between(1 << 20, uint64_t{1} << 40));
const FlagRule kSearchBufferRule("search_buffer", size_between(1 << 20, uint64_t{1} << 40));
const FlagRule kSearchOcrRule("search_ocr",
                              {"off, or Tesseract's names of languages joined by +, such as eng+deu",
                               [](std::string_view text) { return text.find_first_of(" ,;/") == text.npos; }});
const FlagRule kTikaUrlRule("search_tika_url", {"http[s]://HOST:PORT[/PATH]", [](std::string_view text) {
                                                    std::string error;
                                                    return text.empty() || HttpUrl::parse(text, &error);
                                                }});

std::unique_ptr<search::DocumentExtractor> tika_from_flags(event_base* loop) {
    std::string error;
    const std::optional<HttpUrl> url = HttpUrl::parse(FLAGS_search_tika_url, &error);
    return url ? make_tika_client(loop, *url) : nullptr;
}

size_t search_threads() {
    if (FLAGS_search_threads != 0) return FLAGS_search_threads;
    return std::min(usable_cpus(), kSearchThreadsDefaultMax);
}

search::GatewayOptions search_gateway_options(const NodeDoors& node) {
    const std::shared_ptr<Security> security = program_security();
    std::vector<std::string> hosts = node.http.hosts();
    if (!FLAGS_search_advertise.empty()) hosts.emplace_back(host_name_in(FLAGS_search_advertise));
    return {.keeper = node.keeper,
            .needs_tls = security && security->use() == Security::Use::kRequired,
            .hosts = std::move(hosts),
            .buffered_bytes_max =
                share_from_flag(MemoryUse::kSearchRequests, "search_buffer", search::Call::kCopiesOfHeldBytes)};
}

HttpDoor::Options search_door_options(const NodeDoors& node) {
    HttpDoor::Options options{.accepted_below = node.descriptors.accepted_below, .security = node.options.https};
    options.service = LoopService::kSearch;
    options.connections_max = std::clamp<size_t>(node.descriptors.connections / 2, 2, options.connections_max);
    return options;
}

struct SearchApiService {
    SearchApiService(const NodeDoors& node, s3::ObjectStore& store, std::shared_ptr<search::WorkerPool> pool)
        : embeddings(embeddings_from_flags(node.runtime.base(), store.router())),
          gateway(store, std::move(pool), search_gateway_options(node)),
          readers(document_readers() != nullptr ? document_readers()->make_extractor(node.runtime.base()) : nullptr),
          ocr(readers ? document_readers()->make_ocr(node.runtime.base(), FLAGS_search_ocr) : nullptr),
          tika(tika_from_flags(node.runtime.base())),
          indexer(gateway.shared(), {readers.get(), ocr.get(), tika.get()}),
          tasks(gateway.shared()),
          policies(gateway.shared(), node.options.repair_interval_us),
          door(node.runtime.base(), node.runtime.dispatcher(), search_door_options(node),
               std::bind_front(&search::Gateway::serve, &gateway)) {
        gateway.shared().embeddings = embeddings.get();
        gateway.add_routes(search::source_routes());
        gateway.add_routes(search::file_search_routes());
        for (const auto routes :
             {search::task_routes(), search::by_query_routes(), search::lifecycle_routes(), search::snapshot_routes()})
            gateway.add_routes(routes);
    }

    const std::unique_ptr<search::Embeddings> embeddings;
    search::Gateway gateway;
    const std::unique_ptr<search::DocumentExtractor> readers;
    const std::unique_ptr<search::DocumentExtractor> ocr;
    const std::unique_ptr<search::DocumentExtractor> tika;
    search::Indexer indexer;
    search::TaskManager tasks;
    search::PolicyRunner policies;
    HttpDoor door;
};

// The result may be stale. A voter of the root group reads its own replica, so the check is not counted as a request.
Task<bool> has_search_catalog(cluster::Router& router) {
    const Message raft = co_await router.ask_node("", pb::ACTOR_RAFT, 0, message_of(pb::RaftStatusRequest()));
    Message query;
    query->mutable_query()->set_stale(true);
    query->mutable_query()->mutable_list_groups()->set_table(kSearchCatalogTable);
    Message reply;
    if (std::ranges::count(raft->raft_status().configuration().voters(), router.world().dispatcher.node_id()) > 0) {
        reply = co_await router.ask_node("", pb::ACTOR_STATE_MACHINE, 0, std::move(query));
    } else {
        const pb::Group root;
        reply = co_await router.ask_group(root, std::move(query));
    }
    co_return !reply->query_result().groups().empty();
}

// Without --search-listen, the gateway and its background work start at the first search request on the HTTP port, or
// when the cluster has a search catalog. So a cluster that does not use search does not pay for them.
class SearchApiOnDemand {
 public:
    SearchApiOnDemand(const NodeDoors& node, s3::ObjectStore& store, std::shared_ptr<search::WorkerPool> pool)
        : node_(node), store_(store), pool_(std::move(pool)) {}

    SearchApiService& started() { return service_ ? *service_ : service_.emplace(node_, store_, pool_); }
    Task<> serve(HttpExchange& exchange) { return started().gateway.serve(exchange); }
    void start_when_cluster_uses_search() { starter_.emplace(await_catalog()); }

 private:
    Task<> await_catalog() {
        cluster::Router& router = store_.router();
        for (bool is_used = false; !is_used && !service_;) {
            const uint64_t pause_us =
                std::max(kCatalogCheckMinUs, kCatalogCheckPerNodeUs * router.world().nodes.size());
            co_await router.world().sleep(pause_us);
            is_used = co_await has_search_catalog(router);
        }
        started();
    }

    const NodeDoors node_;
    s3::ObjectStore& store_;
    const std::shared_ptr<search::WorkerPool> pool_;
    std::optional<SearchApiService> service_;
    std::optional<Task<>> starter_;
};

}  // namespace

void read_search_flags(NodeOptions* options) {
    options->has_search = true;
    options->search_listen = FLAGS_search_listen;
    if (FLAGS_search_listen.empty()) return;
    std::string address = FLAGS_search_advertise.empty() ? FLAGS_search_listen : FLAGS_search_advertise;
    if (address.starts_with("0.0.0.0:") || address.starts_with("[::]:")) address.erase(0, address.rfind(':'));
    options->search_address = std::move(address);
}

std::string problem_with_search_flags(const NodeOptions& options) {
    if (std::string problem = problem_with_embeddings_flags(); !problem.empty()) return problem;
    if (FLAGS_search_listen.empty())
        return FLAGS_search_advertise.empty() ? "" : "--search-advertise needs --search-listen";
    return options.profile.no_coordination() ? "--search-listen needs the coordination role in --roles" : "";
}

std::shared_ptr<void> open_search(const NodeDoors& node, s3::ObjectStore& store, ExchangeHandler* for_console) {
    auto pool = std::make_shared<search::WorkerPool>(node.runtime.base(), search_threads());
    auto service = std::make_shared<SearchApiOnDemand>(node, store, pool);
    if (!node.options.profile.no_coordination()) {
        *for_console = std::bind_front(&SearchApiOnDemand::serve, service.get());
        if (FLAGS_search_listen.empty()) service->start_when_cluster_uses_search();
    }
    if (!FLAGS_search_listen.empty()) {
        node.http.add_door(&service->started().door);
        const std::string problem = service->started().door.listener().listen(FLAGS_search_listen);
        if (!problem.empty())
            throw std::runtime_error(str_cat(problem, " (use --search-listen to choose another address)"));
    }
    search::add_shard_service(node.runtime, pool,
                              {.data_directory = node.options.data_directory,
                               .cipher = node.disk_cipher(),
                               .faults = node.options.faults,
                               .cache_bytes = share_from_flag(MemoryUse::kSearchCache, "search_cache"),
                               .indexing_bytes = node_memory().share(MemoryUse::kIndexing),
                               .scrub_bytes_per_s = node.options.scrub_bytes_per_s,
                               .scrub_auto = node.options.scrub_auto});
    using Parts = std::pair<std::shared_ptr<void>, std::shared_ptr<void>>;
    return std::make_shared<Parts>(std::move(service), search::IndexNamer::attach(node.http, store.router(), pool));
}

}  // namespace sandstore
