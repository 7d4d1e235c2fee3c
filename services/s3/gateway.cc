#include "services/s3/gateway.h"

#include "services/s3/content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/import_operations.h"
#include "services/s3/minio_requests.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/conditions.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/redaction.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/request_checks.h"
#include "services/s3/sts.h"
#include "services/s3/website.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kKeysMax = 4096;

Counter& body_bytes(Dispatcher& dispatcher, const char* direction) {
    return dispatcher.metrics().counter("sandstore_s3_body_bytes_total", "Body bytes of S3 requests and responses.",
                                        {{"direction", direction}});
}

// To policy conditions, a console request is signed with Version 4, and a share link is a presigned URL.
Claim console_claim(const ConsoleCaller& caller, uint64_t wall_us) {
    Claim claim;
    claim.place = caller.shared_at_us == 0 ? "REST-HEADER" : "REST-QUERY-STRING";
    claim.access_key = caller.access_key;
    claim.time = amz_time(caller.shared_at_us == 0 ? wall_us : caller.shared_at_us);
    claim.scope = "console";
    return claim;
}

std::string_view region_of(const Claim& claim) {
    std::string_view scope = claim.scope;
    take_until(&scope, "/");
    return take_until(&scope, "/");
}

// The default rules also cover ListBuckets, STS, and a bucket that the page is about to create.
Task<> default_preflight(Call& call) {
    call.operation = "Preflight";
    try {
        co_await call.find_bucket(!call.request.bucket.empty(), true);
    } catch (const Error& error) {
        if (error.code != kNoSuchBucket) throw;
    }
    call.allow_origin();
    co_await preflight(call);
}

}  // namespace

Gateway::Gateway(ObjectStore& store, GatewayOptions options)
    : store_(store),
      options_(std::move(options)),
      dispatcher_(store.router().world().dispatcher),
      dialect_(store, options_.keeper.get(), options_.is_minio_server ? pb::DIALECT_MINIO : pb::DIALECT_AWS),
      requests_(from_big_endian(store.router().world().random(sizeof(requests_)))),
      received_bytes_(body_bytes(dispatcher_, "received")),
      sent_bytes_(body_bytes(dispatcher_, "sent")) {
    announce_operations();
}

bool Gateway::acts_as_minio(const Bucket* bucket) const {
    if (options_.is_minio_server) return true;
    return bucket != nullptr ? follows_minio(*bucket) : dialect_.last_known() == pb::DIALECT_MINIO;
}

std::string_view Gateway::signing_region(const Request& request) const {
    // A client that does not know the region yet signs ListBuckets and GetBucketLocation for us-east-1.
    const bool is_discovery = options_.region != "us-east-1" && request.method == "GET" && request.key.empty() &&
                              (request.bucket.empty() || request.subresource() == "location");
    return is_discovery || accepts_any_region() ? std::string_view() : options_.region;
}

// Without authentication on every port, a web page must not get to the data through the user's browser.
bool Gateway::serves_any_host(const Bucket* bucket) const {
    return options_.keeper && options_.keeper->options().required && acts_as_minio(bucket);
}

const pb::Bucket& Gateway::cors_of(const Bucket* bucket) const {
    if (bucket != nullptr && !bucket->settings.cors().empty()) return bucket->settings;
    return acts_as_minio(bucket) ? options_.default_cors : pb::Bucket::default_instance();
}

Task<> Gateway::serve_call(HttpExchange& exchange, const WebsiteOptions* sites) {
    std::string id = to_hex(big_endian(++requests_));
    if (sites == nullptr && is_sts_request(exchange, options_))
        co_return co_await serve_sts(*this, exchange, std::move(id));
    const uint64_t since_us = dispatcher_.now_us();
    Call call(*this, exchange, std::move(id));
    std::optional<Error> failure;
    try {
        const Task<> work = sites == nullptr ? dispatch(call) : serve_website(call, *sites);
        co_await work;
    } catch (const Error& error) {
        failure = error;
    }
    if (failure && failure->code != kObjectChanged && (failure->code == kInternalError || exchange.is_answered())) {
        dispatcher_.logger().write(LogLevel::kError, dispatcher_.wall_us(), "s3", "Request failed",
                                   {{"path", call.request.path}, {"error", failure->what()}});
    }
    if (failure) co_await call.refuse(*failure);
    if (!failure || failure->code != cluster::kOverloaded) errors_.note(call.operation, call.code(), dispatcher_);
    const bool has_deleted = !failure && call.operation == "DeleteBucket";
    // NoSuchBucket can also be about the source of a copy, and then the call has found its own bucket.
    const bool is_gone = has_deleted || (failure && failure->code == kNoSuchBucket && !call.bucket);
    const std::string& name = call.bucket ? call.bucket->settings.name() : call.request.bucket;
    if (is_gone) traffic_.forget(name);
    // A look at the usage must not make an idle bucket seem used.
    if (failure || call.operation != "GetBucketQuota")
        traffic_.count(name, is_gone ? nullptr : call.bucket.get(), call.code(), call.received_bytes(),
                       call.sent_bytes());
    measure(call, dispatcher_.now_us() - since_us);
}

