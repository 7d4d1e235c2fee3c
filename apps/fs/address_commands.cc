#include "apps/fs/address_commands.h"

#include <algorithm>
#include <cstdio>

#include "apps/common/missing_cluster.h"
#include "apps/common/modules.h"
#include "apps/copy/tree_cursor.h"
#include "apps/fs/addresses.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/selection_flags.h"
#include "apps/terminal/units.h"
#include "runtime/text.h"

DEFINE_bool(sync_delete, false, "delete files that exist only in the destination");
DEFINE_bool(sync_checksum, false, "compare files of equal size by content instead of modification time");
DEFINE_bool(sync_dry_run, false, "only show what would be done");
DEFINE_bool(sync_verbose, false, "print each file as it is processed");
DEFINE_bool(ls_long, false, "show the modification time and the size of each file");

namespace sandstore {
namespace {

using Addresses = std::vector<std::string>;

bool is_in_bucket(const std::string& address) {
    return address.starts_with("s3://");
}

void demand_remote_end(const CopyEnd& from, const CopyEnd& to) {
    if (!from.is_local() || !to.is_local()) return;
    throw std::invalid_argument(
        str_cat(from.path, " and ", to.path, " are both local; a path in the cluster starts with :/"));
}

void copy_addresses(bool moves, AddressTrees& trees, const Addresses& given, FsErrors& errors) {
    const std::span sources(given.data(), given.size() - 1);
    const CopyEnd target = trees.open(given.back());
    for (const std::string& source : sources) {
        if (!moves) demand_remote_end(trees.open(source), target);  // A move can be between two mounts.
    }
    if (sources.size() > 1 && (FLAGS_recursive || target.is_stream()))
        throw std::invalid_argument("-r and - take one source");
    const CopyEnd to = sources.size() > 1 ? target.as_directory() : target;
    Made made;
    for (const std::string& source : sources) {
        if (is_interrupted() || !errors.may_make(made, source, to.text() + base_name(source))) continue;
        errors.attempt([&] { trees.copy(trees.open(source), to, {.moves = moves, .summarizes = !moves}); });
    }
}

void sync_addresses(CopyOptions options, AddressTrees& trees, const Addresses& given, FsErrors& /*errors*/) {
    demand_remote_end(trees.open(given[0]), trees.open(given[1]));
    options.comparison = FLAGS_sync_checksum || trees.buckets ? CopyComparison::kContent : CopyComparison::kTime;
    options.deletes = FLAGS_sync_delete;
    options.verbose = FLAGS_sync_verbose;
    options.summarizes = true;
    trees.copy_contents(trees.open(given[0]), trees.open(given[1]), options);
}

void print_listed(const std::string& name, const TreeEntry& entry) {
    const bool is_file = !name.ends_with('/');
    if (FLAGS_ls_long)
        std::printf("%19s %12s ", is_file ? format_time(entry.modified_us).c_str() : "",
                    is_file ? str_cat(entry.size).c_str() : "-");
    std::puts(shown(name).c_str());
}

void list_addresses(AddressTrees& trees, const Addresses& given, FsErrors& errors) {
    const PathFilter filter(FLAGS_exclude, FLAGS_include);
    const auto print = [&filter](const std::string& name, const TreeEntry& entry) {
        throw_if_interrupted();
        const std::string path = entry.is_directory() ? name + "/" : name;
        if (!path.empty() && !filter.skips(path)) print_listed(path, entry);
    };
    const std::string address = given.empty() ? ":/" : given[0];
    if (address == "s3://") return trees.buckets->list("", Tree::kEntries, print);
    const CopyEnd top = trees.open(address == "-" ? "./-" : address);
    if (!top.tree->is_directory(top.path)) {
        if (top.is_bucket() && !top.find().exists()) throw PathError(address, "no such object or prefix");
        return print_listed(address, top.tree->describe(top.path));
    }
    if (top.is_bucket())
        return top.tree->list(top.as_directory().path, FLAGS_recursive ? Tree::kAllKeys : Tree::kEntries, print);
    TreeCursor cursor(top.as_directory());
    for (cursor.enter(""); cursor.has_next() && !is_interrupted();) {
        const std::string name(cursor.name());
        const TreeEntry entry = cursor.take(name);
        if (!FLAGS_recursive || !entry.is_directory()) {
            print(name, entry);
        } else if (!filter.prunes(name + "/")) {
            errors.attempt([&] { cursor.enter(name + "/"); });
        }
    }
}

void remove_addresses(AddressTrees& trees, const Addresses& given, FsErrors& errors) {
    for (const std::string& address : given) {
        if (address.starts_with(':')) continue;
        // A forgotten colon must not delete local files.
        if (!is_in_bucket(address) && !address.starts_with("./"))
            throw std::invalid_argument(
                str_cat(address, " is ambiguous: start a path in the cluster with :/ and a local one with ./"));
        if (trash_us_from_flags() != 0) throw std::invalid_argument(str_cat(address, " has no trash; use --trash=0"));
    }
    for (const std::string& address : given) {
        if (!is_interrupted()) errors.attempt([&] { trees.remove(trees.open(address), {}); });
    }
}

using AddressWork = std::function<void(AddressTrees&, const Addresses&, FsErrors&)>;

int run_with_trees(int argc, char** argv, const CommandSpec& spec, const AddressWork& work) try {
    return run_transfer(argc, argv, spec, [&work](Client& client, const Addresses& given, FsErrors& errors) {
        AddressTrees trees(&client, trash_us_from_flags());
        const auto is_in_cluster = [](const std::string& address) { return address.starts_with(':'); };
        if (given.empty() || std::ranges::any_of(given, is_in_cluster)) demand_cluster();
        if (std::ranges::any_of(given, is_in_bucket)) {
            if (tls_module().open_buckets == nullptr) throw std::invalid_argument("s3:// needs a build with TLS=on");
            trees.buckets = tls_module().open_buckets(trees.cluster, std::ranges::any_of(given, is_in_cluster));
        }
        work(trees, given, errors);
    });
} catch (const std::invalid_argument& why) {
    return usage_error(spec, why.what());
}

int run_address_command(int argc, char** argv, const FsSpec& own, const AddressWork& work) {
    CommandSpec spec = command_spec(own);
    spec.command_line_only = {"delete", "force"};
    add_selection_flags(&spec);
    if (tls_module().open_buckets != nullptr) {
        spec.groups.push_back({"Service (credentials default to AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)",
                               {"endpoint_url", "region", "no_sign_request", "ca_bundle", "retry_for"}});
    }
    const std::string notes =
        str_cat("An address is a local path, :/PATH in the cluster, or s3://BUCKET/KEY.\n", own.notes);
    spec.notes = notes;
    return run_with_trees(argc, argv, spec, work);
}

}  // namespace

int cp_command(int argc, char** argv) {
    const FsSpec spec = {
        .name = "cp",
        .summary = "Copy between local files, the cluster's files and buckets.",
        .usage = "sandstore cp [-r] FROM... TO",
        .flags = {"quiet", "acknowledge"},
        .positionals_min = 2,
        .positionals_max = kAnyNumber,
        .positionals_name = "FROM... TO",
        .notes =
            "- is standard input or output. A file is copied into TO if that is a directory or ends with a slash.\n"
            "With -r, the contents of FROM are copied into TO. Missing directories are created."};
    return run_address_command(argc, argv, spec, std::bind_front(copy_addresses, false));
}

int sync_command(int argc, char** argv) {
    const FsSpec spec = {
        .name = "sync",
        .summary = "Copy the new and changed files of a directory or prefix.",
        .usage = "sandstore sync [--delete] FROM TO",
        .flags = {"delete=sync_delete", "checksum=sync_checksum", "quiet", "acknowledge"},
        .letters = {{'c', "checksum"}, {'n', "dry-run"}},
        .positionals_min = 2,
        .positionals_max = 2,
        .positionals_name = "FROM TO",
        .notes = "-r is implied, and so is --checksum if one side is a bucket. --delete spares excluded files."};
    return run_address_command(argc, argv, spec, std::bind_front(sync_addresses, CopyOptions()));
}

int mv_command(int argc, char** argv) {
    const FsSpec spec = {
        .name = "mv",
        .summary = "Move or rename files, directories and objects.",
        .usage = "sandstore mv [-r] FROM... TO",
        .flags = {"quiet"},
        .positionals_min = 2,
        .positionals_max = kAnyNumber,
        .positionals_name = "FROM... TO",
        .notes =
            "FROM is moved into TO if that is a directory or ends with a slash. With -r, its contents are merged\n"
            "into TO. Within the cluster's files this is a rename, also through a mount or a directory bucket.\n"
            "Otherwise each file is copied, verified, and then deleted unless it is being written."};
    return run_address_command(argc, argv, spec, std::bind_front(copy_addresses, true));
}

int ls_command(int argc, char** argv) {
    const FsSpec spec = {.name = "ls",
                         .summary = "List a directory, a prefix, or with s3:// the buckets.",
                         .usage = "sandstore ls [-lr] [ADDRESS]",
                         .flags = {"long=ls_long"},
                         .letters = {{'l', "long"}},
                         .positionals_max = 1,
                         .positionals_name = "ADDRESS",
                         .notes = "The default is :/. With -r, all files below it are listed by their relative paths."};
    return run_address_command(argc, argv, spec, list_addresses);
}

int rm_command(int argc, char** argv) {
    const FsSpec spec = {.name = "rm",
                         .summary = "Remove files and objects, or with -r directories and prefixes.",
                         .usage = "sandstore rm [-rf] ADDRESS...",
                         .flags = {"force", "trash", "quiet"},
                         .letters = {{'f', "force"}},
                         .positionals_min = 1,
                         .positionals_max = kAnyNumber,
                         .positionals_name = "ADDRESS",
                         .notes = "A local path must start with ./ here."};
    return run_address_command(argc, argv, spec, remove_addresses);
}

int fs_cp(int argc, char** argv) {
    CommandSpec spec = command_spec(
        {.name = "fs cp",
         .summary = "Copy files within the cluster, or with -r directories and their contents.",
         .usage = "sandstore fs cp [-r] FROM... TO",
         .flags = {"recursive", "acknowledge"},
         .letters = {{'R', "recursive"}},
         .positionals_min = 2,
         .positionals_max = kAnyNumber,
         .positionals_name = "FROM... TO",
         .notes = "If TO is a directory, the sources are copied into it under their own names. Modes, holes, ACLs and "
                  "extended\n"
                  "attributes are preserved; within directories, so are timestamps, symbolic links and hard links.\n"
                  "Copies share the chunks of their sources, unless --acknowledge=all is given.\n"});
    add_selection_flags(&spec);
    return run_with_trees(argc, argv, spec, [](AddressTrees& trees, const Addresses& paths, FsErrors& errors) {
        const std::optional<bool> into = is_into(trees.cluster.client(), paths.back(), paths.size() > 2, errors);
        const CopyOptions options = {.in_place = true, .makes_parents = false};
        Made made;
        for (size_t i = 0; into && i + 1 < paths.size() && !is_interrupted(); ++i) {
            const CopyEnd from{&trees.cluster, paths[i]};
            const CopyEnd to{&trees.cluster, *into ? join_path(paths.back(), base_name(from.path)) : paths.back()};
            if (!errors.may_make(made, from.path, to.path)) continue;
            errors.attempt([&] {
                if (!trees.cluster.is_directory(from.path)) return trees.run(from, to, options);
                if (!FLAGS_recursive) throw PathError(from.path, "is a directory; use -r to copy it recursively");
                return trees.copy_contents(from, to, options);
            });
        }
    });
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
    return run_with_trees(argc, argv, spec, [](AddressTrees& trees, const Addresses& paths, FsErrors& errors) {
        if (paths[0].starts_with(':') == paths[1].starts_with(':')) {
            return errors.say(paths[1],
                              "one of the two paths must be a cluster path, which starts with a colon, such as :/site");
        }
        sync_addresses({.sets_top_mode = false, .allows_empty_source = true}, trees, paths, errors);
    });
}

}  // namespace sandstore
