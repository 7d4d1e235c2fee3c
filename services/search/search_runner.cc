#include "services/search/search_runner.h"

#include <algorithm>

#include <cstring>
#include "net/http_stream/http_door.h"
#include "search/base/json_size.h"
#include "search/base/values.h"
#include "search/index/attached_source.h"
#include "search/index/stored_scripts.h"
#include "search/mapping/mapping.h"
#include "services/cluster/router.h"
#include "services/search/core/permitted_indices.h"
#include "services/search/search_neural.h"
#include "services/search/search_pipelines.h"
#include "services/shards/worker_pool.h"

namespace sandstore::search {
namespace {

constexpr size_t kTermsLookupsMax = 100;
constexpr size_t kLookupBytesMax = size_t{16} << 20;  // Of all sources that one search looks up.
constexpr size_t kShardCallsInFlightMax = 256;
constexpr int64_t kSearchTimeMsMax = 3'600'000;
// A client that has only closed its sending side still gets the response to a quick search.
constexpr uint64_t kAbandonedAfterMs = 1000;
constexpr uint64_t kAbandonmentCheckUs = 250'000;
constexpr int64_t kFetchAllowanceMs = 10'000;  // A shard that has reached the search's timeout still has to reply.

// Subtracts an estimate of the value's size from `*bytes_left`, and stops once that is negative.
void charge_json_bytes(const Json& json, int64_t* bytes_left) {
    *bytes_left -= static_cast<int64_t>(json.text().size()) + 32;
    for (size_t i = 0; i < json.items().size() && *bytes_left >= 0; ++i) charge_json_bytes(json.items()[i], bytes_left);
    for (size_t i = 0; i < json.members().size() && *bytes_left >= 0; ++i) {
        *bytes_left -= static_cast<int64_t>(json.members()[i].key.size());
        charge_json_bytes(json.members()[i].value, bytes_left);
    }
}

// The source that a client would get, or null.
Json visible_source(const IndexDefinition& index, std::optional<StoredDocument> document) {
    const SourceOptions& options = index.mapping()->source_options();
    if (!document || !options.is_enabled) return {};
    const SourceFilter filter{true, options.includes, options.excludes};
    return filter.selects_all() ? Json::parse(document->source) : filter.apply(std::move(document->source));
}

Task<std::vector<Json>> look_up_sources(Call& call, const Metadata& metadata, const std::vector<TermsLookup>& lookups) {
    if (lookups.size() > kTermsLookupsMax) {
        illegal_argument("the search has [", lookups.size(), "] terms lookups; the limit is [", kTermsLookupsMax, "]");
    }
    std::vector<Json> sources;
    size_t bytes = 0;
    size_t values = 0;
    for (const TermsLookup& lookup : lookups) {
        // This comes first, so that a user without permission cannot learn whether the index exists.
        resolve_permitted(call, Permission::kRead, metadata, lookup.index, {});
        const auto now_ms = static_cast<int64_t>(call.shared.router.wall_us() / 1000);
        const DocumentTarget target = resolve_read_target(metadata, resolve_date_math(lookup.index, now_ms));
        call.authorize(Permission::kRead, target.index->name);
        const std::string routing = target.routing(lookup.routing);
        const uint32_t shard = target.index->shard_of(routing.empty() ? lookup.id : routing);
        const std::vector<std::string> ids(1, lookup.id);
        auto documents = co_await call.shared.shards.get(target.index, shard, ids);
        co_await call.authorize_source(*target.index);
        bytes += documents[0] ? documents[0]->source.size() : 0;
        if (bytes > kLookupBytesMax) {
            illegal_argument("the documents of the terms lookups have more than [", kLookupBytesMax, "] bytes");
        }
        const std::function<void()> parse = [&] {
            sources.push_back(visible_source(*target.index, std::move(documents[0])));
            values += json_size(sources.back()).values;
            if (values <= Json::kValuesMax) return;
            sources.clear();
            illegal_argument("the documents of the terms lookups have more than [", Json::kValuesMax, "] values");
        };
        co_await run_search_work(call, true, parse);
    }
    co_return sources;
}

Task<> take_steps(size_t* next, size_t count, const std::function<Task<>(size_t)>& step) {
    while (*next < count) {
        const size_t number = (*next)++;
        co_await step(number);
    }
}

// Counts the shards' replies against the node's limit on buffered bytes while one search runs.
class HeldReplies {
 public:
    explicit HeldReplies(Call& call) : call_(call) {}
    HeldReplies(const HeldReplies&) = delete;
    ~HeldReplies() { call_.release(bytes_); }

