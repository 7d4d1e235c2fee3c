#include "runtime/text/log_text.h"

#include <strings.h>

#include <algorithm>
#include <optional>

namespace sandstore {
namespace {

// Object keys can look like parameters, as in the partition token=eur/, and must stay readable. Outside a query, only a
// value of this length counts.
constexpr size_t kBareSecretBytesMin = 16;
constexpr size_t kShareLinkBytesMin = 40;
constexpr size_t kSessionTokenBytesMin = 64;
constexpr size_t kSessionKeyIdBytes = 20;  // "ASIA" and 16 more (services/access/session_token.h).
constexpr size_t kParameterNameBytesMax = 64;

// The ends of the parameters' names. Those of the second list count only within a query.
constexpr std::string_view kSecretNames[] = {"signature",         "token",       "secret",    "password",
                                             "secret_key",        "secret-key",  "secretkey", "accesskey",
                                             "secret_access_key", "customer-key"};
constexpr std::string_view kSecretQueryNames[] = {"sig", "api_key", "api-key", "apikey", "code", "code_verifier"};

struct SecretSpan {
    size_t from = 0, to = 0;
};

bool is_alphanumeric(char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

bool is_word_byte(char c) {
    return is_alphanumeric(c) || c == '-' || c == '_';
}

bool ends_in_any_case(std::string_view text, std::string_view end) {
    return text.size() >= end.size() &&
           strncasecmp(text.data() + text.size() - end.size(), end.data(), end.size()) == 0;
}

// If `*text` ends with the byte, plain or percent-encoded any number of times, this removes it.
bool take_last(std::string_view* text, char plain, std::string_view hex) {
    if (text->ends_with(plain)) {
        text->remove_suffix(1);
        return true;
    }
    if (!ends_in_any_case(*text, hex)) return false;
    std::string_view rest = text->substr(0, text->size() - hex.size());
    while (rest.ends_with("25")) rest.remove_suffix(2);
    if (!rest.ends_with('%')) return false;
    *text = rest.substr(0, rest.size() - 1);
    return true;
}

size_t end_of_value(std::string_view text, size_t from) {
    return std::min(text.find_first_of(" &\"\n", from), text.size());
}

// Whether the parameter at the end of `text` follows a question mark or an ampersand.
bool is_in_query(std::string_view text) {
    for (size_t bytes = 0; bytes <= kParameterNameBytesMax && !text.empty(); ++bytes, text.remove_suffix(1)) {
        if (take_last(&text, '?', "3f") || take_last(&text, '&', "26") || text.ends_with("&amp;")) return true;
        if (!is_word_byte(text.back())) break;
    }
    return false;
}

// Each of the next functions looks for a secret that begins at `at`, or at a fixed distance from it.
std::optional<SecretSpan> parameter_value_at(std::string_view text, size_t at) {
    std::string_view name = text.substr(0, at);
    if (!take_last(&name, '=', "3d")) return std::nullopt;
    const auto is_end = [name](std::string_view end) { return ends_in_any_case(name, end); };
    const auto is_whole = [&](std::string_view end) {
        std::string_view before = name.substr(0, name.size() - std::min(name.size(), end.size()));
        return is_end(end) && (take_last(&before, '?', "3f") || take_last(&before, '&', "26"));
    };
    if (std::ranges::none_of(kSecretNames, is_end) && std::ranges::none_of(kSecretQueryNames, is_whole))
        return std::nullopt;
    const SecretSpan value{at, end_of_value(text, at)};
    const std::string_view bytes = text.substr(at, value.to - at);
    // Base64 has slashes, but so has the rest of an object's key.
    const bool is_of_signing = is_end("signature") || is_end("-token") || is_end("-key");
    const size_t length = is_of_signing ? bytes.size() : std::min(bytes.size(), bytes.find('/'));
    return is_in_query(name) || length >= kBareSecretBytesMin ? std::optional(value) : std::nullopt;
}

// Keys such as api/shared/util.js stay readable.
std::optional<SecretSpan> share_link_at(std::string_view text, size_t at) {
    std::string_view before = text.substr(0, at);
    if (!take_last(&before, '/', "2f") || !ends_in_any_case(before, "shared")) return std::nullopt;
    before.remove_suffix(std::string_view("shared").size());
    if (!take_last(&before, '/', "2f") || !ends_in_any_case(before, "api")) return std::nullopt;
    const size_t end = end_of_value(text, at);
    if (std::min(end, text.find('/', at)) - at < kShareLinkBytesMin) return std::nullopt;
    return SecretSpan{at, end};
}

std::optional<SecretSpan> url_password_at(std::string_view text, size_t at) {
    if (!text.substr(0, at).ends_with("://")) return std::nullopt;
    const std::string_view authority = text.substr(at, text.find_first_of("/ \"", at) - at);
    const size_t colon = authority.find(':'), end = authority.rfind('@');
    if (end == authority.npos || colon > end) return std::nullopt;
    return SecretSpan{at + colon + 1, at + end};
}

std::optional<SecretSpan> authorization_at(std::string_view text, size_t at) {
    std::string_view scheme = text.substr(0, at);
    if (!take_last(&scheme, ' ', "20") || !(scheme.ends_with("Bearer") || scheme.ends_with("Basic")))
        return std::nullopt;
    const size_t end = end_of_value(text, at);
    // A file may be called "Basic Accounting-Principles.pdf".
    const bool is_base64 = std::ranges::all_of(text.substr(at, end - at), [](char c) {
        return is_alphanumeric(c) || c == '+' || c == '/' || c == '=' || c == '%';
    });
    if (end - at < kBareSecretBytesMin || (scheme.ends_with("Basic") && !is_base64)) return std::nullopt;
    return SecretSpan{at, end};
}

// Both the header and the claims of a JSON Web Token begin with an encoded brace and quotation mark.
std::optional<SecretSpan> token_at(std::string_view text, size_t at) {
    const std::string_view rest = text.substr(at);
    const bool may_be_jwt = rest.starts_with("eyJ");
    if (!may_be_jwt && !rest.starts_with("ASIA")) return std::nullopt;
    const std::string_view start = rest.substr(0, kParameterNameBytesMax * kParameterNameBytesMax);
    const auto is_token_byte = [](char c) { return is_word_byte(c) || c == '.' || c == '~' || c == '%'; };
    const std::string_view head(start.begin(), std::ranges::find_if_not(start, is_token_byte));
    const bool is_token = may_be_jwt ? head.find(".eyJ") != head.npos
                                     : head.size() >= kSessionTokenBytesMin &&
                                           (head[kSessionKeyIdBytes] == '~' || head[kSessionKeyIdBytes] == '%');
    if (!is_token) return std::nullopt;
    return SecretSpan{at + (may_be_jwt ? 0 : kSessionKeyIdBytes + 1),
                      at + static_cast<size_t>(std::ranges::find_if_not(rest, is_token_byte) - rest.begin())};
}

// The access log passes every request through this, so most bytes must cost only a few comparisons.
std::optional<SecretSpan> secret_at(std::string_view text, size_t at) {
    std::optional<SecretSpan> found;
    switch (at == 0 ? '\0' : text[at - 1]) {
        case '=':
        case 'd':
        case 'D':
            found = parameter_value_at(text, at);
            break;
        case '/':
        case 'f':
        case 'F':
            found = share_link_at(text, at);
            if (!found) found = url_password_at(text, at);
            break;
        case ' ':
        case '0':
            found = authorization_at(text, at);
            break;
        default:
            break;
    }
    return found || (text[at] != 'e' && text[at] != 'A') ? found : token_at(text, at);
}

}  // namespace

std::string redact_secrets(std::string_view text) {
    std::string redacted;
    size_t copied = 0;
    for (size_t at = 0; at < text.size(); ++at) {
        const std::optional<SecretSpan> secret = secret_at(text, at);
        if (!secret || secret->from == secret->to) continue;
        redacted.append(text, copied, secret->from - copied).append(kRedacted);
        copied = secret->to;
        at = copied - 1;
    }
    return redacted.append(text, copied);
}

// The characters with Unicode's property Bidi_Control, and the separators of lines and paragraphs.
char32_t leading_layout_character(std::string_view text) {
    if (text.starts_with("\xd8\x9c")) return 0x061c;
    if (text.size() < 3 || text[0] != '\xe2' || (text[1] & 0xc0) != 0x80 || (text[2] & 0xc0) != 0x80) return 0;
    const char32_t code = 0x2000U | (text[1] & 0x3fU) << 6 | (text[2] & 0x3fU);
    const bool is_layout =
        code == 0x200e || code == 0x200f || (code >= 0x2028 && code <= 0x202e) || (code >= 0x2066 && code <= 0x2069);
    return is_layout ? code : 0;
}

}  // namespace sandstore
