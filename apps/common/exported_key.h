// `sandstore env` copies the caller's key into the AWS variables. It notes their origin in one more variable, so that
// later commands for the same cluster can tell that copy from a key that the user chose for S3.
#pragma once

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/client_flags.h"
#include "apps/common/key_flags.h"
#include "runtime/flag_environment.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

inline constexpr const char* kExportedKeyVariable = "STORE_AWS_ORIGIN";

// Returns the value of that variable: the key's ID, the cluster's addresses and S3 URLs, and the caller's certificate.
inline std::string origin_of_exported_key(std::string_view key_id, const std::vector<std::string>& addresses) {
    std::string origin(key_id);
    for (const std::string& address : addresses) str_append(&origin, ",", address);
    for (const std::string& server : servers_from_flags()) {
        if (std::ranges::count(addresses, server) == 0) str_append(&origin, ",", server);
    }
    if (const std::string path = flag_value("tls_cert"); !path.empty()) str_append(&origin, ",", path);
    return origin;
}

inline bool is_in_exported_origin(std::string_view item) {
    return (process_environment()[kExportedKeyVariable] + ",").find(str_cat(",", item, ",")) != std::string::npos;
}

// Whether `sandstore env` has exported this key for the cluster of --servers, and `url` is an endpoint of that cluster.
inline bool is_exported_key(std::string_view key_id, std::string_view url) {
    if (url.ends_with('/')) url.remove_suffix(1);
    return process_environment()[kExportedKeyVariable].starts_with(str_cat(key_id, ",")) &&
           is_in_exported_origin(url) && std::ranges::any_of(servers_from_flags(), is_in_exported_origin);
}

// If `key_id` is such a key, returns that of the present caller, who may have changed since. Throws
// std::invalid_argument if the caller has changed to a client certificate, which cannot sign S3 requests.
inline std::optional<AccessKey> key_in_place_of_exported(std::string_view key_id, std::string_view url) {
    if (!is_exported_key(key_id, url)) return std::nullopt;
    std::optional<AccessKey> key = access_key_from_flags();
    const std::string certificate = flag_value("tls_cert");
    if (!key && !key_id.empty() && !certificate.empty() && !is_in_exported_origin(certificate))
        throw std::invalid_argument(str_cat("`sandstore env` has set AWS_ACCESS_KEY_ID for another caller than ",
                                            certificate, ", and S3 requires a key: set SANDSTORE_ACCESS_KEY"));
    return key;
}

}  // namespace sandstore
