// What replication needs from the root group: guards, open files, skipped names, and modes and owners.
#include "actors/log/little_endian.h"
#include "actors/objects/file_ownership.h"
#include "actors/root/file_state.h"
#include "actors/root/validate.h"
#include "runtime/features/replication.h"
#include "runtime/text.h"
#include "tests/unit/fs/fs_fixture.h"

namespace sandstore {
namespace {

TEST(FileOwnership, format_is_fixed_and_malformed_values_are_refused) {
    const FileOwnership ownership{17, {0640, 1, 2}, {{02750, 3, 4}, {02750, 3, 4}, {0755, 0, 0}}};
    const std::string value = "17/640:1:2/2750:3:4x2/755:0:0";
    EXPECT_EQ(encode_ownership(ownership), value);
    EXPECT_EQ(parse_ownership(value), ownership);
    EXPECT_EQ(modify_time_in(value), 17u);
    for (const char* bad : {"", "1", "-1/6:1:2", "1/8:1:2", "1/10000:1:2", "1/6:1", "1/6:4294967296:2", "1/6:1:2x2",
                            "1/6:1:2/", "1/6:1:2/7:1:2x", "1/6:1:2/7:1:2x0", "1/6:1:2/7:1:2x512/7:0:0", "1/6:1:2 "})
        EXPECT_FALSE(modify_time_in(bad)) << bad;
}

TEST(FileOwnership, directories_that_do_not_fit_stay_closed) {
    FileOwnership ownership{UINT64_MAX, {0644, UINT32_MAX, UINT32_MAX}, {}};
    for (uint32_t i = 0; i < 511; ++i) ownership.directories.push_back({i == 400 ? 0751U : 0755U, i, i});
    const FileOwnership parsed = parse_ownership(encode_ownership(ownership)).value();
    ASSERT_EQ(parsed.directories.size(), 511u);
    EXPECT_EQ(parsed.directories[9], ownership.directories[9]);
    EXPECT_EQ(parsed.directories[400], (ModeAndOwner{0711, 0, 0}));
}

class ReplicatedDirectoryTest : public testing::Test {
 protected:
    using Texts = std::vector<std::string>;
    static constexpr const char* kRule = "replication/1";

    ReplicatedDirectoryTest() {
        pb::StartStateMachine settings;
        settings.set_session_timeout_us(kWindowUs);
        settings.set_sessions_max(1);
        state_.configure(settings);
        next_.mutable_open_session();
        EXPECT_EQ(send(), pb::STATUS_OK);
        session_ = result_.session_id();
        mkdir("/up/lake");
        bucket_ = directory("/up/lake");
        subscribe(kRule);
    }
    ~ReplicatedDirectoryTest() override {
        state_.files().check_invariants();
        EXPECT_EQ(state_.hash(), state_.walk_hash());
    }

    // Applies `next_`.
    pb::StatusCode send() {
        pb::Command command;
        command.set_time_us(++now_us_);
        command.set_clock_us(now_us_);
        command.set_level(level_);
        next_.set_session_id(session_);
        next_.set_sequence(state_.applied_index());
        next_.set_oldest_needed(state_.applied_index());
        command.mutable_mutation()->Swap(&next_);
        EXPECT_TRUE(result_.ParseFromString(state_.apply(state_.applied_index() + 1, command.SerializeAsString())));
        while (state_.is_unfinished()) state_.go_on();
        return result_.status().code();
    }
    void succeed() { EXPECT_EQ(send(), pb::STATUS_OK) << result_.status().message(); }
    pb::QueryResult ask(const pb::Query& query) {
        pb::QueryResult result;
        state_.answer(query, &result);
        return result;
    }

    // --- Files

