#include "services/s3/protocol/signature.h"

#include <openssl/hmac.h>

#include <algorithm>

#include "runtime/text/base64.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kSkewUs = 15 * 60 * kSecondUs;
constexpr std::string_view kInHeader = "REST-HEADER", kInQuery = "REST-QUERY-STRING";
constexpr ErrorCode kBadHeader{400, "AuthorizationHeaderMalformed"};
constexpr ErrorCode kBadQuery{400, "AuthorizationQueryParametersError"};

std::string derive(const std::string& secret, std::string_view scope) {
    std::string key = "AWS4" + secret;
    while (!scope.empty()) key = Signer(key).sign(take_until(&scope, "/"));
    return key;
}

uint64_t time_in_headers(const Request& request, uint64_t wall_us) {
    const std::string_view text = request.header(request.headers.contains("x-amz-date") ? "x-amz-date" : "date");
    std::optional<uint64_t> time = parse_amz_time(text);
    if (!time) time = parse_http_time(text);
    if (!time) fail(kAccessDenied, "AWS authentication requires a valid Date or x-amz-date header");
    if (*time + kSkewUs >= wall_us && *time <= wall_us + kSkewUs) return *time;
    fail({403, "RequestTimeTooSkewed"}, "The difference between the request time and the current time is too large.",
         XmlWriter()
             .add("RequestTime", amz_time(*time))
             .add("ServerTime", xml_time(wall_us))
             .add("MaxAllowedSkewMilliseconds", kSkewUs / 1000)
             .finish());
}

// SDKs presign the CRC of an empty body, which is zero, whatever is sent later.
bool is_crc_of_nothing(std::string_view name, std::string_view value) {
    return name.starts_with("x-amz-checksum-crc") && value.find_first_not_of("A=") == std::string_view::npos;
}

void make_headers_of_parameters(Request* request) {
    for (const auto& [parameter, value] : request->query) {
        const std::string name = lower_case(parameter);
        if (!name.starts_with("x-amz-") || is_crc_of_nothing(name, value)) continue;
        if (name == "x-amz-sdk-checksum-algorithm") {
            checksum_called(value);  // As a header it would require a checksum, which a URL need not have.
        } else if (!is_among("algorithm credential date expires signature signedheaders", name.substr(6))) {
            // The signed header decides how the body is verified.
            if (name != "x-amz-content-sha256" || !request->headers.contains(name)) request->headers[name] = value;
        }
    }
}

[[noreturn]] void fail_expired(uint64_t expires_us, uint64_t wall_us) {
    fail(kAccessDenied, "Request has expired",
         error_field("Expires", xml_time(expires_us)) + error_field("ServerTime", xml_time(wall_us)));
}

// --- Version 4

void read_credential(std::string_view text, std::string_view region, ErrorCode malformed, Claim* claim,
                     std::string_view service = "s3") {
    claim->access_key = take_until(&text, "/");
    claim->scope = text;
    const std::string_view day = take_until(&text, "/");
    const std::string_view named = take_until(&text, "/");
    if (claim->access_key.empty() || take_until(&text, "/") != service || text != "aws4_request")
        fail(malformed, str_cat("The Credential must be KEY/YYYYMMDD/REGION/", service, "/aws4_request."));
    if (day != claim->time.substr(0, 8)) fail(malformed, "The Credential date does not match the request date.");
    if (named == region || region.empty()) return;
    fail(malformed, str_cat("The region '", url_encode(named), "' is wrong; expecting '", region, "'"),
         XmlWriter().add("Region", region).finish(), str_cat("x-amz-bucket-region: ", region, "\r\n"));
}

