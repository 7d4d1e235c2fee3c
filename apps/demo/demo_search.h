// The search API of `sandstore demo`: its ports, the settings for clients, and how to try it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "apps/demo/demo_users.h"

namespace sandstore {

class DemoSearch {
 public:
    // Chooses one port for each node, from --search-port on. `taken` has the demo's other ports. Returns the problem,
    // or an empty string. In a build without search it chooses none, and the other functions return nothing.
    std::string choose_ports(size_t nodes, const std::vector<uint32_t>& taken);

    std::vector<std::string> flags_of(size_t node) const;
    // `user` is null without --secure, which also means plain HTTP.
    std::string settings(const DemoUser* user) const;
    std::string about(bool is_secure) const;

 private:
    std::vector<uint32_t> ports_;
};

}  // namespace sandstore
