// A node's request log: it takes the records of all front ends, keeps the recent ones, and feeds the access log and the
// span exporter. As the port of ACTOR_REQUESTS it answers AccessCall, whose `json` is a RequestQuery:
//
//   path "cluster"    from a client that the gate has admitted, or from the REST API. It asks all nodes, and replies
//                     with the response of GET /cluster/requests.
//   path "node"       from such a call. The reply has a line "CURSOR LOST MORE", then one line for each record. Its
//                     `warning` names a filter that the node does not know.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "runtime/dispatcher.h"
#include "runtime/request_trace.h"
#include "services/requests/access_log.h"
#include "services/requests/filter_words.h"
#include "services/requests/recent_requests.h"
#include "services/requests/span_exporter.h"

namespace sandstore::requests {

class RequestLog final : public RequestSink, private Port {
 public:
    struct Options {
        uint64_t seed = 0;             // Random.
        uint64_t node_timeout_us = 0;  // For each other node's records.
        std::unique_ptr<AccessLog> access_log = {};
        std::unique_ptr<SpanExporter> exporter = {};
    };

    RequestLog(Dispatcher& dispatcher, Options options);  // The dispatcher must outlive it.
    ~RequestLog() override;

    void add(RequestRecord record) override;

 private:
    void add_items(const RequestRecord& whole, std::vector<RefusedItem> items);
    void handle(Message message) override;
    std::string own_page(const RequestQuery& query);
    void ask_all_nodes(const Message& request, RequestQuery query);

    Dispatcher& dispatcher_;
    const Options options_;
    RecentRequests recent_;
    FilterWords words_;
    uint64_t followed_until_us_ = 0;
};

}  // namespace sandstore::requests
