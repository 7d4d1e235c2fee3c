// The model of an S3 service through which the rules of TwoSites reach their targets.
#include "actors/objects/lineage.h"
#include "actors/objects/object_headers.h"
#include "net/http/http_words.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/replication_rule.h"
#include "services/feed/jobs/sent_objects.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/words.h"
#include "services/s3/protocol/xml.h"
#include "tests/sim/replication/two_sites.h"

namespace sandstore::feed {
namespace {

constexpr size_t kModelVersionsListedMax = 16;

// `range` is bytes=FIRST-LAST, or empty for all.
std::string bytes_in(const std::string& content, std::string_view range) {
    if (range.empty()) return content;
    s3::take_until(&range, "=");
    const uint64_t first = s3::whole_number(s3::take_until(&range, "-")).value();
    return content.substr(first, s3::whole_number(range).value() + 1 - first);
}

ServiceResponse response_with_etag(const std::string& root, const std::string& etag) {
    return {.code = 200, .headers = {{"etag", etag}}, .body = s3::XmlWriter(root).add("ETag", etag).finish()};
}

}  // namespace

Task<ServiceResponse> TwoSites::send(OutsideCall call) {
    call.sign(&call);
    const auto is_below = [&](const std::string& prefix) {
        return !prefix.empty() && !is_spare_key(call.request.url) &&
               call.request.url.substr(kModelUrl.size() + 2).starts_with(prefix);
    };
    const auto has_fault = [this] { return dice.below(300) < link.fault_percent; };
    uint64_t delay_us = 1000 + dice.below(20'000);
    if (call.request.method == "PUT")
        delay_us += is_below(link.slow_prefix) ? 60'000'000 : link.upload_us - dice.below(link.upload_us / 2);
    const bool is_refused = is_below(link.refused_prefix) || has_fault();
    const bool is_lost = !is_refused && has_fault();
    if (is_lost || (!is_refused && has_fault()))
        requests_.add(deliver(call, dice.below(3'000'000), [](const auto&) {}));
    if (is_refused || is_lost) {
        co_await worlds_.sleep(dice.below(200'000));
        co_return ServiceResponse{.code = is_refused ? 500 : 0, .error = "timeout"};
    }
    co_await worlds_.sleep(delay_us);  // A request whose body is cut short is not applied.
    const Awaited<ServiceResponse> response;
    requests_.add(deliver(std::move(call), dice.below(20'000), response.callback()));
    co_return co_await response;
}

Task<> TwoSites::deliver(OutsideCall call, uint64_t delay_us, std::function<void(ServiceResponse)> respond) {
    co_await worlds_.sleep(delay_us);
    ServiceResponse response{.code = 500};
    try {
        response = co_await serve(call);
    } catch (const cluster::Error& error) {
        check(false, str_cat("the model fails: ", error.what()));
    }
    respond(std::move(response));
}

Task<ServiceResponse> TwoSites::serve(const OutsideCall& call) {
    const Mutex::Lock held = co_await writing_.lock(Deadline(store_->router()));
    std::string_view rest = std::string_view(call.request.url).substr(kModelUrl.size());
    std::string_view path = s3::take_until(&rest, "?");
    ModelRequest request{
        call.request.method, std::string(s3::take_until(&path, "/")), "", {}, call.request.headers, call.body};
    request.key = s3::url_decode(path);
    for (std::string_view value : s3::list_in(rest, "&")) {
        const std::string name(s3::take_until(&value, "="));
        request.query[name] = s3::url_decode(value);
    }
    const Fields& query = request.query;
    if (query.contains("versioning") || query.contains("lifecycle")) co_return serve_setting(request);
    if (query.contains("versions")) co_return list_versions(request.site, query.at("prefix"));
    if (request.headers.contains("x-amz-copy-source") && !link.may_copy) co_return ServiceResponse{.code = 501};
    if (query.contains("uploads") || query.contains("uploadId")) co_return co_await serve_upload(request);
    if (request.key.empty()) co_return co_await list(request.site, query, request.headers);
    co_return co_await serve_object(request);
}

// --- Objects

TwoSites::Object* TwoSites::find(const std::string& site, const std::string& key, const std::string& version_id) {
    if (version_id.empty()) return sites_[site].contains(key) ? &sites_[site][key] : nullptr;
    std::vector<Object>& old = old_versions_[{site, key}];
    const auto found = std::ranges::find(old, version_id, &Object::version_id);
    return found == old.end() ? nullptr : &*found;
}

std::optional<std::string> TwoSites::sent_content(ModelRequest* request) {
    std::string_view version = request->headers["x-amz-copy-source"];
    if (version.empty()) return request->body;
    const std::string from = s3::url_decode(s3::take_until(&version, "?versionId="));
    const Object* copied = find(request->site, from.substr(from.find('/', 1) + 1), std::string(version));
    if (copied == nullptr || request->headers["x-amz-copy-source-if-match"] != copied->etag) return std::nullopt;
    return bytes_in(copied->content, request->headers["x-amz-copy-source-range"]);
}

Task<ServiceResponse> TwoSites::head(const ModelRequest& request, Object* object) {
    ServiceResponse response{.code = 200, .headers = object->headers};
    if (options_.has_lineage && request.headers.contains(s3::kLineageHeader) && !request.query.contains("versionId")) {
        const pb::ObjectsRead read = co_await store_->get(*buckets_[request.site], request.key, kCurrentVersion, false);
        response.headers[s3::kLineageHeader] =
            s3::LineageHeader{write_sequence_of(read.object()), read.object().lineage()}.text();
    }
    response.headers["etag"] = object->etag;
    if (request.site == "b" && options_.has_opaque_etags) response.headers["x-amz-server-side-encryption"] = "aws:kms";
    if (!settings_[request.site].versioning.empty()) response.headers[kVersionIdHeader] = object->version_id;
    response.headers["content-length"] = str_cat(object->content.size());
    response.headers[s3::kChangeTimeHeader] = str_cat(std::max(object->written_us, object->renamed_us));
    response.headers["date"] = http_date(clock_of(request.site, store_->router().wall_us()));
    response.headers["last-modified"] = http_date(object->written_us);
    co_return response;
}

Task<ServiceResponse> TwoSites::serve_object(ModelRequest request) {
    ++object_requests;
    const std::string version_id(value_in(request.query, "versionId"));
    Object* object = find(request.site, request.key, version_id);
    if (request.method == "DELETE") {
        check(version_id.empty(), "a version is permanently deleted: " + request.key);
        if (!link.may_delete) co_return ServiceResponse{.code = 403};
        co_return co_await commit(request, std::nullopt);
    }
    if (request.method == "PUT") {
        const std::optional<std::string> content = sent_content(&request);
        if (!content) co_return ServiceResponse{.code = 412};
        const Object next{*content, request.headers};
        co_return co_await commit(request, next);
    }
    if (object == nullptr) co_return ServiceResponse{.code = 404};
    if (request.method == "HEAD") co_return co_await head(request, object);
    if (request.headers["if-match"] != object->etag) co_return ServiceResponse{.code = 412};
    ++downloads;
    co_return ServiceResponse{.code = 206, .body = bytes_in(object->content, request.headers["range"])};
}

Task<ServiceResponse> TwoSites::commit(ModelRequest request, std::optional<Object> next) {
    const std::string &site = request.site, &key = request.key;
    const Object* old = find(site, key, "");
    if (old == nullptr && (!next || request.headers.contains("if-match"))) co_return ServiceResponse{.code = 404};
    if (old != nullptr && request.headers["if-match"] != old->etag) co_return ServiceResponse{.code = 412};
    if (next) {
        if (old == nullptr && sites_[site].size() >= link.objects_max) co_return ServiceResponse{.code = 507};
        if (is_spare_key(key)) ++spares;
        std::erase_if(next->headers, [](const auto& header) { return !is_stored_header(header.first); });
        if (options_.has_lineage)
            next->lineage = s3::requested_lineage("PutObject", request.headers[s3::kLineageHeader]);
        if (request.method == "PUT" && request.headers["x-amz-copy-source"].empty()) {
            check(old == nullptr || old->content != next->content, "equal data is sent again: " + key);
            ++uploads;
        }
    }
    check_change(site, key, next);
    co_await store(site, key, next);
    if (!next) co_return ServiceResponse{.code = 204};
    const Object& stored = sites_[site][key];
    ServiceResponse response =
        response_with_etag(request.method == "PUT" ? "CopyObjectResult" : "CompleteMultipartUploadResult", stored.etag);
    if (stored.version_id != "null") response.headers[kVersionIdHeader] = stored.version_id;
    co_return response;
}

// It lists no uploads, so those of failed attempts stay, and their late requests are served.
Task<ServiceResponse> TwoSites::serve_upload(ModelRequest request) {
    if (request.method == "GET") co_return ServiceResponse{.code = 200, .body = "<ListMultipartUploadsResult/>"};
    if (request.query.contains("uploads")) {
        const std::string id = str_cat("u", ++model_ids_);
        uploads_[id] = {request.headers};
        co_return ServiceResponse{.code = 200, .body = s3::XmlWriter("Result").add("UploadId", id).finish()};
    }
    const std::string id = request.query["uploadId"];
    if (!uploads_.contains(id)) co_return ServiceResponse{.code = 404};
    if (request.method == "PUT") {
        const std::optional<std::string> content = sent_content(&request);
        if (!content) co_return ServiceResponse{.code = 412};
        uploads_[id].parts[s3::whole_number(request.query["partNumber"]).value()] = *content;
        co_return response_with_etag("CopyPartResult", to_hex(s3::Hash().add(*content).finish()));
    }
    const Upload upload = std::move(uploads_.extract(id).mapped());
    if (request.method == "DELETE") co_return ServiceResponse{.code = 204};
    Object next{.headers = upload.headers, .part_bytes = upload.parts.at(1).size()};
    for (const auto& part : upload.parts) next.content += part.second;
    co_return co_await commit(request, next);
}

// --- Buckets

// As Garage, a service without versioning still reports that it is off.
ServiceResponse TwoSites::serve_setting(const ModelRequest& request) {
    Settings& settings = settings_[request.site];
    if (request.query.contains("lifecycle")) {
        if (request.method == "PUT") settings.lifecycle = request.body;
        return {.code = 200, .body = settings.lifecycle};
    }
    if (request.method == "PUT") {
        if (!options_.has_versions || buckets_[request.site]->is_directory()) return {.code = 501};
        settings.versioning = s3::Element::parse(request.body, "VersioningConfiguration")["Status"].text;
        for (const auto& [key, object] : sites_[request.site]) protected_[{request.site, key}].insert(object.content);
    }
    s3::XmlWriter xml("VersioningConfiguration");
    if (!settings.versioning.empty()) xml.add("Status", settings.versioning);
    return {.code = 200, .body = xml.finish()};
}

ServiceResponse TwoSites::list_versions(const std::string& site, const std::string& key) {
    std::vector<Object> versions = old_versions_[{site, key}];
    const Object* current = find(site, key, "");
    if (current != nullptr) versions.insert(versions.begin(), *current);
    s3::XmlWriter xml("ListVersionsResult");
    xml.add("IsTruncated", versions.size() > kModelVersionsListedMax ? "true" : "false");
    for (size_t at = 0; at < std::min(versions.size(), kModelVersionsListedMax); ++at) {
        xml.open("Version").add("Key", key).add("VersionId", versions[at].version_id).add("ETag", versions[at].etag);
        xml.add("IsLatest", at == 0 && current != nullptr ? "true" : "false");
        xml.add("Size", versions[at].content.size()).close();
    }
    return {.code = 200, .body = xml.finish()};
}

// Its pages are short, as those of S3 may be.
Task<ServiceResponse> TwoSites::list(std::string site, Fields query, Fields headers) {
    ServiceResponse response{.code = 200};
    if (headers.contains(kPlacesHeader)) response.headers = co_await places_of(*site_, buckets_[site], "", headers);
    response.headers["date"] = http_date(clock_of(site, store_->router().wall_us()));
    if (std::string_view sent = value_in(response.headers, kSentHeader); !sent.empty() && !sent.starts_with('0')) {
        const uint64_t complete_us = s3::whole_number(s3::take_until(&sent, ",")).value();
        response.headers[kSentHeader] = str_cat(clock_of(site, complete_us), sent.empty() ? "" : ",", sent);
    }
    s3::XmlWriter xml("ListBucketResult");
    uint64_t room = 1 + dice.below(20);
    std::string after = std::max(query["start-after"], query["continuation-token"]);
    for (const auto& [key, object] : sites_[site]) {
        if (key <= after || !key.starts_with(query["prefix"])) continue;
        if (room-- == 0) {
            xml.add("IsTruncated", "true").add("NextContinuationToken", after);
            break;
        }
        xml.open("Contents").add("Key", key).add("Size", object.content.size()).add("ETag", object.etag);
        xml.add("LastModified", s3::xml_time(s3::whole_seconds(object.written_us))).close();
        after = key;
    }
    response.body = xml.finish();
    co_return response;
}

}  // namespace sandstore::feed
