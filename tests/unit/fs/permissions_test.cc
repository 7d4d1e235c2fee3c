// What callers may do with files, decided by the state; and the identities in it.
#include "actors/fs/permissions.h"

#include <google/protobuf/text_format.h>

#include "actors/log/little_endian.h"
#include "actors/state/state_restorer.h"
#include "actors/state/state_writer.h"
#include "random_commands.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

constexpr pb::StatusCode kOk = pb::STATUS_OK, kAccess = pb::STATUS_EACCES, kPerm = pb::STATUS_EPERM,
                         kReadOnly = pb::STATUS_EROFS;

template <typename Proto>
Proto parsed(const std::string& text) {
    Proto message;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &message)) << text;
    return message;
}

struct Who {
    uint64_t session;
    std::string caller;
};
const std::string kAll = " exports { path: '/' writable: true }";
const Who kRoot{1, "unchecked: true"};
const Who kAda{2, "uid: 1 gid: 1 groups: 50" + kAll};
const Who kBob{3, "uid: 2 gid: 2" + kAll};

// "/a", or "#7" for an inode.
std::string place(std::string_view path, std::string_view field = "at") {
    return path.starts_with('#') ? str_cat(field, " { inode: ", path.substr(1), " } ")
                                 : str_cat(field, " { path: '", path, "' } ");
}

class Rights : public testing::Test {
 protected:
    Rights() {
        state_.configure(test_settings());
        for (int i = 0; i < 3; i++) apply(parsed<pb::Mutation>("open_session {}"));
        directory("/ada", "uid: 1 gid: 1 mode: 0700");
        directory("/tmp", "mode: 01777");
        directory("/open", "mode: 0777");
    }

    pb::StatusCode apply(const pb::Mutation& mutation) {
        pb::Command command;
        command.set_time_us(kStartUs);
        command.set_level(level_);
        *command.mutable_mutation() = mutation;
        command.mutable_mutation()->set_storage_access(access_);
        EXPECT_TRUE(
            result_.ParseFromString(apply_whole(state_, state_.applied_index() + 1, command.SerializeAsString())));
        state_.files().check_invariants();
        return result_.status().code();
    }
    pb::Mutation by(const Who& who, const std::string& text) {
        return parsed<pb::Mutation>(
            str_cat("session_id: ", who.session, " sequence: ", ++sequence_, " caller {", who.caller, "} ", text));
    }
    pb::StatusCode change(const Who& who, std::string_view what, std::string_view path, std::string_view more = "") {
        return apply(by(who, str_cat(what, " {", place(path), more, "}")));
    }
    pb::StatusCode between(const Who& who, std::string_view what, std::string_view from, std::string_view to) {
        return apply(by(who, str_cat(what, " {", place(from, "from"), place(to, "to"), "}")));
    }
    pb::StatusCode ask(const Who& who, std::string_view what, std::string_view path, std::string_view more = "") {
        answer_.Clear();
        state_.answer(parsed<pb::Query>(str_cat("session_id: ", who.session, " caller {", who.caller, "} ", what, " {",
                                                place(path), more, "}")),
                      &answer_);
        return answer_.status().code();
    }
    pb::StatusCode read(const Who& who, std::string_view path) { return ask(who, "read_extents", path, "length: 9"); }
    pb::StatusCode write(const Who& who, std::string_view path, std::string_view more = "") {
        return change(who, "commit_extents", path, str_cat("create: true extents { length: 1 data: 'x' } ", more));
    }
    pb::StatusCode set(const Who& who, std::string_view path, std::string_view what) {
        return change(who, "set_attributes", path, what);
    }
    pb::StatusCode upload(const Who& who, std::string_view path) {
        const pb::StatusCode leased = change(who, "lease_file", path, "upload: true");
        return leased != kOk ? leased : change(who, "publish_file", path, str_cat("lease_id: ", result_.lease_id()));
    }
    std::string made() const { return str_cat("#", result_.attributes().inode()); }
    std::string directory(std::string_view path, std::string_view attributes) {
        EXPECT_EQ(change(kRoot, "make_directory", path), kOk);
        EXPECT_EQ(set(kRoot, path, attributes), kOk);
        return made();
    }
    std::string file(std::string_view path, std::string_view attributes) {
        EXPECT_EQ(write(kRoot, path, str_cat("then {", attributes, "}")), kOk);
        return made();
    }
    // user::rw-, user:2:RIGHTS, group::---, mask::rw-, other::r--
    pb::StatusCode name_bob_in_acl(const Who& who, std::string_view path, uint16_t rights) {
        pb::Mutation mutation =
            by(who, str_cat("set_extended_attribute {", place(path), "name: 'system.posix_acl_access' }"));
        std::string* bytes = mutation.mutable_set_extended_attribute()->mutable_value();
        append_integer<uint32_t>(bytes, 2);
        for (const auto& [tag, bits] : {std::pair<uint16_t, uint16_t>{1, 6}, {2, rights}, {4, 0}, {16, 6}, {32, 4}}) {
            append_integer<uint16_t>(bytes, tag);
            append_integer<uint16_t>(bytes, bits);
            append_integer<uint32_t>(bytes, 2);
        }
        return apply(mutation);
    }
    void expect_snapshot_restores() {
        const auto writer = state_.freeze();
        const auto restorer = state_.restorer(test_settings());
        while (!writer->done()) ASSERT_TRUE(restorer->read(writer->next_piece())) << restorer->problem();
        ASSERT_TRUE(restorer->finish(state_.applied_index())) << restorer->problem();
        EXPECT_EQ(restorer->take()->hash(), state_.hash());
        EXPECT_EQ(state_.walk_hash(), state_.hash());
    }

