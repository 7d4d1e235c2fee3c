// GroupLogs between the RaftNodes of several groups and the one log below them.
#include "actors/log/group_logs.h"

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actors/log/record.h"
#include "runtime/message_of.h"
#include "runtime/random.h"
#include "tests/kit/step_kit.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;

// What a LogStore holds, durable at once or when told; as much is kept as it was asked to.
class CommonLog {
 public:
    void write(const Message& message) {
        RecordReader reader(message.payload);
        for (Record record; reader.next(&record);) {
            ASSERT_EQ(record.index, first_ + records_.size());
            records_.push_back(record.bytes);
        }
        writes_.push_back({message->log_write().write_id(), records_.size()});
    }
    void crash() {
        records_.resize(durable_);
        writes_.clear();
    }
    // The newest write that is durable now. 0: none is new.
    uint64_t sync() {
        durable_ = records_.size();
        const uint64_t newest = writes_.empty() ? 0 : writes_.back().first;
        writes_.clear();
        return newest;
    }
    void drop_before(uint64_t first) {
        while (first_ < first && durable_ > 0) {
            records_.erase(records_.begin());
            ++first_;
            --durable_;
        }
    }
    Message recovered() const {
        pb::LogRecovered recovered;
        recovered.set_first_index(first_);
        recovered.set_last_index(first_ + records_.size() - 1);
        return message_of(std::move(recovered));
    }
    Message read(const pb::LogRead& read) const {
        pb::LogRecords answer;
        Payload found;
        const uint64_t end = first_ + durable_;
        for (uint64_t i = read.first_index(); i >= first_ && i < end && i <= read.last_index(); ++i) {
            const Payload& record = records_[i - first_];
            if (!found.empty() && found.size() + record.size() > read.max_bytes()) break;
            found.append(record);
            answer.set_record_count(answer.record_count() + 1);
        }
        answer.mutable_status()->set_code(found.empty() ? pb::STATUS_ENOENT : pb::STATUS_OK);
        answer.set_first_index(read.first_index());
        return message_of(std::move(answer), std::move(found));
    }
    size_t size() const { return records_.size(); }

 private:
    std::vector<Payload> records_;
    std::vector<std::pair<uint64_t, size_t>> writes_;
    uint64_t first_ = 1;
    size_t durable_ = 0;
};

// What a group's RaftNode believes to have in its log.
struct Expected {
    uint64_t first = 1;
    uint64_t term = 0;
    std::vector<std::pair<uint64_t, std::string>> entries;  // Term and data.
    uint64_t end() const { return first + entries.size(); }
};

class GroupLogsTest : public testing::Test {
 protected:
    static constexpr uint32_t kGroups = 4;

    GroupLogsTest() { begin(); }

