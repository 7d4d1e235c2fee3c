// Publishing an upload has the same effect as a short write that replaces the whole file.
#include <google/protobuf/text_format.h>

#include "actors/fs/shared_upload.h"
#include "actors/root/file_state_restorer.h"
#include "actors/root/file_state_writer.h"
#include "runtime/text.h"
#include "tests/unit/fs/random_commands.h"

namespace sandstore {
namespace {

// user::rw-, user:2:rw-, group::---, mask::rw-, other::---, in protobuf's text format.
constexpr std::string_view kPublishedAcl =
    R"('\2\0\0\0\1\0\6\0\377\377\377\377\2\0\6\0\2\0\0\0\4\0\0\0\377\377\377\377)"
    R"(\20\0\6\0\377\377\377\377\40\0\0\0\377\377\377\377')";

class PublishedFiles {
 public:
    explicit PublishedFiles(uint32_t level = kPublishInPlaceLevel) : level_(level) {
        state.configure(test_settings());
        apply("open_session {}");
        for (const char* path : {"/linked", "/acl", "/private", "/set-id", "/quota/old"}) {
            apply("make_directory { at { path: '/quota' } parents: true mode: 0777 }");
            prepare(str_cat("commit_extents { at { path: '", path,
                            "' } create: true extents { length: 3 data: 'old' } then { uid: 7 gid: 8 mode: 0666 } }"));
        }
        prepare("link_file { from { path: '/linked' } to { path: '/other-name' } }");
        prepare("set_attributes { at { path: '/private' } mode: 0600 }");
        prepare("set_attributes { at { path: '/set-id' } mode: 04777 }");
        prepare("make_directory { at { path: '/shared' } mode: 02777 }");
        prepare("set_attributes { at { path: '/shared' } gid: 9 }");
        prepare("make_node { at { path: '/link' } type: FILE_TYPE_SYMBOLIC_LINK target: 'linked' }");
        prepare("make_node { at { path: '/dangling' } type: FILE_TYPE_SYMBOLIC_LINK target: 'shared/new' }");
        prepare("make_node { at { path: '/fifo' } type: FILE_TYPE_FIFO mode: 0666 }");
        set_attribute("/linked", "user.origin", "'here'");
        set_attribute("/acl", "system.posix_acl_access", kPublishedAcl);
        set_attribute("/shared", "system.posix_acl_default", kPublishedAcl);
        set_attribute("/quota", "sandstore.quota.bytes", "'5'");
        prepare("snapshot_directory { at { path: '/quota' } name: 's' }");
    }

    pb::MutationResult apply(const std::string& text) {
        pb::Mutation mutation;
        EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &mutation)) << text;
        return apply(std::move(mutation));
    }
    pb::MutationResult apply(pb::Mutation mutation) {
        if (!mutation.has_open_session()) {
            mutation.set_session_id(1);
            mutation.set_sequence(++sequence_);
            mutation.set_oldest_needed(sequence_);
        }
        pb::Command command;
        command.set_time_us(kStartUs);
        command.set_level(level_);
        *command.mutable_mutation() = std::move(mutation);
        pb::MutationResult result;
        EXPECT_TRUE(result.ParseFromString(state.apply(state.applied_index() + 1, command.SerializeAsString())));
        for (later_steps = 0; state.is_unfinished(); ++later_steps) state.go_on();
        state.files().check_invariants();
        return result;
    }

    pb::StatusCode put_short(const std::string& caller, const std::string& place) {
        return apply(str_cat(caller, "commit_extents {", place, " create: true truncate: true ", kContent, "}"))
            .status()
            .code();
    }
    pb::StatusCode put_long(const std::string& caller, const std::string& path, const std::string& mode) {
        const std::string at = str_cat("at { path: '", path, "' } ");
        const pb::MutationResult upload = apply(str_cat(caller, "lease_file { upload: true ", at, "}"));
        if (upload.status().code() != pb::STATUS_OK) return upload.status().code();
        prepare(str_cat(caller, "commit_extents { at { inode: ", upload.attributes().inode(), " } ", kContent, "}"));
        return apply(str_cat(caller, "publish_file { lease_id: ", upload.lease_id(), " ", at, mode, "}"))
            .status()
            .code();
    }

    // Everything that a user can see of a file, but for its inode number.
    std::string describe(std::string_view path) const {
        pb::Query query;
        *query.mutable_read_extents()->mutable_at() = at(path);
        query.mutable_read_extents()->set_length(100);
        pb::QueryResult result;
        state.answer(query, &result);
        const uint64_t inode = result.attributes().inode();
        result.mutable_attributes()->clear_inode();
        std::string text = result.attributes().DebugString();
        for (const pb::Extent& extent : result.extents()) text += extent.data();
        state.files().attributes().for_each(inode, [&text](const std::string& name, const std::string& value) {
            str_append(&text, " ", name, "=", value);
            return true;
        });
        return text;
    }