    FileState state_;
    pb::MutationResult result_;
    pb::QueryResult answer_;
    uint64_t sequence_ = 0;
    uint32_t level_ = kIdentitiesLevel;
    pb::StorageAccess access_ = pb::STORAGE_ACCESS_DEFAULT;
};

TEST_F(Rights, the_uid_that_a_client_names_is_not_believed) {
    EXPECT_EQ(apply(by(kBob, "uid: 1 create_file { at { path: '/ada/f' } }")), kAccess);
    EXPECT_EQ(apply(by(kBob, "uid: 1 gid: 1 create_file { at { path: '/tmp/f' } }")), kOk);
    EXPECT_EQ(result_.attributes().uid(), 2u);
    EXPECT_EQ(result_.attributes().gid(), 2u);
    EXPECT_EQ(write(kBob, "/tmp/g", "then { uid: 0 mode: 04755 }"), kPerm);
}

TEST_F(Rights, one_class_of_the_mode_counts_and_only_that) {
    for (uint32_t mode = 0; mode <= 0777; mode += 2) {
        file("/f", str_cat("uid: 2 gid: 50 mode: ", mode));
        for (const auto& [who, shift] : {std::pair{kBob, 6}, {kAda, 3}, {Who{2, "uid: 9 gid: 9" + kAll}, 0}}) {
            EXPECT_EQ(read(who, "/f"), (mode >> shift & 4) != 0 ? kOk : kAccess) << mode;
            EXPECT_EQ(write(who, "/f"), (mode >> shift & 2) != 0 ? kOk : kAccess) << mode;
        }
    }
}

TEST_F(Rights, an_acl_gives_and_takes_within_its_mask_and_outlasts_an_upload) {
    file("/f", "uid: 1 mode: 0600");
    EXPECT_EQ(name_bob_in_acl(kBob, "/f", 6), kPerm);
    ASSERT_EQ(name_bob_in_acl(kAda, "/f", 6), kOk);
    EXPECT_EQ(write(kBob, "/f"), kOk);
    ASSERT_EQ(set(kAda, "/f", "mode: 0644"), kOk);
    EXPECT_EQ(write(kBob, "/f"), kAccess);
    ASSERT_EQ(name_bob_in_acl(kAda, "/f", 0), kOk);
    EXPECT_EQ(read(kBob, "/f"), kAccess);
    ASSERT_EQ(upload(kAda, "/f"), kOk);
    EXPECT_EQ(read(kBob, "/f"), kAccess);
}

TEST_F(Rights, a_guessed_inode_or_a_link_leads_no_further_than_a_path) {
    const std::string inner = directory("/ada/d", "mode: 0777");
    const std::string secret = file("/ada/d/f", "mode: 0666");
    ASSERT_EQ(change(kBob, "make_node", "/tmp/l", "type: FILE_TYPE_SYMBOLIC_LINK target: '../ada/d/f'"), kOk);
    for (const std::string& way :
         {secret, inner, std::string("/ada/d/f"), std::string("/tmp/l"), std::string("/ada/no/such")}) {
        EXPECT_EQ(ask(kBob, "stat", way), kAccess) << way;
        EXPECT_EQ(write(kBob, way), kAccess) << way;
        EXPECT_EQ(change(kBob, "make_directory", way, "parents: true"), kAccess) << way;
    }
    EXPECT_EQ(between(kBob, "link_file", secret, "/tmp/mine"), kAccess);
    EXPECT_EQ(between(kBob, "copy_tree", inner, "/tmp/mine"), kAccess);
    ASSERT_EQ(between(kAda, "link_file", secret, "/tmp/shared"), kOk);
    EXPECT_EQ(read(kBob, secret), kOk);
}

TEST_F(Rights, a_removed_file_stays_open_to_those_who_could_come_to_it) {
    ASSERT_EQ(apply(by(kAda, "keep_files {}")), kOk);
    const std::string secret = file("/ada/f", "mode: 0666");
    ASSERT_EQ(change(kAda, "remove_file", "/ada/f"), kOk);
    EXPECT_EQ(write(kAda, secret), kOk);
    EXPECT_EQ(read(kBob, secret), kAccess);
    expect_snapshot_restores();
}

