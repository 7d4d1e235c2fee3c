// Tags and part indices must change what a request costs, and nothing else.
#include <gtest/gtest.h>

#include "actors/objects/object_rows.h"
#include "actors/table/row_tag.h"
#include "runtime/features/objects.h"
#include "runtime/hex.h"
#include "runtime/random.h"
#include "tests/kit/cold_attempts.h"

namespace sandstore {
namespace {

using ListKind = pb::ReadObjects::List;

struct TaggedBucket {
    uint64_t apply(const std::string& key, pb::ChangeObject step) {
        step.set_key(key);
        step.set_versioning(pb::VERSIONING_ENABLED);
        Occasion when;
        when.index = when.time_us = ++index;
        when.level = level;
        pb::ObjectChanged changed;
        EXPECT_TRUE(change_object(step, when, &rows, &changed).ok());
        return changed.version();
    }
    // The parts have 1 to 7 bytes, and their numbers are multiples of `gap`.
    uint64_t put(const std::string& key, uint32_t parts = 0, uint32_t gap = 1) {
        pb::ChangeObject step;
        pb::ObjectVersion& object = *step.mutable_put()->mutable_object();
        object.set_parts_count(parts);
        for (uint32_t i = 1; i <= parts; ++i) {
            pb::ObjectPart& part = *object.add_parts();
            part.set_number(i * gap);
            part.set_size(1 + i % 7);
            part.set_blob(reserve(key));
            object.set_size(object.size() + part.size());
        }
        return apply(key, step);
    }
    void begin_upload(const std::string& key, uint32_t parts) {
        pb::ChangeObject step;
        step.mutable_begin_upload();
        const uint64_t upload = apply(key, step);
        step.mutable_put_part()->set_upload(upload);
        for (uint32_t number = 1; number <= parts; ++number) {
            step.mutable_put_part()->mutable_part()->set_number(number);
            apply(key, step);
        }
    }
    std::string reserve(const std::string& key) {
        pb::ChangeObject step;
        step.set_reserve(big_endian(index) + big_endian(index));
        apply(key, step);
        return step.reserve();
    }
    uint64_t remove(const std::string& key, uint64_t version = kCurrentVersion) {
        pb::ChangeObject step;
        step.mutable_remove()->set_version(version);
        return apply(key, step);
    }
    pb::ObjectsRead read(const pb::ReadObjects& query) const {
        pb::ObjectsRead result;
        uint64_t work = 0;
        EXPECT_TRUE(read_objects(query, rows, &result, &work).ok());
        return result;
    }
    pb::ObjectVersion get(const std::string& key, uint64_t version, const pb::PartSelection* parts = nullptr) const {
        pb::ReadObjects query;
        query.set_key(key);
        query.mutable_get()->set_version(version);
        if (parts != nullptr) *query.mutable_get()->mutable_parts() = *parts;
        return read(query).object();
    }
    std::vector<std::string> list(ListKind::Kind kind) const {
        pb::ReadObjects query;
        query.mutable_list()->set_kind(kind);
        query.mutable_list()->set_limit(7);
        std::vector<std::string> entries;
        do {
            const pb::ObjectsRead page = read(query);
            for (const pb::ObjectEntry& entry : page.entries()) entries.push_back(entry.SerializeAsString());
            query.set_key(page.next());
        } while (!query.key().empty());
        return entries;
    }
    std::vector<std::string> rows_of(RowKind kind) const {
        std::vector<std::string> keys;
        for (auto at = rows.rows().begin(); at.valid(); at.next()) {
            if (kind_of(at.key()) == kind) keys.emplace_back(at.key().view());
        }
        return keys;
    }
    void persist(auto& archive) { archive(rows); }

