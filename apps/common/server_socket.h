// `sandstore server` tells `sandstore health` its HTTP address through the kind of socket that demo_socket.h describes.
#pragma once

namespace sandstore {

inline constexpr const char* kServerSocket = "server";  // In place of a node's address.
inline constexpr const char* kServerHttpVariable = "SANDSTORE_HTTP";

}  // namespace sandstore
