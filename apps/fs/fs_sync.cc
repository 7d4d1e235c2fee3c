// sandstore fs sync.
#include <fcntl.h>
#include <gflags/gflags.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "apps/fs/cluster_copy.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/mounted_path.h"
#include "apps/fs/replacement.h"
#include "apps/fs/selection_flags.h"
#include "apps/fs/tree_sync.h"
#include "apps/terminal/units.h"
#include "client/calls.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

DEFINE_bool(sync_delete, false, "delete files that exist only in the destination");
DEFINE_bool(sync_checksum, false, "compare files of equal size by content instead of modification time");
DEFINE_bool(sync_dry_run, false, "only show what would be done");
DEFINE_bool(sync_verbose, false, "print each file as it is processed");

namespace sandstore {

namespace {

class Hands final : public SyncHands {
 public:
    Hands(Client& client, bool from_cluster, bool into_cluster, FsErrors& errors)
        : client_(client), from_cluster_(from_cluster), into_cluster_(into_cluster), errors_(errors) {}

    bool copy(const std::string& from, const std::string& to) override {
        const size_t before = errors_.count();
        const auto transfer = !from_cluster_ ? put_file : into_cluster_ ? copy_file : get_file;
        transfer(client_, from, to, errors_, true);
        return errors_.count() == before;
    }

    bool begin_copy(const std::string& from, const std::string& to, const TreeEntry& source, const TreeEntry* target,
                    std::function<void(bool)> done) override {
        if (from_cluster_ || source.size > kSmallBytes || source.has_holes || source.has_attributes) return false;
        if (target != nullptr && (target->has_attributes || target->copies != 0)) return false;
        std::string bytes;
        if (!read_whole(from, source.size, &bytes)) return false;
        await_copies(kCopiesInParallel - 1);
        const auto copy = std::make_shared<SmallCopy>();
        *copy = {from,
                 to,
                 target == nullptr ? "" : temporary_beside(to),
                 source,
                 target == nullptr ? TreeEntry() : *target,
                 std::move(done)};
        pb::ClientWrite write;
        write.mutable_at()->set_path(target == nullptr ? to : copy->temporary);
        write.set_truncate(true);
        write.set_create(true);
        // A private file is never readable by others.
        write.set_mode(target == nullptr ? source.mode : Replacement::kPrivateMode);
        write.set_acknowledge(acknowledge_from_flag());
        ++copies_;
        client_.submit(message_of(std::move(write), Payload(std::move(bytes))),
                       [this, copy](const Message& reply) { on_written(copy, reply); });
        return true;
    }

    void end_copies() override {
        await_copies(0);
        for (const CopyPointer& slow : std::exchange(slow_copies_, {})) {
            if (is_interrupted() || !copy(slow->from, slow->to)) {
                slow->done(false);
                continue;
            }
            const pb::SetAttributes facts = facts_for(slow->to, slow->source.mode, slow->source.modified);
            report(*slow, client_.set_attributes(facts).status());
        }
    }

