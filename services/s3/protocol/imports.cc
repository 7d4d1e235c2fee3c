#include "services/s3/protocol/imports.h"

#include <algorithm>
#include <cstddef>
#include <optional>

#include "actors/objects/object_keys.h"
#include "runtime/hex.h"
#include "runtime/text.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr size_t kImportedIdBytesMax = 1024;
constexpr uint64_t kForeignIdBit = uint64_t{1} << 63;

}  // namespace

std::string import_header_value(const Fields& fields) {
    std::string text;
    for (const auto& [name, value] : fields) str_append(&text, text.empty() ? "" : "&", name, "=", url_encode(value));
    return text;
}

Fields import_fields_in(std::string_view value) {
    Fields fields;
    for (std::string_view pair : list_in(value, "&")) {
        const std::string name(take_until(&pair, "="));
        fields[name] = url_decode(pair);
    }
    return fields;
}

std::string version_id_of(const pb::ObjectVersion& object) {
    return object.imported().id().empty() ? id_text(version_of(object)) : object.imported().id();
}

std::string version_id_of(const pb::ObjectChanged& changed) {
    return changed.imported_id().empty() ? id_text(changed.version()) : changed.imported_id();
}

uint64_t imported_version_number(std::string_view id) {
    const bool is_valid = !id.empty() && id.size() <= kImportedIdBytesMax &&
                          std::ranges::all_of(id, [](char letter) { return letter > ' ' && letter <= '~'; });
    if (parse_id(id) || !is_valid) return version_argument(id);
    return from_big_endian(Hash(pb::CHECKSUM_SHA256).add(id).finish().substr(0, sizeof(uint64_t))) | kForeignIdBit;
}

uint64_t version_argument_in(const pb::Bucket& bucket, std::string_view id) {
    return bucket.has_import() ? imported_version_number(id) : version_argument(id);
}

}  // namespace sandstore::s3
