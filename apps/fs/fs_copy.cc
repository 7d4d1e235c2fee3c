// sandstore fs cp.
#include <gflags/gflags.h>

#include <algorithm>
#include <cerrno>

#include "apps/common/remote_path.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/tree_sync.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/text.h"

DECLARE_bool(recursive);

namespace sandstore {

namespace {

class Copying final : public SyncHands {
 public:
    Copying(Client& client, FsErrors& errors) : client_(client), errors_(errors) {}

    // The copy appears when it is complete, and is of one content: a source that changes meanwhile makes it fail.
    bool copy(const std::string& from, const std::string& to) override {
        const Result<pb::Attributes> source = client_.stat(from);
        if (!source.ok()) return failed(from, source.status());
        ProgressBar bar(base_name(from), source->size());
        uint64_t offset = 0;
        ClientStatus status;
        const auto read = [&](char* buffer, size_t size) -> int64_t {
            if (sandstore::is_interrupted()) return -EINTR;
            const Result<Payload> bytes = client_.read(from, offset, std::min(size, kReadBytesMax));
            status = bytes.status();
            if (bytes.ok() && bytes->size() == 0) status = why_not_same(from, *source);
            if (!status.ok()) return -EIO;
            bytes->copy_to(0, {buffer, bytes->size()});
            offset += bytes->size();
            return static_cast<int64_t>(bytes->size());
        };
        const Result<pb::Attributes> written = client_.write_file(
            to, read, [&bar](uint64_t done) { bar.update(done); }, source->mode());
        if (!status.ok()) return failed(from, status);
        if (sandstore::is_interrupted()) return failed(to, ClientStatus(pb::STATUS_EINTR));
        return written.ok() || failed(to, written.status());
    }

    bool is_same(const std::string&, const std::string&) override { return false; }
    void tell(const std::string&, std::string_view) override {}
    void fail(const std::string& path, const std::string& why) override { errors_.say(path, why); }
    bool is_interrupted() override { return sandstore::is_interrupted(); }

 private:
    static constexpr size_t kReadBytesMax = 8 << 20;

    bool failed(const std::string& path, const ClientStatus& status) {
        errors_.say(path, status);
        return false;
    }
    ClientStatus why_not_same(const std::string& path, const pb::Attributes& before) {
        const Result<pb::Attributes> now = client_.stat(path);
        if (!now.ok()) return now.status();
        const bool is_same = now->inode() == before.inode() && now->change_time_us() == before.change_time_us() &&
                             now->size() == before.size();
        return is_same ? ClientStatus() : ClientStatus(pb::STATUS_ESTALE, "the file changed while it was being copied");
    }

    Client& client_;
    FsErrors& errors_;
};

void copy_any(Client& client, const std::string& from, const std::string& to, FsErrors& errors) {
    const Result<pb::Attributes> source = client.stat(from);
    if (!source.ok()) return errors.say(from, source.status());
    const Result<pb::Attributes> target = client.stat(to);
    if (!target.ok() && target.code() != pb::STATUS_ENOENT) return errors.say(to, target.status());
    if (target.ok() && target->inode() == source->inode()) return errors.say(to, str_cat("is the same file as ", from));
    Copying copying(client, errors);
    if (!is_directory(*source)) {
        if (target.ok() && is_directory(*target)) return errors.say(to, ClientStatus(pb::STATUS_EISDIR));
        copying.copy(from, to);
        return;
    }
    if (!FLAGS_recursive) return errors.say(from, "is a directory; use -r to copy it recursively");
    if (target.ok() && !is_directory(*target)) return errors.say(to, ClientStatus(pb::STATUS_ENOTDIR));
    const std::string inside = tidy_path(from) == "/" ? "/" : str_cat(tidy_path(from), "/");
    if (tidy_path(to).starts_with(inside)) return errors.say(from, "cannot be copied into itself");
    const std::unique_ptr<Tree> tree = remote_tree(client);
    TreeSync(*tree, *tree, {.copies_all = true}, copying).run(from, to, target.ok());
}

}  // namespace

int fs_cp(int argc, char** argv) {
    const CommandSpec spec = command_spec(
        {.name = "fs cp",
         .summary = "Copy files within the cluster, or with -r directories and their contents.",
         .usage = "sandstore fs cp [-r] FROM... TO",
         .flags = {"recursive", "acknowledge"},
         .letters = {{'r', "recursive"}, {'R', "recursive"}},
         .positionals_min = 2,
         .positionals_max = kAnyNumber,
         .positionals_name = "FROM... TO",
         .notes =
             "If TO is a directory, the sources are copied into it under their own names. Modes are preserved; within\n"
             "directories, so are timestamps and symbolic links.\n"});
    return run_transfer(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const std::string& to = paths.back();
        const std::optional<bool> into = is_into(client, to, paths.size() > 2, errors);
        if (!into) return;
        Made made;
        for (size_t i = 0; i + 1 < paths.size() && !is_interrupted(); ++i) {
            const std::string& from = paths[i];
            const std::string place = *into ? join_path(to, base_name(from)) : to;
            if (errors.may_make(made, from, place)) copy_any(client, from, place, errors);
        }
    });
}

}  // namespace sandstore
