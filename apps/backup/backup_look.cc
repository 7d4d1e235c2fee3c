// sandstore backup list, verify, delete, prune: what needs no cluster.
#include <gflags/gflags.h>
#include <json/json.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <exception>

#include "apps/backup/backup_directory.h"
#include "apps/backup/backup_lineages.h"
#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/good_backup.h"
#include "apps/backup/manifest.h"
#include "apps/backup/pruning.h"
#include "apps/backup/verifier.h"
#include "apps/common/files.h"
#include "apps/common/remote_path.h"
#include "apps/terminal/table.h"
#include "apps/terminal/units.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"

DEFINE_uint64(keep_backups, 7, "number of most recent backups to keep; with another rule, the default is 1");
DEFINE_uint64(keep_daily, 0, "also keep the last backup of this many days that have one");
DEFINE_uint64(keep_weekly, 0, "also keep the last backup of this many weeks that have one");
DEFINE_uint64(keep_monthly, 0, "also keep the last backup of this many months that have one");
DEFINE_bool(prune_dry_run, false, "only print the backups that would be deleted");
DEFINE_bool(keep_unfinished, false,
            "keep the data of an interrupted backup for its next run, unless a backup has expired or DIR is full");
DEFINE_bool(prune_best_effort, false, "exit with status 0 even if pruning fails, as in a step before `backup create`");
DEFINE_uint32(read_percent, 100, "share of the data to read; each run continues where the last one ended");