    RowTable rows;
    uint64_t index = 0;
    uint32_t level = feature::kTaggedRows;
};

TEST(TaggedRows, a_bucket_that_is_upgraded_midway_answers_like_one_that_is_not) {
    TaggedBucket plain;
    TaggedBucket upgraded;
    std::vector<std::pair<std::string, uint64_t>> versions;
    for (TaggedBucket* bucket : {&plain, &upgraded}) {
        RandomStream dice(1, 1);
        versions.clear();
        for (int round = 0; round < 3000; ++round) {
            bucket->level = feature::kTaggedRows - (bucket == &plain || round < 1000 ? 1 : 0);
            const std::string key = str_cat(dice.below(300));
            const uint64_t choice = versions.empty() ? 0 : dice.below(8);
            if (choice < 2) versions.emplace_back(key, bucket->put(key, choice * dice.below(70)));
            if (choice == 2) versions.emplace_back(key, bucket->remove(key));
            const auto [old_key, version] = versions[dice.below(versions.size())];
            pb::ChangeObject step;
            if (choice == 3) bucket->begin_upload(round % 2 == 0 ? old_key : key + "/", round % 3);
            if (choice == 4) step.mutable_amend()->mutable_tags()->add_tags()->set_name(key);
            if (choice == 4) step.mutable_amend()->set_version(version);
            if (choice == 5 || choice == 6) step.mutable_remove()->set_version(version);
            if (step.step_case() != pb::ChangeObject::STEP_NOT_SET) bucket->apply(old_key, step);
            for (uint64_t i = choice == 7 ? dice.below(40) : 0; i > 0; --i) bucket->reserve(str_cat(key, "/", i));
        }
    }
    for (const auto kind : {ListKind::CURRENT, ListKind::VERSIONS, ListKind::UPLOADS, ListKind::LOOSE})
        EXPECT_EQ(upgraded.list(kind), plain.list(kind)) << kind;
    EXPECT_EQ(plain.list(ListKind::VERSIONS).size(),
              plain.rows_of(RowKind::kCurrent).size() + plain.rows_of(RowKind::kVersion).size());
    EXPECT_TRUE(plain.rows_of(RowKind::kIndex).empty());
    EXPECT_FALSE(upgraded.rows_of(RowKind::kIndex).empty());
    EXPECT_EQ(upgraded.rows.usage_before("").bytes, plain.rows.usage_before("").bytes);
    for (const auto& [key, version] : versions) {
        const std::string expected = plain.get(key, version).SerializeAsString();
        ASSERT_EQ(upgraded.get(key, version).SerializeAsString(), expected);
        const auto found = KeyRows(upgraded.rows, key).find(version);
        if (!found) continue;
        pb::ObjectVersion as_in_a_backup;
        ASSERT_TRUE(as_in_a_backup.ParseFromString(std::string(upgraded.rows.rows().find(found->row)->unpack().value)));
        ASSERT_EQ(as_in_a_backup.SerializeAsString(), expected);
    }
    for (const auto& [key, version] : versions) upgraded.remove(key, version);
    EXPECT_TRUE(upgraded.rows_of(RowKind::kIndex).empty());
}

TEST(TaggedRows, a_selection_has_exactly_the_wanted_parts) {
    RandomStream dice(2, 2);
    for (int round = 0; round < 600; ++round) {
        TaggedBucket bucket;
        bucket.put("a", 33 + dice.below(70), 1 + dice.below(3));
        const pb::ObjectVersion whole = bucket.get("a", kCurrentVersion);
        pb::PartSelection wanted;
        wanted.set_count(1 + dice.below(150));
        if (round % 4 == 0) wanted.set_offset(dice.below(whole.size() + 5));
        if (round % 4 == 1) wanted.set_last_bytes(wanted.count());
        if (round % 4 == 2) wanted.set_index(dice.below(110));
        if (round % 4 == 3) wanted.set_after_number(dice.below(250));
        const uint64_t from =
            wanted.has_offset() ? wanted.offset() : whole.size() - std::min(whole.size(), wanted.last_bytes());
        pb::ObjectVersion expected = whole;
        expected.clear_parts();
        for (uint32_t i = 0, offset = 0; i < whole.parts_count(); ++i) {
            const pb::ObjectPart& part = whole.parts(static_cast<int>(i));
            const bool is_wanted = round % 4 < 2 ? offset + part.size() > from && offset < from + wanted.count()
                                                 : i >= wanted.index() && part.number() > wanted.after_number() &&
                                                       std::cmp_less(expected.parts_size(), wanted.count());
            if (is_wanted && expected.parts().empty()) {
                expected.set_parts_before(i);
                expected.set_bytes_before(offset);
            }
            if (is_wanted) *expected.add_parts() = part;
            offset += part.size();
        }
        ASSERT_EQ(bucket.get("a", kCurrentVersion, &wanted).SerializeAsString(), expected.SerializeAsString()) << round;
    }
}

TEST(TaggedRows, an_object_survives_the_loss_of_any_index_row) {
    TaggedBucket intact;
    const uint64_t version = intact.put("a", 100);
    pb::PartSelection wanted;
    wanted.set_last_bytes(1);
    for (const std::string& row : intact.rows_of(RowKind::kIndex)) {
        TaggedBucket bucket = intact;
        bucket.rows.remove_unwatched(row, ++bucket.index);
        EXPECT_EQ(bucket.get("a", version, &wanted).parts_size(), 100);
        bucket.remove("a");
        bucket.remove("a", version);
        EXPECT_EQ(bucket.rows_of(RowKind::kLoose).size(), 100U);
        EXPECT_TRUE(bucket.rows_of(RowKind::kIndex).empty());
    }
}

TEST(TaggedRows, a_cold_listing_loads_no_pages_of_deleted_objects_or_garbage) {
    TaggedBucket bucket;
    for (int i = 0; i < 5000; ++i) {
        bucket.put(str_cat(i));
        bucket.remove(str_cat(i));
        bucket.reserve(str_cat(i));
    }
    bucket.put("z");
    const size_t attempts = cold_attempts(std::move(bucket), [](const TaggedBucket& cold) {
        EXPECT_EQ(cold.list(ListKind::CURRENT).size(), 1U);
        EXPECT_TRUE(cold.list(ListKind::UPLOADS).empty());
    });
    EXPECT_LT(attempts, 8U);
}

TEST(TaggedRows, the_stored_format_stays_the_same) {
    TaggedBucket bucket;
    bucket.put("a", 33);
    bucket.remove("a");
    const std::vector<std::string> index = bucket.rows_of(RowKind::kIndex);
    ASSERT_EQ(index.size(), 3U);
    const auto value_of = [&](const std::string& row) { return to_hex(bucket.rows.rows().find(row)->unpack().value); };
    EXPECT_EQ(to_hex(index[0]), "6100690000000000000023");
    EXPECT_EQ(value_of(index[0]), "8800231001202228840138217823");
    EXPECT_EQ(to_hex(index[2]), "610069000000000000002300000000000000840000000000000021");
    EXPECT_EQ(value_of(index[2]), "6216082110061a1000000000000000200000000000000020d00220d8027e");
    EXPECT_TRUE(value_of(bucket.rows_of(RowKind::kVersion).at(0)).starts_with(value_of(index[0])));
    EXPECT_EQ(to_hex(without_tag(from_hex("880023").value())), "0823");
}

}  // namespace
}  // namespace sandstore
