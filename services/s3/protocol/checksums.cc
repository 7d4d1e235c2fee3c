#include "services/s3/protocol/checksums.h"

#include <isa-l/crc.h>
#include <openssl/evp.h>

#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/text/base64.h"
#include "services/crypto/crypto.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/crc64.h"
#include "services/s3/protocol/error_fields.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kMd5Bytes = 16;
constexpr ChecksumNames kKinds[] = {
    {pb::CHECKSUM_CRC32, "CRC32", "x-amz-checksum-crc32", "ChecksumCRC32", 4, 0xEDB88320},
    {pb::CHECKSUM_CRC32C, "CRC32C", "x-amz-checksum-crc32c", "ChecksumCRC32C", 4, 0x82F63B78},
    {pb::CHECKSUM_CRC64NVME, "CRC64NVME", "x-amz-checksum-crc64nvme", "ChecksumCRC64NVME", 8, kNvmePolynomial},
    {pb::CHECKSUM_SHA1, "SHA1", "x-amz-checksum-sha1", "ChecksumSHA1", 20, 0},
    {pb::CHECKSUM_SHA256, "SHA256", "x-amz-checksum-sha256", "ChecksumSHA256", 32, 0},
    {pb::CHECKSUM_SHA512, "SHA512", "x-amz-checksum-sha512", "ChecksumSHA512", 64, 0},
    {pb::CHECKSUM_MD5, "MD5", "x-amz-checksum-md5", "ChecksumMD5", kMd5Bytes, 0},
};

// Polynomials modulo that of a CRC: crc(ab) = crc(a) * x^(bits of b) + crc(b).
struct CrcRing {
    uint64_t polynomial;
    uint64_t one;

    uint64_t times(uint64_t left, uint64_t right) const {
        uint64_t product = 0;
        for (uint64_t bit = one; bit != 0; bit >>= 1, right = times_x(right, polynomial))
            product ^= (left & bit) != 0 ? right : 0;
        return product;
    }
    uint64_t shift_by(uint64_t bytes) const {
        uint64_t power = one;
        for (uint64_t square = one >> 8; bytes != 0; bytes >>= 1, square = times(square, square)) {
            if ((bytes & 1) != 0) power = times(power, square);
        }
        return power;
    }
};

std::string value_of(std::string_view text, const ChecksumNames& names) {
    const std::string value = base64_decode(text).value_or("");
    if (value.size() != names.bytes) fail(kInvalidRequest, str_cat("Value for ", names.header, " is invalid."));
    return value;
}

}  // namespace

std::span<const ChecksumNames> checksum_kinds() {
    return kKinds;
}

const ChecksumNames& names_of(pb::ChecksumKind kind) {
    const auto* found = std::ranges::find(kKinds, kind, &ChecksumNames::kind);
    if (found == std::end(kKinds))
        fail(kInternalError, "This node does not support the object's checksum algorithm. Upgrade the node.");
    return *found;
}

pb::ChecksumKind checksum_called(std::string_view algorithm) {
    if (algorithm.empty()) return pb::CHECKSUM_NONE;
    for (const ChecksumNames& names : kKinds) {
        if (lower_case(names.algorithm) == lower_case(algorithm)) return names.kind;
    }
    fail(kInvalidRequest, "The checksum algorithm must be CRC32, CRC32C, CRC64NVME, MD5, SHA1, SHA256 or SHA512.");
}

Hash::Hash() {
    begin("MD5");
}

Hash::Hash(pb::ChecksumKind kind) : kind_(kind) {
    if (kind != pb::CHECKSUM_NONE && names_of(kind).polynomial == 0) begin(names_of(kind).algorithm.data());
}

