#include "apps/search_command/search_endpoint.h"

#include <gflags/gflags.h>

#include <chrono>
#include <stdexcept>
#include <thread>

#include "apps/common/client_flags.h"
#include "apps/common/key_flags.h"
#include "apps/common/saved_settings.h"
#include "apps/operator/http_request.h"
#include "apps/operator/node_calls.h"
#include "apps/operator/node_endpoints.h"
#include "net/channel.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/text.h"
#include "search/base/error.h"

DEFINE_string(search_url, "", "URL of the search API, as http[s]://HOST:PORT; empty: ask the nodes of --servers");

namespace sandstore {
namespace {

constexpr auto kSearchRetryPause = std::chrono::milliseconds(200);
constexpr uint64_t kEndpointsTimeoutUs = 3'000'000;

const FlagRule kSearchUrlRule("search_url", {"http://HOST:PORT or https://HOST:PORT", [](std::string_view text) {
                                                 return text.empty() || text.starts_with("http://") ||
                                                        text.starts_with("https://");
                                             }});

// Without a search listener, the node's HTTP port forwards to the API. A listener on all addresses is reached at the
// host of `node_address`.
std::string search_url_of(const std::string& node_address, const std::string& search, const std::string& http) {
    std::string address = search.empty() ? http : search.substr(search.find("//") + 2);
    if (address.find(':') == address.npos) return "";
    address = reachable_address(address, node_address);
    return str_cat(program_security() ? "https://" : "http://", address, search.empty() ? "/api/search" : "");
}

std::string bearer_of(const AccessKey& key) {
    return str_cat("Bearer ", key.id, ":", key.secret);
}

std::string reason_in(const HttpAnswer& answer) {
    try {
        const search::Json response = search::Json::parse(answer.body);
        const search::Json& error = response.get("error");
        if (error.is_string()) return error.text();
        const auto& causes = error.get("root_cause").items();
        const std::string& reason = (causes.empty() ? error : causes[0]).get("reason").text();
        if (!reason.empty()) return reason;
    } catch (const search::Error&) {
        // The server is not the search API.
    }
    return str_cat("unexpected response with HTTP status ", answer.code);
}

}  // namespace

FlagGroup search_endpoint_flags() {
    return with_security({"Cluster", {"servers", "search_url", "timeout"}});
}

SearchEndpoint::SearchEndpoint() {
    if (const std::optional<AccessKey> key = access_key_from_flags()) authorization_ = bearer_of(*key);
    if (!FLAGS_search_url.empty()) {
        urls_.push_back(FLAGS_search_url.substr(0, FLAGS_search_url.find_last_not_of('/') + 1));
    } else if (!authorization_.empty()) {
        unasked_ = servers_from_flags();
        find_next_endpoint();
    }
    if (urls_.empty()) find_in_status();
    // Without authentication, a node that has an S3 root key requires that key for searches on its HTTP port.
    if (!authorization_.empty() || !FLAGS_search_url.empty()) return;
    if (const std::optional<AccessKey> root = root_key_in(environment_with_saved_root_key()))
        authorization_ = bearer_of(*root);
}

// Unlike the cluster's status, this needs no permission.
void SearchEndpoint::find_next_endpoint() {
    pb::AccessCall request;
    request.set_method("GET");
    request.set_path("endpoints");
    while (!unasked_.empty()) {
        NodeCalls calls(unasked_);
        const Message reply = calls.ask(message_of(request), kEndpointsTimeoutUs);
        const std::string& server = calls.server();
        std::erase(unasked_, server);
        if (reply->access_reply().code() != 200) continue;
        const search::Json own = search::Json::parse(reply->access_reply().json());
        std::string url = search_url_of(server, own.get("search_url").text(), own.get("http_address").text());
        if (!url.empty()) return urls_.push_back(std::move(url));
    }
}

void SearchEndpoint::find_in_status() {
    NodeCalls calls(servers_from_flags());
    std::string error;
    const auto status = calls.cluster_status(false, client_options_from_flags().timeout_us, &error);
    if (!status) throw std::runtime_error(calls.why_no_status(error));
    for (const pb::NodeStatus& node : status->nodes()) {
        if (!node.up() || node.node_profile().no_coordination()) continue;
        const std::string& address = status->nodes_size() == 1 ? calls.server() : node.address();
        std::string url = search_url_of(address, node.search_url(), node.http_address());
        if (!url.empty()) urls_.insert(address == calls.server() ? urls_.begin() : urls_.end(), std::move(url));
    }
    if (urls_.empty()) throw std::runtime_error("no node serves the search API; start one with --search-listen");
}

search::Json SearchEndpoint::call(const char* method, const std::string& path, const search::Json& body) {
    const uint64_t timeout_us = client_options_from_flags().timeout_us;
    const auto until = std::chrono::steady_clock::now() + std::chrono::microseconds(timeout_us);
    const std::string text = body.is_null() ? "" : body.dump();
    for (size_t tried = 1;; ++tried, next_ = (next_ + 1) % urls_.size()) {
        const HttpAnswer answer = http_request({method, urls_[next_] + path, authorization_, text}, timeout_us / 1000);
        if (answer.code / 100 == 2) return search::Json::parse(answer.body);
        if (answer.code == 405 || (answer.code == 400 && reason_in(answer).starts_with("no handler found")))
            throw UnknownRoute(one_line(reason_in(answer)));
        const bool is_passing = answer.code == 0 || answer.code == 429 || answer.code == 503;
        if (is_passing) find_next_endpoint();
        const bool has_tried_all = tried >= urls_.size();
        if (!is_passing || (has_tried_all && (answer.code == 0 || std::chrono::steady_clock::now() >= until))) {
            if (answer.code != 0) throw std::runtime_error(one_line(reason_in(answer)));
            throw std::runtime_error(str_cat("cannot reach the search API at ", urls_[next_], ": ", answer.error,
                                             "; --search-url sets another address"));
        }
        if (has_tried_all) std::this_thread::sleep_for(kSearchRetryPause);
    }
}

}  // namespace sandstore
