// The loopback ports of `sandstore demo`.
#pragma once

#include <cstdint>

namespace sandstore {

bool port_is_free(uint32_t port);  // Also true if that cannot be found out: the node will then report the problem.

}  // namespace sandstore
