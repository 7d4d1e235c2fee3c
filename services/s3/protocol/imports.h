// The S3 extension through which `migrate --from-server` imports versions (docs/design/server-migration.md), and the
// version IDs of buckets that have received such an import.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "messages/buckets.pb.h"
#include "net/http_stream/request_parser.h"

namespace sandstore::s3 {

// Its value has the form of a query string. The x-amz- prefix makes every signature cover it, and makes an earlier
// release refuse the request.
inline constexpr const char* kImportHeader = "x-amz-sandstore-import";
inline constexpr const char* kImportParameter = "sandstore-import";  // The subresource.

std::string import_header_value(const Fields& fields);
Fields import_fields_in(std::string_view value);  // Throws Error.

// The version IDs that clients see.
std::string version_id_of(const pb::ObjectVersion& object);
std::string version_id_of(const pb::ObjectChanged& changed);

// Returns the number under which an imported version is found: that of an ID in Sandstore's own form, and otherwise 63
// bits of the SHA-256 with the top bit set. Throws InvalidArgument unless `id` is 1 to 1024 visible ASCII characters.
uint64_t imported_version_number(std::string_view id);
// As version_argument(), but an imported bucket also takes foreign IDs.
uint64_t version_argument_in(const pb::Bucket& bucket, std::string_view id);

}  // namespace sandstore::s3
