// sandstore fs clone, snapshot, trash, restore.
#include <gflags/gflags.h>

#include <algorithm>
#include <cstdio>

#include "actors/fs/namespace.h"
#include "actors/fs/trash.h"
#include "apps/common/remote_path.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_bool(remove_snapshot, false, "remove the snapshot NAME");
DEFINE_bool(empty_trash, false, "permanently delete the contents of the trash");

namespace sandstore {

namespace {

void show_snapshots(Client& client, const std::string& directory, FsErrors& errors) {
    const Result<std::vector<pb::DirectoryEntry>> entries = client.list(join_path(directory, kSnapshots));
    if (!entries.ok() && entries.code() == pb::STATUS_ENOENT) {
        const Result<pb::Attributes> there = client.stat(directory);
        if (!there.ok()) errors.say(directory, there.status());
        return;
    }
    if (!entries.ok()) return errors.say(directory, entries.status());
    for (const pb::DirectoryEntry& entry : *entries) {
        const std::string time = format_time(entry.attributes().birth_time_us());
        std::printf("%s  %s\n", time.c_str(), shown(entry.name()).c_str());
    }
}

// What is in a directory's trash, the oldest first. Nothing: there is none.
std::vector<pb::DirectoryEntry> trash_of(Client& client, const std::string& directory, FsErrors& errors) {
    const Result<std::vector<pb::DirectoryEntry>> found = client.list(join_path(directory, kTrash));
    if (found.ok()) {
        std::vector<pb::DirectoryEntry> entries = *found;
        std::ranges::stable_sort(entries, {}, [](const auto& entry) { return entry.attributes().change_time_us(); });
        return entries;
    }
    // There may be nothing because there is no such directory.
    const ClientStatus status = found.code() == pb::STATUS_ENOENT ? client.stat(directory).status() : found.status();
    if (!status.ok()) errors.say(directory, status);
    return {};
}

void restore(Client& client, const std::string& path, FsErrors& errors) {
    const std::string place = tidy_path(path);
    const std::string name = base_name(place);
    const std::string directory = tidy_path(place.substr(0, place.size() - name.size()));
    const size_t errors_before = errors.count();
    std::string newest;
    for (const pb::DirectoryEntry& entry : trash_of(client, directory, errors)) {
        const auto kept = parse_name_in_trash(entry.name());
        if (kept && kept->name == name) newest = entry.name();
    }
    if (errors.count() != errors_before) return;
    if (newest.empty()) return errors.say(path, "not found in its directory's trash");
    const ClientStatus status = client.rename(join_path(join_path(directory, kTrash), newest), place, true);
    if (!status.ok()) errors.say(path, status);
}

}  // namespace

int fs_trash(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs trash",
                      .summary = "List the contents of a directory's trash, with their expiry times.",
                      .usage = "sandstore fs trash [--empty] [DIRECTORY...]",
                      .flags = {"empty=empty_trash"},
                      .positionals_max = kAnyNumber,
                      .positionals_name = "DIRECTORY",
                      .notes = "Files removed by `fs rm` or a mount with --trash=TIME are kept for that long in the "
                               "directory's hidden `.trash`.\n"
                               "`fs restore PATH` restores the most recently removed file of that name.\n"});
    return run_fs(argc, argv, spec, [](Client& client, std::vector<std::string> paths, FsErrors& errors) {
        if (paths.empty()) paths.push_back("/");
        for (const std::string& directory : paths) {
            const std::vector<pb::DirectoryEntry> entries = trash_of(client, directory, errors);
            if (FLAGS_empty_trash) {
                const ClientStatus status =
                    entries.empty() ? ClientStatus() : client.remove_tree(join_path(directory, kTrash));
                if (!status.ok()) errors.say(directory, status);
                continue;
            }
            if (paths.size() > 1) std::printf("%s:\n", shown(directory).c_str());
            for (const pb::DirectoryEntry& entry : entries) {
                const auto kept = parse_name_in_trash(entry.name());
                if (!kept) continue;
                std::printf("%s  until %s  %s%s\n", format_time(entry.attributes().change_time_us()).c_str(),
                            format_time(kept->until_s * 1'000'000).c_str(), shown(kept->name).c_str(),
                            is_directory(entry.attributes()) ? "/" : "");
            }
        }
    });
}

int fs_restore(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs restore",
                                           .summary = "Restore files and directories from the trash.",
                                           .usage = "sandstore fs restore PATH...",
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH",
                                           .notes = "PATH is the original path. If several entries had that name, the "
                                                    "most recently removed one is restored.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) restore(client, path, errors);
    });
}

int fs_clone(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs clone",
                      .summary = "Create a copy-on-write clone of a file or directory tree, without copying its data.",
                      .usage = "sandstore fs clone FROM TO",
                      .positionals_min = 2,
                      .positionals_max = 2,
                      .positionals_name = "FROM TO",
                      .notes = "The clone is a point-in-time copy; later changes to either side do not affect the "
                               "other. To restore from a\n"
                               "snapshot, give a path inside the snapshot as FROM.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const std::optional<bool> into = is_into(client, paths[1], false, errors);
        if (!into) return;
        const std::string to = *into ? join_path(paths[1], base_name(paths[0])) : paths[1];
        const ClientStatus status = client.copy_tree(paths[0], to);
        if (!status.ok()) errors.say(str_cat(paths[0], " -> ", to), status);
    });
}

int fs_snapshot(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs snapshot",
                      .summary = "Create a read-only snapshot of a directory tree, or list or remove snapshots.",
                      .usage = "sandstore fs snapshot [--remove] DIRECTORY [NAME]",
                      .flags = {"remove=remove_snapshot"},
                      .positionals_min = 1,
                      .positionals_max = 2,
                      .positionals_name = "DIRECTORY NAME",
                      .notes = "A snapshot is available under the hidden directory DIRECTORY/.snapshots/NAME, also on "
                               "a mount. It uses space\n"
                               "only for data that changes afterwards.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (FLAGS_remove_snapshot && parsed.positionals.size() < 2) return usage_error(spec, "missing NAME");
    Client client(fs_client_options());
    FsErrors errors;
    const std::string& directory = parsed.positionals[0];
    if (parsed.positionals.size() < 2) {
        show_snapshots(client, directory, errors);
        return errors.exit_status();
    }
    const std::string& name = parsed.positionals[1];
    const std::string place = join_path(join_path(directory, kSnapshots), name);
    const ClientStatus status =
        FLAGS_remove_snapshot ? client.remove_tree(place) : client.snapshot_directory(directory, name);
    if (!status.ok()) errors.say(place, status);
    return errors.exit_status();
}

}  // namespace sandstore
