// Rows with versions: changed all or nothing, on leases, watched, and the same after a snapshot.
#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "actors/range/table_state.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "actors/table/restore_mark.h"
#include "client/table.h"
#include "runtime/random.h"

namespace sandstore {
namespace {

using Strings = std::vector<std::string>;

pb::StartStateMachine settings() {
    pb::StartStateMachine settings;
    settings.set_session_timeout_us(3'600'000'000);
    settings.set_sessions_max(10);
    return settings;
}

class TableTest : public testing::Test {
 protected:
    void SetUp() override {
        state_->configure(settings());
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
    }

    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill, uint64_t after_us = 1000) {
        pb::Command command;
        command.set_clock_us(clock_us_ += after_us);
        command.set_time_us(clock_us_);
        fill(*command.mutable_mutation());
        command.mutable_mutation()->set_session_id(session_);
        if (session_ != 0) command.mutable_mutation()->set_sequence(++sequence_);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_->apply(state_->applied_index() + 1, command.SerializeAsString())));
        EXPECT_EQ(state_->hash(), state_->walk_hash());
        return result;
    }
    void keep_house(uint64_t after_us) {
        pb::Command command;
        command.set_clock_us(clock_us_ += after_us);
        command.set_housekeeping(true);
        state_->apply(state_->applied_index() + 1, command.SerializeAsString());
    }
    pb::MutationResult put(std::string_view key, std::string_view value, uint64_t lease = 0) {
        return apply([&](pb::Mutation& m) {
            pb::TableRow* row = m.mutable_change_rows()->add_changes()->mutable_put();
            row->set_key(std::string(key));
            row->set_value(std::string(value));
            row->set_lease_id(lease);
        });
    }
    pb::MutationResult remove(const pb::KeyRange& range) {
        return apply([&](pb::Mutation& m) { *m.mutable_change_rows()->add_changes()->mutable_remove() = range; });
    }
    pb::MutationResult lease(uint64_t id, uint64_t lifetime_us) {
        return apply([&](pb::Mutation& m) {
            m.mutable_lease_rows()->set_lease_id(id);
            m.mutable_lease_rows()->set_lifetime_us(lifetime_us);
        });
    }

    pb::QueryResult ask(const std::function<void(pb::Query&)>& fill) const {
        pb::Query query;
        fill(query);
        pb::QueryResult result;
        state_->answer(query, &result);
        return result;
    }
    pb::RowsRead read(const pb::KeyRange& range, uint32_t limit = 0) const {
        return ask([&](pb::Query& q) {
                   *q.mutable_read_rows()->mutable_range() = range;
                   q.mutable_read_rows()->set_limit(limit);
               })
            .rows();
    }
    Strings rows(const pb::KeyRange& range = {}) const {
        Strings found;
        const pb::RowsRead answer = read(range);
        for (const pb::TableRow& row : answer.rows()) found.push_back(row.key() + "=" + row.value());
        return found;
    }
    pb::RowChanges changes(uint64_t after, const pb::KeyRange& range = {}) const {
        return ask([&](pb::Query& q) {
                   q.mutable_watch_rows()->set_after_version(after);
                   *q.mutable_watch_rows()->mutable_range() = range;
               })
            .row_changes();
    }

    // Another state, from a snapshot of this one, goes on in its place.
    void restore() {
        const std::unique_ptr<StateWriter> writer = state_->freeze();
        const std::unique_ptr<StateRestorer> restorer = state_->restorer(settings());
        while (!writer->done()) ASSERT_TRUE(restorer->read(writer->next_piece())) << restorer->problem();
        ASSERT_TRUE(restorer->finish(state_->applied_index())) << restorer->problem();
        const uint64_t hash = state_->hash();
        std::unique_ptr<ReplicatedState> restored = restorer->take();
        state_.reset(static_cast<TableState*>(restored.release()));
        EXPECT_EQ(state_->hash(), hash);
    }

