// The build rewrites the constructors that protoc generates (scripts/cmake/messages.cmake).
#include <gtest/gtest.h>

#include <type_traits>
#include <utility>
#include <vector>

#include "messages/disk.pb.h"

namespace sandstore {
namespace {

static_assert(std::is_nothrow_move_constructible_v<pb::DiskReply>);

TEST(GeneratedMessages, moving_a_message_does_not_copy_its_fields) {
    pb::DiskReply reply = {};
    const pb::DiskFile* const file = reply.add_files();

    std::vector<pb::DiskReply> replies;
    replies.push_back(std::move(reply));
    EXPECT_EQ(&replies.front().files(0), file);
    replies.resize(replies.capacity() + 1);
    EXPECT_EQ(&replies.front().files(0), file);

    const pb::DiskReply copy = replies.front();
    EXPECT_NE(&copy.files(0), file);
}

}  // namespace
}  // namespace sandstore
