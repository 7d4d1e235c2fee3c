#include "apps/fsck/chunk_check.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <map>
#include <utility>

#include "actors/objects/object_keys.h"
#include "apps/fsck/census_check.h"
#include "apps/fsck/file_search.h"
#include "apps/fsck/object_check.h"
#include "messages/buckets.pb.h"
#include "runtime/hex.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr uint64_t kNowUs = 1'700'000'000'000'000;
constexpr uint64_t kSettleUs = 10'000'000;

// A cluster of three nodes as it answers, which changes only while somebody waits.
class FakeCluster final : public FsckCluster {
 public:
    std::vector<Message> ask(std::vector<Question> questions) override {
        std::vector<Message> answers;
        for (const Question& question : questions) {
            answers.push_back(question.node.empty() ? answer_query(question.request->query())
                                                    : answer_list(question.node, question.request->chunk_list()));
        }
        return answers;
    }
    void pause(uint64_t microseconds) override {
        now_us_ += microseconds;
        if (on_pause) on_pause();
    }
    uint64_t now_us() override { return now_us_; }

    // A chunk that a file needs, on all nodes.
    void put(ChunkKey key) {
        pb::ChunkPlace& place = wanted[key];
        *place.mutable_id() = id_of(key);
        for (auto& [node, chunks] : nodes) {
            place.add_replicas(node);
            have(node, key);
        }
    }
    pb::ChunkStatus& have(const std::string& node, ChunkKey key, uint64_t age_us = 2 * ChunkCheck::kUploadUs) {
        pb::ChunkStatus& status = nodes.at(node)[key];
        *status.mutable_id() = id_of(key);
        status.set_allocated_at_us(kNowUs - age_us);
        return status;
    }

    std::map<ChunkKey, pb::ChunkPlace> wanted;
    std::map<std::string, std::map<ChunkKey, pb::ChunkStatus>> nodes = {{"node-1", {}}, {"node-2", {}}, {"node-3", {}}};
    std::map<ChunkKey, pb::ChunkVerdict> verdicts;  // Of those that are not wanted; else CHUNK_UNKNOWN.
    std::set<std::string> down;
    std::function<void()> on_pause;
    int leaderless = 0;  // So many questions find no leader.
    uint32_t page = 3;   // Whatever is asked for.
    size_t questions = 0;
    pb::Census census;  // Unless it is complete, the server is of an earlier release.

 private:
    Message answer_query(const pb::Query& query) {
        questions++;
        if (leaderless > 0) {
            leaderless--;
            return request_failed(pb::STATUS_UNAVAILABLE, "no leader");
        }
        pb::QueryResult result;
        result.set_clock_us(kNowUs);
        result.set_copies(3);
        result.set_chunk_count(wanted.size());
        for (const pb::ChunkStatus& candidate : query.chunks_of_node().candidates()) {
            const auto verdict = verdicts.find(key_of(candidate.id()));
            const bool used = wanted.contains(key_of(candidate.id()));
            result.add_verdicts(verdict != verdicts.end() ? verdict->second
                                : used                    ? pb::CHUNK_ELSEWHERE
                                                          : pb::CHUNK_UNKNOWN);
        }
        result.set_fingerprint(wanted.size());
        if (query.chunks_of_node().has_census_after() && census.complete()) *result.mutable_census() = census;
        if (result.has_census() || !query.has_chunks_of_node() || result.verdicts_size() > 0)
            return message_of(std::move(result));
        for (auto at = wanted.upper_bound(key_of(query.chunks_of_node().after())); at != wanted.end(); ++at) {
            if (static_cast<uint32_t>(result.chunks_size()) == page) {
                result.set_more(true);
                break;
            }
            *result.add_chunks() = at->second;
            *result.mutable_last_chunk() = id_of(at->first);
        }
        return message_of(std::move(result));
    }

    Message answer_list(const std::string& node, const pb::ChunkList& list) {
        if (down.contains(node)) return request_failed(pb::STATUS_UNAVAILABLE, "connection refused");
        pb::ChunkListReply reply;
        const auto& chunks = nodes.at(node);
        for (auto at = chunks.upper_bound(key_of(list.after())); at != chunks.end(); ++at) {
            if (list.has_until() && at->first > key_of(list.until())) break;
            if (static_cast<uint32_t>(reply.chunks_size()) == page) {
                reply.set_more(true);
                break;
            }
            *reply.add_chunks() = at->second;
        }
        return message_of(std::move(reply));
    }

