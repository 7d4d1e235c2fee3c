// Reads every hit of a search, a page at a time, as of the first page. It never skips one: if a shard stays
// unavailable, or its replica restarts, next() throws.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "services/search/search_runner.h"
#include "services/search/tasks/running_task.h"

namespace sandstore::search {

struct ScrolledHit {
    std::string index;
    StoredDocument document;  // Its source is empty if the hit has none.

    // What a script has decided.
    std::string destination = {};  // Empty: that of the request.
    std::optional<std::string> routing = {};
    bool is_unversioned = false;
    bool is_deleted = false;
    bool is_noop = false;
};

class ScrollReader {
 public:
    // `task` must outlive this. `search` must be checked as a scroll.
    ScrollReader(RunningTask& task, CheckedSearch search, std::vector<ChosenShard> shards)
        : task_(task), search_(std::move(search)), shards_(std::move(shards)) {}

    // Returns the next hits. There may be none before the end. The scroll then stays open for `keep_alive_ms`.
    Task<std::vector<ScrolledHit>> next(int64_t keep_alive_ms);
    bool is_done() const { return id_ && hits_read_ >= total_; }
    Task<> close();  // Frees the shards' readers, as far as they can be reached.

    int64_t total() const { return total_; }  // After the first page.
    int64_t retries() const { return retries_; }

 private:
    Task<std::string> fetch(SearchOptions options);
    std::vector<ScrolledHit> read_page(std::string_view response);

    RunningTask& task_;
    const CheckedSearch search_;
    const std::vector<ChosenShard> shards_;
    std::optional<SearchId> id_;
    int64_t total_ = 0;
    int64_t hits_read_ = 0;
    int64_t retries_ = 0;
    int failures_in_a_row_ = 0;
    std::optional<Error> failure_;  // Of the last page.
};

}  // namespace sandstore::search
