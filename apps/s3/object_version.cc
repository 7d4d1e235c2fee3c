#include "apps/s3/object_version.h"

#include <algorithm>
#include <numeric>
#include <set>
#include <stdexcept>
#include <utility>

#include "actors/objects/object_keys.h"
#include "apps/copy/interruption.h"
#include "apps/s3/multipart_upload.h"
#include "apps/s3/transfer.h"
#include "apps/s3/verify.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/website_settings.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kCopyObjectBytesMax = uint64_t{5} << 30;  // Also of one copied part.
constexpr uint64_t kCopiedPartBytesMin = 5 << 20;            // Except for the last part.
constexpr uint64_t kEvenPartBytes = 256 << 20;
// Different data usually differs in its first bytes.
constexpr uint64_t kFirstComparedBytes = 64 << 10;
constexpr const char* kEncryptionHeader = "x-amz-server-side-encryption";
// CopyObject takes these from the request, not from its source.
constexpr const char* kStorageHeaders[] = {kEncryptionHeader, "x-amz-server-side-encryption-aws-kms-key-id",
                                           "x-amz-server-side-encryption-bucket-key-enabled", "x-amz-storage-class",
                                           kRedirectHeader};

std::vector<uint64_t> even_part_sizes(uint64_t size) {
    const uint64_t part_bytes = std::max(kEvenPartBytes, size / kPartsMax + 1);
    std::vector<uint64_t> sizes(size / part_bytes, part_bytes);
    if (size % part_bytes != 0) sizes.push_back(size % part_bytes);
    return sizes;
}

std::set<std::string> grants_in_acl(const std::string& acl) {
    std::set<std::string> grants;
    if (acl.empty()) return grants;
    const Element policy = Element::parse(acl, "");
    for (const Element* grant : policy["AccessControlList"].all("Grant")) {
        const Element& who = (*grant)["Grantee"];
        if (who["URI"] || who["EmailAddress"] || who["ID"].text != policy["Owner"]["ID"].text) {
            grants.insert(
                str_cat(who["ID"].text, who["URI"].text, who["EmailAddress"].text, " ", (*grant)["Permission"].text));
        }
    }
    return grants;
}

}  // namespace

ObjectVersion::ObjectVersion(Place object, std::string id) : object_(std::move(object)), id_(std::move(id)) {
    headers_ = call({"HEAD"}).headers;
    size_ = number_argument("Content-Length", value_in(headers_, "content-length"), 0, INT64_MAX);
}

Reply ObjectVersion::call(Ask ask) const {
    ask.query["versionId"] = id_;
    return object_.call(ask);
}

std::string ObjectVersion::copy_source() const {
    return str_cat("/", object_.bucket, "/", url_encode(object_.path, true), "?versionId=", url_encode(id_));
}

bool ObjectVersion::is_locked() const {
    return headers_.contains("x-amz-object-lock-mode") || value_in(headers_, "x-amz-object-lock-legal-hold") == "ON";
}

Fields ObjectVersion::storage_headers() const {
    Fields kept;
    for (const char* name : kStorageHeaders) {
        if (headers_.contains(name)) kept[name] = value_in(headers_, name);
    }
    return kept;
}

// A HEAD response does not count the tags on every service, nor for every user.
std::string ObjectVersion::tags() const {
    try {
        return tags_header(tags_in(call({"GET", {{"tagging", ""}}}).xml("Tagging"), kObjectTagsMax));
    } catch (const Refused& refused) {
        if (refused.code != kNotImplemented.http) throw;
        return "";
    }
}

// If the caller may not read the ACL, the copy is private, which errs on the safe side.
const std::string& ObjectVersion::shared_acl() {
    if (acl_) return *acl_;
    try {
        const std::string acl = value_in(headers_, "server") == "MinIO" ? "" : call({"GET", {{"acl", ""}}}).body;
        return acl_.emplace(grants_in_acl(acl).empty() ? "" : acl);
    } catch (const Refused& refused) {
        if (refused.code / 100 != 4 && refused.code != kNotImplemented.http) throw;
        return acl_.emplace();
    }
}

