#include "apps/operator/access_call.h"

#include <json/reader.h>

#include <cstdio>
#include <stdexcept>

#include "apps/operator/node_calls.h"
#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr uint64_t kLookUs = 2'000'000;
constexpr uint64_t kCallUs = 20'000'000;  // More than a node goes on trying.
constexpr uint64_t kAccessPauseUs = 100'000;

// Waits for as long as a limit says.
Message ask(NodeCalls& node, const pb::AccessCall& call, uint64_t timeout_us, uint64_t until_us) {
    while (true) {
        Message reply = node.ask(message_of(call), timeout_us);
        const uint64_t wait_us = uint64_t{reply->request_failed().status().retry_after_ms()} * 1000;
        if (wait_us == 0 || node.now_us() + wait_us > until_us) return reply;
        node.pause(wait_us);
    }
}

bool is_away(const Message& reply) {
    const pb::StatusCode code = reply->request_failed().status().code();
    return code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED;
}

Json::Value value_of(const Message& reply, bool was_change) {
    if (!reply->has_access_reply()) {
        throw std::runtime_error(
            one_line(str_cat(was_change && is_away(reply) ? "the change may or may not have been applied: " : "",
                             reply->request_failed().status().message())));
    }
    Json::Value value;  // A list may be longer than parse_json() takes.
    if (!Json::Reader().parse(reply->access_reply().json(), value))
        throw std::runtime_error("the response is not valid JSON");
    if (reply->access_reply().code() / 100 != 2)
        throw AccessRefused(reply->access_reply().code(), one_line(value["error"].asString()));
    if (const std::string& warning = reply->access_reply().warning(); !warning.empty())
        std::fprintf(stderr, "sandstore: warning: %s\n", one_line(warning).c_str());
    return value;
}

}  // namespace

Json::Value access_call(const std::vector<std::string>& servers, uint64_t timeout_us, const std::string& method,
                        const std::string& path, const Json::Value& body, bool checks_provider) {
    pb::AccessCall look;
    look.set_method("GET");
    look.set_path("whoami");
    pb::AccessCall call;
    call.set_method(method);
    call.set_path(path);
    call.set_checks_provider(checks_provider);
    if (!body.isNull()) call.set_json(json_line(body));
    const bool is_repeatable = method == "GET" || path.starts_with("rotation/");
    uint64_t until_us = 0;
    for (size_t tried = 1;; ++tried) {
        NodeCalls node(tried == 1 ? servers : std::vector{servers[(tried - 1) % servers.size()]});
        if (tried == 1) until_us = node.now_us() + timeout_us;
        Message reply = ask(node, look, kLookUs, until_us);
        if (reply->has_access_reply()) {
            reply = ask(node, call, kCallUs, until_us);
            if (!is_repeatable) return value_of(reply, true);
        }
        if (!is_away(reply) || node.now_us() >= until_us) return value_of(reply, false);
        if (tried % servers.size() == 0) node.pause(kAccessPauseUs);
    }
}

}  // namespace sandstore
