// What POSIX knows beyond files in directories: links, other nodes, extended attributes, access lists, holes.
#include <algorithm>

#include "actors/fs/posix_acl.h"
#include "fs_fixture.h"

namespace sandstore {
namespace {

constexpr uint32_t kLevel = 4;

class Posix : public NamespaceTest {
 protected:
    pb::StatusCode set_attribute(std::string_view path, std::string_view name, std::string_view value,
                                 bool create = false, bool replace = false) {
        pb::SetExtendedAttribute request;
        *request.mutable_at() = at(path);
        request.set_name(std::string(name));
        request.set_value(std::string(value));
        request.set_create(create);
        request.set_replace(replace);
        return done(files_.set_extended_attribute(request, next_moment()));
    }
    pb::StatusCode remove_attribute(std::string_view path, std::string_view name) {
        pb::SetExtendedAttribute request;
        *request.mutable_at() = at(path);
        request.set_name(std::string(name));
        return done(files_.set_extended_attribute(request, next_moment()));
    }
    std::string attribute(std::string_view path, std::string_view name) {
        pb::GetExtendedAttribute query;
        *query.mutable_at() = at(path);
        query.set_name(std::string(name));
        pb::QueryResult result;
        const Outcome outcome = files_.get_extended_attribute(query, &result);
        return outcome.ok() ? result.value() : std::string(usual_text(outcome.code));
    }
    std::string target(std::string_view path) {
        pb::ReadLink query;
        *query.mutable_at() = at(path);
        pb::QueryResult result;
        return files_.read_link(query, &result).ok() ? result.value() : "";
    }
    pb::StatusCode change_range(std::string_view path, pb::RangeChange change, uint64_t offset, uint64_t length) {
        pb::ChangeRange request;
        *request.mutable_at() = at(path);
        request.set_change(change);
        request.set_offset(offset);
        request.set_length(length);
        return done(files_.change_range(request, next_moment(), fresh_result()));
    }
    pb::StatusCode exchange(std::string_view from, std::string_view to) {
        pb::Rename request;
        *request.mutable_from() = at(from);
        *request.mutable_to() = at(to);
        request.set_exchange(true);
        return done(files_.rename(request, next_moment(), fresh_result()));
    }
};

// --- Symbolic links --------------------------------------------------------------------------------------------------

TEST_F(Posix, symbolic_links_lead_on) {
    ASSERT_EQ(mkdir("/a/b", true), pb::STATUS_OK);
    ASSERT_EQ(create("/a/b/file"), pb::STATUS_OK);
    ASSERT_EQ(symlink("a/b", "/relative"), pb::STATUS_OK);
    ASSERT_EQ(symlink("/a/b/", "/a/absolute"), pb::STATUS_OK);
    ASSERT_EQ(symlink("../b/./file", "/a/b/itself"), pb::STATUS_OK);
    const uint64_t file = stat("/a/b/file").inode();
    EXPECT_EQ(stat("/relative/file").inode(), file);
    EXPECT_EQ(stat("/a/absolute/file").inode(), file);
    EXPECT_EQ(stat("/a/b/itself").inode(), file);
    EXPECT_EQ(target("/a/b/itself"), "../b/./file");
    EXPECT_EQ(target("/a/b/file"), "");
}

TEST_F(Posix, the_root_is_above_itself) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    ASSERT_EQ(symlink("../../../file", "/link"), pb::STATUS_OK);
    ASSERT_EQ(symlink("..", "/up"), pb::STATUS_OK);
    EXPECT_EQ(stat("/link").inode(), stat("/file").inode());
    EXPECT_EQ(stat("/up").inode(), kRootInode);
}

TEST_F(Posix, a_circle_of_links_ends) {
    ASSERT_EQ(symlink("b", "/a"), pb::STATUS_OK);
    ASSERT_EQ(symlink("a", "/b"), pb::STATUS_OK);
    EXPECT_EQ(stat_code("/a"), pb::STATUS_ELOOP);
    EXPECT_EQ(stat_code("/a/b"), pb::STATUS_ELOOP);
    EXPECT_EQ(remove("/a"), pb::STATUS_OK) << "a link is removed, not where it leads";
    EXPECT_EQ(stat_code("/b"), pb::STATUS_ENOENT);
}

TEST_F(Posix, a_file_is_made_where_a_link_leads) {
    ASSERT_EQ(mkdir("/d"), pb::STATUS_OK);
    ASSERT_EQ(symlink("d/new", "/link"), pb::STATUS_OK);
    EXPECT_EQ(create("/link", true), pb::STATUS_EEXIST);
    EXPECT_EQ(mkdir("/link"), pb::STATUS_EEXIST);
    EXPECT_EQ(create("/link"), pb::STATUS_OK);
    EXPECT_TRUE(exists("/d/new"));
    EXPECT_EQ(target("/link"), "d/new");
}

TEST_F(Posix, a_link_itself_is_looked_at_where_nobody_shall_follow) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    ASSERT_EQ(symlink("file", "/link"), pb::STATUS_OK);
    pb::Stat query;
    *query.mutable_at() = at("/link");
    query.mutable_at()->set_no_follow(true);
    pb::QueryResult result;
    ASSERT_TRUE(files_.stat(query, &result).ok());
    EXPECT_EQ(result.attributes().type(), pb::FILE_TYPE_SYMBOLIC_LINK);
    EXPECT_EQ(result.attributes().size(), 4u);
    pb::ReadExtents read;
    *read.mutable_at() = query.at();
    EXPECT_EQ(files_.read_extents(read, &result).code, pb::STATUS_ELOOP);
}