TEST_F(Rights, an_owner_goes_on_writing_to_what_they_opened_whatever_its_mode) {
    ASSERT_EQ(change(kAda, "create_file", "/ada/f", "mode: 0444"), kOk);
    EXPECT_EQ(write(kAda, made()), kOk);
    EXPECT_EQ(write(kAda, "/ada/f"), kAccess);
}

TEST_F(Rights, in_a_sticky_directory_names_are_their_owners) {
    file("/tmp/a", "uid: 1 mode: 0666");
    file("/tmp/b", "uid: 2");
    EXPECT_EQ(change(kBob, "remove_file", "/tmp/a"), kPerm);
    EXPECT_EQ(change(kBob, "remove_tree", "/tmp/a"), kPerm);
    EXPECT_EQ(between(kBob, "rename", "/tmp/a", "/tmp/c"), kPerm);
    EXPECT_EQ(between(kBob, "rename", "/tmp/b", "/tmp/a"), kPerm);
    EXPECT_EQ(between(kAda, "rename", "/tmp/a", "/open/a"), kOk);
    EXPECT_EQ(change(kBob, "remove_file", "/open/a"), kOk);
}

TEST_F(Rights, attributes_are_for_the_owner_and_owners_for_root) {
    file("/f", "uid: 1 gid: 7 mode: 0666");
    for (const char* what : {"mode: 0777", "uid: 2", "gid: 2", "modify_time_us: 1", "copies: 1"})
        EXPECT_EQ(set(kBob, "/f", what), kPerm) << what;
    EXPECT_EQ(write(kBob, "/f", "mode: 0777"), kPerm);
    EXPECT_EQ(set(kBob, "/f", "modify_time_now: true"), kOk);
    for (const char* what : {"uid: 2", "gid: 2", "mode: 02755"}) EXPECT_EQ(set(kAda, "/f", what), kPerm) << what;
    EXPECT_EQ(set(kAda, "/f", "gid: 50"), kOk);
    EXPECT_EQ(change(kAda, "set_extended_attribute", "/f", "name: 'security.capability' value: 'x'"), kPerm);
    EXPECT_EQ(change(kAda, "make_node", "/ada/disk", "type: FILE_TYPE_BLOCK_DEVICE"), kPerm);
}

TEST_F(Rights, whoever_writes_to_a_program_of_root_does_not_become_root) {
    file("/f", "mode: 04777");
    ASSERT_EQ(write(kBob, "/f", "then { at { path: 'to fail after the write' } }"), kOk);
    EXPECT_EQ(result_.attributes().mode(), 0777u);
    file("/f", "mode: 04777");
    ASSERT_EQ(upload(kBob, "/f"), kOk);
    EXPECT_EQ(result_.attributes().mode(), 0777u);
}

TEST_F(Rights, nothing_is_seen_beyond_the_exports_and_the_nearest_one_counts) {
    directory("/open/a", "mode: 0777");
    directory("/open/a/ro", "mode: 0777");
    const std::string kept = file("/open/a/ro/f", "uid: 2 mode: 0666");
    const std::string outside = file("/tmp/f", "mode: 0666");
    const Who bob{3, "uid: 2 exports { path: '/open' writable: true } exports { path: '/open/a/ro' }"};
    EXPECT_EQ(ask(bob, "stat", "/"), kOk);
    EXPECT_EQ(ask(bob, "list_directory", "/"), kAccess);
    for (const char* path : {"/tmp", "/none", "/none/f", outside.c_str()})
        EXPECT_EQ(ask(bob, "stat", path), kAccess) << path;
    EXPECT_EQ(write(bob, "/open/f"), kOk);
    EXPECT_EQ(read(bob, kept), kOk);
    EXPECT_EQ(write(bob, kept), kReadOnly);
    EXPECT_EQ(between(bob, "link_file", kept, "/open/way"), kReadOnly);
    EXPECT_EQ(between(bob, "rename", "/open/a", "/open/b"), kPerm);
    EXPECT_EQ(change(bob, "remove_tree", "/open/a"), kPerm);
}

TEST_F(Rights, who_is_squashed_is_nobody) {
    file("/ada/f", "uid: 1 mode: 0600");
    EXPECT_EQ(read({2, "uid: 0" + kAll}, "/ada/f"), kOk);
    for (const Who& who : {Who{2, "uid: 0 root_squash: true" + kAll},
                           Who{2, "uid: 1 exports { path: '/' writable: true squash: true }"}}) {
        EXPECT_EQ(read(who, "/ada/f"), kAccess);
        ASSERT_EQ(upload(who, str_cat("/tmp/", sequence_)), kOk);
        EXPECT_EQ(result_.attributes().uid(), kNobody);
    }
}

