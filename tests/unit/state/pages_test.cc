// Paged maps over the real page store, on a simulated disk.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <map>

#include "actors/state/cow_map.h"
#include "runtime/message_of.h"
#include "runtime/pages/page_database.h"
#include "runtime/pages/page_store.h"
#include "tests/sim/sim_disk.h"

namespace sandstore {
namespace {

class Pages : public testing::Test {
 protected:
    using Map = CowMap<uint64_t, std::string>;
    using Model = std::map<uint64_t, std::string>;

    Pages() { restart(); }
    void restart(PageStoreSizes sizes = {}) {
        store_.reset();
        disk_.crash();
        store_ = std::make_unique<PageStore>(std::bind_front(&SimDisk::execute, &disk_), 4, 0, sizes);
    }
    Message run(const pb::PageJob& job, std::string payload = "") {
        return store_->run(message_of(job, Payload(std::move(payload))));
    }
    pb::StatusCode write(uint64_t first_page, const std::string& payload) {
        pb::PageJob job = page_job(pb::PageJob::WRITE, 0, 1);
        job.set_first_page(first_page);
        return status_of_job(run(job, payload)).code();
    }
    std::string read(uint64_t page, uint64_t database = 1) {
        ++reads_;
        pb::PageJob job = page_job(pb::PageJob::READ, 0, database);
        job.add_pages(page);
        const std::string payload = run(job).payload.to_string();
        std::string_view pages = payload;
        return std::string(take_frame(&pages));
    }
    pb::Checkpoint checkpoint() {
        const uint64_t first_page = cache_.next_id();
        std::string payload;
        NodeLister roots;
        roots(map_);
        cache_.store(roots.children, SIZE_MAX, &payload);
        PageEncoder head;
        head(map_);
        const PageRef root = cache_.store(std::move(head), &payload);
        EXPECT_EQ(write(first_page, payload), pb::STATUS_OK);
        cache_.note_durable(cache_.next_id());
        return checkpoint_of(1, root);
    }
    Model open(const pb::Checkpoint& saved) {
        PageCache cache;
        cache.read_with([&](uint64_t page) { return read(page, saved.database()); });
        const std::string bytes = read(saved.page(), saved.database());
        const PageView head = parse_page(root_of(saved), bytes).value_or(PageView());
        PageDecoder decoder(head, &cache);
        Map map;
        decoder(map);
        EXPECT_TRUE(decoder.is_complete());
        Model found;
        for (auto at = map.begin(); at.valid(); at.next()) found[at.key()] = at.value();
        return found;
    }
    // As the state machine does it.
    void complete(const std::function<void()>& operation, uint64_t cache_bytes) {
        for (const uint64_t first = cache_.begin_attempt(0, true);;) {
            // NOLINTNEXTLINE(clang-analyzer-deadcode.DeadStores): the analyzer does not follow exceptions.
            const uint64_t attempt = cache_.begin_attempt(first, true);
            const Map before = map_;
            try {
                operation();
                break;
            } catch (const PageMiss& miss) {
                ASSERT_FALSE(miss.is_damaged);
                map_ = before;
            }
            for (const auto& node : cache_.take_load()) cache_.fill(node.get(), read(node->page->ref.id));
            cache_.evict(cache_bytes, attempt);
        }
        while (cache_.evict(cache_bytes)) continue;
    }
    void fill(uint64_t rows) {
        for (uint64_t key = 0; key < rows; ++key)
            map_.insert(key, model_[key] = std::string(200, static_cast<char>(key)));
    }
    // Returns the number of steps.
    uint64_t collect(const std::vector<pb::Checkpoint>& kept, uint32_t garbage_percent = 0) {
        pb::PageJob job = page_job(pb::PageJob::COLLECT, 0, 1);
        job.set_garbage_percent(garbage_percent);
        job.set_first_page(cache_.next_id());
        for (const pb::Checkpoint& root : kept) *job.add_checkpoints() = root;
        while (run(job)->page_job_done().more()) job.set_offset(job.offset() + 1);
        return job.offset() + 1;
    }

