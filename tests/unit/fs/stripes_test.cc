// Files that are kept as parts with parity: what is to be coded, the step in which it is, and what becomes of them.
#include <functional>

#include "actors/fs/file_state_format.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "replica.h"

namespace sandstore {
namespace {

constexpr uint64_t kParts = 1000;  // The number of the first part.

class StripesTest : public testing::Test {
 protected:
    void SetUp() override {
        state_.configure(test_settings());
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
        for (const char* path : {"/cold", "/cold/deep", "/warm"}) {
            apply([&](pb::Mutation& m) { *m.mutable_make_directory()->mutable_at() = at(path); });
        }
        EXPECT_EQ(set_coding("/cold", 2, 1), pb::STATUS_OK);
    }

    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill) {
        pb::Command command;
        command.set_time_us(now_us_);
        pb::Mutation& mutation = *command.mutable_mutation();
        fill(mutation);
        const bool own = mutation.has_code_range();
        if (!own) mutation.set_session_id(session_);
        if (!own && session_ != 0) mutation.set_sequence(++sequence_);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        state_.files().check_invariants();
        return result;
    }
    pb::StatusCode set_coding(std::string_view path, uint32_t data, uint32_t parity) {
        return apply([&](pb::Mutation& m) {
                   *m.mutable_set_attributes()->mutable_at() = at(path);
                   m.mutable_set_attributes()->mutable_coding()->set_data(data);
                   m.mutable_set_attributes()->mutable_coding()->set_parity(parity);
               })
            .status()
            .code();
    }
    // A file of chunks of 100 bytes, from this number on.
    uint64_t put(std::string_view path, uint64_t first, uint64_t chunks = 1) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            pb::CommitExtents& commit = *m.mutable_commit_extents();
            *commit.mutable_at() = at(path);
            commit.set_create(true);
            for (uint64_t i = 0; i < chunks; ++i) *commit.add_extents() = extent(i * 100, 100, first + i);
        });
        EXPECT_EQ(result.status().code(), pb::STATUS_OK) << result.status().message();
        return result.attributes().inode();
    }
    pb::QueryResult to_code(const pb::FileCursor& from = {}, uint64_t bytes_max = 200, uint32_t limit = 64) const {
        pb::Query query;
        *query.mutable_ranges_to_code()->mutable_from() = from;
        query.mutable_ranges_to_code()->set_limit(limit);
        query.mutable_ranges_to_code()->set_changed_before_us(now_us_ + 1);
        query.mutable_ranges_to_code()->set_range_bytes_max(bytes_max);
        pb::QueryResult result;
        state_.answer(query, &result);
        EXPECT_EQ(result.status().code(), pb::STATUS_OK);
        return result;
    }
    pb::StatusCode code(const pb::RangeToCode& range, uint64_t first_part = kParts) {
        return apply([&](pb::Mutation& m) {
                   pb::CodeRange& code = *m.mutable_code_range();
                   code.set_inode(range.inode());
                   code.set_digest(range.digest());
                   code.set_offset(range.extents(0).offset());
                   for (const pb::Extent& old : range.extents()) code.set_length(code.length() + old.length());
                   code.set_data(range.coding().data());
                   code.set_part_bytes((code.length() + code.data() - 1) / code.data());
                   for (uint32_t i = 0; i < range.coding().data() + range.coding().parity(); ++i) {
                       *code.add_parts() = extent(0, 1, first_part + i).chunk();
                       code.mutable_parts(static_cast<int>(i))->clear_replicas();
                       code.mutable_parts(static_cast<int>(i))->add_replicas(str_cat("node-", i + 1));
                   }
               })
            .status()
            .code();
    }
    std::vector<pb::Extent> extents_of(std::string_view path) const {
        pb::Query query;
        *query.mutable_read_extents()->mutable_at() = at(path);
        query.mutable_read_extents()->set_length(1 << 20);
        pb::QueryResult result;
        state_.answer(query, &result);
        return {result.extents().begin(), result.extents().end()};
    }
    void remove(std::string_view path) {
        apply([&](pb::Mutation& m) { *m.mutable_remove_file()->mutable_at() = at(path); });
    }
    // Until what nothing uses has been collected.
    void pass_time() {
        now_us_ += kReleasedKeptUs + 1;
        for (int i = 0; i < 3; ++i)
            apply([](pb::Mutation& m) { *m.mutable_make_directory()->mutable_at() = at("/x"); });
    }

    FileState state_;
    uint64_t now_us_ = kStartUs;
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
};

