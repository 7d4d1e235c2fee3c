// sandstore fs ls, tree, stat, df.
#include <gflags/gflags.h>

#include <cinttypes>
#include <cstdio>

#include "actors/fs/file_coding.h"
#include "apps/common/remote_path.h"
#include "apps/fs/fs_redundancy.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_bool(long, false, "show the mode, link count, owner, group, size and time of each entry");
DEFINE_bool(all, false, "include names that start with a dot");
DEFINE_bool(recursive, false, "operate on directories recursively");

namespace sandstore {

namespace {

constexpr size_t kDepthMax = 2048;  // A path of 4096 bytes has no more parts.

// As ls(1) begins its lines.
std::string mode_of(const pb::Attributes& of) {
    static constexpr std::string_view kLetters = "?-dlpscb";  // By FileType.
    std::string mode = format_mode(of.mode(), is_directory(of));
    mode.front() = kLetters[static_cast<size_t>(of.type()) % kLetters.size()];
    return mode;
}

std::string_view type_name(const pb::Attributes& of) {
    static constexpr std::string_view kNames[] = {"unknown", "regular file", "directory",        "symbolic link",
                                                  "fifo",    "socket",       "character device", "block device"};
    return kNames[static_cast<size_t>(of.type()) % std::size(kNames)];
}

std::string long_line(std::string_view name, const pb::Attributes& of) {
    return str_format("%s %3u %5u %5u %12" PRIu64 " %s %s", mode_of(of).c_str(), of.links(), of.uid(), of.gid(),
                      of.size(), format_time(of.modify_time_us()).c_str(), shown(name).c_str());
}

void print_entry(std::string_view name, const pb::Attributes& attributes) {
    const std::string line = FLAGS_long ? long_line(name, attributes) : shown(name);
    std::printf("%s\n", line.c_str());
}

void list_directory(Client& client, const std::string& path, bool with_header, size_t depth, FsErrors& errors) {
    const Result<std::vector<pb::DirectoryEntry>> entries = client.list(path);
    if (!entries.ok()) return errors.say(path, entries.status());
    if (with_header) std::printf("%s:\n", shown(path).c_str());
    for (const pb::DirectoryEntry& entry : *entries) {
        if (FLAGS_all || !entry.name().starts_with('.')) print_entry(entry.name(), entry.attributes());
    }
    if (!FLAGS_recursive || depth >= kDepthMax) return;
    for (const pb::DirectoryEntry& entry : *entries) {
        if (!is_directory(entry.attributes()) || (!FLAGS_all && entry.name().starts_with('.'))) continue;
        std::printf("\n");
        list_directory(client, join_path(path, entry.name()), true, depth + 1, errors);
    }
}

struct TreeCounts {
    uint64_t directories = 0;
    uint64_t files = 0;
    uint64_t bytes = 0;
};

void print_tree(Client& client, const std::string& path, const std::string& indent, size_t depth, TreeCounts* counts,
                FsErrors& errors) {
    const Result<std::vector<pb::DirectoryEntry>> entries = client.list(path);
    if (!entries.ok()) return errors.say(path, entries.status());
    for (size_t i = 0; i < entries->size(); ++i) {
        const pb::DirectoryEntry& entry = (*entries)[i];
        const bool last = i + 1 == entries->size();
        std::printf("%s%s%s\n", indent.c_str(), last ? "└── " : "├── ", shown(entry.name()).c_str());
        if (!is_directory(entry.attributes())) {
            ++counts->files;
            counts->bytes += entry.attributes().size();
            continue;
        }
        ++counts->directories;
        if (depth >= kDepthMax) continue;
        print_tree(client, join_path(path, entry.name()), indent + (last ? "    " : "│   "), depth + 1, counts, errors);
    }
}

// As somebody said here or above, or as of all files. Empty: the cluster does not tell.
std::string copies_text(Client& client, const std::string& path, const pb::Attributes& of) {
    if (of.copies() != 0) return str_cat(of.copies(), " (set here)");
    const Result<uint32_t> above = client.copies_at(path);
    if (!above.ok()) return "";
    if (*above != 0) return str_cat(*above, " (inherited)");
    const Result<pb::QueryResult> usual = client.stat_file_system();
    return usual.ok() ? str_cat(usual->copies()) : "";
}

void print_stat(const std::string& path, const pb::Attributes& of, const std::string& copies) {
    std::printf("  Path: %s\n", shown(path).c_str());
    std::printf("  Type: %s\n", std::string(type_name(of)).c_str());
    std::printf("  Size: %" PRIu64 " (%s)  Stored: %" PRIu64 "\n", of.size(), format_bytes(of.size()).c_str(),
                of.stored_bytes());
    std::printf(" Inode: %" PRIu64 "  Links: %u\n", of.inode(), of.links());
    std::printf("  Mode: %04o (%s)  Uid: %u  Gid: %u\n", of.mode(), mode_of(of).c_str(), of.uid(), of.gid());
    if (!copies.empty()) std::printf("Copies: %s\n", copies.c_str());
    if (of.coding().data() > 1) std::printf("Coding: %u+%u (set here)\n", of.coding().data(), of.coding().parity());
    if (of.coding().data() == 1)
        std::printf("Coding: %s (set here)\n", coding_of(of.coding()) == kAutoCoding ? "auto" : "off");
    std::printf("Access: %s\nModify: %s\nChange: %s\n Birth: %s\n", format_time(of.access_time_us()).c_str(),
                format_time(of.modify_time_us()).c_str(), format_time(of.change_time_us()).c_str(),
                format_time(of.birth_time_us()).c_str());
}

}  // namespace

int fs_ls(int argc, char** argv) {
    const CommandSpec spec =
        command_spec({.name = "fs ls",
                      .summary = "List directory entries, sorted by name.",
                      .usage = "sandstore fs ls [-laR] [PATH...]",
                      .flags = {"long", "all", "recursive"},
                      .letters = {{'l', "long"}, {'a', "all"}, {'r', "recursive"}, {'R', "recursive"}},
                      .positionals_max = kAnyNumber,
                      .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& given, FsErrors& errors) {
        std::vector<std::string> paths = given;
        if (paths.empty()) paths.push_back("/");
        std::vector<std::string> directories;
        bool printed = false;
        for (const std::string& path : paths) {
            const Result<pb::Attributes> attributes = client.stat(path);
            if (!attributes.ok()) {
                errors.say(path, attributes.status());
            } else if (is_directory(*attributes)) {
                directories.push_back(tidy_path(path));
            } else {
                print_entry(path, *attributes);
                printed = true;
            }
        }
        for (const std::string& path : directories) {
            if (printed) std::printf("\n");
            list_directory(client, path, paths.size() > 1 || FLAGS_recursive, 0, errors);
            printed = true;
        }
    });
}

int fs_tree(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs tree",
                                           .summary = "Show directories and their contents as a tree.",
                                           .usage = "sandstore fs tree [PATH...]",
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& given, FsErrors& errors) {
        TreeCounts counts;
        std::vector<std::string> paths = given;
        if (paths.empty()) paths.push_back("/");
        for (const std::string& path : paths) {
            const Result<pb::Attributes> attributes = client.stat(path);
            if (!attributes.ok()) {
                errors.say(path, attributes.status());
                continue;
            }
            std::printf("%s\n", shown(tidy_path(path)).c_str());
            if (is_directory(*attributes)) {
                print_tree(client, tidy_path(path), "", 0, &counts, errors);
            } else {
                ++counts.files;
                counts.bytes += attributes->size();
            }
        }
        std::printf("\n%" PRIu64 " director%s, %" PRIu64 " file%s, %s\n", counts.directories,
                    counts.directories == 1 ? "y" : "ies", counts.files, counts.files == 1 ? "" : "s",
                    format_bytes(counts.bytes).c_str());
    });
}

