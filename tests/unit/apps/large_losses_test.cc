// Which changes between two backups count as a large loss, and which of the backups before them are kept.
#include "apps/backup/large_losses.h"

#include <gtest/gtest.h>

#include <functional>
#include <string>
#include <vector>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/layout.h"
#include "actors/objects/object_keys.h"
#include "apps/backup/content_sampler.h"
#include "messages/table.pb.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

using LossNames = std::vector<std::string>;
using BackupFiller = std::function<void(ContentSampler&)>;

class LargeLossesTest : public testing::Test {
 protected:
    // Makes the next backup, and returns the collections with a large loss.
    LossNames back_up(const BackupFiller& fill) {
        ContentSampler sampler(previous_.samples());
        fill(sampler);
        BackupSamples samples = sampler.samples();
        LossNames names;
        for (const pb::BackupLoss& loss : find_large_losses(previous_, sampler, &samples))
            names.push_back(loss.collection());
        *previous_.mutable_samples() = samples;
        return names;
    }

    // Rows `from` to `to` of a table. Those before `changed` have the value of this `generation`.
    static BackupFiller rows(int from, int to, int changed = 0, int generation = 0) {
        return [=](ContentSampler& sampler) {
            pb::RowsRead piece;
            for (int i = from; i < to; ++i) {
                pb::TableRow& row = *piece.add_rows();
                row.set_key(str_cat(i));
                row.set_value(str_cat("value ", i < changed ? generation : 0));
            }
            sampler.add_rows("jobs", piece.SerializeAsString());
        };
    }

    // Each of `directories` has `count` small files, and the root one file of `large_bytes`.
    static BackupFiller files(const std::vector<std::string>& directories, int count, uint64_t large_bytes) {
        return [=](ContentSampler& sampler) {
            BackupChunks chunks;
            chunks.push_back({});
            const auto add = [&](uint64_t inode, uint64_t parent, const std::string& name, uint64_t bytes) {
                pb::BackupEntry entry;
                entry.set_inode(inode);
                entry.set_parent(parent);
                entry.set_name(name);
                entry.set_directory(inode != 0);
                if (bytes != 0) entry.add_extents()->set_length(bytes);
                sampler.add_entry(entry, chunks);
            };
            add(1, 0, "", 0);
            add(0, 1, "database", large_bytes);
            for (size_t directory = 0; directory < directories.size(); ++directory) {
                add(directory + 2, 1, directories[directory], 0);
                for (int i = 0; i < count; ++i) add(0, directory + 2, str_cat(i), 10);
            }
        };
    }

    pb::BackupHeader previous_;
};

