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
constexpr size_t kSlashedPasswordBytesMax = 160;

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

// Deciding by the start of a value keeps the time linear, whatever the text.
std::string_view start_of_value(std::string_view text, size_t from, size_t bytes_max) {
    const std::string_view start = text.substr(from, bytes_max);
    return start.substr(0, end_of_value(start, 0));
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
    const std::string_view bytes = start_of_value(text, at, kBareSecretBytesMin);
    // Base64 has slashes, but so has the rest of an object's key.
    const bool is_of_signing = is_end("signature") || is_end("-token") || is_end("key");
    const size_t length = is_of_signing ? bytes.size() : std::min(bytes.size(), bytes.find('/'));
    if (is_in_query(name)) return SecretSpan{at, end_of_value(text, at)};
    if (length < kBareSecretBytesMin) return std::nullopt;
    // A hexadecimal value or a UUID has no slash, so the key goes on after it, as in token=3f9a.../part-7.parquet.
    const size_t end = text.find_first_not_of("0123456789abcdef-", at);
    if (!is_of_signing && end != text.npos && text[end] == '/') return SecretSpan{at, end};
    return SecretSpan{at, end_of_value(text, at)};
}

// Keys such as api/shared/util.js stay readable.
std::optional<SecretSpan> share_link_at(std::string_view text, size_t at) {
    std::string_view before = text.substr(0, at);
    if (!take_last(&before, '/', "2f") || !ends_in_any_case(before, "shared")) return std::nullopt;
    before.remove_suffix(std::string_view("shared").size());
    if (!take_last(&before, '/', "2f") || !ends_in_any_case(before, "api")) return std::nullopt;
    const std::string_view start = start_of_value(text, at, kShareLinkBytesMin);
    if (start.size() < kShareLinkBytesMin || start.find('/') != start.npos) return std::nullopt;
    return SecretSpan{at, end_of_value(text, at)};
}

// Half of AWS's secret keys have a slash, which people do not encode when they paste one into a URL.
std::optional<SecretSpan> slashed_password_at(std::string_view text, size_t at) {
    const std::string_view start = text.substr(at, kSlashedPasswordBytesMax);
    const size_t digits = std::min(start.find_first_not_of("0123456789"), start.size());
    const std::string_view rest = start.substr(digits);
    if (digits > 1 && (rest.starts_with('/') || rest.starts_with("%2"))) return std::nullopt;  // A port.
    for (size_t bytes = 0; bytes < start.size(); ++bytes) {
        const char c = start[bytes];
        if (c == '@' || start.substr(bytes).starts_with("%40"))
            return bytes < kBareSecretBytesMin ? std::nullopt : std::optional(SecretSpan{at, at + bytes});
        if (!is_word_byte(c) && c != '/' && c != '+' && c != '=' && c != '%') break;
    }
    return std::nullopt;
}

std::optional<SecretSpan> url_password_at(std::string_view text, size_t at) {
    std::string_view scheme = text.substr(0, at);
    const bool is_encoded = !scheme.ends_with('/');
    if (!take_last(&scheme, '/', "2f")) return std::nullopt;
    take_last(&scheme, '/', "2f");  // A file's path has lost the second slash.
    if (!take_last(&scheme, ':', "3a")) return std::nullopt;
    SecretSpan password;
    for (size_t end = at + 1; end <= text.size() && text[end - 1] != ' ' && text[end - 1] != '/'; ++end) {
        std::string_view start = text.substr(0, end);
        if (is_encoded && take_last(&start, '/', "2f")) break;
        if (password.from == 0 && take_last(&start, ':', "3a")) {
            password.from = end;
        } else if (password.from != 0 && take_last(&start, '@', "40")) {
            password.to = start.size();
        }
    }
    if (password.to > password.from) return password;
    const bool has_user = password.from > at + std::string_view("C%3A").size();  // More than a drive letter.
    return has_user ? slashed_password_at(text, password.from) : std::nullopt;
}

std::optional<SecretSpan> authorization_at(std::string_view text, size_t at) {
    std::string_view scheme = text.substr(0, at);
    if (!take_last(&scheme, ' ', "20") || !(scheme.ends_with("Bearer") || scheme.ends_with("Basic")))
        return std::nullopt;
    const std::string_view start = start_of_value(text, at, kSessionTokenBytesMin);
    // A file may be called "Basic Accounting-Principles.pdf".
    const bool is_base64 = std::ranges::all_of(
        start, [](char c) { return is_alphanumeric(c) || c == '+' || c == '/' || c == '=' || c == '%'; });
    if (start.size() < kBareSecretBytesMin || (scheme.ends_with("Basic") && !is_base64)) return std::nullopt;
    return SecretSpan{at, end_of_value(text, at)};
}

size_t end_of_token(std::string_view text, size_t from) {
    while (from < text.size() && (is_word_byte(text[from]) || text[from] == '.' || text[from] == '%')) ++from;
    return from;
}

// Both the header and the claims of a JSON Web Token begin with an encoded brace and quotation mark.
std::optional<SecretSpan> web_token_at(std::string_view text, size_t at) {
    if (!text.substr(at).starts_with("eyJ")) return std::nullopt;
    size_t end = at + 1;
    for (; end < text.size() && is_word_byte(text[end]); ++end) {
        if (text.substr(end).starts_with("eyJ")) return std::nullopt;  // The search starts again there.
    }
    if (!text.substr(end).starts_with(".eyJ")) return std::nullopt;
    return SecretSpan{at, end_of_token(text, end)};
}

std::optional<SecretSpan> session_token_at(std::string_view text, size_t at) {
    const std::string_view start = text.substr(at, kSessionTokenBytesMin);
    if (!start.starts_with("ASIA") || start.size() < kSessionTokenBytesMin) return std::nullopt;
    const char separator = start[kSessionKeyIdBytes];
    if ((separator != '~' && separator != '%') || end_of_token(start, kSessionKeyIdBytes + 1) < start.size())
        return std::nullopt;
    return SecretSpan{at + kSessionKeyIdBytes + 1, end_of_token(text, at + kSessionKeyIdBytes + 1)};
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
    if (!found && text[at] == 'e') return web_token_at(text, at);
    return !found && text[at] == 'A' ? session_token_at(text, at) : found;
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
