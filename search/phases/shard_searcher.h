// The shard's side of a search: it answers the requests of a Coordinator (coordinator.h), and keeps the readers that
// later fetches, scrolls and points in time need.
#pragma once

#include <cstdint>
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
};

// One per replica. Safe to use from several threads.
class ShardSearcher {
 public:
    ShardSearcher();
    ~ShardSearcher();

    // Answers the body of a ShardRequest of kind kSearch. A request may be repeated. Throws Error, which the caller
    // sends to the coordinating node; the type kCorruptIndex means that the replica's files are damaged.
    std::string handle(std::string_view request, const ShardContext& context);

    // Releases the readers whose time has passed. Call it every few seconds while has_contexts().
    void expire(int64_t wall_ms);
    bool has_contexts() const;

 private:
    std::unique_ptr<SearchContexts> contexts_;
};

}  // namespace sandstore::search
