// What the load generator does: a workload gives each of its clients one operation after the other.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "client/client.h"

namespace sandstore {

// One operation as it goes on: the message to send next, and what it is counted as.
struct BenchOperation {
    size_t kind = 0;     // Index into kinds().
    uint64_t bytes = 0;  // Of content, moved when it succeeds.
    Message request;
};

// Of a table that is written to. A busy range with more of them would be split in the middle of a run
// (actors/state/range_load.h), and its clients know one group each.
inline constexpr uint64_t kBenchRows = 400;

class BenchWorkload {
 public:
    virtual ~BenchWorkload() = default;
    virtual std::string name() const = 0;
    // The names of the operations, each with a row of its own when there are several.
    virtual std::vector<std::string> kinds() const = 0;
    // Makes in `directory`, which is new and empty, what the operations need.
    virtual ClientStatus prepare(Client& client, const std::string& directory, size_t clients) = 0;
    virtual BenchOperation next(size_t client) = 0;
    // Whom to give the operations, once it is prepared: with several, each has every so-manieth client, and a thread of
    // its own, which then calls next().
    virtual std::vector<Client*> targets(Client& client) { return {&client}; }
    virtual void clean_up(Client&) {}  // Besides the directory.
};

// `size` is the bytes of a replicated record.
std::unique_ptr<BenchWorkload> make_raft_workload(uint64_t size);
std::unique_ptr<BenchWorkload> make_meta_workload();
// Rows of a table with values of so many bytes: written, or read.
std::unique_ptr<BenchWorkload> make_put_workload(uint64_t size);
std::unique_ptr<BenchWorkload> make_get_workload(uint64_t size);
// The same in so many tables at once, each a Raft group of its own: clients are dealt out to them (bench_groups.cc).
std::unique_ptr<BenchWorkload> make_groups_workload(uint64_t size, size_t groups);
std::unique_ptr<BenchWorkload> make_sequential_write_workload();
std::unique_ptr<BenchWorkload> make_sequential_read_workload();
std::unique_ptr<BenchWorkload> make_random_read_workload();
std::unique_ptr<BenchWorkload> make_small_file_workload(uint64_t bytes);

std::string random_text(uint64_t length);

inline constexpr size_t kBenchGroupsMax = 64;
inline constexpr uint64_t kRaftSizeMin = 16;
inline constexpr uint64_t kRaftSizeMax = 1u << 20;

}  // namespace sandstore
