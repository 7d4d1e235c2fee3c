// The nodes that serve the etcd gateway, with the URLs that they advertise. Clients such as Patroni replace their
// configured endpoints with this list, so a node that is down stays in it with its last known URL.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "services/cluster/router.h"

namespace sandstore::etcd {

class MemberList {
 public:
    using Urls = std::map<std::string, std::string>;  // By node id. No host: the gateway listens on all addresses.

    explicit MemberList(const cluster::World& world) : world_(world) {}

    // Asks the members at most once a second, however many callers there are. It needs no majority.
    Task<Urls> urls();

 private:
    Task<> refresh();
    Task<> ask_member(std::string node);

    const cluster::World& world_;
    Urls urls_;
    uint64_t fresh_until_us_ = 0;
    std::vector<std::function<void(bool)>> waiting_;
    std::optional<Task<>> refresher_;
};

}  // namespace sandstore::etcd
