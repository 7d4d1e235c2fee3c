// sandstore s3 redundancy and reattach. They administer a bucket's storage, for which S3 has no operations, so they
// use the native protocol.
#include <gflags/gflags.h>

#include <cstdio>

#include "actors/objects/bucket_name.h"
#include "actors/table/restore_mark.h"
#include "apps/backup/bucket_restore.h"
#include "apps/backup/object_content.h"
#include "apps/backup/table_export.h"
#include "apps/fs/fs_redundancy.h"
#include "apps/s3/s3_commands.h"
#include "runtime/event_runtime.h"
#include "runtime/text.h"
#include "services/s3/protocol/settings.h"

DEFINE_string(s3_copies, "", "replication factor: 1 to 5, or inherit; empty: unchanged");
DEFINE_string(s3_coding, "", "erasure coding scheme: 2+1 to 8+4, auto, off or inherit; empty: unchanged");
DEFINE_string(s3_bucket_id, "", "the ID in the name of the bucket's table, s3.BUCKET.ID; empty: its only table");

namespace sandstore::s3 {
namespace {

// Parses the command line and runs `work` with the bucket's name. `problem` checks the flags.
int run_on_bucket(int argc, char** argv, const CommandSpec& spec, std::string_view (*problem)(),
                  void (*work)(Client&, const std::string& bucket, FsErrors&)) {
    const ParsedCommandLine parsed = parse_flags(argc, argv, spec);
    if (parsed.exit_code) return finish(parsed);
    constexpr std::string_view kScheme = "s3://";
    std::string_view name = parsed.positionals.front();
    if (name.ends_with('/')) name.remove_suffix(1);
    if (!name.starts_with(kScheme) || !is_valid_bucket_name(name.substr(kScheme.size()))) {
        return usage_error(spec, "expected s3://BUCKET, without a key");
    }
    if (problem != nullptr && !problem().empty()) return usage_error(spec, std::string(problem()));
    Client client(client_options_from_flags());
    FsErrors errors;
    work(client, std::string(name.substr(kScheme.size())), errors);
    return errors.exit_status();
}

// The name of the bucket's table. Empty: the bucket has no record, or is being deleted.
Result<std::string> table_of_bucket(Client& client, const std::string& bucket, bool* is_directory = nullptr) {
    const Result<std::optional<pb::TableRow>> row = Table(client, kBucketsTable).get(bucket);
    if (row.code() == pb::STATUS_ENOENT) return std::string();
    if (!row.ok()) return row.status();
    const std::optional<pb::TableRow>& record = *row;
    if (!record) return std::string();
    pb::Bucket settings;
    if (!settings.ParseFromString(record->value())) return ClientStatus(pb::STATUS_CORRUPTED, "invalid bucket record");
    if (is_directory != nullptr) *is_directory = settings.has_directory();
    return settings.deleted() ? std::string() : bucket_table(bucket, settings.id());
}

// --- Redundancy

std::string_view problem_with_redundancy() {
    if (!FLAGS_s3_copies.empty() && !parse_copies(FLAGS_s3_copies)) return "--copies: expected 1 to 5, or inherit";
    if (!FLAGS_s3_coding.empty() && !parse_coding(FLAGS_s3_coding)) {
        return "--coding: expected 2+1 to 8+4, auto, off or inherit";
    }
    return {};
}

ClientStatus print_redundancy(Client& client, const std::string& directory) {
    std::string copies;
    std::string coding;
    for (const std::string& path : {directory, std::string(kBlobsDirectory), std::string("/")}) {
        const Result<pb::Attributes> found = client.stat(path);
        if (!found.ok()) return found.status();
        const std::string origin = path == directory ? "" : str_cat(" (inherited from ", path, ")");
        const FileCoding scheme = coding_of(found->coding());
        if (copies.empty() && found->copies() != 0) {
            copies = str_cat(found->copies(), origin);
            warn_if_too_few_nodes(client, found->copies());
        }
        if (coding.empty() && scheme.data != 0) {
            coding = is_coded(scheme) ? str_cat(scheme.data, "+", scheme.parity) : "off";
            if (scheme == kAutoCoding) coding = coding_in_force(client, directory);
            coding += origin;
            if (is_coded(scheme)) warn_if_coding_waits(client, scheme);
        }
    }
    if (coding.empty()) coding = coding_in_force(client, directory);
    std::printf("Replication factor: %s\nErasure coding: %s\n",
                copies.empty() ? "the nodes' default (--copies)" : copies.c_str(),
                coding.empty() ? "off" : coding.c_str());
    return {};
}

void show_or_set_redundancy(Client& client, const std::string& bucket, FsErrors& errors) {
    const std::string url = "s3://" + bucket;
    bool is_directory = false;
    const Result<std::string> table = table_of_bucket(client, bucket, &is_directory);
    if (!table.ok()) return errors.say(url, table.status());
    if (table->empty()) return errors.say(url, "NoSuchBucket: the bucket does not exist");
    if (is_directory)
        return errors.say(url, "it serves a directory; use `sandstore fs setcopies` and `setcoding` on that");
    const std::string directory = blob_directory(*table);
    if (const std::optional<FileCoding> coding = parse_coding(FLAGS_s3_coding)) {
        if (const ClientStatus status = set_coding(client, directory, *coding); !status.ok()) {
            return errors.say(url, status);
        }
    }
    if (const std::optional<uint32_t> copies = parse_copies(FLAGS_s3_copies)) {
        set_copies(client, directory, *copies, errors);
    }
    if (const ClientStatus status = print_redundancy(client, directory); !status.ok()) errors.say(url, status);
}

// --- Reattaching

Result<std::string> orphaned_table(Client& client, const std::string& bucket) {
    const Result<std::vector<pb::Group>> groups = Table::list(client);
    if (!groups.ok()) return groups.status();
    std::vector<std::string> tables;
    std::string names;
    for (const std::string& table : table_names(*groups)) {
        if (!is_bucket_table(table) || bucket_of_table(table) != bucket) continue;
        if (!FLAGS_s3_bucket_id.empty() && table != bucket_table(bucket, FLAGS_s3_bucket_id)) continue;
        tables.push_back(table);
        str_append(&names, names.empty() ? "" : ", ", table);
    }
    if (tables.size() == 1) return tables.front();
    if (tables.empty()) {
        return ClientStatus(
            pb::STATUS_ENOENT,
            str_cat("there is no table ", bucket_table(bucket, FLAGS_s3_bucket_id.empty() ? "ID" : FLAGS_s3_bucket_id),
                    "; `sandstore kv tables` lists them"));
    }
    return ClientStatus(pb::STATUS_EINVAL, str_cat("it has several tables (", names, "); choose one with --id"));
}

// Derives the settings without which the objects would lose versions or locks, or become public.
ClientStatus derive_settings(Table& table, pb::Bucket* bucket) {
    bool has_versions = false;
    bool has_locks = false;
    bool has_acls = false;
    ClientStatus status = for_each_row(table, [&](const pb::TableRow& row) {
        if (row.key() == kRestoreMark) {
            return ClientStatus(pb::STATUS_EBUSY, "its restore was interrupted; run `sandstore backup restore` again");
        }
        const RowKind kind = kind_of(row.key());
        pb::ObjectVersion object;
        if (kind != RowKind::kCurrent && kind != RowKind::kVersion && kind != RowKind::kUpload) return ClientStatus();
        if (!object.ParseFromString(row.value())) return ClientStatus(pb::STATUS_CORRUPTED, "invalid object record");
        has_versions = has_versions || kind == RowKind::kVersion || object.named() || object.marker();
        has_locks = has_locks || object.legal_hold() || object.retention().mode() != pb::Retention::NONE;
        if (object.has_imported()) bucket->mutable_import()->set_is_open(true);  // Requests may name foreign IDs.
        has_acls = has_acls || object.acl() != pb::ACL_PRIVATE;
        return ClientStatus();
    });
    if (has_versions || has_locks) {
        put_setting("versioning", XmlWriter("VersioningConfiguration").add("Status", "Enabled").finish(), bucket);
    }
    if (has_locks) {
        put_setting("object-lock", XmlWriter("ObjectLockConfiguration").add("ObjectLockEnabled", "Enabled").finish(),
                    bucket);
    }
    if (has_acls) {
        put_setting("publicAccessBlock",
                    XmlWriter("PublicAccessBlockConfiguration").add("IgnorePublicAcls", "true").finish(), bucket);
    }
    return status;
}

ClientStatus attach_bucket(Client& client, const std::string& name, pb::Bucket* bucket) {
    const Result<std::string> current = table_of_bucket(client, name);
    if (!current.ok()) return current.status();
    if (!current->empty()) {
        return ClientStatus(pb::STATUS_EEXIST, str_cat("the bucket exists, with the table ", *current,
                                                       "; to attach another table, delete the bucket first"));
    }
    const Result<std::string> found = orphaned_table(client, name);
    if (!found.ok()) return found.status();
    bucket->set_name(name);
    bucket->set_id(found->substr(found->rfind('.') + 1));
    bucket->set_creator("root");
    bucket->set_created_us(SystemClock().wall_us());
    Table table(client, *found);
    ClientStatus status = derive_settings(table, bucket);
    if (status.ok()) status = make_blob_directory(client, std::string(kBlobsDirectory));
    if (status.ok()) status = make_blob_directory(client, blob_directory(*found));
    if (status.ok()) status = recover_dialect(client, blob_directory(*found), bucket);
    if (status.ok()) status = publish_bucket(client, *bucket, 0);
    if (status.code != pb::STATUS_EEXIST) return status;
    return ClientStatus(status.code, "a bucket of this name is being created or deleted; try again");
}

void reattach_bucket(Client& client, const std::string& name, FsErrors& errors) {
    pb::Bucket bucket;
    if (const ClientStatus status = attach_bucket(client, name, &bucket); !status.ok()) {
        return errors.say("s3://" + name, status.message.empty() ? status.text() : status.message);
    }
    await_bucket_caches(client);
    std::printf("reattached: s3://%s (versioning %s, object lock %s%s)\n", name.c_str(),
                bucket.versioning() == pb::VERSIONING_ENABLED ? "enabled" : "off",
                bucket.object_lock() ? "enabled" : "off", bucket.ignore_public_acls() ? ", public ACLs ignored" : "");
    std::puts("Its other settings are lost: set its policy, lifecycle and CORS rules, and default retention again.");
}

}  // namespace

int bucket_redundancy_command(int argc, char** argv) {
    CommandSpec spec = command_spec(
        {.name = "s3 redundancy",
         .summary = "Show or set a bucket's replication factor and erasure coding.",
         .usage = "sandstore s3 redundancy s3://BUCKET [--copies=N] [--coding=DATA+PARITY]",
         .flags = {"copies=s3_copies", "coding=s3_coding"},
         .positionals_min = 1,
         .positionals_max = 1,
         .positionals_name = "s3://BUCKET",
         .notes =
             "Existing objects are converted in the background, as with `sandstore fs setcopies` and `setcoding`.\n"
             "The command connects to --servers, not to the S3 endpoint, and requires an administrator.\n"});
    spec.command_line_only = {"copies", "coding"};  // SANDSTORE_COPIES is meant for a node.
    return run_on_bucket(argc, argv, spec, problem_with_redundancy, show_or_set_redundancy);
}

int bucket_reattach_command(int argc, char** argv) {
    CommandSpec spec = command_spec(
        {.name = "s3 reattach",
         .summary = "Recreate a bucket whose settings are lost, from its intact objects.",
         .usage = "sandstore s3 reattach s3://BUCKET [--id=ID]",
         .flags = {"id=s3_bucket_id"},
         .positionals_min = 1,
         .positionals_max = 1,
         .positionals_name = "s3://BUCKET",
         .notes = "Versioning and object lock are enabled if an object uses them. The bucket is private.\n"
                  "The command connects to --servers, not to the S3 endpoint, and requires an administrator.\n"});
    spec.command_line_only = {"id"};
    return run_on_bucket(argc, argv, spec, nullptr, reattach_bucket);
}

}  // namespace sandstore::s3
