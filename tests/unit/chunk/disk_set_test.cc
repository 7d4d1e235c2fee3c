// A node with several disks for chunks: new ones are spread, one that fails is taken out, and nobody takes another's
// disk or an empty mount point for his own.
#include <cerrno>

#include "actors/chunk/disk_mark.h"
#include "actors/cluster/identity.h"
#include "tests/unit/chunk/chunk_fixture.h"

namespace sandstore {
namespace {

using Body = pb::Envelope;
using Operation = pb::DiskOperation;

class DiskSetTest : public ChunkServiceTest {
 protected:
    static constexpr uint64_t kChunks = 40;

    void SetUp() override {
        disk.put_file(std::string(kIdentityFile), identity("node-1", "cluster-a", 1));
        use({"/disk1", "/disk2"});
    }

    static std::string identity(const std::string& node_id, const std::string& cluster_id, uint64_t storage) {
        pb::Identity identity;
        identity.set_node_id(node_id);
        identity.set_cluster_id(cluster_id);
        identity.set_storage(storage);
        identity.add_bootstrap_voters(node_id);
        identity.set_founding(founding_of(identity) + std::to_string(storage));
        return identity_text(identity);
    }

    void use(std::vector<std::string> names) {
        directories = std::move(names);
        for (uint32_t number = 1; number <= directories.size(); number++) {
            chunk_disks[number].total_bytes = 1'000'000'000;
            if (chunk_disks[number].free_bytes < 1'000'000) chunk_disks[number].free_bytes = 500'000'000;
        }
        start();
    }

    void store_some(uint64_t first = 1) {
        for (uint64_t number = first; number < first + kChunks; number++) store({1, number}, data_of(number));
    }
    static std::string data_of(uint64_t number) { return sample_bytes(1000 + number, number); }

    uint64_t readable(uint64_t first = 1) {
        uint64_t count = 0;
        for (uint64_t number = first; number < first + kChunks; number++) {
            count += get({1, number}, 0, kChunkBytesMax).payload.to_string() == data_of(number);
        }
        return count;
    }

    uint64_t chunks_on(uint32_t number) { return stats().disks(static_cast<int>(number) - 1).chunk_count(); }

    void run(uint64_t microseconds) {
        for (const uint64_t end_us = kit->now_us() + microseconds; kit->now_us() < end_us; run_disk()) {
            kit->fire_next_timer();
        }
    }

