// Conditional changes of a bucket's settings, so that an editor does not overwrite a change that it has not seen.
//
// Reading a setting returns an ETag of its content. The REST API passes a change's If-Match or If-None-Match on as
// kSettingMatch, because S3 itself has no conditions on these operations.
#pragma once

#include <string>
#include <string_view>

#include "services/s3/protocol/request.h"

namespace sandstore::s3 {

inline constexpr const char* kSettingMatch = "x-sandstore-setting-match";  // An ETag, "*" or kSettingAbsent.
inline constexpr std::string_view kSettingAbsent = "none";

std::string setting_etag(std::string_view content);

// Throws PreconditionFailed unless the request expects `content`, or nothing in particular. Empty content is absent.
void check_setting_condition(const Request& request, std::string_view content);

}  // namespace sandstore::s3
