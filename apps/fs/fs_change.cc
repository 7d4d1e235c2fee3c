// sandstore fs mkdir, rm, mv, truncate.
#include <gflags/gflags.h>

#include "apps/common/remote_path.h"
#include "apps/fs/addresses.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/selection_flags.h"
#include "runtime/text.h"

DEFINE_bool(parents, false, "create missing parent directories; an existing directory is not an error");
DEFINE_bool(force, false, "ignore paths that do not exist");
DEFINE_bool(destroy_objects, false, "allow removals in /.objects, which destroy S3 objects, including locked ones");
DEFINE_bool(no_clobber, false, "do not overwrite an existing file");
DEFINE_string(size, "", "size in bytes, optionally with a unit: 4096, 64K, 8MiB");

namespace sandstore {

namespace {

constexpr uint64_t kSizeMax = 1ull << 53;
const FlagRule kSizeRule("size", size_between(0, kSizeMax));

void move(Client& client, const std::string& from, const std::string& place, FsErrors& errors) {
    const std::string both = str_cat(from, " -> ", place);
    if (!FLAGS_no_clobber && tidy_path(from) == tidy_path(place))
        return errors.say(both, "source and destination are the same file");
    if (place.ends_with('/')) {
        const Result<pb::Attributes> moved = client.stat(from, false);
        if (moved.ok() && !is_directory(*moved)) return errors.say(both, ClientStatus(pb::STATUS_ENOTDIR));
    }
    const ClientStatus status = client.rename(from, place, FLAGS_no_clobber);
    if (FLAGS_no_clobber && status.code == pb::STATUS_EEXIST) return;
    if (!status.ok()) errors.say(status.code == pb::STATUS_ENOENT ? from : both, status);
}

}  // namespace

int fs_mkdir(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs mkdir",
                                           .summary = "Create directories.",
                                           .usage = "sandstore fs mkdir [-p] PATH...",
                                           .flags = {"parents"},
                                           .letters = {{'p', "parents"}},
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) {
            const Result<pb::Attributes> made = client.make_directory(path, FLAGS_parents);
            if (!made.ok()) errors.say(path, made.status());
        }
    });
}

int fs_rm(int argc, char** argv) {
    CommandSpec spec = command_spec({.name = "fs rm",
                                     .summary = "Remove files, or with -r directories and their contents.",
                                     .usage = "sandstore fs rm [-rf] [--trash=TIME] PATH...",
                                     .flags = {"recursive", "force", "trash", "destroy_objects"},
                                     .letters = {{'R', "recursive"}, {'f', "force"}},
                                     .positionals_min = 0,
                                     .positionals_max = kAnyNumber,
                                     .positionals_name = "PATH"});
    spec.command_line_only = {"destroy_objects"};
    add_selection_flags(&spec);
    const ParsedCommandLine parsed = parse_selecting_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (parsed.positionals.empty() && !FLAGS_force) return usage_error(spec, "missing PATH");
    ClientOptions options = fs_client_options();
    options.changes_service_storage = FLAGS_destroy_objects;
    Client client(std::move(options));
    FsErrors errors;
    AddressTrees trees(&client, trash_us_from_flags());
    for (const std::string& path : parsed.positionals)
        errors.attempt([&] { trees.remove({&trees.cluster, path}, {}); });
    return errors.exit_status();
}

int fs_mv(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs mv",
                                           .summary = "Rename a file or directory, or move several into a directory.",
                                           .usage = "sandstore fs mv [-n] FROM... TO",
                                           .flags = {"no_clobber"},
                                           .letters = {{'n', "no_clobber"}},
                                           .positionals_min = 2,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "FROM... TO"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const std::string& to = paths.back();
        const std::optional<bool> into = is_into(client, to, paths.size() > 2, errors);
        if (!into) return;
        Made made;
        for (size_t i = 0; i + 1 < paths.size(); ++i) {
            const std::string& from = paths[i];
            const std::string place = *into ? join_path(to, base_name(from)) : to;
            if (ends_with_dots(from) || tidy_path(from) == "/") {
                errors.say(from, "refusing to move the root directory, \".\" or \"..\"");
            } else if (FLAGS_no_clobber || errors.may_make(made, from, place)) {
                // With -n nothing is written over anyway.
                move(client, from, place, errors);
            }
        }
    });
}

int fs_truncate(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs truncate",
                                           .summary = "Shrink files to a size, or extend them with zeros.",
                                           .usage = "sandstore fs truncate -s SIZE PATH...",
                                           .flags = {"size"},
                                           .letters = {{'s', "size"}},
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH",
                                           .notes = "A file that does not exist is created.\n",
                                           .required = {"size"}});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const uint64_t size = parse_size(FLAGS_size).value_or(0);
        for (const std::string& path : paths) {
            Result<pb::Attributes> result = client.truncate(path, size);
            if (result.code() == pb::STATUS_ENOENT) {
                result = client.create_file(path);
                if (result.ok() && size > 0) result = client.truncate(path, size);
            }
            if (!result.ok()) errors.say(path, result.status());
        }
    });
}

}  // namespace sandstore