Task<> Gateway::dispatch(Call& call) {
    RequestHead& head = call.exchange.head();
    if (!options_.is_minio_server && head.headers.contains("origin")) co_await dialect_.refresh();
    const ConsoleCaller* console = call.exchange.console_caller();
    const std::string_view domain = console == nullptr ? std::string_view(options_.domain) : "";
    Request& request = call.request = Request::parse(head.method, head.target, std::move(head.headers), domain);
    if (options_.needs_tls && !call.exchange.is_secure())
        fail(kInvalidRequest, "This port accepts only HTTPS (--tls=required).");
    if (const auto expected = request.headers.find(kExpectedClusterHeader); expected != request.headers.end()) {
        const std::string incarnation = options_.incarnation ? options_.incarnation() : "";
        if (incarnation.empty()) fail(cluster::kUnavailable, "This node has not joined a cluster yet.");
        if (expected->second != cluster_header_value(incarnation))
            fail({kWrongCluster, "WrongCluster"}, "This address belongs to another cluster than the request is for.");
    }
    std::optional<Claim> claim;
    if (console != nullptr) {
        claim = console_claim(*console, dispatcher_.wall_us());
    } else if (request.method != "OPTIONS") {  // A preflight has the URL that was signed for the request to come.
        claim = claim_of(&request, "", dispatcher_.wall_us());
        // A request for the cluster's own region need not wait for the root group to confirm the dialect.
        if (claim && !claim->scope.empty() && region_of(*claim) != options_.region) {
            if (!options_.is_minio_server) co_await dialect_.refresh();
            const std::string_view region = signing_region(request);
            if (!region.empty()) claim_of(&request, region, dispatcher_.wall_us());  // Throws the error for its kind.
        }
    }
    co_await call.log_in(std::move(claim));
    if (options_.keeper) call.pace_transfers();
    if (call.admit_console() && request.method == "OPTIONS") co_return co_await call.answer(kOk);
    if (request.method == "OPTIONS" && !cors_of(nullptr).cors().empty()) co_return co_await default_preflight(call);
    const Operation& operation = operation_of(request);
    call.operation = operation.name;
    check_conditions(request, operation.name);
    const bool needs_bucket = !request.bucket.empty() && operation.run != create_bucket;
    const bool only_reads =
        request.method == "GET" || request.method == "HEAD" || operation.run == preflight || operation.run == batch;
    co_await call.find_bucket(needs_bucket, only_reads);
    call.allow_origin();
    if (call.is_from_foreign_page()) co_await call.check_origin();
    check_expected_owner(request);
    check_import_header(call);
    apply_dialect(call);
    if (has_plus_signs(request)) co_await resolve_plus_signs(call);
    if (request.headers.contains("x-amz-copy-source")) co_await apply_dialect_to_copy_source(call);
    if (operation.check == Operation::kOnVersion) {
        const bool with_data = operation.run == get_object && request.method == "GET";
        const std::optional<pb::PartSelection> parts = parts_to_read(request);
        call.object = co_await call.open(call.bucket, request.key, call.version(), operation.action, with_data, parts);
    } else if (operation.check == Operation::kBefore && !call.may_identify_bucket() && !call.may_list_some_buckets()) {
        call.demand_right(operation.action);
    }
    // Tags and other attributes can change while the ETag stays, so these reads never answer "not modified".
    if (operation.check == Operation::kOnVersion && operation.run != get_object) is_wanted(request, "if-", call.object);
    // A form's fields replace the headers, which therefore must not ask for anything.
    check_request(&request, operation.run == post_object ? "PostObjectHeaders" : operation.name);
    check_directory_request(call);
    if (stores_new_checksum(request)) co_await demand_api_level(call, "A SHA512 or MD5 checksum");
    co_await operation.run(call);
}

std::shared_ptr<SigningKey> Gateway::prove(const Guest& guest, const Claim& claim, const Request& request) {
    std::vector<std::string> secrets;
    if (options_.keeper) secrets = options_.keeper->accepted_secrets(guest);
    if (!options_.keeper && options_.root && options_.root->id == claim.access_key)
        secrets = options_.root->accepted_secrets();
    if (secrets.empty() && options_.keeper && is_temporary_id(claim.access_key)) fail_for_key(kBadSessionToken);
    if (secrets.empty())
        fail({403, "InvalidAccessKeyId"}, "The AWS Access Key Id you provided does not exist in our records.",
             error_field("AWSAccessKeyId", claim.access_key));
    if (keys_.size() >= kKeysMax) keys_.clear();
    std::shared_ptr<SigningKey>& known = keys_[claim.access_key];
    for (const std::string& secret : secrets) {
        const bool is_known = known && known->scope == claim.scope && same_secret(known->secret, secret);
        const auto key = is_known ? known : std::make_shared<SigningKey>(secret, claim.scope);
        if (!claim.is_proven_by(*key)) continue;
        if (options_.keeper) options_.keeper->note_proven_secret(guest, secret);
        return known = key;
    }
    XmlWriter details;
    details.add_raw(error_field("AWSAccessKeyId", claim.access_key));
    if (dispatcher_.logger().enabled(LogLevel::kDebug)) {
        details.add("StringToSign", without_credentials(claim.texts[0], request))
            .add("CanonicalRequest", without_credentials(claim.canonical, request));
    }
    fail(kSignatureDoesNotMatch,
         "The request signature we calculated does not match the signature you provided. Check your key and signing "
         "method.",
         details.finish());
}

void Gateway::measure(const Call& call, uint64_t took_us) {
    Histogram*& durations = durations_[{call.operation, call.code()}];
    if (durations == nullptr) {
        durations =
            &dispatcher_.metrics().histogram("sandstore_s3_request_duration_seconds",
                                             "S3 request latency, from the request headers to the end of the response.",
                                             {{"op", std::string(call.operation)}, {"code", str_cat(call.code())}});
    }
    durations->observe_us(took_us);
    received_bytes_.add(call.received_bytes());
    sent_bytes_.add(call.sent_bytes());
}

}  // namespace sandstore::s3
