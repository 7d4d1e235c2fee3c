#include "runtime/service_links.h"

namespace sandstore {

bool is_service_link(std::string_view name, std::string_view value) {
    constexpr auto kNone = std::string_view::npos;
    if (name.ends_with("_SERVICE_HOST") || name.ends_with("_SERVICE_PORT") || name.find("_SERVICE_PORT_") != kNone) {
        return true;
    }
    if (name.ends_with("_PORT") &&
        (value.starts_with("tcp://") || value.starts_with("udp://") || value.starts_with("sctp://"))) {
        return true;
    }
    // NAME_PORT_9000_TCP, with an optional _ADDR, _PORT or _PROTO.
    constexpr std::string_view kPort = "_PORT_";
    for (size_t at = name.find(kPort); at != kNone; at = name.find(kPort, at + 1)) {
        const size_t digits = at + kPort.size();
        const size_t end = name.find_first_not_of("0123456789", digits);
        if (end == digits || end == kNone) continue;
        const std::string_view rest = name.substr(end);
        if (rest.starts_with("_TCP") || rest.starts_with("_UDP") || rest.starts_with("_SCTP")) return true;
    }
    return false;
}

}  // namespace sandstore
