#include "services/feed/jobs/spare_keys.h"

#include <algorithm>

#include "actors/fs/limits.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "runtime/text/utf8.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::feed {
namespace {

constexpr std::string_view kSpareMark = ".sandstore-spare-";
constexpr size_t kSpareDigits = 16;
constexpr size_t kSpareSuffixBytes = kSpareMark.size() + kSpareDigits;

}  // namespace

std::string spare_key_for(std::string_view key, std::string_view id, size_t bytes_max) {
    const std::string hash = to_hex(s3::Hash().add(key).add(id).finish());
    const size_t room = std::min<size_t>(bytes_max, key.rfind('/') + 1 + kNameBytesMax);
    key = key.substr(0, room - std::min(room, kSpareSuffixBytes));
    return str_cat(key.substr(0, valid_utf8_prefix(key)), kSpareMark, hash.substr(0, kSpareDigits));
}

bool is_spare_key(std::string_view key) {
    return key.size() >= kSpareSuffixBytes && key.substr(key.size() - kSpareSuffixBytes).starts_with(kSpareMark) &&
           from_hex(key.substr(key.size() - kSpareDigits)).has_value();
}

}  // namespace sandstore::feed