    uint64_t now_us_ = 1;
};

class ChunkCheckTest : public testing::Test {
 protected:
    void SetUp() override {
        for (uint64_t number = 1; number <= 20; number++) cluster.put({1 + number / 8, number});
    }

    ChunkReport check() {
        ChunkCheck::Options options;
        options.nodes = {"node-1", "node-2", "node-3"};
        options.homes = 3;
        options.settle_us = kSettleUs;
        return ChunkCheck(cluster, options).run();
    }

    // "1-3 damaged node-2; ..."
    static std::string found(const ChunkReport& report) {
        std::string text;
        for (const ChunkFinding& finding : report.findings) {
            text += to_string(finding.chunk) + " " + std::string(name_of(finding.fault));
            for (const std::string& node : finding.nodes) text += " " + node;
            text += "; ";
        }
        return text;
    }

    FakeCluster cluster;
};

TEST_F(ChunkCheckTest, nothing_is_found_where_all_is_in_order) {
    const ChunkReport report = check();
    EXPECT_EQ(report.chunks, 20u);
    EXPECT_FALSE(report.any()) << found(report);
    EXPECT_TRUE(report.complete());
}

TEST_F(ChunkCheckTest, tells_missing_damaged_short_and_extra_chunks_apart) {
    for (auto& [node, chunks] : cluster.nodes) chunks.erase({1, 2});
    cluster.have("node-2", {1, 3}).set_damaged(true);
    cluster.nodes["node-3"].erase({1, 4});
    cluster.have("node-1", {1, 0x77});
    for (auto& [node, chunks] : cluster.nodes) chunks[{1, 5}].set_damaged(true);
    const ChunkReport report = check();
    EXPECT_EQ(found(report),
              "1-2 missing node-1 node-2 node-3; 1-3 damaged node-2; 1-4 short node-3; "
              "1-5 missing node-1 node-2 node-3; 1-77 extra node-1; ");
    EXPECT_EQ(report.count(ChunkFault::kMissing), 2u);
    EXPECT_EQ(report.nodes, (std::set<std::string>{"node-1", "node-2", "node-3"}));
}

TEST_F(ChunkCheckTest, a_chunk_with_too_few_places_is_short) {
    cluster.wanted[{1, 3}].mutable_replicas()->RemoveLast();
    cluster.nodes["node-3"].erase({1, 3});
    EXPECT_EQ(found(check()), "1-3 short; ");
    cluster.wanted[{1, 3}].set_copies(2);  // Somebody wants it so.
    EXPECT_EQ(found(check()), "");
}

TEST_F(ChunkCheckTest, extra_chunks_behind_the_last_one_and_between_pages_are_found) {
    cluster.page = 1;
    for (uint64_t number = 1; number <= 5; number++) cluster.have("node-2", {9, number});
    cluster.have("node-1", {1, 0x70});
    EXPECT_EQ(check().count(ChunkFault::kExtra), 6u);
}

TEST_F(ChunkCheckTest, uploads_and_what_is_being_deleted_are_no_findings) {
    cluster.have("node-1", {9, 1}, ChunkCheck::kUploadUs - 1);
    cluster.have("node-1", {9, 2});
    cluster.verdicts[{9, 2}] = pb::CHUNK_COLLECTED;
    EXPECT_EQ(found(check()), "");
}

TEST_F(ChunkCheckTest, what_is_mended_or_removed_meanwhile_is_no_finding) {
    cluster.nodes["node-3"].erase({1, 4});
    cluster.have("node-1", {1, 3}).set_damaged(true);
    for (auto& [node, chunks] : cluster.nodes) chunks.erase({2, 9});
    cluster.on_pause = [this] {
        cluster.have("node-3", {1, 4});
        cluster.have("node-1", {1, 3}).set_damaged(false);
        cluster.wanted.erase({2, 9});
        cluster.on_pause = nullptr;
    };
    EXPECT_EQ(found(check()), "");
}

TEST_F(ChunkCheckTest, a_busy_cluster_in_which_something_else_is_under_way_each_time_is_in_order) {
    uint64_t number = 100;
    const auto begin = [&] {
        cluster.put({3, ++number});
        cluster.nodes["node-2"].erase({3, number});
    };
    begin();
    cluster.on_pause = [&] {
        cluster.have("node-2", {3, number});
        begin();
    };
    EXPECT_EQ(found(check()), "");
}

