// Files that are open though they are removed, and locks.
#include <algorithm>

#include "fs_fixture.h"

namespace sandstore {
namespace {

constexpr uint64_t kOne = 11;  // Sessions.
constexpr uint64_t kTwo = 12;

class OpenFilesTest : public NamespaceTest {
 protected:
    Occasion moment_of(uint64_t session) {
        Occasion when = next_moment();
        when.index = ++index_;
        when.session = session;
        files_.set_index(index_);
        files_.expire_clients(when.clock_us);
        return when;
    }
    pb::StatusCode keep(uint64_t session, uint64_t seen_index, std::vector<uint64_t> opened = {},
                        std::vector<uint64_t> closed = {}) {
        pb::KeepFiles request;
        request.set_seen_index(seen_index);
        for (const uint64_t inode : opened) request.add_opened(inode);
        for (const uint64_t inode : closed) request.add_closed(inode);
        const pb::StatusCode code = files_.keep_files(request, moment_of(session)).code;
        files_.reclaim(100);
        return done(code);
    }
    uint64_t remove_open(std::string_view path) {
        const uint64_t inode = stat(path).inode();
        pb::RemoveFile request;
        *request.mutable_at() = at(path);
        EXPECT_EQ(done(files_.remove_file(request, moment_of(99), fresh_result())), pb::STATUS_OK);
        files_.reclaim(100);
        return inode;
    }
    bool is_there(uint64_t inode) const { return stat_code("", inode) == pb::STATUS_OK; }
    pb::Changes watch(uint64_t session, uint64_t after = 0) const {
        pb::WatchChanges query;
        query.set_session_id(session);
        query.set_after_index(after);
        pb::QueryResult result;
        files_.watch_changes(query, index_, &result);
        return result.changes();
    }

    pb::StatusCode lock(uint64_t session, uint64_t owner, pb::LockType type, uint64_t begin = 0, uint64_t end = 0,
                        bool wait = false, bool whole_file = false, uint64_t inode = 2) {
        pb::LockFile request;
        request.mutable_lock()->set_inode(inode);
        request.mutable_lock()->set_owner(owner);
        request.mutable_lock()->set_type(type);
        request.mutable_lock()->set_begin(begin);
        request.mutable_lock()->set_end(end);
        request.mutable_lock()->set_whole_file(whole_file);
        request.set_wait(wait);
        return done(files_.lock_file(request, moment_of(session), fresh_result()));
    }
    bool waits(uint64_t session, uint64_t number) const {
        const pb::Changes changes = watch(session);
        return std::ranges::find(changes.waiting(), number) != changes.waiting().end();
    }

    uint64_t index_ = 100;
};

TEST_F(OpenFilesTest, without_clients_a_removed_file_is_gone) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    EXPECT_FALSE(is_there(remove_open("/file")));
}

TEST_F(OpenFilesTest, a_removed_file_stays_until_all_have_seen_that_and_nobody_has_it_open) {
    ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
    ASSERT_EQ(keep(kTwo, 0), pb::STATUS_OK);
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    const uint64_t inode = remove_open("/file");
    const uint64_t removed_at = index_;
    EXPECT_TRUE(is_there(inode));
    EXPECT_EQ(watch(kOne).removed(0), inode);
    EXPECT_TRUE(watch(kOne, removed_at).removed().empty());
    ASSERT_EQ(keep(kOne, removed_at, {inode}), pb::STATUS_OK);
    ASSERT_EQ(keep(kTwo, removed_at), pb::STATUS_OK);
    EXPECT_TRUE(is_there(inode)) << "one has it open";
    pb::CommitExtents write = commit("", 0, {extent(0, 10, 1)});
    write.mutable_at()->set_inode(inode);
    EXPECT_EQ(apply(write), pb::STATUS_OK) << "and writes to it";
    ASSERT_EQ(keep(kOne, removed_at, {}, {inode}), pb::STATUS_OK);
    EXPECT_FALSE(is_there(inode));
}

TEST_F(OpenFilesTest, a_file_that_is_replaced_stays_too) {
    ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
    ASSERT_EQ(create("/old"), pb::STATUS_OK);
    ASSERT_EQ(create("/new"), pb::STATUS_OK);
    const uint64_t inode = stat("/old").inode();
    ASSERT_EQ(rename("/new", "/old"), pb::STATUS_OK);
    EXPECT_TRUE(is_there(inode));
    ASSERT_EQ(keep(kOne, index_ + 1), pb::STATUS_OK);
    EXPECT_FALSE(is_there(inode));
}

TEST_F(OpenFilesTest, who_is_not_heard_of_is_forgotten_with_all_it_had) {
    ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    const uint64_t inode = remove_open("/file");
    ASSERT_EQ(keep(kOne, index_, {inode}), pb::STATUS_OK);
    for (int i = 0; i < 61; ++i) (void)next_moment();
    ASSERT_EQ(keep(kTwo, 0), pb::STATUS_OK);
    EXPECT_FALSE(is_there(inode));
    EXPECT_EQ(keep(kOne, index_, {inode}), pb::STATUS_ENOENT);
}

// --- Locks -----------------------------------------------------------------------------------------------------------

class LockTest : public OpenFilesTest {
 protected:
    void SetUp() override {
        ASSERT_EQ(create("/file"), pb::STATUS_OK);
        ASSERT_EQ(stat("/file").inode(), 2u);
        ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
        ASSERT_EQ(keep(kTwo, 0), pb::STATUS_OK);
    }
};

TEST_F(LockTest, writers_exclude_all_others_in_their_range) {
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE, 10, 20), pb::STATUS_OK);
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_READ, 19, 30), pb::STATUS_EAGAIN) << "the same owner of another session";
    EXPECT_EQ(lock(kOne, 2, pb::LOCK_TYPE_READ, 0, 11), pb::STATUS_EAGAIN);
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 20, 0), pb::STATUS_OK);
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 0, 0, false, true), pb::STATUS_OK) << "flock is another matter";
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_NONE, 12, 14), pb::STATUS_OK);
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 12, 14), pb::STATUS_OK) << "the middle is free";
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 12, 15), pb::STATUS_EAGAIN);
}

