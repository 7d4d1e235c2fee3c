// `sandstore env` copies the caller's key into the AWS variables. It notes their origin in one more variable, so that
// later commands for the same cluster can tell that copy from a key that the user chose for S3.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/client_flags.h"
#include "runtime/flags.h"
#include "runtime/text.h"

namespace sandstore {

inline constexpr const char* kExportedKeyVariable = "STORE_AWS_ORIGIN";

// Returns the value of that variable. `members` are the addresses of the cluster's nodes.
inline std::string origin_of_exported_key(std::string_view key_id, std::string_view url,
                                          const std::vector<std::string>& members) {
    std::string origin = str_cat(key_id, ",", url);
    for (const std::string& server : servers_from_flags()) {
        if (std::ranges::count(members, server) == 0) str_append(&origin, ",", server);
    }
    for (const std::string& member : members) str_append(&origin, ",", member);
    return origin;
}

// Whether `sandstore env` has exported this key and endpoint for the cluster of --servers.
inline bool is_exported_key(std::string_view key_id, std::string_view url) {
    const std::string origin = process_environment()[kExportedKeyVariable] + ",";
    const auto is_listed = [&origin](const std::string& server) {
        return origin.find(str_cat(",", server, ",")) != std::string::npos;
    };
    return origin.starts_with(str_cat(key_id, ",", url, ",")) && std::ranges::any_of(servers_from_flags(), is_listed);
}

}  // namespace sandstore
