#include "apps/fs/address_commands.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <stdexcept>

#include "apps/common/modules.h"
#include "apps/fs/cluster_copy.h"
#include "apps/fs/fs_transfer.h"
#include "apps/fs/selection_flags.h"
#include "apps/fs/tree_removal.h"
#include "apps/terminal/units.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

DECLARE_bool(force);
DEFINE_bool(ls_long, false, "show the modification time and the size of each file");

namespace sandstore {
namespace {

using Addresses = std::vector<std::string>;

bool is_in_bucket(const std::string& address) {
    return address.starts_with("s3://");
}

// A local path or one in the cluster.
struct TreeAddress {
    TreeAddress(Client& client, const std::string& address)
        : is_remote(address.starts_with(':')),
          path(address.substr(is_remote ? 1 : 0)),
          tree(is_remote ? remote_tree(client) : local_tree()),
          problem(address == "-" ? "" : tree->describe(path, &entry)) {}

    bool is_directory() const { return problem.empty() && entry.type == pb::FILE_TYPE_DIRECTORY; }
    bool has_entries() const {
        std::vector<TreeEntry> entries;
        return !tree->list(path, &entries).empty() || !entries.empty();
    }

    const bool is_remote;
    const std::string path;
    const std::unique_ptr<Tree> tree;
    TreeEntry entry;
    const std::string problem;  // Why `entry` is unknown.
};

// Returns false, and does nothing, if no address is in a bucket.
bool ran_on_buckets(std::string_view command, const Addresses& addresses, FsErrors& errors) {
    const auto bucket = std::ranges::find_if(addresses, is_in_bucket);
    if (bucket == addresses.end()) return false;
    if (tls_module().run_on_buckets == nullptr) throw std::invalid_argument("s3:// needs a build with TLS=on");
    try {
        tls_module().run_on_buckets(command, addresses);
    } catch (const std::runtime_error& why) {
        errors.say(command, why.what());
    }
    return true;
}

void demand_remote_end(const std::string& from, const std::string& to) {
    if (has_cluster_path({from, to}) || is_in_bucket(from) || is_in_bucket(to)) return;
    throw std::invalid_argument(str_cat(from, " and ", to, " are both local; a path in the cluster starts with :/"));
}

void copy_directory(Client& client, const Addresses& ends, bool copies_all, FsErrors& errors) {
    if (ends[0] == "-" || ends[1] == "-")
        throw std::invalid_argument("- is a single stream and cannot be used as a directory");
    const TreeAddress from(client, ends[0]);
    const TreeAddress to(client, ends[1]);
    if (FLAGS_sync_delete && to.is_directory() && !from.has_entries() && to.has_entries())
        return errors.say(
            ends[0], "is empty, so --delete would delete everything in the destination; use `rm` if you intend that");
    const size_t errors_before = errors.count();
    sync_directories(client, ends, copies_all, errors);
    if (to.problem.empty() || !from.is_directory() || FLAGS_sync_dry_run || errors.count() != errors_before) return;
    const std::string problem = to.tree->set_facts(to.path, from.entry.mode, {});
    if (!problem.empty()) errors.say(ends[1], problem);
}

void copy_address(Client& client, const std::string& source, const std::string& target, FsErrors& errors) {
    const TreeAddress from(client, source);
    if (!from.problem.empty()) return errors.say(source, from.problem);
    if (from.is_directory() && !FLAGS_recursive) return errors.say(source, "is a directory; use -r");
    if (from.is_directory()) return copy_directory(client, {source, target}, true, errors);
    if (filter_from_flags().skips(base_name(from.path))) return;
    const TreeAddress to(client, target);
    std::string path = to.path;
    if (to.is_directory() || path.ends_with('/')) {
        if (source == "-") throw std::invalid_argument("copying from standard input needs a file name as destination");
        str_append(&path, path.ends_with('/') ? "" : "/", base_name(from.path));
    }
    if (FLAGS_sync_dry_run) return print_action("copied", path);
    if (target == "-") return copy_to_stdout(client, from.path, errors);
    const std::string parent = path.substr(0, path.rfind('/') + 1);
    if (TreeEntry found; !parent.empty() && !to.tree->describe(parent, &found).empty()) {
        if (const std::string problem = to.tree->make_directory(parent); !problem.empty())
            return errors.say(target, problem);
    }
    const auto transfer = !from.is_remote ? put_file : to.is_remote ? copy_file : get_file;
    transfer(client, from.path, path, errors, false);
}

void copy_addresses(Client& client, const Addresses& given, FsErrors& errors) {
    const std::span sources(given.data(), given.size() - 1);
    std::string target = given.back();
    for (const std::string& source : sources) demand_remote_end(source, target);
    if (sources.size() > 1 && (FLAGS_recursive || target == "-"))
        throw std::invalid_argument("-r and - take one source");
    if (sources.size() > 1 && !target.ends_with('/')) target += '/';
    Made made;
    for (const std::string& source : sources) {
        if (is_interrupted() || !errors.may_make(made, source, target + base_name(source))) continue;
        if (!ran_on_buckets("cp", {source, target}, errors)) copy_address(client, source, target, errors);
    }
}

void sync_addresses(Client& client, const Addresses& given, FsErrors& errors) {
    demand_remote_end(given[0], given[1]);
    if (!ran_on_buckets("sync", given, errors)) copy_directory(client, given, false, errors);
}

void list_below(const TreeAddress& top, const std::string& relative, const PathFilter& filter, FsErrors& errors) {
    const std::string path = str_cat(top.path, top.path.ends_with('/') ? "" : "/", relative);
    std::vector<TreeEntry> entries;
    if (const std::string problem = top.tree->list(path, &entries); !problem.empty()) return errors.say(path, problem);
    for (const TreeEntry& entry : entries) {
        const std::string name = filtered_path(relative, entry);
        if (FLAGS_recursive && name.ends_with('/')) {
            if (!filter.prunes(name) && !is_interrupted()) list_below(top, name, filter, errors);
        } else if (!filter.skips(name)) {
            print_listed(name, entry.size, static_cast<uint64_t>(entry.modified.us));
        }
    }
}

void list_addresses(Client& client, const Addresses& given, FsErrors& errors) {
    const std::string address = given.empty() ? ":/" : given[0];
    if (ran_on_buckets("ls", given, errors)) return;
    const TreeAddress top(client, address == "-" ? "./-" : address);
    if (!top.problem.empty()) return errors.say(address, top.problem);
    if (top.is_directory()) return list_below(top, "", filter_from_flags(), errors);
    print_listed(address, top.entry.size, static_cast<uint64_t>(top.entry.modified.us));
}

void remove_local(std::string path, FsErrors& errors) {
    if (ends_with_dots(path)) return errors.say(path, "refusing to remove \".\" or \"..\"");
    while (path.ends_with('/')) path.pop_back();  // A symbolic link is removed, not its target.
    std::error_code error;
    const bool is_tree = std::filesystem::is_directory(std::filesystem::symlink_status(path, error));
    if (error == std::errc::no_such_file_or_directory && FLAGS_force) return;
    if (error) return errors.say(path, error.message());
    if (is_tree && !FLAGS_recursive) return errors.say(path, "is a directory; use -r");
    remove_selected(*local_tree(), path, is_tree, errors);
}

void remove_addresses(Client& client, const Addresses& given, FsErrors& errors) {
    for (const std::string& address : given) {
        if (address.starts_with(':')) continue;
        // A forgotten colon must not delete local files.
        if (!is_in_bucket(address) && !address.starts_with("./"))
            throw std::invalid_argument(
                str_cat(address, " is ambiguous: start a path in the cluster with :/ and a local one with ./"));
        if (trash_us_from_flags() != 0) throw std::invalid_argument(str_cat(address, " has no trash; use --trash=0"));
    }
    for (const std::string& address : given) {
        if (is_interrupted() || ran_on_buckets("rm", {address}, errors)) continue;
        address.starts_with(':') ? remove_path(client, address.substr(1), errors) : remove_local(address, errors);
    }
}

int run_address_command(int argc, char** argv, const FsSpec& own, const FsWork& work) {
    CommandSpec spec = command_spec(own);
    spec.command_line_only = {"delete", "force"};
    add_selection_flags(&spec);
    if (tls_module().run_on_buckets != nullptr) {
        spec.groups.push_back({"Service (credentials default to AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY)",
                               {"endpoint_url", "region", "no_sign_request", "ca_bundle"}});
    }
    const std::string notes =
        str_cat("An address is a local path, :/PATH in the cluster, or s3://BUCKET/KEY.\n", own.notes);
    spec.notes = notes;
    try {
        return run_transfer(argc, argv, spec, work);
    } catch (const std::invalid_argument& why) {
        return usage_error(spec, why.what());
    }
}

}  // namespace

bool has_cluster_path(const Addresses& addresses) {
    return std::ranges::any_of(addresses, [](const std::string& address) { return address.starts_with(':'); });
}

void print_listed(const std::string& name, uint64_t size, uint64_t modified_us) {
    const bool is_file = !name.ends_with('/');
    if (FLAGS_ls_long)
        std::printf("%19s %12s ", is_file ? format_time(modified_us).c_str() : "",
                    is_file ? str_cat(size).c_str() : "-");
    std::puts(shown(name).c_str());
}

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
    return run_address_command(argc, argv, spec, copy_addresses);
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
    return run_address_command(argc, argv, spec, sync_addresses);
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

}  // namespace sandstore
