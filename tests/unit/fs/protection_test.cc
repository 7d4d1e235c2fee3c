// A shared chunk keeps the strongest protection that any of its owners asks for (actors/fs/protection.h).
#include <functional>

#include "actors/fs/extent_digest.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "tests/unit/fs/replica.h"

namespace sandstore {
namespace {

constexpr uint64_t kFirstFragment = 5000;

class ProtectionTest : public testing::Test {
 protected:
    void SetUp() override {
        state_.configure(test_settings());
        session_ = apply([](pb::Mutation& m) { m.mutable_open_session(); }).session_id();
        for (const char* path : {"/usual", "/scratch", "/cold", "/safe"}) make_directory(path);
        set_copies("/scratch", 1);
        set_copies("/safe", 5);
        set_coding("/cold");
    }

    pb::MutationResult apply(const std::function<void(pb::Mutation&)>& fill) {
        pb::Command command;
        command.set_time_us(kStartUs);
        command.set_level(kProtectionLevel);
        if (is_protecting_) command.set_default_copies(3);
        pb::Mutation& mutation = *command.mutable_mutation();
        fill(mutation);
        if (!mutation.has_code_range() && session_ != 0) {
            mutation.set_session_id(session_);
            mutation.set_sequence(++sequence_);
        }
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        EXPECT_EQ(result.status().code(), pb::STATUS_OK) << mutation.ShortDebugString();
        for (steps_ = 0; state_.is_unfinished(); ++steps_) state_.go_on();
        state_.files().check_invariants();
        return result;
    }
    pb::QueryResult ask(pb::Query query) const {
        query.set_default_copies(3);
        pb::QueryResult result;
        state_.answer(query, &result);
        EXPECT_EQ(result.status().code(), pb::STATUS_OK);
        return result;
    }

