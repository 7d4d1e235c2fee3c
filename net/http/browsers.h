// What all HTTP listeners need to know about requests from web browsers (docs/reference/browsers.md).
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace sandstore {

// Returns the name in a Host header, without its port.
std::string_view host_name_in(std::string_view host_header);

// Whether a Host header is safe from DNS rebinding. A foreign site can point only a name of the public DNS at this
// node, so addresses and names without dots are safe. So are the names in `hosts`, where ".example.com" stands for all
// subdomains. Letter case is ignored.
bool is_own_host(std::string_view host_header, const std::vector<std::string>& hosts);

// Whether a User-Agent header is that of a web browser.
bool is_browser_agent(std::string_view user_agent);

// Whether a Sec-Fetch-Site header says that a page of another origin caused the request.
bool is_cross_origin_fetch(std::string_view fetch_site);

}  // namespace sandstore
