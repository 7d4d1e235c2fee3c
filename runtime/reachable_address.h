// The address at which other machines reach a listener.
#pragma once

#include <cstddef>
#include <string>

namespace sandstore {

// `listener` is [SCHEME://]HOST:PORT. If it stands for all addresses, the result has the host of `node_address`
// instead.
inline std::string reachable_address(std::string listener, const std::string& node_address) {
    const size_t slashes = listener.find("//");
    const size_t start = slashes == std::string::npos ? 0 : slashes + 2;
    const std::string host = listener.substr(start, listener.rfind(':') - start);
    if (!host.empty() && host != "0.0.0.0" && host != "[::]") return listener;
    const std::string known = node_address.substr(0, node_address.rfind(':'));
    return listener.replace(start, host.size(), known.empty() ? "127.0.0.1" : known);
}

}  // namespace sandstore
