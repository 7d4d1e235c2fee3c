// Two ranges that become one: the upper one is closed, and its rows go through the lower one's log.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "actors/range/table_state.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "client/table.h"

namespace sandstore {
namespace {

using Strings = std::vector<std::string>;

constexpr uint32_t kUpper = 9;

// One group's state, and a client with a session there.
class Range {
 public:
    explicit Range(std::unique_ptr<TableState> state) : state_(std::move(state)) {
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }, 0, 0).session_id();
    }

    static pb::StartStateMachine settings() {
        pb::StartStateMachine settings;
        settings.set_session_timeout_us(3'600'000'000);
        settings.set_sessions_max(10);
        settings.set_range_rows_max(64);  // A piece has up to three rows.
        return settings;
    }

    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill, uint64_t session, uint64_t sequence) {
        pb::Command command;
        command.set_clock_us(clock_us_ += 1000);
        fill(*command.mutable_mutation());
        command.mutable_mutation()->set_session_id(session);
        command.mutable_mutation()->set_sequence(sequence);
        pb::MutationResult result;
        const std::string bytes = command.SerializeAsString();
        EXPECT_TRUE(result.ParseFromString(state_->apply(state_->applied_index() + 1, bytes, term)));
        EXPECT_EQ(state_->hash(), state_->walk_hash());
        return result;
    }
    pb::MutationResult by_client(const std::function<void(pb::Mutation&)>& fill) {
        return apply(fill, session_, ++sequence_);
    }
    pb::MutationResult put(const std::string& key, const std::string& value, uint64_t lease = 0) {
        return by_client([&](pb::Mutation& m) {
            pb::TableRow* row = m.mutable_change_rows()->add_changes()->mutable_put();
            row->set_key(key);
            row->set_value(value);
            row->set_lease_id(lease);
        });
    }
    pb::MutationResult lease(uint64_t id, uint64_t lifetime_us, bool adopt = false) {
        return by_client([&](pb::Mutation& m) {
            m.mutable_lease_rows()->set_lease_id(id);
            m.mutable_lease_rows()->set_lifetime_us(lifetime_us);
            m.mutable_lease_rows()->set_adopt(adopt);
        });
    }
    void pass(uint64_t microseconds) {
        clock_us_ += microseconds;
        apply([](pb::Mutation& m) { m.mutable_open_session(); }, 0, 0);
    }
    void close() {
        apply([](pb::Mutation& m) { m.mutable_close_rows()->set_into(1); }, 0, 0);
    }
    pb::TakeRows piece(const std::string& after) const {
        pb::TakeRows piece;
        EXPECT_TRUE(state_->fill_piece(after, &piece));
        piece.set_from_group(kUpper);
        return piece;
    }
    // The last key that is here by now.
    std::string take(const pb::TakeRows& piece) {
        return apply([&](pb::Mutation& m) { *m.mutable_take_rows() = piece; }, 0, 0).rows().found().key();
    }
    // All that is left of the other one.
    void take_all(const Range& other) {
        std::string after;
        for (bool last = false; !last;) {
            const pb::TakeRows next = other.piece(after);
            after = take(next);
            last = next.last();
        }
    }

    pb::QueryResult ask(const std::function<void(pb::Query&)>& fill) const {
        pb::Query query;
        fill(query);
        pb::QueryResult result;
        state_->answer(query, &result);
        return result;
    }
    pb::QueryResult read(const pb::KeyRange& range) const {
        return ask([&](pb::Query& q) { *q.mutable_read_rows()->mutable_range() = range; });
    }
    Strings rows() const {
        pb::KeyRange all;
        all.set_from(state_->rows().from());
        all.set_to(state_->rows().to());
        Strings found;
        const pb::QueryResult result = read(all);
        for (const pb::TableRow& row : result.rows().rows()) found.push_back(row.key() + "=" + row.value());
        return found;
    }
    uint64_t version_of(const std::string& key) const { return read(Table::only(key)).rows().rows(0).version(); }
    pb::QueryResult watch(const std::string& key, uint64_t after_version) const {
        return ask([&](pb::Query& q) {
            *q.mutable_watch_rows()->mutable_range() = Table::only(key);
            q.mutable_watch_rows()->set_after_version(after_version);
        });
    }

    uint64_t term = 1;

    // A replica that starts from a snapshot goes on in its place.
    void restore() {
        const std::unique_ptr<StateWriter> writer = state_->freeze();
        const std::unique_ptr<StateRestorer> restorer = state_->restorer(settings());
        while (!writer->done()) ASSERT_TRUE(restorer->read(writer->next_piece())) << restorer->problem();
        ASSERT_TRUE(restorer->finish(state_->applied_index())) << restorer->problem();
        state_.reset(static_cast<TableState*>(restorer->take().release()));
    }
    TableState& state() { return *state_; }
    uint64_t session() const { return session_; }
    uint64_t sequence() const { return sequence_; }

 private:
    std::unique_ptr<TableState> state_;
    uint64_t clock_us_ = 1'000'000;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
};