// --- Hard links ------------------------------------------------------------------------------------------------------

TEST_F(Posix, a_file_has_several_names) {
    ASSERT_EQ(create("/one"), pb::STATUS_OK);
    ASSERT_EQ(apply(commit("/one", 0, {extent(0, 10, 1)})), pb::STATUS_OK);
    ASSERT_EQ(mkdir("/d"), pb::STATUS_OK);
    ASSERT_EQ(link("/one", "/d/two"), pb::STATUS_OK);
    EXPECT_EQ(stat("/d/two").inode(), stat("/one").inode());
    EXPECT_EQ(stat("/one").links(), 2u);
    EXPECT_EQ(rename("/one", "/d/two"), pb::STATUS_OK) << "two names of one file: nothing happens";
    EXPECT_TRUE(exists("/one"));
    ASSERT_EQ(remove("/one"), pb::STATUS_OK);
    EXPECT_EQ(stat("/d/two").links(), 1u);
    EXPECT_EQ(stat("/d/two").size(), 10u);
    ASSERT_EQ(remove("/d/two"), pb::STATUS_OK);
    EXPECT_EQ(files_.inode_count(), 2u);
}

TEST_F(Posix, what_has_no_other_name) {
    ASSERT_EQ(mkdir("/d"), pb::STATUS_OK);
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    EXPECT_EQ(link("/d", "/e"), pb::STATUS_EPERM);
    EXPECT_EQ(link("/nothing", "/e"), pb::STATUS_ENOENT);
    EXPECT_EQ(link("/file", "/d"), pb::STATUS_EEXIST);
    ASSERT_EQ(symlink("file", "/link"), pb::STATUS_OK);
    ASSERT_EQ(link("/link", "/link2"), pb::STATUS_OK);
    EXPECT_EQ(target("/link2"), "file") << "the link has another name, not the file";
}

// --- Renaming --------------------------------------------------------------------------------------------------------

TEST_F(Posix, two_names_change_places) {
    ASSERT_EQ(mkdir("/a/deep", true), pb::STATUS_OK);
    ASSERT_EQ(mkdir("/b"), pb::STATUS_OK);
    ASSERT_EQ(create("/b/file"), pb::STATUS_OK);
    const uint64_t deep = stat("/a/deep").inode();
    const uint64_t file = stat("/b/file").inode();
    ASSERT_EQ(exchange("/a/deep", "/b/file"), pb::STATUS_OK);
    EXPECT_EQ(stat("/b/file").inode(), deep);
    EXPECT_EQ(stat("/a/deep").inode(), file);
    EXPECT_EQ(exchange("/a", "/nothing"), pb::STATUS_ENOENT);
    EXPECT_EQ(exchange("/b/file", "/b"), pb::STATUS_EINVAL) << "into itself";
    EXPECT_EQ(exchange("/b", "/b/file"), pb::STATUS_EINVAL);
}

// --- Attributes ------------------------------------------------------------------------------------------------------