    pb::Attributes stat(std::string_view path) {
        pb::Query query;
        *query.mutable_stat()->mutable_at() = at(path);
        return ask(query).attributes();
    }
    std::string owner(std::string_view path) {
        const pb::Attributes found = stat(path);
        return str_format("%o:%u:%u", found.mode(), found.uid(), found.gid());
    }
    void mkdir(std::string_view path) {
        *next_.mutable_make_directory()->mutable_at() = at(path);
        next_.mutable_make_directory()->set_parents(true);
        next_.mutable_make_directory()->set_mode(0755);
        succeed();
    }
    void create(std::string_view path) {
        *next_.mutable_create_file()->mutable_at() = at(path);
        next_.mutable_create_file()->set_mode(0644);
        succeed();
    }
    void make_node(std::string_view path, pb::FileType type) {
        *next_.mutable_make_node()->mutable_at() = at(path);
        next_.mutable_make_node()->set_type(type);
        if (type == pb::FILE_TYPE_SYMBOLIC_LINK) next_.mutable_make_node()->set_target("/up");
        succeed();
    }
    pb::SetAttributes& change(std::string_view path) {
        *next_.mutable_set_attributes()->mutable_at() = at(path);
        return *next_.mutable_set_attributes();
    }
    void chmod(std::string_view path, uint32_t mode) {
        change(path).set_mode(mode);
        succeed();
    }
    // The octal digits of `rights` are for the owner, user 9, the owning group, group 9, the mask and others.
    void set_acl(std::string_view path, uint32_t rights, std::string_view name = AttributeTable::kAccessAcl) {
        pb::SetExtendedAttribute& set = *next_.mutable_set_extended_attribute();
        *set.mutable_at() = at(path);
        set.set_name(std::string(name));
        append_integer<uint32_t>(set.mutable_value(), 2);
        for (uint32_t i = 0; i < 6; ++i) {
            append_integer<uint32_t>(set.mutable_value(), 1U << i | (rights >> (15 - 3 * i) & 7) << 16);
            append_integer<uint32_t>(set.mutable_value(), 9);
        }
        succeed();
    }
    bool has_acl(std::string_view path) {
        return state_.files().attributes().find(stat(path).inode(), AttributeTable::kAccessAcl) != nullptr;
    }
    pb::StatusCode remove_tree(std::string_view path, uint64_t keep_us = 0) {
        *next_.mutable_remove_tree()->mutable_at() = at(path);
        next_.mutable_remove_tree()->set_keep_us(keep_us);
        return send();
    }
    pb::StatusCode rename(std::string_view from, std::string_view to) {
        *next_.mutable_rename()->mutable_from() = at(from);
        *next_.mutable_rename()->mutable_to() = at(to);
        return send();
    }
    void become_mount() {
        next_.mutable_keep_files();
        succeed();
    }

    // --- Journals

    pb::BucketDirectory directory(std::string_view path) {
        pb::BucketDirectory found;
        found.set_inode(stat(path).inode());
        found.set_birth_time_us(stat(path).birth_time_us());
        return found;
    }
    void subscribe(const char* name, std::string_view path = "/up/lake") {
        next_.mutable_change_journal()->set_name(name);
        next_.mutable_change_journal()->mutable_subscribe()->set_bytes_max(1 << 20);
        *next_.mutable_change_journal()->mutable_subscribe()->mutable_directory() = directory(path);
        succeed();
    }
    void guard(const char* rule) {
        next_.mutable_change_journal()->set_name(kRule);
        next_.mutable_change_journal()->set_guard(rule);
        EXPECT_EQ(level_needed(next_), feature::kSourceGuard);
        succeed();
    }
    pb::JournalPage page(const char* name = kRule, uint32_t limit = 100) {
        pb::Query query;
        query.mutable_read_journal()->set_name(name);
        query.mutable_read_journal()->set_after(positions_[name]);
        query.mutable_read_journal()->set_limit(limit);
        query.mutable_read_journal()->set_with_open_files(true);
        return ask(query).journal();
    }
    Texts news(const char* name = kRule) {
        const pb::JournalPage read = page(name);
        positions_[name] = read.position();
        Texts texts;
        for (const pb::JournalRecord& record : read.records())
            texts.push_back(str_cat(pb::JournalRecord::Kind_Name(record.kind()), " ", record.key()));
        return texts;
    }

    // --- Objects

