// An HTTP request of a node to a service outside the cluster, which owns its data. See cluster::World::send.
#pragma once

#include "net/curl/service_client.h"

namespace sandstore {

struct OutsideCall {
    ServiceRequest request;  // Without its views of the next two.
    std::string body;
    std::string ca;                               // PEM. Empty: the system's CAs are trusted.
    std::function<void(OutsideCall*)> sign = {};  // Runs first, possibly on another thread.
};

}  // namespace sandstore
