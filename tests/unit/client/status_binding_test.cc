#include <gtest/gtest.h>

#include "client/result.h"

namespace sandstore {
namespace {

TEST(ClientStatusBinding, has_the_two_fields_of_earlier_releases) {
    const auto [code, message] = ClientStatus(pb::STATUS_ENOENT, "gone");
    EXPECT_EQ(code, pb::STATUS_ENOENT);
    EXPECT_EQ(message, "gone");
    ClientStatus status;
    auto& [its_code, its_message] = status;
    its_code = pb::STATUS_EIO;
    its_message = "changed";
    EXPECT_EQ(status.code, pb::STATUS_EIO);
    EXPECT_EQ(status.message, "changed");
}

}  // namespace
}  // namespace sandstore