TEST_F(StripesTest, a_commit_adds_a_stripe_only_of_new_fragments) {
    const auto commit = [this](const std::function<void(pb::CommitExtents&)>& change) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            pb::CommitExtents& request = *m.mutable_commit_extents();
            *request.mutable_at() = at("/cold/f");
            request.set_create(true);
            for (uint64_t i = 0; i < 2; ++i) *request.add_extents() = extent(i * 100, 100, kParts + i);
            pb::Extent::NewStripe& stripe = *request.mutable_extents(0)->mutable_new_stripe();
            stripe.set_data(2);
            for (uint64_t i = 0; i < 3; ++i) *stripe.add_fragments() = extent(0, 100, kParts + i).chunk();
            change(request);
        });
        return result.status().code();
    };
    EXPECT_EQ(commit([](auto& c) { *c.add_extents() = extent(200, 100, kParts + 2); }), pb::STATUS_EINVAL);
    EXPECT_EQ(commit([](auto& c) { c.mutable_extents()->SwapElements(0, 1); }), pb::STATUS_EINVAL);
    EXPECT_EQ(commit([](auto& c) { c.mutable_extents(1)->set_chunk_length(101); }), pb::STATUS_EINVAL);
    EXPECT_EQ(commit([](auto& c) { c.mutable_extents(0)->mutable_chunk()->mutable_id()->set_number(5); }),
              pb::STATUS_EINVAL);
    EXPECT_EQ(commit([](auto& c) { c.mutable_extents(0)->mutable_new_stripe()->clear_fragments(); }),
              pb::STATUS_INVALID_ARGUMENT);
    ASSERT_EQ(commit([](auto&) {}), pb::STATUS_OK);
    EXPECT_EQ(extents_of("/cold/f").at(1).chunk().stripe().parts_size(), 3);
    EXPECT_EQ(commit([](auto&) {}), pb::STATUS_EINVAL);
    remove("/cold/f");
    pass_time();
    EXPECT_EQ(state_.files().chunks().size(), 0u);
}

TEST_F(StripesTest, files_at_rest_below_a_coded_directory_are_to_be_coded) {
    const uint64_t deep = put("/cold/deep/f", 1, 5);
    put("/warm/f", 11);
    const pb::QueryResult found = to_code();
    EXPECT_FALSE(found.more());
    ASSERT_EQ(found.ranges_size(), 3) << "of at most 200 bytes each";
    EXPECT_EQ(found.ranges(0).inode(), deep);
    EXPECT_EQ(found.ranges(0).extents_size(), 2);
    EXPECT_EQ(found.ranges(2).extents_size(), 1);
    EXPECT_EQ(set_coding("/cold/deep", 1, 0), pb::STATUS_OK);
    EXPECT_EQ(to_code().ranges_size(), 0) << "the nearest word counts";
    EXPECT_EQ(set_coding("/cold/deep", 0, 0), pb::STATUS_OK);
    now_us_ -= 10;
    EXPECT_EQ(to_code().ranges_size(), 0) << "it has changed since";
}

TEST_F(StripesTest, a_walk_goes_on_where_it_ended) {
    put("/cold/a", 1, 5);
    put("/cold/b", 11, 2);
    put("/cold/deep/c", 21, 1);
    std::vector<std::pair<uint64_t, uint64_t>> seen;  // Inode and offset.
    pb::FileCursor from;
    for (int i = 0; i < 20; ++i) {
        const pb::QueryResult part = to_code(from, 200, 1);
        for (const pb::RangeToCode& range : part.ranges()) {
            seen.emplace_back(range.inode(), range.extents(0).offset());
        }
        from = part.next();
        if (!part.more()) break;
    }
    std::vector<std::pair<uint64_t, uint64_t>> all;
    const pb::QueryResult whole = to_code();
    for (const pb::RangeToCode& range : whole.ranges()) all.emplace_back(range.inode(), range.extents(0).offset());
    EXPECT_EQ(seen, all);
    EXPECT_EQ(all.size(), 5u);
}

