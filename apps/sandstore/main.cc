// sandstore: a node, and everything to work with one. Finds the command; the rest is in the commands' own files.
#include <cstdio>
#include <string>
#include <string_view>
#include <vector>

#include "apps/common/command_suggestions.h"
#include "apps/common/commands.h"
#include "apps/common/document_readers.h"
#include "apps/common/modules.h"
#include "apps/common/saved_settings.h"
#include "apps/common/short_help.h"
#include "apps/config/config_file.h"
#include "apps/fs/address_commands.h"
#include "apps/smoke/smoke_command.h"
#include "apps/terminal/standard_streams.h"
#include "runtime/flags.h"
#include "runtime/text.h"
#include "runtime/version.h"

namespace sandstore {

namespace {

constexpr Command kCommands[] = {
    {"node", node_command, "run a node (same as `sandstore --server node ...`)"},
    {"status", status_command, "show the state of the cluster, as a table or as JSON"},
    {"health", health_command, "check whether one node is ready (exit status 0 or 1)"},
    {"smoke", smoke_command, "run an end-to-end test of a cluster (same as the program `smoke`)"},
    {"cp", cp_command, "copy between local paths, :/PATH in the cluster and s3://BUCKET/KEY"},
    {"sync", sync_command, "copy what is new or changed, between the same addresses"},
    {"mv", mv_command, "move or rename, between the same addresses"},
    {"ls", ls_command, "list a directory or a bucket"},
    {"rm", rm_command, "remove files or objects"},
    {"fs", fs_command, "manage files and directories: ls, put, get, cp, rm, sync, snapshot, ..."},
    {"cluster", cluster_command, "manage membership and leadership: init, members, add, remove, transfer, ..."},
    {"quota", quota_command, "show or set directory quotas"},
    {"kv", kv_command, "use key-value tables: get, put, del, list, watch, ..."},
    {"repair", repair_command, "show replica health and repair progress"},
    {"policy", policy_command, "manage and check access policies"},
    {"version", version_command, "show the version and build configuration"},
};

// Those of this build: its modules' last.
const std::vector<Command>& commands() {
    static const std::vector<Command> kAll = [] {
        std::vector<Command> all(std::begin(kCommands), std::end(kCommands));
        for (const Module* module : modules()) all.insert(all.end(), module->commands.begin(), module->commands.end());
        return all;
    }();
    return kAll;
}

const Command* find_command(std::string_view name) {
    for (const Command& command : commands()) {
        if (command.name == name) return &command;
    }
    return nullptr;
}

int unknown_command(std::string_view name) {
    if (const std::string why = why_command_is_absent(name); !why.empty()) {
        std::fprintf(stderr, "sandstore: %s %s\n", std::string(name).c_str(), why.c_str());
        return 2;
    }
    std::vector<std::string_view> names;
    for (const Command& command : commands()) names.push_back(command.name);
    std::string match = subcommands_named(name, false);
    const std::string_view nearest = nearest_match(name, names);
    if (match.empty()) {
        match = nearest.empty() ? subcommands_named(name, true) : std::string(nearest);
    } else if (nearest.starts_with(name)) {
        match = str_cat("`", nearest, "`, or ", match);  // "stat" is also short for "status".
    }
    const std::string line = name.starts_with('-')
                                 ? str_cat("sandstore: unknown flag ", name, ": flags must follow the command")
                                 : str_cat("sandstore: unknown command \"", name, "\"",
                                           match.empty() ? "" : ": did you mean ", match, match.empty() ? "" : "?");
    std::fprintf(stderr, "%s (sandstore --help lists the commands)\n", line.c_str());
    return 2;
}

// Called as `smoke`, by a link of that name, it is that program.
bool called_as(std::string_view program, const char* path) {
    const std::string_view called = path;
    return called.substr(called.find_last_of('/') + 1) == program;
}

// Without Sandstore's own mount helper, mount(8) runs libfuse's, which calls `sandstore SERVERS DIRECTORY -o OPTIONS`.
bool called_by_mount_fuse(int argc, char** argv) {
    return argc >= 5 && argv[1][0] != '-' && std::string_view(argv[1]).find(':') != std::string_view::npos &&
           std::string_view(argv[3]) == "-o";
}

int mount_for_mount_fuse(int argc, char** argv) {
    const Command* mount = find_command("mount");
    if (mount == nullptr) return unknown_command("mount");
    // `mount -a` skips a line of /etc/fstab only if the mounted file system has the same source.
    std::string source = "--options=fsname=";
    for (const char letter : std::string_view(argv[1])) source += letter == ',' ? "\\," : std::string(1, letter);
    std::vector<char*> arguments(argv, argv + argc + 1);
    arguments.insert(arguments.begin() + 1, source.data());
    return mount->run(argc + 1, arguments.data());
}

// The container image has the names of the programs in MinIO's as links. `server` tells them apart by argv[0].
int run_for_minio(int argc, char** argv) {
    const Command* server = find_command("server");
    return server == nullptr ? unknown_command("server") : server->run(argc, argv);
}

int run(int argc, char** argv) {
    if (argc > 0 && called_as("smoke", argv[0])) return smoke_command(argc, argv);
    for (const char* program : {"minio", "docker-entrypoint.sh", "mc", "curl"}) {
        if (argc > 0 && called_as(program, argv[0])) return run_for_minio(argc, argv);
    }
    if (argc > 1 && std::string_view(argv[1]) == "minio") return run_for_minio(argc - 1, argv + 1);
    if (called_by_mount_fuse(argc, argv)) return mount_for_mount_fuse(argc, argv);
    int first = 1;
    if (first < argc && std::string_view(argv[first]) == "--server") ++first;
    const std::string_view name = first < argc ? argv[first] : "";
    if (name == "help" && first + 1 < argc) {
        const Command* command = find_command(argv[first + 1]);
        if (command == nullptr) return unknown_command(argv[first + 1]);
        std::string help_flag = "--help";
        std::vector<char*> arguments(argv + first + 1, argv + argc);
        // Nothing may run, so the flag follows the subcommand at the latest.
        arguments.resize(arguments.size() > 1 && arguments[1][0] != '-' ? 2 : 1);
        arguments.insert(arguments.end(), {help_flag.data(), nullptr});
        return command->run(static_cast<int>(arguments.size()) - 1, arguments.data());
    }
    if (name.empty() || name == "--help" || name == "--help-all" || name == "-h" || name == "help") {
        std::fputs(program_help(commands(), name == "--help-all").c_str(), stdout);
        return 0;
    }
    if (name == "--version") {
        std::printf("sandstore %s\n", version_text().c_str());
        return 0;
    }
    const Command* command = find_command(name);
    return command == nullptr ? unknown_command(name) : command->run(argc - first, argv + first);
}

}  // namespace

}  // namespace sandstore

int main(int argc, char** argv) {
    // This comes first, because a reader must not load the saved settings, which hold keys.
    if (argc > 0 && argv[0] == sandstore::kReaderProcessName && sandstore::document_readers() != nullptr)
        sandstore::document_readers()->run_process(argc, argv);
    sandstore::open_standard_streams();
    sandstore::enable_saved_settings(sandstore::read_config_file);
    sandstore::enable_short_help();
    int status = 1;
    try {
        status = sandstore::run(argc, argv);
    } catch (const std::exception& error) {
        std::fprintf(stderr, "sandstore: %s\n", error.what());
    }
    return sandstore::finish_output("sandstore", status);
}
