// Loses or damages each page of a state in turn. Whatever is not reported as lost must be unchanged.
#include <gtest/gtest.h>

#include "actors/keyspace/keyspace_table.h"
#include "actors/keyspace/store.h"
#include "apps/salvage/file_salvage.h"
#include "apps/salvage/table_salvage.h"
#include "tests/unit/fs/random_commands.h"

namespace sandstore {
namespace {

using Contents = std::map<std::string, std::string>;

class StoredState {
 public:
    template <typename State>
    explicit StoredState(State source) {
        PageCache cache;
        State state = std::move(source);  // The cache must outlive it.
        NodeLister roots;
        state.persist(roots);
        std::string payload;
        cache.store(roots.children, SIZE_MAX, &payload);
        PageEncoder head;
        state.persist(head);
        checkpoint_ = checkpoint_of(1, cache.store(std::move(head), &payload));
        for (std::string_view rest = payload; !rest.empty();) pages_.emplace_back(take_frame(&rest));
    }

    void for_each_damage(int flips_per_page, const std::function<void(DamagedPages&, const OnLoss&)>& check) {
        RandomStream dice(1, 1);
        for (uint64_t damaged = 1; damaged < pages_.size(); ++damaged) {
            for (int flip = 0; flip <= flips_per_page && !testing::Test::HasFailure(); ++flip) {
                SCOPED_TRACE(testing::Message() << "page " << damaged << ", flip " << flip);
                std::string bytes = flip == 0 ? "" : pages_[damaged - 1];
                if (flip != 0) {
                    char& byte = bytes[dice.below(bytes.size())];
                    byte = static_cast<char>(byte ^ 1 << dice.below(8));
                }
                DamagedPages pages(checkpoint_, [&](uint64_t id) {
                    return id == damaged ? bytes : id <= pages_.size() ? pages_[id - 1] : "";
                });
                losses.clear();
                check(pages, [&](const std::string& name, const std::string& reason) { losses[name] = reason; });
            }
        }
    }

    Contents losses;

