#include "services/feed/jobs/known_target.h"

#include <algorithm>
#include <utility>

#include "runtime/node_addresses.h"
#include "runtime/reachable_address.h"
#include "runtime/text.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kEndpointBytesMax = 260;

bool is_endpoint(std::string_view text) {
    constexpr std::string_view kAllowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:[]";
    return !text.empty() && text.size() <= kEndpointBytesMax && text.find_first_not_of(kAllowed) == text.npos;
}

}  // namespace

// The scheme is always the rule's, so HTTPS never turns into HTTP.
void KnownTarget::learn(const std::string& url, const std::string& origin, std::string_view endpoints,
                        uint64_t wall_us) {
    const std::string scheme = url.substr(0, url.find("//") + 2);
    const bool is_on_this_machine = is_machine_local(url.substr(scheme.size()));
    std::vector<std::string> all;
    const auto add = [&all](const std::string& one) {
        if (all.size() < s3::kEndpointsMax && std::ranges::count(all, one) == 0) all.push_back(one);
    };
    for (const std::string_view endpoint : s3::list_in(endpoints, ",")) {
        if (is_endpoint(endpoint) && (is_on_this_machine || !is_machine_local(endpoint)))
            add(str_cat(scheme, endpoint));
    }
    for (const std::string& earlier : origins) add(earlier);  // A node that is down names no address.
    origins = std::move(all);
    detour = origin == url ? "" : origin;
    learned_us = wall_us;
}

std::string endpoints_in(const pb::ClusterStatus& status) {
    std::string text;
    size_t count = 0;
    for (const pb::NodeStatus& node : status.nodes()) {
        if (!node.up() || node.s3_url().empty() || ++count > s3::kEndpointsMax) continue;
        const std::string url = reachable_address(node.s3_url(), node.address());
        str_append(&text, text.empty() ? "" : ",", url.substr(url.find("//") + 2));
    }
    return text;
}

}  // namespace sandstore::feed
