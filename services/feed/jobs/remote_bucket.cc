#include "services/feed/jobs/remote_bucket.h"

#include <algorithm>
#include <exception>
#include <utility>
#include <vector>

#include "runtime/async/job_runner.h"
#include "runtime/features/replication.h"
#include "runtime/hex.h"
#include "runtime/planted.h"
#include "runtime/text/base64.h"
#include "runtime/text/utf8.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/sent_objects.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/cluster_header.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr uint64_t kRemoteResponseBytesMax = 4 << 20;
constexpr uint64_t kRemoteReadSilenceMs = 15'000;
constexpr size_t kRemoteErrorBytesMax = 300;
constexpr size_t kOvertakingBytesMax = 64 << 10;
constexpr const char* kListedVersionsMax = "16";
constexpr int kTargetIsFull = 507;
constexpr uint64_t kFullRememberedUs = 60'000'000;
constexpr uint64_t kTargetSearchEveryUs = 5'000'000;
constexpr uint64_t kTargetReturnEveryUs = 300'000'000;
constexpr uint64_t kTargetLookUs = 5'000'000;

s3::Element remote_error_in(const ServiceResponse& response) {
    return s3::error_in({response.code, {}, response.body});
}

std::string refusal_text(const ServiceResponse& response) {
    const s3::Element error = remote_error_in(response);
    const std::string why =
        error ? str_cat(error["Code"].text, ": ", error["Message"].text) : describe_failure(response);
    return str_cat(
        "the target responds with ", why.substr(0, kRemoteErrorBytesMax),
        error["Code"].text == "MetadataTooLarge" ? " (a replica has about 100 bytes more than its source)" : "");
}

}  // namespace

RemoteRefusal::RemoteRefusal(const ServiceResponse& response)
    : std::runtime_error(refusal_text(response)),
      code(response.code),
      kind(s3::classify_reply({response.code, response.headers, response.body}, 0).kind),
      region(value_in(response.headers, "x-amz-bucket-region")) {
    if (region.empty()) region = remote_error_in(response)["Region"].text;
}

RemoteSilence::RemoteSilence(const std::string& origin, const ServiceResponse& response)
    : Outage(str_cat(origin, " is not responding: ", response.error)),
      is_untrusted(response.failure == ServiceResponse::Failure::kUntrusted) {}

RemoteBucket::RemoteBucket(Site& site, const ReplicationRule& rule, KnownTarget known)
    : site_(site),
      rule_(rule),
      prefix_(rule.target_prefix),
      credential_{rule.access_key, site.decrypt(rule.secret, rule.url), rule.region},
      known_(std::move(known)) {}

std::string RemoteBucket::path_of(const std::optional<std::string>& key) const {
    return str_cat("/", s3::url_encode(rule_.target_bucket), key ? "/" + s3::url_encode(prefix_ + *key, true) : "");
}

std::string RemoteBucket::copy_source_of(const Replica& replica) const {
    const std::string& id = replica.old_version_id;
    return path_of(replica.key) + (id.empty() ? "" : "?versionId=" + s3::url_encode(id));
}

void RemoteBucket::note_versioning(bool is_enabled) {
    if (is_enabled != has_versioning_) has_written_without_version_ = false;
    has_versioning_ = is_enabled;
}

// Small objects overtake large ones, whose later parts wait that much longer.
Task<> RemoteBucket::wait_for_link(uint64_t bytes) {
    if (rule_.bandwidth == 0 || bytes == 0) co_return;
    const bool is_small = bytes <= kOvertakingBytesMax;
    const uint64_t now_us = site_.router.now_us(), needed_us = bytes * s3::kSecondUs / rule_.bandwidth;
    const uint64_t start_us = std::max(is_small ? small_free_us_ : link_free_us_, now_us);
    if (is_small) small_free_us_ = start_us + needed_us;
    link_free_us_ = std::max(link_free_us_, now_us) + needed_us;
    co_await site_.router.sleep(start_us - now_us);
}