TEST_F(StripesTest, the_parts_take_the_place_of_the_copies_and_the_file_stays_what_it_was) {
    put("/cold/f", 1, 2);
    ASSERT_EQ(code(to_code().ranges(0)), pb::STATUS_OK);
    const std::vector<pb::Extent> extents = extents_of("/cold/f");
    ASSERT_EQ(extents.size(), 2u);
    EXPECT_EQ(extents[1].offset(), 100u);
    EXPECT_EQ(extents[1].chunk().id().number(), kParts + 1);
    EXPECT_EQ(extents[1].chunk().copies(), 1u);
    ASSERT_EQ(extents[1].chunk().stripe().parts_size(), 3);
    EXPECT_EQ(extents[1].chunk().stripe().parts(2).nodes(0), "node-3");
    EXPECT_EQ(to_code().ranges_size(), 0) << "once";
    pb::QueryResult df;
    ASSERT_TRUE(state_.files().stat_file_system({}, &df).ok());
    EXPECT_EQ(df.coded_bytes(), 200u);
    EXPECT_EQ(df.parity_bytes(), 100u);
    pass_time();
    EXPECT_EQ(state_.files().chunks().find({1, 1}), nullptr) << "the copies are not needed any more";
    EXPECT_NE(state_.files().chunks().find({1, kParts + 2}), nullptr);
}

TEST_F(StripesTest, a_file_that_has_changed_meanwhile_is_left_as_it_is) {
    put("/cold/f", 1, 2);
    const pb::RangeToCode range = to_code().ranges(0);
    apply([&](pb::Mutation& m) { *m.mutable_commit_extents() = commit("/cold/f", 50, {extent(0, 10, 7)}); });
    EXPECT_EQ(code(range), pb::STATUS_ESTALE);
    EXPECT_EQ(extents_of("/cold/f").size(), 4u);
    remove("/cold/f");
    EXPECT_EQ(code(range), pb::STATUS_ENOENT);
}

TEST_F(StripesTest, parts_live_as_long_as_one_of_them_is_used_and_go_together) {
    put("/cold/f", 1, 2);
    ASSERT_EQ(code(to_code().ranges(0)), pb::STATUS_OK);
    apply([&](pb::Mutation& m) { *m.mutable_commit_extents() = commit("/cold/f", 0, {extent(0, 100, 7)}); });
    pass_time();
    for (uint64_t i = 0; i < 3; ++i) EXPECT_NE(state_.files().chunks().find({1, kParts + i}), nullptr) << "part " << i;
    remove("/cold/f");
    pass_time();
    for (uint64_t i = 0; i < 3; ++i) EXPECT_EQ(state_.files().chunks().find({1, kParts + i}), nullptr) << "part " << i;
    EXPECT_TRUE(state_.files().chunks().stripes().empty());
    pb::QueryResult df;
    ASSERT_TRUE(state_.files().stat_file_system({}, &df).ok());
    EXPECT_EQ(df.coded_bytes() + df.parity_bytes(), 0u);
}

TEST_F(StripesTest, a_stripe_is_collected_whole_and_nothing_beyond_the_limit_with_it) {
    ChunkTable chunks;
    const ChunkFacts facts{100, 5, {"node-1"}, 0};
    for (uint64_t number = 1; number <= 9; ++number) chunks.insert({1, number}, facts);
    chunks.add_stripe({1, 7}, {2, 3});
    for (const uint64_t number : {7, 1, 2, 3}) chunks.reference({1, number});
    for (const uint64_t number : {7, 1, 2, 3}) chunks.release({1, number}, number == 7 ? 10 : 11, 1);
    std::vector<ChunkKey> collected;
    EXPECT_EQ(chunks.collect_unused(20, kReleasedKeptUs + 1, 1, &collected), 3u);
    EXPECT_EQ(collected, (std::vector<ChunkKey>{{1, 7}, {1, 8}, {1, 9}}));
}

TEST_F(StripesTest, a_page_of_chunks_does_not_end_within_a_stripe) {
    put("/cold/f", 1, 2);
    ASSERT_EQ(code(to_code().ranges(0), 5), pb::STATUS_OK);
    put("/cold/g", 9);
    pb::Query query;
    query.mutable_chunks_of_node()->set_every_node(true);
    query.mutable_chunks_of_node()->set_limit(3);  // Two chunks that are kept for a while, and the first part.
    pb::QueryResult result;
    state_.answer(query, &result);
    EXPECT_EQ(result.chunks_size(), 5);
    EXPECT_EQ(result.last_chunk().number(), 7u);
    EXPECT_TRUE(result.more());
}

