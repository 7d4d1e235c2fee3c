#include "apps/s3/place.h"

#include <algorithm>

#include "actors/objects/object_keys.h"
#include "apps/copy/guards.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

std::string key_in(const Element& page, std::string text) {
    if (page["EncodingType"].text != "url") return text;
    std::ranges::replace(text, '+', ' ');
    return url_decode(text);
}

}  // namespace

Reply Place::list_first_key() const {
    const Fields query = {
        {"list-type", "2"}, {"encoding-type", "url"}, {"max-keys", "1"}, {"prefix", as_directory().path}};
    return call_bucket({"GET", query, {{kDirectoryHeader, "?"}}});
}

Place Place::parse(std::string_view text, Endpoint* endpoint) {
    take_until(&text, "//");
    const std::string bucket(take_until(&text, "/"));
    if (bucket.empty()) throw std::invalid_argument("s3:// needs a bucket");
    return {endpoint, bucket, std::string(text)};
}

std::string Place::text() const {
    return endpoint == nullptr ? path : str_cat("s3://", bucket, "/", path);
}

Place Place::as_directory() const {
    return {endpoint, bucket, str_cat(path, path.empty() || path.ends_with('/') ? "" : "/")};
}

Place Place::below(const std::string& name) const {
    if (path.empty() && name.empty()) throw std::runtime_error("an object key must not be empty");
    return {endpoint, bucket, str_cat(as_directory().path, name)};
}

bool Place::serves_directory() const {
    try {
        return call_bucket({"HEAD"}).headers[kBucketTypeHeader] == "directory";
    } catch (const Refused& refused) {
        if (refused.code != kNoSuchBucket.http) throw;
        return false;  // The next request reports it, with the error code that a HEAD response lacks.
    }
}

void Place::list(bool recursive, const std::function<void(const std::string& key, const Entry&)>& each) const {
    Ask ask{"GET", {{"list-type", "2"}, {"encoding-type", "url"}, {"prefix", path}}};
    if (!recursive) ask.query.emplace("delimiter", "/");
    const auto give = [&](const std::string& key, const Entry& entry) {
        if (!key.starts_with(path)) throw std::runtime_error("the endpoint listed a key outside the requested prefix");
        each(key, entry);
    };
    while (true) {
        Reply reply = call_bucket(ask);
        const Element page = reply.xml("ListBucketResult");
        for (const Element* one : page.all("CommonPrefixes"))
            give(key_in(page, one->needed("Prefix").text), {{.type = pb::FILE_TYPE_DIRECTORY}});
        for (const Element* one : page.all("Contents")) {
            give(key_in(page, one->needed("Key").text),
                 {{.type = pb::FILE_TYPE_REGULAR,
                   .size = number_argument("Size", one->needed("Size").text, 0, INT64_MAX),
                   .modified_us = parse_xml_time((*one)["LastModified"].text).value_or(0)},
                  (*one)["ETag"].text});
        }
        if (!page["IsTruncated"].is_true()) return;
        ask.query["continuation-token"] = page.needed("NextContinuationToken").text;
    }
}

Entries Place::walk() const {
    Entries entries;
    list(true, [&](const std::string& key, const Entry& entry) { entries[key.substr(path.size())] = entry; });
    return entries;
}

Entry Place::look(Fields* headers) const {
    if (files != nullptr) {
        const Entry entry = files->describe(path);
        if (!entry.is_file() && (entry.is_directory() || !is_local())) throw PathError(path, "is not a regular file");
        return entry.is_file() ? entry : Entry();
    }
    Fields found = call({"HEAD", {}, {{kInodeHeader, "?"}, {kDirectoryHeader, "?"}}}).headers;
    if (headers != nullptr) *headers = found;
    return {{.type = pb::FILE_TYPE_REGULAR,
             .size = number_argument("Content-Length", found["content-length"], 0, INT64_MAX),
             .modified_us = parse_http_time(found["last-modified"]).value_or(0),
             .inode = whole_number(found[kInodeHeader]).value_or(0)},
            found["etag"]};
}

NamedValues Place::tags() const {
    return tags_in(call({"GET", {{"tagging", ""}}}).xml("Tagging"), kObjectTagsMax);
}

bool Place::is_directory() const {
    if (path.empty()) return true;
    const Element page = list_first_key().xml("ListBucketResult");
    return !page.all("Contents").empty() || page["IsTruncated"].is_true();
}

bool Place::has_changed(const Entry& seen) const {
    return sandstore::has_changed(seen, look());
}

bool Place::has_versions() const {
    try {
        const Element page = call_bucket({"GET", {{"versions", ""}, {"max-keys", "1"}}}).xml("");
        return !page.all("Version").empty() || !page.all("DeleteMarker").empty() || !page.all("Contents").empty();
    } catch (const Refused&) {  // The service has no versions, or the user may not list them.
        return !list_first_key().xml("").all("Contents").empty();
    }
}

void Place::abort_all_uploads() const {
    for (bool has_more = true; has_more;) {
        const Element page = call_bucket({"GET", {{"uploads", ""}, {"encoding-type", "url"}, {"prefix", path}}})
                                 .xml("ListMultipartUploadsResult");
        for (const Element* upload : page.all("Upload")) {
            const std::string key = key_in(page, upload->needed("Key").text);
            endpoint->call(bucket, key, {"DELETE", {{"uploadId", upload->needed("UploadId").text}}});
        }
        has_more = page["IsTruncated"].is_true();
    }
}

}  // namespace sandstore::s3
