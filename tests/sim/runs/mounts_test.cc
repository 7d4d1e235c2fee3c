// Two mounts of one simulated cluster, whose nodes die and come back: one operation after the other, on files with few
// names, each compared with what a file system does. What one mount has open stays, whatever the other does.
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actors/raft/raft_core.h"
#include "messages/envelope.pb.h"
#include "runtime/random.h"
#include "runtime/text.h"
#include "tests/sim/runs/time_units.h"
#include "tests/sim/sim_cluster.h"

namespace sandstore {
namespace {

constexpr uint64_t kRoot = 1;

struct Content {
    std::string bytes;
    uint32_t names = 0;
};

struct OpenFile {
    std::string mount;
    uint64_t handle = 0;
    std::shared_ptr<Content> content;
};

class Mounts {
 public:
    explicit Mounts(uint64_t seed) : random_(seed, 77), cluster_(3, seed) {
        cluster_.start_all();
        const auto is_ready = [this] {
            const std::string leader = cluster_.leader();
            return !leader.empty() && cluster_.core_of(leader)->configuration().feature_level() >= 4;
        };
        EXPECT_TRUE(cluster_.runtime().run_until(is_ready, 60 * kSecond));
        for (const char* id : {"client-1", "client-2"}) cluster_.add_mount(id);
    }

    void run(int steps) {
        for (int i = 0; i < steps && !testing::Test::HasFailure(); ++i) {
            disturb();
            step();
        }
    }

 private:
    std::string mount() { return random_.below(2) == 0 ? "client-1" : "client-2"; }
    std::string name() { return std::string(1, static_cast<char>('a' + random_.below(4))); }

    // One node at a time, so that the others go on.
    void disturb() {
        if (random_.below(15) != 0) return;
        for (const std::string& id : cluster_.ids()) cluster_.start(id);
        const std::string& id = cluster_.ids()[random_.below(3)];
        if (cluster_.can_spare(id)) random_.below(2) == 0 ? cluster_.kill(id) : cluster_.power_cut(id);
    }

    Message call(const std::string& mount, pb::KernelCall request, Payload payload = {}) {
        return cluster_.call_mount(mount, std::move(request), std::move(payload));
    }
    static pb::StatusCode code_of(const Message& reply) { return reply->kernel_reply().status().code(); }
    void expect(pb::StatusCode wanted, const Message& reply, std::string_view what) {
        EXPECT_EQ(code_of(reply), wanted) << what << ": " << reply->kernel_reply().status().message();
    }

    void step() {
        switch (random_.below(8)) {
            case 0:
            case 1:
                return open();
            case 2:
                return remove();
            case 3:
                return rename();
            case 4:
                return close();
            case 5:
                return write();
            default:
                return read();
        }
    }

    void open() {
        if (open_.size() >= 6) return close();
        const std::string path = name();
        OpenFile file{mount(), 0, nullptr};
        pb::KernelCall request;
        pb::CreateFile& create = *request.mutable_open()->mutable_create();
        create.mutable_at()->set_inode(kRoot);
        create.mutable_at()->set_path(path);
        const Message reply = call(file.mount, std::move(request));
        expect(pb::STATUS_OK, reply, "open");
        std::shared_ptr<Content>& content = names_[path];
        if (content == nullptr) content = std::make_shared<Content>(Content{"", 1});
        file.handle = reply->kernel_reply().handle();
        file.content = content;
        EXPECT_EQ(reply->kernel_reply().attributes().size(), content->bytes.size()) << path;
        open_.push_back(file);
    }

    void remove() {
        const std::string path = name();
        pb::KernelCall request;
        request.mutable_change()->mutable_remove_file()->mutable_at()->set_inode(kRoot);
        request.mutable_change()->mutable_remove_file()->mutable_at()->set_path(path);
        expect(names_.contains(path) ? pb::STATUS_OK : pb::STATUS_ENOENT, call(mount(), std::move(request)), "remove");
        names_.erase(path);
    }

    void rename() {
        const std::string from = name();
        const std::string to = name();
        pb::KernelCall request;
        pb::Rename& rename = *request.mutable_change()->mutable_rename();
        rename.mutable_from()->set_inode(kRoot);
        rename.mutable_from()->set_path(from);
        rename.mutable_to()->set_inode(kRoot);
        rename.mutable_to()->set_path(to);
        const bool there = names_.contains(from);
        expect(there ? pb::STATUS_OK : pb::STATUS_ENOENT, call(mount(), std::move(request)), "rename");
        if (!there || from == to) return;
        names_[to] = names_.at(from);
        names_.erase(from);
    }

    // Both mounts may have the file open: who writes flushes, as if it closed the file.
    void write() {
        if (open_.empty()) return;
        const OpenFile& file = open_[random_.below(open_.size())];
        std::string& bytes = file.content->bytes;
        const uint64_t offset = random_.below(bytes.size() + 50);
        const std::string written(1 + random_.below(200), static_cast<char>('a' + random_.below(26)));
        pb::KernelCall request;
        request.mutable_write()->set_handle(file.handle);
        request.mutable_write()->set_offset(offset);
        expect(pb::STATUS_OK, call(file.mount, std::move(request), Payload(written)), "write");
        pb::KernelCall flush;
        flush.mutable_flush()->set_handle(file.handle);
        expect(pb::STATUS_OK, call(file.mount, std::move(flush)), "flush");
        if (bytes.size() < offset + written.size()) bytes.resize(offset + written.size());
        bytes.replace(offset, written.size(), written);
        last_writer_[file.content.get()] = file.mount;
    }

    // Through a handle of the mount that wrote last; the other one would have to open the file anew.
    void read() {
        if (open_.empty()) return;
        const OpenFile& file = open_[random_.below(open_.size())];
        const auto writer = last_writer_.find(file.content.get());
        if (writer != last_writer_.end() && writer->second != file.mount) return;
        pb::KernelCall request;
        request.mutable_read()->set_handle(file.handle);
        request.mutable_read()->set_length(1 << 20);
        const Message reply = call(file.mount, std::move(request));
        expect(pb::STATUS_OK, reply, "read");
        EXPECT_EQ(reply.payload.to_string(), file.content->bytes);
    }

    void close() {
        if (open_.empty()) return;
        const size_t which = random_.below(open_.size());
        pb::KernelCall request;
        request.mutable_close()->set_handle(open_[which].handle);
        expect(pb::STATUS_OK, call(open_[which].mount, std::move(request)), "close");
        open_.erase(open_.begin() + static_cast<ptrdiff_t>(which));
    }

    RandomStream random_;
    SimCluster cluster_;
    std::map<std::string, std::shared_ptr<Content>> names_;
    std::vector<OpenFile> open_;
    std::map<const Content*, std::string> last_writer_;
};

TEST(SimMounts, do_what_a_file_system_does_while_nodes_come_and_go) {
    for (uint64_t seed = 1; seed <= 40 && !HasFailure(); ++seed) {
        SCOPED_TRACE(str_cat("seed ", seed));
        Mounts(seed).run(200);
    }
}

}  // namespace
}  // namespace sandstore
