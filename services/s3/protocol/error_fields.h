// The elements that AWS adds to an error document for clients to read, such as Condition and ArgumentName.
#pragma once

#include <string>
#include <string_view>

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

// Returns one element for Error::details. A value that XML cannot carry is percent-encoded.
std::string error_field(std::string_view name, const TextPiece& value);
// Returns ArgumentName and ArgumentValue.
std::string argument_fields(std::string_view name, std::string_view value);

// Throws PreconditionFailed, naming the condition `header` ("if-match") as AWS spells it.
[[noreturn]] void fail_condition(std::string_view header);

// Returns `error.details` and the fields that follow from the request: BucketName, Key, VersionId, UploadId, Condition
// and others. `has_bucket`: the request's own bucket was found, so a missing bucket is that of the copy source.
std::string error_fields(const Error& error, const Request& request, bool has_bucket);

}  // namespace sandstore::s3
