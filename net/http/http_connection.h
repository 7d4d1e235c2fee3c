// An accepted connection on its way from one HTTP server to another that shares its port.
#pragma once

#include <memory>
#include <string>

#include "net/channel.h"

namespace sandstore {

// The receiver owns the socket, and closes it after the channel is destroyed.
struct HttpConnection {
    int socket = -1;
    std::string remote;
    std::unique_ptr<Channel> channel;  // Its handshake is complete, unless `received` is empty.
    std::string received;              // All bytes that were read from the channel.
};

}  // namespace sandstore