std::string canonical_request_with(const Request& request, std::string_view path, std::string_view query,
                                   std::string_view signed_headers, std::string_view payload) {
    std::string text = str_cat(request.method, "\n", path, "\n", query, "\n");
    for (const std::string_view name : list_in(signed_headers, ";")) {
        text.append(name) += ':';
        const std::string_view value = trimmed(request.header(name));
        // A session token is long and has no blanks, so it is copied at once.
        const size_t plain_bytes = std::min({value.find(' '), value.find('\t'), value.size()});
        text.append(value.substr(0, plain_bytes));
        for (const char c : value.substr(plain_bytes)) {
            const bool is_blank = c == ' ' || c == '\t';
            if (!is_blank || text.back() != ' ') text += is_blank ? ' ' : c;
        }
        text += '\n';
    }
    str_append(&text, "\n", signed_headers, "\n", payload);
    return text;
}

// S3 signs the first value of a repeated parameter. The SDKs' signers sign all of them, sorted by name and value.
// MinIO's leave the values of one name in the order of the URL.
std::vector<std::string> canonical_queries(const Request& request) {
    std::vector<std::string> queries = {canonical_query(request.query)};
    if (request.repeated_parameters.empty()) return queries;
    std::vector<std::pair<std::string, std::string>> pairs = request.repeated_parameters;
    pairs.insert(pairs.begin(), request.query.begin(), request.query.end());
    std::erase_if(pairs, [](const auto& pair) { return pair.first == "X-Amz-Signature"; });
    for (auto& [name, value] : pairs) {
        name = url_encode(name);
        value = url_encode(value);
    }
    const auto add_query = [&] {
        std::string& all = queries.emplace_back();
        for (const auto& [name, value] : pairs) str_append(&all, all.empty() ? "" : "&", name, "=", value);
    };
    std::ranges::stable_sort(pairs, {}, &decltype(pairs)::value_type::first);
    add_query();
    if (std::ranges::is_sorted(pairs)) return queries;
    std::ranges::sort(pairs);
    add_query();
    return queries;
}

// An x-amz- header that somebody has added would turn a signed PUT into a copy of anything the signer may read.
void add_texts(const Request& request, std::string_view signed_headers, std::string_view payload, Claim* claim) {
    const std::vector<std::string_view> names = list_in(signed_headers, ";");
    if (std::ranges::adjacent_find(names, std::greater_equal()) != names.end()) {
        fail(kSignatureDoesNotMatch, "SignedHeaders must be sorted, and name each header once.");
    }
    if (!std::ranges::binary_search(names, "host")) fail(kAccessDenied, "The Host header must be signed.");
    for (const auto& [name, value] : request.headers) {
        const bool is_payload = name == "x-amz-content-sha256" && value == payload;
        if (!name.starts_with("x-amz-") || is_payload || std::ranges::binary_search(names, name)) continue;
        fail(kAccessDenied, "There were headers present in the request which were not signed",
             XmlWriter().add("HeadersNotSigned", name).finish());
    }
    const std::vector<std::string> queries = canonical_queries(request);
    // A presigned URL may carry the payload's hash, and clients differ in whether they sign it as the payload.
    const std::string_view hash = claim->place == kInQuery ? request.parameter("X-Amz-Content-Sha256") : "";
    const auto add_path = [&](std::string_view path) {
        for (const std::string& query : queries) {
            std::string canonical = canonical_request_with(request, path, query, signed_headers, payload);
            claim->texts.push_back(string_to_sign(claim->time, claim->scope, canonical));
            if (claim->canonical.empty()) claim->canonical = std::move(canonical);
            if (hash.empty() || hash == payload || request.headers.contains("x-amz-content-sha256")) continue;
            claim->texts.push_back(string_to_sign(claim->time, claim->scope,
                                                  canonical_request_with(request, path, query, signed_headers, hash)));
        }
    };
    add_path(request.path);
    if (const std::string usual = url_encode(url_decode(request.path), true); usual != request.path) add_path(usual);
    if (request.key_with_spaces.empty()) return;
    const size_t before = claim->texts.size();
    add_path(url_encode(form_decode(request.path), true));
    claim->texts_with_spaces = claim->texts.size() - before;
}

