// sandstore fs: files and directories of a cluster from the command line.
#include <cstdio>
#include <string_view>

#include "apps/common/commands.h"
#include "apps/common/missing_cluster.h"
#include "apps/common/remote_path.h"
#include "apps/common/subcommands.h"
#include "apps/fs/fs_tools.h"
#include "apps/fs/optional_client.h"
#include "apps/fs/selection_flags.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr Command kCommands[] = {
    {"ls", fs_ls, "list directories", "ls [-laR] [PATH...]"},
    {"tree", fs_tree, "show a directory tree", "tree [PATH...]"},
    {"stat", fs_stat, "show file attributes", "stat PATH..."},
    {"mkdir", fs_mkdir, "create directories", "mkdir [-p] PATH..."},
    {"put", fs_put, "copy files into the cluster; - is standard input", "put LOCAL... REMOTE"},
    {"get", fs_get, "copy files out of the cluster; - is standard output", "get REMOTE... [LOCAL]"},
    {"cat", fs_cat, "write files to standard output", "cat PATH..."},
    {"sync", fs_sync, "synchronize a directory into or out of the cluster", "sync [--delete] LOCAL :REMOTE"},
    {"find", fs_find, "search for files below a directory", "find [PATH...] [--name=GLOB]"},
    {"du", fs_du, "show the space used by directories", "du [-s] [PATH...]"},
    {"rm", fs_rm, "remove files and directories", "rm [-rf] PATH..."},
    {"trash", fs_trash, "list or empty a directory's trash", "trash [--empty] [DIRECTORY...]"},
    {"restore", fs_restore, "restore files from the trash", "restore PATH..."},
    {"cp", fs_cp, "copy within the cluster", "cp [-r] FROM... TO"},
    {"clone", fs_clone, "create a copy-on-write clone", "clone FROM TO"},
    {"snapshot", fs_snapshot, "create, list or remove directory snapshots", "snapshot DIRECTORY [NAME]"},
    {"mv", fs_mv, "rename or move", "mv [-n] FROM... TO"},
    {"ln", fs_ln, "create a hard or symbolic link", "ln [-s] TARGET PATH"},
    {"chmod", fs_chmod, "change permissions", "chmod MODE PATH..."},
    {"chown", fs_chown, "change the numeric owner and group", "chown UID[:GID] PATH..."},
    {"touch", fs_touch, "create files or update their timestamps", "touch PATH..."},
    {"getfattr", fs_getfattr, "show extended attributes", "getfattr PATH..."},
    {"setfattr", fs_setfattr, "set or remove an extended attribute", "setfattr -n NAME [-v VALUE|-x] PATH..."},
    {"getfacl", fs_getfacl, "show access control lists (ACLs)", "getfacl PATH..."},
    {"setfacl", fs_setfacl, "change access control lists (ACLs)", "setfacl -m u:1000:rw PATH..."},
    {"truncate", fs_truncate, "shrink or extend a file", "truncate -s SIZE PATH..."},
    {"setcopies", fs_setcopies, "set the replication factor, 1 to 5", "setcopies N PATH..."},
    {"setcoding", fs_setcoding, "set the erasure coding scheme", "setcoding 4+2 DIRECTORY..."},
    {"df", fs_df, "show the cluster's used and free space", "df"},
};

}  // namespace

CommandSpec command_spec(const FsSpec& fs) {
    CommandSpec spec;
    spec.name = fs.name;
    spec.summary = fs.summary;
    spec.usage = fs.usage;
    if (!fs.flags.empty()) spec.groups.push_back({"Options", fs.flags});
    spec.groups.push_back(cluster_flags());
    spec.letters = fs.letters;
    spec.required = fs.required;
    spec.positionals_min = fs.positionals_min;
    spec.positionals_max = fs.positionals_max;
    spec.positionals_name = fs.positionals_name;
    spec.notes = fs.notes;
    return spec;
}

int run_fs(int argc, char** argv, const CommandSpec& spec, const FsWork& work) {
    const ParsedCommandLine parsed = parse_selecting_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    Client client(fs_client_options());
    FsErrors errors;
    work(client, parsed.positionals, errors);
    return errors.exit_status();
}

void FsErrors::say(std::string_view path, std::string_view what) {
    std::fflush(stdout);
    std::fprintf(stderr, "sandstore: %s: %s\n", one_line(path).c_str(), one_line(what).c_str());
    ++count_;
}

bool FsErrors::may_make(Made& made, std::string_view source, std::string_view place) {
    bool harmless = false;
    const std::string why = made.add(source, place, &harmless);
    if (harmless) {
        std::fflush(stdout);
        std::fprintf(stderr, "sandstore: warning: %s: %s\n", one_line(source).c_str(), why.c_str());
    } else if (!why.empty()) {
        say(str_cat(source, " -> ", place), why);
    }
    return why.empty();
}

void FsErrors::say(std::string_view path, const ClientStatus& status) {
    say(path, status.text());
}

std::optional<bool> is_into(Client& client, const std::string& to, bool must, FsErrors& errors) {
    const Result<pb::Attributes> target = client.stat(to);
    const bool into = target.ok() && is_directory(*target);
    ClientStatus problem;
    if (!target.ok() && (must || target.code() != pb::STATUS_ENOENT)) problem = target.status();
    if (target.ok() && !into && must) problem = ClientStatus(pb::STATUS_ENOTDIR);
    if (problem.ok()) return into;
    errors.say(to, problem);
    return std::nullopt;
}

bool is_directory(const pb::Attributes& attributes) {
    return attributes.type() == pb::FILE_TYPE_DIRECTORY;
}

void FsErrors::attempt(const std::function<void()>& work) {
    try {
        return work();
    } catch (const IncompleteJob&) {  // The job has named each failure.
    } catch (const std::runtime_error& why) {
        std::fflush(stdout);
        std::fprintf(stderr, "sandstore: %s\n", one_line(why.what()).c_str());
    }
    ++count_;
}

int fs_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {
        "fs", "manage files and directories.", "[flags] ...",
        "All commands take --servers (SANDSTORE_SERVERS, SANDSTORE_ADDR) and --timeout.\n"
        "Run `sandstore fs COMMAND --help` for details."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

ClientOptions fs_client_options() {
    demand_cluster();
    return optional_fs_client_options();
}

}  // namespace sandstore
