// The shard's side of a search: it answers the requests of a Coordinator (coordinator.h), and keeps the readers that
// later fetches, scrolls and points in time need.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace sandstore::search {

class Budget;
class IndexDefinition;
class SearchContexts;
class ShardReader;

// What one request sees of its replica.
struct ShardContext {
    std::shared_ptr<const ShardReader> reader;  // As of the last refresh.
    std::shared_ptr<const IndexDefinition> definition;
    Budget* budget = nullptr;  // Not null.
    int64_t wall_ms = 0;       // Since the epoch.
    uint64_t random = 0;
    // Reads a monotonic clock, in milliseconds, for a search's `timeout`. Empty: searches never time out.
    std::function<int64_t()> clock_ms = {};
};

// Of one replica. Requests beyond a limit are refused with 429.
struct SearcherLimits {
    size_t scrolls_max = 500;
    size_t points_in_time_max = 300;
    size_t context_bytes_max = size_t{256} << 20;  // Of kept requests, hits and replies; readers are not counted.
    size_t fetch_bytes = size_t{3} << 20;          // A reply ends with the hit that passes this size.
    size_t reply_bytes_max = size_t{8} << 20;      // A larger reply is sent in pieces.
};

// One per replica. Safe to use from several threads.
class ShardSearcher {
 public:
    explicit ShardSearcher(const SearcherLimits& limits = {});
    ~ShardSearcher();

    // Answers the body of a ShardRequest of kind kSearch. A request may be repeated. Throws Error, which the caller
    // sends to the coordinating node; the type kCorruptIndex means that the replica's files are damaged.
    std::string handle(std::string_view request, const ShardContext& context);

    // Releases the readers whose time has passed. Call it every few seconds while has_contexts().
    void expire(int64_t wall_ms);
    bool has_contexts() const;

 private:
    SearcherLimits limits_;
    std::unique_ptr<SearchContexts> contexts_;
};

}  // namespace sandstore::search
