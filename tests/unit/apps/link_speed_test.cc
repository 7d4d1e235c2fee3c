#include "apps/node/link_speed.h"

#include <gtest/gtest.h>

#include <vector>

namespace sandstore {
namespace {

TEST(LinkSpeed, is_that_of_the_interface_that_peers_reach) {
    std::vector<NetworkInterface> interfaces{{"127.0.0.1", 0, true}, {"10.0.0.1", 100}, {"10.1.0.1", 1000}};
    EXPECT_EQ(link_bytes_per_s({"0.0.0.0", "10.0.0.1"}, interfaces), 100u);
    EXPECT_EQ(link_bytes_per_s({"127.0.0.2"}, interfaces), 0u);
    EXPECT_EQ(link_bytes_per_s({"localhost"}, interfaces), 0u);
    EXPECT_EQ(link_bytes_per_s({"node-1.example"}, interfaces), 1000u);
    interfaces.push_back({"10.2.0.1", 0});
    EXPECT_EQ(link_bytes_per_s({"node-1.example"}, interfaces), 0u) << "the virtual one may be faster";
    EXPECT_EQ(link_bytes_per_s({"10.2.0.1"}, interfaces), 0u);
}

TEST(LinkSpeed, loopback_has_none) {
    for (const NetworkInterface& interface : network_interfaces()) {
        EXPECT_TRUE(!interface.is_loopback || interface.bytes_per_s == 0) << interface.address;
    }
}

}  // namespace
}  // namespace sandstore
