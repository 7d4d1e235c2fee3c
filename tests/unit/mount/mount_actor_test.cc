// The MountActor between a kernel that calls and a client that answers.
#include "actors/mount/mount_actor.h"

#include <gtest/gtest.h>

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "actors/mount/mount.h"
#include "runtime/message_of.h"
#include "tests/unit/mount/mount_fixture.h"

namespace sandstore {
namespace {

TEST_F(MountTest, what_is_written_is_stored_when_somebody_wants_to_know) {
    const uint64_t handle = open(5);
    EXPECT_EQ(code(write(handle, 0, "hello ")), pb::STATUS_OK);
    EXPECT_EQ(code(write(handle, 6, "world")), pb::STATUS_OK);
    EXPECT_FALSE(kit_.has(Body::kClientWrite));
    const uint64_t synced = sync(handle);
    const Message stored = kit_.take(Body::kClientWrite);
    EXPECT_EQ(stored.payload.to_string(), "hello world");
    EXPECT_EQ(stored->client_write().at().inode(), 5u);
    kit_.answer(stored, message_of(pb::ClientWriteReply()));
    EXPECT_EQ(code(synced), pb::STATUS_OK);
}

TEST_F(MountTest, or_after_a_second) {
    const uint64_t handle = open(5);
    EXPECT_EQ(code(write(handle, 0, "x")), pb::STATUS_OK);
    kit_.advance(MountWrites::kStoredAfterUs);
    EXPECT_TRUE(kit_.has(Body::kClientWrite));
}

TEST_F(MountTest, a_failure_is_told_once_for_each_handle) {
    const uint64_t one = open(5);
    const uint64_t two = open(5);
    EXPECT_EQ(code(write(one, 0, "x")), pb::STATUS_OK);
    const uint64_t synced = sync(one);
    store(pb::STATUS_ENOSPC);
    EXPECT_EQ(code(synced), pb::STATUS_ENOSPC);
    EXPECT_EQ(code(sync(one)), pb::STATUS_OK);
    EXPECT_EQ(code(sync(two)), pb::STATUS_ENOSPC);
}

TEST_F(MountTest, attributes_are_asked_for_after_what_was_written) {
    const uint64_t handle = open(5);
    EXPECT_EQ(code(write(handle, 0, "x")), pb::STATUS_OK);
    pb::KernelCall request;
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(5);
    const uint64_t asked = call(request);
    EXPECT_FALSE(kit_.has(Body::kQuery));
    pb::ClientWriteReply stored;
    *stored.mutable_attributes() = attributes(5, 1);
    kit_.answer(kit_.take(Body::kClientWrite), message_of(std::move(stored)));
    EXPECT_EQ(reply(asked).attributes().size(), 1u);
}

TEST_F(MountTest, appended_bytes_leave_the_place_to_the_cluster) {
    const uint64_t handle = open(5);
    EXPECT_EQ(code(write(handle, 77, "x", true)), pb::STATUS_OK);
    sync(handle);
    EXPECT_TRUE(kit_.take(Body::kClientWrite)->client_write().append());
}

TEST_F(MountTest, an_append_that_the_kernel_splits_at_a_page_is_stored_whole) {
    const uint64_t handle = open(5);
    write(handle, 4093, "one", true);
    pb::KernelCall look;
    look.mutable_question()->mutable_stat()->mutable_at()->set_inode(5);
    call(look);
    EXPECT_FALSE(kit_.has(Body::kClientWrite));
    write(handle, 4096, " line", true);
    EXPECT_EQ(kit_.take(Body::kClientWrite).payload.to_string(), "one line");
}

TEST_F(MountTest, writes_that_extend_a_file_commit_in_order_and_are_retried_in_order) {
    const uint64_t handle = open(5);
    const std::string piece(WriteBuffer::kPieceBytesMax / 2, 'x');
    for (uint64_t i = 0; i < 3; ++i) write(handle, i * piece.size(), piece);
    const uint64_t synced = sync(handle);
    const Message first = kit_.take(Body::kClientWrite);
    const Message second = kit_.take(Body::kClientWrite);
    EXPECT_NE(first->client_write().stream(), 0u);
    EXPECT_EQ(second->client_write().stream(), first->client_write().stream());
    kit_.fail(first, pb::STATUS_DEADLINE_EXCEEDED);
    kit_.fail(second, pb::STATUS_ECANCELED);
    kit_.advance(MountPart::kRetryUs);
    const Message again = kit_.take(Body::kClientWrite);
    EXPECT_EQ(again->client_write().offset(), 0u);
    EXPECT_NE(again->client_write().stream(), first->client_write().stream());
    kit_.answer(again, message_of(pb::ClientWriteReply()));
    store();
    EXPECT_EQ(code(synced), pb::STATUS_OK);
}

TEST_F(MountTest, a_full_buffer_holds_writes_back_until_the_timeout_and_keeps_the_data) {
    const uint64_t handle = open(5);
    EXPECT_EQ(code(write(handle, 0, std::string(16 << 20, 'x'))), pb::STATUS_OK);
    const uint64_t held = write(handle, 16 << 20, "late");
    kit_.advance(11'000'000);
    EXPECT_EQ(code(held), pb::STATUS_DEADLINE_EXCEEDED);
    store();
    EXPECT_EQ(code(sync(handle)), pb::STATUS_OK);
    EXPECT_FALSE(kit_.has(Body::kClientWrite)) << "a write that has failed is not stored";
}

TEST_F(MountTest, a_program_that_has_seen_the_error_may_repair_the_file) {
    const uint64_t handle = open(5);
    write(handle, 0, "lost");
    const uint64_t synced = sync(handle);
    store(pb::STATUS_ENOSPC);
    EXPECT_EQ(code(synced), pb::STATUS_ENOSPC);
    EXPECT_EQ(code(write(handle, 4, "after a hole")), pb::STATUS_ENOSPC);
    EXPECT_EQ(code(write(handle, 0, "again")), pb::STATUS_OK);
}

TEST_F(MountTest, an_error_that_nobody_saw_reaches_the_next_fsync_or_the_exit_status) {
    for (const uint64_t inode : {5u, 6u}) {
        const uint64_t handle = open(inode);
        write(handle, 0, "lost");
        close(handle);
        store(pb::STATUS_EDQUOT);
    }
    EXPECT_EQ(code(sync(open(5))), pb::STATUS_EDQUOT);
    const uint64_t drained = kit_.request(message_of(pb::Drain()), pb::ACTOR_EXTERNAL);
    kit_.answer(kit_.take(Body::kMutation), message_of(pb::MutationResult()));
    EXPECT_TRUE(kit_.take_answer(drained)->status_reply().status().message().starts_with("inode 6"));
}

TEST_F(MountTest, pages_are_kept_unless_their_invalidation_is_pending) {
    pb::KernelCall request;
    request.mutable_open()->set_inode(5);
    const auto keeps_pages = [&] {
        const uint64_t id = call(request);
        answer_stat(attributes(5));
        return reply(id).keep_pages();
    };
    EXPECT_TRUE(keeps_pages());
    pb::KernelCall look;
    look.mutable_question()->mutable_stat()->mutable_at()->set_inode(5);
    pb::Changes changes;
    changes.add_changes()->set_inode(5);
    hear_next(101, changes);
    call(look);
    answer_stat(attributes(5));
    EXPECT_FALSE(keeps_pages());
    acknowledge_invalidation();
    EXPECT_TRUE(keeps_pages());
}

TEST_F(MountTest, what_is_read_ahead_of_a_write_that_is_on_its_way_is_read_again) {
    const uint64_t handle = open(5);
    const auto read = [&](uint64_t offset) {
        pb::KernelCall request;
        request.mutable_read()->set_handle(handle);
        request.mutable_read()->set_offset(offset);
        request.mutable_read()->set_length(ReadAhead::kBlockBytes / 2);
        return call(request);
    };
    EXPECT_EQ(code(write(handle, 1, "old")), pb::STATUS_OK);
    read(0);
    read(ReadAhead::kBlockBytes / 2);  // Waits for that,
    EXPECT_EQ(code(write(handle, 9, "new")), pb::STATUS_OK);
    store();  // and not for this.
    const Message later = kit_.take(Body::kClientWrite);
    kit_.take(Body::kClientRead);
    const Message block = kit_.take(Body::kClientRead);
    EXPECT_EQ(block->client_read().length(), ReadAhead::kBlockBytes);
    kit_.answer(block, message_of(pb::ClientReadReply(), Payload(std::string(8192, 'o'))));
    kit_.drop_effects();
    kit_.answer(later, message_of(pb::ClientWriteReply()));
    read(0);
    EXPECT_TRUE(kit_.has(Body::kClientRead)) << "what came before the new bytes is of no use";
}

TEST_F(MountTest, a_read_that_comes_late_is_answered_though_its_place_was_passed) {
    const uint64_t handle = open(5);
    const auto read = [&](uint64_t offset) {
        pb::KernelCall request;
        request.mutable_read()->set_handle(handle);
        request.mutable_read()->set_offset(offset);
        request.mutable_read()->set_length(ReadAhead::kBlockBytes);
        return call(request);
    };
    read(0);
    kit_.drop_effects();
    std::vector<uint64_t> reads;
    for (uint64_t block = 1; block < 9; ++block) reads.push_back(read(block * ReadAhead::kBlockBytes));
    // The last blocks come first.
    std::vector<Message> asked;
    while (auto request = kit_.try_take(Body::kClientRead)) asked.push_back(std::move(*request));
    while (!asked.empty()) {
        kit_.answer(asked.back(), message_of(pb::ClientReadReply(), Payload(std::string(ReadAhead::kBlockBytes, 'a'))));
        asked.pop_back();
        while (auto request = kit_.try_take(Body::kClientRead)) asked.push_back(std::move(*request));
    }
    for (const uint64_t id : reads) EXPECT_EQ(kit_.take_answer(id).payload.size(), ReadAhead::kBlockBytes);
}

// --- What others do -------------------------------------------------------------------------------------------------

TEST_F(MountTest, the_kernel_forgets_what_others_changed) {
    open(5);
    pb::Changes changes;
    changes.add_changes()->set_inode(4);  // The kernel does not know this one.
    changes.add_changes()->set_inode(5);
    hear_next(101, changes);
    const Message forgotten = kit_.take(Body::kForgetCached);
    ASSERT_EQ(forgotten->forget_cached().changes_size(), 1);
    EXPECT_EQ(forgotten->forget_cached().changes(0).inode(), 5u);
}

TEST_F(MountTest, an_answer_that_a_change_overtook_is_not_remembered) {
    pb::KernelCall request;
    request.mutable_question()->mutable_stat()->mutable_at()->set_inode(5);
    const uint64_t first = call(request);
    pb::Changes changes;
    changes.add_changes()->set_inode(5);
    hear_next(101, changes);
    answer_stat(attributes(5));
    EXPECT_EQ(reply(first).remember_ms(), 0u);
    const uint64_t second = call(request);
    answer_stat(attributes(5));
    EXPECT_EQ(reply(second).remember_ms(), 60'000u);
}

TEST_F(MountTest, a_removed_file_that_is_open_here_is_kept_until_it_is_closed) {
    const uint64_t handle = open(5);
    pb::Changes changes;
    changes.add_removed(5);
    changes.add_removed(6);
    hear_next(101, changes);
    kit_.advance(MountRegistration::kKeepDelayUs);
    const Message kept = kit_.take(Body::kMutation);
    EXPECT_EQ(kept->mutation().keep_files().seen_index(), 101u);
    ASSERT_EQ(kept->mutation().keep_files().opened_size(), 1);
    EXPECT_EQ(kept->mutation().keep_files().opened(0), 5u);
    kit_.answer(kept, message_of(pb::MutationResult()));
    EXPECT_EQ(code(close(handle)), pb::STATUS_OK);
    kit_.advance(MountRegistration::kKeepDelayUs);
    EXPECT_EQ(kit_.take(Body::kMutation)->mutation().keep_files().closed(0), 5u);
}

TEST_F(MountTest, a_file_that_is_being_made_may_be_removed_already) {
    pb::KernelCall request;
    request.mutable_open()->mutable_create()->mutable_at()->set_path("new");
    const uint64_t made = call(request);
    const Message create = kit_.take(Body::kMutation);
    pb::Changes changes;
    changes.add_removed(9);
    hear_next(102, changes);
    kit_.advance(MountRegistration::kKeepDelayUs);
    const Message early = kit_.take(Body::kMutation);
    EXPECT_LT(early->mutation().keep_files().seen_index(), 102u) << "nobody knows yet whether 9 is the new one";
    kit_.answer(early, message_of(pb::MutationResult()));
    pb::MutationResult result;
    *result.mutable_attributes() = attributes(9);
    kit_.answer(create, message_of(std::move(result)));
    EXPECT_EQ(code(made), pb::STATUS_OK);
    kit_.advance(MountRegistration::kKeepDelayUs);
    EXPECT_EQ(kit_.take(Body::kMutation)->mutation().keep_files().opened(0), 9u);
}

TEST_F(MountTest, a_lock_is_waited_for_and_granted_after_the_changes_before_it) {
    open(5);
    const uint64_t locked = wait_for_lock(103);
    pb::Changes changes;
    changes.add_waiting(103);
    hear_next(103, changes);
    kit_.advance(MountWatch::kWatchPauseUs);
    watch_ = kit_.take(Body::kQuery);
    changes.clear_waiting();
    changes.add_changes()->set_inode(5);
    hear_next(105, changes);
    // Whether it was granted, or the cluster has forgotten this client: it is asked for again.
    const Message again = kit_.take(Body::kMutation);
    EXPECT_EQ(again->mutation().lock_file().lock().inode(), 5u);
    pb::MutationResult granted;
    granted.set_index(105);
    kit_.answer(again, message_of(std::move(granted)));
    EXPECT_EQ(kit_.count(Body::kKernelReply), 0u);
    acknowledge_invalidation();
    EXPECT_EQ(code(locked), pb::STATUS_OK);
}

TEST_F(MountTest, who_waits_for_a_lock_may_be_interrupted) {
    const uint64_t locked = wait_for_lock(103);
    pb::KernelCall interrupt;
    interrupt.mutable_interrupt()->set_call(calls_);
    kit_.deliver(message_of(std::move(interrupt)), pb::PORT_KERNEL);
    const Message stop = kit_.take(Body::kMutation);
    EXPECT_EQ(stop->mutation().lock_file().stop_waiting(), 103u);
    kit_.answer(stop, message_of(pb::MutationResult()));
    EXPECT_EQ(code(locked), pb::STATUS_EINTR);
}

// --- What is known without asking -----------------------------------------------------------------------------------

// The kernel asks for a directory's attributes after each name that it has made there.
class DirectoryTest : public MountTest {
 protected:
    static constexpr uint64_t kDirectory = 7;

    Message begin_to_make(std::string_view name) {
        pb::KernelCall request;
        pb::At* at = request.mutable_change()->mutable_make_node()->mutable_at();
        at->set_inode(kDirectory);
        at->set_path(std::string(name));
        call(request);
        return kit_.take(Body::kMutation);
    }
    void made(const Message& request, uint64_t time_us) {
        pb::MutationResult result;
        *result.mutable_attributes() = attributes(100 + time_us, 0, time_us);
        *result.mutable_directory() = attributes(kDirectory, time_us, time_us);
        kit_.answer(request, message_of(std::move(result)));
    }
    // The directory's size, or nothing: the cluster is asked.
    std::optional<uint64_t> known_size() {
        pb::KernelCall request;
        request.mutable_question()->mutable_stat()->mutable_at()->set_inode(kDirectory);
        const uint64_t id = call(request);
        if (kit_.has(Body::kQuery)) {
            answer_stat(attributes(kDirectory));
            return std::nullopt;
        }
        return reply(id).attributes().size();
    }
};

TEST_F(DirectoryTest, the_answer_to_a_change_tells_of_the_directory) {
    EXPECT_EQ(known_size(), std::nullopt);
    made(begin_to_make("a"), 10);
    EXPECT_EQ(known_size(), 10u);
    made(begin_to_make("b"), 11);
    EXPECT_EQ(known_size(), 11u);
}

TEST_F(DirectoryTest, until_others_change_it) {
    made(begin_to_make("a"), 10);
    pb::Changes changes;
    changes.add_changes()->set_inode(kDirectory);
    changes.add_changes()->set_inode(kDirectory);
    changes.mutable_changes(0)->set_name("b");
    hear_next(101, changes);
    EXPECT_EQ(known_size(), std::nullopt);
}

TEST_F(DirectoryTest, and_not_where_nothing_is_to_be_remembered) {
    pb::StartMount forgetful;
    forgetful.set_timeout_us(10'000'000);
    kit_.deliver(message_of(forgetful), pb::ACTOR_EXTERNAL);
    kit_.drop_effects();
    made(begin_to_make("a"), 10);
    EXPECT_EQ(known_size(), std::nullopt);
}

TEST_F(DirectoryTest, and_not_when_the_answer_is_older_than_what_is_known) {
    const Message slow = begin_to_make("a");
    made(begin_to_make("b"), 11);
    made(slow, 10);
    EXPECT_EQ(known_size(), std::nullopt);
}

// --- Times, owner and mode of what was just written -----------------------------------------------------------------

class CopyTest : public DirectoryTest {
 protected:
    // By a cluster that takes attributes together with bytes, or by one that does not.
    uint64_t make(bool takes) {
        pb::KernelCall request;
        request.mutable_open()->mutable_create()->mutable_at()->set_inode(kDirectory);
        request.mutable_open()->mutable_create()->mutable_at()->set_path("new");
        const uint64_t id = call(request);
        pb::MutationResult result;
        *result.mutable_attributes() = attributes(kFile);
        if (takes) *result.mutable_directory() = attributes(kDirectory);
        kit_.answer(kit_.take(Body::kMutation), message_of(std::move(result)));
        return reply(id).handle();
    }
    uint64_t set(const std::function<void(pb::SetAttributes*)>& fill) {
        pb::KernelCall request;
        request.mutable_change()->mutable_set_attributes()->mutable_at()->set_inode(kFile);
        fill(request.mutable_change()->mutable_set_attributes());
        return call(request);
    }
    static constexpr uint64_t kFile = 9;
};

TEST_F(CopyTest, they_go_along_with_the_last_bytes) {
    const uint64_t handle = make(true);
    EXPECT_EQ(code(write(handle, 0, "text")), pb::STATUS_OK);
    EXPECT_EQ(reply(set([](pb::SetAttributes* s) { s->set_modify_time_us(77); })).attributes().modify_time_us(), 77u);
    pb::KernelCall look;
    look.mutable_question()->mutable_stat()->mutable_at()->set_inode(kFile);
    EXPECT_EQ(reply(call(look)).attributes().size(), 4u);
    EXPECT_EQ(reply(set([](pb::SetAttributes* s) { s->set_mode(0640); })).attributes().mode(), 0640u);
    EXPECT_FALSE(kit_.has(Body::kMutation));
    sync(handle);
    const Message stored = kit_.take(Body::kClientWrite);
    EXPECT_EQ(stored->client_write().then().modify_time_us(), 77u);
    EXPECT_EQ(stored->client_write().then().mode(), 0640u);
}

// Found by random operations: a file that was removed while it was open still had its link.
TEST_F(CopyTest, are_no_longer_known_when_a_name_was_taken_away) {
    const uint64_t handle = make(true);
    write(handle, 0, "text");
    set([](pb::SetAttributes* s) { s->set_modify_time_us(77); });
    pb::KernelCall remove;
    remove.mutable_change()->mutable_remove_file()->mutable_at()->set_inode(kDirectory);
    remove.mutable_change()->mutable_remove_file()->mutable_at()->set_path("new");
    call(remove);
    kit_.answer(kit_.take(Body::kMutation), message_of(pb::MutationResult()));
    pb::KernelCall look;
    look.mutable_question()->mutable_stat()->mutable_at()->set_inode(kFile);
    const uint64_t looked = call(look);
    store();
    pb::Attributes removed = attributes(kFile);
    removed.set_links(0);
    answer_stat(removed);
    EXPECT_EQ(reply(looked).attributes().links(), 0u);
}

TEST_F(CopyTest, those_of_an_empty_new_file_are_one_request) {
    const uint64_t handle = make(true);
    EXPECT_EQ(code(set([](pb::SetAttributes* s) { s->set_modify_time_us(77); })), pb::STATUS_OK);
    EXPECT_EQ(code(set([](pb::SetAttributes* s) { s->set_mode(0600); })), pb::STATUS_OK);
    sync(handle);
    const Message stored = kit_.take(Body::kMutation);
    EXPECT_EQ(stored->mutation().set_attributes().modify_time_us(), 77u);
    EXPECT_EQ(stored->mutation().set_attributes().mode(), 0600u);
    EXPECT_FALSE(kit_.has(Body::kMutation));
}

TEST_F(CopyTest, an_owner_that_the_cluster_refuses_does_not_take_the_bytes_along) {
    const uint64_t handle = make(true);
    write(handle, 0, "text");
    const uint64_t changed = set([](pb::SetAttributes* s) { s->set_uid(3); });
    store();
    kit_.fail(kit_.take(Body::kMutation), pb::STATUS_EPERM);
    EXPECT_EQ(code(changed), pb::STATUS_EPERM);
    EXPECT_EQ(code(sync(handle)), pb::STATUS_OK);
}

TEST_F(CopyTest, a_mode_is_set_although_the_bytes_are_refused) {
    const uint64_t handle = make(true);
    set([](pb::SetAttributes* s) { s->set_mode(0600); });
    write(handle, 0, "text");
    const uint64_t synced = sync(handle);
    store(pb::STATUS_EDQUOT);
    EXPECT_EQ(code(synced), pb::STATUS_EDQUOT);
    EXPECT_EQ(kit_.take(Body::kMutation)->mutation().set_attributes().mode(), 0600u);
}

TEST_F(CopyTest, what_is_written_later_has_the_later_time) {
    const uint64_t handle = make(true);
    write(handle, 0, "text");
    set([](pb::SetAttributes* s) { s->set_modify_time_us(77); });
    write(handle, 4, "more");
    sync(handle);
    const Message stored = kit_.take(Body::kClientWrite);
    EXPECT_EQ(stored.payload.to_string(), "textmore");
    EXPECT_FALSE(stored->client_write().then().has_modify_time_us());
}

TEST_F(CopyTest, and_by_themselves_where_the_cluster_is_older) {
    const uint64_t handle = make(false);
    write(handle, 0, "text");
    set([](pb::SetAttributes* s) { s->set_modify_time_us(77); });
    store();
    EXPECT_EQ(kit_.take(Body::kMutation)->mutation().set_attributes().modify_time_us(), 77u);
}

}  // namespace
}  // namespace sandstore