TEST_F(ChunkCheckTest, of_a_node_that_does_not_answer_nothing_is_concluded) {
    cluster.down = {"node-2"};
    ChunkReport report = check();
    EXPECT_EQ(found(report), "");
    EXPECT_FALSE(report.complete());
    EXPECT_EQ(report.silent.at("node-2"), "connection refused");
    // What the others lack is found all the same.
    cluster.nodes["node-1"].erase({1, 4});
    EXPECT_EQ(found(check()), "1-4 short node-1; ");
}

TEST_F(ChunkCheckTest, a_change_of_leader_is_waited_for_and_no_leader_at_all_is_a_problem) {
    cluster.leaderless = 2;
    EXPECT_TRUE(check().complete());
    cluster.leaderless = 1'000;
    const ChunkReport report = check();
    EXPECT_NE(report.problem.find("no leader"), std::string::npos);
    EXPECT_FALSE(report.any());
}

TEST_F(ChunkCheckTest, what_could_not_be_looked_at_again_is_no_finding) {
    cluster.nodes.at("node-2").erase({1, 3});
    cluster.on_pause = [this] { cluster.leaderless = 1'000; };
    const ChunkReport report = check();
    EXPECT_EQ(found(report), "") << "it may just have been mended";
    EXPECT_FALSE(report.complete());
}

TEST_F(ChunkCheckTest, what_is_left_is_looked_at_again_without_going_through_everything) {
    cluster.nodes["node-3"].erase({1, 4});
    cluster.page = 1;
    check();
    const size_t of_first_look = 2 + cluster.wanted.size() + 1;
    EXPECT_LE(cluster.questions, of_first_look + kSettleUs / ChunkCheck::kAgainEveryUs + 1);
}

pb::Census census_of(uint64_t chunks, const std::map<std::string, uint64_t>& by_node) {
    pb::Census census;
    census.set_complete(true);
    census.set_chunks(chunks);
    for (const auto& [node, count] : by_node) {
        census.add_nodes()->set_node_id(node);
        census.mutable_nodes()->rbegin()->set_chunks(count);
    }
    return census;
}

TEST_F(ChunkCheckTest, the_census_is_compared_with_the_first_walk_alone) {
    EXPECT_FALSE(check().census.is_compared);
    cluster.nodes["node-3"].erase({1, 4});  // It is looked at again.
    cluster.census = census_of(20, {{"node-1", 20}, {"node-2", 20}, {"node-3", 20}});
    EXPECT_TRUE(check().census.is_compared);
    EXPECT_FALSE(check().census.is_wrong());
    cluster.census.set_chunks(21);
    EXPECT_TRUE(check().census.is_wrong());
}

TEST(CensusCheck, totals_that_differ_count_only_if_no_chunk_has_changed) {
    pb::QueryResult page;
    page.set_fingerprint(7);
    page.add_chunks()->add_replicas("a");
    page.mutable_chunks(0)->add_replicas("b");
    WalkTotals walk;
    walk.add_page(page);
    walk.add_page(page);
    pb::QueryResult counted;
    counted.set_fingerprint(7);
    EXPECT_FALSE(compare_census(counted, walk).is_compared) << "an earlier release";
    *counted.mutable_census() = census_of(2, {{"a", 2}, {"b", 2}, {"empty", 0}});
    EXPECT_TRUE(compare_census(counted, walk).is_compared);
    EXPECT_FALSE(compare_census(counted, walk).is_wrong());

    *counted.mutable_census() = census_of(3, {{"a", 2}, {"c", 1}});
    EXPECT_EQ(compare_census(counted, walk).differences,
              (std::vector<std::string>{"3 chunks instead of 2", "0 on b instead of 2", "1 on c instead of 0"}));
    EXPECT_TRUE(sentence_of(compare_census(counted, walk)).starts_with("the census of chunks is wrong: it has 3 "));

    counted.mutable_census()->set_complete(false);
    EXPECT_FALSE(compare_census(counted, walk).is_compared);
    counted.mutable_census()->set_complete(true);
    counted.set_fingerprint(8);
    EXPECT_FALSE(compare_census(counted, walk).is_compared) << "a change before the walk";
    counted.set_fingerprint(7);
    for (const uint64_t fingerprint : {8, 7}) {
        page.set_fingerprint(fingerprint);
        walk.add_page(page);
    }
    EXPECT_FALSE(compare_census(counted, walk).is_compared) << "a change that was undone";
}

// A file in the root, of which the leader that is asked knows nothing any more.
class DeposedLeader final : public FsckCluster {
 public:
    std::vector<Message> ask(std::vector<Question> questions) override {
        std::vector<Message> answers;
        for (const Question& question : questions) {
            pb::QueryResult result;
            if (question.request->query().has_list_directory()) {
                pb::DirectoryEntry& entry = *result.add_entries();
                entry.set_name("f");
                entry.mutable_attributes()->set_type(pb::FILE_TYPE_REGULAR);
            } else {
                result.mutable_status()->set_code(extents_code);
            }
            answers.push_back(message_of(std::move(result)));
        }
        return answers;
    }
    void pause(uint64_t) override {}
    uint64_t now_us() override { return 1; }

    pb::StatusCode extents_code = pb::STATUS_NOT_LEADER;
};

TEST(FileSearch, says_when_a_file_could_not_be_looked_at) {
    DeposedLeader cluster;
    FileSearch search(cluster);
    EXPECT_TRUE(search.find({{1, 1}}).empty());
    EXPECT_TRUE(search.gave_up());
    cluster.extents_code = pb::STATUS_ESTALE;
    FileSearch another(cluster);
    EXPECT_TRUE(another.find({{1, 1}}).empty());
    EXPECT_FALSE(another.gave_up()) << "it was removed meanwhile";
}

// --- Objects and their content

// One bucket, in pages of three. Before each read, the next of `steps_` runs, as by a concurrent client.
class ObjectCheckTest : public testing::Test, public ObjectSource {
 protected:
    ObjectCheckTest() {
        pb::Bucket bucket;
        bucket.set_name("b");
        bucket.set_id("0123456789abcdef");
        tables_[kBucketsTable]["b"] = bucket.SerializeAsString();
        tables_[table_];
    }

    Result<std::set<std::string>> tables() override {
        std::set<std::string> names;
        for (const auto& [name, rows] : tables_) names.insert(name);
        return names;
    }
    Result<pb::RowsRead> read_rows(const std::string& table, const pb::KeyRange& range) override {
        step();
        if (failure_ != pb::STATUS_OK) return ClientStatus(failure_);
        if (!tables_.contains(table)) return ClientStatus(pb::STATUS_ENOENT);
        pb::RowsRead page;
        page.set_version(next_step_ + 1);
        for (auto row = tables_[table].lower_bound(range.from()); row != tables_[table].end(); ++row) {
            const auto& [key, value] = *row;
            if (!range.to().empty() && key >= range.to()) break;
            page.set_more(page.rows_size() == 3);
            if (page.more()) break;
            if (table == table_) ++reads_of_row_[key];
            page.add_rows()->set_key(key);
            page.mutable_rows()->rbegin()->set_value(value);
        }
        return page;
    }
    Result<pb::QueryResult> list(const std::string& directory, const std::string& after) override {
        step();
        pb::QueryResult page;
        if (!has_directory_) return ClientStatus(pb::STATUS_ENOENT);
        if (directory == kBlobsDirectory) {
            page.add_entries()->set_name(table_.substr(kObjectTables.size()));
            return page;
        }
        for (auto file = files_.upper_bound(after); file != files_.end() && !page.more(); ++file) {
            pb::DirectoryEntry& entry = *page.add_entries();
            entry.set_name(file->first);
            entry.mutable_attributes()->set_size(file->second);
            page.set_more(page.entries_size() == 3);
        }
        return page;
    }
    Result<pb::Attributes> stat(const std::string& path) override {
        step();
        pb::Attributes attributes;
        if (path == blob_directory(table_) && has_directory_) return attributes;
        const auto file = files_.find(path.substr(path.rfind('/') + 1));
        if (file == files_.end()) return ClientStatus(pb::STATUS_ENOENT);
        attributes.set_size(file->second);
        return attributes;
    }
    void step() {
        if (idle_reads_ > 0) {
            --idle_reads_;
        } else if (next_step_ < steps_.size()) {
            steps_[next_step_++]();
        }
    }

    // Writes the file, and a row of this kind that names it.
    void add(const std::string& key, RowKind kind, const std::string& blob) {
        pb::ObjectVersion object;
        object.set_named(kind == RowKind::kVersion);
        object.set_sequence(5);
        object.add_parts()->set_blob(blob);
        object.mutable_parts(0)->set_size(100);
        files_[to_hex(blob)] = 100;
        std::map<std::string, std::string>& rows = tables_[table_];
        if (kind == RowKind::kCurrent) rows[key] = object.SerializeAsString();
        if (kind == RowKind::kVersion) rows[row_of(key, kind, uint64_t{5})] = object.SerializeAsString();
        if (kind == RowKind::kPart) rows[part_row(key, 6, 1)] = object.parts(0).SerializeAsString();
        if (kind == RowKind::kLoose) rows[row_of(key, kind, blob)] = "";
    }

    std::string check(const ObjectCheckOptions& options = {}) {
        report_ = check_objects(*this, options);
        std::string text;
        for (const ObjectFinding& one : report_.findings) {
            str_append(&text, name_of(one.fault), " ", one.key, one.version.empty() ? "" : "@", one.version,
                       one.upload.empty() ? "" : " upload", "; ");
        }
        return text;
    }

    const std::string table_ = bucket_table("b", "0123456789abcdef");
    std::map<std::string, std::map<std::string, std::string>> tables_;
    std::map<std::string, uint64_t> files_;
    std::map<std::string, int> reads_of_row_;
    bool has_directory_ = true;
    pb::StatusCode failure_ = pb::STATUS_OK;
    std::vector<std::function<void()>> steps_;
    size_t next_step_ = 0;
    int idle_reads_ = 0;
    ObjectReport report_;
};

TEST_F(ObjectCheckTest, objects_versions_and_parts_need_their_content_and_content_needs_a_row) {
    add("k", RowKind::kCurrent, "1");
    add("k", RowKind::kVersion, "2");
    add("k", RowKind::kPart, "3");
    add("k", RowKind::kLoose, "4");
    add("l", RowKind::kCurrent, "5");
    EXPECT_EQ(check(), "");
    EXPECT_EQ(report_.objects, 4u);
    EXPECT_EQ(check({.damaged_files = {blob_path(table_, "5")}}), "damaged_content l@null; ");
    files_ = {{to_hex("1"), 99}, {to_hex("5"), 100}, {to_hex("6"), 1}, {to_hex("7"), 1}};
    const std::string expected =
        "without_content k@null; without_content k upload; without_content k@0000000000000005; "
        "unreferenced_content ; unreferenced_content ; ";
    EXPECT_EQ(check(), expected);
    EXPECT_EQ(check({.blobs_in_memory_max = 1}), expected);
    EXPECT_EQ(report_.objects, 4u);
    EXPECT_EQ(advice_for(report_).size(), 2u);
}

TEST_F(ObjectCheckTest, an_overwrite_at_any_moment_is_no_finding) {
    for (const char* key : {"a", "b", "z"}) add(key, RowKind::kCurrent, key);
    add("k", RowKind::kCurrent, "old");
    const auto rows_before = tables_;
    const auto files_before = files_;
    using Steps = std::vector<std::function<void()>>;
    const auto reserve = [&] { add("k", RowKind::kLoose, "new"); };
    const auto commit = [&] {
        tables_[table_].erase(row_of("k", RowKind::kLoose, "new"));
        add("k", RowKind::kCurrent, "new");
        add("k", RowKind::kLoose, "old");
    };
    const auto sweep = [&] { files_.erase(to_hex("old")); };
    const auto forget = [&] { tables_[table_].erase(row_of("k", RowKind::kLoose, "old")); };
    const Steps each = {reserve, commit, sweep, forget};
    const auto all = [&each] {
        for (const auto& one : each) one();
    };
    for (const Steps& steps : {each, Steps{all}, Steps{reserve, all}}) {
        for (int moment = 0; moment < 15; ++moment) {
            tables_ = rows_before;
            files_ = files_before;
            steps_ = steps;
            next_step_ = 0;
            idle_reads_ = moment;
            EXPECT_EQ(check(), "") << moment;
        }
    }
}

TEST_F(ObjectCheckTest, each_row_is_read_at_most_twice_however_many_blobs_there_are) {
    for (int i = 0; i < 5000; ++i) add(str_cat("k", i), RowKind::kCurrent, str_cat(i * 7919 % 5000));
    for (int i = 0; i < 20; ++i) add("busy", RowKind::kLoose, str_cat("garbage", i));
    files_[to_hex("leaked")] = 1;
    files_.erase(to_hex("0"));
    EXPECT_EQ(check({.blobs_in_memory_max = 100}), "without_content k0@null; unreferenced_content ; ");
    EXPECT_EQ(report_.objects, 5000u);
    EXPECT_EQ(reads_of_row_.size(), tables_[table_].size());
    for (const auto& [row, reads] : reads_of_row_) ASSERT_LE(reads, 2) << row;
    const auto most = std::ranges::max_element(reads_of_row_, {}, [](const auto& row) { return row.second; });
    std::cout << "figure fsck_passes " << most->second << '\n';  // For bench/reference.
}

TEST_F(ObjectCheckTest, a_bucket_is_unchecked_if_its_temporary_file_cannot_be_written) {
    for (int i = 0; i < 5000; ++i) add(str_cat("k", i), RowKind::kCurrent, str_cat(i));
    // NOLINTBEGIN(concurrency-mt-unsafe): no other thread runs before or after the check.
    const char* chosen = std::getenv("TMPDIR");
    const std::string before = chosen == nullptr ? "" : chosen;
    ::setenv("TMPDIR", "/dev/null", 1);
    EXPECT_EQ(check({.blobs_in_memory_max = 100}), "");
    chosen == nullptr ? ::unsetenv("TMPDIR") : ::setenv("TMPDIR", before.c_str(), 1);
    // NOLINTEND(concurrency-mt-unsafe)
    EXPECT_EQ(report_.unchecked[table_],
              "IO error: cannot write a temporary file in /dev/null (Not a directory); TMPDIR selects another "
              "directory");
}

TEST_F(ObjectCheckTest, a_blob_that_moves_among_the_pages_of_one_key_is_no_finding) {
    for (int i = 0; i < 8; ++i) add("k", RowKind::kLoose, str_cat("garbage", i));
    add("k", RowKind::kPart, "moves");
    const auto rows_before = tables_;
    steps_ = {[&] {
        tables_[table_].erase(part_row("k", 6, 1));
        add("k", RowKind::kCurrent, "moves");
    }};
    for (int moment = 0; moment < 20; ++moment) {
        tables_ = rows_before;
        next_step_ = 0;
        idle_reads_ = moment;
        EXPECT_EQ(check(), "") << moment;
    }
}

TEST_F(ObjectCheckTest, a_lost_blob_is_found_although_its_version_is_superseded_meanwhile) {
    for (const char* key : {"a", "x", "y", "z"}) add(key, RowKind::kCurrent, key);
    files_.erase(to_hex("a"));
    const auto rows_before = tables_;
    steps_ = {[&] {
        tables_[table_][row_of("a", RowKind::kVersion, uint64_t{5})] = std::exchange(tables_[table_]["a"], "");
    }};
    for (int moment = 0; moment < 15; ++moment) {
        tables_ = rows_before;
        next_step_ = 0;
        idle_reads_ = moment;
        EXPECT_EQ(check(), "without_content a@null; ") << moment;
    }
}

TEST_F(ObjectCheckTest, a_bucket_needs_its_row_its_table_and_its_directory) {
    has_directory_ = false;
    EXPECT_EQ(check(), "broken_bucket ; ");
    has_directory_ = true;
    add("k", RowKind::kCurrent, "1");
    const auto whole = tables_;
    tables_.erase(table_);
    EXPECT_EQ(check(), "broken_bucket ; unreferenced_content ; ");
    pb::Bucket deleted;
    ASSERT_TRUE(deleted.ParseFromString(tables_[kBucketsTable]["b"]));
    deleted.set_deleted(true);
    tables_[kBucketsTable]["b"] = deleted.SerializeAsString();
    EXPECT_EQ(check(), "") << "a deletion in progress";
    (tables_ = whole)[kBucketsTable].clear();
    EXPECT_EQ(check(), "broken_bucket ; ");
    tables_[table_].clear();
    files_.clear();
    EXPECT_EQ(check(), "") << "a creation in progress";
}

TEST_F(ObjectCheckTest, what_cannot_be_read_is_reported_as_unchecked) {
    add("k", RowKind::kCurrent, "1");
    failure_ = pb::STATUS_UNAVAILABLE;
    EXPECT_EQ(check(), "");
    EXPECT_EQ(report_.unchecked.size(), 1u);
    failure_ = pb::STATUS_EACCES;
    EXPECT_EQ(check(), "");
    EXPECT_TRUE(report_.is_denied);
}

}  // namespace
}  // namespace sandstore
