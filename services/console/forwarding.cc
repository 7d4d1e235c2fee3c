// Requests that continue in the S3 or search front end, which authorizes, limits and audits them like its own.
#include "services/console/handlers.h"
#include "services/s3/protocol/request.h"
#include "services/s3/setting_condition.h"

namespace sandstore::console {
namespace {

void prepare_forwarding(Call& call, std::string target, uint64_t shared_at_us) {
    RequestHead& head = call.exchange.head();
    head.target = std::move(target);
    head.headers.erase("authorization");
    head.headers.erase("cookie");
    call.exchange.set_console_caller({call.guest.access_key, call.guest.route, shared_at_us, call.guest.session});
}

// A node that is cut off has accepted the session provisionally, and only with a Gatekeeper do the others check it.
Task<> confirm_session(Call& call) {
    if (call.guest.session == 0) co_return;
    const Awaited<pb::Status> confirmed;
    call.api.options.sessions->confirm(call.guest.access_key, call.guest.session, confirmed.callback());
    const pb::Status status = co_await confirmed;
    if (status.code() == pb::STATUS_EPERM) fail(kUnauthorized, status.message());
    demand_ok(status);
}

// S3 refuses any condition that this leaves in place.
void pass_setting_condition(Call& call) {
    Fields& headers = call.exchange.head().headers;
    const bool creates_bucket = call.query.empty() && call.method() == "PUT";
    const bool changes_setting =
        call.query.size() == 1 && !call.only_reads() &&
        s3::is_among("cors lifecycle notification policy quota tagging versioning website", call.query.begin()->first);
    if (changes_setting && headers.contains("if-match")) {
        headers[s3::kSettingMatch] = headers.extract("if-match").mapped();
    } else if ((changes_setting || creates_bucket) && call.header("if-none-match") == "*") {
        headers.erase("if-none-match");
        headers[s3::kSettingMatch] = s3::kSettingAbsent;
    }
}

// `key` is empty for the bucket itself.
Task<> forward_to_s3(Call& call, const std::string& key, uint64_t shared_at_us) {
    if (!s3::is_bucket_name(call.name)) fail({400, "InvalidBucketName"}, "The specified bucket is not valid.");
    if (call.header("x-amz-content-sha256").starts_with("STREAMING-"))
        fail(cluster::kInvalidArgument, "aws-chunked bodies are accepted only on the S3 port");
    const bool is_inline = call.flag("inline");
    bool is_content = !key.empty() && call.only_reads();
    std::string query;
    for (const auto& [name, value] : call.query) {
        if (!key.empty() && (name == "key" || name == "inline")) continue;
        // S3 ignores parameters that it does not know, so that a mistyped one could delete a bucket or an object.
        if (!s3::is_subresource(name) &&
            !s3::is_among("continuation-token delimiter encoding-type fetch-owner key-marker list-type marker max-keys "
                          "max-parts max-uploads part-number-marker partNumber prefix start-after upload-id-marker "
                          "version-id-marker versionId",
                          name)) {
            fail(cluster::kInvalidArgument, "unknown parameter " + displayed(name));
        }
        str_append(&query, "&", name, "=", s3::url_encode(value));
        if (s3::is_subresource(name)) is_content = false;
    }
    if (is_content) {
        const Presentation shown = presentation_of(key, is_inline);
        str_append(&query, "&response-cache-control=no-store&response-content-type=", s3::url_encode(shown.type),
                   "&response-content-disposition=", s3::url_encode(shown.disposition));
    }
    if (!query.empty()) query[0] = '?';
    co_await confirm_session(call);
    if (!call.only_reads()) call.api.options.on_bucket_change();
    prepare_forwarding(call, str_cat("/", call.name, "/", s3::url_encode(key, true), query), shared_at_us);
    co_await call.api.gateway.serve(call.exchange);
}

}  // namespace

Task<> forward_bucket(Call& call) {
    call.parse_query();
    pass_setting_condition(call);
    const std::string no_key;
    co_await forward_to_s3(call, no_key, 0);
}

Task<> forward_object(Call& call) {
    call.parse_query();
    return forward_shared_object(call, 0);
}

Task<> forward_shared_object(Call& call, uint64_t shared_at_us) {
    const std::string key = call.required("key");
    co_await forward_to_s3(call, key, shared_at_us);
}

Task<> forward_feeds(Call& call) {
    co_await confirm_session(call);
    prepare_forwarding(call, "/?feeds", 0);
    co_await call.api.gateway.serve(call.exchange);
}

Task<> forward_search(Call& call) {
    constexpr std::string_view kPrefix = "/api/search";
    co_await confirm_session(call);
    prepare_forwarding(call, call.exchange.head().target.substr(kPrefix.size()), 0);
    co_await call.api.options.search(call.exchange);
}

}  // namespace sandstore::console