TEST_F(Posix, extended_attributes_have_a_total_limit_only_while_the_state_must_fit_in_memory) {
    level_ = 12;
    for (int file = 0; file < 20; ++file) ASSERT_EQ(create("/" + std::to_string(file)), pb::STATUS_OK);
    pb::SetExtendedAttribute request;
    request.set_value(std::string(kAttributeValueBytesMax, 'v'));
    int count = 0;
    do {
        *request.mutable_at() = at("/" + std::to_string(++count % 20));
        request.set_name("user." + std::to_string(count));
    } while (files_.set_extended_attribute(request, next_moment()).ok());
    EXPECT_EQ(count, 4096);
    level_ = 13;
    EXPECT_TRUE(files_.set_extended_attribute(request, next_moment()).ok());
}

TEST_F(Posix, extended_attributes) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    EXPECT_FALSE(stat("/file").extended());
    EXPECT_EQ(set_attribute("/file", "user.b", "2", false, true), pb::STATUS_ENODATA);
    ASSERT_EQ(set_attribute("/file", "user.b", "2"), pb::STATUS_OK);
    ASSERT_EQ(set_attribute("/file", "user.a", "", true), pb::STATUS_OK);
    EXPECT_EQ(set_attribute("/file", "user.a", "1", true), pb::STATUS_EEXIST);
    EXPECT_TRUE(stat("/file").extended());
    EXPECT_EQ(attribute("/file", "user.b"), "2");
    pb::ListExtendedAttributes query;
    *query.mutable_at() = at("/file");
    pb::QueryResult result;
    ASSERT_TRUE(files_.list_extended_attributes(query, &result).ok());
    EXPECT_EQ(std::vector<std::string>(result.names().begin(), result.names().end()),
              (std::vector<std::string>{"user.a", "user.b"}));
    ASSERT_EQ(remove_attribute("/file", "user.b"), pb::STATUS_OK);
    EXPECT_EQ(remove_attribute("/file", "user.b"), pb::STATUS_ENODATA);
    EXPECT_EQ(attribute("/file", "user.b"), "No data available");
    ASSERT_EQ(remove("/file"), pb::STATUS_OK);
}

TEST_F(Posix, what_is_made_in_a_directory_of_a_group_is_of_that_group) {
    ASSERT_EQ(mkdir("/shared", false, 02775), pb::STATUS_OK);
    pb::SetAttributes group;
    *group.mutable_at() = at("/shared");
    group.set_gid(7);
    ASSERT_EQ(done(files_.set_attributes(group, next_moment(), fresh_result())), pb::STATUS_OK);
    Occasion when = next_moment();
    when.level = kLevel;
    pb::MakeDirectory below;
    *below.mutable_at() = at("/shared/below");
    below.set_mode(0755);
    ASSERT_EQ(done(files_.make_directory(below, when, fresh_result())), pb::STATUS_OK);
    EXPECT_EQ(stat("/shared/below").gid(), 7u);
    EXPECT_EQ(stat("/shared/below").mode(), 02755u);
    *below.mutable_at() = at("/shared/before");
    ASSERT_EQ(done(files_.make_directory(below, next_moment(), fresh_result())), pb::STATUS_OK);
    EXPECT_EQ(stat("/shared/before").gid(), 100u) << "logs of earlier levels go on as they did";
}

std::string acl(std::initializer_list<std::array<uint32_t, 3>> entries) {
    std::string bytes("\2\0\0\0", 4);
    for (const auto& [tag, rights, id] : entries) {
        for (const uint32_t small : {tag, rights}) bytes.append({static_cast<char>(small), '\0'});
        for (int i = 0; i < 4; ++i) bytes.push_back(static_cast<char>(id >> (8 * i)));
    }
    return bytes;
}
constexpr uint32_t kNobody = UINT32_MAX;