OutsideCall RemoteBucket::call_on(const s3::BucketRoute& route, const std::string& path, RemoteRequest* request) const {
    s3::Request head;
    head.method = request->method;
    head.path = path;
    head.query = request->query;
    head.headers = request->headers;
    head.headers["host"] = route.host();
    if (!known_.cluster.empty()) head.headers[s3::kExpectedClusterHeader] = known_.cluster;
    OutsideCall call{{.method = request->method,
                      .url = route.origin,
                      .response_bytes_max = kRemoteResponseBytesMax,
                      .sent_bytes_per_s = rule_.bandwidth,
                      .is_verbatim = true},
                     std::move(request->body),
                     rule_.ca};
    if (head.is_read()) call.request.silence_ms = kRemoteReadSilenceMs;
    const bool is_copy = head.headers.contains(kCopySourceHeader);
    const s3::Credential who{credential_.access_key, credential_.secret, route.region};
    call.sign = [head, is_copy, who, sent_stamp = request->sent_stamp,
                 wall_us = site_.router.wall_us()](OutsideCall* own) mutable {
        if (head.method == "PUT" && !is_copy) {
            const std::string md5 = s3::Hash().add(own->body).finish();
            head.headers["content-md5"] = base64_encode(md5);
            if (head.headers.contains(kStampHeader)) head.headers[kStampHeader] += Stamp::etag_suffix(to_hex(md5));
        }
        if (sent_stamp && head.headers.contains(kStampHeader)) *sent_stamp = head.headers[kStampHeader];
        own->request.url += s3::sign(&head, own->body, who, wall_us);
        own->request.headers = std::move(head.headers);
    };
    return call;
}

Task<ServiceResponse> RemoteBucket::send(RemoteRequest* request) {
    const bool has_body = !request->body.empty();
    for (int detours = 0;; ++detours) {
        for (uint64_t now_us = site_.router.now_us(); now_us < paused_until_us_; now_us = site_.router.now_us()) {
            // The reason to delete an object must be checked again after the pause.
            if (request->method == "DELETE" && request->query.empty()) throw Outage("the target has asked for a pause");
            co_await site_.router.sleep(paused_until_us_ - now_us);
        }
        const s3::BucketRoute route = route_;
        const std::string path = route.path_of(rule_.target_bucket, request->key ? prefix_ + *request->key : "");
        ServiceResponse response = co_await site_.send(call_on(route, path, request));
        // These operations may send their 200 before they know how they end.
        const bool answers_early = request->method == "POST" || request->headers.contains(kCopySourceHeader);
        if (response.code / 100 == 2 && !answers_early) co_return response;
        s3::Reply refusal{response.code, response.headers, response.body};
        if (refusal.code == 200) s3::correct_early_status(&refusal);
        response.code = refusal.code;
        if (response.code / 100 == 2) co_return response;
        if (response.code == s3::kWrongCluster && !known_.cluster.empty()) {
            has_failed_ = true;
            throw Outage(str_cat(route.origin, " belongs to another cluster now"));
        }
        if (const ResponseClass found = s3::classify_reply(refusal, site_.router.wall_us()); found.is_transient()) {
            has_failed_ = true;
            route_ = {origin(), rule_.region};  // A redirect may have been temporary.
            paused_until_us_ = std::max(paused_until_us_, site_.router.now_us() + found.retry_after_us);
        }
        if (response.code == 0) throw RemoteSilence(route.origin, response);
        const std::optional<s3::BucketRoute> next = route.after(refusal, rule_.target_bucket, path);
        if (response.code / 100 != 3 || !next || detours == s3::kDetoursMax) co_return response;
        route_ = *next;
        // A copy of every body would cost more than this rare repetition.
        if (has_body) throw Outage("the target has redirected an upload to " + route_.origin);
    }
}

