// Tables and files that are much larger than the replicas' caches. SimCluster compares the replicas' hashes after every
// step; these tests compare what clients read with a model.
#include <gtest/gtest.h>

#include <map>
#include <optional>

#include "actors/raft/raft_node.h"
#include "runtime/message_of.h"
#include "runtime/text.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

class PagedCluster {
 public:
    using Rows = std::map<std::string, std::string>;

    PagedCluster(int nodes, uint64_t seed, uint64_t range_rows = 0)
        : cluster(nodes, seed,
                  {.range_rows_max = range_rows,
                   .snapshot_log_bytes = 100'000,
                   .snapshot_piece_bytes = 30'000,
                   .pages_state = true}),
          dice(seed, 1) {
        cluster.start_all();
        cluster.runtime().run_for(3 * kSecond);
        cluster.add_client("client-1");
        pb::Mutation make;
        make.mutable_make_table()->set_name("table");
        first_group = cluster.call("client-1", message_of(make))->mutation_result().groups(0).id();
        cluster.runtime().run_for(kSecond);
    }

    std::vector<pb::Group> ranges() {
        pb::Query query;
        query.mutable_list_groups();
        const Message reply = cluster.call("client-1", message_of(query));
        std::vector<pb::Group> found;
        for (const pb::Group& group : reply->query_result().groups()) {
            if (group.gone_at_us() == 0) found.push_back(group);
        }
        return found;
    }
    Message ask(uint32_t group, Message message) {
        std::optional<Message> answer;
        cluster.ask_group("client-1", group, std::move(message), 20 * kSecond,
                          [&](Message reply) { answer = std::move(reply); });
        cluster.runtime().run_until([&] { return answer.has_value(); }, 40 * kSecond);
        return answer ? std::move(*answer) : request_failed(pb::STATUS_INTERNAL, "no reply");
    }
    // An empty value deletes the row. Rows whose range has moved are sent to the new one.
    void change(Rows rows) {
        for (int round = 0; !rows.empty(); ++round) {
            ASSERT_LT(round, 100);
            for (const pb::Group& range : ranges()) change_in(range, &rows);
            if (!rows.empty()) cluster.runtime().run_for(kSecond / 5);
        }
    }
    void write_random(int batches) {
        for (; batches > 0; --batches) {
            Rows rows;
            while (rows.size() < 50) {
                const size_t bytes = dice.below(100) == 0 ? 20'000 : dice.below(5) * 100;
                rows[str_cat(dice.below(3000))] = std::string(bytes, static_cast<char>('a' + dice.below(26)));
            }
            change(rows);
        }
    }
    void expect_model() {
        Rows found;
        for (const pb::Group& range : ranges()) {
            pb::Query query;
            *query.mutable_read_rows()->mutable_range() = range.range();
            for (bool more = true; more;) {
                const Message reply = ask(range.id(), message_of(query));
                ASSERT_EQ(reply->query_result().status().message(), "");
                more = reply->query_result().rows().more();
                for (const pb::TableRow& row : reply->query_result().rows().rows()) {
                    found[row.key()] = row.value();
                    query.mutable_read_rows()->mutable_range()->set_from(row.key() + '\0');
                }
            }
        }
        EXPECT_EQ(found.size(), model.size());
        EXPECT_TRUE(found == model);
        EXPECT_TRUE(cluster.stops().empty());
    }
    std::vector<std::string> files(const std::string& node, std::string_view part) {
        std::vector<std::string> found = cluster.disk(node).files();
        std::erase_if(found, [&](const std::string& file) {
            return !file.starts_with("group-") || file.find(part) == std::string::npos;
        });
        return found;
    }
    const RaftNode& raft(const std::string& node) {
        return *static_cast<RaftNode*>(cluster.runtime().node(node)->actor({pb::ACTOR_RAFT, first_group}));
    }

    SimCluster cluster;
    RandomStream dice;
    uint32_t first_group = 0;
    Rows model;

 private:
    void change_in(const pb::Group& range, Rows* rows) {
        const auto begin = rows->lower_bound(range.range().from());
        const auto end = range.range().to().empty() ? rows->end() : rows->lower_bound(range.range().to());
        if (begin == end) return;
        pb::Mutation mutation;
        for (const auto& [key, value] : std::ranges::subrange(begin, end)) {
            pb::ChangeRows::Change* change = mutation.mutable_change_rows()->add_changes();
            if (value.empty()) {
                change->mutable_remove()->set_from(key);
                change->mutable_remove()->set_to(key + '\0');
                model.erase(key);
            } else {
                change->mutable_put()->set_key(key);
                change->mutable_put()->set_value(model[key] = value);
            }
        }
        const Message reply = ask(range.id(), message_of(mutation));
        if (reply->mutation_result().status().code() == pb::STATUS_ESTALE) return;
        EXPECT_TRUE(reply->mutation_result().has_rows()) << reply->ShortDebugString();
        rows->erase(begin, end);
    }
};

TEST(PagedState, rows_survive_power_cuts_full_disks_transfers_splits_and_merges) {
    for (uint64_t seed = 1; seed <= 3; ++seed) {
        PagedCluster paged(3, seed, 700);
        for (int round = 0; round < 6; ++round) {
            const std::string node = paged.cluster.ids()[paged.dice.below(3)];
            SimDisk& disk = paged.cluster.disk(node);
            if (round % 3 == 1) disk.set_capacity(disk.used_bytes());
            paged.write_random(4);
            paged.cluster.power_cut(node);
            paged.write_random(round % 2 == 0 ? 1 : 20);
            disk.set_capacity(SimDisk::kCapacityBytes);
            paged.cluster.start(node);
            paged.cluster.runtime().run_for(3 * kSecond);
        }
        EXPECT_GT(paged.ranges().size(), 2U);
        for (const std::string& node : paged.cluster.ids()) paged.cluster.power_cut(node);
        paged.cluster.start_all();
        paged.expect_model();
        while (paged.model.size() > 100) {
            PagedCluster::Rows rows;
            for (const auto& [key, value] : paged.model) {
                if (paged.dice.below(4) == 0) rows[key] = "";
            }
            paged.change(rows);
        }
        paged.cluster.runtime().run_for(30 * kSecond);
        EXPECT_EQ(paged.ranges().size(), 1U);
        paged.expect_model();
    }
}

