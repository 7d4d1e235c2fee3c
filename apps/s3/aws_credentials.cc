#include "apps/s3/aws_credentials.h"

#include <cstdio>
#include <memory>
#include <stdexcept>

#include "apps/s3/aws_profile.h"
#include "net/curl/response_policy.h"
#include "net/curl/service_client.h"
#include "runtime/event_runtime.h"
#include "runtime/flags.h"
#include "runtime/input_text.h"
#include "runtime/json/strict_json.h"
#include "runtime/one_line.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kCredentialBytesMax = 64 << 10;
constexpr size_t kCredentialErrorBytesMax = 500;
constexpr uint64_t kCredentialTimeoutMs = 30'000;
constexpr const char* kEcsCredentialOrigin = "http://169.254.170.2";

std::string read_token_file(const std::string& path) {
    std::string error;
    const std::optional<std::string> token = read_text_file(path, kCredentialBytesMax, &error);
    if (!token) throw std::runtime_error(str_cat(path, ": ", error));
    return std::string(trim_blanks(*token));
}

// A source keeps its client, which remembers a Retry-After.
using KeyClient = std::shared_ptr<ServiceClient>;

std::string ask_for_keys(ServiceRequest request, const KeyClient& client) {
    request.timeout_ms = kCredentialTimeoutMs;
    ServiceResponse response = client->send(request);
    if (response.code == 200) return std::move(response.body);
    const std::string body = one_line(response.body.substr(0, kCredentialErrorBytesMax));
    throw std::runtime_error(str_cat(request.url, ": ", describe_failure(response), body.empty() ? "" : " ", body));
}

AwsKeys keys_in_json(std::string_view text, const char* token_field) {
    std::string error;  // It could quote a secret.
    const std::optional<Json::Value> json = parse_json(text, &error);
    if (!json || !json->isObject()) throw std::runtime_error("their source did not return a JSON object");
    const auto field = [&object = *json](const char* name) { return json_string(object, name).value_or(""); };
    return {field("AccessKeyId"), field("SecretAccessKey"), field(token_field),
            parse_xml_time(field("Expiration")).value_or(0)};
}

AwsKeys keys_of_profile() {
    AwsProfile profile = read_aws_profile();
    return {profile["aws_access_key_id"], profile["aws_secret_access_key"], profile["aws_session_token"]};
}

AwsKeys keys_of_process(const std::string& command) {
    // NOLINTNEXTLINE(bugprone-command-processor): the user's own profile gives this command line.
    FILE* output = ::popen(command.c_str(), "re");
    if (output == nullptr) throw std::runtime_error("cannot start the profile's credential_process");
    std::string text(kCredentialBytesMax, '\0');
    text.resize(std::fread(text.data(), 1, text.size(), output));
    if (::pclose(output) != 0) throw std::runtime_error("the profile's credential_process failed");
    return keys_in_json(text, "SessionToken");
}

AwsKeys keys_of_container(const std::string& url, const KeyClient& client) {
    Environment aws = process_environment();
    const std::string& token_file = aws["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"];
    const std::string token =
        token_file.empty() ? aws["AWS_CONTAINER_AUTHORIZATION_TOKEN"] : read_token_file(token_file);
    ServiceRequest request{.url = url, .is_direct = true};
    if (!token.empty()) request.headers["authorization"] = token;
    return keys_in_json(ask_for_keys(request, client), "Token");
}

