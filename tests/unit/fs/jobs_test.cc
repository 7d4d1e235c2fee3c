// Jobs: a part of the replicated state, at most one of a kind, told with each page of chunks.
#include "actors/fs/file_state_format.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "random_commands.h"

namespace sandstore {
namespace {

class JobsTest : public testing::Test {
 protected:
    void SetUp() override {
        state.configure(test_settings());
        pb::Mutation open;
        open.mutable_open_session();
        session = apply(open, 0).session_id();
    }
    pb::MutationResult apply(pb::Mutation mutation, uint64_t in_session) {
        mutation.set_session_id(in_session);
        if (in_session != 0) mutation.set_sequence(++sequence);
        pb::Command command;
        command.set_time_us(kStartUs);
        *command.mutable_mutation() = std::move(mutation);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state.apply(state.applied_index() + 1, command.SerializeAsString())));
        EXPECT_EQ(state.hash(), state.walk_hash());
        return result;
    }
    pb::MutationResult start() {
        pb::Mutation mutation;
        mutation.mutable_start_job()->set_kind(pb::JOB_REBALANCE);
        return apply(std::move(mutation), session);
    }
    pb::StatusCode end(uint64_t id, uint64_t in_session) {
        pb::Mutation mutation;
        mutation.mutable_end_job()->set_job_id(id);
        return apply(std::move(mutation), in_session).status().code();
    }
    static std::vector<pb::Job> jobs_of(const FileState& state) {
        pb::Query query;
        query.mutable_chunks_of_node()->set_every_node(true);
        pb::QueryResult result;
        state.answer(query, &result);
        return {result.jobs().begin(), result.jobs().end()};
    }
    static std::string written(const FileState& state) {
        FileStateWriter writer(state);
        std::string bytes;
        while (!writer.done()) bytes += writer.next_piece();
        return bytes;
    }

    FileState state;
    uint64_t session = 0;
    uint64_t sequence = 0;
};

TEST_F(JobsTest, a_job_is_named_after_its_entry_and_there_is_one_of_a_kind) {
    const uint64_t id = start().job_id();
    EXPECT_EQ(id, state.applied_index());
    EXPECT_EQ(start().status().code(), pb::STATUS_EEXIST);
    const std::vector<pb::Job> jobs = jobs_of(state);
    ASSERT_EQ(jobs.size(), 1u);
    EXPECT_EQ(jobs[0].id(), id);
    EXPECT_EQ(jobs[0].kind(), pb::JOB_REBALANCE);
    EXPECT_EQ(jobs[0].began_us(), kStartUs);
}

TEST_F(JobsTest, an_operator_ends_it_in_a_session_and_the_cluster_without_one) {
    for (const uint64_t in_session : {session, uint64_t{0}}) {
        const uint64_t id = start().job_id();
        EXPECT_EQ(end(id, in_session), pb::STATUS_OK);
        EXPECT_TRUE(jobs_of(state).empty());
        EXPECT_EQ(end(id, in_session), pb::STATUS_ENOENT);
    }
}

TEST_F(JobsTest, a_job_of_no_kind_is_refused) {
    pb::Mutation mutation;
    mutation.mutable_start_job();
    EXPECT_EQ(apply(std::move(mutation), session).status().code(), pb::STATUS_INVALID_ARGUMENT);
}

TEST_F(JobsTest, a_snapshot_has_them_and_is_of_the_old_format_without_any) {
    const uint64_t hash_before = state.files().hash();
    const std::string before = written(state);
    EXPECT_EQ(before[1], static_cast<char>(kStateFormatVersion));
    const uint64_t id = start().job_id();
    EXPECT_NE(state.files().hash(), hash_before);
    const std::string bytes = written(state);
    EXPECT_EQ(bytes[1], static_cast<char>(kStateFormatVersionOfLevel3));

    FileStateRestorer restorer(test_settings());
    ASSERT_TRUE(restorer.read(bytes)) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state.applied_index())) << restorer.problem();
    const FileState& restored = restorer.state();
    EXPECT_EQ(restored.hash(), state.hash());
    ASSERT_EQ(jobs_of(restored).size(), 1u);
    EXPECT_EQ(jobs_of(restored)[0].id(), id);
    EXPECT_EQ(written(restored), bytes);

    EXPECT_EQ(end(id, session), pb::STATUS_OK);
    EXPECT_EQ(state.files().hash(), hash_before);
}

TEST_F(JobsTest, a_damaged_job_in_a_snapshot_is_refused) {
    start();
    const std::string bytes = written(state);
    for (size_t i = 0; i < bytes.size(); ++i) {
        std::string damaged = bytes;
        damaged[i] = static_cast<char>(damaged[i] ^ 1);
        FileStateRestorer restorer(test_settings());
        EXPECT_FALSE(restorer.read(damaged) && restorer.finish(state.applied_index())) << "byte " << i;
    }
}

}  // namespace
}  // namespace sandstore
