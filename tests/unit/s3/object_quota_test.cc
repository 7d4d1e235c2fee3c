// Quota usage of rows, and what a range decides with it.
#include "actors/objects/object_quota.h"

#include <gtest/gtest.h>

#include "runtime/hex.h"
#include "runtime/random.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

class ObjectQuota : public ::testing::Test {
 protected:
    static pb::ChangeObject sized_put(const std::string& key, uint64_t size) {
        pb::ChangeObject step;
        step.set_key(key);
        step.mutable_put()->mutable_object()->set_size(size);
        return step;
    }
    pb::ChangeObject limited(pb::ChangeObject step, uint64_t bytes_max) {
        step.mutable_quota()->mutable_limit()->set_bytes(bytes_max);
        step.mutable_quota()->set_hold(big_endian(++index_, kBlobIdBytes));
        return step;
    }
    pb::ObjectChanged apply(RowTable* rows, const pb::ChangeObject& step, uint32_t level = kBucketQuotaLevel) {
        pb::ObjectChanged changed;
        EXPECT_TRUE(change_object(step, {.index = ++index_, .level = level}, rows, &changed).ok());
        return changed;
    }
    static pb::ObjectsRead usage(const RowTable& rows) {
        pb::ReadObjects query;
        query.set_key(rows.from());
        query.mutable_usage();
        pb::ObjectsRead result;
        uint64_t work = 0;
        EXPECT_TRUE(read_objects(query, rows, &result, &work).ok());
        return result;
    }
    static void expect_usage_of_listing(const RowTable& rows) {
        pb::ReadObjects query;
        query.set_key(rows.from());
        query.mutable_list()->set_kind(pb::ReadObjects::List::VERSIONS);
        query.mutable_list()->set_limit(UINT32_MAX);
        pb::ObjectsRead listed;
        uint64_t work = 0;
        ASSERT_TRUE(read_objects(query, rows, &listed, &work).ok());
        uint64_t bytes = 0;
        uint64_t objects = 0;
        for (const pb::ObjectEntry& entry : listed.entries()) {
            bytes += entry.object().size();
            objects += entry.object().marker() ? 0 : 1;
        }
        EXPECT_GT(objects, 0U);
        EXPECT_EQ(usage(rows).used().bytes(), bytes);
        EXPECT_EQ(usage(rows).used().objects(), objects);
    }

 private:
    uint64_t index_ = 0;
};

