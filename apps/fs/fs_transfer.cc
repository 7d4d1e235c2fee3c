// sandstore fs put, get, cat.
#include "apps/fs/fs_transfer.h"

#include <fcntl.h>
#include <gflags/gflags.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <cstring>
#include <optional>

#include "actors/fs/attribute_table.h"
#include "apps/common/local_target.h"
#include "apps/common/missing_cluster.h"
#include "apps/common/remote_path.h"
#include "apps/copy/copied_metadata.h"
#include "apps/fs/addresses.h"
#include "apps/fs/in_place_write.h"
#include "apps/fs/optional_client.h"
#include "apps/fs/replacement.h"
#include "apps/fs/selection_flags.h"
#include "apps/fs/sparse_source.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/awake_clock.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DEFINE_string(acknowledge, "quorum",
              "replicas that must have the data on disk before the write completes: one, quorum or all");

namespace sandstore {

namespace {

const FlagRule kAcknowledgeRule("acknowledge", one_of({"one", "quorum", "all"}));

constexpr int kSignalStatus = 128;  // As a shell reports a command that a signal ended: 128 and its number.

// How long a source may be silent, or a sink full, before the client looks after what it keeps open in the cluster.
constexpr int kSilenceMs = 250;
static_assert(kSilenceMs * 1'000 < AwakeClock::kWaitMaxUs, "or the client takes it for having been stopped");
constexpr int kPutsMax = 5;  // Of one file.

const CopyOptions kPutOrGet = {.makes_parents = false, .allows_changing_source = true};

class OpenFile {
 public:
    explicit OpenFile(int descriptor) : descriptor_(descriptor) {}
    ~OpenFile() { close(); }
    OpenFile(const OpenFile&) = delete;
    OpenFile& operator=(const OpenFile&) = delete;
    int get() const { return descriptor_; }
    bool valid() const { return descriptor_ >= 0; }
    int close() {
        const int result = descriptor_ > STDERR_FILENO ? ::close(descriptor_) : 0;
        descriptor_ = -1;
        return result;
    }

 private:
    int descriptor_;
};

ByteSource source_of(int descriptor) {
    return [descriptor](char* buffer, size_t size) -> int64_t {
        while (true) {
            if (is_interrupted()) return -EINTR;
            pollfd waiting{descriptor, POLLIN, 0};
            const int ready = ::poll(&waiting, 1, kSilenceMs);
            if (ready == 0) return -EAGAIN;
            if (ready < 0 && errno == EINTR) continue;
            const ssize_t count = ::read(descriptor, buffer, size);
            if (count >= 0) return count;
            if (errno != EINTR) return -errno;
        }
    };
}

// A reader may be slow, or stopped: no more is written than a pipe takes at once when it has room at all.
int64_t write_some(int descriptor, const Payload& bytes) {
    pollfd waiting{descriptor, POLLOUT, 0};
    const int ready = ::poll(&waiting, 1, kSilenceMs);
    if (ready == 0 || (ready < 0 && errno == EINTR)) return -EAGAIN;
    const std::string_view piece = bytes.pieces().front().bytes;
    const ssize_t count = ::write(descriptor, piece.data(), std::min<size_t>(piece.size(), PIPE_BUF));
    return count >= 0 ? count : errno == EINTR ? -EAGAIN : -errno;
}

int64_t write_all(int descriptor, const Payload& bytes) {
    for (const Payload::Piece& piece : bytes.pieces()) {
        std::string_view left = piece.bytes;
        while (!left.empty()) {
            const ssize_t count = ::write(descriptor, left.data(), left.size());
            if (count < 0 && errno == EINTR && !is_interrupted()) continue;
            if (count < 0) return -errno;
            left.remove_prefix(static_cast<size_t>(count));
        }
    }
    return static_cast<int64_t>(bytes.size());
}

ByteSink sink_of(int descriptor) {
    struct stat facts {};
    const bool is_file = fstat(descriptor, &facts) == 0 && S_ISREG(facts.st_mode);
    return [descriptor, is_file](const Payload& bytes) -> int64_t {
        if (is_interrupted()) return -EINTR;
        return is_file ? write_all(descriptor, bytes) : write_some(descriptor, bytes);
    };
}

// Null for a pipe or a device, which must receive the zeros.
HoleSink hole_sink_of(int descriptor) {
    struct stat facts {};
    if (fstat(descriptor, &facts) != 0 || !S_ISREG(facts.st_mode)) return nullptr;
    return [descriptor](uint64_t length) -> int64_t {
        const off_t end = ::lseek(descriptor, static_cast<off_t>(length), SEEK_CUR);
        if (end < 0) return errno == EINVAL ? -EFBIG : -errno;
        return ::ftruncate(descriptor, end) == 0 ? 0 : -errno;
    };
}

// A transfer that this machine broke off had nothing under way that could be seen.
PathError transfer_error(const std::string& local, const std::string& remote, const ClientStatus& status) {
    const bool local_error = status.reason == pb::Status::LOCAL_FILE;
    if (local_error && static_cast<int>(status.code) == EINTR)
        return PathError(remote, "interrupted, nothing was changed");
    return PathError(local_error ? local : remote, local_error ? text_of(status.code) : status.text());
}

}  // namespace

pb::Acknowledge acknowledge_from_flag() {
    if (FLAGS_acknowledge == "one") return pb::ACKNOWLEDGE_ONE;
    return FLAGS_acknowledge == "all" ? pb::ACKNOWLEDGE_ALL : pb::ACKNOWLEDGE_QUORUM;
}

Ownership put_file(Client& client, const std::string& local, const std::string& remote, bool replaces,
                   bool may_change) {
    const bool from_stdin = local == "-";
    OpenFile file(from_stdin ? STDIN_FILENO : ::open(local.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.valid()) throw PathError(local, strerror(errno));
    struct stat facts {};
    if (fstat(file.get(), &facts) != 0) throw PathError(local, strerror(errno));
    if (S_ISDIR(facts.st_mode)) throw PathError(local, strerror(EISDIR));
    ProgressBar bar(from_stdin ? base_name(remote) : base_name(local),
                    S_ISREG(facts.st_mode) ? static_cast<uint64_t>(facts.st_size) : 0);
    const bool is_named_file = S_ISREG(facts.st_mode) && !from_stdin;
    const ExtendedAttributes attributes = is_named_file ? local_tree()->read_attributes(local) : ExtendedAttributes();
    const Ownership ownership = is_named_file ? ownership_of(facts) : Ownership{.mode = facts.st_mode & ACCESSPERMS};
    bool is_torn = false;
    // This runs once more after the last byte, before the copy is published.
    const auto skip_hole = [&](LocalSparseSource& source) -> int64_t {
        struct stat now {};
        is_torn = is_named_file && !may_change && fstat(file.get(), &now) == 0 &&
                  (now.st_size != facts.st_size || file_time_of(now.st_mtim) != file_time_of(facts.st_mtim) ||
                   (now.st_nlink == facts.st_nlink && file_time_of(now.st_ctim) != file_time_of(facts.st_ctim)));
        return is_torn ? -ESTALE : source.skip_hole();
    };
    const auto put = [&](const std::string& path, std::optional<uint32_t> mode) {
        for (int puts = 1;; ++puts) {
            LocalSparseSource source(file.get(), source_of(file.get()));
            Result<pb::Attributes> written = client.write_sparse_file(
                path, [&source](char* buffer, size_t size) { return source.read(buffer, size); },
                [&] { return skip_hole(source); }, [&bar](uint64_t done) { bar.update(done); }, mode,
                acknowledge_from_flag());
            if (is_torn) throw PathError(local, "the file changed while it was being copied");
            // Stopped for longer than the cluster waits (^Z, a machine asleep): a file has a beginning to go back to.
            const bool may_restart = puts < kPutsMax && is_named_file && written.status().is_of_a_given_up_upload();
            if (!may_restart || is_interrupted() || ::lseek(file.get(), 0, SEEK_SET) != 0) return written;
            std::fprintf(
                stderr,
                "sandstore: %s: the upload expired after a minute without contact with the cluster; restarting it\n",
                one_line(remote).c_str());
        }
    };
    const Result<pb::Attributes> old = replaces ? client.stat(remote, false) : ClientStatus(pb::STATUS_ENOENT);
    if (!old.ok() && old.code() != pb::STATUS_ENOENT) throw PathError(remote, old.status());
    if (old.ok()) {
        Replacement replacement(client, remote, *old);
        ClientStatus status = replacement.prepare();
        if (status.ok()) {
            const Result<pb::Attributes> written = put(replacement.temporary(), Replacement::kPrivateMode);
            status = written.ok() ? replacement.commit(*written, ownership, attributes) : written.status();
        }
        if (status.ok()) return ownership;
        // In a directory that the caller may not change, a file that has no other name can still be overwritten.
        const bool overwrites =
            is_permission_denied(status) && old->type() == pb::FILE_TYPE_REGULAR && old->links() == 1;
        if (!overwrites || ::lseek(file.get(), 0, SEEK_SET) != 0) throw transfer_error(local, remote, status);
    }
    InPlaceWrite write(client, remote, is_named_file ? std::optional(ownership) : std::nullopt, attributes);
    const Result<pb::Attributes> written = put(remote, write.mode());
    if (!written.ok()) throw transfer_error(local, remote, written.status());
    write.finish(*written);
    return ownership;
}

Ownership get_file(Client& client, const std::string& remote, const std::string& local, bool replaces) {
    const Result<pb::Attributes> attributes = client.stat(remote);
    if (!attributes.ok()) throw PathError(remote, attributes.status());
    if (is_directory(*attributes)) throw PathError(remote, ClientStatus(pb::STATUS_EISDIR));
    LocalTarget target(local, replaces);
    if (const int error = target.open(); error != 0) throw PathError(local, strerror(error));
    ProgressBar bar(base_name(remote), attributes->size());
    const HoleSink holes = hole_sink_of(target.descriptor());
    const Result<pb::Attributes> read = client.read_sparse_file(remote, sink_of(target.descriptor()), holes,
                                                                [&bar](uint64_t done) { bar.update(done); });
    if (!read.ok()) throw transfer_error(local, remote, read.status());
    ExtendedAttributes extended;
    if (holes && read->extended()) extended = ClusterTree(&client).read_attributes(remote);  // Only for regular files.
    // A file that keeps its mode keeps its ACL, of which the mode is a part.
    if (!target.is_new() && !replaces) extended.erase(std::string(AttributeTable::kAccessAcl));
    const Ownership ownership = ownership_of(*read);
    if (const int error = target.commit(initial_mode(read->mode(), extended), ownership); error != 0) {
        throw PathError(local, strerror(error));
    }
    apply_attributes(*local_tree(), local, extended, ownership);
    return ownership;
}

void copy_to_stdout(Client& client, const std::string& remote) {
    throw_if_failed(remote, client.read_file(remote, sink_of(STDOUT_FILENO)).status());
}

int run_transfer(int argc, char** argv, const CommandSpec& spec, const FsWork& work) {
    const ParsedCommandLine parsed = parse_selecting_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    // `cp` and its like need the cluster only for some addresses.
    if (spec.name.starts_with("fs ")) demand_cluster();
    stop_transfers_on_signals();
    Client client(optional_fs_client_options());
    FsErrors errors;
    errors.attempt([&] { work(client, parsed.positionals, errors); });
    return is_interrupted() ? kSignalStatus + interrupting_signal() : errors.exit_status();
}

int fs_put(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs put",
                                           .summary = "Copy files into the cluster.",
                                           .usage = "sandstore fs put [--acknowledge=one|quorum|all] LOCAL... REMOTE",
                                           .flags = {"acknowledge"},
                                           .positionals_min = 2,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "LOCAL... REMOTE",
                                           .notes = "LOCAL may be - for standard input. If REMOTE is a directory, the "
                                                    "files keep their names. An existing file is\n"
                                                    "replaced atomically: readers see the old content or the new. "
                                                    "--acknowledge=one returns as soon as one node has\n"
                                                    "the data, which is lost if that disk fails before the data is "
                                                    "replicated. --acknowledge=all waits for every\n"
                                                    "replica, and fails if one of their nodes stays down.\n"
                                                    "Holes, ACLs and extended attributes are copied. An existing file "
                                                    "keeps its owner, hard links and attributes.\n"});
    return run_transfer(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const std::string& to = paths.back();
        const std::optional<bool> into = is_into(client, to, paths.size() > 2 || to.ends_with('/'), errors);
        if (!into) return;
        AddressTrees trees(&client);
        Made made;
        for (size_t i = 0; i + 1 < paths.size() && !is_interrupted(); ++i) {
            const std::string& local = paths[i];
            if (*into && local == "-") {
                errors.say(to, "Is a directory (give a file name when copying from standard input)");
                continue;
            }
            const std::string place = *into ? join_path(to, base_name(local)) : to;
            if (errors.may_make(made, local, place))
                errors.attempt([&] { trees.run({trees.local.get(), local}, {&trees.cluster, place}, kPutOrGet); });
        }
    });
}

