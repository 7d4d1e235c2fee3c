// An index of in-memory shards behind a Coordinator.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "search/index/index_definition.h"
#include "search/phases/coordinator.h"
#include "search/phases/shard_searcher.h"
#include "tests/search/kit/test_shard.h"

namespace sandstore::search {

class TestIndex {
 public:
    struct Replica {
        TestShard data;
        ShardSearcher searcher;
    };

    TestIndex(size_t shards, const std::string& mappings, const SearcherLimits& limits = {})
        : definition_(std::make_shared<IndexDefinition>(
              IndexDefinition::create("test", "uuid", Json::object({{"mappings", Json::parse(mappings)}})))) {
        while (replicas.size() < shards) {
            replicas.emplace_back(new Replica{TestShard(mappings), ShardSearcher(limits)});
        }
    }

    SearchOptions new_options(int64_t scroll_ms = 0) {
        SearchOptions options;
        options.token = str_format("%016d", ++tokens_);
        options.owner = user;
        options.scroll_ms = scroll_ms;
        return options;
    }

    // These return the response, or throw.
    Json search(const std::string& body, int64_t scroll_ms = 0) {
        return search(Json::parse(body), new_options(scroll_ms));
    }
    Json search(Json body, const SearchOptions& options) {
        std::vector<SearchTarget> targets;
        targets.reserve(replicas.size());
        for (uint32_t shard = 0; shard < replicas.size(); ++shard) {
            targets.push_back({{"test", "uuid", shard, "node"}, alias_filter});
        }
        return run(Coordinator(CheckedSearch(std::move(body), options), std::move(targets), options));
    }
    Json scroll(const Json& page, int64_t scroll_ms = 60'000, bool allows_partial_results = true) {
        SearchOptions options = new_options(scroll_ms);
        options.allows_partial_results = allows_partial_results;
        return run(Coordinator(SearchId::decode(page.get("_scroll_id").text(), PhaseRequest::Scope::kScroll), options));
    }

    std::string handle(size_t shard, std::string_view request) {
        Budget budget;
        return replicas[shard]->searcher.handle(
            request, {replicas[shard]->data.reader(), definition_, &budget, wall_ms, 0, clock_ms});
    }
    size_t shards_with_contexts() const {
        size_t count = 0;
        for (const auto& replica : replicas) count += replica->searcher.has_contexts() ? 1 : 0;
        return count;
    }

    std::vector<std::unique_ptr<Replica>> replicas;
    std::string user = "alice";
    std::string alias_filter;
    int64_t wall_ms = 0;
    std::function<int64_t()> clock_ms;
    // Sees each request before its shard does, and may throw an Error instead of the shard.
    std::function<void(size_t shard, const PhaseRequest&)> intercept;
    size_t rounds = 0;  // Of the last search.

 private:
    Json run(Coordinator&& coordinator) {
        rounds = 0;
        for (std::vector<size_t> round; !(round = coordinator.next_round()).empty(); ++rounds) {
            for (const size_t shard : round) {
                try {
                    const std::string request = coordinator.request(shard);
                    if (intercept) intercept(shard, PhaseRequest::decode(request));
                    coordinator.on_reply(shard, "node", handle(shard, request));
                } catch (const Error& error) {
                    coordinator.on_failure(shard, "node", error);
                }
            }
        }
        return Json::parse(coordinator.finish(0));
    }

    IndexPointer definition_;
    int tokens_ = 0;
};

using HitIds = std::vector<std::string>;

inline HitIds ids_of(const Json& response, HitIds earlier = {}) {
    for (const Json& hit : response.get("hits").get("hits").items()) earlier.push_back(hit.get("_id").text());
    return earlier;
}

}  // namespace sandstore::search
