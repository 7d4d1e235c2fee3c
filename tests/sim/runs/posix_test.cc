// Two mounts of one simulated cluster, whose nodes die and come back, and a model of POSIX: the same operations give
// the same results, whoever asks. SANDSTORE_POSIX_OPERATIONS says how many (make test-long: a million).
#include <gtest/gtest.h>

#include <cstdlib>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "actors/raft/raft_core.h"
#include "actors/state/state_machine.h"
#include "messages/envelope.pb.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/runs/posix_model.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

constexpr int kOperationsPerSeed = 500;
constexpr size_t kNamesMax = 60;
constexpr size_t kBytesMax = 3000;

class Posix {
 public:
    explicit Posix(uint64_t seed) : random_(seed, 78), cluster_(3, seed) {
        cluster_.start_all();
        const auto is_ready = [this] {
            const std::string leader = cluster_.leader();
            return !leader.empty() && cluster_.core_of(leader)->configuration().feature_level() >= 5;
        };
        EXPECT_TRUE(cluster_.runtime().run_until(is_ready, 60 * kSecond));
        for (const char* id : {"client-1", "client-2"}) cluster_.add_mount(id);
    }

    void run(int operations) {
        for (int i = 0; i < operations && !testing::Test::HasFailure(); ++i) {
            disturb();
            step();
        }
        numbers_.clear();
        compare("", model_.root());
    }

 private:
    // One node at a time, so that the others go on.
    void disturb() {
        if (random_.below(40) != 0) return;
        for (const std::string& id : cluster_.ids()) cluster_.start(id);
        const std::string& id = cluster_.ids()[random_.below(3)];
        if (cluster_.can_spare(id)) random_.below(2) == 0 ? cluster_.kill(id) : cluster_.power_cut(id);
    }

    // --- Asking
    std::string path() {
        std::string path;
        for (uint64_t parts = 1 + random_.below(3); parts > 0; --parts) {
            str_append(&path, path.empty() ? "" : "/", std::string(1, static_cast<char>('a' + random_.below(4))));
        }
        return random_.below(100) == 0 ? "" : path;
    }
    std::string target() {
        static constexpr const char* kBefore[] = {"", "/", "../", "./"};
        return kBefore[random_.below(4)] + (random_.below(8) == 0 ? "a" : path() + "b");
    }
    static pb::At at(const std::string& path) {
        pb::At at;
        at.set_inode(1);
        at.set_path(path);
        return at;
    }
    Message call(pb::KernelCall request, Payload payload = {}) {
        return cluster_.call_mount(random_.below(2) == 0 ? "client-1" : "client-2", std::move(request),
                                   std::move(payload));
    }
    void change(const std::function<void(pb::Mutation&)>& fill, pb::StatusCode wanted, const std::string& what) {
        pb::KernelCall request;
        fill(*request.mutable_change());
        expect(wanted, call(std::move(request)), what);
    }
    void expect(pb::StatusCode wanted, const Message& reply, const std::string& what) {
        EXPECT_EQ(pb::StatusCode_Name(reply->kernel_reply().status().code()), pb::StatusCode_Name(wanted))
            << what << ": " << reply->kernel_reply().status().message();
    }

