// GET /cluster/requests, which the request log answers (services/requests/request_log.h).
#include <utility>

#include "runtime/message_of.h"
#include "runtime/request_trace.h"
#include "services/api/calls.h"

namespace sandstore::api {

Answer get_requests(Call& call) {
    if (!call.api.options.keeper && call.api.options.root && call.access_key.empty())
        cluster::fail(cluster::kAccessDenied,
                      "request records require the root key: send Authorization: Bearer KEY:SECRET");
    if (RequestSink::current() == nullptr)
        cluster::fail(s3::kNotImplemented, "the request log needs TOOLS=all; this build has basic");
    pb::AccessCall query;
    query.set_path("cluster");
    query.set_json(std::string(call.exchange.head().query()));
    Message reply = co_await call.router.ask_node("", pb::ACTOR_REQUESTS, 0, message_of(std::move(query)));
    if (!reply->has_access_reply()) cluster::fail(cluster::kUnavailable, reply->request_failed().status().message());
    call.code = static_cast<int>(reply->access_reply().code());
    call.rendered = std::move(*reply->mutable_access_reply()->mutable_json());
    co_return Json::Value();
}

}  // namespace sandstore::api