namespace sandstore {

namespace {

constexpr std::string_view kNewestMayLackData = "the newest backup may lack data that another lineage has";

const FlagRule kKeepRule("keep_backups", number_between(1, 1'000'000));
const FlagRule kReadPercentRule("read_percent", number_between(1, VerifiedShare::kAll));

CommandSpec spec_of(std::string_view name, std::string_view summary, std::string_view usage, size_t most,
                    std::vector<std::string_view> flags) {
    CommandSpec spec;
    spec.name = name;
    spec.summary = summary;
    spec.usage = usage;
    if (!flags.empty()) spec.groups = {{"Options", std::move(flags)}};
    add_storage_flags(&spec);
    spec.positionals_min = 1;
    spec.positionals_max = most;
    spec.positionals_name = "DIR";
    return spec;
}

void print_json(const Json::Value& value) {
    std::puts(Json::writeString(Json::StreamWriterBuilder(), value).c_str());
}

void report_lineages(const BackupLineages& lineages, std::string_view consequence) {
    if (lineages.all().size() < 2) return;
    backup_says(str_cat("notice: these backups form ", lineages.all().size(), " lineages; ", consequence, ":",
                        lineages.in_words()));
}

// --- list ------------------------------------------------------------------------------------------------------------

Json::Value json_of(const std::string& id, const ManifestReader* manifest, const std::string& error) {
    Json::Value line;
    line["id"] = id;
    if (manifest == nullptr) {
        line["error"] = error;
        return line;
    }
    const pb::BackupHeader& header = manifest->header();
    line["cluster_id"] = header.cluster_id();
    line["created_at_us"] = Json::UInt64(header.created_at_us());
    line["applied_index"] = Json::UInt64(header.applied_index());
    line["version"] = header.version();
    tell_counts(header, manifest->tables(), &line);
    return line;
}

std::vector<std::string> row_of(const std::string& id, const ManifestReader* manifest) {
    if (manifest == nullptr) return {id, "damaged", "", "", "", "", "", ""};
    const pb::BackupHeader& header = manifest->header();
    const TableCounts counts = count_tables(manifest->tables());
    return {id,
            format_time(header.created_at_us()),
            std::to_string(header.applied_index()),
            std::to_string(header.files()),
            format_bytes(header.file_bytes()),
            std::to_string(counts.tables),
            format_bytes(header.new_chunk_bytes()),
            std::to_string(counts.indices)};
}

// Null: told, and the exit status is 1.
std::unique_ptr<BackupDirectory> open_directory(const ParsedCommandLine& parsed, BackupDirectory::Use use) {
    const std::string path = without_slashes(parsed.positionals[0]);
    std::string error;
    std::unique_ptr<BackupDirectory> directory = BackupDirectory::open(path, use, "", &error);
    if (directory == nullptr) backup_failed(error);
    return directory;
}

// Those named, checked, or all.
bool chosen_backups(const BackupDirectory& directory, const ParsedCommandLine& parsed, std::vector<std::string>* ids) {
    const std::vector<std::string> all = directory.backup_ids();
    if (parsed.positionals.size() == 1) {
        *ids = all;
        return true;
    }
    for (size_t i = 1; i < parsed.positionals.size(); ++i) {
        const std::string& id = parsed.positionals[i];
        if (std::find(all.begin(), all.end(), id) == all.end()) {
            backup_failed(str_cat(directory.path(), ": no such backup: ", id));
            return false;
        }
        ids->push_back(id);
    }
    return true;
}

// Without any backup, such data has lost its manifests.
bool has_finished_data(const BackupDirectory& directory) {
    bool has_data = !directory.chunks().index().packs().empty();
    directory.chunks().own_files().for_each([&has_data](const std::string&, uint64_t) {
        has_data = true;
        return false;
    });
    return has_data && !directory.was_unfinished();
}

BackupRetention retention_from_flags(const BackupDirectory& directory) {
    const bool has_periods = (FLAGS_keep_daily | FLAGS_keep_weekly | FLAGS_keep_monthly) != 0;
    const bool has_count = flag_source("keep") != "default";
    BackupRetention retention{has_periods && !has_count ? 1 : FLAGS_keep_backups, FLAGS_keep_daily, FLAGS_keep_weekly,
                              FLAGS_keep_monthly};
    const uint64_t now_us = SystemClock().wall_us();
    if (has_periods || !has_count)
        retention.all_since = directory.new_backup_id(now_us - std::min(now_us, kAllBackupsKeptUs));
    return retention;
}

int prune_directory(const ParsedCommandLine& parsed) {
    const std::unique_ptr<BackupDirectory> directory =
        open_directory(parsed, FLAGS_prune_dry_run ? BackupDirectory::Use::kRead : BackupDirectory::Use::kWrite);
    if (directory == nullptr) return 1;
    const BackupRetention retention = retention_from_flags(*directory);
    const BackupLineages lineages(*directory);
    const std::vector<std::string> ids = backups_to_prune(*directory, lineages, retention);
    report_lineages(lineages, "the rules apply to each, and `backup delete` removes what you no longer need");
    if (FLAGS_prune_dry_run) {
        for (const std::string& id : ids) std::puts(id.c_str());
        return 0;
    }
    if (FLAGS_keep_unfinished && ids.empty() && directory->was_unfinished() && has_free_space(*directory)) {
        backup_says("keeping the data of the unfinished backup");
        return 0;
    }
    return remove_backups(*directory, ids);
}

}  // namespace

int backup_list(int argc, char** argv) {
    const CommandSpec spec = spec_of("backup list", "List the finished backups in a directory, oldest first.",
                                     "sandstore backup list DIR", 1, {"json"});
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::unique_ptr<BackupDirectory> directory = open_directory(parsed, BackupDirectory::Use::kRead);
    if (directory == nullptr) return 1;
    Json::Value lines(Json::arrayValue);
    std::vector<std::vector<std::string>> rows{
        {"BACKUP", "CREATED", "INDEX", "FILES", "SIZE", "TABLES", "NEW", "INDICES"}};
    const BackupLineages lineages(*directory);
    bool damaged = false;
    for (const std::string& id : directory->backup_ids()) {
        std::string error;
        const std::unique_ptr<ManifestReader> manifest = directory->read_manifest(id, &error);
        damaged |= manifest == nullptr;
        lines.append(json_of(id, manifest.get(), error))["lineage"] = Json::UInt64(lineages.number_of(id));
        rows.push_back(row_of(id, manifest.get()));
        if (manifest == nullptr) backup_says(error);
        if (manifest != nullptr && !FLAGS_json && !manifest->header().omitted().empty()) {
            backup_says(str_cat("warning: backup ", id, " lacks ", omissions_in_words(manifest->header()),
                                "; --json names them"));
        }
    }
    if (FLAGS_json) {
        print_json(lines);
    } else {
        print_table(rows);
        if (directory->was_unfinished()) {
            backup_says("this directory has an unfinished backup; run `backup create` again to complete it");
        }
    }
    report_lineages(lineages, kNewestMayLackData);
    return damaged ? 1 : 0;
}

int backup_verify(int argc, char** argv) {
    CommandSpec spec =
        spec_of("backup verify", "Verify the checksums of all backups in a directory, or of the named ones.",
                "sandstore backup verify DIR [BACKUP...]", 10'000, {"read_percent", "json"});
    spec.groups.push_back(with_security({"Cluster", {"servers", "timeout"}}));
    spec.notes =
        "Reports damaged chunks and the files that they affect. The next `backup create` copies damaged data again.\n"
        "The cluster is contacted only if data is lost, so that `sandstore status` stops calling that backup good.\n"
        "Exit status: 0 intact, 1 damaged or no backup.\n";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::unique_ptr<BackupDirectory> directory = open_directory(parsed, BackupDirectory::Use::kRead);
    std::vector<std::string> ids;
    if (directory == nullptr || !chosen_backups(*directory, parsed, &ids)) return 1;
    if (ids.empty() && has_finished_data(*directory)) withdraw_lost_backups(*directory);
    if (ids.empty()) return backup_failed(str_cat(directory->path(), ": contains no complete backup"));
    catch_interrupts();
    const VerifiedShare share = VerifiedShare::next_in(directory->chunks().storage(), FLAGS_read_percent);
    Verifier verifier(*directory, share);
    bool good = false;
    std::exception_ptr outage;
    try {
        good = verifier.verify_all(ids);
    } catch (const std::runtime_error&) {
        outage = std::current_exception();
    }
    if (verifier.has_losses()) withdraw_lost_backups(*directory);
    if (outage) std::rethrow_exception(outage);
    if (interrupted()) return kInterruptedStatus;
    if (parsed.positionals.size() == 1) share.complete_in(directory->chunks().storage());
    if (parsed.positionals.size() == 1) report_lineages(BackupLineages(*directory), kNewestMayLackData);
    if (!good) backup_says("the next `backup create` repairs what the cluster or another copy still has");
    if (FLAGS_json) {
        Json::Value result;
        result["backups"] = Json::UInt64(ids.size());
        result["bytes"] = Json::UInt64(verifier.bytes());
        result["good"] = good;
        result["problems"] = verifier.problems();
        print_json(result);
    }
    return good ? 0 : 1;
}

int backup_delete(int argc, char** argv) {
    CommandSpec spec = spec_of("backup delete", "Delete backups and the chunks that no other backup uses.",
                               "sandstore backup delete DIR BACKUP...", 10'000, {});
    spec.positionals_min = 2;
    spec.positionals_name = "DIR BACKUP...";
    spec.groups.push_back(with_security({"Cluster", {"servers", "timeout"}}));
    spec.notes =
        "The cluster is contacted only if its last good backup may be deleted, to correct `sandstore status`.\n";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    const std::unique_ptr<BackupDirectory> directory = open_directory(parsed, BackupDirectory::Use::kWrite);
    std::vector<std::string> ids;
    if (directory == nullptr || !chosen_backups(*directory, parsed, &ids)) return 1;
    withdraw_deleted_backups(*directory, ids);
    return remove_backups(*directory, ids);
}

int backup_prune(int argc, char** argv) {
    CommandSpec spec =
        spec_of("backup prune", "Delete the backups that no rule keeps, and the chunks that no other backup uses.",
                "sandstore backup prune DIR [--keep=N] [--keep-daily=N] [--keep-weekly=N] [--keep-monthly=N]", 1,
                {"keep=keep_backups", "keep_daily", "keep_weekly", "keep_monthly", "keep_unfinished",
                 "best_effort=prune_best_effort", "dry_run=prune_dry_run"});
    spec.command_line_only = {"dry_run"};
    spec.notes =
        "Also keeps every backup of the last two days, unless --keep is the only rule, and the last backup before a\n"
        "large loss of data, unless --keep=1 is. `backup delete` removes these.\n";
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    if (!FLAGS_prune_best_effort) return prune_directory(parsed);
    try {
        prune_directory(parsed);
    } catch (const std::runtime_error& error) {
        backup_says(error.what());
    }
    return 0;
}

}  // namespace sandstore
