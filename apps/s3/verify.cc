#include "apps/s3/verify.h"

#include <algorithm>
#include <fstream>

#include "apps/s3/transfer.h"
#include "runtime/hex.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kEtagMd5Bytes = 16;
constexpr uint64_t kHashedBlockBytes = 256 << 10;

// A multipart ETag can be reproduced only if its parts had the length that our own uploads and the AWS CLI use.
bool file_has_etag(const std::string& path, uint64_t size, const HashEtag& etag) {
    const uint64_t part_bytes = etag.parts == 0 ? size : part_bytes_for(size);
    if (etag.parts != 0 && etag.parts != (size + part_bytes - 1) / part_bytes) return false;
    std::ifstream file(path, std::ios::binary);
    std::string block(std::min(size, kHashedBlockBytes), '\0');
    Hash part;
    Hash whole;
    for (uint64_t done = 0; done < size;) {
        const uint64_t count = std::min({size - done, part_bytes - done % part_bytes, kHashedBlockBytes});
        if (!file.read(block.data(), static_cast<std::streamsize>(count))) return false;
        part.add(std::string_view(block).substr(0, count));
        done += count;
        if (etag.parts != 0 && (done % part_bytes == 0 || done == size)) whole.add(part.finish());
    }
    const bool is_at_end = file.is_open() && file.peek() == std::ifstream::traits_type::eof();
    return is_at_end && (etag.parts == 0 ? part : whole).finish() == etag.md5;
}

}  // namespace

std::optional<HashEtag> HashEtag::parse(std::string_view etag) {
    if (!is_strong_etag(etag)) return std::nullopt;
    std::string_view rest = unquoted(etag);
    const bool is_multipart = rest.find('-') != std::string_view::npos;
    HashEtag hash;
    hash.md5 = from_hex(lower_case(take_until(&rest, "-"))).value_or("");
    hash.parts = is_multipart ? whole_number(rest).value_or(0) : 0;
    // Some gateways send zeros for every object.
    const bool is_hash = hash.md5.size() == kEtagMd5Bytes && hash.md5 != std::string(kEtagMd5Bytes, '\0');
    if (!is_hash || (is_multipart && hash.parts == 0)) return std::nullopt;
    return hash;
}

bool is_strong_etag(std::string_view etag) {
    return !unquoted(etag).empty() && !etag.starts_with("W/");
}

bool have_same_content(const Place& one, const Entry& one_entry, const Place& other, const Entry& other_entry,
                       size_t threads) {
    if (one_entry.size != other_entry.size) return false;
    const std::optional<HashEtag> first = HashEtag::parse(one_entry.etag);
    const std::optional<HashEtag> second = HashEtag::parse(other_entry.etag);
    if (first && first == second) return true;
    if (one.is_local() && second && file_has_etag(one.path, one_entry.size, *second)) return true;
    if (other.is_local() && first && file_has_etag(other.path, other_entry.size, *first)) return true;
    // Different ETags do not prove a difference: encryption and part boundaries change them too.
    return have_same_bytes(one, other, threads);
}

}  // namespace sandstore::s3
