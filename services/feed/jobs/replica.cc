#include "services/feed/jobs/replica.h"

#include "actors/objects/file_ownership.h"
#include "actors/objects/lineage.h"
#include "actors/objects/object_headers.h"
#include "runtime/crc32c.h"
#include "runtime/hex.h"
#include "runtime/planted.h"
#include "runtime/text.h"
#include "services/feed/jobs/spare_keys.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/lineage_header.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

constexpr size_t kFingerprintBytes = 12;
constexpr size_t kMd5Digits = 32;

std::string short_hash(std::string_view text) {
    return str_format("%08x", crc32c(text));
}

// MD5[-PARTS]. Some gateways send zeros for every object.
bool has_hash_form(std::string_view etag) {
    const std::string_view hash = s3::take_until(&etag, "-");
    return hash.size() == kMd5Digits && from_hex(hash) && hash.find_first_not_of('0') != hash.npos &&
           (etag.empty() || s3::whole_number(etag));
}

}  // namespace

Stamp Stamp::parse(std::string_view text, std::string_view key, uint64_t size) {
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
    stamp.etag_field = text;
    const bool has_key = key_hash.empty() || key_hash == short_hash(key);
    return has_size && has_key ? stamp : Stamp();
}

std::string Stamp::etag_suffix(std::string_view etag) {
    if (!has_hash_form(etag)) return "";
    const std::string_view hash = s3::take_until(&etag, "-");
    return str_cat("-", hash.substr(0, kStampMd5Digits), etag.empty() ? "" : ".", etag);
}

bool Stamp::names_etag(std::string_view etag) const {
    return etag_suffix(etag) == "-" + etag_field;
}

void Stamp::check_against(std::string_view etag, uint64_t size, bool is_hash) {
    if (rule.empty()) return;
    is_proven = size == 0 || names_etag(etag) || (planted("stamps-prove-data") && (!is_hash || md5_in(etag).empty()));
    if (is_proven || !is_hash || !has_hash_form(etag)) return;
    const bool has_replica_form = size > kReplicaPartBytes ? has_replica_part_count(etag, size) : !md5_in(etag).empty();
    if (!etag_field.empty() || !has_replica_form) *this = Stamp();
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
    const std::string_view encryption = header("x-amz-server-side-encryption");
    if (encryption.empty()) data.md5 = md5_in(etag);
    Stamp parsed = Stamp::parse(header(kStampHeader), key, data.size);
    parsed.check_against(etag, data.size, encryption.empty() || encryption == "AES256");  // SSE-S3 keeps the MD5.
    set_stamp(std::move(parsed));
    written_us = s3::parse_http_time(header("last-modified")).value_or(0);
    const std::optional<s3::LineageHeader> recorded = s3::LineageHeader::parse(header(s3::kLineageHeader));
    if (!recorded || planted("lineage-ignored")) return;
    lineage = recorded->lineage;
    pb::SiteWrite own;
    own.set_sequence(recorded->sequence);
    own.set_etag(etag);
    write = lineage.has_origin() ? lineage.origin() : own;
    if (is_cleared()) drop_stamp();
    if (lineage.has_origin()) prove_stamp();
}

std::string_view Replica::header(std::string_view name) const {
    return value_in(headers, name);
}

void Replica::prove_stamp() {
    Stamp parsed = Stamp::parse(header(kStampHeader), key, data.size);
    parsed.is_proven = !parsed.rule.empty();
    set_stamp(std::move(parsed));
    if (!data.md5.starts_with(data.md5_start)) data.md5.clear();  // The ETag only looks like one.
}

void Replica::drop_stamp() {
    set_stamp({});
}

void Replica::set_stamp(Stamp checked) {
    stamp = std::move(checked);
    data.md5_start = stamp.etag_field.size() == kStampMd5Digits ? stamp.etag_field : "";
    data.file_time_us.reset();
    if (!stamp.rule.empty() && !is_spare_key(key)) data.file_time_us = modify_time_in(header(kOwnershipHeader));
}

SourceObject::SourceObject(std::string_view key, pb::ObjectVersion read) : version(std::move(read)) {
    data.size = version.size();
    data.md5 = md5_in(etag_of(version));
    if (const std::string_view type = s3::content_type_by_name(key);
        version.has_file() && version.checksum().empty() && !type.empty())
        headers["content-type"] = type;
    for (const pb::NamedValue& header : version.headers()) {
        if (header.name() == kStampHeader) {
            stamp = Stamp::parse(header.value(), key, data.size);
            stamp.check_against(etag_of(version), data.size, true);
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

bool SourceObject::is_source_of(const Replica& replica) const {
    return replica.stamp.fingerprint == fingerprint();
}

bool SourceObject::is_replica_of(const Replica& original) const {
    return stamp.fingerprint == fingerprint(original.etag) && data.size == original.data.size;
}

pb::SiteWrite SourceObject::write(uint64_t site) const {
    if (version.lineage().has_origin()) return version.lineage().origin();
    pb::SiteWrite own;
    own.set_site(site);
    own.set_sequence(write_sequence_of(version));
    own.set_etag(etag_of(version));
    return own;
}

bool SourceObject::has_seen(const Replica& replica) const {
    return replica.write && sandstore::has_seen(version.lineage(), *replica.write);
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

bool has_replica_part_count(std::string_view etag, uint64_t object_bytes) {
    return object_bytes > kReplicaPartBytes &&
           etag.ends_with(str_cat("-", (object_bytes - 1) / part_bytes_for(object_bytes) + 1));
}

void append_tag(std::string* tagging, std::string_view name, std::string_view value) {
    str_append(tagging, tagging->empty() ? "" : "&", s3::url_encode(name), "=", s3::url_encode(value));
}

}  // namespace sandstore::feed
