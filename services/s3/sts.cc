#include "services/s3/sts.h"

#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "runtime/request_trace.h"
#include "services/access/records.h"
#include "services/policy/vocabulary.h"
#include "services/s3/call.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kStsBodyBytesMax = 64 << 10;
constexpr size_t kSessionPolicyBytesMax = 4096;  // Without white space. AWS allows 2048.
constexpr size_t kSessionNameBytesMax = 128;
constexpr uint64_t kStsDefaultS = 3600;
constexpr std::string_view kStsNamespace = R"( xmlns="https://sts.amazonaws.com/doc/2011-06-15/")";
constexpr ErrorCode kStsValidation{400, "ValidationError"}, kStsTooLarge{400, "PackedPolicyTooLarge"},
    kStsBadPolicy{400, "MalformedPolicyDocument"};

class StsCall {
 public:
    StsCall(Gateway& gateway, HttpExchange& exchange, std::string id)
        : gateway_(gateway),
          exchange_(exchange),
          id_(std::move(id)),
          access_(gateway.options().keeper.get(), exchange, "s3") {
        access_.operation = "sts";
        if (access_.trace == nullptr) return;
        access_.trace->has_own_id = true;
        access_.trace->record.id = id_;
    }

    Task<> serve() {
        int code = kOk;
        std::string text;
        try {
            text = co_await run();
        } catch (const Error& error) {
            code = error.code.http;
            text = refuse(error);
        }
        if (exchange_.head().headers.contains("origin")) co_await gateway_.dialect().refresh();
        std::string headers = str_cat("Server: Sandstore\r\nContent-Type: text/xml\r\nCache-Control: no-store\r\n",
                                      "X-Content-Type-Options: nosniff\r\nx-amzn-RequestId: ", id_, "\r\n");
        if (const std::string_view origin = exchange_.head().header("origin"); !origin.empty())
            headers += cors_headers(gateway_.cors_of(nullptr), origin, exchange_.head().method, "");
        const size_t length = text.size();
        co_await exchange_.answer(code, headers, length, Payload(std::move(text)));
    }

 private:
    uint64_t wall_us() const { return gateway_.store().router().wall_us(); }
    std::string_view parameter(std::string_view name) const { return value_in(parameters_, name); }

    std::string refuse(const Error& error) {
        const bool is_ours = error.code.http >= kInternalError.http;
        const std::string message = one_line(error.what());
        const pb::Status status = make_status(is_ours ? pb::STATUS_UNAVAILABLE : pb::STATUS_EACCES, message);
        if (!access_.pass) access_.refuse(status);
        if (access_.outcome.code() == pb::STATUS_OK) access_.outcome = status;
        if (access_.trace != nullptr) {
            access_.trace->record.error = error.code.name;
            access_.trace->record.message = message;
        }
        XmlWriter xml;
        xml.open("ErrorResponse", kStsNamespace).open("Error").add("Type", is_ours ? "Receiver" : "Sender");
        const bool is_bad_key = is_among("InvalidAccessKeyId InvalidToken", error.code.name);
        xml.add("Code", is_bad_key ? std::string_view("InvalidClientTokenId") : error.code.name);
        return xml.add("Message", message).close().add("RequestId", id_).finish();
    }

    Task<std::string> run() {
        if (gateway_.options().needs_tls && !exchange_.is_secure())
            fail(kInvalidRequest, "This port accepts only HTTPS (--tls=required).");
        const std::optional<std::string> body = co_await exchange_.read_all(kStsBodyBytesMax);
        if (!body) fail(kStsValidation, str_cat("The request must not exceed ", kStsBodyBytesMax, " bytes."));
        read_parameters(exchange_.head().query());
        read_parameters(*body);
        const std::string action(parameter("Action"));
        if (!is_among("AssumeRole AssumeRoleWithWebIdentity GetCallerIdentity", action))
            fail({400, "InvalidAction"},
                 "The Action must be AssumeRole, AssumeRoleWithWebIdentity or GetCallerIdentity.");
        if (access_.keeper == nullptr)
            fail(kInvalidRequest, "STS requires authentication: start the nodes with --cluster-key-file.");
        access_.operation = action;
        if (access_.trace != nullptr) access_.trace->record.operation = action;
        if (action == "AssumeRoleWithWebIdentity") {
            co_await assume_web_identity();
        } else {
            co_await authenticate(*body);
            action == "AssumeRole" ? assume_role() : describe_caller();
        }
        const std::string response = action + "Response", result = action + "Result";
        XmlWriter xml;
        xml.open(response, kStsNamespace).open(result).add_raw(result_.finish()).close();
        co_return xml.open("ResponseMetadata").add("RequestId", id_).finish();
    }