Claim in_header(const Request& request, std::string_view words, std::string_view region, uint64_t wall_us,
                std::string_view service = "s3") {
    Fields parts;
    for (std::string_view part : list_in(words, ",")) {
        const std::string_view name = take_until(&part, "=");
        parts.emplace(name, part);
    }
    if (parts.size() != 3 || !parts.contains("SignedHeaders") || !parts.contains("Signature")) {
        fail(kBadHeader, "The Authorization header requires Credential, SignedHeaders and Signature.");
    }
    Claim claim;
    claim.place = kInHeader;
    claim.time = amz_time(time_in_headers(request, wall_us));
    claim.signature = parts["Signature"];
    read_credential(parts["Credential"], region, kBadHeader, &claim, service);
    const std::string_view payload = request.header("x-amz-content-sha256");
    if (payload.empty()) fail(kInvalidRequest, "Missing required header for this request: x-amz-content-sha256");
    add_texts(request, parts["SignedHeaders"], payload, &claim);
    return claim;
}

Claim in_query(const Request& request, std::string_view region, uint64_t wall_us) {
    Claim claim;
    claim.place = kInQuery;
    claim.time = request.parameter("X-Amz-Date");
    claim.signature = request.parameter("X-Amz-Signature");
    const std::optional<uint64_t> time = parse_amz_time(claim.time);
    const std::string_view signed_headers = request.parameter("X-Amz-SignedHeaders");
    if (request.parameter("X-Amz-Algorithm") != kAlgorithm || !time || claim.signature.empty() ||
        signed_headers.empty()) {
        fail(kBadQuery,
             "A presigned URL requires X-Amz-Algorithm, -Credential, -Signature, -Date, -SignedHeaders and -Expires.");
    }
    const uint64_t expires_s = whole_number(request.parameter("X-Amz-Expires")).value_or(0);
    if (expires_s == 0 || expires_s > kExpiresMaxS) fail(kBadQuery, "X-Amz-Expires must be 1 to 604800 seconds.");
    read_credential(request.parameter("X-Amz-Credential"), region, kBadQuery, &claim);
    if (*time > wall_us + kSkewUs) fail(kAccessDenied, "Request is not valid yet");
    if (*time + expires_s * kSecondUs < wall_us) fail_expired(*time + expires_s * kSecondUs, wall_us);
    const bool signs_payload = signed_headers.find("x-amz-content-sha256") != std::string_view::npos;
    add_texts(request, signed_headers, signs_payload ? request.header("x-amz-content-sha256") : kUnsignedPayload,
              &claim);
    return claim;
}

// --- Version 2

Claim of_version_2(const Request& request, std::string_view place, std::string_view access_key,
                   std::string_view signature, std::string_view date) {
    std::string text = str_cat(request.method, "\n", request.header("content-md5"), "\n",
                               request.header("content-type"), "\n", date, "\n");
    for (const auto& [name, value] : request.headers) {
        if (!name.starts_with("x-amz-")) continue;
        if (name.find_first_of(":\n") != std::string::npos || value.find('\n') != std::string::npos)
            fail(kInvalidArgument, "A header contains a line break or has an invalid name.");
        str_append(&text, name, ":", value, "\n");
    }
    str_append(&text, request.is_virtual_host ? "/" + request.bucket : "", request.path);
    std::string query;
    for (const auto& [name, value] : request.query) {
        if (!is_subresource(name) && name != "partNumber" && name != "versionId" && !name.starts_with("response-"))
            continue;
        // One parameter could swallow the next, and with it the version or the upload that was meant.
        if (name.find_first_of("&=") != std::string::npos || value.find('&') != std::string::npos)
            fail(kInvalidArgument, "A query parameter that contains & requires Signature Version 4.");
        str_append(&query, query.empty() ? "?" : "&", name, value.empty() ? "" : "=", value);
    }
    Claim claim{place, std::string(access_key), "", "", std::string(signature), {text + query}, text + query};
    if (request.key.empty() && !text.ends_with('/')) claim.texts.push_back(text + "/" + query);
    return claim;
}