void Hash::begin(const char* name) {
    // To look one up takes longer than to hash a request.
    static const auto kDigests = [] {
        std::map<std::string_view, std::shared_ptr<EVP_MD>> all;
        for (const char* each : {"MD5", "SHA1", "SHA256", "SHA512"})
            all[each].reset(EVP_MD_fetch(nullptr, each, nullptr), EVP_MD_free);
        return all;
    }();
    digest_.reset(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    const bool is_good = EVP_DigestInit_ex2(digest_.get(), kDigests.at(name).get(), nullptr) == 1;
    SANDSTORE_CHECK(is_good, "OpenSSL has no ", name);
}

Hash& Hash::add(std::string_view bytes) {
    if (bytes.empty()) return *this;
    if (digest_) EVP_DigestUpdate(digest_.get(), bytes.data(), bytes.size());
    if (kind_ == pb::CHECKSUM_CRC32) crc_ = crc32_gzip_refl(static_cast<uint32_t>(crc_), bytes_of(bytes), bytes.size());
    if (kind_ == pb::CHECKSUM_CRC32C) crc_ = crc32c(bytes, static_cast<uint32_t>(crc_));
    if (kind_ == pb::CHECKSUM_CRC64NVME) crc_ = crc64_nvme(bytes, crc_);
    return *this;
}

std::string Hash::finish() {
    if (!digest_) return big_endian(std::exchange(crc_, 0), names_of(kind_).bytes);
    std::string value(static_cast<size_t>(EVP_MD_CTX_get_size(digest_.get())), '\0');
    const bool is_good = EVP_DigestFinal_ex(digest_.get(), bytes_of(value), nullptr) == 1 &&
                         EVP_DigestInit_ex2(digest_.get(), nullptr, nullptr) == 1;
    SANDSTORE_CHECK(is_good, "a hash failed");
    return value;
}

std::string sha256_hex(std::string_view bytes) {
    return to_hex(Hash(pb::CHECKSUM_SHA256).add(bytes).finish());
}

std::string checksum_of_parts(const pb::ObjectVersion& object) {
    const ChecksumNames& names = names_of(object.checksum_kind());
    if (object.composite() || names.polynomial == 0) {
        Hash hash(names.kind);
        for (const pb::ObjectPart& part : object.parts()) hash.add(part.checksum());
        return hash.finish();
    }
    const CrcRing ring{names.polynomial, uint64_t{1} << (8 * names.bytes - 1)};
    uint64_t crc = 0, size = 0, shift = ring.one;
    for (const pb::ObjectPart& part : object.parts()) {
        if (std::exchange(size, part.size()) != part.size()) shift = ring.shift_by(size);
        crc = ring.times(shift, crc) ^ from_big_endian(part.checksum());
    }
    return big_endian(crc, names.bytes);
}

ContentCheck::ContentCheck(const Fields& headers, pb::ChecksumKind kept) : kept_kind_(kept) {
    if (headers.contains("content-md5")) {
        md5_ = base64_decode(value_in(headers, "content-md5")).value_or("");
        if (md5_.size() != kMd5Bytes) fail({400, "InvalidDigest"}, "The Content-MD5 you specified was invalid.");
    }
    const std::string trailer = lower_case(value_in(headers, "x-amz-trailer"));
    int claims = 0;
    for (const ChecksumNames& names : kKinds) {
        const bool is_header = headers.contains(names.header);
        if (is_header) claimed_ = value_of(value_in(headers, names.header), names);
        if (is_header || trailer == names.header) claimed_kind_ = names.kind;
        claims += is_header;
    }
    if (claims + !trailer.empty() > 1) fail(kInvalidRequest, "Expecting a single x-amz-checksum- header.");
    if (!trailer.empty() && claimed_kind_ == pb::CHECKSUM_NONE)
        fail(kInvalidRequest, "x-amz-trailer must name a supported checksum.");
    const pb::ChecksumKind named = checksum_called(value_in(headers, "x-amz-checksum-algorithm"));
    if (kept_kind_ == pb::CHECKSUM_NONE) kept_kind_ = claimed_kind_;
    if (kept_kind_ == pb::CHECKSUM_NONE) kept_kind_ = named;
    if (kept_kind_ == pb::CHECKSUM_NONE) kept_kind_ = pb::CHECKSUM_CRC64NVME;
    kept_hash_ = Hash(kept_kind_);
    if (claimed_kind_ != kept_kind_) claimed_hash_ = Hash(claimed_kind_);
}

void ContentCheck::add(std::string_view bytes) {
    md5_hash_.add(bytes);
    add_to_checksums(bytes);
}

void ContentCheck::add_to_checksums(std::string_view bytes) {
    kept_hash_.add(bytes);
    claimed_hash_.add(bytes);
}

void ContentCheck::finish(const Fields& trailers) {
    const std::string said = std::exchange(md5_, md5_hash_.finish());
    if (!said.empty() && said != md5_)
        fail(kBadDigest, "The Content-MD5 you specified did not match what we received.",
             error_field("ExpectedDigest", base64_encode(said)) + error_field("CalculatedDigest", base64_encode(md5_)));
    kept_ = kept_hash_.finish();
    const bool expects_trailer = claimed_kind_ != pb::CHECKSUM_NONE && claimed_.empty();
    if (trailers.size() > (expects_trailer ? 1U : 0U))
        fail({400, "MalformedTrailerError"}, "The request has a trailer that x-amz-trailer does not declare.");
    if (claimed_kind_ == pb::CHECKSUM_NONE) return;
    const ChecksumNames& names = names_of(claimed_kind_);
    if (claimed_.empty()) {
        if (!trailers.contains(names.header))
            fail({400, "MalformedTrailerError"}, "The trailer declared in x-amz-trailer is missing.");
        claimed_ = value_of(value_in(trailers, names.header), names);
    }
    if (claimed_ == (claimed_kind_ == kept_kind_ ? kept_ : claimed_hash_.finish())) return;
    fail(kBadDigest, str_cat("The ", names.algorithm, " you specified did not match the calculated checksum."));
}

}  // namespace sandstore::s3