    // A parameter that is ignored, such as PolicyArns or TokenCode, could have been meant to restrict the key.
    void read_parameters(std::string_view text) {
        for (std::string_view pair : list_in(text, "&")) {
            const std::string name = form_decode(take_until(&pair, "="));
            const bool is_known = is_among(
                "Action Version RoleArn RoleSessionName DurationSeconds Policy WebIdentityToken "
                "WebIdentityAccessToken ProviderId ExternalId SourceIdentity MinimumSessionTokenSize",
                name);
            if (!is_known && (pair.empty() || name.starts_with("Tags.") || name.starts_with("TransitiveTagKeys.")))
                continue;
            if (!is_known)
                fail(kStsValidation,
                     str_cat("The parameter ", url_encode(name.substr(0, kSessionNameBytesMax)), " is not supported."));
            const std::string value = form_decode(pair);
            if (parameters_.emplace(name, value).first->second != value)
                fail(kStsValidation, str_cat("The parameter ", name, " has two values."));
        }
    }

    Task<> authenticate(const std::string& body) {
        const RequestHead& head = exchange_.head();
        Request request = Request::parse(head.method, head.target, head.headers, "");
        const Claim claim = claim_of_sts(&request, body, wall_us());
        access_.guest.access_key = key_with_token(claim.access_key, request.header("x-amz-security-token"));
        const pb::Status known = co_await access_.await_identities();
        demand(known);
        gateway_.prove(access_.guest, claim, request);
    }

    // Issuing a key needs no permission, but a Deny of `action` applies.
    const Account& admit(std::string_view action) {
        Need need;
        need.door = "iam";
        need.changes = !action.empty();
        if (need.changes) need.not_denied.push_back({std::string(action)});
        const pb::Status status = access_.admit(need);
        access_.pass->event.request = id_;
        access_.pass->event.action = action;
        if (status.code() == pb::STATUS_EPERM) fail_for_key(status.message());
        if (status.code() == pb::STATUS_EACCES) fail(kAccessDenied, status.message());
        if (status.code() == pb::STATUS_RESOURCE_EXHAUSTED) fail({400, "Throttling"}, status.message());
        demand(status);
        return *access_.pass->account;
    }

    void describe_caller() {
        const Account& account = admit("");
        result_.add("Arn", account.principal).add("UserId", account.caller.name()).add("Account", "000000000000");
    }

    void assume_role() {
        const Account& account = admit("sts:AssumeRole");
        if (account.is_temporary) fail(kAccessDenied, "A temporary key cannot obtain another one. Use its parent.");
        KeyGrant grant = access_.keeper->temporary_keys().grant_of(access_.guest.access_key, wall_us());
        grant.expires_us = account.expires_us;
        describe_key(issue(std::move(grant)));
    }

    Task<> assume_web_identity() {
        const std::string token(trimmed(parameter("WebIdentityToken")));
        WebIdentity identity = co_await access_.keeper->providers()->verify(token);
        access_.guest.subject = identity.grant.subject;
        const pb::Status& status = identity.status;
        if (status.reason() == pb::Status::TOKEN_EXPIRED) fail({400, "ExpiredTokenException"}, status.message());
        if (status.code() == pb::STATUS_EPERM) fail({400, "InvalidIdentityToken"}, status.message());
        if (status.code() == pb::STATUS_EACCES) fail(kAccessDenied, status.message());
        if (status.code() != pb::STATUS_OK) fail({503, "IDPCommunicationError"}, status.message());
        if (identity.lifetime_us != 0) identity.grant.expires_us = wall_us() + identity.lifetime_us;
        const TemporaryKeys::Key& key = issue(std::move(identity.grant));
        access_.guest.access_key = key.token;
        admit("sts:AssumeRoleWithWebIdentity");
        describe_key(key);
        result_.add("SubjectFromWebIdentityToken", one_line(identity.subject));
        result_.add("Provider", one_line(identity.issuer)).add("Audience", identity.audience);
    }

