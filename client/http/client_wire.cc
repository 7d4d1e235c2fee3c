// make_wire() for Sandstore::client in a build with COMMUNICATOR=http. It replaces net/default_wire.cc.
#include "net/http/http_wire.h"

// Sandstore::client passes this name to the linker's --undefined, which pulls this file out of its static library.
extern "C" void sandstore_link_client_http() {}

namespace sandstore {

std::unique_ptr<Wire> make_wire(WireSide side, const FrameLimits& limits, const std::string& remote) {
    return make_http_wire(side, limits, remote);
}

}  // namespace sandstore
