#include "apps/gateways/node_proxies.h"

#include <gflags/gflags.h>

#include <algorithm>

#include "client/client.h"
#include "net/http_stream/trusted_proxies.h"
#include "runtime/flags.h"
#include "services/policy/condition_values.h"
#include "services/status/http_server.h"

DEFINE_string(proxy_protocol_from, "",
              "TCP proxies that must start each connection to an HTTP, S3, search or etcd port with a PROXY header");
DEFINE_string(forwarded_for_from, "", "HTTP proxies whose X-Forwarded-For header is trusted");

namespace sandstore {
namespace {

std::optional<std::vector<AddressRange>> parse_proxy_list(std::string_view list) {
    std::vector<AddressRange> ranges;
    for (const std::string& item : split_servers(list)) {
        const std::optional<AddressRange> range = AddressRange::parse(item);
        if (!range) return std::nullopt;
        ranges.push_back(*range);
    }
    return ranges;
}

const ValueRule kProxyList{"IP addresses or CIDR blocks, comma separated",
                           [](std::string_view list) { return parse_proxy_list(list).has_value(); }};
const FlagRule kProxyProtocolRule("proxy_protocol_from", kProxyList);
const FlagRule kForwardedForRule("forwarded_for_from", kProxyList);

TrustedProxies::Matcher matcher_of_proxies(const std::string& list) {
    return [ranges = parse_proxy_list(list).value()](std::string_view text) {
        const std::optional<AddressRange> address = AddressRange::parse(text);
        return address &&
               std::ranges::any_of(ranges, [&](const AddressRange& range) { return range.contains(*address); });
    };
}

}  // namespace

void trust_proxies(const HttpServer& http) {
    if (FLAGS_proxy_protocol_from.empty() && FLAGS_forwarded_for_from.empty()) return;
    const auto proxies = std::make_shared<TrustedProxies>();
    proxies->proxy_protocol = matcher_of_proxies(FLAGS_proxy_protocol_from);
    proxies->forwarded_for = matcher_of_proxies(FLAGS_forwarded_for_from);
    for (HttpDoor* door : http.doors()) door->proxies = proxies;
}

}  // namespace sandstore
