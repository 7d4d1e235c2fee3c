// All the certificates of a cluster whose nodes share a directory, as that of the demo: ca, one for each node, and one
// for a client. What is there already stays.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace sandstore {

// DIRECTORY/ca.crt, DIRECTORY/NODE.crt, DIRECTORY/CLIENT.crt and their keys. Empty, or a sentence.
std::string make_cluster_certificates(const std::string& directory, std::span<const std::string> node_ids,
                                      std::string_view client);

}  // namespace sandstore
