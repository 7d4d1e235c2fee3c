// A Repairer whose node has many chunks: which of them it lists.
#include <gtest/gtest.h>

#include <optional>
#include <utility>
#include <vector>

#include "actors/chunk/chunk_index.h"
#include "actors/chunk/repairer.h"
#include "runtime/message_of.h"
#include "tests/unit/chunk/repairer_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
using Numbers = std::vector<uint64_t>;

// A namespace and a node with many chunks, which answer from indexes of their own.
class LargeRepairerTest : public RepairerTest {
 protected:
    static constexpr uint64_t kChunks = 60'000;

    LargeRepairerTest() {
        for (uint64_t number = 1; number <= kChunks; number++) add({1, number});
    }
    void add(ChunkKey key) {
        wanted.put({.key = key});
        held.put({.key = key});
    }
    static void fill_digests(const ChunkIndex& index, ChunkKey after, bool coarse, pb::ChunkDigests* page) {
        const DigestLevel level = coarse ? DigestLevel::kCoarse : DigestLevel::kFine;
        page->set_coarse(coarse);
        auto at = index.digests(level).lower_bound(bucket_of(after, level));
        while (at != index.digests(level).end() && add_digest(at->first, at->second, page)) ++at;
    }
    void answer_audit(const Message& asked) {
        const pb::ChunkAudit& audit = asked->chunk_audit();
        std::vector<ChunkKey> keys;
        std::optional<ChunkIndex::Entry> entry =
            audit.candidates().empty() ? wanted.first_after(key_of(audit.after())) : std::nullopt;
        for (; entry && keys.size() < audit.limit(); entry = wanted.first_after(entry->key)) {
            keys.push_back(entry->key);
        }
        listed += keys.size();
        pb::ChunkAuditReply reply = page(keys, !entry ? ChunkKey() : keys.back());
        if (has_digests && audit.digests() && !reply.done()) {
            fill_digests(wanted, keys.back(), false, reply.mutable_digests());
        }
        if (has_coarse_digests && audit.coarse_digests() && !reply.done()) {
            fill_digests(wanted, keys.back(), true, reply.mutable_coarse_digests());
        }
        reply.set_clock_us(kit.wall_us());
        for (int i = 0; i < audit.candidates_size(); i++) reply.add_verdicts(pb::CHUNK_UNKNOWN);
        kit.answer(asked, message_of(std::move(reply)));
    }
    void answer_list(const Message& asked) {
        const pb::ChunkList& list = asked->chunk_list();
        std::vector<Local> chunks;
        std::optional<ChunkIndex::Entry> entry = list.digests() ? std::nullopt : held.first_after(key_of(list.after()));
        for (; entry; entry = held.first_after(entry->key)) {
            if (list.has_until() && entry->key > key_of(list.until())) break;
            chunks.push_back({entry->key, true, entry->damaged});
        }
        pb::ChunkListReply reply = local(chunks);
        if (list.digests()) fill_digests(held, key_of(list.after()), list.coarse(), reply.mutable_digests());
        reply.set_total_chunks(held.size());
        kit.answer(asked, message_of(std::move(reply)));
    }
    void run_round() {
        answer_audit(first_audit());
        finish_round();
    }
    void finish_round() {
        while (!kit.effects().empty()) {
            if (auto audit = kit.try_take(Body::kChunkAudit)) answer_audit(*audit);
            if (auto list = kit.try_take(Body::kChunkList)) answer_list(*list);
            if (kit.has(Body::kChunkFetch)) fetches.push_back(fetched());
            for (const uint64_t number : deleted()) deletions.push_back(number);
            kit.try_take(Body::kRepairState);
        }
    }

    ChunkIndex wanted;
    ChunkIndex held;
    bool has_digests = true;  // The leader's release has.
    bool has_coarse_digests = false;
    uint64_t listed = 0;  // Chunks that the leader sent.
    Numbers fetches;
    Numbers deletions;
};

TEST_F(LargeRepairerTest, lists_one_page_when_the_node_holds_what_it_should) {
    run_round();
    EXPECT_EQ(listed, Repairer::kPageChunks);
    expect_round_over();
}

TEST_F(LargeRepairerTest, finds_missing_damaged_and_orphaned_chunks_in_the_buckets_that_differ) {
    held.erase({1, 2 * kDigestBucketIds});
    held.set_damaged({1, 7 * kDigestBucketIds - 1}, true);
    held.put({.key = {2, 77}});
    held.put({.key = {3, 78}, .damaged = true});
    run_round();
    EXPECT_EQ(fetches, (Numbers{2 * kDigestBucketIds, 7 * kDigestBucketIds - 1}));
    EXPECT_EQ(deletions, (Numbers{77, 78}));
    EXPECT_LE(listed, 2 * kDigestBucketIds + 3 * Repairer::kPageChunks);
}

TEST_F(LargeRepairerTest, compares_more_buckets_than_fit_in_one_page_of_digests) {
    const uint64_t buckets = 3 * uint64_t{kDigestsPerPageMax};
    for (uint64_t i = 1; i <= buckets; i++) add({2, i * kDigestBucketIds});
    held.erase({2, (buckets - 1) * kDigestBucketIds});
    run_round();
    EXPECT_EQ(fetches, Numbers{(buckets - 1) * kDigestBucketIds});
    EXPECT_TRUE(deletions.empty());
    EXPECT_LE(listed, 4 * Repairer::kPageChunks);
}

TEST_F(LargeRepairerTest, the_brake_counts_the_chunks_that_were_skipped) {
    for (uint64_t number = 1; number <= 1000; number++) held.put({.key = {2, number}});
    run_round();
    EXPECT_EQ(deletions.size(), 1000u);
}

TEST_F(LargeRepairerTest, lists_everything_under_a_leader_without_digests) {
    has_digests = false;
    held.erase({1, kChunks});
    run_round();
    EXPECT_EQ(listed, kChunks);
    EXPECT_EQ(fetches, Numbers{kChunks});
}

TEST_F(LargeRepairerTest, coarse_digests_spare_the_pages_of_fine_ones) {
    has_coarse_digests = true;
    const uint64_t buckets = 10 * uint64_t{kDigestsPerPageMax};
    for (uint64_t i = 1; i <= buckets; i++) add({2, i * kDigestBucketIds});
    held.erase({2, 5000 * kDigestBucketIds});
    run_round();
    EXPECT_EQ(fetches, Numbers{5000 * kDigestBucketIds});
    EXPECT_LE(listed, 3 * Repairer::kPageChunks);
}

TEST_F(LargeRepairerTest, a_node_that_lacks_very_many_chunks_is_audited_in_slices) {
    for (uint64_t number = 1; number <= kChunks; number += 2) held.erase({1, number});
    held.put({.key = {2, 77}});
    run_round();
    EXPECT_LE(listed, 2 * Repairer::kListedFreely + Repairer::kPageChunks);
    EXPECT_TRUE(deletions.empty());
    while (!kit.has(Body::kChunkAudit)) kit.fire_next_timer();
    finish_round();
    EXPECT_EQ(listed, kChunks);
    EXPECT_EQ(deletions, Numbers{77});
}

TEST_F(LargeRepairerTest, slices_do_not_get_around_the_brake) {
    for (uint64_t number = 1; number <= 2 * Repairer::kListedFreely; ++number) held.erase({1, number});
    for (uint64_t number = 1; number <= 1000; ++number) {
        wanted.erase({1, number});
        held.put({.key = {1, number}});
    }
    run_round();
    EXPECT_TRUE(deletions.empty());
}

}  // namespace
}  // namespace sandstore
