// What tests of whole clusters meet by luck alone: a cut at any row, and a seal that travels.
#include "actors/objects/object_rows.h"

#include <gtest/gtest.h>

#include <set>

#include "actors/range/table_snapshot.h"
#include "runtime/random.h"

namespace sandstore {
namespace {

pb::ChangeObject put_of(const std::string& key, uint64_t epoch = 0) {
    pb::ChangeObject step;
    step.set_key(key);
    step.set_epoch(epoch);
    step.set_versioning(pb::VERSIONING_ENABLED);
    step.mutable_put();
    return step;
}

pb::ChangeObject seal_of(const std::string& from) {
    pb::ChangeObject step = put_of(from, 1);
    step.set_seal(true);
    return step;
}

class ObjectRows : public ::testing::Test {
 protected:
    pb::ObjectRefusal take(RowTable* rows, const pb::ChangeObject& step) {
        pb::ObjectChanged changed;
        EXPECT_TRUE(change_object(step, {.index = ++index}, rows, &changed).ok());
        return changed.refusal();
    }
    std::string word(uint64_t least, uint64_t most) {
        std::string text(least + dice.below(most - least + 1), '\0');
        for (char& c : text) c = "\0\1\2/\xff"[dice.below(5)];
        return text;
    }

    uint64_t index = 0;
    RandomStream dice{1, 1};
};

TEST_F(ObjectRows, lifecycle_spares_an_object_whose_tags_changed_since_it_was_listed) {
    RowTable rows;
    pb::ChangeObject put = put_of("a");
    put.mutable_put()->mutable_object()->add_tags()->set_name("temporary");
    ASSERT_EQ(take(&rows, put), pb::REFUSAL_NONE);
    pb::ChangeObject expire = put_of("a");
    expire.mutable_remove()->set_if_sequence(KeyRows(rows, row_of("a")).find(kCurrentVersion)->object.sequence());
    *expire.mutable_remove()->mutable_if_tags()->mutable_tags() = put.put().object().tags();
    RowTable untagged = rows;
    pb::ChangeObject untag = put_of("a");
    untag.mutable_amend()->mutable_tags();
    ASSERT_EQ(take(&untagged, untag), pb::REFUSAL_NONE);
    EXPECT_EQ(take(&untagged, expire), pb::REFUSAL_PRECONDITION);
    EXPECT_EQ(take(&rows, expire), pb::REFUSAL_NONE);
}

TEST_F(ObjectRows, a_listing_is_that_of_a_sorted_set_wherever_ranges_and_pages_end) {
    for (int round = 0; round < 300; ++round) {
        pb::ReadObjects query;
        pb::ReadObjects::List& list = *query.mutable_list();
        list.set_prefix(word(0, 1));
        list.set_delimiter(word(0, 2));
        list.set_limit(static_cast<uint32_t>(1 + dice.below(4)));
        RowTable lower;
        std::set<std::string> wanted;
        for (int i = 0; i < 40; ++i) {
            const std::string key = word(1, 3);
            take(&lower, put_of(key));
            const size_t end = list.delimiter().empty() ? key.npos : key.find(list.delimiter(), list.prefix().size());
            if (key.starts_with(list.prefix()))
                wanted.insert(end == key.npos ? key : key.substr(0, end) + list.delimiter());
        }
        const RowTable upper = lower.cut(row_of(word(1, 3)));
        std::vector<std::string> found;
        do {
            pb::ObjectsRead page;
            uint64_t work = 0;
            ASSERT_TRUE(read_objects(query, query.key() < upper.from() ? lower : upper, &page, &work).ok());
            for (const pb::ObjectEntry& entry : page.entries()) found.push_back(entry.key());
            query.set_key(page.next());
        } while (!query.key().empty());
        ASSERT_EQ(found, std::vector(wanted.begin(), wanted.end())) << "round " << round;
    }
}

TEST_F(ObjectRows, a_listing_seeks_past_common_prefixes_and_old_versions) {
    RowTable rows;
    for (int i = 0; i < 1000; ++i) take(&rows, put_of(i % 2 == 0 ? "a" : str_cat("b/", i)));
    pb::ReadObjects query;
    query.mutable_list()->set_delimiter("/");
    query.mutable_list()->set_limit(10);
    pb::ObjectsRead page;
    uint64_t looked_at = 0;
    ASSERT_TRUE(read_objects(query, rows, &page, &looked_at).ok());
    EXPECT_EQ(page.entries_size(), 2);
    EXPECT_EQ(looked_at, 3u);
}

TEST_F(ObjectRows, one_response_skips_a_bounded_number_of_prefixes_or_version_lists) {
    RowTable rows;
    for (int i = 2000; i < 2400; ++i) take(&rows, put_of(str_cat(i / 2, "/a")));
    for (const char* delimiter : {"/", ""}) {
        pb::ReadObjects query;
        query.mutable_list()->set_delimiter(delimiter);
        query.mutable_list()->set_limit(1000);
        pb::ObjectsRead page;
        uint64_t looked_at = 0;
        ASSERT_TRUE(read_objects(query, rows, &page, &looked_at).ok());
        EXPECT_EQ(page.entries_size(), 100);
        EXPECT_EQ(page.next(), row_of("1100/a"));
    }
}

TEST_F(ObjectRows, a_seal_goes_with_the_keys_through_a_merge_and_a_split) {
    RowTable lower;
    RowTable upper = lower.cut("m");
    take(&upper, seal_of("m"));
    upper.close(1, ++index, 0);
    pb::TakeRows piece;
    piece.set_from_group(2);
    upper.fill_piece("", 10, &piece);
    std::string up_to;
    RowTable forgotten;
    ASSERT_TRUE(lower.take(piece, ++index, 0, &up_to, &forgotten).ok());
    RowTable again = lower.cut("n");
    EXPECT_EQ(take(&again, put_of("z")), pb::REFUSAL_SEALED);
    EXPECT_EQ(take(&again, put_of("z", 1)), pb::REFUSAL_NONE);
}

TEST_F(ObjectRows, a_seal_is_in_snapshots) {
    pb::StartStateMachine settings;
    settings.set_sessions_max(1);
    settings.set_session_timeout_us(1000);
    TableState state;
    state.configure(settings);
    pb::Command command;
    command.mutable_mutation()->mutable_open_session();
    state.apply(1, command.SerializeAsString(), 1);
    command.mutable_mutation()->set_session_id(1);
    command.mutable_mutation()->set_sequence(1);
    *command.mutable_mutation()->mutable_change_object() = seal_of("");
    state.apply(2, command.SerializeAsString(), 1);
    ASSERT_NE(state.rows().hash(), RowTable().hash());
    const auto restorer = state.restorer(settings);
    for (const auto writer = state.freeze(); !writer->done();) ASSERT_TRUE(restorer->read(writer->next_piece()));
    EXPECT_TRUE(restorer->finish(2)) << restorer->problem();  // It compares the hashes.
}

}  // namespace
}  // namespace sandstore
