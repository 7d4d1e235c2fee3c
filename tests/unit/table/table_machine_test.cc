// The StateMachine of a table's group: who waits for changes, and what GroupHost hears.
#include <gtest/gtest.h>

#include <string>

#include "actors/range/table_state.h"
#include "client/table.h"
#include "runtime/message_of.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

constexpr uint32_t kGroup = 7;

class TableMachineTest : public testing::Test {
 protected:
    void SetUp() override {
        pb::StartStateMachine start;
        start.set_session_timeout_us(3'600'000'000);
        start.set_sessions_max(10);
        kit_.deliver(message_of(std::move(start)), {pb::ACTOR_BOOTSTRAP});
        pb::Mutation open;
        open.mutable_open_session();
        apply(std::move(open));  // Session 1.
        kit_.drop_effects();
    }
    void apply(pb::Mutation mutation) {
        pb::Command command;
        command.set_clock_us(1);
        *command.mutable_mutation() = std::move(mutation);
        std::string records;
        append_record(&records, 1, ++index_, RecordType::kCommand, command.SerializeAsString());
        pb::Apply apply;
        apply.set_first_index(index_);
        apply.set_record_count(1);
        kit_.deliver(message_of(apply, Payload(std::move(records))), {pb::ACTOR_RAFT, kGroup});
    }
    void put(const std::string& key) {
        pb::Mutation mutation;
        mutation.set_session_id(1);
        mutation.set_sequence(++sequence_);
        mutation.mutable_change_rows()->add_changes()->mutable_put()->set_key(key);
        apply(std::move(mutation));
    }
    void close() {
        pb::Mutation mutation;
        mutation.mutable_close_rows()->set_into(3);
        apply(std::move(mutation));
    }
    uint64_t watch(uint64_t after_version) {
        pb::Query query;
        *query.mutable_watch_rows()->mutable_range() = Table::all();
        query.mutable_watch_rows()->set_after_version(after_version);
        return kit_.request(message_of(std::move(query)), {pb::ACTOR_FILES, kGroup});
    }

    std::unique_ptr<StateMachine> owned_ = make_table_state_machine();
    const StateMachine* machine_ = owned_.get();
    StepKit kit_{std::move(owned_), {pb::ACTOR_STATE_MACHINE, kGroup}};
    uint64_t index_ = 0;
    uint64_t sequence_ = 0;
};

TEST_F(TableMachineTest, who_watches_is_answered_by_the_next_change) {
    put("a");
    const uint64_t watching = watch(index_);
    EXPECT_FALSE(kit_.has(Body::kQueryResult));
    put("b");
    EXPECT_EQ(kit_.take_answer(watching)->query_result().row_changes().changes_size(), 1);
}

TEST_F(TableMachineTest, a_watch_from_a_version_of_another_history_is_lost_at_once) {
    put("a");
    EXPECT_TRUE(kit_.take_answer(watch(index_ + 1))->query_result().row_changes().lost());
}

TEST_F(TableMachineTest, who_watches_hears_at_once_that_the_rows_are_moving) {
    put("a");
    const uint64_t watching = watch(index_);
    close();
    EXPECT_EQ(kit_.take_answer(watching)->query_result().status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(kit_.take_answer(watch(1000))->query_result().status().code(), pb::STATUS_ESTALE);
}

TEST_F(TableMachineTest, rows_are_handed_over_when_nobody_changes_them_any_more) {
    put("a");
    const auto ask = [this] { return kit_.take_answer(kit_.request(message_of(pb::HandRows()), {pb::ACTOR_GROUPS})); };
    EXPECT_TRUE(ask()->has_request_failed());
    close();
    const Message piece = ask();
    EXPECT_EQ(piece->hand_rows().rows().from_group(), kGroup);
    EXPECT_EQ(piece->hand_rows().rows().rows_size(), 1);
    EXPECT_TRUE(piece->hand_rows().rows().last());
}

TEST_F(TableMachineTest, figures_are_told_while_there_is_something_to_tell) {
    put("a");
    put("b");
    kit_.advance(RangeLoad::kPeriodUs);
    const pb::GroupFigures busy = kit_.take(Body::kGroupFigures)->group_figures();
    EXPECT_EQ(busy.groups(0).group(), kGroup);
    EXPECT_EQ(busy.groups(0).rows(), 2u);
    EXPECT_EQ(busy.groups(0).changes(), 2u);
    kit_.advance(RangeLoad::kPeriodUs);
    EXPECT_EQ(kit_.take(Body::kGroupFigures)->group_figures().groups(0).changes(), 0u);
    EXPECT_EQ(kit_.timers(), 0u);  // A group that is idle costs nothing.
}

TEST_F(TableMachineTest, a_row_that_changed_in_memory_stops_the_node_instead_of_entering_a_snapshot) {
    put("intact");
    const auto write_snapshot = [this] {
        kit_.request(message_of(pb::TakeSnapshot()), {pb::ACTOR_RAFT, kGroup});
        pb::ReadState read;
        read.set_index(index_);
        kit_.request(message_of(read), {pb::ACTOR_SNAPSHOTS, kGroup});
    };
    write_snapshot();
    EXPECT_TRUE(kit_.take(Body::kStatePiece)->state_piece().last());
    ASSERT_FALSE(kit_.stopped());
    const auto& state = dynamic_cast<const TableState&>(machine_->state());
    const_cast<char&>(state.rows().rows().begin().key().view().back()) ^= 1;
    write_snapshot();
    EXPECT_NE(kit_.stopped().value_or("").find("memory is corrupt"), std::string::npos);
    const std::optional<Message> piece = kit_.try_take(Body::kStatePiece);
    EXPECT_TRUE(!piece || !(*piece)->state_piece().last());
}

}  // namespace
}  // namespace sandstore