    FileState state;
    size_t later_steps = 0;  // Turns that the last entry took after its first.

 private:
    static constexpr std::string_view kContent = "extents { length: 6 data: 'newest' }";

    void prepare(const std::string& text) { EXPECT_EQ(apply(text).status().code(), pb::STATUS_OK) << text; }
    void set_attribute(std::string_view path, std::string_view name, std::string_view value) {
        prepare(str_cat("set_extended_attribute { at { path: '", path, "' } name: '", name, "' value: ", value, " }"));
    }

    const uint32_t level_;
    uint64_t sequence_ = 0;
};

TEST(PublishTest, an_upload_replaces_a_file_exactly_as_a_short_write_does) {
    const std::vector<std::string> paths = {
        "/linked", "/other-name", "/link",       "/dangling",   "/acl",       "/private",   "/set-id",
        "/fifo",   "/shared",     "/shared/new", "/absent/new", "/quota/old", "/quota/new", "/quota/.snapshots/s/old"};
    const std::string user = "caller { uid: 2 gid: 2 exports { path: '/' writable: true } } ";
    const PublishedFiles prepared;
    for (const std::string& caller : {std::string(), user}) {
        for (const std::string mode : {"", "mode: 0640"}) {
            for (const std::string& path : paths) {
                SCOPED_TRACE(str_cat(caller, path, " ", mode));
                PublishedFiles small = prepared;
                PublishedFiles large = prepared;
                EXPECT_EQ(large.put_long(caller, path, mode),
                          small.put_short(caller, str_cat("at { path: '", path, "' } ", mode)));
                for (const std::string& seen : paths) EXPECT_EQ(large.describe(seen), small.describe(seen)) << seen;
            }
        }
    }
}

TEST(PublishTest, all_names_show_the_new_content_from_level_11_on) {
    for (const uint32_t level : {kPublishInPlaceLevel - 1, kPublishInPlaceLevel}) {
        PublishedFiles files(level);
        ASSERT_EQ(files.put_long("", "/linked", ""), pb::STATUS_OK);
        const std::string content = level == kPublishInPlaceLevel ? "newest" : "old";
        EXPECT_TRUE(files.describe("/other-name").ends_with(content + " user.origin=here")) << level;
    }
}

TEST(PublishTest, the_mode_of_a_write_changes_the_mask_of_the_acl) {
    PublishedFiles written;
    ASSERT_EQ(written.put_short("", "at { path: '/acl' } mode: 0640"), pb::STATUS_OK);
    PublishedFiles changed;
    ASSERT_EQ(changed.put_short("", "at { path: '/acl' } then { mode: 0640 }"), pb::STATUS_OK);
    EXPECT_EQ(written.describe("/acl"), changed.describe("/acl"));
}

TEST(PublishTest, a_condition_that_does_not_hold_changes_nothing) {
    PublishedFiles files(feature::kFileConditions);
    const pb::Attributes seen = files.apply("set_attributes { at { path: '/linked' } uid: 7 }").attributes();
    const std::string same_file = str_cat("inode: ", seen.inode());
    const std::string unchanged = str_cat(same_file, " change_time_us: ", seen.change_time_us());
    const auto publish = [&files](std::string_view path, std::string_view condition) {
        const std::string at = str_cat("at { path: '", path, "' }");
        const uint64_t lease = files.apply(str_cat("lease_file { upload: true ", at, " }")).lease_id();
        return files.apply(str_cat("condition { ", condition, " } publish_file { lease_id: ", lease, " ", at, " }"))
            .status()
            .code();
    };
    // All commands have the same time, as those of one batch do.
    EXPECT_EQ(publish("/link", unchanged), pb::STATUS_OK);
    ASSERT_EQ(files.put_short("", "at { path: '/linked' }"), pb::STATUS_OK);
    const std::string before = files.describe("/linked");
    EXPECT_EQ(publish("/linked", unchanged), pb::STATUS_ECANCELED);
    EXPECT_EQ(publish("/linked", ""), pb::STATUS_ECANCELED);
    EXPECT_EQ(publish("/dangling", ""), pb::STATUS_ECANCELED);
    EXPECT_EQ(publish("/private", same_file), pb::STATUS_ECANCELED);
    EXPECT_EQ(publish("/new", same_file), pb::STATUS_ECANCELED);
    for (const char* wrong : {"uid: 8", "gid: 7", "mode: 0600", "quota_bytes: 1", "quota_inodes: 1"}) {
        const std::string text =
            str_cat("condition { ", same_file, " ", wrong, " } set_attributes { at { path: '/linked' } mode: 0 }");
        EXPECT_EQ(files.apply(text).status().code(), pb::STATUS_ECANCELED) << wrong;
    }
    EXPECT_EQ(files.apply("condition {} remove_file { at { path: '/linked' } }").status().code(),
              pb::STATUS_INVALID_ARGUMENT);
    EXPECT_EQ(files.describe("/linked"), before);
    EXPECT_EQ(publish("/new", ""), pb::STATUS_OK);
    EXPECT_EQ(publish("/linked", same_file), pb::STATUS_OK);
}