AwsKeys keys_of_web_identity(AwsProfile role, const std::string& region, const KeyClient& client) {
    Environment aws = process_environment();
    std::string url = aws["AWS_ENDPOINT_URL_STS"].empty() ? aws["AWS_ENDPOINT_URL"] : aws["AWS_ENDPOINT_URL_STS"];
    // Other services answer STS requests at their S3 address. AWS does not.
    if (url.empty() || (url != aws["AWS_ENDPOINT_URL_STS"] && url.find(".amazonaws.com") != std::string::npos))
        url = str_cat("https://sts.", region, ".amazonaws.com", region.starts_with("cn-") ? ".cn" : "");
    const std::string& session = role["role_session_name"];
    const std::string form =
        str_cat("Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=", url_encode(role["role_arn"]),
                "&RoleSessionName=", url_encode(session.empty() ? "sandstore" : session),
                "&WebIdentityToken=", url_encode(read_token_file(role["web_identity_token_file"])));
    const Element reply = Element::parse(
        ask_for_keys({"POST", url, {{"content-type", "application/x-www-form-urlencoded"}}, form}, client), "");
    const Element& keys = reply["AssumeRoleWithWebIdentityResult"]["Credentials"];
    return {keys["AccessKeyId"].text, keys["SecretAccessKey"].text, keys["SessionToken"].text,
            parse_xml_time(keys["Expiration"].text).value_or(0)};
}

std::function<AwsKeys()> configured_source(const std::string& region, const std::string& ca_file) {
    Environment aws = process_environment();
    AwsProfile profile = read_aws_profile();
    if (const std::string& name = aws["AWS_PROFILE"]; !name.empty() && profile.empty())
        throw std::invalid_argument(
            str_cat("AWS_PROFILE: no profile ", one_line(name), " in the AWS config and credentials files"));
    if (!aws["AWS_WEB_IDENTITY_TOKEN_FILE"].empty()) {
        profile = {{"web_identity_token_file", aws["AWS_WEB_IDENTITY_TOKEN_FILE"]},
                   {"role_arn", aws["AWS_ROLE_ARN"]},
                   {"role_session_name", aws["AWS_ROLE_SESSION_NAME"]}};
    }
    if (profile.contains("web_identity_token_file"))
        return std::bind_front(keys_of_web_identity, profile, region, std::make_shared<ServiceClient>(ca_file));
    if (profile.contains("role_arn") || profile.contains("sso_role_name")) {
        throw std::invalid_argument(
            "the AWS profile assumes a role or uses SSO; use another one with `credential_process = aws configure "
            "export-credentials --profile NAME`");
    }
    if (profile.contains("aws_access_key_id")) return keys_of_profile;
    if (profile.contains("credential_process")) return std::bind_front(keys_of_process, profile["credential_process"]);
    const std::string& relative = aws["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"];
    const std::string url =
        relative.empty() ? aws["AWS_CONTAINER_CREDENTIALS_FULL_URI"] : kEcsCredentialOrigin + relative;
    if (!url.empty()) return std::bind_front(keys_of_container, url, std::make_shared<ServiceClient>(ca_file));
    return nullptr;
}

}  // namespace

std::shared_ptr<AwsCredentials> AwsCredentials::find(const std::string& region, const std::string& ca_file) {
    std::function<AwsKeys()> source = configured_source(region, ca_file);
    return source ? std::make_shared<AwsCredentials>(std::move(source)) : nullptr;
}

AwsKeys AwsCredentials::current() {
    const MutexLock lock(mutex_);
    const uint64_t now_us = SystemClock().wall_us();
    if (now_us < renew_at_us_) return keys_;
    try {
        AwsKeys fetched = fetch_();
        if (fetched.access_key.empty() || fetched.secret.empty())
            throw std::runtime_error("their source gave no access key or no secret key");
        keys_ = std::move(fetched);
    } catch (const std::runtime_error& why) {
        if (now_us >= keys_.expires_us)
            throw std::runtime_error(str_cat("cannot get credentials for the S3 service: ", why.what()));
    }
    renew_at_us_ = keys_.expires_us == 0 ? UINT64_MAX : now_us / 2 + keys_.expires_us / 2;
    return keys_;
}

void AwsCredentials::discard(const AwsKeys& refused) {
    const MutexLock lock(mutex_);
    if (keys_ != refused) return;
    keys_ = {};
    renew_at_us_ = 0;
}

}  // namespace sandstore::s3
