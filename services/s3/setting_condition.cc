#include "services/s3/setting_condition.h"

#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/checksums.h"

namespace sandstore::s3 {

std::string setting_etag(std::string_view content) {
    constexpr size_t kDigits = 32;
    return str_cat('"', sha256_hex(content).substr(0, kDigits), '"');
}

void check_setting_condition(const Request& request, std::string_view content) {
    if (!request.headers.contains(kSettingMatch)) return;
    std::string_view expected = request.header(kSettingMatch);
    if (expected.starts_with("W/")) expected.remove_prefix(2);  // A proxy that compresses responses adds this.
    if (expected == setting_etag(content) || expected == (content.empty() ? kSettingAbsent : "*")) return;
    fail(kPreconditionFailed, str_cat("The ", request.subresource(), " of the bucket ", request.bucket,
                                      " has changed since it was read. Nothing was saved."));
}

}  // namespace sandstore::s3
