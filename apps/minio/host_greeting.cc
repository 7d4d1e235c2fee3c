#include "apps/minio/host_greeting.h"

#include <functional>
#include <future>

#include "apps/gateways/drive_membership.h"
#include "net/curl/service_client.h"
#include "net/tls/signer.h"
#include "runtime/hex.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kGreetingTimeoutMs = 3'000;
constexpr std::string_view kGreetingPurpose = "greeting of a host";

std::string purpose_of_answer(const Json::Value& request) {
    return str_cat("answer to ", json_string(request, "nonce").value_or(""));
}

HostGreeting greet_host(const RootSeal& seal, const ListedHost& host) {
    Json::Value request;
    request["nonce"] = to_hex(random_bytes(kKeyBytes));
    const std::string body = seal.close(kGreetingPurpose, request);
    const auto post = [&](bool is_secure) {
        const std::string url = str_cat(is_secure ? "https://" : "http://", to_string(host.server), kHostGreetingPath);
        return ServiceClient().send({.method = "POST",
                                     .url = url,
                                     .body = body,
                                     .timeout_ms = kGreetingTimeoutMs,
                                     .is_direct = true,
                                     .skips_verification = true});
    };
    ServiceResponse response = post(host.is_secure);
    if (response.code == 0 && host.is_secure) response = post(false);  // A supervisor has no HTTPS.
    HostGreeting greeting{.problem = response.error};
    if (const std::optional<Json::Value> json = seal.open(purpose_of_answer(request), response.body)) {
        greeting = HostGreeting::from_json(*json);
    } else if (response.code == kGreetingRefused) {
        greeting.problem = "it has other root credentials; set the same MINIO_ROOT_USER and MINIO_ROOT_PASSWORD";
    } else if (response.code != 0) {
        greeting.problem = str_cat("HTTP status ", response.code, "; start it with the same URLs");
    }
    greeting.problem = str_cat(to_string(host.server), ": ", greeting.problem);
    return greeting;
}

}  // namespace

ClusterNews ClusterNews::from_json(const Json::Value& json) {
    ClusterNews news{.cluster = json["cluster"].asString(), .forming = json["forming"].asUInt()};
    for (const Json::Value& member : json["members"])
        news.members.push_back({member["id"].asString(), member["address"].asString(), member["host"].asString()});
    for (const Json::Value& id : json["removed"]) news.removed.push_back(id.asString());
    return news;
}

Json::Value ClusterNews::to_json() const {
    Json::Value json;
    json["cluster"] = cluster;
    json["forming"] = forming;
    for (const KnownMember& member : members) {
        Json::Value& line = json["members"].append(Json::objectValue);
        line["id"] = member.id;
        line["address"] = member.address;
        line["host"] = member.host;
    }
    for (const std::string& id : removed) json["removed"].append(id);
    return json;
}

HostGreeting HostGreeting::from_json(const Json::Value& json) {
    const bool is_known = json["state"].asUInt() <= static_cast<unsigned>(State::kRunning);
    return {is_known ? static_cast<State>(json["state"].asUInt()) : State::kWaiting,
            json["problem"].asString(),
            json["list"].asString(),
            json["drives"].asUInt(),
            ClusterNews::from_json(json["news"]),
            HostKeys::from_json(json["keys"])};
}

Json::Value HostGreeting::to_json() const {
    Json::Value json;
    json["state"] = static_cast<unsigned>(state);
    json["problem"] = problem;
    json["list"] = list;
    json["drives"] = drives;
    json["news"] = news.to_json();
    json["keys"] = keys.to_json();
    return json;
}

std::optional<std::string> answer_greeting(const RootSeal& seal, std::string_view request, const HostGreeting& own) {
    // A former password may have been changed because somebody else knows it.
    const std::optional<Json::Value> json = seal.without_former().open(kGreetingPurpose, request);
    if (!json || !json->isObject()) return std::nullopt;
    return seal.close(purpose_of_answer(*json), own.to_json());
}

std::vector<HostGreeting> greet_hosts(const RootSeal& seal, const std::vector<ListedHost>& hosts) {
    const RootSeal current = seal.without_former();
    std::vector<std::future<HostGreeting>> calls;
    calls.reserve(hosts.size());
    for (const ListedHost& host : hosts)
        calls.push_back(std::async(std::launch::async, greet_host, std::cref(current), std::cref(host)));
    std::vector<HostGreeting> greetings;
    greetings.reserve(calls.size());
    for (std::future<HostGreeting>& call : calls) greetings.push_back(call.get());
    return greetings;
}

}  // namespace sandstore