TEST(PublishTest, a_fragmented_upload_takes_several_turns_and_a_leased_content_stays) {
    PublishedFiles files;
    const pb::MutationResult reader = files.apply("lease_file { at { path: '/linked' } }");
    const pb::MutationResult upload = files.apply("lease_file { upload: true }");
    for (uint64_t part = 0; part < 3; ++part) {
        pb::Mutation write;
        *write.mutable_commit_extents()->mutable_at() = at("", upload.attributes().inode());
        for (uint64_t i = 0; i < 1000; ++i) {
            *write.mutable_commit_extents()->add_extents() = extent((part * 1000 + i) * 2, 1, 1);
        }
        ASSERT_EQ(files.apply(write).status().code(), pb::STATUS_OK);
    }
    const pb::MutationResult published =
        files.apply(str_cat("publish_file { lease_id: ", upload.lease_id(), " at { path: '/linked' } }"));
    EXPECT_EQ(published.attributes().inode(), reader.attributes().inode());
    EXPECT_EQ(published.attributes().stored_bytes(), 3000u);
    EXPECT_EQ(files.later_steps, 2u);

    pb::Query query;
    *query.mutable_read_extents()->mutable_at() = at("", reader.attributes().inode());
    query.mutable_read_extents()->set_content(reader.content());
    query.mutable_read_extents()->set_length(100);
    pb::QueryResult old;
    files.state.answer(query, &old);
    ASSERT_EQ(old.extents_size(), 1);
    EXPECT_EQ(old.extents(0).data(), "old");

    FileStateWriter writer(files.state);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(files.state.applied_index())) << restorer.problem();
    EXPECT_EQ(restorer.state().hash(), files.state.hash());
}

constexpr const char* kCopyOfPrivate =
    "lease_file { upload: true at { path: '/linked' } copy_of { path: '/private' } }";

TEST(SharedUploadTest, copies_many_extents_and_outlives_its_source) {
    PublishedFiles files(kSharedUploadLevel);
    for (int i = 1; i <= 600; ++i) {
        files.apply(str_cat("commit_extents { at { path: '/private' } offset: ", 10'000 * i,
                            " extents { length: 1 data: 'x' } }"));
    }
    files.apply(str_cat("end_lease { lease_id: ", files.apply(kCopyOfPrivate).lease_id(), " }"));
    const pb::MutationResult upload = files.apply(kCopyOfPrivate);
    EXPECT_GT(files.later_steps, 2u);
    files.apply("remove_file { at { path: '/private' } }");

    FileStateWriter writer(files.state);
    FileStateRestorer restorer(test_settings());
    while (!writer.done()) ASSERT_TRUE(restorer.read(writer.next_piece())) << restorer.problem();
    ASSERT_TRUE(restorer.finish(files.state.applied_index())) << restorer.problem();

    const std::string publish = str_cat("publish_file { lease_id: ", upload.lease_id());
    EXPECT_EQ(files.apply(publish + " at { path: '/quota/new' } }").status().code(), pb::STATUS_EDQUOT);
    const pb::Attributes copy = files.apply(publish + " at { path: '/linked' } }").attributes();
    EXPECT_EQ(copy.size(), 6'000'001u);
    EXPECT_EQ(copy.stored_bytes(), 603u);
    EXPECT_EQ(copy.links(), 2u);
}

TEST(SharedUploadTest, needs_read_permission_and_is_ignored_below_its_level) {
    const std::string request =
        str_cat("caller { name: 'u' uid: 2 gid: 2 exports { path: '/' writable: true } } ", kCopyOfPrivate);
    EXPECT_EQ(PublishedFiles(kSharedUploadLevel).apply(request).status().code(), pb::STATUS_EACCES);
    const pb::MutationResult earlier = PublishedFiles(kSharedUploadLevel - 1).apply(request);
    EXPECT_EQ(earlier.status().code(), pb::STATUS_OK);
    EXPECT_EQ(earlier.attributes().size(), 0u);
}

}  // namespace
}  // namespace sandstore