int fs_get(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs get",
                      .summary = "Copy files out of the cluster.",
                      .usage = "sandstore fs get REMOTE... [LOCAL]",
                      .positionals_min = 1,
                      .positionals_max = kAnyNumber,
                      .positionals_name = "REMOTE... [LOCAL]",
                      .notes = "LOCAL may be - for standard output. If LOCAL is a directory (by "
                               "default the current one), the files keep their\n"
                               "names. A file appears under its name only when it is complete. As "
                               "with cp, an existing file keeps its mode,\n"
                               "symbolic links are followed, and devices, pipes and files with "
                               "several hard links are written in place.\n"
                               "Holes and extended attributes are copied, and a new file gets the ACL.\n"});
    return run_transfer(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        std::vector<std::string> remotes = paths;
        std::string to = ".";
        if (remotes.size() > 1) {
            to = remotes.back();
            remotes.pop_back();
        }
        const bool into = local_tree()->is_directory(to);
        if (!into && to != "-" && (remotes.size() > 1 || to.ends_with('/')))
            return errors.say(to, strerror(access(to.c_str(), F_OK) == 0 ? ENOTDIR : ENOENT));
        AddressTrees trees(&client);
        Made made;
        for (const std::string& remote : remotes) {
            if (is_interrupted()) break;
            if (to == "-") {
                errors.attempt([&] { copy_to_stdout(client, remote); });
            } else if (into && base_name(remote).empty()) {
                errors.say(remote, ClientStatus(pb::STATUS_EISDIR));
            } else {
                const std::string local = into ? str_cat(to, "/", base_name(remote)) : to;
                if (errors.may_make(made, remote, local))
                    errors.attempt([&] { trees.run({&trees.cluster, remote}, {trees.local.get(), local}, kPutOrGet); });
            }
        }
    });
}

int fs_cat(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs cat",
                                           .summary = "Concatenate files to standard output.",
                                           .usage = "sandstore fs cat PATH...",
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH"});
    return run_transfer(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) {
            if (is_interrupted()) break;
            errors.attempt([&] { copy_to_stdout(client, path); });
        }
    });
}

}  // namespace sandstore
