// sandstore quota: how much directories take, and may take.
#include <gflags/gflags.h>

#include <cinttypes>
#include <cstdio>
#include <map>
#include <thread>

#include "actors/fs/tree_usage.h"
#include "actors/objects/object_keys.h"
#include "apps/common/commands.h"
#include "apps/common/subcommands.h"
#include "apps/fs/fs_tools.h"
#include "apps/terminal/units.h"
#include "client/table.h"
#include "messages/buckets.pb.h"
#include "runtime/text.h"

DEFINE_string(quota_bytes, "", "maximum total size of the files below the directory, such as 10GiB; none: no limit");
DEFINE_string(quota_inodes, "", "maximum number of files and directories below the directory; none: no limit");

namespace sandstore {

namespace {

constexpr std::string_view kNone = "none";

// What the attribute is to have: nothing to remove it. False: it is no bound.
bool read_bound(const std::string& text, std::optional<std::string>* value) {
    if (text == kNone) return true;
    const std::optional<uint64_t> number = parse_size(text);
    if (!number || *number == 0) return false;
    *value = str_cat(*number);
    return value->value().size() <= TreeUsage::kDigitsMax;
}

// How long any gateway may go on enforcing a bucket's earlier quota.
uint64_t bucket_quota_delay_us(Client& client) {
    const Result<pb::RowsRead> buckets = Table(client, kBucketsTable).read(Table::all());
    if (!buckets.ok() || buckets->more()) return kQuotaKnownEverywhereUs + kBucketCacheMaxUs;
    uint64_t cache_us = 0;
    for (const pb::TableRow& row : buckets->rows()) {
        if (pb::Bucket bucket; bucket.ParseFromString(row.value())) cache_us = std::max(cache_us, bucket.cache_us());
    }
    return kQuotaKnownEverywhereUs + cache_us;
}

void set_bound(Client& client, const std::string& path, std::string_view name, const std::optional<std::string>& value,
               FsErrors& errors) {
    const ClientStatus status = client.set_extended_attribute(path, name, value);
    const bool had_none = !value && status.code == pb::STATUS_ENODATA;
    if (!status.ok() && !had_none) errors.say(path, status);
}

int quota_set(int argc, char** argv) {
    const CommandSpec spec = command_spec({.name = "quota set",
                                           .summary = "Set the quota of a directory tree.",
                                           .usage = "sandstore quota set [--bytes=SIZE|none] [--inodes=N|none] DIR...",
                                           .flags = {"bytes=quota_bytes", "inodes=quota_inodes"},
                                           .positionals_min = 1,
                                           .positionals_max = kAnyNumber,
                                           .positionals_name = "DIR",
                                           .notes = "Writes that would exceed the quota fail with `Disk quota "
                                                    "exceeded`. Existing data is kept even if it is over quota.\n"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (FLAGS_quota_bytes.empty() && FLAGS_quota_inodes.empty()) {
        return usage_error(spec, "nothing to set: use --bytes or --inodes");
    }
    std::optional<std::string> bytes;
    std::optional<std::string> inodes;
    if (!FLAGS_quota_bytes.empty() && !read_bound(FLAGS_quota_bytes, &bytes)) {
        return usage_error(spec,
                           str_cat("bad size \"", FLAGS_quota_bytes, "\": expected a size such as 10GiB, or none"));
    }
    if (!FLAGS_quota_inodes.empty() && !read_bound(FLAGS_quota_inodes, &inodes)) {
        return usage_error(spec,
                           str_cat("bad number \"", FLAGS_quota_inodes, "\": expected a positive integer, or none"));
    }
    Client client(client_options_from_flags());
    FsErrors errors;
    for (const std::string& path : parsed.positionals) {
        if (!FLAGS_quota_bytes.empty()) set_bound(client, path, TreeUsage::kBytesMax, bytes, errors);
        if (!FLAGS_quota_inodes.empty()) set_bound(client, path, TreeUsage::kInodesMax, inodes, errors);
        if (tidy_path(path).starts_with(kBlobsDirectory))
            std::this_thread::sleep_for(std::chrono::microseconds(bucket_quota_delay_us(client)));
    }
    return errors.exit_status();
}

// Of the directory itself and those above it, by their inodes.
std::map<uint64_t, std::string> names_above(Client& client, std::string path) {
    std::map<uint64_t, std::string> names;
    while (true) {
        if (const Result<pb::Attributes> found = client.stat(path); found.ok()) names.emplace(found->inode(), path);
        if (path == "/") return names;
        path.resize(std::max<size_t>(path.rfind('/'), 1));
    }
}

std::string of_bound(uint64_t used, uint64_t bound, bool as_bytes) {
    if (bound == 0) return "none";
    const double share = 100.0 * static_cast<double>(used) / static_cast<double>(bound);
    return str_format("%s (%.0f%%)", as_bytes ? format_bytes(bound).c_str() : str_cat(bound).c_str(), share);
}

int quota_show(int argc, char** argv) {
    const CommandSpec spec = command_spec(
        {.name = "quota show",
         .summary = "Show the usage of a directory tree and the quotas that apply to it.",
         .usage = "sandstore quota show [DIR...]",
         .positionals_max = kAnyNumber,
         .positionals_name = "DIR",
         .notes = "DIR defaults to the root directory. Ancestor directories are shown if they have a quota.\n"});
    return run_fs(argc, argv, spec, [](Client& client, const std::vector<std::string>& paths, FsErrors& errors) {
        const std::vector<std::string> root = {"/"};
        std::printf("%12s %18s %12s %18s  %s\n", "Bytes", "of", "Inodes", "of", "Directory");
        for (const std::string& path : paths.empty() ? root : paths) {
            const Result<std::vector<pb::Quota>> quotas = client.quotas(path);
            if (!quotas.ok()) {
                errors.say(path, quotas.status());
                continue;
            }
            if (tidy_path(path).starts_with(str_cat(kBlobsDirectory, "/")))
                std::fputs("note: a bucket's quota counts objects, not these files; see `sandstore s3 quota`\n",
                           stderr);
            std::map<uint64_t, std::string> names = names_above(client, tidy_path(path));
            for (const pb::Quota& quota : *quotas) {
                std::string& name = names[quota.inode()];
                if (name.empty()) name = str_cat("inode ", quota.inode());  // Somewhere behind a symbolic link.
                std::printf("%12s %18s %12" PRIu64 " %18s  %s\n", format_bytes(quota.bytes()).c_str(),
                            of_bound(quota.bytes(), quota.bytes_max(), true).c_str(), quota.inodes(),
                            of_bound(quota.inodes(), quota.inodes_max(), false).c_str(), shown(name).c_str());
            }
        }
    });
}

constexpr Command kQuotaCommands[] = {
    {"set", quota_set, "set the quota of a directory tree", "set [--bytes=SIZE] [--inodes=N] DIR"},
    {"show", quota_show, "show usage and the quotas that apply", "show [DIR]"},
};

}  // namespace

int quota_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {
        "quota", "show or set directory quotas.", "[flags]",
        "These commands connect to any node; see --servers (SANDSTORE_SERVERS, SANDSTORE_ADDR) and --timeout. Run\n"
        "`sandstore quota COMMAND --help` for details."};
    return run_subcommand(kFamily, kQuotaCommands, argc, argv);
}

}  // namespace sandstore
