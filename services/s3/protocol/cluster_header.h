// A client that sends this header with ListObjects gets it back with a value that identifies the cluster, under
// whichever address it was reached. `backup create` uses it to refuse the cluster's own buckets.
#pragma once

#include <string>
#include <string_view>

#include "net/tls/signer.h"
#include "runtime/hex.h"

namespace sandstore::s3 {

inline constexpr const char* kClusterHeader = "x-sandstore-cluster";

// The incarnation is hashed, because web pages must not learn it (GatewayOptions::console_key).
inline std::string cluster_header_value(std::string_view incarnation) {
    return to_hex(Signer(kClusterHeader).sign(incarnation));
}

}  // namespace sandstore::s3