TEST_F(Rights, a_trusted_host_acts_for_its_users_and_with_root_squash_not_for_root) {
    const Who host{2, "uid: 9 trusted_host: true root_squash: true" + kAll};
    file("/shadow", "mode: 0640");
    ASSERT_EQ(apply(by(host, "uid: 1 create_file { at { path: '/ada/f' } }")), kOk);
    EXPECT_EQ(result_.attributes().uid(), 1u);
    EXPECT_EQ(set(host, "/ada/f", "uid: 0"), kPerm);
    EXPECT_EQ(read(host, "/shadow"), kAccess);
    EXPECT_EQ(read({2, "uid: 9 trusted_host: true" + kAll}, "/shadow"), kOk);
}

TEST_F(Rights, a_lease_and_its_upload_are_their_session_s) {
    ASSERT_EQ(change(kAda, "lease_file", "/tmp/f", "upload: true"), kOk);
    const std::string inode = made(), lease = str_cat("lease_id: ", result_.lease_id());
    EXPECT_EQ(write(kAda, inode), kOk);
    EXPECT_EQ(read(kBob, inode), kAccess);
    EXPECT_EQ(change(kBob, "publish_file", "/tmp/stolen", lease), kPerm);
    EXPECT_EQ(apply(by(kBob, str_cat("end_lease {", lease, "}"))), kPerm);
    EXPECT_EQ(change(kAda, "publish_file", "/f", lease), kAccess);
    ASSERT_EQ(change(kAda, "publish_file", "/ada/f", lease), kOk);

    ASSERT_EQ(change(kAda, "lease_file", "/ada/f"), kOk);
    const std::string content = str_cat("content: ", result_.content());
    ASSERT_EQ(change(kAda, "remove_file", "/ada/f"), kOk);
    EXPECT_EQ(ask(kAda, "read_extents", inode, content), kOk);
    EXPECT_EQ(ask(kBob, "read_extents", inode, content), pb::STATUS_ESTALE);
}

TEST_F(Rights, a_tree_at_once_needs_what_its_names_need_one_by_one) {
    directory("/ada/t", "uid: 1 mode: 0755");
    directory("/ada/t/d", "mode: 0755");
    file("/ada/t/d/f", "uid: 1");
    EXPECT_EQ(change(kAda, "remove_tree", "/ada/t"), kAccess);
    EXPECT_EQ(between(kAda, "copy_tree", "/ada/t", "/ada/c"), kPerm);
    ASSERT_EQ(set(kRoot, "/ada/t/d", "uid: 1"), kOk);
    EXPECT_EQ(between(kAda, "copy_tree", "/ada/t", "/open/c"), kOk);
    EXPECT_EQ(change(kAda, "remove_tree", "/ada/t"), kOk);
    EXPECT_EQ(change(kBob, "snapshot_directory", "/open/c", "name: 's'"), kPerm);
    EXPECT_EQ(change(kAda, "snapshot_directory", "/open/c", "name: 's'"), kOk);
    EXPECT_EQ(change(kBob, "remove_tree", "/open/c/.snapshots/s"), kPerm);
    EXPECT_EQ(change(kAda, "remove_tree", "/open/c/.snapshots/s"), kOk);
}

TEST_F(Rights, a_removed_file_stays_in_its_export_when_its_directory_is_gone_too) {
    ASSERT_EQ(apply(by(kAda, "keep_files {}")), kOk);
    directory("/open/d", "mode: 0700");
    const std::string secret = file("/open/d/f", "uid: 1 mode: 0644");
    ASSERT_EQ(change(kRoot, "remove_file", "/open/d/f"), kOk);
    ASSERT_EQ(change(kRoot, "remove_directory", "/open/d"), kOk);
    EXPECT_EQ(read({2, "trusted_host: true exports { path: '/open' }"}, secret), kOk);
    EXPECT_EQ(read({2, "uid: 0 exports { path: '/tmp' }"}, secret), kAccess);
    EXPECT_EQ(read(kBob, secret), kAccess);
}

TEST_F(Rights, a_snapshot_is_not_written_to_by_inode_nor_a_way_around_a_squash) {
    file("/ada/f", "uid: 1 mode: 0600");
    ASSERT_EQ(change(kRoot, "snapshot_directory", "/", "name: 's'"), kOk);
    ASSERT_EQ(read(kAda, "/.snapshots/s/ada/f"), kOk);
    const std::string frozen = str_cat("#", answer_.attributes().inode());
    EXPECT_EQ(write(kRoot, frozen), kReadOnly);
    EXPECT_EQ(change(kAda, "replace_extents", frozen, "extent {" + extent(0, 1, 1).ShortDebugString() + "}"),
              kReadOnly);
    EXPECT_EQ(read({2, kAda.caller + " exports { path: '/ada' squash: true }"}, frozen), kAccess);
}

