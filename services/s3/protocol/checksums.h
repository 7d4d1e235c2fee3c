// The hashes of S3: MD5 for ETags, SHA-256 for signatures, and seven checksums of the client's choice. Values are
// bytes, the highest first; in headers and XML they stand in base64.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "messages/objects.pb.h"
#include "net/http_stream/request_parser.h"
#include "services/s3/protocol/md5.h"

struct evp_md_ctx_st;

namespace sandstore::s3 {

struct ChecksumNames {
    pb::ChecksumKind kind;
    std::string_view algorithm;  // "CRC32"
    std::string_view header;
    std::string_view element;
    size_t bytes;
    uint64_t polynomial;  // Of a CRC, reflected. 0: it is none.
};
std::span<const ChecksumNames> checksum_kinds();
const ChecksumNames& names_of(pb::ChecksumKind kind);
pb::ChecksumKind checksum_called(std::string_view algorithm);  // None for nothing. InvalidRequest.

class Hash {
 public:
    Hash();  // MD5.
    explicit Hash(pb::ChecksumKind kind);

    Hash& add(std::string_view bytes);
    std::string finish();  // And it begins anew.

 private:
    void begin(const char* name);

    pb::ChecksumKind kind_ = pb::CHECKSUM_NONE;
    std::shared_ptr<evp_md_ctx_st> digest_;
    uint64_t crc_ = 0;
};

std::string sha256_hex(std::string_view bytes);
// Of an object from those of its parts: their checksum when it is composite, else the CRC of all their bytes.
std::string checksum_of_parts(const pb::ObjectVersion& object);

// What a client says of the bytes that it sends, and whether that is true.
class ContentCheck {
 public:
    // `kept`: the checksum that is wanted in any case. None: the one that the client sends or names, or else
    // CRC64NVME. Throws InvalidDigest and
    // InvalidRequest for what is no checksum.
    ContentCheck(const Fields& headers, pb::ChecksumKind kept);

    bool claims_anything() const { return !md5_.empty() || claimed_kind_ != pb::CHECKSUM_NONE; }
    pb::ChecksumKind claimed_kind() const { return claimed_kind_; }
    void add(std::string_view bytes);
    // The same in two halves, so that the MD5 can be computed along with those of other uploads.
    void add_to_checksums(std::string_view bytes);
    Md5::Offer offer_to_md5(std::string_view bytes) { return {&md5_hash_, bytes}; }
    void finish(const Fields& trailers);  // BadDigest.

    // --- Afterwards
    const std::string& md5() const { return md5_; }
    const std::string& claimed() const { return claimed_; }
    pb::ChecksumKind kept_kind() const { return kept_kind_; }
    const std::string& kept() const { return kept_; }

 private:
    std::string md5_;
    pb::ChecksumKind claimed_kind_ = pb::CHECKSUM_NONE;
    std::string claimed_;  // Empty: it comes in a trailer.
    pb::ChecksumKind kept_kind_;
    std::string kept_;
    Md5 md5_hash_;
    Hash kept_hash_{pb::CHECKSUM_NONE};
    Hash claimed_hash_{pb::CHECKSUM_NONE};  // Where that is another.
};

}  // namespace sandstore::s3