    // As other nodes hear of it.
    pb::ChunkStats stats() {
        kit->drop_effects();
        kit->advance(5'000'000);
        run_disk();
        pb::ChunkStats last;
        while (const std::optional<Message> told = kit->try_take(Body::kChunkStats)) last = (*told)->chunk_stats();
        return last;
    }
};

// --- Spreading

TEST_F(DiskSetTest, new_chunks_are_spread_and_none_stands_in_the_data_directory) {
    store_some();
    EXPECT_GT(chunks_on(1), kChunks / 5);
    EXPECT_GT(chunks_on(2), kChunks / 5);
    EXPECT_EQ(chunks_on(1) + chunks_on(2), kChunks);
    EXPECT_EQ(disk.files_with("volume"), 0u);
    start();
    EXPECT_EQ(readable(), kChunks);
    EXPECT_EQ(list().chunks_size(), static_cast<int>(kChunks));
}

TEST_F(DiskSetTest, the_emptier_disk_gets_more) {
    chunk_disks[1].free_bytes = 10'000'000;
    kit->advance(5'000'000);
    run_disk();
    store_some();
    EXPECT_GT(chunks_on(2), 3 * chunks_on(1));
    const pb::ChunkStats all = stats();
    EXPECT_EQ(all.disk_free_bytes(), 510'000'000u);
    EXPECT_EQ(all.disk_total_bytes(), 2'000'000'000u);
    EXPECT_EQ(all.chunk_count(), kChunks);
}

TEST_F(DiskSetTest, a_chunk_that_a_full_disk_refuses_is_stored_on_another) {
    chunk_disks[1].fail_next({.operation = Operation::kWrite, .error = ENOSPC, .times = 1000});
    store_some();
    EXPECT_EQ(chunks_on(2), kChunks);
    EXPECT_TRUE(stats().disks(0).problem().empty()) << "it is full, and not broken";
}

TEST_F(DiskSetTest, what_the_data_directory_had_before_is_served_there) {
    directories.clear();
    start();
    store_some();
    use({"/disk1", "/disk2"});
    store_some(100);
    EXPECT_EQ(readable() + readable(100), 2 * kChunks);
    EXPECT_EQ(stats().disks(0).directory(), "the data directory");
    EXPECT_EQ(stats().disks(0).chunk_count(), kChunks);
}

// --- A disk that fails

TEST_F(DiskSetTest, the_chunks_of_a_disk_that_fails_are_not_said_to_be_here_and_the_others_are_served) {
    store_some();
    const uint64_t left = chunks_on(2);
    chunk_disks[1].broken = EIO;
    store_some(100);  // Whoever writes notices nothing.
    const pb::ChunkStats told = stats();
    EXPECT_NE(told.disks(0).problem(), "");
    EXPECT_EQ(told.disks(0).chunk_count(), 0u);
    EXPECT_EQ(told.problem(), "") << "the node takes writes";
    EXPECT_EQ(told.disk_total_bytes(), 1'000'000'000u);
    EXPECT_EQ(readable(), left);
    EXPECT_EQ(readable(100), kChunks);
    EXPECT_EQ(list().chunks_size(), static_cast<int>(left + kChunks));
    EXPECT_TRUE(kit->logged("Chunk disk taken out of service"));
}

TEST_F(DiskSetTest, a_failed_sync_takes_out_its_disk_and_what_was_being_written_goes_to_another) {
    chunk_disks[1].fail_next({.operation = Operation::kSync, .error = EIO, .sync_failed = true});
    store_some();
    EXPECT_FALSE(kit->stopped());
    EXPECT_EQ(chunks_on(2), kChunks);
    EXPECT_NE(stats().disks(0).problem().find("fsync failed"), std::string::npos) << stats().disks(0).problem();
}

TEST_F(DiskSetTest, a_disk_that_is_gone_or_read_only_is_taken_out_though_nobody_writes) {
    for (const int error : {ENODEV, EROFS}) {
        chunk_disks[2].broken = error;
        EXPECT_NE(stats().disks(1).problem(), "");
        chunk_disks[2].broken = 0;
        start();
        EXPECT_EQ(stats().disks(1).problem(), "") << "it works again, and the node has started anew";
    }
}

TEST_F(DiskSetTest, a_disk_that_is_silent_is_taken_out_and_those_who_wait_go_elsewhere) {
    store_some();
    uint64_t asked = 0;
    for (uint64_t number = 1; asked == 0; number++) {
        pb::ChunkGet request;
        *request.mutable_id() = id_of({1, number});
        request.set_length(100);
        const uint64_t id = kit->request(message_of(request), client_);
        const Message read = kit->take(Body::kDiskRequest);
        if (read->to_instance() == 1) asked = id;
        if (asked != 0) kit->fail(read, pb::STATUS_DEADLINE_EXCEEDED, "no answer");
    }
    EXPECT_EQ(kit->take_answer(asked)->chunk_get_reply().status().code(), pb::STATUS_UNAVAILABLE);
    EXPECT_NE(stats().disks(0).problem(), "");
}

TEST_F(DiskSetTest, a_bad_sector_costs_one_chunk_and_not_the_disk) {
    store_some();
    chunk_disks[1].fail_next({.operation = Operation::kRead, .error = EIO, .times = 4});
    chunk_disks[2].fail_next({.operation = Operation::kRead, .error = EIO, .times = 4});
    EXPECT_LT(readable(), kChunks);
    const pb::ChunkStats told = stats();
    EXPECT_EQ(told.disks(0).problem() + told.disks(1).problem(), "");
    EXPECT_GT(readable(), kChunks / 2);
}

TEST_F(DiskSetTest, a_failed_sync_of_the_only_disk_stops_the_node) {
    use({"/disk1"});
    chunk_disks[1].fail_next({.operation = Operation::kSync, .error = EIO, .sync_failed = true});
    send_put(put_of(kKey, "x"), "x", client_);
    run_disk();
    EXPECT_TRUE(kit->stopped());
}

TEST_F(DiskSetTest, the_last_disk_is_never_taken_out) {
    chunk_disks[1].broken = ENODEV;
    stats();
    chunk_disks[2].broken = EIO;
    const pb::ChunkStats told = stats();
    EXPECT_EQ(told.disks(1).problem(), "");
    EXPECT_NE(told.problem(), "") << "the node says that it takes no writes";
    chunk_disks[2].broken = 0;
    EXPECT_EQ(stats().problem(), "");
}

TEST_F(DiskSetTest, of_what_was_fetched_anew_while_a_disk_was_away_one_copy_is_kept) {
    store_some();
    chunk_disks[1].broken = ENODEV;
    stats();
    store_some();  // From other nodes.
    chunk_disks[1].broken = 0;
    start();
    EXPECT_GT(chunks_on(1) + chunks_on(2), kChunks);
    EXPECT_EQ(list().chunks_size(), static_cast<int>(kChunks));
    EXPECT_EQ(chunks_on(1) + chunks_on(2), kChunks);
    EXPECT_EQ(readable(), kChunks);
    start();
    EXPECT_EQ(chunks_on(1) + chunks_on(2), kChunks);
}

TEST_F(DiskSetTest, what_is_deleted_is_gone_from_all_disks) {
    store_some();
    chunk_disks[1].broken = ENODEV;
    stats();
    store_some();
    chunk_disks[1].broken = 0;
    start();
    pb::ChunkDelete request;
    for (uint64_t number = 1; number <= kChunks; number++) *request.add_ids() = id_of({1, number});
    const uint64_t id = kit->request(message_of(request), repairer_);
    run_disk();
    EXPECT_EQ(status_answer(id).code(), pb::STATUS_OK);
    start();
    EXPECT_EQ(list().chunks_size(), 0);
}

// --- Whose disk it is

TEST_F(DiskSetTest, the_empty_directory_of_a_disk_that_is_not_mounted_is_not_written_to) {
    store_some();
    const uint64_t left = chunks_on(2);
    MemoryDisk mounted = std::exchange(chunk_disks[1], MemoryDisk());
    use({"/disk1", "/disk2"});
    EXPECT_TRUE(kit->logged("Check that the disk is mounted"));
    store_some(100);
    EXPECT_EQ(chunk_disks[1].files_with(""), 0u);
    EXPECT_EQ(readable(), left);
    chunk_disks[1] = std::move(mounted);
    start();
    EXPECT_EQ(readable() + readable(100), 2 * kChunks);
}

TEST_F(DiskSetTest, a_new_disk_in_the_place_of_another_is_taken_when_a_person_says_so) {
    store_some();
    chunk_disks[1] = MemoryDisk();
    chunk_disks[1].put_file("new-disk", "");
    use({"/disk1", "/disk2"});
    store_some(100);
    EXPECT_GT(chunks_on(1), 0u);
    EXPECT_FALSE(chunk_disks[1].has("new-disk"));
}

TEST_F(DiskSetTest, disks_that_were_mounted_in_each_others_place_are_known) {
    store_some();
    std::swap(chunk_disks[1], chunk_disks[2]);
    start();
    EXPECT_EQ(readable(), kChunks);
}

TEST_F(DiskSetTest, the_count_of_scrub_passes_keeps_rising_when_an_empty_disk_gets_chunks) {
    scrub_bytes_per_s = uint64_t{1} << 40;
    start();
    store({1, 1}, data_of(1));
    run(60 * ChunkScrubber::kRestUs);
    const uint64_t passes = stats().scrub().passes();
    ASSERT_GT(passes, 30u);
    store_some(2);
    run(5 * ChunkScrubber::kRestUs);
    EXPECT_GT(stats().scrub().passes(), passes);
}

TEST_F(DiskSetTest, the_scrub_of_a_disk_goes_on_though_the_disk_has_another_number_now) {
    scrub_bytes_per_s = 1'000;
    start();
    constexpr uint64_t kBytes = 100'000;
    for (uint64_t number = 1; number <= 20; number++) store({1, number}, sample_bytes(kBytes, number));
    run(2 * ChunkScrubber::kSaveEveryUs);
    ASSERT_GT(stats().scrub().checked_bytes(), 2 * kBytes);
    std::swap(chunk_disks[1], chunk_disks[2]);
    start();
    run(10'000'000);
    const pb::ScrubState scrub = stats().scrub();
    EXPECT_EQ(scrub.passes(), 0u) << "most has not been looked at yet";
    EXPECT_GT(scrub.checked_bytes(), 2 * kBytes);
    EXPECT_EQ(scrub.total_bytes(), 20 * kBytes);
}

TEST_F(DiskSetTest, the_disk_of_another_node_is_neither_served_nor_touched) {
    store_some();
    MemoryDisk theirs = chunk_disks[1].clone();
    disk = MemoryDisk();
    disk.put_file(std::string(kIdentityFile), identity("node-2", "cluster-a", 1));
    chunk_disks.clear();
    chunk_disks[1] = theirs.clone();
    use({"/disk1", "/disk2"});
    EXPECT_TRUE(kit->logged("belong to node-1 of cluster cluster-a, but this is node-2"));
    EXPECT_EQ(list().chunks_size(), 0);
    store_some(100);
    EXPECT_EQ(chunks_on(2), kChunks);
    EXPECT_EQ(chunk_disks[1].bytes_of(volume_file(1)), theirs.bytes_of(volume_file(1)));
}

TEST_F(DiskSetTest, chunks_of_an_earlier_cluster_of_the_same_name_are_not_taken_for_this_ones) {
    store_some();
    disk = MemoryDisk();
    disk.put_file(std::string(kIdentityFile), identity("node-1", "cluster-a", 2));
    chunk_disks[2] = MemoryDisk();
    use({"/disk1", "/disk2"});
    EXPECT_TRUE(kit->logged("belong to an earlier cluster named cluster-a"));
    EXPECT_EQ(list().chunks_size(), 0);
}

TEST_F(DiskSetTest, a_new_data_directory_in_the_same_cluster_finds_the_chunks_on_their_disks) {
    store_some();
    disk = MemoryDisk();
    disk.put_file(std::string(kIdentityFile), identity("node-1", "cluster-a", 1));
    start();
    EXPECT_EQ(readable(), kChunks);
}

TEST_F(DiskSetTest, a_copy_of_a_disk_is_not_used_beside_it) {
    store_some();
    chunk_disks[2] = chunk_disks[1].clone();
    start();
    EXPECT_TRUE(kit->logged("/disk2 is a copy of /disk1"));
}

TEST_F(DiskSetTest, with_no_disk_left_at_the_start_the_node_says_why) {
    store_some();
    chunk_disks[1].broken = ENOENT;
    chunk_disks[2] = MemoryDisk();
    start();
    EXPECT_TRUE(kit->logged("/disk1 does not exist; mount its disk"));
    ASSERT_TRUE(kit->stopped());
    EXPECT_NE(kit->stopped()->find("/disk2 is empty, but this node stored chunks there"), std::string::npos);
}

TEST_F(DiskSetTest, the_automatic_repair_rate_follows_the_working_disks_and_the_link) {
    EXPECT_TRUE(fresh_stats().has_repair_bytes_per_s());
    settings.set_repair_auto(true);
    settings.set_repair_bytes_per_s(kAutoRepairBytesPerSecondMin);
    use({"/disk1"});
    EXPECT_EQ(fresh_stats().repair_bytes_per_s(), 64u << 20);
    use({"/disk1", "/disk2", "/disk3", "/disk4"});
    EXPECT_EQ(fresh_stats().repair_bytes_per_s(), 128u << 20);
    chunk_disks[2].broken = ENODEV;
    store_some();
    EXPECT_EQ(fresh_stats().repair_bytes_per_s(), 96u << 20);
    settings.set_link_bytes_per_s(125'000'000);
    send_start();
    EXPECT_EQ(fresh_stats().repair_bytes_per_s(), 62'500'000u);
    settings.set_repair_auto(false);
    settings.set_repair_bytes_per_s(1 << 30);
    send_start();
    EXPECT_EQ(fresh_stats().repair_bytes_per_s(), 1u << 30);
}

TEST_F(DiskSetTest, concurrent_fetches_are_bounded_per_disk_and_by_memory) {
    const auto count_fetches = [&](uint64_t bytes) {
        use({"/disk1", "/disk2", "/disk3", "/disk4"});
        uint64_t begun = 0;
        while (begin_fetch(begun + 1, bytes).code() == pb::STATUS_OK) begun++;
        return begun;
    };
    EXPECT_EQ(count_fetches(100'000), 4 * ChunkService::kFetchesMax);
    EXPECT_EQ(count_fetches(4 << 20), ChunkService::kMemoryBytesDefault / 2 / (4 << 20));
}

}  // namespace
}  // namespace sandstore