// --- For who signs

std::string scope_at(std::string_view time, const Credential& who) {
    return str_cat(time.substr(0, 8), "/", who.region, "/s3/aws4_request");
}

std::string header_names(const Request& request) {
    std::string names;
    for (const auto& [name, value] : request.headers) str_append(&names, names.empty() ? "" : ";", name);
    return names;
}

std::string signature_of(const Request& request, std::string_view payload, std::string_view time,
                         const Credential& who) {
    SigningKey key(who.secret, scope_at(time, who));
    const std::string canonical = canonical_request(request, request.path, header_names(request), payload);
    return to_hex(key.signer.sign(string_to_sign(time, key.scope, canonical)));
}

}  // namespace

SigningKey::SigningKey(std::string of_secret, std::string of_scope)
    : secret(std::move(of_secret)), scope(std::move(of_scope)), signer(derive(secret, scope)) {}

bool Claim::is_proven_by(SigningKey& key) const {
    return std::ranges::any_of(texts, [&](std::string_view text) {
        if (!scope.empty()) return same_secret(to_hex(key.signer.sign(text)), signature);
        std::string mac(names_of(pb::CHECKSUM_SHA1).bytes, '\0');
        return HMAC(EVP_sha1(), key.secret.data(), static_cast<int>(key.secret.size()), bytes_of(text), text.size(),
                    bytes_of(mac), nullptr) != nullptr &&
               same_secret(base64_encode(mac), signature);
    });
}

bool Claim::has_plus_as_space(SigningKey& key) const {
    return std::any_of(texts.end() - static_cast<ptrdiff_t>(texts_with_spaces), texts.end(),
                       [&](std::string_view text) { return same_secret(to_hex(key.signer.sign(text)), signature); });
}

std::optional<Claim> claim_of(Request* request, std::string_view region, uint64_t wall_us) {
    const Fields& query = request->query;
    const bool is_presigned =
        query.contains("X-Amz-Algorithm") || query.contains("X-Amz-Credential") || query.contains("X-Amz-Signature");
    const bool is_old = query.contains("AWSAccessKeyId");
    std::string_view words = request->header("authorization");
    if (is_presigned + is_old + !words.empty() > 1) fail(kInvalidArgument, "Only one auth mechanism allowed");
    if (is_presigned) {
        const Claim claim = in_query(*request, region, wall_us);
        make_headers_of_parameters(request);
        return claim;
    }
    if (is_old) {
        const std::string_view expires = request->parameter("Expires");
        const uint64_t expires_s = whole_number(expires).value_or(0);
        if (expires_s < wall_us / kSecondUs) fail_expired(expires_s * kSecondUs, wall_us);
        make_headers_of_parameters(request);
        std::string signature(request->parameter("Signature"));
        std::ranges::replace(signature, ' ', '+');  // Base64 has no spaces: the client did not encode a plus.
        return of_version_2(*request, kInQuery, request->parameter("AWSAccessKeyId"), signature, expires);
    }
    if (words.empty()) {
        make_headers_of_parameters(request);
        return std::nullopt;
    }
    const std::string_view scheme = take_until(&words, " ");
    if (scheme == kAlgorithm) {
        Claim claim = in_header(*request, words, region, wall_us);
        make_headers_of_parameters(request);
        return claim;
    }
    if (scheme.starts_with("AWS4-ECDSA")) fail(kNotImplemented, "Signature Version 4A is not implemented.");
    if (scheme != "AWS" || words.find(':') == std::string_view::npos)
        fail(kInvalidArgument, "Unsupported Authorization Type");
    time_in_headers(*request, wall_us);
    make_headers_of_parameters(request);  // Version 2 signs them only as headers.
    const std::string_view access_key = take_until(&words, ":");
    return of_version_2(*request, kInHeader, access_key, words,
                        request->headers.contains("x-amz-date") ? "" : request->header("date"));
}