    std::unique_ptr<TableState> state_ = std::make_unique<TableState>();
    uint64_t clock_us_ = 1'000'000;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
};

TEST_F(TableTest, a_guarded_change_needs_the_mark_of_a_restore) {
    const auto guarded = [this](std::string_view key, bool removes = false) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            m.set_storage_access(pb::STORAGE_ACCESS_GUARDED);
            pb::ChangeRows::Change* change = m.mutable_change_rows()->add_changes();
            if (removes) *change->mutable_remove() = Table::only(key);
            if (!removes) change->mutable_put()->set_key(std::string(key));
        });
        return result.status().code();
    };
    EXPECT_EQ(guarded("object"), pb::STATUS_EPERM);
    EXPECT_EQ(guarded(kRestoreMark), pb::STATUS_OK);
    EXPECT_EQ(guarded("object"), pb::STATUS_OK);
    EXPECT_EQ(guarded(kRestoreMark, true), pb::STATUS_OK);
    EXPECT_EQ(guarded("object"), pb::STATUS_EPERM);
    EXPECT_EQ(guarded("object", true), pb::STATUS_EPERM);
    EXPECT_EQ(guarded(kRestoreMark), pb::STATUS_EPERM) << "the table is in use";
}

TEST_F(TableTest, rows_are_in_the_order_of_their_keys) {
    put("b", "2");
    put("a", "1");
    put("a/x", "3");
    put(std::string_view("\xff", 1), "4");
    EXPECT_EQ(rows(), (Strings{"a=1", "a/x=3", "b=2", "\xff=4"}));
    EXPECT_EQ(rows(Table::with_prefix("a")), (Strings{"a=1", "a/x=3"}));
    EXPECT_EQ(rows(Table::only("a")), (Strings{"a=1"}));
    EXPECT_EQ(rows(Table::with_prefix("\xff")), (Strings{"\xff=4"}));
}

TEST_F(TableTest, answers_end_and_go_on_where_they_ended) {
    for (int i = 0; i < 25; ++i) put("k" + std::to_string(10 + i), "v");
    size_t seen = 0;
    pb::KeyRange range;
    while (true) {
        const pb::RowsRead page = read(range, 10);
        seen += static_cast<size_t>(page.rows_size());
        if (!page.more()) break;
        range.set_from(page.rows().rbegin()->key() + '\0');
    }
    EXPECT_EQ(seen, 25u);
}

TEST_F(TableTest, a_version_rises_with_each_change_and_says_when_the_row_came) {
    const uint64_t first = put("a", "1").rows().version();
    const uint64_t second = put("a", "2").rows().version();
    EXPECT_GT(second, first);
    const pb::TableRow row = read({}).rows(0);
    EXPECT_EQ(row.version(), second);
    EXPECT_EQ(row.created(), first);
    remove(Table::only("a"));
    const uint64_t third = put("a", "3").rows().version();
    EXPECT_EQ(read({}).rows(0).created(), third);
}

TEST_F(TableTest, all_changes_are_made_or_none) {
    put("a", "1");
    const auto swap = [&](std::string_view expected) {
        return apply([&](pb::Mutation& m) {
            pb::ChangeRows::Condition* condition = m.mutable_change_rows()->add_conditions();
            condition->set_key("a");
            condition->set_value(std::string(expected));
            for (const char* key : {"a", "b"}) {
                pb::TableRow* row = m.mutable_change_rows()->add_changes()->mutable_put();
                row->set_key(key);
                row->set_value("new");
            }
        });
    };
    const pb::MutationResult refused = swap("2");
    EXPECT_TRUE(refused.rows().refused());
    EXPECT_EQ(refused.rows().found().value(), "1");
    EXPECT_EQ(rows(), (Strings{"a=1"}));
    EXPECT_FALSE(swap("1").rows().refused());
    EXPECT_EQ(rows(), (Strings{"a=new", "b=new"}));
}

