// sandstore backup: copies of a cluster's files and tables, taken while it runs.
#include <algorithm>
#include <cstdio>
#include <string_view>

#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/common/backup_services.h"
#include "apps/common/commands.h"
#include "apps/common/encryption_flags.h"
#include "apps/common/subcommands.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr Command kCommands[] = {
    {"create", backup_create, "back up the cluster to a directory, an S3 service or a tar stream", "create DIR|-"},
    {"list", backup_list, "list the backups in a directory", "list DIR"},
    {"verify", backup_verify, "verify the checksums of backups", "verify DIR [BACKUP...]"},
    {"restore", backup_restore, "restore a backup into a cluster", "restore DIR|-"},
    {"delete", backup_delete, "delete backups and the chunks that only they use", "delete DIR BACKUP..."},
    {"prune", backup_prune, "delete the backups that no retention rule keeps", "prune DIR --keep=N"},
};

}  // namespace

ClientOptions backup_client_options() {
    constexpr uint64_t kPatienceUs = 60'000'000;
    ClientOptions options = client_options_from_flags();
    options.timeout_us = std::max(options.timeout_us, kPatienceUs);
    options.read_any_node = false;
    return options;
}

void add_storage_flags(CommandSpec* spec) {
    if (!encryption_flags().empty()) spec->groups.push_back({"Encryption", encryption_flags()});
    spec->groups.push_back(
        {"If DIR is s3://BUCKET/PREFIX (credentials: the AWS_ variables or an AWS profile)", backup_bucket_flags()});
}

int backup_failed(std::string_view what) {
    backup_says(what);
    return 1;
}

void backup_says(std::string_view what) {
    std::fprintf(stderr, "sandstore: %.*s\n", static_cast<int>(what.size()), what.data());
}

std::string without_slashes(std::string path) {
    while (path.size() > 1 && path.ends_with('/')) path.pop_back();
    return path;
}

uint32_t default_copies_of(const pb::ClusterStatus& cluster) {
    uint32_t copies = 1;
    for (const pb::NodeStatus& node : cluster.nodes()) copies = std::max(copies, node.copies());
    return copies;
}

std::string omissions_in_words(const pb::BackupHeader& header) {
    const bool has_shards = std::ranges::any_of(header.omitted(), [](const pb::BackupOmission& omission) {
        return omission.path().starts_with(kIndexEntryPrefix);
    });
    const bool has_intervals =
        std::ranges::any_of(header.omitted(), [](const auto& omission) { return omission.path().ends_with("..."); });
    return str_cat(header.omitted_size(), has_shards ? " files, objects or shards" : " files or objects",
                   has_intervals ? ", or ranges of them," : "", " that could not be read");
}

void report_omissions(const pb::BackupHeader& header) {
    constexpr int kShownMax = 100;
    for (int i = 0; i < std::min(header.omitted_size(), kShownMax); ++i) {
        backup_says(str_cat(one_line(header.omitted(i).path()), ": ", one_line(header.omitted(i).reason())));
    }
    if (header.omitted().empty()) return;
    backup_says(str_cat("warning: backup ", header.backup_id(), " lacks ", omissions_in_words(header),
                        header.omitted_size() > kShownMax ? "; `sandstore backup list --json` names all" : ""));
}

void report_exclusions(const pb::BackupHeader& header) {
    std::string list;
    const auto add = [&list](uint64_t count, std::string_view what) {
        if (count != 0) str_append(&list, list.empty() ? "" : ", ", count, " ", what);
    };
    add(header.snapshots(), "directory snapshots");
    add(header.trash_entries(), "trash entries");
    add(header.leased_rows(), "rows attached to a lease");
    if (!list.empty()) backup_says(str_cat("notice: not included in the backup: ", list));
}

void tell_counts(const pb::BackupHeader& header, const std::vector<pb::BackupEntry>& tables, Json::Value* line) {
    (*line)["directories"] = Json::UInt64(header.directories());
    (*line)["files"] = Json::UInt64(header.files());
    (*line)["file_bytes"] = Json::UInt64(header.file_bytes());
    const TableCounts counts = count_tables(tables);
    (*line)["tables"] = Json::UInt64(counts.tables);
    (*line)["rows"] = Json::UInt64(counts.rows);
    (*line)["indices"] = Json::UInt64(counts.indices);
    (*line)["documents"] = Json::UInt64(counts.documents);
    (*line)["identities"] = header.identities_size();
    (*line)["chunks"] = Json::UInt64(header.chunks());
    (*line)["chunk_bytes"] = Json::UInt64(header.chunk_bytes());
    (*line)["new_chunks"] = Json::UInt64(header.new_chunks());
    (*line)["new_chunk_bytes"] = Json::UInt64(header.new_chunk_bytes());
    Json::Value& omitted = (*line)["omitted"] = Json::Value(Json::arrayValue);
    for (const pb::BackupOmission& omission : header.omitted()) {
        Json::Value& added = omitted.append(Json::Value());
        added["path"] = omission.path();
        added["reason"] = omission.reason();
    }
}

int backup_command(int argc, char** argv) {
    constexpr CommandFamily kFamily = {
        "backup", "back up and restore files, tables and indices while the cluster runs.", "[flags] ...",
        "DIR is a local directory or s3://BUCKET/PREFIX.\n"
        "Run `sandstore backup COMMAND --help` for details, or see docs/operations/backup.md."};
    return run_subcommand(kFamily, kCommands, argc, argv);
}

}  // namespace sandstore