    SimDisk disk_{1};
    std::unique_ptr<PageStore> store_;
    PageCache cache_;
    Map map_;
    Model model_;
    uint64_t reads_ = 0;
};

TEST_F(Pages, a_map_without_cache_agrees_with_a_model) {
    RandomStream dice(1, 1);
    fill(3000);
    for (int step = 0; step < 3000; ++step) {
        if (step % 50 == 0) collect({checkpoint()});
        const uint64_t key = dice.below(4000);
        if (step % 100 == 99) {
            const uint64_t end = key + dice.below(300);
            complete([&] { map_.extract(key, end); }, 0);
            model_.erase(model_.lower_bound(key), model_.lower_bound(end));
        } else if (dice.below(3) == 0) {
            complete([&] { EXPECT_EQ(map_.erase(key), model_.contains(key)); }, 0);
            model_.erase(key);
        } else {
            const std::string& value = model_[key] = std::string(dice.below(600), 'v');
            complete([&] { map_.insert(key, value) || map_.replace(key, value); }, 0);
        }
        ASSERT_EQ(map_.size(), model_.size());
    }
    const pb::Checkpoint last = checkpoint();
    restart();
    EXPECT_TRUE(open(last) == model_);
}

TEST_F(Pages, a_scan_leaves_pages_that_are_in_use_in_the_cache) {
    constexpr uint64_t kCacheBytes = 1 << 20;
    fill(20'000);
    checkpoint();
    const auto read_hot_keys = [&] {
        for (uint64_t key = 0; key < 1000; key += 5) complete([&] { map_.find(key); }, kCacheBytes);
    };
    read_hot_keys();
    read_hot_keys();
    for (uint64_t from = 0; from < 20'000; from += 1000) {
        const auto scan = [&] {
            for (auto at = map_.lower_bound(from); at.valid() && at.key() < from + 1000;) at.next();
        };
        complete(scan, kCacheBytes);
        EXPECT_LE(cache_.clean_bytes(), kCacheBytes);
    }
    reads_ = 0;
    read_hot_keys();
    EXPECT_EQ(reads_, 0U);
}

TEST_F(Pages, erasing_in_key_order_reads_ahead) {
    fill(5000);
    checkpoint();
    complete([] {}, 0);
    uint64_t attempts = 0;
    const auto erase = [&] {
        ++attempts;
        for (uint64_t key = 0; key < 2000; ++key) map_.erase(key);
    };
    complete(erase, 0);
    EXPECT_EQ(map_.size(), 3000U);
    EXPECT_LT(attempts, reads_ / 5);
}

TEST_F(Pages, collection_keeps_all_checkpoints_and_frees_the_rest) {
    fill(10'000);
    const pb::Checkpoint older = checkpoint();
    const uint64_t full_bytes = disk_.used_bytes();
    map_.extract(uint64_t{500}, UINT64_MAX);
    const pb::Checkpoint newer = checkpoint();
    collect({newer, older});
    EXPECT_TRUE(open(older) == model_);
    for (uint64_t operations = 0; operations < 40; ++operations) {
        disk_.power_off_after(operations);
        collect({newer});
        restart();
        ASSERT_EQ(open(newer).size(), 500U) << operations;
    }
    collect({newer});
    EXPECT_LT(disk_.used_bytes(), full_bytes / 10);
}

TEST_F(Pages, a_large_database_is_marked_again_only_for_new_garbage_or_a_lack_of_space) {
    const auto overwrite = [this](uint64_t rows) {
        for (uint64_t key = 0; key < rows; ++key) map_.edit(key)->assign(model_[key] = std::string(200, 'n'));
        return checkpoint();
    };
    fill(4000);
    checkpoint();
    pb::Checkpoint kept = overwrite(3000);
    EXPECT_GT(collect({kept}), 1u);
    EXPECT_GT(collect({kept}), 1u) << "it is small";
    restart({.large_database_bytes = 0});
    EXPECT_GT(collect({kept}), 1u);
    EXPECT_EQ(collect({overwrite(100)}), 1u);
    EXPECT_GT(collect({kept = overwrite(1000)}), 1u);
    EXPECT_EQ(collect({kept}), 1u);
    EXPECT_GT(collect({kept}, 4), 1u);
    EXPECT_EQ(open(kept), model_);
}

TEST_F(Pages, a_step_of_marking_reads_few_pages) {
    fill(200'000);
    const pb::Checkpoint kept = checkpoint();
    uint64_t reads = 0;
    PageStore store(
        [&](const pb::DiskRequest& request, const Payload& in, Payload* out) {
            reads += request.operations(0).has_read() ? 1 : 0;
            return disk_.execute(request, in, out);
        },
        4, 0);
    store_.reset();
    pb::PageJob job = page_job(pb::PageJob::COLLECT, 0, 1);
    job.set_first_page(cache_.next_id());
    job.set_garbage_percent(1);
    *job.add_checkpoints() = kept;
    ASSERT_TRUE(store.run(message_of(job))->page_job_done().more());
    EXPECT_LT(reads, 100u);
}

TEST_F(Pages, acknowledged_pages_survive_a_power_cut_at_any_operation) {
    const auto content = [](uint64_t page) { return std::string(3000, static_cast<char>(page)); };
    uint64_t next = 1;
    for (uint64_t round = 0; round < 300; ++round) {
        disk_.power_off_after(round % 45);
        for (std::string payload;; payload.clear(), ++next) {
            append_frame(content(next), &payload);
            if (write(next, payload) != pb::STATUS_OK) break;
        }
        restart();
        for (uint64_t page = next - std::min<uint64_t>(next - 1, 5); page < next; ++page)
            ASSERT_EQ(read(page), content(page));
    }
    EXPECT_GT(next, 300U);
    for (uint64_t page = 1; page < next; ++page) ASSERT_EQ(read(page), content(page));
}

TEST_F(Pages, the_root_group_keeps_as_many_tables_open_as_its_memory_allows) {
    constexpr uint64_t kTables = 400;
    std::string payload;
    append_frame("page", &payload);
    for (uint64_t page = 1; page <= kTables; ++page) ASSERT_EQ(write(page, payload), pb::STATUS_OK);
    uint64_t reads = 0;
    const auto reads_of_second_round = [&](uint64_t index_bytes) {
        const auto execute = [&](const pb::DiskRequest& request, const Payload& in, Payload* out) {
            reads += request.operations(0).has_read() ? 1 : 0;
            return disk_.execute(request, in, out);
        };
        store_.reset();
        store_ = std::make_unique<PageStore>(execute, 4, 0, PageStoreSizes{.root_index_bytes = index_bytes});
        for (int round = 0; round < 2; ++round) {
            reads = 0;
            for (uint64_t page = 1; page <= kTables; ++page) EXPECT_EQ(read(page), "page");
        }
        const uint64_t counted = reads;
        store_.reset();
        return counted;
    };
    EXPECT_GT(reads_of_second_round(0), 2 * kTables);
    EXPECT_EQ(reads_of_second_round(16 << 20), kTables);
}

TEST_F(Pages, a_full_disk_stops_only_writes) {
    fill(100);
    const pb::Checkpoint saved = checkpoint();
    std::string payload;
    append_frame("page", &payload);
    disk_.set_capacity(disk_.used_bytes() + payload.size());
    EXPECT_EQ(write(cache_.next_id(), payload), pb::STATUS_ENOSPC);
    restart();
    EXPECT_TRUE(open(saved) == model_);
    disk_.set_capacity(SimDisk::kCapacityBytes);
    EXPECT_EQ(write(cache_.next_id(), payload), pb::STATUS_OK);
}

TEST(PageDatabase, a_lack_of_descriptors_is_never_taken_for_damage) {
    constexpr int kRequestsMax = 64;
    std::string payload;
    append_frame("page", &payload);
    for (int first = 0; first < kRequestsMax; ++first) {
        for (int second = first; second < first + 8; ++second) {
            SCOPED_TRACE(testing::Message() << "requests " << first << " and " << second << " fail");
            SimDisk disk(1);
            int requests = 0;
            const ExecuteOnDisk execute = [&](const pb::DiskRequest& request, const Payload& in, Payload* out) {
                const int number = requests++;
                if (number != first && number != second) return disk.execute(request, in, out);
                pb::DiskReply reply;
                reply.set_error(EMFILE);
                return reply;
            };
            for (const auto& [kind, page] :
                 {std::pair{pb::PageJob::WRITE, 1}, {pb::PageJob::WRITE, 2}, {pb::PageJob::READ, 1}}) {
                PageStore store(execute, 1, 0);
                pb::PageJob job = page_job(kind, 0, 1);
                job.set_first_page(page);
                job.add_pages(page);
                const auto attempt = [&] { return status_of_job(store.run(message_of(job, Payload(payload)))); };
                pb::Status status = attempt();
                for (int i = 0; i < 2 && status.code() == pb::STATUS_UNAVAILABLE; ++i) status = attempt();
                ASSERT_EQ(status.code(), pb::STATUS_OK) << status.message();
            }
            ASSERT_TRUE(first > 0 || requests < kRequestsMax);
        }
    }
}

TEST(PageDatabase, a_flipped_bit_of_a_table_is_reported_and_spares_the_other_pages_of_its_block) {
    const std::vector<std::string> pages = {"first page", "second page", "third page"};
    std::string payload;
    for (const std::string& page : pages) append_frame(page, &payload);
    SimDisk disk(1);
    const ExecuteOnDisk execute = [&](const pb::DiskRequest& request, const Payload& in, Payload* out) {
        return disk.execute(request, in, out);
    };
    PageDatabase(execute, "pages").put(1, payload);
    const std::vector<std::string> files = disk.files();
    const auto table = std::ranges::find_if(files, [](const std::string& file) { return file.ends_with(".ldb"); });
    ASSERT_NE(table, files.end());
    const std::string intact = disk.contents(*table);
    const size_t second = intact.find(pages[1]);
    for (size_t bit = 0; bit < 8 * intact.size(); ++bit) {
        SCOPED_TRACE(testing::Message() << "bit " << bit);
        const size_t offset = bit / 8;
        disk.flip_bit(*table, offset, static_cast<int>(bit % 8));
        PageDatabase database(execute, "pages");
        for (uint64_t id = 1; id <= pages.size(); ++id) {
            try {
                EXPECT_EQ(database.get(id), pages[id - 1]);
            } catch (const PageFailure&) {
                const std::optional<std::string> rest = database.salvage(id);
                if (offset < second || offset >= second + pages[1].size()) continue;
                EXPECT_EQ(rest == pages[id - 1], id != 2);
            }
        }
        disk.flip_bit(*table, offset, static_cast<int>(bit % 8));
    }
}

TEST_F(Pages, a_stream_is_accepted_only_if_it_is_unchanged) {
    constexpr uint64_t kPieceBytes = 9999;
    fill(1000);
    const pb::Checkpoint source = checkpoint();
    const auto copy = [&](uint64_t database, uint64_t changed_offset) {
        pb::PageJobDone done;
        for (uint64_t offset = 0; offset < source.bytes() && !done.has_status(); offset += kPieceBytes) {
            pb::PageJob job = page_job(pb::PageJob::EXPORT, 0, 1);
            *job.add_checkpoints() = source;
            job.set_offset(offset);
            job.set_length(kPieceBytes);
            std::string piece = run(job).payload.to_string();
            if (changed_offset - offset < piece.size()) piece[changed_offset - offset] ^= 1;
            job.set_kind(pb::PageJob::IMPORT);
            job.set_database(database);
            done = run(job, piece)->page_job_done();
        }
        return done;
    };
    EXPECT_TRUE(open(copy(2, UINT64_MAX).checkpoint()) == model_);
    for (const uint64_t offset : {0, 3, 4, 7, 8, 100'000}) {
        EXPECT_EQ(copy(3 + offset, offset).status().code(), pb::STATUS_CORRUPTED) << offset;
    }
}

TEST_F(Pages, a_clone_is_independent_of_its_source) {
    fill(3000);
    pb::PageJob job = page_job(pb::PageJob::CLONE, 0, 2);
    *job.add_checkpoints() = checkpoint();
    const pb::Checkpoint clone = run(job)->page_job_done().checkpoint();
    map_ = {};
    collect({checkpoint()});
    restart();
    EXPECT_TRUE(open(clone) == model_);
}

TEST_F(Pages, reading_neither_writes_nor_syncs) {
    fill(100);
    const pb::Checkpoint saved = checkpoint();
    const auto only_reads = [&](const pb::DiskRequest& request, const Payload& in, Payload* out) {
        for (const pb::DiskOperation& operation : request.operations())
            EXPECT_TRUE(operation.has_read() || operation.has_list()) << operation.ShortDebugString();
        return disk_.execute(request, in, out);
    };
    store_ = std::make_unique<PageStore>(only_reads, 4, 0);
    EXPECT_TRUE(open(saved) == model_);
}

TEST_F(Pages, the_mirror_replaces_a_lost_table_with_the_top_pages) {
    fill(5000);
    checkpoint();
    const std::vector<std::string> older = disk_.files();
    map_.insert(5000, model_[5000] = "new");
    pb::PageJob job = page_job(pb::PageJob::MIRROR, 0, 1);
    *job.add_checkpoints() = checkpoint();
    ASSERT_EQ(status_of_job(run(job)).code(), pb::STATUS_OK);
    DiskCall call;
    for (const std::string& file : disk_.files()) {
        if (file.ends_with(".ldb") && std::ranges::count(older, file) == 0) call.remove(file);
    }
    ASSERT_FALSE(call.request.operations().empty());
    Payload unused;
    disk_.execute(call.request, {}, &unused);
    restart();
    complete([] {}, 0);
    complete([&] { EXPECT_EQ(*map_.find(uint64_t{17}), model_[17]); }, 0);
    complete([&] { map_.erase(uint64_t{17}); }, 0);
    checkpoint();
}

}  // namespace
}  // namespace sandstore
