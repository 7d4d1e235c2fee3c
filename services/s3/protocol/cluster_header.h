// A client that sends this header with ListObjects gets it back with a value that identifies the cluster, under
// whichever address it was reached. `backup create` uses it to refuse the cluster's own buckets.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "net/tls/signer.h"
#include "runtime/hex.h"

namespace sandstore::s3 {

inline constexpr const char* kClusterHeader = "x-sandstore-cluster";
// A request with this header is refused with kWrongCluster unless the value is that of the cluster that receives it.
inline constexpr const char* kExpectedClusterHeader = "x-sandstore-expected-cluster";
inline constexpr int kWrongCluster = 421;
// A signed ListObjects with this header gets it back with the HOST:PORT of the cluster's S3 ports, separated by commas.
inline constexpr const char* kEndpointsHeader = "x-sandstore-endpoints";
inline constexpr size_t kEndpointsMax = 16;

// The incarnation is hashed, because web pages must not learn it (GatewayOptions::console_key).
inline std::string cluster_header_value(std::string_view incarnation) {
    return to_hex(Signer(kClusterHeader).sign(incarnation));
}

}  // namespace sandstore::s3
