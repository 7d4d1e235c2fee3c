// A GroupHost between the first group's state, a disk, and the actors of other groups.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "actors/groups/group_host.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {

class GroupHostTest : public testing::Test {
 protected:
    void SetUp() override {
        start_.set_node_id("node-1");
        start_.mutable_raft()->set_storage(11);
        kit_.deliver(message_of(start_), {pb::ACTOR_BOOTSTRAP});
        kit_.take(pb::Envelope::kStartLog);
    }

    // What the disk is asked next, in words; then it answers.
    std::string disk(const std::vector<std::string>& files = {}) {
        const Message request = kit_.take(pb::Envelope::kDiskRequest);
        const auto& operations = request->disk_request().operations();
        pb::DiskReply reply;
        for (const std::string& file : files) reply.add_files()->set_name(file);
        kit_.answer(request, message_of(std::move(reply)));
        const pb::DiskOperation& last = *operations.rbegin();
        if (last.has_list()) return "list " + last.list().directory();
        if (last.has_replace()) return "write " + last.replace().file();
        return "remove " + last.remove().file();
    }
    // As a node without search answers for a group of unknown kind.
    void skip_erasure() {
        if (const auto erase = kit_.try_take(pb::Envelope::kHostShard)) kit_.fail(*erase, pb::STATUS_UNAVAILABLE);
    }
    static pb::Group group(uint32_t id, uint64_t created, const std::vector<std::string>& nodes, uint64_t since = 0) {
        pb::Group group;
        group.set_id(id);
        group.set_kind(pb::GROUP_TABLE);
        group.set_created(created);
        group.set_epoch(std::max(created, since));
        for (const std::string& node : nodes) {
            group.add_founders()->set_id(node);
            pb::GroupReplica* replica = group.add_replicas();
            replica->set_node(node);
            replica->set_since(since == 0 ? created : since);
        }
        return group;
    }
    void tell(uint64_t index, const std::vector<pb::Group>& groups) {
        pb::GroupsChanged changed;
        changed.set_index(index);
        for (const pb::Group& group : groups) *changed.add_groups() = group;
        kit_.deliver(message_of(std::move(changed)), {pb::ACTOR_STATE_MACHINE});
    }
    // The first group's leader says that this is how it is.
    void confirm(const std::vector<pb::Group>& groups) {
        pb::ReadIndexReply index;
        index.set_index(500);
        kit_.answer(kit_.take(pb::Envelope::kReadIndex), message_of(index));
        const Message query = kit_.take(pb::Envelope::kQuery);
        EXPECT_EQ(query->query().minimum_index(), 500u);
        pb::QueryResult result;
        for (const pb::Group& group : groups) *result.add_groups() = group;
        kit_.answer(query, message_of(std::move(result)));
    }
    void tell_and_confirm(uint64_t index, const std::vector<pb::Group>& groups) {
        tell(index, groups);
        confirm(groups);
    }

    pb::StartGroups start_;
    StepKit kit_{std::make_unique<GroupHost>(), {pb::ACTOR_GROUPS}};
};

}  // namespace sandstore