TEST_F(StripesTest, nobody_can_use_the_parity_for_a_file) {
    put("/cold/f", 1, 2);
    ASSERT_EQ(code(to_code().ranges(0)), pb::STATUS_OK);
    const pb::MutationResult refused =
        apply([&](pb::Mutation& m) { *m.mutable_commit_extents() = commit("/warm", 0, {}); });
    EXPECT_NE(refused.status().code(), pb::STATUS_OK);
    const pb::MutationResult parity = apply([&](pb::Mutation& m) {
        *m.mutable_commit_extents() = commit("/warm/f", 0, {extent(0, 100, kParts + 2)});
        m.mutable_commit_extents()->set_create(true);
    });
    EXPECT_EQ(parity.status().code(), pb::STATUS_EINVAL);
}

TEST_F(StripesTest, only_shapes_that_make_sense_are_taken_and_only_for_directories) {
    put("/cold/f", 1);
    EXPECT_EQ(set_coding("/cold", 9, 1), pb::STATUS_EINVAL);
    EXPECT_EQ(set_coding("/cold", 4, 5), pb::STATUS_EINVAL);
    EXPECT_EQ(set_coding("/cold", 4, 0), pb::STATUS_EINVAL);
    EXPECT_EQ(set_coding("/cold/f", 4, 2), pb::STATUS_ENOTDIR);
}

TEST_F(StripesTest, snapshots_hold_stripes_in_use_and_those_that_are_kept_for_a_while) {
    put("/cold/f", 1, 2);
    put("/cold/g", 11, 2);
    ASSERT_EQ(code(to_code().ranges(0)), pb::STATUS_OK);
    ASSERT_EQ(code(to_code().ranges(0), kParts + 10), pb::STATUS_OK);
    remove("/cold/g");
    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    std::swap(state_, restorer.state());
    EXPECT_EQ(state_.hash(), restorer.state().hash());
    EXPECT_EQ(state_.files().chunks().stripes().size(), 2u);
    pass_time();
    EXPECT_EQ(state_.files().chunks().stripes().size(), 1u);
    EXPECT_EQ(extents_of("/cold/f").size(), 2u);
    EXPECT_EQ(set_coding("/cold", 0, 0), pb::STATUS_OK);
    EXPECT_EQ(state_.files().format_version(), kStateFormatVersionOfLevel3) << "there is a stripe";
}

TEST_F(StripesTest, named_files_are_paged_and_young_ones_are_named_back) {
    const uint64_t warm = put("/warm/f", 1), large = put("/cold/deep/f", 10, 6), small = put("/cold/g", 20, 2);
    pb::Query query;
    pb::RangesToCode& wanted = *query.mutable_ranges_to_code();
    for (const uint64_t inode : {warm, large, small, small + 100}) wanted.add_inodes(inode);
    wanted.set_limit(2);
    wanted.set_range_bytes_max(200);
    pb::QueryResult young;
    state_.answer(query, &young);
    EXPECT_TRUE(young.ranges().empty());
    ASSERT_EQ(young.entries_size(), 2);
    EXPECT_EQ(young.entries(0).attributes().inode(), large);
    wanted.set_changed_before_us(now_us_ + 1);
    std::string found;
    for (bool has_more = true; has_more;) {
        pb::QueryResult page;
        state_.answer(query, &page);
        for (const pb::RangeToCode& range : page.ranges())
            str_append(&found, range.inode() - large, "@", range.extents(0).offset(), " ");
        has_more = page.more();
        while (has_more && wanted.inodes(0) < page.next().directory())
            wanted.mutable_inodes()->erase(wanted.inodes().begin());
        wanted.mutable_from()->set_offset(page.next().offset());
    }
    EXPECT_EQ(found, "0@0 0@200 0@400 1@0 ");
}

TEST_F(StripesTest, the_fingerprint_of_the_settings_ignores_files) {
    const auto fingerprint = [this] {
        pb::Query query;
        query.mutable_ranges_to_code()->add_inodes(0);
        pb::QueryResult result;
        state_.answer(query, &result);
        return result.fingerprint();
    };
    const uint64_t first = fingerprint();
    put("/cold/f", 1);
    EXPECT_EQ(fingerprint(), first);
    set_coding("/cold", 3, 1);
    EXPECT_NE(fingerprint(), first);
    EXPECT_NE(fingerprint(), 0u);
    set_coding("/cold", 1, 0);
    EXPECT_EQ(fingerprint(), 0u);
}

}  // namespace
}  // namespace sandstore