TEST_F(Rights, a_trash_is_as_sticky_as_its_directory_and_whatever_is_done_in_it_is_survived) {
    const auto keep_house = [](FileState& state) {
        pb::Command command;
        command.set_housekeeping(true);
        apply_whole(state, state.applied_index() + 1, command.SerializeAsString());
        state.files().check_invariants();
    };
    file("/open/f", "uid: 1");
    ASSERT_EQ(change(kAda, "remove_file", "/open/f", "keep_us: 1000000"), kOk);
    ASSERT_EQ(ask(kAda, "list_directory", "/open/.trash"), kOk);
    const std::string kept = "/open/.trash/" + answer_.entries(0).name();
    ASSERT_EQ(set(kRoot, "/open", "mode: 01777"), kOk);
    EXPECT_EQ(between(kBob, "rename", kept, "/open/mine"), kPerm);

    ASSERT_EQ(upload(kAda, "/open/.trash/due~1-1"), kOk);
    keep_house(state_);  // As a replica does that has it from a snapshot.
    EXPECT_EQ(ask(kAda, "stat", "/open/.trash/due~1-1"), pb::STATUS_ENOENT);

    ASSERT_EQ(between(kAda, "rename", kept, "/open/.trash/due~1-1"), kOk);
    ASSERT_EQ(change(kRoot, "remove_tree", "/open/.trash"), kOk);
    expect_snapshot_restores();
    keep_house(state_);
    expect_snapshot_restores();
}

class ReservedNames : public Rights {
 protected:
    static constexpr std::string_view kKeep = "keep_us: 3600000000";

    ReservedNames() { level_ = kReservedNamesLevel; }

    void set_quota(std::string_view path, std::string_view name, std::string_view value) {
        EXPECT_EQ(change(kRoot, "set_extended_attribute", path, str_cat("name: '", name, "' value: '", value, "'")),
                  kOk);
    }
    std::string first_in(const std::string& trash) {
        EXPECT_EQ(ask(kRoot, "list_directory", trash), kOk);
        return str_cat(trash, "/", answer_.entries().empty() ? "" : answer_.entries(0).name());
    }
};

TEST_F(ReservedNames, only_a_directory_s_owner_creates_them) {
    file("/tmp/f", "uid: 2");
    for (const char* path : {"/tmp/.trash", "/tmp/.snapshots"}) {
        EXPECT_EQ(change(kBob, "make_directory", path), kPerm);
        EXPECT_EQ(change(kBob, "make_directory", str_cat(path, "/a"), "parents: true"), kPerm);
        EXPECT_EQ(change(kBob, "create_file", path), kPerm);
        EXPECT_EQ(change(kBob, "make_node", path, "type: FILE_TYPE_SYMBOLIC_LINK target: 'f'"), kPerm);
        EXPECT_EQ(write(kBob, path), kPerm);
        EXPECT_EQ(upload(kBob, path), kPerm);
        for (const char* what : {"rename", "link_file", "copy_tree"})
            EXPECT_EQ(between(kBob, what, "/tmp/f", path), kPerm);
    }
    EXPECT_EQ(change(kAda, "make_directory", "/ada/.trash"), kOk);
}

TEST_F(ReservedNames, a_removal_that_the_trash_cannot_take_removes_nothing) {
    directory("/ada/d", "uid: 1 mode: 0700");
    file("/ada/d/f", "uid: 1");
    file("/ada/f", "uid: 1");
    file("/ada/.trash", "uid: 1");
    for (const Who& who : {kAda, kRoot}) {
        EXPECT_EQ(change(who, "remove_file", "/ada/f", kKeep), kPerm);
        EXPECT_EQ(change(who, "remove_tree", "/ada/d", kKeep), kPerm);
    }
    ASSERT_EQ(change(kAda, "remove_file", "/ada/d/f", kKeep), kOk);
    EXPECT_EQ(change(kAda, "remove_directory", "/ada/d", kKeep), kPerm);
    EXPECT_EQ(read(kAda, first_in("/ada/d/.trash")), kOk);
    level_ = kReservedNamesLevel - 1;
    EXPECT_EQ(change(kAda, "remove_file", "/ada/f", kKeep), kOk) << "as earlier logs did it";
}

TEST_F(ReservedNames, the_trash_takes_nothing_new) {
    directory("/ada/d", "uid: 1 mode: 0700");
    file("/ada/d/old", "uid: 1");
    file("/ada/f", "uid: 1");
    ASSERT_EQ(change(kAda, "remove_tree", "/ada/d", kKeep), kOk);
    const std::string tree = first_in("/ada/.trash");
    for (const std::string& path : {std::string("/ada/.trash/new"), tree + "/new"}) {
        EXPECT_EQ(change(kAda, "make_directory", path), kPerm);
        EXPECT_EQ(change(kAda, "make_directory", path + "/a", "parents: true"), kPerm);
        EXPECT_EQ(change(kAda, "create_file", path), kPerm);
        EXPECT_EQ(change(kAda, "make_node", path, "type: FILE_TYPE_SYMBOLIC_LINK target: 'f'"), kPerm);
        EXPECT_EQ(write(kAda, path), kPerm);
        EXPECT_EQ(upload(kAda, path), kPerm);
        for (const char* what : {"rename", "link_file", "copy_tree"})
            EXPECT_EQ(between(kAda, what, "/ada/f", path), kPerm);
    }
    EXPECT_EQ(upload(kAda, tree + "/old"), write(kAda, tree + "/old")) << "both keep the inode";
    EXPECT_EQ(apply(by(kAda, str_cat("rename {", place(tree, "from"), place("/ada/f", "to"), "exchange: true }"))),
              kPerm);
    EXPECT_EQ(change(kAda, "snapshot_directory", tree, "name: 's'"), kPerm);
    EXPECT_EQ(between(kAda, "link_file", tree + "/old", "/ada/link"), pb::STATUS_EXDEV);
    EXPECT_EQ(between(kAda, "rename", tree, "/ada/d"), kOk);
}