TEST_F(TableTest, who_wants_a_new_key_gets_it_once) {
    const auto make = [&] {
        return apply([&](pb::Mutation& m) {
                   pb::ChangeRows::Condition* condition = m.mutable_change_rows()->add_conditions();
                   condition->set_key("leader");
                   condition->set_version(0);
                   m.mutable_change_rows()->add_changes()->mutable_put()->set_key("leader");
               })
            .rows()
            .refused();
    };
    EXPECT_FALSE(make());
    EXPECT_TRUE(make());
}

TEST_F(TableTest, rows_go_with_their_lease) {
    const uint64_t id = lease(0, 10'000'000).lease_id();
    ASSERT_NE(id, 0u);
    put("a", "1", id);
    put("b", "2", id);
    put("b", "3");  // No longer on it.
    EXPECT_EQ(lease(id, 20'000'000).status().code(), pb::STATUS_OK);
    keep_house(15'000'000);
    EXPECT_EQ(rows(), (Strings{"a=1", "b=3"}));
    restore();
    keep_house(10'000'000);
    EXPECT_EQ(rows(), (Strings{"b=3"}));
    EXPECT_EQ(lease(id, 1).status().code(), pb::STATUS_ENOENT);
    EXPECT_EQ(put("c", "4", id).status().code(), pb::STATUS_ENOENT);
    EXPECT_EQ(state_->work_due_us(), 0u);
}

TEST_F(TableTest, who_watches_is_told_of_each_change_in_order) {
    put("a", "1");
    const uint64_t seen = state_->applied_index();
    put("a", "2");
    put("b", "3");
    remove(Table::only("a"));
    const auto told = [&](const pb::RowChanges& answer) {
        Strings list;
        for (const pb::RowChanges::Change& change : answer.changes()) {
            list.push_back(change.removed() ? "-" + change.row().key()
                                            : change.row().key() + "=" + change.row().value());
        }
        return list;
    };
    EXPECT_EQ(told(changes(seen)), (Strings{"a=2", "b=3", "-a"}));
    EXPECT_EQ(told(changes(seen, Table::only("b"))), (Strings{"b=3"}));
    EXPECT_EQ(changes(seen).version(), state_->applied_index());
    restore();
    EXPECT_EQ(told(changes(seen)), (Strings{"a=2", "b=3", "-a"}));
}

TEST_F(TableTest, what_is_no_longer_remembered_is_said_to_be_lost) {
    const uint64_t seen = state_->applied_index();
    const std::string megabyte(RowTable::kValueBytesMax, 'x');
    for (size_t i = 0; i <= RowTable::kRememberedBytesMax / megabyte.size(); ++i) put("a", megabyte);
    EXPECT_TRUE(changes(seen).lost());
    EXPECT_FALSE(changes(state_->applied_index()).lost());
}