 private:
    pb::Checkpoint checkpoint_;
    std::vector<std::string> pages_;
};

// The members of a TableState.
struct StoredRows {
    RowTable rows;
    void persist(auto& archive) {
        uint64_t index = 1, clock_us = 1;
        Sessions sessions;
        keyspace::Backlog backlog;
        archive(index, clock_us, sessions, rows, backlog);
    }
};

TableState salvaged(DamagedPages& pages, const std::string& table, const OnLoss& on_loss) {
    pb::Group group;
    group.set_name(table);
    TableState state;
    TableSalvage(pages, group, on_loss).rebuild(1, &state, [] {});
    EXPECT_EQ(state.hash(), state.walk_hash());
    return state;
}

TEST(TableSalvage, every_row_is_unchanged_or_counted_as_lost) {
    StoredRows source;
    Contents model;
    for (uint64_t row = 0; row < 500; ++row) {
        const std::string key = str_cat(mix64(row));
        source.rows.put_unwatched(key, model[key] = std::string(row % 100 == 0 ? 9000 : 400, static_cast<char>(row)),
                                  1);
    }
    StoredState stored(std::move(source));
    int cases = 0, single_rows = 0;
    stored.for_each_damage(4, [&](DamagedPages& pages, const OnLoss& on_loss) {
        const TableState state = salvaged(pages, "t", on_loss);
        for (auto at = state.rows().rows().begin(); at.valid(); at.next())
            ASSERT_EQ(at.value().unpack().value, model.at(std::string(at.key().view())));
        size_t lost = 0;
        for (const auto& [name, reason] : stored.losses) lost += name.ends_with("...") ? std::stoul(reason) : 1;
        EXPECT_EQ(state.rows().rows().size() + lost, model.size());
        ++cases;
        single_rows += lost <= 1 ? 1 : 0;
    });
    EXPECT_GT(single_rows, cases * 2 / 3) << "a flipped bit usually costs one row";
}

TEST(TableSalvage, an_etcd_key_is_whole_or_absent) {
    constexpr int kKeys = 150;
    const auto value_of = [](int key, int round) { return str_cat(key, "-", round, std::string(300, 'v')); };
    StoredRows source;
    keyspace::Store store(&source.rows, 1);
    store.index_history();
    store.set_lease(7, {100, 100});
    for (int write = 0; write < 2 * kKeys; ++write) {
        store.put(str_cat(write % kKeys), value_of(write % kKeys, write / kKeys), write % 5 == 0 ? 7 : 0);
        store.end_revision();
    }
    store.save();
    StoredState stored(std::move(source));
    stored.for_each_damage(1, [&](DamagedPages& pages, const OnLoss& on_loss) {
        const TableState state = salvaged(pages, keyspace::kTable, on_loss);
        const keyspace::StoreView view(state.rows());
        uint64_t kept = 0, leased = 0;
        for (int key = 0; key < kKeys; ++key) {
            const keyspace::Entry entry = view.entry(str_cat(key));
            if (!entry.exists()) continue;
            ++kept;
            leased += entry.lease != 0 ? 1 : 0;
            ASSERT_EQ(view.value(entry).joined(), value_of(key, 1));
            ASSERT_LE(entry.mod_revision, view.meta().revision);
        }
        EXPECT_EQ(view.keys_of_lease(7).size(), leased);
        EXPECT_TRUE(leased == 0 || view.lease(7));
        EXPECT_TRUE(kept == kKeys || !stored.losses.empty());
        EXPECT_EQ(view.all_of(keyspace::RowKind::kValue).size(), stored.losses.empty() ? 2 * kept : kept);
    });
}

void describe_files(const Namespace& files, uint64_t directory, const std::string& path, Contents* found) {
    files.inodes().for_each_entry(directory, "", [&](const std::string& name, uint64_t id) {
        const Inode& inode = files.inodes().at(id);
        if (inode.is_directory() && name != "lost+found") describe_files(files, id, str_cat(path, "/", name), found);
        if (!inode.is_file()) return true;
        std::string& text = (*found)[str_cat(path, "/", name)] =
            str_cat(id, " ", inode.size, " ", inode.mode, " ", inode.modify_time_us);
        files.extents().for_each_in(inode.content, 0, UINT64_MAX, [&](const FileExtent& extent) {
            str_append(&text, " ", extent.offset, "+", extent.length, "@", to_string(extent.chunk),
                       InlineTable::holds(extent.chunk) ? files.inline_contents().bytes_of(extent.chunk) : "");
            return true;
        });
        return true;
    });
}

void run_commands(RandomCommands& commands, int count, FileState* state) {
    for (; count > 0; --count) {
        const uint64_t index = state->applied_index() + 1;
        commands.learn(index, apply_whole(*state, index, commands.next(index)));
    }
}

// Enough files for trees of several levels.
void add_many_files(FileState* state) {
    pb::Command command;
    command.set_time_us(state->clock_us());
    pb::Mutation& mutation = *command.mutable_mutation();
    const auto apply = [&] {
        pb::MutationResult result;
        result.ParseFromString(apply_whole(*state, state->applied_index() + 1, command.SerializeAsString()));
        EXPECT_EQ(result.status().message(), "");
        mutation.set_sequence(mutation.sequence() + 1);
        mutation.set_oldest_needed(mutation.sequence());
        return result;
    };
    mutation.mutable_open_session();
    mutation.set_session_id(apply().session_id());
    for (int file = 0; file < 90; ++file) {
        const std::string directory = str_cat("/many/", file / 30, "/", file % 4);
        *mutation.mutable_make_directory()->mutable_at() = at(directory);
        mutation.mutable_make_directory()->set_parents(true);
        apply();
        *mutation.mutable_commit_extents() =
            commit(str_cat(directory, "/", file), 0,
                   {inline_extent(0, std::string(300, 'x')), inline_extent(900, str_cat(file))});
        mutation.mutable_commit_extents()->set_create(true);
        apply();
    }
    *mutation.mutable_snapshot_directory()->mutable_at() = at("/many/1");
    mutation.mutable_snapshot_directory()->set_name("snapshot");
    apply();
}

TEST(FileSalvage, every_file_is_unchanged_or_reported_and_the_state_stays_usable) {
    for (uint64_t seed = 1; seed <= 4; ++seed) {
        FileState source;
        source.configure(test_settings());
        RandomCommands commands(seed, false);
        add_many_files(&source);
        run_commands(commands, 1500, &source);
        Contents before;
        describe_files(source.files(), kRootInode, "", &before);
        StoredState stored(std::move(source));
        stored.for_each_damage(1, [&](DamagedPages& pages, const OnLoss& on_loss) {
            FileState damaged, rebuilt;
            damaged.configure(test_settings());
            rebuilt.configure(test_settings());
            ASSERT_TRUE(pages.open(&damaged));
            FileSalvage(pages, &damaged, &rebuilt, on_loss, [] {}).run();
            rebuilt.files().check_invariants();
            Contents after;
            describe_files(rebuilt.files(), kRootInode, "", &after);
            for (const auto& [path, text] : after) ASSERT_EQ(text, before[path]) << path;
            for (const auto& file : before) {
                const auto covers = [&](const auto& loss) {
                    const std::string& name = loss.first;
                    if (!name.ends_with("...")) return file.first == name;
                    return file.first.starts_with(name.substr(0, name.rfind('/') + 1)) &&
                           file.first >= name.substr(0, name.size() - 3);
                };
                ASSERT_TRUE(after.contains(file.first) || std::ranges::any_of(stored.losses, covers)) << file.first;
            }
            RandomCommands later = commands;
            run_commands(later, 100, &rebuilt);
            rebuilt.files().check_invariants();
            EXPECT_EQ(rebuilt.hash(), rebuilt.walk_hash());
        });
    }
}

}  // namespace
}  // namespace sandstore