TEST_F(ReservedNames, a_removed_file_grows_only_within_the_quota) {
    set_quota("/ada", TreeUsage::kBytesMax, "100");
    const std::string trashed = file("/ada/trashed", "uid: 1");
    ASSERT_EQ(change(kAda, "remove_file", "/ada/trashed", kKeep), kOk);
    const std::string open = file("/ada/open", "uid: 1");
    ASSERT_EQ(apply(by(kAda, "keep_files {}")), kOk);
    ASSERT_EQ(change(kAda, "remove_file", "/ada/open"), kOk);
    EXPECT_EQ(set(kAda, file("/ada/live", "uid: 1"), "size: 40"), kOk);
    for (const std::string& removed : {trashed, open}) {
        EXPECT_EQ(set(kAda, removed, "size: 61"), pb::STATUS_EDQUOT);
        EXPECT_EQ(write(kAda, removed, "offset: 60"), pb::STATUS_EDQUOT);
        EXPECT_EQ(set(kAda, removed, "size: 60"), kOk);
    }
    EXPECT_EQ(set(kAda, file("/ada/more", "uid: 1"), "size: 10"), kOk);
    EXPECT_EQ(between(kAda, "rename", first_in("/ada/.trash"), "/ada/restored"), pb::STATUS_EDQUOT);
}

TEST_F(ReservedNames, the_trash_below_a_quota_is_bounded_by_it) {
    set_quota("/ada", TreeUsage::kBytesMax, "100");
    for (const char* name : {"/ada/a", "/ada/b"}) {
        directory(name, "uid: 1 mode: 0700");
        EXPECT_EQ(set(kAda, file(str_cat(name, "/f"), "uid: 1"), "size: 60"), kOk);
        EXPECT_EQ(change(kAda, "remove_file", str_cat(name, "/f"), kKeep), kOk);
    }
    file("/ada/f", "uid: 1");
    EXPECT_EQ(change(kAda, "remove_file", "/ada/f", kKeep), pb::STATUS_EDQUOT);
    EXPECT_EQ(change(kAda, "remove_tree", "/ada/a", kKeep), pb::STATUS_EDQUOT);
    expect_snapshot_restores();
    EXPECT_EQ(change(kAda, "remove_tree", "/ada/a/.trash", kKeep), kOk);
    EXPECT_EQ(change(kAda, "remove_file", "/ada/f", kKeep), kOk);
}

TEST_F(ReservedNames, uid_0_cannot_reach_the_content_of_objects) {
    const Who superuser{2, "uid: 0" + kAll};
    EXPECT_EQ(change(superuser, "make_directory", "/.objects"), kPerm);
    directory("/.objects", "mode: 0700");
    const std::string blob = file("/.objects/blob", "mode: 0600");
    ASSERT_EQ(change(kRoot, "snapshot_directory", "/", "name: 's'"), kOk);
    for (const std::string& path : {blob, std::string("/.objects/blob"), std::string("/.snapshots/s/.objects/blob")}) {
        EXPECT_EQ(read(superuser, path), kAccess) << path;
        EXPECT_EQ(write(superuser, path), kAccess) << path;
    }
    EXPECT_EQ(ask(superuser, "stat", "/.objects"), kOk);
    EXPECT_EQ(set(superuser, "/.objects", "uid: 1"), kAccess);
    EXPECT_EQ(change(superuser, "remove_tree", "/.objects"), kPerm);
    EXPECT_EQ(between(superuser, "rename", "/.objects", "/moved"), kPerm);
    for (const char* from : {"/", "/.objects", "/.snapshots", "/.snapshots/s", "/.snapshots/s/.objects"})
        EXPECT_NE(between(superuser, "copy_tree", from, "/copy"), kOk) << from;
    EXPECT_EQ(between(superuser, "copy_tree", "/.snapshots/s/ada", "/copy"), kOk);
}

// One bucket with one blob, and what an earlier release let an administrator do to them.
class GuardedStorage : public Rights {
 protected:
    static constexpr std::string_view kTable = "s3.photos.0123456789abcdef";
    const std::string bucket_ = "/.objects/photos.0123456789abcdef";

