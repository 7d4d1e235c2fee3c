#include "services/requests/request_log.h"

#include <algorithm>
#include <set>
#include <stdexcept>
#include <utility>

#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "services/http/route_table.h"

namespace sandstore::requests {
namespace {

constexpr LocalAddress kRequestLogAddress{pb::ACTOR_REQUESTS};
constexpr uint64_t kFollowedForUs = 10'000'000;  // After a query for all requests.
constexpr size_t kResponseBytesMax = 2 << 20;    // Of all nodes' records. One more from each must still fit a frame.
// Release 0.6 refuses the parameter `brief`, so between programs the method stands for it. `sandstore requests` has
// always sent this one, and the REST API none.
constexpr std::string_view kBriefMethod = "GET";

// Probes and the log's own readers would bury the rest. A probe's 503 is its answer, and no failure.
bool is_monitoring(const LoggedRequest& request) {
    if (request.operation == "list_requests" || (request.api == "etcd" && lists_word("Health Live", request.operation)))
        return true;
    return request.path.starts_with("/minio/health/") ||
           (request.api == "http" &&
            lists_word("/livez /readyz /healthz /health /metrics /cluster/requests", request.path));
}

Message reply_with(uint32_t code, std::string text, std::string warning = "") {
    pb::AccessReply reply;
    reply.set_warning(std::move(warning));
    reply.set_code(code);
    reply.set_json(std::move(text));
    return message_of(std::move(reply));
}

Message refusal_with(std::string_view why) {
    std::string json = R"({"error":)";
    append_quoted(&json, why);
    return reply_with(400, json + "}\n");
}

// Joins the pages of the nodes.
struct Gathering {
    void add(const std::string& node, const Message& reply) {
        if (reply->access_reply().code() != 200) return add_failure(node, reply->request_failed().status());
        unknown_filter = reply->access_reply().warning();
        knows_filters |= unknown_filter.empty();
        std::string_view text = reply->access_reply().json(), head = take_item(&text, '\n');
        query.cursors[node] = take_item(&head, ' ');
        lost += parse_count(take_item(&head, ' ')).value_or(0);
        has_more |= head == "true";
        while (!text.empty()) lines.emplace_back(take_item(&text, '\n'));
    }

    void add_failure(const std::string& node, const pb::Status& status) {
        const bool has_no_log =
            status.code() == pb::STATUS_INVALID_ARGUMENT || has_reason(status, pb::Status::NO_SUCH_ACTOR);
        str_append(&unanswered, unanswered.empty() ? "" : ",", R"({"node":)");
        append_quoted(&unanswered, node);
        unanswered += R"(,"error":)";
        append_quoted(&unanswered, has_no_log ? "it has no request log: an earlier release, or a build with TOOLS=basic"
                                              : std::string_view(status.message()));
        unanswered += '}';
    }

    std::string json() {
        std::ranges::sort(lines);
        std::string text = R"({"requests":[)", cursor;
        const size_t first = continues ? 0 : lines.size() - std::min<size_t>(lines.size(), query.limit);
        for (size_t i = first; i < lines.size(); ++i) str_append(&text, i == first ? "\n" : ",\n", lines[i]);
        for (const auto& [node, at] : query.cursors) str_append(&cursor, cursor.empty() ? "" : ",", node, ":", at);
        text += R"(],"cursor":)";
        append_quoted(&text, cursor);
        str_append(&text, R"(,"more":)", has_more, R"(,"lost":)", lost, R"(,"unanswered":[)", unanswered, "]}\n");
        return text;
    }

    // Nodes serve different interfaces, so a filter is wrong only if none knows it. One that is followed stays valid.
    Message response() {
        if (!knows_filters && !unknown_filter.empty() && !continues) return refusal_with(unknown_filter);
        return reply_with(200, json());
    }