TEST_F(ObjectQuota, usage_follows_old_logs_splits_merges_and_restores) {
    RandomStream random(1, 1);
    RowTable lower;
    for (int i = 0; i < 2000; ++i) {
        pb::ChangeObject step = sized_put(str_cat(random.below(500)), random.below(uint64_t{1} << random.below(40)));
        step.set_versioning(static_cast<pb::Versioning>(random.below(3)));
        if (random.below(3) == 0) step.mutable_remove()->set_version(random.below(2));
        apply(&lower, step, kObjectsLevel);
    }
    expect_usage_of_listing(lower);
    RowTable upper = lower.cut("3");
    expect_usage_of_listing(lower);
    expect_usage_of_listing(upper);
    EXPECT_EQ(usage(lower).next(), "3");

    upper.close(1, 10'000, 0);
    for (std::string up_to; !lower.to().empty();) {
        pb::TakeRows piece;
        piece.set_from_group(2);
        upper.fill_piece(up_to, 200, &piece);
        RowTable forgotten;
        ASSERT_TRUE(lower.take(piece, 10'001, 0, &up_to, &forgotten).ok());
        expect_usage_of_listing(lower);
    }
    RowTable restored;
    for (auto row = lower.rows().begin(); row.valid(); row.next())
        ASSERT_TRUE(restored.restore_row(std::string(row.key().view()), row.value().unpack()));
    expect_usage_of_listing(restored);
}

TEST_F(ObjectQuota, a_refused_step_changes_nothing_and_older_levels_ignore_the_quota) {
    RowTable rows;
    EXPECT_EQ(apply(&rows, limited(sized_put("a", 100), 100)).refusal(), pb::REFUSAL_NONE);
    const uint64_t hash = rows.hash();
    EXPECT_EQ(apply(&rows, limited(sized_put("a", 101), 100)).refusal(), pb::REFUSAL_OVER_QUOTA);
    EXPECT_EQ(rows.hash(), hash);
    EXPECT_EQ(apply(&rows, limited(sized_put("b", 50), 100), kBucketQuotaLevel - 1).refusal(), pb::REFUSAL_NONE);
    EXPECT_EQ(apply(&rows, limited(sized_put("a", 99), 100)).refusal(), pb::REFUSAL_NONE) << "it frees space";
}

TEST_F(ObjectQuota, a_split_range_commits_only_the_growth_that_it_holds) {
    RowTable rows;
    apply(&rows, sized_put("a", 60));
    const RowTable upper = rows.cut("m");
    pb::ChangeObject step = limited(sized_put("a", 70), 100);
    step.mutable_quota()->mutable_granted()->set_bytes(10);
    EXPECT_EQ(apply(&rows, step).refusal(), pb::REFUSAL_QUOTA_HELD) << "a grant needs a hold";
    EXPECT_EQ(usage(rows).held().bytes(), 10U);

    // Other writers may take the space of the replaced object once it is deleted.
    pb::ChangeObject removal = sized_put("a", 0);
    removal.mutable_remove();
    apply(&rows, removal);
    EXPECT_EQ(apply(&rows, step).growth().bytes(), 70U);
    EXPECT_EQ(usage(rows).held().bytes(), 70U);

    RowTable released = rows;
    removal.set_release(step.quota().hold());
    apply(&released, removal);
    EXPECT_TRUE(released.rows().empty());

    step.mutable_quota()->mutable_granted()->set_bytes(70);
    EXPECT_EQ(apply(&rows, step).refusal(), pb::REFUSAL_NONE);
    EXPECT_EQ(usage(rows).used().bytes(), 70U);
    EXPECT_EQ(usage(rows).held().bytes(), 0U);
}

TEST_F(ObjectQuota, a_version_named_in_advance_is_refused_once_a_newer_one_exists) {
    RowTable rows;
    pb::ChangeObject put = sized_put("a", 1);
    put.set_versioning(pb::VERSIONING_ENABLED);
    pb::ChangeObject naming = put;
    naming.set_name_version(true);
    const uint64_t first = apply(&rows, naming).version();
    const uint64_t second = apply(&rows, naming).version();
    put.mutable_put()->set_version(second);
    EXPECT_EQ(apply(&rows, put).version(), second);
    put.mutable_put()->set_version(first);
    EXPECT_EQ(apply(&rows, put).refusal(), pb::REFUSAL_OVERTAKEN);

    pb::ObjectChanged changed;
    EXPECT_FALSE(change_object(naming, {.index = 100, .level = kBucketQuotaLevel - 1}, &rows, &changed).ok());
}

TEST_F(ObjectQuota, a_put_with_several_blobs_claims_all_or_none) {
    RowTable rows;
    pb::ChangeObject put = sized_put("a", 2);
    for (const uint64_t id : {1U, 2U}) put.mutable_put()->mutable_object()->add_parts()->set_blob(big_endian(id, 16));
    pb::ChangeObject reserve = put;
    reserve.set_reserve(big_endian(1, kBlobIdBytes));
    apply(&rows, reserve);
    EXPECT_EQ(apply(&rows, put).refusal(), pb::REFUSAL_NOT_RESERVED);
    reserve.set_reserve(big_endian(2, kBlobIdBytes));
    apply(&rows, reserve);
    pb::ObjectChanged changed;
    EXPECT_FALSE(change_object(put, {.index = 100, .level = kBucketQuotaLevel - 1}, &rows, &changed).ok());
    EXPECT_EQ(apply(&rows, put).refusal(), pb::REFUSAL_NONE);
    EXPECT_EQ(rows.rows().size(), 1U);
}

}  // namespace
}  // namespace sandstore
