// The lookups and stats of a path walk: which attributes the kernel keeps, and which signals end a call.
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "actors/mount/mount.h"
#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

class PathWalkTest : public testing::Test {
 protected:
    using Body = pb::Envelope;

    void SetUp() override {
        pb::StartMount start;
        start.set_timeout_us(10'000'000);
        start.set_remember_ms(60'000);
        kit_.request(message_of(start), pb::ACTOR_EXTERNAL);
        kit_.answer(kit_.take(Body::kMutation), message_of(pb::MutationResult()));
        watch_ = kit_.take(Body::kQuery);
        hear(100, {});
        kit_.advance(MountWatch::kWatchPauseUs);
        watch_ = kit_.take(Body::kQuery);
    }
    void hear(uint64_t index, const pb::Changes& changes) {
        pb::QueryResult result;
        *result.mutable_changes() = changes;
        result.mutable_changes()->set_index(index);
        kit_.answer(watch_, message_of(std::move(result)));
    }
    uint64_t stat(uint64_t inode, const std::string& name = "") {
        pb::KernelCall request;
        request.mutable_question()->mutable_stat()->mutable_at()->set_inode(inode);
        request.mutable_question()->mutable_stat()->mutable_at()->set_path(name);
        request.set_call(++calls_);
        return kit_.request(message_of(std::move(request)), pb::PORT_KERNEL, 60'000'000);
    }
    // Of the thread of the last call.
    void signal(pb::Interrupt::Signal kind) {
        pb::KernelCall request;
        request.mutable_interrupt()->set_call(calls_);
        request.mutable_interrupt()->set_signal(kind);
        kit_.deliver(message_of(request), pb::PORT_KERNEL);
    }
    static pb::Attributes root() {
        pb::Attributes directory = attributes(1);
        directory.set_type(pb::FILE_TYPE_DIRECTORY);
        directory.set_mode(0755);
        return directory;
    }
    static pb::Attributes attributes(uint64_t inode) {
        pb::Attributes file;
        file.set_inode(inode);
        file.set_type(pb::FILE_TYPE_REGULAR);
        file.set_links(1);
        return file;
    }
    void answer_stat(const pb::Attributes& attributes) {
        pb::QueryResult result;
        *result.mutable_attributes() = attributes;
        const Message query = kit_.take(Body::kQuery);
        result.mutable_changes()->set_index(query->query().with_changes().after_index());
        kit_.answer(query, message_of(std::move(result)));
    }
    pb::KernelReply reply(uint64_t id) { return kit_.take_answer(id)->kernel_reply(); }
    pb::StatusCode code(uint64_t id) { return reply(id).status().code(); }

    StepKit kit_{std::make_unique<MountActor>(), LocalAddress{pb::ACTOR_MOUNT}};
    Message watch_;
    uint64_t calls_ = 0;
};

// The kernel would ignore the reply, and check permissions against its initial mode of 0.
TEST_F(PathWalkTest, the_root_is_not_invalidated_before_the_kernel_has_its_attributes) {
    const uint64_t asked = stat(1);
    pb::Changes changes;
    changes.add_changes()->set_inode(1);
    hear(101, changes);
    EXPECT_FALSE(kit_.has(Body::kForgetCached));
    answer_stat(root());
    EXPECT_EQ(reply(asked).attributes().mode(), 0755u);
}

TEST_F(PathWalkTest, new_permissions_reach_the_kernel_before_the_pages_are_dropped) {
    const uint64_t found = stat(1, "file");
    answer_stat(attributes(5));
    EXPECT_GT(reply(found).remember_ms(), 0u);
    pb::Changes changes;
    changes.add_changes()->set_inode(5);
    changes.mutable_changes(0)->set_permissions(true);
    hear(101, changes);
    EXPECT_EQ(kit_.take(Body::kForgetCached)->forget_cached().attributes_size(), 1);
    EXPECT_FALSE(kit_.has(Body::kForgetCached));
    const uint64_t again = stat(1, "file");
    answer_stat(attributes(5));
    EXPECT_EQ(reply(again).remember_ms(), 0u);
    kit_.advance(KernelAttributes::kSettlingUs);
    EXPECT_EQ(kit_.take(Body::kForgetCached)->forget_cached().changes_size(), 1);
}

TEST_F(PathWalkTest, only_a_fatal_signal_ends_a_lookup) {
    const uint64_t asked = stat(1, "file");
    signal(pb::Interrupt::HARMLESS);
    kit_.advance(2 * MountCalls::kPatienceUs);
    EXPECT_FALSE(kit_.has(Body::kKernelReply));
    signal(pb::Interrupt::FATAL);
    kit_.advance(MountCalls::kPatienceUs);
    EXPECT_EQ(code(asked), pb::STATUS_EINTR);
}

TEST_F(PathWalkTest, an_unknown_signal_gets_only_replies_after_which_the_kernel_asks_again) {
    const auto stalled_stat = [this](const std::string& name) {
        const uint64_t asked = stat(1, name);
        signal(pb::Interrupt::UNKNOWN);
        kit_.advance(MountCalls::kPatienceUs);
        return asked;
    };
    const uint64_t first = stat(1);
    answer_stat(root());
    EXPECT_EQ(code(first), pb::STATUS_OK);
    const pb::KernelReply repeated = reply(stalled_stat(""));
    EXPECT_EQ(repeated.attributes().mode(), 0755u);
    EXPECT_EQ(repeated.remember_ms(), 0u);
    EXPECT_EQ(code(stalled_stat("file")), pb::STATUS_ESTALE);
    stalled_stat("file");
    EXPECT_FALSE(kit_.has(Body::kKernelReply));
}

}  // namespace
}  // namespace sandstore
