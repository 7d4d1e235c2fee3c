#include "net/http_stream/trusted_proxies.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <vector>

#include "net/address.h"
#include "net/http_stream/http_door.h"
#include "runtime/hex.h"
#include "runtime/input_text.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr std::string_view kProxyTextStart = "PROXY ";
constexpr std::string_view kProxyBinaryStart("\r\n\r\n\0\r\nQUIT\n", 12);
constexpr size_t kProxyTextBytesMax = 107;
constexpr size_t kProxyBinaryHeadBytes = 16;
constexpr size_t kProxyBinaryBytesMax = 16 << 10;
constexpr uint64_t kProxyWarningIntervalUs = 10'000'000;

std::string_view ip_address_of(std::string_view remote) {
    const std::string_view host = remote.substr(0, remote.rfind(':'));
    return host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
}

// Returns an IP address, with or without a port, as a listener reports it: rate limits compare the text. Empty: it is
// something else.
std::string canonical_remote(std::string_view text) {
    if (text.starts_with('[') && text.ends_with(']')) text = text.substr(1, text.size() - 2);
    std::optional<SocketAddress> address = numeric_address({std::string(text), 0});
    std::string ignored;
    if (!address) address = numeric_address(parse_listen_address(text, &ignored).value_or(HostPort()));
    return address ? to_string(*address) : "";
}

// "PROXY TCP4 SOURCE DESTINATION SOURCE_PORT DESTINATION_PORT\r\n"
ProxyHeader parse_text_proxy_header(std::string_view line) {
    if (!line.ends_with("\r\n")) return {line.size() < kProxyTextBytesMax, 1};
    line.remove_suffix(2);
    std::vector<std::string_view> words;
    for (size_t start = 0; start <= line.size(); start += words.back().size() + 1) {
        words.push_back(line.substr(start, line.find(' ', start) - start));
    }
    if (words[1] == "UNKNOWN") return {};
    if (words.size() != 6 || (words[1] != "TCP4" && words[1] != "TCP6")) return {false};
    const bool is_v6 = words[1] == "TCP6";
    if (!is_v6 && words[2].find(':') != std::string_view::npos) return {false};
    std::string client = canonical_remote(str_cat(is_v6 ? "[" : "", words[2], is_v6 ? "]:" : ":", words[4]));
    return client.empty() ? ProxyHeader{false} : ProxyHeader{.client = std::move(client)};
}

// Each extension has a type, a length and a value. That of PP2_TYPE_SSL starts with the client's flags.
std::optional<bool> tls_in_extensions(std::string_view bytes) {
    constexpr char kSslType = 0x20, kClientSsl = 0x01;
    constexpr size_t kHeadBytes = 3;
    while (bytes.size() > kHeadBytes) {
        const size_t length = from_big_endian(bytes.substr(1, 2));
        if (bytes[0] == kSslType) return length > 0 && (bytes[kHeadBytes] & kClientSsl) != 0;
        bytes.remove_prefix(std::min(bytes.size(), kHeadBytes + length));
    }
    return std::nullopt;
}

// A proxy may append to what its client has sent, so one plaintext hop decides.
bool is_https_throughout(std::string_view protocols) {
    constexpr std::string_view kHttps = "https";
    const auto to_lower = [](unsigned char c) { return std::tolower(c); };
    for (size_t start = 0; start <= protocols.size();) {
        const std::string_view one = protocols.substr(start, protocols.find(',', start) - start);
        if (!std::ranges::equal(trim_blanks(one), kHttps, {}, to_lower)) return false;
        start += one.size() + 1;
    }
    return true;
}