std::unique_ptr<TableState> new_state() {
    auto state = std::make_unique<TableState>();
    state->configure(Range::settings());
    return state;
}

// [..., m) and [m, ...), as a split leaves them.
class MergeTest : public testing::Test {
 protected:
    void SetUp() override {
        lease_ = lower_.lease(0, 60'000'000).lease_id();
        lower_.put("a", "1");
        lower_.put("m", "1");
        lower_.apply(
            [](pb::Mutation& m) {
                m.mutable_divide_rows()->set_into(kUpper);
                m.mutable_divide_rows()->set_at("m");
            },
            0, 0);
        pb::GroupShape shape;
        lower_.state().fill_shape(&shape);
        const std::unique_ptr<StateWriter> writer = lower_.state().freeze_given();
        const std::unique_ptr<StateRestorer> restorer = lower_.state().restorer(Range::settings());
        while (!writer->done()) ASSERT_TRUE(restorer->read(writer->next_piece()));
        ASSERT_TRUE(restorer->finish(shape.index()));
        upper_ =
            std::make_unique<Range>(std::unique_ptr<TableState>(static_cast<TableState*>(restorer->take().release())));
        end_division();
    }
    void end_division() {
        lower_.apply(
            [](pb::Mutation& m) {
                m.mutable_divide_rows()->set_into(kUpper);
                m.mutable_divide_rows()->set_done(true);
            },
            0, 0);
    }

    Range lower_{new_state()};
    std::unique_ptr<Range> upper_;
    uint64_t lease_ = 0;
};

TEST_F(MergeTest, rows_are_seen_when_the_last_one_is_there) {
    for (const char* key : {"n", "o", "p", "q"}) upper_->put(key, "2");
    upper_->close();
    const pb::TakeRows first = upper_->piece("");
    EXPECT_EQ(first.rows_size(), 3);
    EXPECT_FALSE(first.last());
    EXPECT_EQ(lower_.take(first), "o");
    EXPECT_EQ(lower_.rows(), Strings{"a=1"});
    EXPECT_EQ(lower_.read(Table::only("n")).status().code(), pb::STATUS_ESTALE);
    lower_.restore();  // Also with what nobody sees yet.
    EXPECT_EQ(lower_.take(upper_->piece("o")), "q");
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1", "n=2", "o=2", "p=2", "q=2"}));
    EXPECT_EQ(lower_.put("z", "3").status().code(), pb::STATUS_OK);
    lower_.restore();
    EXPECT_EQ(lower_.rows().size(), 7u);
}

// Whoever leads next begins with the first piece, and an old leader may still be sending.
TEST_F(MergeTest, each_piece_is_taken_once_and_in_order) {
    for (const char* key : {"n", "o", "p", "q", "r", "s"}) upper_->put(key, "2");
    upper_->close();
    const pb::TakeRows first = upper_->piece("");
    const pb::TakeRows second = upper_->piece("o");
    const pb::TakeRows third = upper_->piece("r");
    EXPECT_EQ(lower_.take(second), "");
    EXPECT_EQ(lower_.take(first), "o");
    EXPECT_EQ(lower_.take(first), "o");
    EXPECT_EQ(lower_.take(third), "o");
    EXPECT_EQ(lower_.take(second), "r");
    EXPECT_EQ(lower_.take(third), "s");
    lower_.put("n", "3");
    lower_.restore();
    // Behind all keys: what follows is nothing, and the last piece.
    const std::string end = lower_.take(first);
    EXPECT_GT(end.size(), RowTable::kKeyBytesMax);
    EXPECT_TRUE(upper_->piece(end).last());
    EXPECT_EQ(lower_.take(upper_->piece(end)), end);
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1", "n=3", "o=2", "p=2", "q=2", "r=2", "s=2"}));
}