    GuardedStorage() {
        level_ = kReservedNamesLevel;
        make_table(kTable);
        objects_ = directory("/.objects", "mode: 0700");
        directory(bucket_, "mode: 0700");
        blob_ = file(bucket_ + "/blob", "mode: 0600");
        EXPECT_EQ(between(kRoot, "link_file", bucket_ + "/blob", "/alias"), kOk);
        EXPECT_EQ(change(kRoot, "make_node", "/link", "type: FILE_TYPE_SYMBOLIC_LINK target: '" + bucket_ + "'"), kOk);
        EXPECT_EQ(change(kRoot, "snapshot_directory", "/", "name: 'old'"), kOk);
        access_ = pb::STORAGE_ACCESS_GUARDED;
    }

    void make_table(std::string_view name) {
        EXPECT_EQ(apply(by(kRoot, str_cat("make_table { name: '", name, "' replicas { id: 'a' storage: 1 } }"))), kOk);
    }
    std::string names_in(std::string_view path, std::string_view more = "") {
        EXPECT_EQ(ask(kRoot, "list_directory", path, more), kOk);
        std::string names;
        for (const pb::DirectoryEntry& entry : answer_.entries()) str_append(&names, entry.name(), " ");
        return names;
    }

    std::string objects_;
    std::string blob_;
};

TEST_F(GuardedStorage, no_name_or_inode_lets_an_administrator_change_a_blob) {
    const uint64_t before = state_.files().hash();
    for (const std::string& path : {bucket_ + "/blob", blob_, std::string("/alias"), std::string("/link/blob")}) {
        EXPECT_EQ(write(kRoot, path), kPerm) << path;
        EXPECT_EQ(set(kRoot, path, "size: 0"), kPerm) << path;
        EXPECT_EQ(set(kRoot, path, "mode: 0666"), kPerm) << path;
        EXPECT_EQ(change(kRoot, "change_range", path, "length: 1 change: RANGE_PUNCH"), kPerm) << path;
        EXPECT_EQ(change(kRoot, "set_extended_attribute", path, "name: 'user.a' value: 'b'"), kPerm) << path;
        EXPECT_EQ(between(kRoot, "link_file", path, "/another"), kPerm) << path;
        EXPECT_EQ(read(kRoot, path), kOk) << path;
    }
    for (const std::string& path : {std::string("/.objects"), bucket_, std::string("/link/blob")}) {
        EXPECT_EQ(change(kRoot, "remove_tree", path, "keep_us: 1000"), kPerm) << path;
        EXPECT_EQ(between(kRoot, "rename", path, "/moved"), kPerm) << path;
        EXPECT_EQ(between(kRoot, "rename", "/tmp", path), kPerm) << path;
    }
    for (const char* path : {"/.objects/new", "/link/new"}) {
        EXPECT_EQ(upload(kRoot, path), kPerm) << path;
        EXPECT_EQ(change(kRoot, "create_file", path), kPerm) << path;
        EXPECT_EQ(change(kRoot, "make_directory", path, "parents: true"), kPerm) << path;
        EXPECT_EQ(between(kRoot, "copy_tree", "/tmp", path), kPerm) << path;
    }
    EXPECT_EQ(change(kRoot, "snapshot_directory", objects_, "name: 's'"), kPerm);
    EXPECT_EQ(apply(by(kRoot, str_cat("remove_table { name: '", kTable, "' }"))), kPerm);
    EXPECT_EQ(state_.files().hash(), before);

    EXPECT_EQ(set(kRoot, bucket_, "copies: 2 coding { data: 4 parity: 2 }"), kOk);
    EXPECT_EQ(change(kRoot, "set_extended_attribute", bucket_, "name: 'sandstore.quota.bytes' value: '9'"), kOk);
    EXPECT_EQ(change(kRoot, "remove_file", "/alias"), kOk);
    access_ = pb::STORAGE_ACCESS_DEFAULT;  // As a gateway's, and as in earlier logs.
    EXPECT_EQ(change(kRoot, "remove_tree", bucket_), kOk);
}

TEST_F(GuardedStorage, listings_copies_and_lookups_by_inode_leave_objects_out) {
    EXPECT_EQ(names_in("/", "limit: 1"), "ada ");
    EXPECT_TRUE(answer_.more());
    EXPECT_EQ(names_in("/.snapshots/old"), "ada alias link open tmp ");
    EXPECT_EQ(names_in("/.objects"), "photos.0123456789abcdef ");
    state_.answer(parsed<pb::Query>("stat { at { inode: 1 path: '.objects' } }"), &answer_);
    EXPECT_EQ(answer_.status().code(), pb::STATUS_ENOENT);
    ASSERT_EQ(change(kRoot, "snapshot_directory", "/", "name: 'new'"), kOk);
    ASSERT_EQ(between(kRoot, "copy_tree", "/", "/copy"), kOk);
    ASSERT_EQ(between(kRoot, "copy_tree", "/.snapshots/old", "/older"), kOk);
    for (const char* path : {"/.snapshots/new/.objects", "/copy/.objects", "/older/.objects"}) {
        EXPECT_EQ(ask(kRoot, "stat", path), pb::STATUS_ENOENT) << path;
    }
    expect_snapshot_restores();
}

