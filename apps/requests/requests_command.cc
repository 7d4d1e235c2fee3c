#include "apps/requests/requests_command.h"

#include <gflags/gflags.h>
#include <json/reader.h>

#include <json/writer.h>
#include <algorithm>
#include <cstdio>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "apps/common/client_flags.h"
#include "apps/operator/node_calls.h"
#include "apps/terminal/units.h"
#include "runtime/message_of.h"
#include "runtime/one_line.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "runtime/text/percent.h"

DEFINE_bool(requests_follow, false, "keep printing new requests, also successful ones, until Ctrl-C");
DEFINE_uint32(requests_limit, 100, "number of recent requests to show");
DEFINE_string(requests_api, "", "only this interface; http is the REST API and the web console");
DEFINE_string(requests_status, "", "only this result: failed, an HTTP status (403, 5xx) or an error code (EACCES)");
DEFINE_string(requests_slower_than, "0", "only requests that took at least this long");
DEFINE_string(requests_user, "", "only this user; -: none");
DEFINE_string(requests_address, "", "only this client IP address");
DEFINE_string(requests_bucket, "", "only this bucket");
DEFINE_string(requests_path, "", "only paths and keys that contain this text");
DEFINE_string(requests_operation, "", "only this operation, such as GetObject");
DEFINE_string(requests_node, "", "only requests that this node received");

