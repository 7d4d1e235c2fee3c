// The Unix socket on which `sandstore demo` hands its S3 endpoint and random key to `sandstore s3`, so that the user
// needs no exports. It is in the abstract namespace: it leaves no file behind, and is visible wherever the demo's
// loopback ports are. Such a socket has no permissions, so each side checks that the other runs as the same user.
#pragma once

#include <string>

#include "runtime/disk/disk_files.h"
#include "runtime/flags.h"

namespace sandstore {

// Listens for the demo node at `server` ("127.0.0.1:8081"). The result does not block, and is closed on failure.
FileDescriptor listen_on_demo_socket(const std::string& server);

// Sends `variables` to the client that is waiting at `listener`, if there is one and it runs as this user.
void answer_on_demo_socket(const FileDescriptor& listener, const Environment& variables);

// Returns the variables of this user's demo that has a node at `server`, or none if no such demo responds.
Environment ask_demo_socket(const std::string& server);

}  // namespace sandstore
