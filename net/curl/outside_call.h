// An HTTP request of a node to a service outside the cluster, which owns its data. See cluster::World::send.
#pragma once

#include "net/curl/service_client.h"

namespace sandstore {

struct OutsideCall {
    ServiceRequest request;  // Without its views of the next two. `sign` may set the view of a body that it owns.
    std::string body;
    std::string ca;                                    // PEM. Empty: the system's CAs are trusted.
    std::function<void(OutsideCall*)> sign = {};       // Runs first, possibly on another thread.
    std::function<void(ServiceResponse*)> parse = {};  // Runs last, likewise, and throws nothing.
};

}  // namespace sandstore