namespace sandstore {
namespace {

constexpr uint64_t kRequestsPollUs = 250'000, kRequestsAttemptUs = 5'000'000;
constexpr uint32_t kRequestsPageMax = 1000;

const FlagRule kRequestsLimitRule("requests_limit", number_between(1, kRequestsPageMax));
const FlagRule kRequestsApiRule("requests_api", one_of({"", "s3", "search", "etcd", "http", "native"}));
const FlagRule kRequestsSlowerRule("requests_slower_than", duration_between(0, 86'400'000'000));

void warn_of(const std::string& text) {
    std::fflush(stdout);
    std::fprintf(stderr, "sandstore requests: %s\n", one_line(text).c_str());
}

std::string filters_from_flags(const std::string& id) {
    std::string query = str_cat("all=", FLAGS_requests_follow,
                                "&min_ms=", parse_duration_us(FLAGS_requests_slower_than).value() / 1000);
    for (const auto& [name, value] :
         std::vector<std::pair<std::string_view, std::string>>{{"id", id},
                                                               {"api", FLAGS_requests_api},
                                                               {"status", FLAGS_requests_status},
                                                               {"user", FLAGS_requests_user},
                                                               {"address", FLAGS_requests_address},
                                                               {"bucket", FLAGS_requests_bucket},
                                                               {"path", FLAGS_requests_path},
                                                               {"operation", FLAGS_requests_operation},
                                                               {"node", FLAGS_requests_node}}) {
        if (!value.empty()) str_append(&query, "&", name, "=", percent_encode(value, ""));
    }
    return query;
}

// Tries the servers in turn for --timeout. Throws std::runtime_error.
Json::Value fetch_requests(NodeCalls& nodes, size_t server_count, const std::string& query) {
    const uint64_t until_us = nodes.now_us() + parse_duration_us(FLAGS_timeout).value();
    pb::AccessCall call;
    call.set_method("GET");
    call.set_path("cluster");
    call.set_json(query);
    for (size_t tried = 1;; ++tried) {
        std::vector<NodeCalls::Question> questions;
        questions.push_back({nodes.server(), pb::ACTOR_REQUESTS, message_of(call)});
        const uint64_t timeout_us = std::max(kRequestsAttemptUs, (until_us - std::min(until_us, nodes.now_us())) / 3);
        const Message reply = std::move(nodes.ask_all(std::move(questions), timeout_us).front());
        if (Json::Value page; reply->has_access_reply() && Json::Reader().parse(reply->access_reply().json(), page)) {
            if (page.isMember("error")) throw std::runtime_error(page["error"].asString());
            return page;
        }
        const pb::Status& status = reply->request_failed().status();
        if (status.code() == pb::STATUS_EACCES) throw std::runtime_error("permission denied: " + status.message());
        const bool has_no_log =
            status.code() == pb::STATUS_INVALID_ARGUMENT || has_reason(status, pb::Status::NO_SUCH_ACTOR);
        if (tried >= server_count && (has_no_log || nodes.now_us() >= until_us)) {
            throw std::runtime_error(
                has_no_log ? nodes.server() + " has no request log: an earlier release, or a build with TOOLS=basic"
                           : str_cat("no node responds (", nodes.server(), ": ", status.message(),
                                     "); check --servers and --timeout"));
        }
        nodes.use_next_server();
        if (tried % server_count == 0) nodes.pause(kRequestsPollUs);
    }
}

std::string duration_text(const Json::Value& milliseconds) {
    return format_duration(static_cast<uint64_t>(milliseconds.asDouble() * 1000));
}

// "metadata 1.2 s, node 3.10 ms"
std::string time_parts_text(const Json::Value& parts) {
    std::vector<std::string> names = parts.getMemberNames();
    std::ranges::sort(names, std::greater(), [&parts](const std::string& name) { return parts[name].asDouble(); });
    std::string text;
    for (const std::string& name : names)
        str_append(&text, text.empty() ? "" : ", ", name, " ", duration_text(parts[name]));
    return text;
}

void print_request_line(const Json::Value& record) {
    const auto text = [&record](const char* field) { return one_line(record.get(field, "-").asString()); };
    std::string result = record.get("status", "").asString();
    if (record.isMember("error")) str_append(&result, result.empty() ? "" : " ", text("error"));
    std::string more;
    if (record.isMember("missing_permission")) more = "  denied " + text("missing_permission");
    if (record.isMember("denied_by"))
        str_append(&more, text("denied_by").starts_with("statement") ? " by the Deny in " : " by ", text("denied_by"));
    if (record["slow"].asBool()) str_append(&more, "  (", time_parts_text(record["time_ms"]), ")");
    constexpr size_t kUpToSeconds = 19;
    std::printf("%sZ  %s  %-19s  %-6s  %-8s  %-18s  %-18s  %8s  %s%s\n", text("time").substr(0, kUpToSeconds).c_str(),
                text("node").c_str(), text("id").c_str(), text("api").c_str(), text("user").c_str(),
                text("operation").c_str(), result.empty() ? "OK" : result.c_str(),
                duration_text(record["duration_ms"]).c_str(), text("path").c_str(), more.c_str());
}

void print_request_details(const Json::Value& record) {
    for (const char* field : {"id",
                              "trace_id",
                              "time",
                              "node",
                              "api",
                              "operation",
                              "method",
                              "path",
                              "bucket",
                              "address",
                              "user",
                              "access_key",
                              "status",
                              "error",
                              "message",
                              "missing_permission",
                              "denied_by",
                              "resource",
                              "item",
                              "refused_items",
                              "received_bytes",
                              "sent_bytes"}) {
        // Granting the permission would not lift a Deny.
        const bool is_denied = std::string_view(field) == "missing_permission" && record.isMember("denied_by");
        if (record.isMember(field))
            std::printf("%-19s %s\n", is_denied ? "denied_permission" : field,
                        one_line(record[field].asString()).c_str());
    }
    const std::string parts = time_parts_text(record["time_ms"]);
    std::printf("%-19s %s%s\n\n", "duration", duration_text(record["duration_ms"]).c_str(),
                parts.empty() ? "" : str_cat(" (", parts, ")").c_str());
}

// Names each node once, until it has responded again.
void report_gaps(const Json::Value& page, std::set<std::string>* silent) {
    if (page["lost"].asUInt64() != 0)
        warn_of(str_cat("up to ", page["lost"].asUInt64(), " requests are missing here: they were not read in time"));
    std::set<std::string> earlier = std::exchange(*silent, {});
    for (const Json::Value& node : page["unanswered"]) {
        silent->insert(node["node"].asString());
        if (earlier.erase(node["node"].asString()) == 0)
            warn_of(str_cat("the requests of ", node["node"].asString(), " are missing: ", node["error"].asString()));
    }
    for (const std::string& node : earlier) warn_of(node + " responds again");
}

int show_requests(const std::string& id) {
    const std::vector<std::string> servers = servers_from_flags();
    NodeCalls nodes(servers);
    const std::string filters = filters_from_flags(id);
    std::set<std::string> silent;
    Json::StreamWriterBuilder one_line_json;
    one_line_json["indentation"] = "";
    one_line_json["precision"] = 15;
    one_line_json["emitUTF8"] = true;
    for (std::string position = str_cat("&limit=", FLAGS_requests_limit);;) {
        const Json::Value page = fetch_requests(nodes, servers.size(), filters + position);
        for (const Json::Value& record : page["requests"]) {
            if (FLAGS_json) {
                std::puts(Json::writeString(one_line_json, record).c_str());
            } else {
                id.empty() ? print_request_line(record) : print_request_details(record);
            }
        }
        report_gaps(page, &silent);
        if (!FLAGS_requests_follow) {
            if (!page["requests"].empty()) return 0;
            warn_of(str_cat(id.empty() ? "no matching request" : "no record of request " + id,
                            silent.empty() ? "" : " on the nodes that responded",
                            ": nodes keep only recent failed and slow ones; see --follow and --access-log"));
            return id.empty() ? 0 : 1;
        }
        if (std::fflush(stdout) != 0) return 1;
        position = str_cat("&limit=", kRequestsPageMax, "&cursor=", percent_encode(page["cursor"].asString(), ""));
        if (!page["more"].asBool()) nodes.pause(kRequestsPollUs);
    }
}

}  // namespace

int requests_command(int argc, char** argv) {
    const CommandSpec spec = {
        .name = "requests",
        .summary = "Show the recent failed and slow requests of all nodes, or follow all requests.",
        .usage = "sandstore requests [ID] [flags]",
        .groups = {{"Output", {"follow=requests_follow", "limit=requests_limit", "json"}},
                   {"Filters",
                    {"status=requests_status", "slower_than=requests_slower_than", "api=requests_api",
                     "user=requests_user", "bucket=requests_bucket", "path=requests_path", "node=requests_node",
                     "operation=requests_operation", "address=requests_address"}},
                   with_security({"Cluster", {"servers", "timeout"}})},
        .positionals_max = 1,
        .positionals_name = "ID",
        .letters = {{'f', "follow"}},
        .notes =
            "ID is a request ID or a trace ID, and shows the whole record. It needs cluster:ListRequests.\n"
            "Ordinary misses, such as NoSuchKey and ENOENT, are shown only with ID, --status, --bucket, --path,\n"
            "--operation or --follow.",
        .command_line_only = {"follow", "limit", "status", "slower_than", "api", "user", "bucket", "path", "node",
                              "operation", "address"},
    };
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    try {
        return show_requests(parsed.positionals.empty() ? "" : parsed.positionals[0]);
    } catch (const std::runtime_error& error) {
        warn_of(error.what());
        return 1;
    }
}

}  // namespace sandstore