bool ObjectVersion::has_same_data(const ObjectVersion& other) const {
    if (size_ != other.size_) return false;
    const auto own = HashEtag::parse(value_in(headers_, "etag"));
    const auto others = HashEtag::parse(value_in(other.headers_, "etag"));
    if (own && own == others) return true;
    const auto is_md5 = [](const std::optional<HashEtag>& etag, const Fields& headers) {
        return etag && etag->parts == 0 && !value_in(headers, kEncryptionHeader).starts_with("aws:kms");
    };
    if (is_md5(own, headers_) && is_md5(others, other.headers_)) return false;
    for (uint64_t at = 0; at < size_;) {
        throw_if_interrupted();
        const uint64_t end = std::min(size_, at + (at == 0 ? kFirstComparedBytes : kPartBytes));
        const Ask range{"GET", {}, {{"range", str_cat("bytes=", at, "-", end - 1)}}};
        if (call(range).body != other.call(range).body) return false;
        at = end;
    }
    return true;
}

bool ObjectVersion::has_copy_in(ObjectVersion& other) {
    // The bucket's defaults may add encryption or a storage class to a copy.
    const auto is_in_other = [&other](const auto& header) {
        return value_in(other.headers_, header.first) == header.second;
    };
    return size_ == other.size_ && copied_headers(headers_) == copied_headers(other.headers_) &&
           value_in(headers_, kRedirectHeader) == value_in(other.headers_, kRedirectHeader) &&
           std::ranges::all_of(storage_headers(), is_in_other) && has_same_data(other) && tags() == other.tags() &&
           grants_in_acl(shared_acl()) == grants_in_acl(other.shared_acl());
}

std::vector<uint64_t> ObjectVersion::own_part_sizes(size_t threads) const {
    const uint64_t count = HashEtag::parse(value_in(headers_, "etag")).value_or(HashEtag()).parts;
    if (count == 0 || count > kPartsMax) return {};
    std::vector<uint64_t> sizes(count);
    try {
        in_parallel(count, threads, [&](size_t i) {
            const Reply part = call({"HEAD", {{"partNumber", str_cat(i + 1)}}});
            sizes[i] = whole_number(value_in(part.headers, "content-length")).value_or(0);
        });
    } catch (const Refused& refused) {
        if (refused.code / 100 != 4 && refused.code != kNotImplemented.http) throw;
        return {};
    }
    const bool can_be_copied =
        std::accumulate(sizes.begin(), sizes.end(), uint64_t{0}) == size_ && sizes.back() != 0 &&
        std::ranges::max(sizes) <= kCopyObjectBytesMax &&
        std::all_of(sizes.begin(), sizes.end() - 1, [](uint64_t size) { return size >= kCopiedPartBytesMin; });
    return can_be_copied ? sizes : std::vector<uint64_t>();
}

Reply ObjectVersion::copy_parts(const std::vector<uint64_t>& sizes, const Fields& conditions, size_t threads) const {
    Fields headers = copied_headers(headers_);
    headers.merge(storage_headers());
    if (std::string tagging = tags(); !tagging.empty()) headers["x-amz-tagging"] = std::move(tagging);
    std::vector<uint64_t> ends(sizes.size());
    std::partial_sum(sizes.begin(), sizes.end(), ends.begin());
    MultipartUpload upload(object_, headers);
    try {
        std::vector<std::string> etags(sizes.size());
        in_parallel(sizes.size(), threads, [&](size_t i) {
            const std::string range = str_cat("bytes=", ends[i] - sizes[i], "-", ends[i] - 1);
            etags[i] =
                upload.copy_part(i + 1, {{"x-amz-copy-source", copy_source()}, {"x-amz-copy-source-range", range}});
        });
        return upload.complete_if(etags, conditions);
    } catch (const std::exception&) {
        upload.abort();  // If that fails too, the next run aborts it.
        throw;
    }
}

std::string ObjectVersion::copy(const Fields& conditions, size_t threads) {
    const std::string& acl = shared_acl();
    std::vector<uint64_t> sizes = own_part_sizes(threads);
    if (sizes.empty() && size_ > kCopyObjectBytesMax) sizes = even_part_sizes(size_);
    Fields headers = storage_headers();
    headers.insert(conditions.begin(), conditions.end());
    headers["x-amz-copy-source"] = copy_source();
    const Reply reply = sizes.empty() ? object_.call({"PUT", {}, headers}) : copy_parts(sizes, conditions, threads);
    std::string id(value_in(reply.headers, "x-amz-version-id"));
    // Without the ID, the ACL could open what another client has written since.
    if (!acl.empty() && id.empty()) throw std::runtime_error("its data is restored, but not its ACL");
    if (!acl.empty()) object_.call({"PUT", {{"acl", ""}, {"versionId", id}}, {}, acl});
    return id;
}

}  // namespace sandstore::s3