    Json::Value session_policy() const {
        if (!parameters_.contains("Policy")) return {};
        std::string error;
        std::optional<Policy> policy = parse_policy(parameter("Policy"), PolicyKind::kIdentity, &error);
        if (!policy) fail(kStsBadPolicy, error);
        Json::Value document = parse_json(parameter("Policy"), &error).value();
        if (const size_t bytes = json_line(document).size(); bytes > kSessionPolicyBytesMax)
            fail(kStsTooLarge,
                 str_cat("The policy has ", bytes, " bytes without white space (limit ", kSessionPolicyBytesMax, ")."));
        // An Allow that can never match only grants less, and catalogs write such ones for other services.
        std::erase_if(policy->statements, [](const PolicyStatement& statement) {
            return !statement.denies && !statement.actions.negated && !statement.resources.negated &&
                   statement.conditions.empty();
        });
        error = problem_with_vocabulary(*policy);
        if (!error.empty()) fail(kStsBadPolicy, error);
        return document;
    }

    // The request can shorten the grant's life, but not extend it.
    const TemporaryKeys::Key& issue(KeyGrant grant) const {
        const uint64_t asked_s = parameters_.contains("DurationSeconds")
                                     ? whole_number(parameter("DurationSeconds")).value_or(0)
                                     : kStsDefaultS;
        if (asked_s == 0) fail(kStsValidation, "DurationSeconds must be a positive whole number.");
        const uint64_t lifetime_us = std::min(asked_s, kTemporaryKeyMaxUs / kSecondUs) * kSecondUs;
        grant.expires_us = whole_seconds(std::min(grant.expires_us, wall_us() + lifetime_us));
        grant.policy = session_policy();
        grant.is_from_sts = true;
        const TemporaryKeys& keys = access_.keeper->temporary_keys();
        const TemporaryKeys::Key* key = keys.find(keys.issue(grant));
        if (key == nullptr)
            fail(kStsTooLarge,
                 str_cat("The policy and the groups do not fit a session token of ", kSessionTokenBytesMax, " bytes."));
        return *key;
    }

    void describe_key(const TemporaryKeys::Key& key) {
        const std::string_view id = key_id_of(key.token);
        const std::string session = url_encode(parameter("RoleSessionName").substr(0, kSessionNameBytesMax));
        std::string expiry = xml_time(key.grant.expires_us);
        expiry.replace(expiry.find('.'), std::string::npos, "Z");
        access_.pass->event.subject = str_cat(id, ":", session, " until ", expiry);
        result_.open("Credentials").add("AccessKeyId", id).add("SecretAccessKey", key.secret);
        result_.add("SessionToken", key.token).add("Expiration", expiry).close();
        result_.open("AssumedRoleUser")
            .add("Arn", key.account.principal)
            .add("AssumedRoleId", str_cat(id, ":", session))
            .close();
    }

    Gateway& gateway_;
    HttpExchange& exchange_;
    const std::string id_;
    RequestAccess access_;
    Fields parameters_;
    XmlWriter result_;
};

}  // namespace

bool is_sts_request(HttpExchange& exchange, const GatewayOptions& options) {
    const RequestHead& head = exchange.head();
    if (head.path() != "/" || (head.method != "POST" && head.method != "GET")) return false;
    try {
        const Request request = Request::parse(head.method, head.target, head.headers, options.domain);
        const bool is_form =
            head.method == "POST" && head.header("content-type").starts_with("application/x-www-form-urlencoded");
        return request.bucket.empty() && (is_form || request.query.contains("Action"));
    } catch (const Error&) {
        return false;
    }
}

Task<> serve_sts(Gateway& gateway, HttpExchange& exchange, std::string request_id) {
    StsCall call(gateway, exchange, std::move(request_id));
    co_await call.serve();
}

}  // namespace sandstore::s3