    // --- Operations
    void step() {
        const std::string one = path();
        const std::string other = path();
        switch (random_.below(20)) {
            case 0:
            case 1:
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_make_directory()->mutable_at() = at(one);
                        m.mutable_make_directory()->set_mode(0755);
                    },
                    model_.make(one, pb::FILE_TYPE_DIRECTORY, 0755), "mkdir " + one);
            case 2:
            case 3:
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_create_file()->mutable_at() = at(one);
                        m.mutable_create_file()->set_exclusive(true);
                        m.mutable_create_file()->set_mode(0640);
                    },
                    model_.make(one, pb::FILE_TYPE_REGULAR, 0640), "create " + one);
            case 4: {
                const std::string to = target();
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_make_node()->mutable_at() = at(one);
                        m.mutable_make_node()->set_type(pb::FILE_TYPE_SYMBOLIC_LINK);
                        m.mutable_make_node()->set_mode(0777);
                        m.mutable_make_node()->set_target(to);
                    },
                    model_.make(one, pb::FILE_TYPE_SYMBOLIC_LINK, 0777, to), str_cat("symlink ", to, " ", one));
            }
            case 5:
                return change([&](pb::Mutation& m) { *m.mutable_remove_file()->mutable_at() = at(one); },
                              model_.remove_file(one), "unlink " + one);
            case 6:
                return change([&](pb::Mutation& m) { *m.mutable_remove_directory()->mutable_at() = at(one); },
                              model_.remove_directory(one), "rmdir " + one);
            case 7:
            case 8:
                return rename(one, other);
            case 9:
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_link_file()->mutable_from() = at(one);
                        *m.mutable_link_file()->mutable_to() = at(other);
                    },
                    model_.link(one, other), str_cat("link ", one, " ", other));
            case 10:
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_set_attributes()->mutable_at() = at(one);
                        m.mutable_set_attributes()->set_mode(0711);
                    },
                    model_.change_mode(one, 0711), "chmod " + one);
            case 11: {
                const size_t size = random_.below(kBytesMax);
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_set_attributes()->mutable_at() = at(one);
                        m.mutable_set_attributes()->set_size(size);
                    },
                    model_.resize(one, size), str_cat("truncate ", one, " ", size));
            }
            case 12:
                return change_range(one);
            case 13:
                return set_attribute(one);
            case 14:
                if (model_.size() > kNamesMax) return remove_tree(one);
                return change(
                    [&](pb::Mutation& m) {
                        *m.mutable_copy_tree()->mutable_from() = at(one);
                        *m.mutable_copy_tree()->mutable_to() = at(other);
                    },
                    model_.copy_tree(one, other), str_cat("clone ", one, " ", other));
            case 15:
                return remove_tree(one);
            case 16:
            case 17:
                return write(one);
            default:
                return look(one);
        }
    }

    void rename(const std::string& from, const std::string& to) {
        const uint64_t flags = random_.below(6);
        change(
            [&](pb::Mutation& m) {
                *m.mutable_rename()->mutable_from() = at(from);
                *m.mutable_rename()->mutable_to() = at(to);
                m.mutable_rename()->set_no_replace(flags == 0);
                m.mutable_rename()->set_exchange(flags == 1);
            },
            model_.rename(from, to, flags == 0, flags == 1), str_cat("rename ", from, " ", to, " flags ", flags));
    }

    // Other names of files in the tree count as links until it is taken apart.
    void remove_tree(const std::string& path) {
        change([&](pb::Mutation& m) { *m.mutable_remove_tree()->mutable_at() = at(path); }, model_.remove_tree(path),
               "rm -r " + path);
        const auto is_apart = [this] {
            const StateMachine* state = cluster_.leader().empty() ? nullptr : cluster_.state_machine(cluster_.leader());
            return state != nullptr && state->state().work_due_us() != 1;
        };
        EXPECT_TRUE(cluster_.runtime().run_until(is_apart, 60 * kSecond));
    }

    void change_range(const std::string& path) {
        const size_t offset = random_.below(kBytesMax);
        const size_t length = 1 + random_.below(500);
        const auto kind = static_cast<pb::RangeChange>(random_.below(3));
        change(
            [&](pb::Mutation& m) {
                *m.mutable_change_range()->mutable_at() = at(path);
                m.mutable_change_range()->set_offset(offset);
                m.mutable_change_range()->set_length(length);
                m.mutable_change_range()->set_change(kind);
            },
            model_.change_range(path, offset, length, kind), str_cat("fallocate ", path, " ", offset, " ", length));
    }

    void set_attribute(const std::string& path) {
        const std::string name = random_.below(2) == 0 ? "user.a" : "user.b";
        const std::string value = random_.below(3) == 0 ? "" : std::string(1 + random_.below(9), 'x');
        change(
            [&](pb::Mutation& m) {
                *m.mutable_set_extended_attribute()->mutable_at() = at(path);
                m.mutable_set_extended_attribute()->set_name(name);
                if (!value.empty()) m.mutable_set_extended_attribute()->set_value(value);
            },
            model_.set_attribute(path, name, value), str_cat("setfattr ", path, " ", name));
    }

    // From open to close, each time by another mount: what one has closed the next one sees.
    void write(const std::string& path) {
        const size_t offset = random_.below(kBytesMax);
        const std::string bytes(1 + random_.below(900), static_cast<char>('a' + random_.below(26)));
        const std::string what = str_cat("write ", path, " ", offset, " ", bytes.size());
        const pb::StatusCode wanted = model_.write(path, offset, bytes);
        const Message found = stat(path);
        if (wanted != pb::STATUS_OK) {
            if (wanted != pb::STATUS_EISDIR) expect(wanted, found, what);
            return;
        }
        with_file(found, [&](const std::string& mount, uint64_t handle) {
            pb::KernelCall request;
            request.mutable_write()->set_handle(handle);
            request.mutable_write()->set_offset(offset);
            expect(pb::STATUS_OK, cluster_.call_mount(mount, std::move(request), Payload(bytes)), what);
        });
    }

    void with_file(const Message& found, const std::function<void(const std::string&, uint64_t)>& work) {
        const std::string mount = random_.below(2) == 0 ? "client-1" : "client-2";
        pb::KernelCall open;
        open.mutable_open()->set_inode(found->kernel_reply().attributes().inode());
        open.mutable_open()->set_write(true);  // Only a writer's close waits for buffered data.
        const Message opened = cluster_.call_mount(mount, std::move(open));
        expect(pb::STATUS_OK, opened, "open");
        const uint64_t handle = opened->kernel_reply().handle();
        work(mount, handle);
        pb::KernelCall flush;
        flush.mutable_flush()->set_handle(handle);
        expect(pb::STATUS_OK, cluster_.call_mount(mount, std::move(flush)), "flush");
        pb::KernelCall close;
        close.mutable_close()->set_handle(handle);
        expect(pb::STATUS_OK, cluster_.call_mount(mount, std::move(close)), "close");
    }

    Message stat(const std::string& path, bool follow = true) {
        pb::KernelCall request;
        *request.mutable_question()->mutable_stat()->mutable_at() = at(path);
        request.mutable_question()->mutable_stat()->mutable_at()->set_no_follow(!follow);
        return call(std::move(request));
    }

    void look(const std::string& path) {
        PosixModel::Node* node = nullptr;
        const bool follow = random_.below(2) == 0;
        const pb::StatusCode wanted = model_.find(path, follow, &node);
        const Message found = stat(path, follow);
        expect(wanted, found, str_cat("stat ", path, follow ? "" : " itself"));
        if (wanted == pb::STATUS_OK) compare_one(path, found, *node);
    }

    // --- Comparing
    void compare_one(const std::string& path, const Message& found, const PosixModel::Node& node) {
        const pb::Attributes& attributes = found->kernel_reply().attributes();
        EXPECT_EQ(attributes.type(), node.type) << path;
        EXPECT_EQ(attributes.links(), node.link_count()) << path;
        EXPECT_EQ(attributes.mode(), node.mode) << path;
        EXPECT_TRUE(attributes.size() == node.content.size() || node.is_directory()) << path;
        if (node.type == pb::FILE_TYPE_REGULAR) {
            with_file(found, [&](const std::string& mount, uint64_t handle) {
                pb::KernelCall request;
                request.mutable_read()->set_handle(handle);
                request.mutable_read()->set_length(1 << 20);
                EXPECT_TRUE(cluster_.call_mount(mount, std::move(request)).payload.to_string() == node.content) << path;
            });
        }
        if (node.is_directory()) {
            EXPECT_EQ(names_in(path), names_of(node)) << path;
        }
        for (const char* name : {"user.a", "user.b"}) {
            if (node.type == pb::FILE_TYPE_SYMBOLIC_LINK) continue;
            // A mount remembers that there is none until it hears otherwise.
            pb::Query query;
            query.mutable_get_extended_attribute()->mutable_at()->set_inode(attributes.inode());
            query.mutable_get_extended_attribute()->set_name(name);
            const Message reply = cluster_.call("client-1", message_with(std::move(query)));
            const auto known = node.attributes.find(name);
            EXPECT_EQ(reply->query_result().value(), known == node.attributes.end() ? "" : known->second) << path;
        }
    }

    static std::set<std::string> names_of(const PosixModel::Node& directory) {
        std::set<std::string> names;
        for (const auto& [name, child] : directory.entries) names.insert(name);
        return names;
    }

    std::set<std::string> names_in(const std::string& path) {
        pb::Query query;
        *query.mutable_list_directory()->mutable_at() = at(path);
        const Message reply = cluster_.call("client-1", message_with(std::move(query)));
        std::set<std::string> names;
        for (const pb::DirectoryEntry& entry : reply->query_result().entries()) names.insert(entry.name());
        return names;
    }
    static Message message_with(pb::Query query) {
        Message message;
        *message->mutable_query() = std::move(query);
        return message;
    }

    // All that there is. Names of one file lead to one inode.
    void compare(const std::string& path, const PosixModel::Node& node) {
        if (testing::Test::HasFailure()) return;
        const Message found = stat(path, false);
        expect(pb::STATUS_OK, found, path);
        compare_one(path, found, node);
        const auto known = numbers_.emplace(&node, found->kernel_reply().attributes().inode()).first;
        EXPECT_EQ(known->second, found->kernel_reply().attributes().inode()) << path;
        for (const auto& [name, child] : node.entries) compare(path.empty() ? name : path + "/" + name, *child);
    }

    RandomStream random_;
    SimCluster cluster_;
    PosixModel model_;
    std::map<const PosixModel::Node*, uint64_t> numbers_;
};

TEST(SimPosix, operations_give_what_posix_says_while_nodes_come_and_go) {
    const char* wanted = std::getenv("SANDSTORE_POSIX_OPERATIONS");
    const uint64_t operations = wanted == nullptr ? 10'000 : std::strtoull(wanted, nullptr, 10);
    const char* first = std::getenv("SANDSTORE_POSIX_SEED");
    uint64_t seed = first == nullptr ? 1 : std::strtoull(first, nullptr, 10);
    for (uint64_t done = 0; done < operations && !HasFailure(); done += kOperationsPerSeed, ++seed) {
        SCOPED_TRACE(str_cat("seed ", seed, " (SANDSTORE_POSIX_SEED)"));
        Posix(seed).run(kOperationsPerSeed);
    }
}

}  // namespace
}  // namespace sandstore
