// Admission control for a node's first connection to each peer, so that only a few handshakes are in flight.
//
// Nodes that start together share CPUs. If each dialed all others at once, all handshakes would advance equally slowly,
// time out together and begin again. The link to a peer that calls first does not wait for its turn, so a single node
// that restarts is not slowed down.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "net/event_handle.h"
#include "net/link.h"
#include "net/net_context.h"

namespace sandstore {

class DialPacer {
 public:
    // `link_of` returns a peer's link, or null once the peer has been removed. A peer is passed over for as long as
    // `must_wait` returns true.
    DialPacer(NetContext& net, std::string own_id, std::function<Link*(const std::string& peer)> link_of,
              std::function<bool(const std::string& peer)> must_wait);

    // Dials the peer's link from the loop when its turn comes, unless the link is no longer idle by then.
    void add(const std::string& peer);
    // Call when a link has come up.
    void wake();

 private:
    void dial_next();

    NetContext& net_;
    const std::string own_id_;
    std::function<Link*(const std::string&)> link_of_;
    std::function<bool(const std::string&)> must_wait_;
    std::set<std::string> waiting_;
    std::map<std::string, uint64_t> in_flight_;  // When each was dialed.
    LoopTimer timer_;
};

}  // namespace sandstore