    void begin() {
        kit_ = std::make_unique<StepKit>(std::make_unique<GroupLogs>(), LocalAddress{pb::ACTOR_GROUP_LOGS});
        pb::StartLog start;
        start.set_segment_bytes(8'192);
        kit_->deliver(message_of(std::move(start)), {pb::ACTOR_GROUPS});
        write_ids_.clear();
        for (uint32_t group = 1; group <= kGroups; ++group) open(group);
        serve();
    }
    void open(uint32_t group) {
        pb::OpenGroupLog open;
        open.set_group(group);
        kit_->deliver(message_of(open), {pb::ACTOR_GROUPS});
    }
    // Plays the LogStore until nothing is asked of it any more; writes become durable only when `syncs`.
    void serve(bool syncs = true) {
        for (bool busy = true; busy;) {
            busy = false;
            while (auto start = kit_->try_take(Body::kStartLog)) {
                EXPECT_EQ((*start)->start_log().directory(), "groups/log");
                kit_->deliver(log_.recovered(), GroupLogs::kOwnLog);
                busy = true;
            }
            while (auto write = kit_->try_take(Body::kLogWrite)) log_.write(*write);
            while (auto compact = kit_->try_take(Body::kLogCompact)) {
                log_.drop_before((*compact)->log_compact().first_index());
            }
            while (auto read = kit_->try_take(Body::kLogRead)) {
                kit_->answer(*read, log_.read((*read)->log_read()));
                busy = true;
            }
            const uint64_t written = syncs ? log_.sync() : 0;
            if (written == 0) continue;
            pb::LogPersisted persisted;
            persisted.set_write_id(written);
            kit_->deliver(message_of(persisted), GroupLogs::kOwnLog);
            busy = true;
        }
    }
    void write(uint32_t group, pb::LogWrite write, Payload records = {}) {
        write.set_write_id(++write_ids_[group]);
        kit_->deliver(message_of(std::move(write), std::move(records)), {pb::ACTOR_RAFT, group});
    }
    // Entries from `first` on, in place of what is there.
    void append(uint32_t group, Expected& log, uint64_t first, int count, size_t bytes) {
        log.entries.resize(first - log.first);
        std::string encoded;
        for (int i = 0; i < count; ++i) {
            if (dice_.below(10) == 0) ++log.term;
            std::string data = "g" + std::to_string(group) + "-" + std::to_string(++written_);
            data.resize(std::max(data.size(), bytes), '.');
            append_record(&encoded, log.term, log.end(), RecordType::kCommand, std::string_view(data));
            log.entries.emplace_back(log.term, std::move(data));
        }
        pb::LogWrite body;
        body.mutable_hard_state()->set_term(log.term);
        body.set_first_index(first);
        body.set_record_count(static_cast<uint32_t>(count));
        write(group, std::move(body), Payload(std::move(encoded)));
    }
    void compact(uint32_t group, uint64_t first) {
        pb::LogCompact compact;
        compact.set_first_index(first);
        kit_->deliver(message_of(compact), {pb::ACTOR_RAFT, group});
    }
    // As the group's RaftNode would read it, from `from` on.
    void expect_entries(uint32_t group, const Expected& log, uint64_t from) {
        for (uint64_t next = from; next < log.end();) {
            pb::LogRead read;
            read.set_first_index(next);
            read.set_last_index(log.end() - 1);
            read.set_max_bytes(dice_.below(3'000));
            const uint64_t request = kit_->request(message_of(read), {pb::ACTOR_RAFT, group});
            serve();
            const Message answer = kit_->take_answer(request);
            ASSERT_EQ(answer->log_records().status().code(), pb::STATUS_OK) << "group " << group << " entry " << next;
            ASSERT_GE(answer->log_records().record_count(), 1u);
            RecordReader reader(answer.payload);
            for (Record record; reader.next(&record); ++next) {
                ASSERT_EQ(record.index, next);
                ASSERT_EQ(record.term, log.entries[next - log.first].first);
                ASSERT_EQ(record.data.to_string(), log.entries[next - log.first].second);
            }
        }
    }
    pb::LogRecovered recovered(uint32_t group) {
        for (const StepEffect& effect : kit_->effects()) {
            const Message& message = effect.message;
            if (message->has_log_recovered() && message->to_instance() == group) return message->log_recovered();
        }
        ADD_FAILURE() << "group " << group << " was told nothing";
        return {};
    }

    RandomStream dice_{7, 7};
    CommonLog log_;
    std::unique_ptr<StepKit> kit_;
    std::map<uint32_t, uint64_t> write_ids_;
    uint64_t written_ = 0;
};

// A group that is recovered has its RaftNode replaced while the process goes on.
TEST_F(GroupLogsTest, who_opens_a_log_again_hears_all_of_it_and_nothing_of_earlier_writes) {
    std::string records;
    append_record(&records, 2, 1, RecordType::kConfiguration, std::string_view("three nodes"));
    append_record(&records, 2, 2, RecordType::kCommand, std::string_view("a row"));
    pb::LogWrite body;
    body.mutable_hard_state()->set_term(2);
    body.set_first_index(1);
    body.set_record_count(2);
    write(2, std::move(body), Payload(std::move(records)));
    serve(false);
    kit_->drop_effects();
    open(2);
    const pb::LogRecovered again = recovered(2);
    EXPECT_EQ(again.last_index(), 2u);
    EXPECT_EQ(again.hard_state().term(), 2u);
    ASSERT_EQ(again.configurations_size(), 1);
    EXPECT_EQ(again.configurations(0).configuration(), "three nodes");
    serve();
    EXPECT_FALSE(kit_->has(Body::kLogPersisted));
}

TEST_F(GroupLogsTest, a_write_is_told_as_durable_when_the_common_log_is) {
    Expected log;
    append(2, log, 1, 3, 10);
    serve(false);
    EXPECT_FALSE(kit_->has(Body::kLogPersisted));
    serve();
    const Message persisted = kit_->take(Body::kLogPersisted);
    EXPECT_EQ(persisted->to_instance(), 2u);
    EXPECT_EQ(persisted->log_persisted().write_id(), 1u);
    EXPECT_EQ(persisted->log_persisted().last_index(), 3u);
}

TEST_F(GroupLogsTest, a_small_write_is_behind_one_window_at_most_and_heavy_groups_take_turns) {
    constexpr size_t kHeavyBytes = 1 << 20;
    constexpr size_t kInWindow = WriteGate::kWindowBytes / kHeavyBytes;
    Expected heavy, also_heavy, light;
    for (size_t i = 0; i < 3 * kInWindow; ++i) append(1, heavy, heavy.end(), 1, kHeavyBytes);
    append(2, also_heavy, 1, 1, kHeavyBytes);
    append(3, light, 1, 1, 10);
    serve();
    std::vector<uint32_t> order;
    while (const auto persisted = kit_->try_take(Body::kLogPersisted)) order.push_back((*persisted)->to_instance());
    ASSERT_EQ(order.size(), 3 * kInWindow + 2);
    EXPECT_EQ(order[kInWindow], 3U);
    EXPECT_EQ(order[kInWindow + 2], 2U);
    expect_entries(1, heavy, 1);
}

TEST_F(GroupLogsTest, many_small_writes_of_one_group_are_heavy_too) {
    Expected heavy;
    for (int i = 0; i < 100; ++i) append(1, heavy, heavy.end(), 1, 64 << 10);
    EXPECT_EQ(kit_->count(Body::kLogWrite), WriteGate::kWindowBytes / (64 << 10));
}

TEST_F(GroupLogsTest, neither_a_read_nor_an_open_overtakes_a_write_that_waits) {
    Expected heavy, log;
    append(2, log, 1, 1, 10);
    serve();
    append(1, heavy, 1, 1, WriteGate::kWindowBytes);
    append(2, log, 1, 1, 2 * WriteGate::kLightGroupBytes);  // Replaces the entry.
    pb::LogRead read;
    read.set_first_index(1);
    read.set_last_index(1);
    const uint64_t request = kit_->request(message_of(read), {pb::ACTOR_RAFT, 2});
    EXPECT_EQ(kit_->count(Body::kLogWrite), 1U);
    open(kGroups + 1);
    EXPECT_EQ(kit_->count(Body::kLogWrite), 2U);
    serve();
    EXPECT_EQ(kit_->take_answer(request)->log_records().status().code(), pb::STATUS_ENOENT) << "not durable yet";
    expect_entries(2, log, 1);
}

TEST_F(GroupLogsTest, what_is_closed_is_gone_for_good) {
    Expected log;
    append(3, log, 1, 5, 10);
    serve();
    pb::CloseGroupLog close;
    close.set_group(3);
    const uint64_t request = kit_->request(message_of(close), {pb::ACTOR_GROUPS});
    serve();
    EXPECT_TRUE(kit_->take_answer(request)->has_status_reply());
    begin();
    EXPECT_EQ(recovered(3).last_index(), 0u);
    EXPECT_EQ(recovered(3).hard_state().term(), 0u);
}

TEST_F(GroupLogsTest, a_group_that_writes_nothing_holds_back_nothing) {
    Expected idle, busy;
    append(1, idle, 1, 5, 100);
    serve();
    for (int i = 0; i < 2'000; ++i) {
        append(2, busy, busy.end(), 1, 100);
        serve();
        compact(2, busy.end() - 1);
    }
    EXPECT_LT(log_.size(), 500u);
    expect_entries(1, idle, 1);
    begin();
    EXPECT_EQ(recovered(1).last_index(), 5u);
    expect_entries(1, idle, 1);
}

TEST_F(GroupLogsTest, moved_entries_keep_their_configurations_across_a_restart) {
    for (const uint64_t index : {1, 2}) {
        std::string records;
        append_record(&records, 2, index, RecordType::kConfiguration, std::string_view(std::to_string(index)));
        pb::LogWrite body;
        body.set_first_index(index);
        body.set_record_count(1);
        write(1, std::move(body), Payload(std::move(records)));
    }
    Expected busy;
    for (int i = 0; i < 2'000; ++i) {
        append(2, busy, busy.end(), 1, 100);
        serve();
        compact(2, busy.end() - 1);
    }
    ASSERT_LT(log_.size(), 500u);
    begin();
    ASSERT_EQ(recovered(1).configurations_size(), 2);
    EXPECT_EQ(recovered(1).configurations(1).configuration(), "2");
}

// Appends, truncations, snapshots and compactions of all groups, and crashes: each group finds what it was told is
// durable, and what it reads is its own.
TEST_F(GroupLogsTest, each_group_has_a_log_of_its_own) {
    std::map<uint32_t, Expected> logs;
    for (int round = 0; round < 60; ++round) {
        for (int step = 0; step < 60; ++step) {
            const uint32_t group = 1 + static_cast<uint32_t>(dice_.below(dice_.below(3) == 0 ? kGroups : 2));
            Expected& log = logs[group];
            const uint64_t action = dice_.below(20);
            if (action < 14) {
                const uint64_t back = dice_.below(4) == 0 ? dice_.below(log.entries.size() + 1) : 0;
                if (back > 0) ++log.term;
                append(group, log, log.end() - back, 1 + static_cast<int>(dice_.below(5)), dice_.below(400));
            } else if (action < 18 && !log.entries.empty()) {
                const uint64_t dropped = dice_.below(log.entries.size());
                log.entries.erase(log.entries.begin(), log.entries.begin() + static_cast<ptrdiff_t>(dropped));
                log.first += dropped;
                compact(group, log.first);
            } else if (action == 18) {
                pb::LogWrite restart;
                log = {log.end() + dice_.below(9), log.term, {}};
                restart.mutable_restart()->set_index(log.first - 1);
                restart.mutable_restart()->set_term(log.term);
                write(group, std::move(restart));
            }
            if (dice_.below(3) == 0) serve();
        }
        serve();
        for (auto& [group, log] : logs) expect_entries(group, log, log.first);
        if (dice_.below(2) == 0) continue;
        Expected lost = logs[1];
        append(1, lost, lost.end(), 3, 10);
        serve(false);
        log_.crash();
        begin();
        for (auto& [group, log] : logs) {
            const pb::LogRecovered told = recovered(group);
            ASSERT_EQ(told.hard_state().term(), log.term) << group;
            if (log.entries.empty()) continue;
            ASSERT_EQ(told.last_index() + 1, log.end()) << group;
            ASSERT_LE(told.first_index(), log.first) << group;
            expect_entries(group, log, log.first);
        }
        kit_->drop_effects();
    }
    EXPECT_LT(log_.size(), 2'000u);
}

}  // namespace
}  // namespace sandstore
