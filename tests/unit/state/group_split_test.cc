// GroupTable: ranges that are split, one after the other.
#include <gtest/gtest.h>

#include "actors/root/group_table.h"

namespace sandstore {
namespace {

class GroupSplitTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::MakeTable make;
        make.set_name("settings");
        make.add_replicas()->set_id("n1");
        pb::MutationResult result;
        ASSERT_TRUE(table_.make_table(make, ++index_, &result).ok());
    }
    bool split(uint32_t id, const std::string& at) {
        pb::SplitGroup request;
        request.set_id(id);
        request.set_epoch(table_.groups().find(id)->epoch);
        request.set_at(at);
        request.add_founders()->set_id("n1");
        pb::MutationResult result;
        return table_.split(request, ++index_, &result).ok();
    }
    // As the Balancer says when it has a leader.
    void begins(uint32_t id) {
        pb::ChangeGroup change;
        change.set_id(id);
        change.set_epoch(table_.groups().find(id)->epoch);
        change.add_replicas()->set_node("n1");
        pb::MutationResult result;
        ASSERT_TRUE(table_.change(change, ++index_, &result).ok());
    }

    GroupTable table_;
    uint64_t index_ = 0;
};

TEST_F(GroupSplitTest, a_group_is_split_again_when_the_new_one_has_its_rows) {
    ASSERT_TRUE(split(1, "m"));
    EXPECT_FALSE(split(2, "t")) << "it has yet to begin";
    EXPECT_FALSE(split(1, "f")) << "what is cut off now would take the rows of the other one along";
    begins(2);
    EXPECT_TRUE(split(1, "f"));
    EXPECT_TRUE(split(2, "t"));
    EXPECT_EQ(table_.groups().find(3)->from, "f");
    EXPECT_EQ(table_.groups().find(3)->to, "m");
}

}  // namespace
}  // namespace sandstore
