// A MountActor between a kernel that calls and a client that answers.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>

#include "actors/mount/mount.h"
#include "actors/mount/mount_actor.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {

class MountTest : public testing::Test {
 protected:
    using Body = pb::Envelope;

    void SetUp() override {
        pb::StartMount start;
        start.set_timeout_us(10'000'000);
        start.set_remember_ms(60'000);
        start.set_write_bytes_max(16 << 20);
        start.set_ahead_bytes(4 << 20);
        start.set_no_access_times(true);
        const uint64_t started = kit_.request(message_of(start), pb::ACTOR_EXTERNAL);
        kit_.answer(kit_.take(Body::kMutation), message_of(pb::MutationResult()));
        EXPECT_EQ(kit_.take_answer(started)->status_reply().status().code(), pb::STATUS_OK);
        hear(100);
    }

    // An answer to the question for changes, and the next question.
    void hear(uint64_t index, const pb::Changes& changes = {}) {
        pb::QueryResult result;
        *result.mutable_changes() = changes;
        result.mutable_changes()->set_index(index);
        kit_.answer(kit_.take(Body::kQuery), message_of(std::move(result)));
        kit_.advance(MountWatch::kWatchPauseUs);
        watch_ = kit_.take(Body::kQuery);
        EXPECT_EQ(watch_->query().watch_changes().after_index(), index);
    }
    void hear_next(uint64_t index, const pb::Changes& changes) {
        pb::QueryResult result;
        *result.mutable_changes() = changes;
        result.mutable_changes()->set_index(index);
        kit_.answer(watch_, message_of(std::move(result)));
    }

    uint64_t call(pb::KernelCall request, std::string bytes = {}) {
        request.set_call(++calls_);
        return kit_.request(message_of(std::move(request), Payload(std::move(bytes))), pb::PORT_KERNEL, 60'000'000);
    }
    // For one on file 5 that others have; the cluster gives the wait this number.
    uint64_t wait_for_lock(uint64_t number) {
        pb::KernelCall request;
        request.mutable_lock()->mutable_lock()->set_inode(5);
        request.mutable_lock()->mutable_lock()->set_type(pb::LOCK_TYPE_WRITE);
        request.mutable_lock()->set_wait(true);
        const uint64_t id = call(request);
        pb::MutationResult result;
        result.set_waiting(number);
        kit_.answer(kit_.take(Body::kMutation), message_of(std::move(result)));
        return id;
    }
    pb::KernelReply reply(uint64_t id) { return kit_.take_answer(id)->kernel_reply(); }
    pb::StatusCode code(uint64_t id) { return reply(id).status().code(); }

    static pb::Attributes attributes(uint64_t inode, uint64_t size = 0, uint64_t change_time_us = 1) {
        pb::Attributes attributes;
        attributes.set_inode(inode);
        attributes.set_type(pb::FILE_TYPE_REGULAR);
        attributes.set_links(1);
        attributes.set_size(size);
        attributes.set_change_time_us(change_time_us);
        return attributes;
    }
    void answer_stat(const pb::Attributes& attributes) {
        pb::QueryResult result;
        *result.mutable_attributes() = attributes;
        const Message query = kit_.take(Body::kQuery);
        result.mutable_changes()->set_index(query->query().with_changes().after_index());
        kit_.answer(query, message_of(std::move(result)));
    }
    void acknowledge_invalidation() { kit_.answer(kit_.take(Body::kForgetCached), message_of(pb::StatusReply())); }
    uint64_t open(uint64_t inode) {
        pb::KernelCall request;
        request.mutable_open()->set_inode(inode);
        request.mutable_open()->set_write(true);
        const uint64_t id = call(request);
        answer_stat(attributes(inode));
        return reply(id).handle();
    }
    uint64_t write(uint64_t handle, uint64_t offset, std::string bytes, bool append = false) {
        pb::KernelCall request;
        request.mutable_write()->set_append(append);
        request.mutable_write()->set_handle(handle);
        request.mutable_write()->set_offset(offset);
        return call(request, std::move(bytes));
    }
    uint64_t sync(uint64_t handle) {
        pb::KernelCall request;
        request.mutable_sync()->set_handle(handle);
        return call(request);
    }
    uint64_t close(uint64_t handle) {
        pb::KernelCall request;
        request.mutable_close()->set_handle(handle);
        return call(request);
    }
    void store(pb::StatusCode status = pb::STATUS_OK) {
        pb::ClientWriteReply stored;
        stored.mutable_status()->set_code(status);
        kit_.answer(kit_.take(Body::kClientWrite), message_of(std::move(stored)));
    }

    StepKit kit_{std::make_unique<MountActor>(), LocalAddress{pb::ACTOR_MOUNT}};
    Message watch_;
    uint64_t calls_ = 0;
};

}  // namespace sandstore
