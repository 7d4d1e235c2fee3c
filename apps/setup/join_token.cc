#include "apps/setup/join_token.h"

#include <algorithm>
#include <stdexcept>

#include "actors/cluster/member_record.h"
#include "client/client.h"
#include "runtime/hex.h"
#include "runtime/input_text.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "services/access/join_tokens.h"

namespace sandstore {

JoinToken JoinToken::parse(std::string_view text) {
    constexpr size_t kFingerprintBytes = 32;
    text = trim_blanks(text);
    const size_t at = text.find('@');
    if (!text.starts_with(kPrefix))
        throw std::invalid_argument("expected a join token, as `sandstore token create` prints it: SST1-...");
    const std::string bytes = base64url_decode(text.substr(0, at).substr(kPrefix.size())).value_or("");
    const std::vector<std::string> addresses = split_servers(at == std::string_view::npos ? "" : text.substr(at + 1));
    const auto is_address = [](const std::string& address) { return address_problem(address).empty(); };
    if (bytes.size() != kFingerprintBytes + kJoinTokenIdBytes + kJoinTokenSecretBytes || addresses.empty() ||
        !std::ranges::all_of(addresses, is_address)) {
        throw std::invalid_argument("the join token is incomplete or damaged; copy its whole line");
    }
    return {bytes.substr(0, kFingerprintBytes), to_hex(bytes.substr(kFingerprintBytes, kJoinTokenIdBytes)),
            to_hex(bytes.substr(kFingerprintBytes + kJoinTokenIdBytes)), addresses};
}

std::string JoinToken::text() const {
    std::string line = str_cat(kPrefix, base64url_encode(fingerprint + from_hex(id + secret).value()), "@");
    for (const std::string& address : addresses) str_append(&line, line.ends_with('@') ? "" : ",", address);
    return line;
}

}  // namespace sandstore
