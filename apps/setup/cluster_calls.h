// How the setup commands talk to a cluster. All functions throw std::runtime_error.
#pragma once

#include <json/value.h>

#include <stdexcept>
#include <string>

namespace sandstore {

// The node has understood the request and refused it, so other nodes would too.
struct NodeRefusal : std::runtime_error {
    using std::runtime_error::runtime_error;
};

// Returns the CA certificates that the HTTP port at `address` names. Anybody could have sent them, so the
// caller must check their fingerprint.
std::string fetch_unverified_ca(const std::string& address, uint64_t timeout_ms = 10'000);

// Sends GET, or POST with a body, to a node that proves a certificate from `ca` (PEM) and from no other CA.
Json::Value call_pinned_node(const std::string& address, const std::string& ca, const std::string& path,
                             const std::string& bearer, const Json::Value& body = {});

// The member_endpoints() of the cluster that the flags name.
Json::Value members_from_flags();

// Returns the content of a PEM file.
std::string pem_in(const std::string& path);

}  // namespace sandstore