    void add(size_t bytes) {
        call_.hold(bytes);
        bytes_ += bytes;
    }
    size_t bytes() const { return bytes_; }

 private:
    Call& call_;
    size_t bytes_ = 0;
};

Task<ShardAnswer> send_to_search_shard(Call& call, const ChosenShard& shard, std::string request,
                                       ShardCallOptions options) {
    const ShardAddress& address = shard.target.address;
    ShardAnswer answer;
    if (shard.index == nullptr) {
        answer.error.emplace(404, std::string(kContextMissing),
                             str_cat("No search context found: the index [", address.index, "] was deleted"));
        co_return answer;
    }
    ShardClient& client = call.shared.shards;
    if (options.node.empty() && !shard.preferred_node.empty()) {
        ShardCallOptions preferred = options;
        preferred.node = shard.preferred_node;
        preferred.retry_us = 0;
        answer = co_await client.call(shard.index, address.shard, ShardRequest::Kind::kSearch, request, preferred);
        if (!answer.error || answer.error->status < 429) co_return answer;
    }
    co_return co_await client.call(shard.index, address.shard, ShardRequest::Kind::kSearch, std::move(request),
                                   std::move(options));
}

// The second check covers the files that were indexed while the shard worked.
Task<ShardAnswer> send_if_source_is_readable(Call& call, const ChosenShard& shard, std::string request,
                                             ShardCallOptions options) {
    co_await call.authorize_source(*shard.index);
    ShardAnswer answer = co_await send_to_search_shard(call, shard, std::move(request), std::move(options));
    co_await call.authorize_source(*shard.index);
    co_return answer;
}

Task<> call_for_coordinator(Call& call, Coordinator* coordinator, size_t number, const ChosenShard& shard,
                            ShardCallOptions options, HeldReplies* held) {
    options.node = coordinator->address(number).node;
    ShardAnswer answer = co_await call_search_shard(call, shard, coordinator->request(number), std::move(options));
    if (answer.error) {
        coordinator->on_failure(number, answer.node, std::move(*answer.error));
        co_return;
    }
    try {
        held->add(answer.body.size());
    } catch (const Error& error) {
        coordinator->abort(error);
    }
    coordinator->on_reply(number, answer.node, std::move(answer.body));
}

bool is_abandoned(const Call& call) {
    try {
        if (call.elapsed_ms() >= kAbandonedAfterMs) call.demand_client();
        return false;
    } catch (const ConnectionLost&) {
        return true;
    }
}

// Runs until it is destroyed.
Task<> cancel_when_abandoned(Call& call, uint64_t search_id) {
    while (true) {
        co_await call.shared.router.sleep(kAbandonmentCheckUs);
        if (is_abandoned(call)) call.shared.shards.cancel(search_id);
    }
}

void refuse_with_point_in_time(std::string_view expression, const SearchParameters& parameters) {
    if (!expression.empty()) validation_failed("[indices] cannot be used with point in time");
    for (const std::string_view name : {"routing", "preference"}) {
        if (parameters.find(name) != nullptr)
            validation_failed(str_cat("[", name, "] cannot be used with point in time"));
    }
}

}  // namespace

Task<> run_search_work(Call& call, bool is_heavy, const std::function<void()>& work) {
    const auto run = [&work] {
        work();
        return true;
    };
    if (is_heavy) {
        co_await call.shared.pool.run(run);
    } else {
        work();
    }
}

Task<> for_each_concurrently(size_t count, size_t in_flight_max, const std::function<Task<>(size_t)>& step) {
    size_t next = 0;
    std::vector<Task<>> workers;
    while (next < count && workers.size() < in_flight_max) workers.push_back(take_steps(&next, count, step));
    for (const Task<>& worker : workers) co_await worker;
}

SearchOptions search_options(Call& call, const SearchParameters& parameters) {
    SearchOptions options;
    options.token = call.shared.router.world().random(kSearchTokenBytes);
    options.owner = call.user();
    options.now_ms = static_cast<int64_t>(call.shared.router.wall_us() / 1000);
    if (const std::string* scroll = parameters.find("scroll"))
        options.scroll_ms = parse_keep_alive_ms(*scroll, "scroll");
    if (const std::string* type = parameters.find("search_type")) {
        options.uses_global_statistics = *type == "dfs_query_then_fetch";
        if (!options.uses_global_statistics && *type != "query_then_fetch") {
            illegal_argument("No search type for [", *type, "]");
        }
    }
    options.allows_partial_results = parameters.flag("allow_partial_search_results", true);
    options.has_plain_total = parameters.flag("rest_total_hits_as_int", false);
    options.has_typed_keys = parameters.flag("typed_keys", false);
    for (const std::string_view name : {"phase_took", "verbose_pipeline"}) {
        if (parameters.flag(name, false)) unsupported("the parameter [", name, "]");
    }
    // These hints have no effect on the result, but their values must be valid.
    for (const std::string_view name : {"request_cache", "ccs_minimize_roundtrips", "ignore_throttled"}) {
        parameters.flag(name, false);
    }
    for (const std::string_view name : {"batched_reduce_size", "pre_filter_shard_size"}) parameters.positive(name, 1);
    return options;
}

Task<CheckedSearch> check_search(Call& call, const Metadata& metadata, std::string_view expression, Json body,
                                 const SearchOptions& options) {
    resolve_search_pipeline(call, metadata, expression, &body);
    int64_t bytes_left = Call::kInlineBytesMax;
    charge_json_bytes(body, &bytes_left);
    std::optional<CheckedSearch> search;
    const bool is_heavy = bytes_left < 0 || has_scripts(body);
    std::vector<Json::Member*> neural;
    const std::function<void()> check = [&] {
        if (is_heavy) resolve_stored_scripts(metadata, &body);
        neural = find_neural_queries(&body);
        if (neural.empty()) search.emplace(std::move(body), options);
    };
    co_await run_search_work(call, is_heavy, check);
    if (!search) {
        co_await rewrite_neural_queries(call, metadata, expression, body, std::move(neural));
        const std::function<void()> check_rewritten = [&] { search.emplace(std::move(body), options); };
        co_await run_search_work(call, true, check_rewritten);
    }
    if (search->lookups.empty()) co_return std::move(*search);
    for (TermsLookup& lookup : search->lookups) {
        if (!lookup.index.empty()) continue;
        if (expression.empty() || expression.find_first_of("*,") != std::string_view::npos) {
            illegal_argument("the document [", lookup.id,
                             "] needs the name of its index, unless one index is searched");
        }
        lookup.index = expression;
    }
    std::vector<Json> sources = co_await look_up_sources(call, metadata, search->lookups);
    const std::function<void()> substitute = [&] {
        Json complete = Json::parse(search->text);
        substitute_terms_lookups(&complete, std::exchange(sources, {}));
        search.emplace(std::move(complete), options);
    };
    co_await run_search_work(call, true, substitute);
    co_return std::move(*search);
}

Task<ShardAnswer> call_search_shard(Call& call, const ChosenShard& shard, std::string request,
                                    ShardCallOptions options) {
    const bool has_source =
        call.shared.keeper != nullptr && shard.checks_source && shard.index && source_of(*shard.index);
    return (has_source ? send_if_source_is_readable : send_to_search_shard)(call, shard, std::move(request),
                                                                            std::move(options));
}

Task<ShardAnswer> ask_search_shard(Call& call, const ChosenShard& shard, PhaseRequest request) {
    ShardCallOptions options;
    options.node = shard.target.address.node;
    request.alias_filter = shard.target.alias_filter;
    request.shard = shard.target.address.shard;
    // These two reveal no documents, and a user who has lost a permission may still free the readers.
    const bool reads = request.kind != PhaseRequest::Kind::kRelease && request.kind != PhaseRequest::Kind::kList;
    const auto send = reads ? call_search_shard : send_to_search_shard;
    std::string whole;
    while (true) {
        ShardAnswer answer = co_await send(call, shard, request.encode(), options);
        if (answer.error) co_return answer;
        const bool continues = take_continuation_flag(&answer.body);
        call.hold(answer.body.size());
        whole += answer.body;
        if (!continues) {
            answer.body = std::move(whole);
            co_return answer;
        }
        options.node = answer.node;
        request.kind = PhaseRequest::Kind::kContinue;
        request.first = whole.size();
    }
}

Task<std::string> run_rounds(Call& call, Coordinator* coordinator, const std::vector<ChosenShard>& shards,
                             size_t calls_max, ShardCallOptions options) {
    const uint64_t start_ms = call.elapsed_ms();
    HeldReplies held(call);
    std::vector<size_t> round;
    const std::function<void()> plan = [&] { round = coordinator->next_round(); };
    const std::function<Task<>(size_t)> step = [&](size_t at) {
        return call_for_coordinator(call, coordinator, round[at], shards[round[at]], options, &held);
    };
    std::memcpy(&options.search_id, call.shared.router.world().random(sizeof(uint64_t)).data(), sizeof(uint64_t));
    const Task<> watcher = cancel_when_abandoned(call, options.search_id);
    do {
        // The remaining rounds then only release what the shards keep.
        if (is_abandoned(call)) coordinator->abort(Error(400, "task_cancelled_exception", "the client disconnected"));
        co_await run_search_work(call, !coordinator->is_next_round_light(), plan);
        co_await for_each_concurrently(round.size(), calls_max, step);
    } while (!round.empty());
    if (is_abandoned(call)) call.demand_client();
    const uint64_t took_ms = call.elapsed_ms() - start_ms;
    std::string response;
    const std::function<void()> finish = [&] { response = coordinator->finish(took_ms); };
    co_await run_search_work(call, held.bytes() > 32 * Call::kInlineBytesMax, finish);  // It only moves bytes.
    co_return response;
}

Task<std::string> run_search(Call& call, const Metadata& metadata, std::string_view expression,
                             const SearchParameters& parameters, Json body, SearchOptions options) {
    CheckedSearch search = co_await check_search(call, metadata, expression, std::move(body), options);
    std::vector<ChosenShard> shards;
    if (search.point_in_time) {
        refuse_with_point_in_time(expression, parameters);
        shards = shards_of_id(call, metadata, *search.point_in_time);
    } else {
        shards = co_await choose_shards(call, metadata, expression, parameters);
    }
    co_await apply_index_boosts(call, metadata, search.request, parameters, &shards);

    ShardCallOptions call_options;
    const int64_t timeout_ms = std::min(search.request.timeout_ms, kSearchTimeMsMax);
    call_options.timeout_us = std::max<uint64_t>(call_options.timeout_us, (timeout_ms + kFetchAllowanceMs) * 1000);
    if (timeout_ms > 0) call_options.recovery_us = timeout_ms * 1000;
    if (const std::string* text = parameters.find("cancel_after_time_interval")) {
        const int64_t cancel_ms = parse_duration_ms(*text, "cancel_after_time_interval");
        if (cancel_ms > 0) call_options.timeout_us = std::min(cancel_ms, kSearchTimeMsMax) * 1000;
    }
    const size_t calls_max = std::min<size_t>(parameters.positive("max_concurrent_shard_requests", kShardCallsInFlight),
                                              kShardCallsInFlightMax);
    std::vector<SearchTarget> targets;
    targets.reserve(shards.size());
    for (const ChosenShard& shard : shards) targets.push_back(shard.target);
    options.buckets_max = metadata.settings.max_buckets;
    Coordinator coordinator(std::move(search), std::move(targets), std::move(options));
    co_return co_await run_rounds(call, &coordinator, shards, calls_max, call_options);
}

}  // namespace sandstore::search