    // What cannot be read here is not the same; copying it says why.
    bool is_same(const std::string& from, const std::string& to) override {
        if (from_cluster_ && into_cluster_) return files_are_equal(client_, from, to);
        const std::string& local = into_cluster_ ? from : to;
        const int descriptor = ::open(local.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (descriptor < 0) return false;
        const Result<pb::Attributes> read =
            client_.read_file(into_cluster_ ? to : from, [&](const Payload& bytes) -> int64_t {
                if (sandstore::is_interrupted()) return -EINTR;
                return holds(descriptor, bytes) ? static_cast<int64_t>(bytes.size()) : -ECANCELED;
            });
        ::close(descriptor);
        return read.ok();
    }

    void tell(const std::string& path, std::string_view what) override {
        if (!FLAGS_quiet && (FLAGS_sync_verbose || FLAGS_sync_dry_run)) {
            std::printf("%s %s\n", std::string(what).c_str(), shown(path).c_str());
        }
    }
    void fail(const std::string& path, const std::string& why) override { errors_.say(path, why); }
    bool is_interrupted() override { return sandstore::is_interrupted(); }

 private:
    // A write and a change of attributes, and for an existing file the rename of a Replacement, without blocking.
    struct SmallCopy {
        std::string from;
        std::string to;
        std::string temporary;  // Empty: `to` is new.
        TreeEntry source;
        TreeEntry target;
        std::function<void(bool)> done;
    };
    using CopyPointer = std::shared_ptr<SmallCopy>;

    void on_written(const CopyPointer& copy, const Message& reply) {
        const bool replaces = !copy->temporary.empty();
        const pb::Attributes& written = reply->client_write_reply().attributes();
        if (const ClientStatus status(status_of_reply(reply)); !status.ok()) return end_copy(copy, status);
        if (replaces && written.extended()) return discard(copy, true);  // It has inherited an ACL.
        pb::Mutation mutation;
        pb::SetAttributes& set = *mutation.mutable_set_attributes();
        set = facts_for(replaces ? copy->temporary : copy->to, copy->source.mode, copy->source.modified);
        if (replaces && written.uid() != copy->target.uid) set.set_uid(copy->target.uid);
        if (replaces && written.gid() != copy->target.gid) set.set_gid(copy->target.gid);
        client_.submit(message_of(std::move(mutation)),
                       [this, copy](const Message& changed) { on_attributes_set(copy, changed); });
    }

    void on_attributes_set(const CopyPointer& copy, const Message& reply) {
        const ClientStatus status(status_of_reply(reply));
        if (!status.ok() || copy->temporary.empty()) return end_copy(copy, status);
        pb::Mutation mutation;
        mutation.mutable_rename()->mutable_from()->set_path(copy->temporary);
        mutation.mutable_rename()->mutable_to()->set_path(copy->to);
        client_.submit(message_of(std::move(mutation)), [this, copy](const Message& renamed) {
            end_copy(copy, ClientStatus(status_of_reply(renamed)));
        });
    }

    void end_copy(const CopyPointer& copy, const ClientStatus& status) {
        const bool is_abandoned = !status.ok() && !copy->temporary.empty();
        // The quota may have room for one temporary file at a time.
        const bool retries = is_abandoned && (is_permission_denied(status) || status.code == pb::STATUS_EDQUOT);
        if (!retries) report(*copy, status);
        if (is_abandoned) return discard(copy, retries);
        --copies_;
    }

    // Removes the temporary file. `retries`: end_copies() takes the general path for this file.
    void discard(const CopyPointer& copy, bool retries) {
        if (retries) slow_copies_.push_back(copy);
        pb::Mutation mutation;
        mutation.mutable_remove_file()->mutable_at()->set_path(copy->temporary);
        client_.submit(message_of(std::move(mutation)), [this](const Message&) { --copies_; });
    }

    void report(const SmallCopy& copy, const ClientStatus& status) {
        if (!status.ok()) errors_.say(copy.to, status);
        copy.done(status.ok());
    }

    // Whether these bytes come next in the local file.
    bool holds(int descriptor, const Payload& bytes) {
        for (const Payload::Piece& piece : bytes.pieces()) {
            std::string_view left = piece.bytes;
            while (!left.empty()) {
                buffer_.resize(std::min<size_t>(left.size(), 1 << 20));
                const ssize_t count = ::read(descriptor, buffer_.data(), buffer_.size());
                if (count <= 0 || left.substr(0, static_cast<size_t>(count)) !=
                                      std::string_view(buffer_).substr(0, static_cast<size_t>(count))) {
                    return false;
                }
                left.remove_prefix(static_cast<size_t>(count));
            }
        }
        return true;
    }

    // False: it has another size by now, or cannot be read. Copying it by itself says why.
    static bool read_whole(const std::string& path, uint64_t size, std::string* bytes) {
        const int descriptor = ::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
        if (descriptor < 0) return false;
        bytes->resize(size + 1);
        size_t have = 0;
        ssize_t count = 0;
        while ((count = ::read(descriptor, bytes->data() + have, bytes->size() - have)) > 0) {
            have += static_cast<size_t>(count);
            if (have > size) break;
        }
        ::close(descriptor);
        bytes->resize(size);
        return count == 0 && have == size;
    }

    void await_copies(size_t left) {
        while (copies_ > left) client_.run_until([&] { return copies_ <= left; }, client_.options().timeout_us);
    }

    static constexpr uint64_t kSmallBytes = 1 << 20;
    static constexpr size_t kCopiesInParallel = 32;

    Client& client_;
    const bool from_cluster_;
    const bool into_cluster_;
    FsErrors& errors_;
    std::string buffer_;
    size_t copies_ = 0;  // Under way.
    std::vector<CopyPointer> slow_copies_;
};

// Nothing is begun with a source that is no directory, or a target that is something else.
std::string why_not_directory(Client& client, const std::string& path, bool is_remote, bool* exists) {
    *exists = true;
    if (is_remote) {
        const Result<pb::Attributes> found = client.stat(path);
        *exists = found.code() != pb::STATUS_ENOENT;
        if (!found.ok()) return found.status().text();
        return is_directory(*found) ? "" : strerror(ENOTDIR);
    }
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0) {
        *exists = errno != ENOENT;
        return strerror(errno);
    }
    return S_ISDIR(facts.st_mode) ? "" : strerror(ENOTDIR);
}

// Takes results of resolved_directory(). A copy never reaches the snapshots or the trash of its destination, because
// listings omit them. An ordinary directory can have the same name.
bool directories_overlap(Client& client, const std::string& from, const std::string& to) {
    if (to.starts_with(from)) return true;
    if (!from.starts_with(to)) return false;
    const std::string name = from.substr(to.size(), from.find('/', to.size()) - to.size());
    if (name != ".snapshots" && name != ".trash") return true;
    const Result<std::vector<pb::DirectoryEntry>> listed = client.list(to);
    return !listed.ok() ||
           std::ranges::any_of(*listed, [&name](const pb::DirectoryEntry& entry) { return entry.name() == name; });
}

}  // namespace

void sync_directories(Client& client, const std::vector<std::string>& paths, bool copies_all, FsErrors& errors) {
    const bool from_cluster = paths[0].starts_with(':');
    const bool into_cluster = paths[1].starts_with(':');
    const std::string from = paths[0].substr(from_cluster ? 1 : 0);
    const std::string to = paths[1].substr(into_cluster ? 1 : 0);
    bool exists = false;
    std::string problem = why_not_directory(client, from, from_cluster, &exists);
    if (!problem.empty()) return errors.say(paths[0], problem);
    problem = why_not_directory(client, to, into_cluster, &exists);
    if (!problem.empty() && exists) return errors.say(paths[1], problem);
    const std::string cluster_from = from_cluster ? from : cluster_path_of_mounted(client, from);
    const std::string cluster_to = into_cluster ? to : cluster_path_of_mounted(client, to);
    if (!cluster_from.empty() && !cluster_to.empty()) {
        const Result<std::string> real_from = resolved_directory(client, cluster_from);
        const Result<std::string> real_to = resolved_directory(client, cluster_to);
        if (!real_from.ok()) return errors.say(from, real_from.status());
        if (!real_to.ok()) return errors.say(to, real_to.status());
        if (directories_overlap(client, *real_from, *real_to))
            return errors.say(paths[1], "the source and the destination overlap");
    }
    const std::unique_ptr<Tree> local = local_tree();
    const std::unique_ptr<Tree> remote = remote_tree(client);
    Hands hands(client, from_cluster, into_cluster, errors);
    TreeSync sync(from_cluster ? *remote : *local, into_cluster ? *remote : *local,
                  {.removes = FLAGS_sync_delete,
                   .copies_all = copies_all,
                   .by_content = FLAGS_sync_checksum,
                   .dry_run = FLAGS_sync_dry_run,
                   .replaces = true,
                   .filter = filter_from_flags()},
                  hands);
    const SyncCounts counts = sync.run(from, to, exists);
    std::string sum = str_cat(counts.copied, " copied (", format_bytes(counts.bytes), "), ", counts.same,
                              " unchanged, ", counts.removed, " removed");
    if (counts.left_out != 0) str_append(&sum, ", ", counts.left_out, " skipped (devices, pipes, sockets)");
    if (!FLAGS_quiet) std::printf("%s%s\n", FLAGS_sync_dry_run ? "dry run: " : "", sum.c_str());
}

int fs_sync(int argc, char** argv) {
    CommandSpec spec = command_spec(
        {.name = "fs sync",
         .summary = "Synchronize a directory into or out of the cluster. A leading colon marks a cluster path.",
         .usage = "sandstore fs sync [-cnv] [--delete] LOCAL :REMOTE, or :REMOTE LOCAL",
         .flags = {"delete=sync_delete", "checksum=sync_checksum", "dry_run=sync_dry_run", "verbose=sync_verbose",
                   "acknowledge"},
         .letters = {{'c', "checksum"}, {'n', "dry-run"}, {'v', "verbose"}},
         .positionals_min = 2,
         .positionals_max = 2,
         .positionals_name = "FROM TO",
         .notes =
             "Copies the contents of the first directory to the second. Files with the same size and modification "
             "time are\n"
             "skipped, so an interrupted run can be resumed. Modes, timestamps, symbolic links, hard links, holes, "
             "ACLs and\n"
             "extended attributes are preserved; owners and devices are not. Each file is replaced atomically with a "
             "new\n"
             "inode, as by rsync: its other hard links and programs that have it open keep the old content.\n"});
    add_selection_flags(&spec);
    return run_transfer(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        if (paths[0].starts_with(':') == paths[1].starts_with(':')) {
            return errors.say(paths[1],
                              "one of the two paths must be a cluster path, which starts with a colon, such as :/site");
        }
        // ":$DIR" of a script where DIR is not set: with --delete that would be everything.
        if (paths[0] == ":" || paths[1] == ":")
            return errors.say(":", "the path is empty; use :/ for the cluster's root directory");
        sync_directories(client, paths, false, errors);
    });
}

}  // namespace sandstore