TEST_F(GuardedStorage, a_restore_adds_what_is_missing_and_replaces_nothing) {
    for (const std::string staging : {"/.restored-1", "/.objects/.restored-2"}) {
        directory(staging, "mode: 0700");
        file(staging + "/blob", "mode: 0600");
        EXPECT_EQ(between(kRoot, "rename", staging + "/blob", bucket_ + "/blob"), kPerm);
        EXPECT_EQ(between(kRoot, "rename", staging + "/blob", bucket_ + "/" + staging.back()), kOk);
        EXPECT_EQ(names_in("/", "limit: 1"), staging.back() == '1' ? ".objects " : "ada ");
        EXPECT_EQ(change(kRoot, "remove_tree", staging), kOk);
    }
    EXPECT_EQ(change(kRoot, "make_directory", "/.objects/other.0123456789abcdef"), kPerm);
    make_table("s3.other.0123456789abcdef");
    EXPECT_EQ(change(kRoot, "make_directory", "/.objects/other.0123456789abcdef"), kOk);
}

TEST_F(Rights, without_s3_a_directory_named_objects_stays_ordinary_but_no_link_can_take_the_name) {
    directory("/.objects", "mode: 0755");
    file("/.objects/mine", "mode: 0644");
    access_ = pb::STORAGE_ACCESS_GUARDED;
    EXPECT_EQ(write(kRoot, "/.objects/mine"), kOk);
    EXPECT_EQ(between(kRoot, "rename", "/.objects", "/mine"), kOk);
    EXPECT_EQ(change(kRoot, "make_node", "/.objects", "type: FILE_TYPE_SYMBOLIC_LINK target: '/mine'"), kPerm);
    EXPECT_EQ(between(kRoot, "rename", "/mine", "/.objects"), kPerm);
}

TEST_F(Rights, who_watches_learns_no_names_that_they_could_not_list) {
    auto changes = parsed<pb::Changes>("changes { inode: 2 name: 'in ada' } changes { inode: 3 name: 'in tmp' }");
    state_.conceal(parsed<pb::Query>(str_cat("caller {", kBob.caller, "}")), &changes);
    EXPECT_EQ(changes.changes(0).name(), "");
    EXPECT_EQ(changes.changes(1).name(), "in tmp");
}

// Whatever others have built meanwhile: so an operation that was forgotten shows.
TEST_F(Rights, no_random_command_changes_an_inode_through_a_read_only_export) {
    FileState state;
    state.configure(test_settings());
    RandomCommands commands(7, false);
    for (uint64_t index = 1; index <= 5000; index++) {
        const std::string bytes = commands.next(index);
        pb::Command command;
        ASSERT_TRUE(command.ParseFromString(bytes));
        if (command.mutation().session_id() != 0 && !command.mutation().has_close_session() &&
            !command.mutation().has_end_lease() && !command.mutation().has_keep_files()) {
            const auto hash_after = [&](const std::string& caller) {
                FileState tried = state;
                *command.mutable_mutation()->mutable_caller() = parsed<pb::Caller>(caller);
                apply_whole(tried, index, command.SerializeAsString());
                return tried.files().inodes().hash();
            };
            hash_after(kBob.caller);  // It need only be survived.
            const std::string what = command.ShortDebugString();
            const uint64_t read_only = hash_after("uid: 0 exports { path: '/' }");
            command.mutable_mutation()->mutable_end_job();  // Nothing but the passing of time.
            ASSERT_EQ(read_only, hash_after("")) << what;
        }
        commands.learn(index, apply_whole(state, index, bytes));
    }
    EXPECT_GT(commands.succeeded(), 500u);
}

TEST_F(Rights, identities_change_once_and_whole_and_come_back_from_a_snapshot) {
    const auto add = parsed<pb::Mutation>(
        "change_identities { records { path: 'users/a' json: '{}' } records { path: 'users/b' json: '{}' } }");
    ASSERT_EQ(apply(add), kOk);
    const uint64_t version = state_.applied_index();
    EXPECT_EQ(apply(add), pb::STATUS_ESTALE);
    EXPECT_EQ(apply(parsed<pb::Mutation>(str_cat("change_identities { version: ", version,
                                                 " records { path: 'users/a' } records { json: 'x' } }"))),
              pb::STATUS_INVALID_ARGUMENT);
    state_.answer(parsed<pb::Query>("read_identities {}"), &answer_);
    EXPECT_EQ(answer_.identities().version(), version);
    EXPECT_EQ(answer_.identities().records_size(), 2);
    expect_snapshot_restores();
}

}  // namespace
}  // namespace sandstore
