#include "apps/s3/place.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "apps/s3/cluster_files.h"
#include "apps/s3/verify.h"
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

Reply list_first_key(const Place& directory) {
    const std::string prefix = directory.as_directory().path;
    const Ask ask{"GET", {{"list-type", "2"}, {"encoding-type", "url"}, {"max-keys", "1"}, {"prefix", prefix}}};
    return directory.call_bucket(ask);
}

}  // namespace

Place Place::parse(std::string_view text, Endpoint* endpoint) {
    if (text.empty()) throw std::invalid_argument("the path is empty");
    if (text.starts_with(":/")) return {nullptr, "", std::string(text.substr(1)), std::make_shared<ClusterFiles>()};
    if (!text.starts_with("s3://")) return {nullptr, "", std::string(text)};
    take_until(&text, "//");
    const std::string bucket(take_until(&text, "/"));
    if (bucket.empty()) throw std::invalid_argument("s3:// needs a bucket");
    return {endpoint, bucket, std::string(text)};
}

std::string Place::text() const {
    if (cluster) return ":" + path;
    return endpoint == nullptr ? path : str_cat("s3://", bucket, "/", path);
}

Place Place::as_directory() const {
    if (is_stream()) throw std::invalid_argument("- is a single stream and cannot be used as a directory");
    return {endpoint, bucket, str_cat(path, path.empty() || path.ends_with('/') ? "" : "/"), cluster};
}

Place Place::below(const std::string& name) const {
    const std::string all = str_cat("/", name, "/");
    const auto has = [&all](std::string_view part) { return all.find(part) != std::string::npos; };
    if (endpoint == nullptr && (has("//") || has("/./") || has("/../") || name.find('\0') != std::string::npos)) {
        throw std::runtime_error("the key is not a valid file name; copy this object separately under another name");
    }
    if (path.empty() && name.empty()) throw std::runtime_error("an object key must not be empty");
    return {endpoint, bucket, str_cat(as_directory().path, name), cluster};
}

bool Place::overlaps(const Place& other) const {
    return endpoint != nullptr && other.endpoint != nullptr && endpoint->url() == other.endpoint->url() &&
           bucket == other.bucket && (path.starts_with(other.path) || other.path.starts_with(path));
}

bool Place::serves_directory() const {
    try {
        return call_bucket({"HEAD"}).headers[kBucketTypeHeader] == "directory";
    } catch (const Refused& refused) {
        if (refused.code == kAccessDenied.http) return lists_files();  // A policy may allow only this prefix.
        if (refused.code != kNoSuchBucket.http) throw;
        return false;  // The next request reports it, with the error code that a HEAD response lacks.
    }
}

bool Place::lists_files() const {
    return list_first_key(*this).headers[kBucketTypeHeader] == "directory";
}

bool Place::list(bool recursive, const std::function<void(const std::string& key, const Entry&)>& each) const {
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
            give(key_in(page, one->needed("Prefix").text), {.is_prefix = true});
        for (const Element* one : page.all("Contents")) {
            give(key_in(page, one->needed("Key").text),
                 {number_argument("Size", one->needed("Size").text, 0, INT64_MAX),
                  parse_xml_time((*one)["LastModified"].text).value_or(0), (*one)["ETag"].text});
        }
        if (!page["IsTruncated"].is_true()) return reply.headers[kBucketTypeHeader] == "directory";
        ask.query["continuation-token"] = page.needed("NextContinuationToken").text;
    }
}

Entries Place::walk(bool* is_directory_bucket) const {
    if (cluster) return cluster->walk(path);
    Entries entries;
    if (endpoint != nullptr) {
        const bool has_files =
            list(true, [&](const std::string& key, const Entry& entry) { entries[key.substr(path.size())] = entry; });
        if (is_directory_bucket != nullptr) *is_directory_bucket = has_files;
        return entries;
    }
    std::string current = path;  // The iterator does not name the directory that it cannot enter.
    try {
        for (const auto& found : std::filesystem::recursive_directory_iterator(path)) {
            current = found.path().string();
            const std::string name = current.substr(path.size());
            if (found.is_symlink() && found.is_directory()) entries[name].is_prefix = true;
            if (found.is_regular_file()) entries[name] = Place{nullptr, "", current}.look();
        }
    } catch (const std::system_error& why) {
        throw std::system_error(why.code(), "cannot read " + current);
    }
    return entries;
}

Entry Place::look(Fields* headers) const {
    if (cluster) return cluster->look(path);
    if (endpoint != nullptr) {
        Fields found = call({"HEAD", {}, {{kInodeHeader, "?"}}}).headers;
        if (headers != nullptr) *headers = found;
        return {.size = number_argument("Content-Length", found["content-length"], 0, INT64_MAX),
                .modified_us = parse_http_time(found["last-modified"]).value_or(0),
                .etag = found["etag"],
                .inode = whole_number(found[kInodeHeader]).value_or(0)};
    }
    struct stat facts {};
    if (!is_stream() && ::stat(path.c_str(), &facts) != 0) throw std::system_error(errno, std::generic_category());
    if (S_ISDIR(facts.st_mode))
        throw std::runtime_error("is a directory (see --recursive) or a link to one (see --exclude)");
    if (!S_ISREG(facts.st_mode)) return {};
    return {.size = static_cast<uint64_t>(facts.st_size),
            .modified_us = static_cast<uint64_t>(facts.st_mtim.tv_sec * 1'000'000 + facts.st_mtim.tv_nsec / 1000),
            .inode = facts.st_ino,
            .links = facts.st_nlink,
            .changed_ns = static_cast<uint64_t>(facts.st_ctim.tv_sec * 1'000'000'000 + facts.st_ctim.tv_nsec)};
}

std::optional<Entry> Place::find() const {
    try {
        return look();
    } catch (const Refused& refused) {
        if (refused.code != 404) throw;
        return std::nullopt;
    }
}

bool Place::is_directory() const {
    if (endpoint == nullptr) return cluster ? cluster->is_directory(path) : std::filesystem::is_directory(path);
    if (path.empty()) return true;
    const Element page = list_first_key(*this).xml("ListBucketResult");
    return !page.all("Contents").empty() || page["IsTruncated"].is_true();
}

bool Place::has_changed(const Entry& seen) const {
    const Entry now = look();
    // Moving another hard link of the file moves its change time too.
    const bool was_written = now.changed_ns != seen.changed_ns && now.links == seen.links;
    return now.size != seen.size || now.modified_us != seen.modified_us || now.etag != seen.etag ||
           now.inode != seen.inode || was_written;
}

void Place::remove(const Entry* if_still) const {
    // Many services ignore If-Match on a DELETE, so it only closes the gap that this check leaves.
    if (if_still != nullptr && has_changed(*if_still))
        throw std::runtime_error("changed during the operation, so it was not deleted");
    if (endpoint != nullptr) {
        Ask ask{"DELETE"};
        if (if_still != nullptr && is_strong_etag(if_still->etag)) ask.headers["if-match"] = if_still->etag;
        call(ask);
    } else if (cluster) {
        cluster->remove(path);
    } else if (::unlink(path.c_str()) != 0) {
        throw std::system_error(errno, std::generic_category());
    }
}

bool Place::has_versions() const {
    try {
        const Element page = call_bucket({"GET", {{"versions", ""}, {"max-keys", "1"}}}).xml("");
        return !page.all("Version").empty() || !page.all("DeleteMarker").empty() || !page.all("Contents").empty();
    } catch (const Refused&) {  // The service has no versions, or the user may not list them.
        return !walk().empty();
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