    RequestQuery query;
    size_t awaited = 0;
    bool continues = !query.cursors.empty();
    std::vector<std::string> lines = {};
    std::string unanswered = {};
    uint64_t lost = 0;
    bool has_more = false;
    bool knows_filters = false;
    std::string unknown_filter = {};
};

}  // namespace

RequestLog::RequestLog(Dispatcher& dispatcher, Options options)
    : RequestSink(dispatcher, options.seed),
      dispatcher_(dispatcher),
      options_(std::move(options)),
      recent_(dispatcher.node_id(), mix64(options_.seed) >> 32) {
    if (options_.access_log || options_.exporter) wants_all_until_us_ = UINT64_MAX;
    dispatcher_.add_port(kRequestLogAddress, this);
}

RequestLog::~RequestLog() {
    dispatcher_.add_port(kRequestLogAddress, nullptr);
}

void RequestLog::add(RequestRecord record) {
    const size_t item_count = record.refused_items.size();
    if (item_count != 0) add_items(record, std::exchange(record.refused_items, {}));
    const auto request = std::make_shared<LoggedRequest>(std::move(record), dispatcher_.wall_us());
    request->item_count = item_count;
    // Sandstore's own commands probe whether a port has TLS. Their other requests are an operator's.
    if (request->api != "native")
        request->is_internal = request->is_internal && request->status == 400 && is_monitoring(*request);
    const bool is_notable = request->has_failed() || request->is_slow();
    const bool is_hidden = (!request->has_failed() || request->status == 503) && is_monitoring(*request);
    if (options_.exporter && !is_hidden) options_.exporter->add(request);
    if (options_.access_log) options_.access_log->add(request);
    if (is_hidden) return;
    if (!is_notable && dispatcher_.now_us() >= followed_until_us_) return skip();
    recent_.count_unrecorded(std::exchange(skipped_, 0));
    words_.learn(*request);
    recent_.add(request);
}

// They get no spans, which would repeat that of their request.
void RequestLog::add_items(const RequestRecord& whole, std::vector<RefusedItem> items) {
    for (size_t i = 0; i < items.size(); ++i) {
        RequestRecord record{.api = whole.api,
                             .id = whole.id,
                             .operation = whole.operation,
                             .method = whole.method,
                             .path = std::move(items[i].path),
                             .bucket = std::move(items[i].bucket),
                             .address = whole.address,
                             .user = whole.user,
                             .access_key = whole.access_key,
                             .error = std::move(items[i].error),
                             .message = std::move(items[i].message),
                             .missing_permission = "",
                             .resource = "",
                             .traceparent = whole.traceparent,
                             .tracestate = "",
                             .status = items[i].status,
                             .refused_items = {}};
        const auto item = std::make_shared<LoggedRequest>(std::move(record), dispatcher_.wall_us());
        item->item_number = i + 1;
        if (options_.access_log) options_.access_log->add(item);
        words_.learn(*item);
        recent_.add(item);
    }
}

void RequestLog::handle(Message message) {
    try {
        RequestQuery query(message->access_call().json());
        query.is_brief |= message->access_call().method() == kBriefMethod;
        if (message->access_call().path() != "node") return ask_all_nodes(message, std::move(query));
        dispatcher_.reply(reply_to(message), kRequestLogAddress,
                          reply_with(200, own_page(query), words_.problem_with(query)));
    } catch (const std::invalid_argument& problem) {
        dispatcher_.reply(reply_to(message), kRequestLogAddress, refusal_with(problem.what()));
    }
}

std::string RequestLog::own_page(const RequestQuery& query) {
    if (query.wants_all) followed_until_us_ = dispatcher_.now_us() + kFollowedForUs;
    wants_all_until_us_ = std::max(wants_all_until_us_, followed_until_us_);
    recent_.count_unrecorded(std::exchange(skipped_, 0));
    const RecentRequests::Page page = recent_.read(query, kResponseBytesMax / std::max<uint64_t>(query.nodes, 1));
    std::string text = str_cat(page.cursor, " ", page.lost, " ", page.has_more, "\n");
    for (const std::string& line : page.lines) str_append(&text, line, "\n");
    return text;
}

void RequestLog::ask_all_nodes(const Message& request, RequestQuery query) {
    std::set<std::string> nodes = {dispatcher_.node_id()};
    for (const pb::PeerView::Peer& peer : dispatcher_.peers().view().peers()) nodes.insert(peer.id());
    if (!query.node.empty()) {
        if (!nodes.contains(query.node)) throw std::invalid_argument(str_cat("the cluster has no node ", query.node));
        nodes = {query.node};
    }
    pb::AccessCall call;
    call.set_path("node");
    if (query.is_brief) call.set_method(std::string(kBriefMethod));
    for (std::string_view rest = request->access_call().json(); !rest.empty();) {
        const std::string_view parameter = take_item(&rest, '&');
        if (!parameter.starts_with("brief=")) str_append(call.mutable_json(), parameter, "&");
    }
    str_append(call.mutable_json(), "nodes=", nodes.size());
    const auto gathering = std::make_shared<Gathering>(Gathering{std::move(query), nodes.size()});
    for (const std::string& node : nodes) {
        dispatcher_.ask({node, pb::ACTOR_REQUESTS}, message_of(call), options_.node_timeout_us,
                        [&dispatcher = dispatcher_, gathering, node, asker = reply_to(request)](const Message& reply) {
                            gathering->add(node, reply);
                            if (--gathering->awaited == 0)
                                dispatcher.reply(asker, kRequestLogAddress, gathering->response());
                        });
    }
}

}  // namespace sandstore::requests