TEST(PagedState, each_damaged_replica_is_rebuilt_from_another) {
    PagedCluster paged(3, 4);
    paged.write_random(30);
    for (const std::string_view part : {".ldb", "MANIFEST", "CURRENT"}) {
        for (const std::string& node : paged.cluster.ids()) {
            const std::vector<std::string> files = paged.files(node, part);
            ASSERT_FALSE(files.empty());
            SimDisk& disk = paged.cluster.disk(node);
            for (const std::string& file : files) disk.flip_bit(file, disk.contents(file).size() * 3 / 4);
            if (part != ".ldb") paged.cluster.kill(node);
            paged.cluster.start(node);
            // Only scrubbing can find it on node-1.
            if (node != "node-1") paged.write_random(2);
            paged.cluster.runtime().run_for(15 * kSecond);
            EXPECT_EQ(paged.raft(node).core()->repair_index(), 0U) << part << " on " << node;
            for (const std::string& file : files) EXPECT_FALSE(disk.exists(file)) << file << " on " << node;
            paged.expect_model();
        }
    }
}

TEST(PagedState, a_single_node_serves_what_damage_has_left) {
    PagedCluster paged(1, 5);
    paged.write_random(80);
    paged.change({{"lost", std::string(10'000, '!')}});
    paged.cluster.runtime().run_for(20 * kSecond);
    paged.cluster.kill("node-1");
    SimDisk& disk = paged.cluster.disk("node-1");
    for (const std::string& file : paged.files("node-1", ".ldb")) {
        const std::string bytes = disk.contents(file);
        const std::string value(10'000, '!');
        for (size_t at = bytes.find(value); at != std::string::npos; at = bytes.find(value, at + 1))
            disk.flip_bit(file, at);
    }
    paged.cluster.start("node-1");
    const auto read = [&](const std::string& from) {
        pb::Query query;
        query.mutable_read_rows()->mutable_range()->set_from(from);
        return paged.ask(paged.first_group, message_of(query))->query_result();
    };
    const pb::Status lost = read("lost").status();
    EXPECT_EQ(lost.code(), pb::STATUS_EIO);
    EXPECT_NE(lost.message().find("Restore it from a backup"), std::string::npos) << lost.message();
    EXPECT_EQ(read("").rows().rows_size(), 1000);
}

TEST(PagedState, a_single_node_loses_no_rows_with_its_manifest) {
    PagedCluster paged(1, 7);
    paged.write_random(20);
    paged.cluster.runtime().run_for(20 * kSecond);
    paged.cluster.kill("node-1");
    for (const std::string& file : paged.files("node-1", "MANIFEST")) paged.cluster.disk("node-1").flip_bit(file, 1);
    paged.cluster.start("node-1");
    paged.write_random(2);
    paged.expect_model();
    EXPECT_NE(paged.raft("node-1").core()->repair_index(), 0U);
    paged.cluster.power_cut("node-1");
    paged.cluster.start("node-1");
    paged.expect_model();
}

TEST(PagedState, a_dropped_table_leaves_no_files) {
    PagedCluster paged(3, 6);
    paged.write_random(10);
    ASSERT_FALSE(paged.files("node-1", ".ldb").empty());
    pb::Mutation drop;
    drop.mutable_remove_table()->set_name("table");
    paged.cluster.call("client-1", message_of(drop));
    paged.cluster.runtime().run_for(5 * kSecond);
    for (const std::string& node : paged.cluster.ids()) EXPECT_EQ(paged.files(node, ""), std::vector<std::string>());
}

TEST(PagedState, a_single_node_refuses_only_the_writes_that_reach_its_damage) {
    PagedCluster paged(1, 5);
    paged.write_random(20);
    const std::string value(1000, '!');
    paged.change({{"500-lost", value}});
    paged.write_random(20);
    paged.cluster.runtime().run_for(20 * kSecond);
    paged.cluster.kill("node-1");
    SimDisk& disk = paged.cluster.disk("node-1");
    for (const std::string& file : paged.files("node-1", "pages-")) {
        const std::string bytes = disk.contents(file);
        for (size_t at = bytes.find(value); at != std::string::npos; at = bytes.find(value, at + 1))
            disk.flip_bit(file, at);
    }
    const auto put = [&](const std::string& key) {
        pb::Mutation mutation;
        mutation.mutable_change_rows()->add_changes()->mutable_put()->set_key(key);
        return paged.ask(paged.first_group, message_of(mutation))->mutation_result();
    };
    for (int round = 0; round < 3; ++round) {
        paged.cluster.start("node-1");
        EXPECT_TRUE(put("y").has_rows());
        const pb::Status refusal = put("500-lost").status();
        EXPECT_EQ(refusal.code(), pb::STATUS_EIO) << refusal.message();
        EXPECT_TRUE(put(str_cat("z", round)).has_rows());
        pb::Query query;
        query.mutable_read_rows()->mutable_range()->set_from("z");
        EXPECT_EQ(paged.ask(paged.first_group, message_of(query))->query_result().rows().rows_size(), round + 1);
        paged.cluster.power_cut("node-1");
    }
}

}  // namespace
}  // namespace sandstore
