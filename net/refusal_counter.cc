#include "net/refusal_counter.h"

#include <algorithm>

namespace sandstore {
namespace {

// A node that shuts down can break off one handshake, which looks like a refusal.
constexpr int kRefusalsBeforeGivingUp = 3;

}  // namespace

RefusalCounter::RefusalCounter(const std::vector<std::string>& servers) {
    for (const std::string& server : servers) consecutive_[server] = 0;
}

bool RefusalCounter::operator()(const std::string& address, bool refused) {
    if (const auto server = consecutive_.find(address); server != consecutive_.end()) {
        server->second = refused ? std::min(server->second + 1, kRefusalsBeforeGivingUp) : 0;
    }
    const auto keeps_refusing = [](const auto& server) { return server.second == kRefusalsBeforeGivingUp; };
    return refused && std::ranges::all_of(consecutive_, keeps_refusing);
}

}  // namespace sandstore
