// _msearch: pairs of lines, each a header and a search. Every line is checked before any search runs, as far as that
// needs no catalog.
#include <algorithm>

#include "search/base/json_size.h"
#include "search/index/stored_scripts.h"
#include "services/cluster/router.h"
#include "services/search/catalog/catalog.h"
#include "services/search/core/errors.h"
#include "services/search/search_neural.h"
#include "services/search/search_runner.h"

namespace sandstore::search {
namespace {

constexpr size_t kMultiSearchesMax = 10'000;
constexpr int64_t kMultiSearchesInFlight = 8;
constexpr int64_t kMultiSearchesInFlightMax = 64;
constexpr size_t kMultiSearchesPerTurn = 16;
constexpr size_t kSearchHeaderBytesMax = 64 << 10;  // Its lists are resolved on the event loop.

struct MultiSearchItem {
    std::optional<std::string> expression;  // Of the header, as are the parameters. They override the URL's.
    UrlParameters parameters;
    std::string_view body;  // Parsed again when it runs, because a tree takes many times the memory of its text.
    size_t tree_bytes = 0;
    std::string response;
};

void apply_search_header(const Json& header, MultiSearchItem* item) {
    constexpr std::string_view kKeys[] = {"allow_no_indices",
                                          "allow_partial_search_results",
                                          "cancel_after_time_interval",
                                          "ccs_minimize_roundtrips",
                                          "expand_wildcards",
                                          "ignore_throttled",
                                          "ignore_unavailable",
                                          "max_concurrent_shard_requests",
                                          "phase_took",
                                          "preference",
                                          "request_cache",
                                          "routing",
                                          "search_type",
                                          "index",
                                          "indices"};
    for (const auto& [key, value] : header.as_object("header")) {
        if (std::ranges::count(kKeys, key) == 0) {
            illegal_argument("key [", key, "] is not supported in the metadata section");
        }
        if (value.is_null()) continue;
        std::string list;
        for (const std::string& text : value.as_strings(key)) str_append(&list, list.empty() ? "" : ",", text);
        if (key == "index" || key == "indices") {
            item->expression = std::move(list);
        } else {
            item->parameters.emplace_back(key, std::move(list));
        }
    }
}

// Such a search is checked when it runs, because only check_search() resolves stored scripts and pipelines. As in
// OpenSearch, a script that does not compile then fails only its own search.
bool may_refer_to_catalog(const Json& body) {
    return has_scripts(body) || body.find("search_pipeline") != nullptr || body.get("query").find("hybrid") != nullptr;
}

std::vector<MultiSearchItem> parse_multi_search(std::string_view text, const SearchOptions& options) {
    if (text.empty()) fail(400, "parse_exception", "request body or source parameter is required");
    if (text.back() != '\n') illegal_argument("The msearch request must be terminated by a newline [\\n]");
    const auto take_line = [&text] {
        const std::string_view line = text.substr(0, text.find('\n'));
        text.remove_prefix(line.size() + 1);
        return line;
    };
    const auto is_blank = [](std::string_view line) { return line.find_first_not_of(" \t\r\n") == std::string::npos; };
    if (text.front() == '\n') take_line();
    std::vector<MultiSearchItem> items;
    while (!is_blank(text)) {
        const std::string_view header = take_line();
        if (text.empty()) break;
        if (items.size() == kMultiSearchesMax) {
            illegal_argument("the msearch request has more than [", kMultiSearchesMax, "] searches");
        }
        MultiSearchItem& item = items.emplace_back();
        if (header.size() > kSearchHeaderBytesMax)
            illegal_argument("the header of search [", items.size() - 1, "] is longer than ", kSearchHeaderBytesMax,
                             " bytes");
        if (!is_blank(header)) apply_search_header(Json::parse(header), &item);
        item.body = take_line();
        Json body = Json::parse(item.body);
        item.tree_bytes = json_size(body).memory_bytes();
        if (may_refer_to_catalog(body) || !find_neural_queries(&body).empty()) continue;
        const CheckedSearch checked(std::move(body), options);
    }
    if (items.empty()) validation_failed("no requests added");
    return items;
}

Task<> run_multi_search_item(Call& call, const Metadata& metadata, MultiSearchItem* item, bool yields) {
    if (yields) co_await call.shared.router.world().sleep(0);  // A search that fails at once never waits.
    size_t held_bytes = 0;
    try {
        call.hold(item->tree_bytes);
        held_bytes = item->tree_bytes;
        Json body;
        const std::function<void()> parse = [&] { body = Json::parse(item->body); };
        co_await run_search_work(call, item->body.size() > Call::kInlineBytesMax, parse);
        SearchParameters parameters(call.parameters());
        for (auto& parameter : item->parameters) parameters.values.push_back(std::move(parameter));
        const std::string expression = item->expression.value_or(call.path_value("index"));
        SearchOptions options = search_options(call, parameters);
        item->response =
            co_await run_search(call, metadata, expression, parameters, std::move(body), std::move(options));
        item->response.pop_back();
        item->response += ",\"status\":200}";
    } catch (...) {
        const Error error = current_error();
        call.note_refused_item(item->expression.value_or(call.path_value("index")), "", error);
        item->response = error_response(error).dump();
    }
    call.release(held_bytes);
    call.hold(item->response.size());
}

}  // namespace

Task<> handle_multi_search(Call& call) {
    const SearchParameters parameters(call.parameters());
    const SearchOptions options = search_options(call, parameters);
    const int64_t in_flight =
        std::min(parameters.positive("max_concurrent_searches", kMultiSearchesInFlight), kMultiSearchesInFlightMax);
    const std::string text = co_await call.text_body();
    std::vector<MultiSearchItem> items;
    const std::function<void()> parse = [&] { items = parse_multi_search(text, options); };
    co_await run_search_work(call, text.size() > Call::kInlineBytesMax / 4, parse);

    const MetadataPointer metadata = co_await call.shared.catalog.read();
    const std::function<Task<>(size_t)> step = [&](size_t at) {
        return run_multi_search_item(call, *metadata, &items[at], (at + 1) % kMultiSearchesPerTurn == 0);
    };
    co_await for_each_concurrently(items.size(), in_flight, step);

    size_t bytes = 0;
    for (const MultiSearchItem& item : items) bytes += item.response.size();
    std::string response = str_cat("{\"took\":", call.elapsed_ms(), ",\"responses\":[");
    const std::function<void()> join = [&] {
        response.reserve(response.size() + bytes + items.size() + 2);
        for (MultiSearchItem& item : items) str_append(&response, std::exchange(item.response, {}), ",");
        response.back() = ']';
        response += '}';
    };
    co_await run_search_work(call, bytes > 32 * Call::kInlineBytesMax, join);
    call.release(bytes);
    co_await call.respond_rendered(std::move(response));
}

}  // namespace sandstore::search