TEST_F(Posix, an_access_list_and_the_mode_say_the_same) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    const std::string name(AttributeTable::kAccessAcl);
    const std::string list = acl({{1, 7, kNobody}, {2, 6, 1000}, {4, 5, kNobody}, {16, 6, kNobody}, {32, 0, kNobody}});
    ASSERT_EQ(set_attribute("/file", name, list), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").mode(), 0760u) << "the mask stands for the group";
    pb::SetAttributes mode;
    *mode.mutable_at() = at("/file");
    mode.set_mode(0640);
    ASSERT_EQ(done(files_.set_attributes(mode, next_moment(), fresh_result())), pb::STATUS_OK);
    EXPECT_EQ(attribute("/file", name),
              acl({{1, 6, kNobody}, {2, 6, 1000}, {4, 5, kNobody}, {16, 4, kNobody}, {32, 0, kNobody}}));
    EXPECT_EQ(set_attribute("/file", name, "nonsense"), pb::STATUS_EINVAL);
    ASSERT_EQ(set_attribute("/file", name, acl({{1, 6, kNobody}, {4, 4, kNobody}, {32, 4, kNobody}})), pb::STATUS_OK);
    EXPECT_EQ(attribute("/file", name), "No data available") << "the mode says all of it";
    EXPECT_EQ(stat("/file").mode(), 0644u);
}

TEST_F(Posix, a_default_list_goes_on_to_what_is_made_below) {
    ASSERT_EQ(mkdir("/d"), pb::STATUS_OK);
    const std::string list = acl({{1, 7, kNobody}, {2, 7, 1000}, {4, 5, kNobody}, {16, 7, kNobody}, {32, 0, kNobody}});
    ASSERT_EQ(set_attribute("/d", AttributeTable::kDefaultAcl, list), pb::STATUS_OK);
    pb::CreateFile request;
    *request.mutable_at() = at("/d/file");
    request.set_mode(0666);
    Occasion when = next_moment();
    when.umask = 077;
    ASSERT_EQ(done(files_.create_file(request, when, fresh_result())), pb::STATUS_OK);
    EXPECT_EQ(stat("/d/file").mode(), 0660u) << "the list counts, not the umask";
    EXPECT_EQ(attribute("/d/file", AttributeTable::kAccessAcl),
              acl({{1, 6, kNobody}, {2, 7, 1000}, {4, 5, kNobody}, {16, 6, kNobody}, {32, 0, kNobody}}));
    ASSERT_EQ(mkdir("/d/below"), pb::STATUS_OK);
    EXPECT_EQ(attribute("/d/below", AttributeTable::kDefaultAcl), list);
    EXPECT_EQ(set_attribute("/d/file", AttributeTable::kDefaultAcl, list), pb::STATUS_EACCES);
}

TEST_F(Posix, times_to_the_nanosecond) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    pb::SetAttributes times;
    *times.mutable_at() = at("/file");
    times.set_modify_time_us(5);
    times.set_modify_time_rest_ns(999);
    times.set_access_time_now(true);
    ASSERT_EQ(done(files_.set_attributes(times, next_moment(), fresh_result())), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").modify_time_us(), 5u);
    EXPECT_EQ(stat("/file").modify_time_rest_ns(), 999u);
    EXPECT_EQ(stat("/file").access_time_us(), now_us());
    ASSERT_EQ(truncate("/file", 1), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").modify_time_rest_ns(), 0u);
}

// --- Holes -----------------------------------------------------------------------------------------------------------

TEST_F(Posix, ranges_become_holes_and_files_grow) {
    ASSERT_EQ(create("/file"), pb::STATUS_OK);
    ASSERT_EQ(apply(commit("/file", 0, {extent(0, 100, 1)})), pb::STATUS_OK);
    ASSERT_EQ(change_range("/file", pb::RANGE_PUNCH, 20, 30), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").size(), 100u);
    EXPECT_EQ(stat("/file").stored_bytes(), 70u);
    const pb::QueryResult read = this->read("/file", 0, 100);
    ASSERT_EQ(read.extents_size(), 2);
    EXPECT_EQ(read.extents(1).offset(), 50u);
    EXPECT_EQ(read.extents(1).chunk_offset(), 50u);
    ASSERT_EQ(change_range("/file", pb::RANGE_ZERO, 90, 30), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").size(), 120u);
    ASSERT_EQ(change_range("/file", pb::RANGE_RESERVE, 0, 200), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").size(), 200u);
    ASSERT_EQ(change_range("/file", pb::RANGE_PUNCH, 0, 1000), pb::STATUS_OK);
    EXPECT_EQ(stat("/file").size(), 200u);
    EXPECT_EQ(stat("/file").stored_bytes(), 0u);
}

}  // namespace
}  // namespace sandstore
