// Lets several processes serve one port: a supervisor accepts the connections, and passes each to a process of its
// choice over a Unix socket. With SO_REUSEPORT, a process that hangs would keep getting its share of them.
#pragma once

#include <sys/socket.h>

#include <string>
#include <string_view>

namespace sandstore {

// Never waits. Returns false if the receiver is gone or its queue is full. `connection` stays the caller's.
bool pass_connection(int channel, int connection);

// Has the Listener for `address` take over `channel` instead of opening a port. Call it before any thread starts.
void expect_passed_connections(const std::string& address, int channel);
int channel_of_passed_connections(std::string_view address);  // -1: there is none.

// As accept(2), from a listening socket or from such a channel. The connection is non-blocking.
int next_connection(int source, sockaddr* remote, socklen_t* length);

}  // namespace sandstore