    void make_directory(std::string_view path) {
        apply([&](pb::Mutation& m) { *m.mutable_make_directory()->mutable_at() = at(path); });
    }
    uint32_t set_copies(std::string_view path, uint32_t copies) {
        const pb::MutationResult result = apply([&](pb::Mutation& m) {
            *m.mutable_set_attributes()->mutable_at() = at(path);
            m.mutable_set_attributes()->set_copies(copies);
        });
        return result.attributes().copies();
    }
    void set_coding(std::string_view path) {
        apply([&](pb::Mutation& m) {
            *m.mutable_set_attributes()->mutable_at() = at(path);
            m.mutable_set_attributes()->mutable_coding()->set_data(2);
            m.mutable_set_attributes()->mutable_coding()->set_parity(1);
        });
    }
    // A file of `count` chunks of 100 bytes, which were allocated with the factor `copies`.
    void put(std::string_view path, uint64_t first, uint32_t copies, uint64_t count = 1) {
        apply([&](pb::Mutation& m) {
            pb::CommitExtents& request = *m.mutable_commit_extents();
            *request.mutable_at() = at(path);
            request.set_create(true);
            for (uint64_t i = 0; i < count; ++i) {
                pb::Extent& added = *request.add_extents() = extent(i * 100, 100, first + i);
                added.mutable_chunk()->set_copies(copies);
            }
        });
    }
    pb::MutationResult between(auto operation, std::string_view from, std::string_view to) {
        return apply([&](pb::Mutation& m) {
            *(m.*operation)()->mutable_from() = at(from);
            *(m.*operation)()->mutable_to() = at(to);
        });
    }
    pb::MutationResult clone(std::string_view from, std::string_view to) {
        return between(&pb::Mutation::mutable_copy_tree, from, to);
    }
    void link(std::string_view from, std::string_view to) { between(&pb::Mutation::mutable_link_file, from, to); }
    void snapshot(std::string_view path) {
        apply([&](pb::Mutation& m) {
            *m.mutable_snapshot_directory()->mutable_at() = at(path);
            m.mutable_snapshot_directory()->set_name("s");
        });
    }
    pb::QueryResult read(std::string_view path) const {
        pb::Query query;
        *query.mutable_read_extents()->mutable_at() = at(path);
        query.mutable_read_extents()->set_length(100);
        return ask(query);
    }
    // Asks for another factor for the file's first chunk, and returns the one that it has then.
    uint32_t relabel(std::string_view path, uint32_t copies, const std::vector<std::string>& others = {}) {
        apply([&](pb::Mutation& m) {
            pb::ReplaceExtents& request = *m.mutable_replace_extents();
            *request.mutable_at() = at(path);
            *request.mutable_extent() = read(path).extents(0);
            request.set_digest(digest_of(request.extent()));
            request.mutable_extent()->mutable_chunk()->set_copies(copies);
            for (const std::string& other : others) {
                request.add_other_owners()->set_inode(read(other).attributes().inode());
            }
        });
        return factor(path);
    }
    uint32_t factor(std::string_view path) const { return read(path).extents(0).chunk().copies(); }
    pb::QueryResult to_code() const {
        pb::Query query;
        query.mutable_ranges_to_code()->set_limit(kRangesToCodeMax);
        query.mutable_ranges_to_code()->set_changed_before_us(kStartUs + 1);
        query.mutable_ranges_to_code()->set_range_bytes_max(100);
        return ask(query);
    }
    void code(const pb::RangeToCode& range) {
        apply([&](pb::Mutation& m) {
            pb::CodeRange& request = *m.mutable_code_range();
            request.set_inode(range.inode());
            request.set_digest(range.digest());
            request.set_length(100);
            request.set_data(2);
            request.set_part_bytes(50);
            for (uint64_t i = 0; i < 3; ++i) *request.add_parts() = extent(0, 1, kFirstFragment + i).chunk();
        });
    }
    size_t weak_extents() const {
        pb::Query query;
        query.mutable_chunks_of_node()->set_every_node(true);
        query.mutable_chunks_of_node()->set_only_weak(true);
        query.mutable_chunks_of_node()->mutable_mismatches_from();
        for (size_t found = 0;;) {
            const pb::Mismatches page = ask(query).mismatches();
            found += static_cast<size_t>(page.found_size());
            if (!page.has_next()) return found;
            *query.mutable_chunks_of_node()->mutable_mismatches_from() = page.next();
        }
    }

