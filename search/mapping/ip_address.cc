// The values of ip fields. An IPv4 address is stored as the IPv6 address ::ffff:a.b.c.d.
#include <arpa/inet.h>

#include "search/base/error.h"
#include "search/mapping/field.h"
#include "search/mapping/field_values.h"

namespace sandstore::search {
namespace {

constexpr size_t kAddressBytes = 16;
constexpr std::string_view kIpv4Prefix("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);

std::string checked_address(std::string_view text) {
    std::optional<std::string> address = parse_ip_address(text);
    if (!address) illegal_argument("'", text, "' is not an IP string literal.");
    return *std::move(address);
}

// Adds or subtracts one. Returns false at the end of the address space.
bool step_address(std::string* address, int step) {
    for (size_t at = kAddressBytes; at-- > 0;) {
        const int sum = static_cast<uint8_t>((*address)[at]) + step;
        (*address)[at] = static_cast<char>(sum);
        if (sum >= 0 && sum <= 0xFF) return true;
    }
    return false;
}

}  // namespace

std::optional<std::string> parse_ip_address(std::string_view text) {
    const bool is_ipv6 = text.find(':') != std::string_view::npos;
    if (is_ipv6) text = text.substr(0, text.find('%'));  // The zone is not part of the address.
    char terminated[INET6_ADDRSTRLEN] = {};
    if (text.size() >= sizeof(terminated) || text.find('\0') != std::string_view::npos) return std::nullopt;
    text.copy(terminated, text.size());
    std::string address(kIpv4Prefix);
    address.resize(kAddressBytes);
    char* target = address.data() + (is_ipv6 ? 0 : kIpv4Prefix.size());
    if (inet_pton(is_ipv6 ? AF_INET6 : AF_INET, terminated, target) != 1) return std::nullopt;
    return address;
}

std::string format_ip_address(std::string_view bytes) {
    if (bytes.size() != kAddressBytes) corrupt("an IP address has ", bytes.size(), " bytes");
    const auto byte = [&](size_t at) { return unsigned{static_cast<uint8_t>(bytes[at])}; };
    if (bytes.starts_with(kIpv4Prefix)) return str_cat(byte(12), ".", byte(13), ".", byte(14), ".", byte(15));
    // RFC 5952: the first of the longest runs of two or more zero groups becomes "::".
    const auto group = [&](size_t at) { return byte(2 * at) << 8 | byte(2 * at + 1); };
    size_t gap_start = 8;
    size_t gap_length = 1;
    for (size_t at = 0, run = 0; at < 8; ++at) {
        run = group(at) == 0 ? run + 1 : 0;
        if (run <= gap_length) continue;
        gap_length = run;
        gap_start = at + 1 - run;
    }
    std::string text;
    for (size_t at = 0; at < 8; ++at) {
        if (at == gap_start) {
            text += "::";
            at += gap_length - 1;
        } else {
            text += str_format(text.empty() || text.ends_with(':') ? "%x" : ":%x", group(at));
        }
    }
    return text;
}

std::string document_address(const Json& value) {
    return checked_address(value.text());
}

AddressRange Field::addresses_equal_to(const Json& value) const {
    const std::string_view text = value.as_string(path);
    const size_t slash = text.find('/');
    const std::string address = checked_address(text.substr(0, slash));
    AddressRange range{address, address};
    if (slash == std::string_view::npos) return range;
    const int64_t bits = text.find(':') == std::string_view::npos ? 32 : 128;
    const int64_t prefix = parse_int64(text.substr(slash + 1)).value_or(-1);
    if (prefix < 0 || prefix > bits) {
        illegal_argument("Illegal prefix length [", text.substr(slash + 1), "] in [", text,
                         "]. Must be 0-32 for IPv4 ranges, 0-128 for IPv6 ranges");
    }
    for (auto bit = static_cast<size_t>(128 - bits + prefix); bit < 128; ++bit) {
        const int mask = 0x80 >> (bit % 8);
        range.min[bit / 8] = static_cast<char>(range.min[bit / 8] & ~mask);
        range.max[bit / 8] = static_cast<char>(range.max[bit / 8] | mask);
    }
    return range;
}

AddressRange Field::addresses_in(const RangeBounds& bounds) const {
    const AddressRange all{std::string(kAddressBytes, '\0'), std::string(kAddressBytes, '\xff')};
    AddressRange range = all;
    bool is_possible = true;
    if (!bounds.from.is_null()) {
        range.min = string_of(bounds.from);
        is_possible = bounds.includes_from || step_address(&range.min, 1);
    }
    if (!bounds.to.is_null()) {
        range.max = string_of(bounds.to);
        is_possible = is_possible && (bounds.includes_to || step_address(&range.max, -1));
    }
    return is_possible ? range : AddressRange{all.max, all.min};
}

std::string Field::string_of(const Json& value) const {
    return type == FieldType::kIp ? checked_address(value.as_string(path)) : value.as_string(path);
}

std::string Field::string_to_text(std::string_view stored) const {
    return type == FieldType::kIp ? format_ip_address(stored) : std::string(stored);
}

}  // namespace sandstore::search