// The signature, a command, a protocol, a length; then both addresses, both ports, and extensions.
ProxyHeader parse_binary_proxy_header(std::string_view bytes) {
    constexpr char kLocal = 0x20, kProxied = 0x21, kTcp4 = 0x11, kTcp6 = 0x21;
    if (bytes.size() < kProxyBinaryHeadBytes) return {true, kProxyBinaryHeadBytes - bytes.size()};
    const char command = bytes[12], protocol = bytes[13];
    const size_t length = from_big_endian(bytes.substr(14, 2));
    if ((command != kLocal && command != kProxied) || length > kProxyBinaryBytesMax) return {false};
    bytes.remove_prefix(kProxyBinaryHeadBytes);
    if (bytes.size() < length) return {true, length - bytes.size()};
    if (command == kLocal || (protocol != kTcp4 && protocol != kTcp6)) return {};
    const size_t ports_at = 2 * (protocol == kTcp4 ? sizeof(in_addr) : sizeof(in6_addr));
    if (length < ports_at + 4) return {false};
    char host[INET6_ADDRSTRLEN] = "";
    inet_ntop(protocol == kTcp4 ? AF_INET : AF_INET6, bytes.data(), host, sizeof(host));
    return {.client = to_string(HostPort{host, static_cast<uint16_t>(from_big_endian(bytes.substr(ports_at, 2)))}),
            .has_tls = tls_in_extensions(bytes.substr(ports_at + 4))};
}

}  // namespace

ProxyHeader parse_proxy_header(std::string_view bytes) {
    if (bytes.starts_with(kProxyTextStart)) return parse_text_proxy_header(bytes);
    if (bytes.starts_with(kProxyBinaryStart)) return parse_binary_proxy_header(bytes);
    if (!kProxyTextStart.starts_with(bytes) && !kProxyBinaryStart.starts_with(bytes)) return {false};
    return {true, kProxyBinaryStart.size() - bytes.size()};  // No header of either version is shorter.
}

std::string forwarded_client(std::string remote, std::string_view header, const TrustedProxies::Matcher& is_trusted) {
    while (!header.empty() && is_trusted && is_trusted(ip_address_of(remote))) {
        const size_t comma = header.rfind(',');
        std::string earlier = canonical_remote(trim_blanks(header.substr(comma + 1)));
        if (earlier.empty()) break;
        remote = std::move(earlier);
        header = header.substr(0, comma == std::string_view::npos ? 0 : comma);
    }
    return remote;
}

std::string HttpConnection::client_address(const RequestHead& request) const {
    if (!door_.proxies) return remote_;
    return forwarded_client(proxied_remote_.empty() ? remote_ : proxied_remote_, request.header("x-forwarded-for"),
                            door_.proxies->forwarded_for);
}

bool HttpConnection::is_client_secure(const RequestHead& request) const {
    if (door_.proxies && door_.proxies->forwarded_for) {
        const std::string_view protocols = request.header("x-forwarded-proto");
        const std::string& sender = proxied_remote_.empty() ? remote_ : proxied_remote_;
        if (!protocols.empty() && door_.proxies->forwarded_for(ip_address_of(sender)))
            return is_https_throughout(protocols);
    }
    return proxied_tls_.value_or(is_secure());
}

// It reads from the socket itself, and no byte too many, because a TLS handshake may follow. The header is not
// optional: a proxy that sends none would pass on one that its client has forged.
Task<> HttpConnection::read_proxy_header() {
    TrustedProxies& proxies = *door_.proxies;
    if (!proxies.proxy_protocol || !proxies.proxy_protocol(ip_address_of(remote_))) co_return;
    std::string bytes;
    ProxyHeader header = parse_proxy_header(bytes);
    while (header.is_valid && header.missing_bytes > 0) {
        std::string more(header.missing_bytes, '\0');
        const ssize_t count = ::recv(socket_, more.data(), more.size(), 0);
        if (count > 0) {
            header = parse_proxy_header(bytes.append(more, 0, static_cast<size_t>(count)));
        } else if (count < 0 && (errno == EAGAIN || errno == EINTR)) {
            co_await wait(EV_READ);
        } else {
            throw ConnectionLost("the proxy disconnected");
        }
    }
    proxied_remote_ = std::move(header.client);
    proxied_tls_ = header.has_tls;
    if (header.is_valid) co_return;
    door_.net_.count_refused("bad_proxy_header");
    if (const uint64_t now_us = door_.net_.host.now_us(); now_us >= proxies.next_warning_us) {
        proxies.next_warning_us = now_us + kProxyWarningIntervalUs;
        door_.net_.log(
            LogLevel::kWarning,
            "Closing a connection without a valid PROXY header, because --proxy-protocol-from lists its address",
            {{"from", remote_}});
    }
    throw ConnectionLost("no valid PROXY header");
}

}  // namespace sandstore