    FileState state_;
    bool is_protecting_ = true;  // False: the entries are those of an earlier feature level.
    size_t steps_ = 0;           // Further turns that the last entry took.
    uint64_t session_ = 0;
    uint64_t sequence_ = 0;
};

TEST_F(ProtectionTest, a_chunk_is_lowered_only_as_far_as_all_its_owners_agree) {
    put("/usual/f", 1, 0);
    clone("/usual/f", "/scratch/f");
    EXPECT_EQ(relabel("/scratch/f", 1), 0U);
    EXPECT_EQ(relabel("/scratch/f", 1, {"/scratch/f"}), 0U) << "an owner counts once";
    EXPECT_EQ(relabel("/scratch/f", 1, {"/usual/f"}), 0U);
    set_copies("/usual", 2);
    EXPECT_EQ(relabel("/scratch/f", 1, {"/usual/f"}), 2U);
    EXPECT_EQ(relabel("/scratch/f", 4), 4U) << "any owner may raise it";
    apply([](pb::Mutation& m) { *m.mutable_remove_file()->mutable_at() = at("/usual/f"); });
    EXPECT_EQ(relabel("/scratch/f", 1), 1U);
}

TEST_F(ProtectionTest, a_snapshot_keeps_its_factor_and_is_not_coded_by_a_later_setting) {
    put("/usual/f", 1, 0);
    snapshot("/usual");
    set_copies("/usual", 1);
    set_coding("/usual");
    EXPECT_EQ(relabel("/usual/f", 1, {"/usual/.snapshots/s/f"}), 0U);
    ASSERT_EQ(to_code().ranges_size(), 1);
    EXPECT_EQ(to_code().ranges(0).inode(), read("/usual/f").attributes().inode());
}

TEST_F(ProtectionTest, every_hard_link_counts) {
    put("/usual/f", 1, 0);
    link("/usual/f", "/scratch/f");
    link("/usual/f", "/cold/f");
    EXPECT_EQ(set_copies("/scratch/f", 1), 0U);
    EXPECT_EQ(relabel("/scratch/f", 1), 0U);
    EXPECT_EQ(to_code().ranges_size(), 0);
    put("/scratch/f", 2, 1);
    EXPECT_EQ(factor("/usual/f"), 0U) << "written through the weakest name";
    link("/scratch/f", "/safe/f");
    EXPECT_EQ(factor("/scratch/f"), 5U);
}

TEST_F(ProtectionTest, weak_data_is_raised_when_it_is_cloned_moved_or_committed_elsewhere) {
    make_directory("/scratch/tree");
    put("/scratch/tree/long", 1, 1, 1000);
    EXPECT_FALSE(clone("/scratch/tree", "/scratch/twin").raises_copies());
    EXPECT_EQ(factor("/scratch/twin/long"), 1U);
    EXPECT_TRUE(between(&pb::Mutation::mutable_rename, "/scratch/twin", "/usual/moved").raises_copies());
    EXPECT_GT(steps_, 3U) << "each turn is bounded";
    EXPECT_EQ(factor("/usual/moved/long"), 0U);
    put("/scratch/f", 2000, 1);
    put("/usual/copied", 2000, 1);
    EXPECT_EQ(factor("/scratch/f"), 0U);
    EXPECT_EQ(clone("/scratch", "/safe/all").attributes().copies(), 0U) << "the weaker setting is not cloned";
    EXPECT_EQ(factor("/scratch/f"), 5U);
    EXPECT_EQ(weak_extents(), 0U);
}

TEST_F(ProtectionTest, fragments_get_replicas_for_an_owner_that_needs_more_parity) {
    put("/cold/f", 1, 0);
    code(to_code().ranges(0));
    clone("/cold/f", "/cold/g");
    EXPECT_EQ(factor("/cold/f"), 1U);
    clone("/cold/f", "/usual/f");
    EXPECT_EQ(factor("/cold/f"), 3U);
    EXPECT_EQ(state_.files().chunks().own_copies().size(), 2U) << "not the parity";
    FileStateWriter writer(state_);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(state_.applied_index())) << restorer.problem();
    EXPECT_EQ(restorer.state().hash(), state_.hash());
    set_coding("/usual");
    EXPECT_EQ(relabel("/cold/f", 1, {"/cold/g"}), 3U);
    EXPECT_EQ(relabel("/cold/f", 1, {"/cold/g", "/usual/f"}), 1U);
}

TEST_F(ProtectionTest, a_file_that_is_linked_while_it_is_coded_stays_protected) {
    put("/cold/f", 1, 0);
    const pb::RangeToCode range = to_code().ranges(0);
    link("/cold/f", "/usual/f");
    code(range);
    EXPECT_EQ(factor("/usual/f"), 3U);
}

TEST_F(ProtectionTest, older_entries_weaken_as_they_did_and_the_scan_finds_each_extent_once) {
    is_protecting_ = false;
    put("/usual/f", 1, 0);
    clone("/usual/f", "/scratch/f");
    EXPECT_EQ(relabel("/scratch/f", 1), 1U);
    put("/scratch/long", 10, 1, 1000);
    clone("/scratch/long", "/usual/long");
    snapshot("/usual");
    set_copies("/usual", 1);
    EXPECT_EQ(weak_extents(), 1001U) << "of the snapshot";
    is_protecting_ = true;
    EXPECT_EQ(relabel("/usual/.snapshots/s/f", 0), 0U);
    EXPECT_EQ(weak_extents(), 1000U);
}

}  // namespace
}  // namespace sandstore