TEST_F(TableTest, what_cannot_be_is_refused_whole) {
    EXPECT_EQ(put("", "1").status().code(), pb::STATUS_EINVAL);
    EXPECT_EQ(put(std::string(RowTable::kKeyBytesMax + 1, 'k'), "1").status().code(), pb::STATUS_EINVAL);
    EXPECT_EQ(put("a", std::string(RowTable::kValueBytesMax + 1, 'v')).status().code(), pb::STATUS_EFBIG);
    for (size_t i = 0; i <= RowTable::kChangesMax; ++i) put("k" + std::to_string(i), "");
    EXPECT_EQ(remove(Table::all()).status().code(), pb::STATUS_E2BIG);
    EXPECT_EQ(read({}, 10'000).rows_size(), static_cast<int>(RowTable::kChangesMax) + 1);
    const auto no_rows = apply([](pb::Mutation& m) { m.mutable_create_file()->mutable_at()->set_path("/f"); });
    EXPECT_EQ(no_rows.status().code(), pb::STATUS_INVALID_ARGUMENT);
}

// --- A group that is divided

class DividedTableTest : public TableTest {
 protected:
    pb::StatusCode divide(const std::string& at, bool done = false) {
        session_ = 0;
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            m.mutable_divide_rows()->set_into(9);
            m.mutable_divide_rows()->set_at(at);
            m.mutable_divide_rows()->set_done(done);
        });
        session_ = 1;
        return result.status().code();
    }
    pb::GroupShape shape() const {
        pb::GroupShape shape;
        state_->fill_shape(&shape);
        return shape;
    }
    // What the other group begins with, as its replica reads it from its first snapshot.
    std::unique_ptr<TableState> other() const {
        const std::unique_ptr<StateWriter> writer = state_->freeze_given();
        const std::unique_ptr<StateRestorer> restorer = state_->restorer(settings());
        while (!writer->done()) EXPECT_TRUE(restorer->read(writer->next_piece())) << restorer->problem();
        EXPECT_TRUE(restorer->finish(shape().index())) << restorer->problem();
        return std::unique_ptr<TableState>(static_cast<TableState*>(restorer->take().release()));
    }
    pb::StatusCode read_code(const pb::KeyRange& range) const {
        return ask([&](pb::Query& q) { *q.mutable_read_rows()->mutable_range() = range; }).status().code();
    }
};