int fs_stat(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "fs stat",
                                           .summary = "Show the attributes of files and directories.",
                                           .usage = "sandstore fs stat PATH...",
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "PATH"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        for (const std::string& path : paths) {
            const Result<pb::Attributes> attributes = client.stat(path, false);
            if (attributes.ok()) {
                print_stat(tidy_path(path), *attributes, copies_text(client, path, *attributes));
                const bool leads_on = attributes->type() == pb::FILE_TYPE_SYMBOLIC_LINK;
                if (const Result<std::string> target = leads_on ? client.read_link(path) : std::string(); leads_on) {
                    std::printf("Target: %s\n", target.ok() ? shown(*target).c_str() : target.text().c_str());
                }
            } else {
                errors.say(path, attributes.status());
            }
        }
    });
}

int fs_df(int argc, char** argv) {
    constexpr uint64_t kNegligibleShare = 100;
    const CommandSpec spec = command_spec(
        {.name = "fs df",
         .summary = "Show the cluster's used and free space.",
         .usage = "sandstore fs df",
         .notes =
             "Total, used and available space are in bytes of large files with the root directory's erasure coding or\n"
             "replication factor, on the data nodes that are up and not draining.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>&, FsErrors& errors) {
        const Result<pb::QueryResult> result = client.stat_file_system();
        if (!result.ok()) return errors.say("df", result.status());
        const bool knows_usable = result->has_usable_free_bytes();  // An earlier release reports only raw space.
        const uint64_t copies = std::max(result->copies(), 1U);
        const uint64_t total = knows_usable ? result->usable_total_bytes() : result->disk_total_bytes() / copies;
        const uint64_t free =
            std::min(knows_usable ? result->usable_free_bytes() : result->disk_free_bytes() / copies, total);
        const double used_share = total == 0 ? 0 : static_cast<double>(total - free) / static_cast<double>(total);
        std::printf("%12s %12s %12s %5s %12s %10s %10s %7s\n", "Total", "Used", "Available", "Use%", "File data",
                    "Inodes", "Chunks", "Copies");
        std::printf("%12s %12s %12s %4.0f%% %12s %10" PRIu64 " %10" PRIu64 " %7u\n", format_bytes(total).c_str(),
                    format_bytes(total - free).c_str(), format_bytes(free).c_str(), used_share * 100,
                    format_bytes(result->file_bytes()).c_str(), result->inode_count(), result->chunk_count(),
                    result->copies());
        const std::string scheme = scheme_text(*result);
        const bool is_stranded = result->stranded_bytes() > result->disk_total_bytes() / kNegligibleShare;
        if (!scheme.empty() || is_stranded || result->coded_bytes() != 0) std::printf("\n");
        if (result->coded_bytes() != 0) {
            std::printf("%s are erasure coded, with %s of parity.\n", format_bytes(result->coded_bytes()).c_str(),
                        format_bytes(result->parity_bytes()).c_str());
        }
        if (!scheme.empty()) std::printf("Erasure coding: %s\n", scheme.c_str());
        if (is_stranded) {
            std::printf(
                "%s of disk space is stranded: the nodes or hosts that are up differ too much in size to fill it with "
                "%s. Add space to the smaller ones.\n",
                format_bytes(result->stranded_bytes()).c_str(), result->has_coding() ? "this scheme" : "replicas");
        }
    });
}

}  // namespace sandstore
