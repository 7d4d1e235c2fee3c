#include "services/feed/jobs/replica.h"

#include "actors/objects/file_ownership.h"
#include "actors/objects/object_headers.h"
#include "runtime/crc32c.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kFingerprintBytes = 12;
constexpr size_t kMd5Digits = 32;

std::string short_hash(std::string_view text) {
    return str_format("%08x", crc32c(text));
}

}  // namespace

Stamp Stamp::parse(std::string_view text, std::string_view key, uint64_t size, std::string_view md5) {
    const auto take_number = [&text] { return s3::whole_number(s3::take_until(&text, "-")); };
    Stamp stamp;
    stamp.rule = s3::take_until(&text, "-");
    stamp.generation = s3::take_until(&text, "-");
    std::string_view identity = s3::take_until(&text, "-");
    stamp.fingerprint = s3::take_until(&identity, ".");
    const std::string_view key_hash = s3::take_until(&identity, ".");
    stamp.inode = s3::whole_number(identity).value_or(0);
    stamp.changed_us = take_number().value_or(0);
    const bool has_size = take_number() == size;
    stamp.mark = take_number().value_or(0);
    stamp.md5_start = text;
    const bool has_key = key_hash.empty() || key_hash == short_hash(key);
    return has_size && has_key && (md5.empty() || md5.starts_with(text)) ? stamp : Stamp();
}

std::string Stamp::md5_suffix(std::string_view md5) {
    return md5.empty() ? "" : str_cat("-", md5.substr(0, kStampMd5Digits));
}

std::string Stamp::text(std::string_view key, uint64_t size) const {
    return str_cat(rule, "-", generation, "-", fingerprint, ".", short_hash(key), inode == 0 ? "" : str_cat(".", inode),
                   "-", changed_us, "-", size, "-", mark);
}

Replica::Replica(std::string own_key, ServiceHeaders head)
    : key(std::move(own_key)), headers(std::move(head)), etag(lower_case(s3::unquoted(header("etag")))) {
    // Some proxies drop the length.
    const std::vector<std::string_view> stamped = s3::list_in(header(kStampHeader), "-");
    const bool is_length_stamped = !headers.contains("content-length") && stamped.size() > 4;
    data.size = s3::whole_number(is_length_stamped ? stamped[4] : header("content-length")).value_or(0);
    if (!headers.contains("x-amz-server-side-encryption")) data.md5 = md5_in(etag);
    stamp = Stamp::parse(header(kStampHeader), key, data.size, data.md5);
    data.md5_start = stamp.md5_start;
    if (!stamp.rule.empty() && !is_spare_key(key)) data.file_time_us = modify_time_in(header(kOwnershipHeader));
    written_us = s3::parse_http_time(header("last-modified")).value_or(0);
}

std::string_view Replica::header(std::string_view name) const {
    return value_in(headers, name);
}

SourceObject::SourceObject(std::string_view key, pb::ObjectVersion read) : version(std::move(read)) {
    data.size = version.size();
    data.md5 = md5_in(etag_of(version));
    if (const std::string_view type = s3::content_type_by_name(key);
        version.has_file() && version.checksum().empty() && !type.empty())
        headers["content-type"] = type;
    for (const pb::NamedValue& header : version.headers()) {
        if (header.name() == kStampHeader) {
            stamp = Stamp::parse(header.value(), key, data.size, data.md5);
        } else if (header.name() == kOwnershipHeader) {
            ownership = header.value();
        } else if (is_stored_header(header.name())) {
            headers[header.name()] = header.value();
        }
    }
    for (const pb::NamedValue& tag : version.tags()) append_tag(&headers[kTaggingHeader], tag.name(), tag.value());
    // A replica that an ordinary user has put into a directory has its original's owner and time only in the header.
    const bool is_unapplied = !stamp.rule.empty() && !ownership.empty() && version.file().is_as_uploaded() &&
                              modify_time_in(ownership) != version.modified_us();
    if (version.has_file() && !is_unapplied) ownership = version.file().ownership();
    if (version.has_file() || !stamp.rule.empty()) data.file_time_us = modify_time_in(ownership);
}

std::string SourceObject::fingerprint(std::string_view etag) const {
    std::string text = str_cat(etag, " ", data.size);
    for (const auto& [name, value] : headers) str_append(&text, "\n", name, ":", value);
    return to_hex(s3::Hash().add(text).finish().substr(0, kFingerprintBytes));
}

std::string SourceObject::fingerprint() const {
    return fingerprint(etag_of(version));
}

uint64_t SourceObject::changed_us() const {
    return version.has_file() ? version.file().change_time_us() : version.modified_us();
}

std::string rule_id_of(std::string_view rule_name) {
    return short_hash(rule_name);
}

std::string md5_in(std::string_view etag) {
    return etag.size() == kMd5Digits ? lower_case(etag) : "";
}

uint64_t part_bytes_for(uint64_t object_bytes) {
    return std::max(kReplicaPartBytes, object_bytes / kPartsMax + 1);
}

void append_tag(std::string* tagging, std::string_view name, std::string_view value) {
    str_append(tagging, tagging->empty() ? "" : "&", s3::url_encode(name), "=", s3::url_encode(value));
}

}  // namespace sandstore::feed
