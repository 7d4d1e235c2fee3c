// Heartbeats of rows: values that a table's leader keeps only in memory, so that an idle job renews its lease without a
// log entry (services/cluster/job_lease.h). They arrive with reads, so Raft has confirmed the leader.
//
// A heartbeat belongs to one version of its row. A new leader knows none, and returns the stored values. It also
// returns another TableRow.heartbeat for every row, so a node that waits for a lease to expire starts over.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "messages/table.pb.h"

namespace sandstore {

class RowHeartbeats {
 public:
    static constexpr size_t kRowsMax = 1024;  // Beyond these two limits, heartbeats are refused.
    static constexpr size_t kValueBytesMax = size_t{16} << 10;
    static constexpr uint64_t kKeptUs = 600'000'000;  // At least. It is far longer than a lease.

    // Records the query's heartbeat, if any, and applies the known ones to `result`. Call it only on the leader.
    void answer(const pb::ReadRows& query, uint64_t term, uint64_t now_us, pb::RowsRead* result);

 private:
    struct Heartbeat {
        uint64_t version = 0;
        uint64_t number = 0;
        uint64_t received_us = 0;
        std::string value;
    };

    const Heartbeat* find(const pb::TableRow& row) const;
    uint64_t stamp_of(const Heartbeat* heartbeat) const;
    bool accept(const pb::TableRow& sent, const pb::TableRow& row, uint64_t now_us);

    uint64_t term_ = 0;
    uint64_t accepted_ = 0;
    std::map<std::string, Heartbeat> latest_;  // By key.
};

}  // namespace sandstore