Task<ServiceResponse> RemoteBucket::call(RemoteRequest request) {
    if (request.method == "PUT") co_await wait_for_link(request.body.size());
    const bool is_copy = request.headers.contains(kCopySourceHeader);
    const auto is_condition = [](const auto& header) { return header.first.starts_with("if-"); };
    if (!knows_conditions_) std::erase_if(request.headers, is_condition);
    ServiceResponse response = co_await send(&request);
    if (response.code == s3::kNotImplemented.http && !is_copy && std::ranges::any_of(request.headers, is_condition))
        knows_conditions_ = false;
    if (response.code == kTargetIsFull) {
        full_until_us_ = site_.router.now_us() + kFullRememberedUs;
        throw Outage(refusal_text(response));
    }
    if (response.code == s3::kNoSuchBucket.http && response.body.find(">NoSuchBucket<") != std::string::npos)
        was_missing_ = true;
    const bool may_be_missing = request.method == "HEAD" || request.method == "DELETE";
    if (response.code == s3::kNoSuchKey.http && may_be_missing) co_return response;
    if (response.code / 100 != 2) throw RemoteRefusal(response);
    // An early 200 to a copy or a completion has no version yet, and MinIO gives none to a folder object.
    if (request.method == "PUT" && request.key && request.query.empty() && !is_copy && !request.key->ends_with('/')) {
        const std::string_view version = value_in(response.headers, kVersionIdHeader);
        has_written_without_version_ = (version.empty() || version == "null") && !planted("suspension-unnoticed");
    }
    co_return response;
}

Task<RemoteBucket::Page> RemoteBucket::list(std::string below, std::string after) {
    RemoteRequest request{
        "GET",
        std::nullopt,
        {{"list-type", "2"}, {"encoding-type", "url"}, {"max-keys", "256"}, {"prefix", prefix_ + below}},
        {{s3::kChangeTimeHeader, "1"}}};
    // Services refuse a start that is no valid key. An earlier one serves too.
    const std::string start = (prefix_ + after).substr(0, kObjectKeyBytesMax);
    if (!after.empty()) request.query["start-after"] = start.substr(0, valid_utf8_prefix(start));
    Page page;
    while (page.objects.empty()) {
        const ServiceResponse response = co_await call(request);
        const s3::Element listing = s3::Element::parse(response.body, "ListBucketResult");
        for (const s3::Element* object : listing.all("Contents")) {
            const std::string& text = (*object)["Key"].text;
            const std::string key = listing["EncodingType"].text == "url" ? s3::form_decode(text) : text;
            if (!key.starts_with(prefix_ + below) || key <= prefix_ + after) continue;
            page.objects[key.substr(prefix_.size())] = {s3::whole_number((*object)["Size"].text).value_or(0),
                                                        lower_case(s3::unquoted((*object)["ETag"].text)),
                                                        s3::parse_xml_time((*object)["LastModified"].text).value_or(0)};
        }
        if (!listing["IsTruncated"].is_true()) co_return page;
        request.query["continuation-token"] = listing.needed("NextContinuationToken").text;
    }
    page.last = page.objects.rbegin()->first;
    co_return page;
}

Task<std::optional<Replica>> RemoteBucket::head(std::string key, std::string old_version_id) {
    RemoteRequest request{"HEAD", key, {}, {{s3::kChangeTimeHeader, "1"}}};
    if (!old_version_id.empty()) request.query["versionId"] = old_version_id;
    if (uses_lineages_) request.headers[s3::kLineageHeader] = "?";
    ServiceResponse response = co_await call(request);
    if (response.code == s3::kNoSuchKey.http) co_return std::nullopt;
    Replica replica(std::move(key), std::move(response.headers));
    replica.read_us = site_.router.wall_us();
    replica.old_version_id = std::move(old_version_id);
    co_return replica;
}

