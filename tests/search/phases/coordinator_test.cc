#include <gtest/gtest.h>

#include <algorithm>

#include "tests/search/phases/test_index.h"

namespace sandstore::search {
namespace {

using PhaseKind = PhaseRequest::Kind;

// Document N has n = N and is on shard N % shards.
struct NumberedIndex : TestIndex {
    explicit NumberedIndex(size_t shards, int count = 12, const SearcherLimits& limits = {})
        : TestIndex(shards, R"({"properties": {"n": {"type": "long"}}})", limits) {
        for (int n = 0; n < count; ++n) replicas[n % shards]->data.put(str_cat(n), str_cat("{\"n\":", n, "}"));
    }
    void fail_shard(size_t failing, PhaseKind kind, int times = INT32_MAX, int status = 503) {
        intercept = [=](size_t shard, const PhaseRequest& request) mutable {
            if (shard == failing && request.kind == kind && times-- > 0) fail(status, "injected_exception", "down");
        };
    }
};

Error error_of(const std::function<void()>& run) {
    try {
        run();
    } catch (const Error& error) {
        return error;
    }
    return {200, "none", ""};
}

TEST(Coordinator, takes_the_fewest_rounds) {
    for (const auto& [shards, size, uses_dfs, rounds] :
         {std::tuple(1, 5, true, 1U), {3, 0, false, 1U}, {3, 1, false, 2U}, {3, 5, true, 3U}}) {
        NumberedIndex index(shards);
        SearchOptions options = index.new_options();
        options.uses_global_statistics = uses_dfs;
        EXPECT_EQ(ids_of(index.search(Json::object({{"size", size}}), options)).size(), static_cast<size_t>(size));
        EXPECT_EQ(index.rounds, rounds);
        EXPECT_EQ(index.shards_with_contexts(), 0U);
    }
}

TEST(Coordinator, reports_failed_shards) {
    NumberedIndex index(3);
    index.fail_shard(1, PhaseKind::kQuery);
    const Json partial = index.search(R"({"sort": "n", "size": 3})");
    EXPECT_EQ(ids_of(partial), (HitIds{"0", "2", "3"}));
    EXPECT_EQ(partial.get("_shards").dump(),
              R"({"total":3,"successful":2,"skipped":0,"failed":1,"failures":[{"shard":1,"index":"test","node":"node",)"
              R"("reason":{"type":"injected_exception","reason":"down"}}]})");

    SearchOptions options = index.new_options(60'000);
    options.allows_partial_results = false;
    const Error refused = error_of([&] { index.search(Json(), options); });
    EXPECT_EQ(str_cat(refused.status, refused.reason), "503Partial shards failure");
    EXPECT_EQ(index.shards_with_contexts(), 0U);

    const Error all = error_of([&] { index.search(R"({"sort": "unmapped"})"); });
    EXPECT_EQ(str_cat(all.status, all.type, all.reason), "503search_phase_execution_exceptionall shards failed");
}

TEST(Coordinator, starts_again_if_a_replica_is_lost_before_its_fetch) {
    NumberedIndex index(3);
    index.fail_shard(1, PhaseKind::kFetch, 1);
    EXPECT_EQ(ids_of(index.search(R"({"sort": "n", "size": 3})")), (HitIds{"0", "1", "2"}));
    index.fail_shard(1, PhaseKind::kFetch);
    const Json partial = index.search(R"({"sort": "n", "size": 3})");
    EXPECT_EQ(ids_of(partial), (HitIds{"0", "2"}));
    EXPECT_EQ(partial.get("_shards").get("failed").text(), "1");
}

TEST(Coordinator, refuses_results_beyond_its_memory) {
    NumberedIndex index(3);
    SearchOptions options = index.new_options();
    options.memory_bytes_max = 800;
    EXPECT_EQ(error_of([&] { index.search(Json(), options); }).status, 429);
    EXPECT_EQ(index.shards_with_contexts(), 0U);
}

TEST(Coordinator, returns_partial_hits_after_the_timeout) {
    NumberedIndex index(1, 1000);
    index.clock_ms = [now = 0]() mutable { return now += 10; };
    const Json response = index.search(R"({"timeout": "5ms", "min_score": 0})");
    EXPECT_EQ(response.get("timed_out"), Json(true));
    EXPECT_EQ(ids_of(response).size(), 10U);
    EXPECT_LT(response.get("hits").get("total").get("value").as_int32(""), 1000);
}

TEST(Scroll, a_failed_page_skips_nothing) {
    for (const bool repeats_first_id : {false, true}) {
        for (const PhaseKind kind : {PhaseKind::kScroll, PhaseKind::kFetch}) {
            NumberedIndex index(3);
            const Json first = index.search(R"({"sort": "n", "size": 3})", 60'000);
            index.fail_shard(1, kind, 2);
            EXPECT_EQ(error_of([&] { index.scroll(first, 60'000, false); }).status, 503);
            Json page = index.scroll(first);
            EXPECT_EQ(page.get("_shards").get("failed").text(), "1");
            HitIds ids = ids_of(first);
            for (; !ids_of(page).empty(); page = index.scroll(repeats_first_id ? first : page)) ids = ids_of(page, ids);
            std::ranges::sort(ids);
            EXPECT_EQ(ids, (HitIds{"0", "1", "10", "11", "2", "3", "4", "5", "6", "7", "8", "9"}));
        }
    }
}

TEST(Scroll, repeated_requests_return_the_same_page) {
    NumberedIndex index(2);
    index.intercept = [&](size_t shard, const PhaseRequest& request) {
        if (request.kind != PhaseKind::kFetch) index.handle(shard, request.encode());
    };
    const Json first = index.search(R"({"sort": "n", "size": 2})", 60'000);
    index.replicas[0]->data.remove("4");
    const Json second = index.scroll(first);
    EXPECT_EQ(ids_of(second), (HitIds{"2", "3"}));
    for (int repeat = 0; repeat < 2; ++repeat) EXPECT_EQ(ids_of(index.scroll(second)), (HitIds{"4", "5"}));
}

TEST(Scroll, a_shard_that_failed_at_the_start_is_reported_on_every_page) {
    NumberedIndex index(2);
    index.fail_shard(0, PhaseKind::kQuery);
    EXPECT_EQ(index.scroll(index.search("{}", 60'000)).get("_shards").get("failed").text(), "1");
}

TEST(Scroll, slices_partition_the_documents) {
    NumberedIndex index(2, 90);
    for (const char* field : {"_id", "n"}) {
        HitIds ids;
        for (int slice = 0; slice < 3; ++slice) {
            Json page = index.search(
                str_cat(R"({"sort": "_doc", "slice": {"max": 3, "id": )", slice, R"(, "field": ")", field, "\"}}"),
                60'000);
            EXPECT_EQ(ids_of(page).size(), 10U);
            for (; !ids_of(page).empty(); page = index.scroll(page)) ids = ids_of(page, ids);
        }
        std::ranges::sort(ids);
        EXPECT_EQ(ids.size(), 90U);
        EXPECT_EQ(std::ranges::adjacent_find(ids), ids.end());
    }
}

TEST(Scroll, is_limited_in_number_time_and_to_its_owner) {
    SearcherLimits limits;
    limits.scrolls_max = 1;
    NumberedIndex index(1, 12, limits);
    const Json page = index.search(R"({"size": 1})", 1000);
    EXPECT_EQ(error_of([&] { index.search("{}", 1000); }).status, 429);
    index.user = "bob";
    EXPECT_EQ(error_of([&] { index.scroll(page, 0); }).status, 404);
    index.user = "alice";
    index.wall_ms = 900;
    EXPECT_EQ(ids_of(index.scroll(page, 1000)), HitIds{"1"});
    index.replicas[0]->searcher.expire(1800);
    EXPECT_EQ(index.shards_with_contexts(), 1U);
    index.replicas[0]->searcher.expire(2000);
    EXPECT_EQ(index.shards_with_contexts(), 0U);
    EXPECT_EQ(error_of([&] { index.scroll(page); }).status, 404);
}

TEST(Scroll, damaged_ids_and_messages_are_refused) {
    NumberedIndex index(2);
    const std::string id = index.search("{}", 1000).get("_scroll_id").text();
    for (size_t length = 0; length < id.size(); ++length) {
        EXPECT_EQ(error_of([&] { SearchId::decode(id.substr(0, length), PhaseRequest::Scope::kScroll); }).status, 400);
    }
    SearchId forged = SearchId::decode(id, PhaseRequest::Scope::kScroll);
    for (SearchId::Shard& shard : forged.shards) shard.position = {1'000'000, 0};
    EXPECT_EQ(error_of([&] { index.scroll(Json::object({{"_scroll_id", forged.encode()}})); }).status, 400);
    // The replica would be rebuilt if this were reported as a damaged index.
    EXPECT_EQ(error_of([&] { index.handle(0, "\x01\x01"); }).type, "transport_serialization_exception");
}

}  // namespace
}  // namespace sandstore::search
