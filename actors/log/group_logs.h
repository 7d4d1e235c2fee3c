// GroupLogs: the logs of all groups but the first, in one, so that a single sync serves all of them and a group that
// has nothing to do costs the disk nothing. To each group's RaftNode it is what a LogStore is to the first one's.
//
// In    StartLog, once, from GroupHost; OpenGroupLog and CloseGroupLog (a request) from it
//       LogWrite, LogRead (a request), LogCompact from the groups' RaftNodes; who says it is whose log is meant
//       LogRecovered, LogPersisted, LogSpace, LogRecords, RequestFailed from its own LogStore
//       NodeResources from the ResourceMonitor
// Out   LogRecovered, LogPersisted, LogSpace, LogRecords to the RaftNodes; StatusReply to GroupHost
//       StartLog, LogWrite, LogRead, LogCompact to its own LogStore: {ACTOR_LOG, 1}, in groups/log
//
// Persists: each write of a group as one or several entries of the common log, all of them in one write of it. An entry
// is a pb::GroupLogEntry with its length before it, and then the group's own records (docs/reference/formats.md).
//
// Heavy writers wait in a WriteGate (write_gate.h), which bounds what is ahead of another group's small write.
//
// The common log is begun with the first group, and read once at the start. Its beginning goes when no group needs it:
// what the oldest part still holds of a group that wrote little since is written anew at the end, whenever the log has
// grown to several times of what is needed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "actors/log/group_log_index.h"
#include "actors/log/write_gate.h"
#include "messages/envelope.pb.h"
#include "runtime/actor.h"

namespace sandstore {

class Counter;

// Where a replicator finds its log.
inline LocalAddress log_of(uint32_t group) {
    return group == 0 ? LocalAddress{pb::ACTOR_LOG, 0} : LocalAddress{pb::ACTOR_GROUP_LOGS, 0};
}

class GroupLogs final : public Actor {
 public:
    static constexpr LocalAddress kOwnLog{pb::ACTOR_LOG, 1};
    static constexpr std::string_view kDirectory = "groups/log";
    static constexpr size_t kReadsAtOnce = 32;                     // Others wait for their turn.
    static constexpr uint64_t kEntryBytesMax = uint64_t{1} << 20;  // But for a single record that is longer.
    static constexpr uint64_t kRecoveryBytes = uint64_t{8} << 20;  // Read in one step.
    static constexpr uint64_t kPlacesInOneRead = 1024;
    static constexpr uint64_t kLogTimeoutUs = 300'000'000;
    static constexpr uint64_t kWasteTimes = 4;  // The log may be so many times as long as what is needed of it.
    static constexpr uint64_t kEagerShareOfSegment = 8;

    void receive(Message message, Context& context) override;

 private:
    enum class State { kIdle, kRecovering, kRunning };
    struct Group {
        GroupLogIndex index;
        pb::HardState hard_state;
        uint64_t hard_state_place = 0;                   // 0: it has none yet.
        std::map<uint64_t, std::string> configurations;  // Of its entries; for whoever opens it next.
        bool open = false;
    };
    struct Use {  // An entry of the common log of which something is needed.
        uint32_t group = 0;
        uint32_t times = 0;
        uint64_t bytes = 0;
        uint64_t offset = 0;  // In all that was ever written.
    };
    struct Waiter {  // For the durability of a write.
        uint64_t write_id = 0;
        uint64_t front = 0;  // Once it is durable, nothing before this is needed.
        std::optional<Address> group;
        pb::LogPersisted persisted;
        std::optional<ReplyTo> closer;
        uint32_t group_id = 0;  // Of a LogWrite,
        uint64_t bytes = 0;     // and its length.
    };
    struct Read {
        ReplyTo asker;
        uint32_t group = 0;
        pb::LogRead wanted;
    };

    void on_group_message(const Message& message, Context& context);
    void release_held(bool is_forced, Context& context);
    void on_open(uint32_t group, Context& context);
    void on_close(uint32_t group, const ReplyTo& asker, Context& context);
    void on_log_write(const Message& message, Context& context);
    void on_log_read(const Message& message, Context& context);
    void on_log_compact(const Message& message, Context& context);
    void on_log_space(const pb::LogSpace& space, Context& context);
    void on_log_persisted(const pb::LogPersisted& persisted, Context& context);
    void on_log_records(const Message& message, Context& context);
    void on_request_failed(const Message& message, Context& context);

    // At the start.
    void begin(Context& context);
    void on_log_recovered(const pb::LogRecovered& recovered, Context& context);
    void read_back(Context& context);
    void on_read_back(const Message& message, Context& context);
    void replay(uint64_t place, const Payload& data);
    void go_on(Context& context);
    void tell_recovered(uint32_t id, Context& context);

    // Writing.
    void add_entry(const pb::GroupLogEntry& entry, const Payload& records);
    Waiter& submit(Context& context);
    void take_up(const pb::GroupLogEntry& entry, const Payload& records, uint64_t place, uint64_t bytes);
    void note_configurations(const pb::GroupLogEntry& entry, const Payload& records);
    void release(uint64_t place);
    uint64_t front() const { return uses_.empty() ? next_place_ : uses_.begin()->first; }
    void drop_front(uint64_t front, Context& context);

    // What the oldest part holds is written anew.
    void move_oldest(Context& context);
    void on_oldest_read(const Message& message, Context& context);
    void move_on(uint64_t place, const Payload& records, Context& context);

    void read_next(Context& context);
    void answer_read(const Read& read, const Message& message, Context& context);
    void refuse_read(const Read& read, const pb::Status& status, Context& context);

    State state_ = State::kIdle;
    std::optional<pb::StartLog> start_;
    pb::LogSpace space_;  // As told last.
    bool disk_low_ = false;
    std::map<uint32_t, Group> groups_;
    std::set<uint32_t> opening_;                        // Until the common log has been read.
    std::deque<std::pair<uint32_t, ReplyTo>> closing_;  // Likewise.
    std::map<uint64_t, Use> uses_;                      // By place.
    uint64_t used_bytes_ = 0;
    uint64_t written_bytes_ = 0;
    uint64_t next_place_ = 1;
    uint64_t last_place_ = 0;  // Of what is to be read back.
    uint64_t dropped_ = 0;     // The log was told that nothing before this is needed.

    std::string entries_;  // Of the write that is being made.
    uint64_t first_entry_ = 0;
    uint64_t last_write_ = 0;
    std::deque<Waiter> waiters_;
    WriteGate gate_;

    std::deque<Read> reads_waiting_;
    std::map<RequestId, Read> reads_;
    RequestId back_request_ = 0;
    RequestId move_request_ = 0;
    uint64_t moved_place_ = 0;
    uint64_t vacated_before_ = 0;  // Earlier entries keep a large segment that the log has left.
    Counter* appended_bytes_ = nullptr;
    Counter* syncs_ = nullptr;
};

}  // namespace sandstore