Task<RemoteBucket::Versions> RemoteBucket::earlier_versions(std::string key) {
    const RemoteRequest request{
        "GET",
        std::nullopt,
        {{"versions", ""}, {"encoding-type", "url"}, {"max-keys", kListedVersionsMax}, {"prefix", prefix_ + key}}};
    Versions found;
    try {
        const ServiceResponse response = co_await call(request);
        const s3::Element listing = s3::Element::parse(response.body, "ListVersionsResult");
        found.is_complete = !listing["IsTruncated"].is_true();
        for (const s3::Element* version : listing.all("Version")) {
            const std::string& text = (*version)["Key"].text;
            if ((listing["EncodingType"].text == "url" ? s3::form_decode(text) : text) != prefix_ + key) {
                found.is_complete = true;  // The key sorts before all that begin with it.
            } else if (!(*version)["IsLatest"].is_true()) {
                found.versions.push_back({version->needed("VersionId").text,
                                          s3::whole_number((*version)["Size"].text).value_or(0),
                                          lower_case(s3::unquoted((*version)["ETag"].text))});
            }
        }
    } catch (const RemoteRefusal& refusal) {
        if (refusal.code != s3::kAccessDenied.http && refusal.code != s3::kNotImplemented.http) throw;
    }
    co_return found;
}

Task<std::string> RemoteBucket::read(const Replica& replica, uint64_t offset, uint64_t length) {
    RemoteRequest request{"GET", replica.key};
    if (!replica.old_version_id.empty()) request.query["versionId"] = replica.old_version_id;
    request.headers["if-match"] = replica.header("etag");
    request.headers["range"] = str_cat("bytes=", offset, "-", offset + length - 1);
    co_await wait_for_link(length);
    ServiceResponse response = co_await call(std::move(request));
    co_return std::move(response.body);
}

Task<std::string> RemoteBucket::tags(std::string key) {
    const RemoteRequest request{"GET", std::move(key), {{"tagging", ""}}};
    std::string tagging;
    try {
        const ServiceResponse response = co_await call(request);
        const s3::Element document = s3::Element::parse(response.body, "Tagging");
        for (const s3::Element* tag : document["TagSet"].all("Tag"))
            append_tag(&tagging, (*tag)["Key"].text, (*tag)["Value"].text);
    } catch (const RemoteRefusal& refusal) {  // The key need not be allowed to read tags.
        if (refusal.code != s3::kAccessDenied.http && refusal.code != s3::kNotImplemented.http) throw;
    }
    co_return tagging;
}

Task<> RemoteBucket::abort_uploads(std::string key) {
    const RemoteRequest request{
        "GET", std::nullopt, {{"uploads", ""}, {"max-uploads", "100"}, {"prefix", prefix_ + key}}};
    try {
        const ServiceResponse response = co_await call(request);
        const s3::Element listing = s3::Element::parse(response.body, "");
        for (const s3::Element& upload : listing.children) {
            const RemoteRequest abort{"DELETE", key, {{"uploadId", upload["UploadId"].text}}};
            if (upload["Key"].text == prefix_ + key && !upload["UploadId"].text.empty()) co_await call(abort);
        }
    } catch (const RemoteRefusal&) {
        // They are left to the target's lifecycle rules.
    }
}

RemoteRequest RemoteBucket::probe_request() const {
    return {
        "GET", std::nullopt, {{"list-type", "2"}, {"max-keys", "1"}, {"prefix", prefix_}}, {{s3::kClusterHeader, "?"}}};
}

Task<std::string> RemoteBucket::probe_origin(bool asks_for_sent) {
    RemoteRequest request = probe_request();
    request.headers[kPlacesHeader] = rule_.place;
    request.headers[s3::kEndpointsHeader] = "?";
    if (asks_for_sent) request.headers[kSentHeader] = "1";
    const ServiceResponse response = co_await call(request);
    if (response.body.find("ListBucketResult") == std::string::npos) throw Outage("the target is not an S3 service");
    const std::string_view cluster = value_in(response.headers, s3::kClusterHeader);
    // Other services, and release 0.6, ignore kExpectedClusterHeader.
    if (!known_.cluster.empty() && cluster != known_.cluster)
        throw Outage(str_cat(origin(), " belongs to another service now"));
    known_.cluster = cluster;
    if (!cluster.empty())
        known_.learn(rule_.url, std::string(origin()), value_in(response.headers, s3::kEndpointsHeader),
                     site_.router.wall_us());
    has_failed_ = false;
    is_lineage_denied_ = value_in(response.headers, s3::kLineageHeader) == s3::kLineageDenied;
    clock_us_ = s3::parse_http_time(value_in(response.headers, "date")).value_or(site_.router.wall_us());
    absence_.clear();
    const std::string_view sent = value_in(response.headers, kSentHeader);
    if (!sent.empty()) sent_ = sent;
    if (asks_for_sent) is_sent_current_ = !sent.empty();
    co_return std::string(value_in(response.headers, kPlacesHeader));
}

