// sandstore fs cp.
#include <gflags/gflags.h>

#include <algorithm>
#include <cerrno>

#include "apps/common/remote_path.h"
#include "apps/fs/copied_metadata.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/sparse_source.h"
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
        const std::unique_ptr<Tree> tree = remote_tree(client_);
        ExtendedAttributes attributes;
        if (source->extended() && !went_well(from, tree->read_attributes(from, &attributes))) return false;
        ProgressBar bar(base_name(from), source->size());
        RemoteSparseSource content(client_, from, *source);
        const auto read = [&content](char* buffer, size_t size) -> int64_t {
            return sandstore::is_interrupted() ? -EINTR : content.read(buffer, size);
        };
        const Result<pb::Attributes> written = client_.write_sparse_file(
            to, read, [&content] { return content.skip_hole(); }, [&bar](uint64_t done) { bar.update(done); },
            mode_to_write(client_, to, source->mode(), attributes), acknowledge_from_flag());
        if (!content.status().ok()) return failed(from, content.status());
        if (!written.ok()) return failed(to, is_interrupted() ? ClientStatus(pb::STATUS_EINTR) : written.status());
        return went_well(to, apply_attributes(*tree, to, attributes));
    }

    bool is_same(const std::string&, const std::string&) override { return false; }
    void tell(const std::string&, std::string_view) override {}
    void fail(const std::string& path, const std::string& why) override { errors_.say(path, why); }
    bool is_interrupted() override { return sandstore::is_interrupted(); }

 private:
    bool failed(const std::string& path, const ClientStatus& status) {
        errors_.say(path, status);
        return false;
    }
    bool went_well(const std::string& path, const std::string& problem) {
        if (!problem.empty()) errors_.say(path, problem);
        return problem.empty();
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
    const size_t errors_before = errors.count();
    TreeSync(*tree, *tree, {.copies_all = true, .keeps_acls = true}, copying).run(from, to, target.ok());
    if (target.ok() || errors.count() != errors_before) return;
    if (const std::string problem = tree->set_facts(to, source->mode(), {}); !problem.empty()) errors.say(to, problem);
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
         .notes = "If TO is a directory, the sources are copied into it under their own names. Modes, holes, ACLs and "
                  "extended\n"
                  "attributes are preserved; within directories, so are timestamps, symbolic links and hard links.\n"});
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
