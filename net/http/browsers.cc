#include "net/http/browsers.h"

#include <strings.h>

#include <algorithm>

namespace sandstore {

std::string_view host_name_in(std::string_view host_header) {
    return host_header.ends_with(']') ? host_header : host_header.substr(0, host_header.rfind(':'));
}

bool is_own_host(std::string_view host_header, const std::vector<std::string>& hosts) {
    const std::string_view name = host_name_in(host_header);
    if (name.starts_with('[') || name.find('.') == std::string_view::npos ||
        name.find_first_not_of("0123456789.") == std::string_view::npos) {
        return true;
    }
    return std::ranges::any_of(hosts, [name](const std::string& host) {
        const bool fits = host.starts_with('.') ? name.size() > host.size() : name.size() == host.size();
        return fits && strncasecmp(name.substr(name.size() - host.size()).data(), host.c_str(), host.size()) == 0;
    });
}

bool is_browser_agent(std::string_view user_agent) {
    return user_agent.starts_with("Mozilla/") && user_agent.find("PowerShell") == std::string_view::npos;
}

bool is_cross_origin_fetch(std::string_view fetch_site) {
    return fetch_site == "cross-site" || fetch_site == "same-site";
}

}  // namespace sandstore