Task<RemoteBucket::Presence> RemoteBucket::look_at(std::string origin) {
    RemoteRequest request = probe_request();
    const s3::BucketRoute route{std::move(origin), rule_.region};
    OutsideCall look = call_on(route, route.path_of(rule_.target_bucket, ""), &request);
    look.request.silence_ms = kTargetLookUs / 1000;
    const ServiceResponse response = co_await site_.send(std::move(look));
    if (response.code == s3::kWrongCluster) co_return Presence::kAnotherService;
    if (response.code / 100 != 2) co_return Presence::kNone;
    const bool is_known = value_in(response.headers, s3::kClusterHeader) == known_.cluster;
    co_return is_known ? Presence::kKnownCluster : Presence::kAnotherService;
}

void RemoteBucket::move_to(const std::string& origin) {
    known_.detour = origin == rule_.url ? "" : origin;
    route_ = {origin, rule_.region};
    next_search_us_ = 0;
    next_return_us_ = site_.router.now_us() + kTargetReturnEveryUs;
}

Task<bool> RemoteBucket::relocate() {
    if (known_.cluster.empty() || site_.router.now_us() < next_search_us_) co_return false;
    next_search_us_ = site_.router.now_us() + kTargetSearchEveryUs;
    absence_.clear();
    std::vector<std::string> origins = {rule_.url};
    for (const std::string& other : known_.origins) {
        if (other != rule_.url && other != origin()) origins.push_back(other);
    }
    std::vector<Task<Presence>> looks;  // Concurrent, because an address that is gone takes a timeout.
    looks.reserve(origins.size());
    for (const std::string& other : origins) looks.push_back(look_at(other));
    Presence at_url = Presence::kNone;
    for (size_t i = 0; i < looks.size(); ++i) {
        const Presence presence = co_await looks[i];
        if (i == 0) at_url = presence;
        if (presence != Presence::kKnownCluster) continue;
        move_to(origins[i]);
        co_return true;
    }
    if (at_url != Presence::kAnotherService) co_return false;
    if (!known_.detour.empty() && !accepts_successor_) {
        absence_ = str_cat(
            "the target cluster responds at none of its addresses, and ", rule_.url,
            " belongs to another one. Start the target, or run `sandstore s3 replicate resync` to use the other");
        co_return false;
    }
    known_ = {.cluster = "", .learned_us = site_.router.wall_us()};
    was_missing_ = true;  // The successor may lack any replica.
    move_to(rule_.url);
    co_return true;
}

Task<std::string> RemoteBucket::probe(bool asks_for_sent) {
    if (!uses_lineages_) uses_lineages_ = co_await site_.store.directories().has_level(feature::kLineage);
    // The URL may be a load balancer's, which was only down for a while.
    if (!known_.detour.empty() && !has_failed_ && site_.router.now_us() >= next_return_us_) {
        next_return_us_ = site_.router.now_us() + kTargetReturnEveryUs;
        const Presence presence = co_await look_at(rule_.url);
        if (presence == Presence::kKnownCluster) move_to(rule_.url);
    }
    std::exception_ptr failure;
    try {
        co_return co_await probe_origin(asks_for_sent);
    } catch (const std::runtime_error&) {
        failure = std::current_exception();
    }
    const bool has_moved = co_await relocate();
    if (has_moved) co_return co_await probe_origin(asks_for_sent);
    if (!absence_.empty()) throw Outage(absence_);
    std::rethrow_exception(failure);
}

}  // namespace sandstore::feed
