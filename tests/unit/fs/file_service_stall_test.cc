// When the FileService reports its log as stuck.
#include <gtest/gtest.h>

#include <cstdint>

#include "messages/envelope.pb.h"
#include "runtime/message_of.h"
#include "tests/unit/fs/file_service_fixture.h"

namespace sandstore {
namespace {

class FileServiceStallTest : public FileServiceTest {
 protected:
    void set_slow_sync(uint64_t sync_us) {
        pb::PeerView view;
        view.set_slow_sync_us(sync_us);
        kit_.deliver(message_of(view));
    }

    void time_out_write(uint64_t timeout_us) {
        const uint64_t asked = ask(mkdir("/d"), timeout_us);
        const Message propose = kit_.take(pb::Envelope::kPropose);
        kit_.advance(timeout_us);
        kit_.fail(propose, pb::STATUS_DEADLINE_EXCEEDED);
        EXPECT_EQ(status_in(kit_.take_answer(asked)).code(), pb::STATUS_DEADLINE_EXCEEDED);
    }
};

TEST_F(FileServiceStallTest, short_timeouts_on_slow_disks_are_no_stuck_log) {
    lead(1);
    set_slow_sync(3'000'000);
    for (int attempt = 0; attempt < 6; ++attempt) time_out_write(6'000'000);
    EXPECT_FALSE(kit_.has(pb::Envelope::kReportedProblem));
}

TEST_F(FileServiceStallTest, a_hung_disk_counts_from_when_it_seemed_slow) {
    lead(1);
    set_slow_sync(3'000'000);
    time_out_write(2'000'000);
    time_out_write(6'000'000);
    set_slow_sync(0);  // The PeerMonitor has found that waiting does not help.
    time_out_write(6'000'000);
    ASSERT_TRUE(kit_.has(pb::Envelope::kReportedProblem));
    EXPECT_EQ(kit_.take(pb::Envelope::kReportedProblem)->reported_problem().kind(), pb::ReportedProblem::LOG_STUCK);
}

TEST_F(FileServiceStallTest, a_patient_client_does_not_delay_the_report) {
    lead(1);
    time_out_write(2'000'000);
    ask(mkdir("/d"), 60'000'000);
    for (int second = 0; second < 9; ++second) kit_.advance(1'000'000);
    EXPECT_FALSE(kit_.has(pb::Envelope::kReportedProblem));
    kit_.advance(1'000'000);
    EXPECT_TRUE(kit_.has(pb::Envelope::kReportedProblem));
}

TEST_F(FileServiceStallTest, a_commit_after_a_timeout_ends_the_streak) {
    lead(1);
    time_out_write(2'000'000);
    ask(mkdir("/d"));
    kit_.answer(kit_.take(pb::Envelope::kPropose), proposal_answer(pb::STATUS_OK));
    ask(mkdir("/e"), 60'000'000);
    for (int second = 0; second < 20; ++second) kit_.advance(1'000'000);
    EXPECT_FALSE(kit_.has(pb::Envelope::kReportedProblem));
}

}  // namespace
}  // namespace sandstore