    pb::ChangeObject& step(const char* key) {
        *next_.mutable_change_file_object()->mutable_directory() = bucket_;
        next_.mutable_change_file_object()->mutable_change()->set_key(key);
        return *next_.mutable_change_file_object()->mutable_change();
    }
    void put(const char* key, const std::string& value, bool restores = true) {
        pb::NamedValue& header = *step(key).mutable_put()->mutable_object()->add_headers();
        header.set_name(kOwnershipHeader);
        header.set_value(value);
        next_.mutable_change_file_object()->set_restores_ownership(restores);
        EXPECT_EQ(level_needed(next_) == feature::kFileOwnership, restores);
        succeed();
    }
    pb::ObjectsRead read(const pb::ReadObjects& question) {
        pb::Query query;
        *query.mutable_read_file_objects()->mutable_directory() = bucket_;
        *query.mutable_read_file_objects()->mutable_read() = question;
        return ask(query).objects();
    }
    pb::ObjectFile file(const char* key) {
        pb::ReadObjects question;
        question.set_key(key);
        question.mutable_get()->set_with_ownership(true);
        return read(question).object().file();
    }

    FileState state_;
    pb::Mutation next_;
    pb::MutationResult result_;
    pb::BucketDirectory bucket_;
    std::map<std::string, uint64_t> positions_;
    uint64_t session_ = 0;
    uint64_t now_us_ = kStartUs;
    uint32_t level_ = feature::kFileOwnership;
};

TEST_F(ReplicatedDirectoryTest, guard_refuses_every_removal_of_the_directory_and_its_ancestors) {
    guard("offsite");
    subscribe(kRule);
    mkdir("/other");
    make_node("/link", pb::FILE_TYPE_SYMBOLIC_LINK);
    for (const char* path : {"/up", "/up/lake", "/link/lake/"}) {
        *next_.mutable_remove_directory()->mutable_at() = at(path);
        EXPECT_EQ(send(), pb::STATUS_EBUSY);
        EXPECT_EQ(remove_tree(path), pb::STATUS_EBUSY);
        EXPECT_EQ(remove_tree(path, kWindowUs), pb::STATUS_EBUSY);
    }
    EXPECT_EQ(rename("/other", "/up/lake"), pb::STATUS_EBUSY);
    EXPECT_TRUE(result_.status().message().ends_with("`sandstore s3 replicate rm offsite`"));
    mkdir("/up/lake/a/b");
    for (const char* path : {"/up/lake/a", "/link", "/other"}) EXPECT_EQ(remove_tree(path), pb::STATUS_OK);
    EXPECT_EQ(rename("/up/lake", "/up/lake"), pb::STATUS_OK);
    EXPECT_EQ(rename("/up/lake", "/moved"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/up"), pb::STATUS_OK);
    EXPECT_EQ(remove_tree("/moved"), pb::STATUS_EBUSY);
    guard("");
    EXPECT_EQ(remove_tree("/moved"), pb::STATUS_OK);
}

TEST_F(ReplicatedDirectoryTest, guard_needs_its_subscription) {
    subscribe("webhook");
    guard("offsite");
    next_.mutable_change_journal()->set_name(kRule);
    next_.mutable_change_journal()->set_unsubscribe(true);
    succeed();
    guard("offsite");
    EXPECT_EQ(remove_tree("/up"), pb::STATUS_OK);
}

TEST_F(ReplicatedDirectoryTest, guard_of_a_trashed_directory_blocks_nothing) {
    EXPECT_EQ(remove_tree("/up/lake", kWindowUs), pb::STATUS_OK);
    guard("offsite");
    EXPECT_EQ(remove_tree("/up"), pb::STATUS_OK);
}

TEST_F(ReplicatedDirectoryTest, enclosing_bucket_neither_prunes_nor_deletes_a_guarded_directory) {
    guard("offsite");
    bucket_ = directory("/up");
    create("/up/lake/file");
    step("lake/file").mutable_remove();
    next_.mutable_change_file_object()->mutable_pruning();
    succeed();
    step("lake/").mutable_remove();
    EXPECT_EQ(send(), pb::STATUS_EBUSY);
}

TEST_F(ReplicatedDirectoryTest, open_files_count_only_below_the_directory) {
    mkdir("/up/lake/a");
    subscribe("outer", "/up");
    become_mount();
    create("/up/outside");
    EXPECT_EQ(page().open_files(), 0u);
    create("/up/lake/a/first");
    const uint64_t first_us = now_us_;
    create("/up/lake/second");
    *next_.mutable_commit_extents() = commit("/up/lake/a/first", 0, {inline_extent(0, "x")});
    succeed();
    chmod("/up/lake/second", 0600);
    EXPECT_EQ(news(), Texts());
    EXPECT_EQ(page().open_files(), 2u);
    EXPECT_EQ(page().open_since_us(), first_us);
    EXPECT_EQ(page().clock_us(), now_us_);
    const pb::JournalPage listed = page(kRule, 0);
    ASSERT_EQ(listed.records_size(), 2);
    EXPECT_EQ(listed.records(0).size(), 1u);
    EXPECT_EQ(listed.records(0).time_us(), first_us);
    EXPECT_EQ(listed.records(0).tree().inode(), stat("/up/lake/a/first").inode());
    next_.mutable_keep_files()->add_finished(stat("/up/lake/a/first").inode());
    succeed();
    EXPECT_EQ(page().open_since_us(), first_us + 1);
    EXPECT_EQ(remove_tree("/up/lake/second", kWindowUs), pb::STATUS_OK);
    EXPECT_EQ(page().open_files(), 0u);
    *next_.mutable_link_file()->mutable_from() = at("/up/outside");
    *next_.mutable_link_file()->mutable_to() = at("/up/lake/link");
    succeed();
    EXPECT_EQ(page().open_files(), 1u);
}

TEST_F(ReplicatedDirectoryTest, files_that_are_too_many_to_examine_count_as_open) {
    std::string deep = "/up";
    for (int i = 0; i < 100; ++i) deep += "/d";
    mkdir(deep);
    subscribe("deep", deep);
    become_mount();
    const uint64_t before_us = now_us_;
    for (int i = 0; i < 200; ++i) create(str_cat(deep, "/", i));
    EXPECT_EQ(page().open_files(), 1u);
    EXPECT_LE(page().open_since_us(), before_us);
    EXPECT_EQ(page(kRule, 0).records_size(), 0);
}

TEST_F(ReplicatedDirectoryTest, listing_names_each_skipped_entry_once_at_any_page_size) {
    std::string deep;
    for (int i = 0; i < 4; ++i) deep += std::string(254, 'd') + "/";
    std::multimap<std::string, bool> expected = {{"a/.trash", true},    {"a-\xff", true},        {"b\xff", true},
                                                 {deep + "long", true}, {deep + "longer", true}, {"a/pipe", false}};
    for (const std::string& path : Texts{"a", "b\xff/below", deep + "long"}) mkdir("/up/lake/" + path);
    for (const std::string& path : Texts{"a/.trash", "a-\xff", "a-", "a/b", "gone", deep + "fits", deep + "longer"})
        create("/up/lake/" + path);
    make_node("/up/lake/a/pipe", pb::FILE_TYPE_FIFO);
    for (int i = 0; i < 600; ++i)
        make_node("/up/lake/" + expected.emplace(str_cat("a.", i), false)->first, pb::FILE_TYPE_SYMBOLIC_LINK);
    EXPECT_EQ(remove_tree("/up/lake/gone", kWindowUs), pb::STATUS_OK);
    *next_.mutable_snapshot_directory()->mutable_at() = at("/up/lake/a");
    next_.mutable_snapshot_directory()->set_name("old");
    succeed();
    for (const uint32_t limit : {1, 2, 1000}) {
        pb::ReadObjects question;
        question.mutable_list()->set_limit(limit);
        EXPECT_EQ(read(question).skipped_size(), 0);
        question.mutable_list()->set_with_skipped(true);
        std::multimap<std::string, bool> skipped;
        Texts keys;
        do {
            const pb::ObjectsRead listed = read(question);
            EXPECT_LE(listed.skipped_size(), 256);
            for (const auto& each : listed.skipped()) skipped.emplace(each.path(), each.has_data());
            for (const auto& each : listed.entries()) keys.push_back(each.key());
            question.set_key(listed.next());
        } while (!question.key().empty());
        EXPECT_EQ(skipped, expected);
        EXPECT_EQ(keys, (Texts{"a-", "a/b", deep + "fits"}));
    }
}

TEST_F(ReplicatedDirectoryTest, put_restores_the_file_and_the_directories_that_it_creates) {
    put("prefix/a/b/file", "17/6750:1:2/2770:3:4/700:5:6");
    EXPECT_EQ(owner("/up/lake/prefix/a/b/file"), "750:1:2");
    EXPECT_EQ(file("prefix/a/b/file").ownership(), "17/750:1:2/2770:3:4/700:5:6/755:0:0");
    EXPECT_FALSE(file("prefix/a/b/file").is_as_uploaded());
    put("prefix/a/b/file", "18/600:7:8/777:9:9x5");
    EXPECT_EQ(file("prefix/a/b/file").ownership(), "18/600:7:8/2770:3:4/700:5:6/755:0:0");
    step("prefix/a/b/file").mutable_remove();
    succeed();
    EXPECT_EQ(stat("/up/lake/prefix").inode(), 0u);
    put("c/d/", "19/3777:1:2/750:3:4x9");
    EXPECT_EQ(file("c/d/").ownership(), "19/3777:1:2/750:3:4");
    EXPECT_EQ(owner("/up/lake"), "755:0:0");
    news();
    put("c/", "19/700:3:4");
    EXPECT_EQ(news(), (Texts{"PUT c/", "TREE_ADDED c/"}));
}

TEST_F(ReplicatedDirectoryTest, header_is_ignored_without_the_flag_or_if_malformed) {
    put("plain", "17/600:1:2", false);
    put("malformed", "17/600:1:2/");
    EXPECT_EQ(owner("/up/lake/plain"), "644:0:0");
    EXPECT_EQ(owner("/up/lake/malformed"), "644:0:0");
}

TEST_F(ReplicatedDirectoryTest, copy_onto_itself_applies_only_a_new_value) {
    put("file", "17/644:1:2");
    chmod("/up/lake/file", 04700);
    for (const auto& [value, expected] : {std::pair("17/644:1:2", "4700:1:2"), std::pair("17/700:0:0", "700:0:0")}) {
        step("file").mutable_put()->set_kept_inode(file("file").inode());
        put("file", value);
        EXPECT_EQ(owner("/up/lake/file"), expected);
    }
}

TEST_F(ReplicatedDirectoryTest, what_an_acl_closed_stays_closed) {
    put("file", "17/644:1:2");
    for (const auto& [rights, mode] :
         {std::pair(0660660U, 600), std::pair(0604444U, 600), std::pair(0644044U, 640), std::pair(0666646U, 644)}) {
        set_acl("/up/lake/file", rights);
        EXPECT_EQ(file("file").ownership(), str_cat("17/", mode, ":1:2"));
    }
    put("file", "18/644:1:2");
    EXPECT_TRUE(has_acl("/up/lake/file"));
    put("file", "18/640:1:2");
    EXPECT_FALSE(has_acl("/up/lake/file"));
    set_acl("/up/lake", 0770770, AttributeTable::kDefaultAcl);
    put("a/new", "17/600:0:0/700:0:0");
    EXPECT_FALSE(has_acl("/up/lake/a") || has_acl("/up/lake/a/new"));
    EXPECT_EQ(owner("/up/lake/a/new"), "600:0:0");
}

TEST_F(ReplicatedDirectoryTest, only_replication_gets_records_of_real_changes_of_ownership) {
    const char* path = "/up/lake/a/file";
    put("a/file", "17/644:1:2");
    subscribe("webhook");
    news();
    for (const size_t changes : {1, 0}) {
        change(path).set_uid(5);
        succeed();
        change(path).set_modify_time_us(5);
        succeed();
        *next_.mutable_commit_extents() = commit(path, 0, {});
        next_.mutable_commit_extents()->mutable_then()->set_gid(5);
        succeed();
        chmod(path, 0640);
        set_acl(path, 0644440);
        EXPECT_EQ(news(), Texts(5 * changes, "METADATA_CHANGED a/file"));
        for (const char* each : {"/", "/up/lake", "/up/lake/a"}) chmod(each, 0700);
        change("/up/lake/a").set_modify_time_now(true);
        succeed();
        EXPECT_EQ(news(), Texts(changes, "TREE_ADDED a/"));
    }
    EXPECT_EQ(news("webhook"), Texts());
    change(path).set_size(1);
    succeed();
    EXPECT_EQ(news(), Texts{"PUT a/file"});
    level_ = feature::kFileOwnership - 1;
    chmod(path, 0600);
    chmod("/up/lake/a", 0755);
    EXPECT_EQ(news(), Texts());
}

}  // namespace
}  // namespace sandstore