TEST_F(LargeLossesTest, growth_and_small_changes_are_no_loss) {
    back_up(rows(0, 5000));
    EXPECT_EQ(back_up(rows(0, 50'000)), LossNames());
    EXPECT_EQ(back_up(rows(500, 50'000, 1000, 1)), LossNames());
}

TEST_F(LargeLossesTest, growth_does_not_hide_a_loss) {
    back_up(rows(0, 200));
    EXPECT_EQ(back_up(rows(200, 50'000)), LossNames{"table jobs"});
    EXPECT_EQ(back_up(rows(200, 50'000, 10'000, 1)), LossNames{"table jobs"});
}

TEST_F(LargeLossesTest, usual_turnover_is_no_loss_until_it_grows_or_the_collection_shrinks) {
    back_up(rows(0, 1000));
    for (int night = 1; night < 8; ++night) EXPECT_EQ(back_up(rows(0, 1000, 250, night)).size(), night <= 3) << night;
    EXPECT_EQ(back_up(rows(0, 1000, 1000, 8)), LossNames{"table jobs"});
    EXPECT_EQ(back_up(rows(0, 1000, 1000, 9)), LossNames());
    EXPECT_EQ(back_up(rows(0, 500, 1000, 9)), LossNames{"table jobs"});
}

TEST_F(LargeLossesTest, rows_that_are_taken_back_count_once) {
    back_up([](ContentSampler& sampler) {
        rows(0, 100)(sampler);
        sampler.take_back(1);
        rows(0, 100)(sampler);
    });
    EXPECT_EQ(back_up(rows(0, 100)), LossNames());
}

TEST_F(LargeLossesTest, one_large_file_or_one_directory_is_a_loss_and_a_rename_is_none) {
    std::vector<std::string> homes(40);
    for (size_t i = 0; i < homes.size(); ++i) homes[i] = str_cat("home-", i);
    back_up(files(homes, 100, 1 << 30));
    homes[0] = "renamed";
    EXPECT_EQ(back_up(files(homes, 100, 1 << 30)), LossNames());
    homes.pop_back();
    EXPECT_EQ(back_up(files(homes, 100, 1 << 30)), LossNames{"directory /home-39"});
    EXPECT_EQ(back_up(files(homes, 100, 0)), LossNames{"the file system"});
}

TEST_F(LargeLossesTest, etcd_keys_count_but_not_their_history_or_leases) {
    const auto keys = [](int plain, int expiring) {
        return [=](ContentSampler& sampler) {
            pb::RowsRead piece;
            const auto add = [&piece](keyspace::RowKind kind, const std::string& key, int64_t lease) {
                pb::TableRow& row = *piece.add_rows();
                row.set_key(keyspace::row_key(kind, key));
                row.set_value(keyspace::encode(keyspace::Entry{.version = 1, .lease = lease, .value_bytes = 9}));
            };
            for (int i = 0; i < plain; ++i) add(keyspace::RowKind::kKey, str_cat("plain", i), 0);
            for (int i = 0; i < expiring; ++i) add(keyspace::RowKind::kKey, str_cat("leased", i), 7);
            for (int i = 0; i < expiring; ++i) add(keyspace::RowKind::kHistory, str_cat(i), 0);
            sampler.add_rows(keyspace::kTable, piece.SerializeAsString());
        };
    };
    back_up(keys(20, 500));
    EXPECT_EQ(back_up(keys(20, 0)), LossNames());
    EXPECT_EQ(back_up(keys(0, 500)), LossNames{"the etcd keyspace"});
}

TEST_F(LargeLossesTest, users_and_settings_count) {
    back_up([](ContentSampler& sampler) {
        pb::BackupHeader header;
        header.add_identities()->set_path("users/ada");
        sampler.add_identities(header);
        pb::RowsRead piece;
        piece.add_rows()->set_key("define/replication/offsite");
        for (const char* table : {"s3.feed", kBucketsTable, "search:cluster"})
            sampler.add_rows(table, piece.SerializeAsString());
    });
    EXPECT_EQ(back_up([](ContentSampler&) {}).size(), 4U);
}

TEST(LossesToKeepTest, the_largest_stay_and_the_latest_for_30_days) {
    constexpr uint64_t kDayUs = uint64_t{86'400} * 1'000'000;
    std::vector<pb::BackupLoss> losses;
    for (uint64_t day = 0; day < 100; ++day) {
        pb::BackupLoss& loss = losses.emplace_back();
        loss.set_backup_id(str_cat(day));
        loss.set_noticed_at_us(day * kDayUs);
        loss.set_lost_bytes(1000 - day);
    }
    const auto kept_on = [&losses](uint64_t day) {
        std::string ids;
        for (const pb::BackupLoss& loss : losses_to_keep(losses, day * kDayUs)) str_append(&ids, loss.backup_id(), " ");
        return ids;
    };
    EXPECT_EQ(kept_on(99), "0 1 2 3 4 99 98 97 96 95 94 93 92 91 90 ");
    EXPECT_EQ(kept_on(128), "0 1 2 3 4 99 98 ");
    EXPECT_EQ(kept_on(1000), "0 1 2 3 4 ");
}

}  // namespace
}  // namespace sandstore