Claim claim_of_sts(Request* request, std::string_view body, uint64_t wall_us) {
    std::string_view words = request->header("authorization");
    if (take_until(&words, " ") != kAlgorithm)
        fail({403, "MissingAuthenticationToken"},
             "This action requires Signature Version 4 in the Authorization header.");
    request->headers["x-amz-content-sha256"] = sha256_hex(body);
    return in_header(*request, words, "", wall_us, "sts");
}

std::optional<Claim> claim_of_form(const Fields& fields, std::string_view region) {
    const bool is_old = fields.contains("awsaccesskeyid");
    if (!is_old && !fields.contains("x-amz-credential") && !fields.contains("policy")) return std::nullopt;
    Claim claim;
    claim.place = "POST";
    claim.form_token = value_in(fields, "x-amz-security-token");
    claim.signature = value_in(fields, is_old ? "signature" : "x-amz-signature");
    claim.texts.emplace_back(value_in(fields, "policy"));
    if (claim.signature.empty() || claim.texts[0].empty())
        fail(kInvalidArgument, "The form requires a policy and its signature.");
    claim.access_key = value_in(fields, "awsaccesskeyid");
    if (is_old) return claim;
    claim.time = value_in(fields, "x-amz-date");
    if (value_in(fields, "x-amz-algorithm") != kAlgorithm || !parse_amz_time(claim.time)) {
        fail(kInvalidArgument, "The form requires x-amz-algorithm and x-amz-date.");
    }
    read_credential(value_in(fields, "x-amz-credential"), region, kInvalidArgument, &claim);
    return claim;
}

std::string canonical_query(const Fields& query) {
    Fields encoded;
    for (const auto& [name, value] : query) {
        if (name != "X-Amz-Signature") encoded[url_encode(name)] = url_encode(value);
    }
    std::string text;
    for (const auto& [name, value] : encoded) str_append(&text, text.empty() ? "" : "&", name, "=", value);
    return text;
}

std::string canonical_request(const Request& request, std::string_view path, std::string_view signed_headers,
                              std::string_view payload) {
    return canonical_request_with(request, path, canonical_query(request.query), signed_headers, payload);
}

std::string string_to_sign(std::string_view time, std::string_view scope, std::string_view canonical) {
    return str_cat(kAlgorithm, "\n", time, "\n", scope, "\n", sha256_hex(canonical));
}

std::string sign(Request* request, std::string_view body, const Credential& who, uint64_t wall_us) {
    const std::string time = request->headers["x-amz-date"] = amz_time(wall_us);
    std::string& payload = request->headers["x-amz-content-sha256"];
    if (payload != kUnsignedPayload) payload = sha256_hex(body);
    request->headers.emplace("authorization", str_cat(kAlgorithm, " Credential=", who.access_key, "/",
                                                      scope_at(time, who), ", SignedHeaders=", header_names(*request),
                                                      ", Signature=", signature_of(*request, payload, time, who)));
    return str_cat(request->path, request->query.empty() ? "" : "?", canonical_query(request->query));
}

std::string presign(Request request, uint64_t expires_s, const Credential& who, uint64_t wall_us) {
    const std::string time = request.query["X-Amz-Date"] = amz_time(wall_us);
    request.query["X-Amz-Algorithm"] = kAlgorithm;
    request.query["X-Amz-Credential"] = str_cat(who.access_key, "/", scope_at(time, who));
    request.query["X-Amz-Expires"] = str_cat(expires_s);
    request.query["X-Amz-SignedHeaders"] = header_names(request);
    return str_cat(request.path, "?", canonical_query(request.query),
                   "&X-Amz-Signature=", signature_of(request, kUnsignedPayload, time, who));
}

}  // namespace sandstore::s3