TEST_F(MergeTest, a_closed_range_answers_for_what_it_did_and_does_no_more) {
    const pb::MutationResult done = upper_->put("n", "2");
    const uint64_t sequence = upper_->sequence();
    upper_->close();
    upper_->restore();
    const auto put = [](pb::Mutation& m) { m.mutable_change_rows()->add_changes()->mutable_put()->set_key("n"); };
    const pb::MutationResult again = upper_->apply(put, upper_->session(), sequence);
    EXPECT_EQ(again.status().code(), pb::STATUS_OK);
    EXPECT_EQ(again.rows().version(), done.rows().version());
    EXPECT_EQ(upper_->put("n", "3").status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(upper_->lease(lease_, 1'000'000).status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(upper_->read(Table::only("n")).status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(upper_->watch("n", 1).status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(upper_->piece("").rows_size(), 2);
}

// The upper range's log may be far ahead.
TEST_F(MergeTest, versions_go_on_rising) {
    for (int i = 0; i < 50; ++i) upper_->put("n", std::to_string(i));
    const uint64_t before = upper_->version_of("n");
    ASSERT_GT(before, lower_.state().applied_index() + 10);
    upper_->close();
    lower_.take_all(*upper_);
    EXPECT_EQ(lower_.version_of("n"), before);  // Who read it there may still change it.
    EXPECT_GT(lower_.put("n", "50").rows().version(), before);
    lower_.restore();
    EXPECT_GT(lower_.put("a", "2").rows().version(), lower_.version_of("n"));
}

TEST_F(MergeTest, who_watched_either_range_is_told_to_read_anew) {
    upper_->put("n", "1");
    const uint64_t seen_above = upper_->state().rows().version_at(upper_->state().applied_index());
    const uint64_t seen_below = lower_.state().rows().version_at(lower_.state().applied_index());
    upper_->close();
    lower_.take_all(*upper_);
    EXPECT_TRUE(lower_.watch("n", seen_above).row_changes().lost());
    EXPECT_TRUE(lower_.watch("a", seen_below).row_changes().lost());
    const uint64_t now = lower_.read(Table::only("n")).rows().version();
    EXPECT_FALSE(lower_.watch("n", now).row_changes().lost());
    lower_.put("n", "2");
    EXPECT_EQ(lower_.watch("n", now).row_changes().changes_size(), 1);
}

// Versions are ahead of the log by then: a question that waits for the next one must not wait for the log to get there.
TEST_F(MergeTest, who_watches_hears_of_the_next_change) {
    for (int i = 0; i < 50; ++i) upper_->put("n", std::to_string(i));
    upper_->close();
    lower_.take_all(*upper_);
    pb::Query watch;
    *watch.mutable_watch_rows()->mutable_range() = Table::only("n");
    watch.mutable_watch_rows()->set_after_version(lower_.read(Table::only("n")).rows().version());
    EXPECT_FALSE(lower_.state().has_news(watch));
    lower_.put("n", "50");
    EXPECT_TRUE(lower_.state().has_news(watch));
    EXPECT_TRUE(upper_->state().has_news(watch));  // That it has no keys any more.
}

// It cannot be prolonged while its rows are on their way.
TEST_F(MergeTest, leases_last_on_with_the_later_end) {
    upper_->put("n", "1", lease_);
    upper_->pass(40'000'000);
    upper_->close();
    upper_->pass(90'000'000);
    EXPECT_EQ(upper_->state().work_due_us(), 0u);
    lower_.pass(55'000'000);
    lower_.take_all(*upper_);
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1", "n=1"}));
    lower_.pass(10'000'000);
    EXPECT_EQ(lower_.rows().size(), 3u);
    lower_.pass(15'000'000);
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1"}));
}

// Somebody else may have taken what it stood for.
TEST_F(MergeTest, a_lease_that_has_ended_does_not_come_back_with_rows_that_hung_on_it) {
    upper_->put("n", "1", lease_);
    upper_->put("o", "1");
    upper_->close();
    EXPECT_EQ(lower_.lease(lease_, 0).status().code(), pb::STATUS_OK);  // Here it ends.
    lower_.take_all(*upper_);
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1", "o=1"}));
    EXPECT_EQ(lower_.lease(lease_, 1'000'000).status().code(), pb::STATUS_ENOENT);
}

// It lost the end of its log, whose numbers clients may know: of rows, leases and sessions.
TEST_F(MergeTest, after_a_recovery_no_number_is_given_again) {
    lower_.put("a", "2");
    const uint64_t known = lower_.version_of("a") + 1000;
    lower_.term = 5 * kTermsOfALife;
    lower_.put("b", "1");
    EXPECT_GT(lower_.version_of("b"), known);
    EXPECT_GT(lower_.lease(0, 60'000'000).lease_id(), known);
    EXPECT_GT(lower_.apply([](pb::Mutation& m) { m.mutable_open_session(); }, 0, 0).session_id(), known);
    EXPECT_TRUE(lower_.watch("a", known).row_changes().lost()) << "what it was told may be gone";
    lower_.restore();
    const uint64_t now = lower_.version_of("b");
    lower_.put("b", "2");
    EXPECT_LT(lower_.version_of("b"), now + 100) << "once for each life";
}

// Proposed again by an old leader, when all is one range once more.
TEST_F(MergeTest, a_late_division_is_not_repeated) {
    upper_->close();
    lower_.take_all(*upper_);
    lower_.restore();
    const pb::MutationResult late = lower_.apply(
        [](pb::Mutation& m) {
            m.mutable_divide_rows()->set_into(kUpper);
            m.mutable_divide_rows()->set_at("m");
        },
        0, 0);
    EXPECT_EQ(late.status().code(), pb::STATUS_ESTALE);
    EXPECT_EQ(lower_.rows(), (Strings{"a=1", "m=1"}));
}

// What was there before there were merges is written and hashed as it was.
TEST_F(MergeTest, without_merges_nothing_is_said_of_them) {
    EXPECT_FALSE(lower_.state().rows().was_merged());
    upper_->close();
    lower_.take(upper_->piece(""));
    EXPECT_TRUE(lower_.state().rows().was_merged());
    EXPECT_TRUE(upper_->state().rows().was_merged());
}

}  // namespace
}  // namespace sandstore