TEST_F(DividedTableTest, each_group_has_its_keys_and_none_of_the_other_s) {
    for (const char* key : {"a", "b", "m", "z"}) put(key, "1");
    ASSERT_EQ(divide("m"), pb::STATUS_OK);
    pb::KeyRange lower;
    lower.set_to("m");
    EXPECT_EQ(rows(lower), (Strings{"a=1", "b=1"}));
    EXPECT_EQ(read_code(Table::all()), pb::STATUS_ESTALE);
    EXPECT_EQ(read_code(Table::only("m")), pb::STATUS_ESTALE);
    EXPECT_EQ(put("n", "1").status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(put("c", "1").status().code(), pb::STATUS_OK);
    const uint64_t index = shape().index();
    state_ = other();
    EXPECT_EQ(state_->applied_index(), index);
    EXPECT_EQ(state_->hash(), state_->walk_hash());
    pb::KeyRange upper;
    upper.set_from("m");
    EXPECT_EQ(rows(upper), (Strings{"m=1", "z=1"}));
    EXPECT_EQ(read_code(Table::only("a")), pb::STATUS_ESTALE);
}

// Whoever leads proposes each step until it sees that it was done.
TEST_F(DividedTableTest, it_is_divided_once_and_lets_go_once) {
    for (const char* key : {"a", "b", "m", "z"}) put(key, "1");
    divide("m");
    const uint64_t index = shape().index();
    EXPECT_EQ(divide("m"), pb::STATUS_ESTALE);
    EXPECT_EQ(divide("b"), pb::STATUS_ESTALE);
    EXPECT_EQ(shape().index(), index);
    EXPECT_TRUE(state_->is_dividing());
    EXPECT_EQ(divide("", true), pb::STATUS_OK);
    EXPECT_FALSE(state_->is_dividing());
    EXPECT_EQ(divide("", true), pb::STATUS_OK);
    EXPECT_EQ(divide("m"), pb::STATUS_ESTALE);  // A late one.
    EXPECT_NE(state_->take_dropped(), nullptr);
}

TEST_F(DividedTableTest, leases_go_on_in_both) {
    const uint64_t id = lease(0, 10'000'000).lease_id();
    put("a", "1", id);
    put("z", "1", id);
    divide("m");
    std::unique_ptr<TableState> upper = other();
    keep_house(20'000'000);
    pb::KeyRange lower;
    lower.set_to("m");
    EXPECT_EQ(rows(lower), Strings{});
    state_ = std::move(upper);
    pb::KeyRange rest;
    rest.set_from("m");
    EXPECT_EQ(rows(rest), Strings{"z=1"});
    keep_house(1);
    EXPECT_EQ(rows(rest), Strings{});
}

// Their numbers are of the first group's log, which may be far ahead.
TEST_F(DividedTableTest, leases_of_the_first_group_are_taken_up_by_the_other) {
    for (const char* key : {"a", "z"}) put(key, "1");
    EXPECT_EQ(divide("m"), pb::STATUS_OK);
    state_ = other();
    session_ = 0;
    sequence_ = 0;
    session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
    EXPECT_EQ(lease(0, 10'000'000).status().code(), pb::STATUS_ESTALE);
    constexpr uint64_t kFarAhead = 1'000'000;
    const pb::MutationResult adopted = apply([](pb::Mutation& m) {
        m.mutable_lease_rows()->set_lease_id(kFarAhead);
        m.mutable_lease_rows()->set_lifetime_us(10'000'000);
        m.mutable_lease_rows()->set_adopt(true);
    });
    EXPECT_EQ(adopted.lease_id(), kFarAhead);
    EXPECT_EQ(put("y", "1", kFarAhead).status().code(), pb::STATUS_OK);
    restore();
    keep_house(20'000'000);
    pb::KeyRange upper;
    upper.set_from("m");
    EXPECT_EQ(rows(upper), Strings{"z=1"});
}

// Whatever is done, a replica that starts from a snapshot has the same state as one that did it all.
TEST_F(TableTest, random_changes_survive_snapshots) {
    RandomStream random(7, 1);
    std::vector<uint64_t> leases = {0};
    for (int i = 0; i < 3000; ++i) {
        const std::string key = "k" + std::to_string(random.below(50));
        switch (random.below(8)) {
            case 0:
                remove(Table::with_prefix(key));
                break;
            case 1:
                leases.push_back(lease(0, 1 + random.below(50'000)).lease_id());
                break;
            case 2:
                lease(leases[random.below(leases.size())], random.below(50'000));
                break;
            default:
                put(key, std::to_string(i), leases[random.below(leases.size())]);
        }
        if (i % 250 == 0) restore();
    }
    restore();
}

TEST(RowTableSize, is_exact_on_both_sides_of_a_cut) {
    RowTable lower;
    for (int i = 0; i < 1000; ++i) lower.put_unwatched(std::to_string(1000 + i), std::string(i < 500 ? 1 : 99, 'v'), 1);
    RowTable upper = lower.cut("1500");
    EXPECT_EQ(lower.row_bytes(), 500u * (4 + 1));
    EXPECT_EQ(upper.row_bytes(), 500u * (4 + 99));
    upper.put_unwatched("1500", "short", 2);
    EXPECT_EQ(upper.row_bytes(), 500u * (4 + 99) - 94);
    for (int i = 0; i < 500; ++i) lower.remove_unwatched(std::to_string(1000 + i), 2);
    EXPECT_EQ(lower.memory_bytes(), 0u);
}

TEST_F(TableTest, a_trimmed_history_frees_memory_and_tells_late_watchers) {
    uint64_t newest = 0;
    for (int i = 0; i < 20; ++i) newest = put("key", std::string(10'000, 'v')).rows().version();
    ASSERT_GT(state_->rows().memory_bytes(), 200'000u);
    pb::Command command;
    command.set_history_bytes_max(1);
    command.mutable_mutation()->set_session_id(session_);
    command.mutable_mutation()->set_sequence(++sequence_);
    *command.mutable_mutation()->mutable_change_rows()->add_changes()->mutable_remove() = Table::only("key");
    state_->apply(state_->applied_index() + 1, command.SerializeAsString());
    EXPECT_EQ(state_->hash(), state_->walk_hash());
    EXPECT_LT(state_->rows().memory_bytes(), 11'000u);
    EXPECT_EQ(changes(newest - 1).changes_size(), 2);
    EXPECT_TRUE(changes(newest - 2).lost());
    restore();
}

}  // namespace
}  // namespace sandstore