TEST_F(LockTest, readers_share_and_equal_neighbours_become_one) {
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_READ, 0, 10), pb::STATUS_OK);
    ASSERT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_READ, 0, 10), pb::STATUS_OK);
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_READ, 10, 20), pb::STATUS_OK);
    EXPECT_EQ(files_.locks().size(), 2u);
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE, 12, 15), pb::STATUS_OK) << "part of one's own lock";
    EXPECT_EQ(files_.locks().size(), 4u);
}

TEST_F(LockTest, who_waits_gets_it_in_the_order_of_coming) {
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE), pb::STATUS_OK);
    ASSERT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 0, 0, true), pb::STATUS_OK);
    const uint64_t first = result_.waiting();
    ASSERT_EQ(lock(kTwo, 2, pb::LOCK_TYPE_WRITE, 0, 0, true), pb::STATUS_OK);
    const uint64_t second = result_.waiting();
    EXPECT_TRUE(waits(kTwo, first) && waits(kTwo, second));
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_NONE), pb::STATUS_OK);
    EXPECT_FALSE(waits(kTwo, first));
    EXPECT_TRUE(waits(kTwo, second));
    pb::LockFile stop;
    stop.set_stop_waiting(second);
    EXPECT_EQ(files_.lock_file(stop, moment_of(kOne), fresh_result()).code, pb::STATUS_ENOENT) << "not its own";
    EXPECT_EQ(files_.lock_file(stop, moment_of(kTwo), fresh_result()).code, pb::STATUS_OK);
    EXPECT_FALSE(waits(kTwo, second));
}

TEST_F(LockTest, nobody_waits_for_itself) {
    ASSERT_EQ(create("/other"), pb::STATUS_OK);
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE), pb::STATUS_OK);
    ASSERT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 0, 0, false, false, 3), pb::STATUS_OK);
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_READ, 0, 0, true, false, 3), pb::STATUS_OK);
    EXPECT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_READ, 5, 6, true), pb::STATUS_EDEADLK);
    EXPECT_EQ(lock(kTwo, 2, pb::LOCK_TYPE_READ, 5, 6, true), pb::STATUS_OK) << "another owner may";
}

TEST_F(LockTest, locks_and_attributes_end_with_an_upload) {
    pb::LeaseFile upload;
    upload.set_upload(true);
    *upload.mutable_at() = at("/long");
    ASSERT_TRUE(files_.lease_file(upload, moment_of(kOne), fresh_result()).ok());
    const uint64_t inode = result_.attributes().inode();
    pb::EndLease end;
    end.set_lease_id(result_.lease_id());
    EXPECT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE, 0, 0, false, false, inode), pb::STATUS_OK);
    pb::SetExtendedAttribute attribute;
    *attribute.mutable_at() = at("", inode);
    attribute.set_name("user.origin");
    attribute.set_value("here");
    EXPECT_TRUE(files_.set_extended_attribute(attribute, moment_of(kOne)).ok());
    EXPECT_EQ(done(files_.end_lease(end)), pb::STATUS_OK);
    EXPECT_TRUE(files_.locks().empty() && files_.attributes().empty());
}

TEST_F(LockTest, a_silent_holder_loses_it_to_the_waiter_after_a_minute) {
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE), pb::STATUS_OK);
    ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
    ASSERT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 0, 0, true), pb::STATUS_OK);
    const uint64_t number = result_.waiting();
    int silent_s = 1;  // Each command takes a second.
    for (; waits(kTwo, number) && silent_s < 100; ++silent_s) ASSERT_EQ(keep(kTwo, 0), pb::STATUS_OK);
    EXPECT_EQ(silent_s, 60);
    ASSERT_EQ(keep(kOne, 0), pb::STATUS_OK);
    EXPECT_EQ(lock(kOne, 1, pb::LOCK_TYPE_READ), pb::STATUS_EAGAIN) << "the waiter has it now";
}

TEST_F(LockTest, locks_end_with_their_client) {
    ASSERT_EQ(lock(kOne, 1, pb::LOCK_TYPE_WRITE), pb::STATUS_OK);
    ASSERT_EQ(lock(kTwo, 1, pb::LOCK_TYPE_WRITE, 0, 0, true), pb::STATUS_OK);
    const uint64_t number = result_.waiting();
    files_.end_client(kOne);
    EXPECT_NE(files_.work_due_us(), 0u);
    files_.reclaim(100);
    EXPECT_FALSE(waits(kTwo, number));
    EXPECT_EQ(lock(kOne, 1, pb::LOCK_TYPE_READ), pb::STATUS_ENOLCK) << "it has taken leave";
}

}  // namespace
}  // namespace sandstore
