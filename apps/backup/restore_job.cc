#include "apps/backup/restore_job.h"

#include <algorithm>
#include <cstdio>
#include <random>
#include <set>

#include "actors/objects/bucket_name.h"
#include "actors/objects/feed_table.h"
#include "actors/root/service_tables.h"
#include "actors/table/search_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/bucket_directory.h"
#include "apps/backup/cluster_settings.h"
#include "apps/backup/table_export.h"
#include "apps/common/remote_path.h"
#include "apps/common/table_errors.h"
#include "apps/salvage/damaged_pages.h"
#include "runtime/check.h"
#include "runtime/crc32c.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

using RestoreState = TableRestore::State;

ClientStatus failure_of(std::string_view kind, std::string_view name, const ClientStatus& status) {
    if (status.ok()) return status;
    return ClientStatus(status.code, str_cat(kind, " ", name, ": ", table_error_text(status)));
}

bool has_name(const std::vector<std::string>& names, std::string_view name) {
    return std::ranges::find(names, name) != names.end();
}

std::string names_for_message(const std::vector<std::string>& names) {
    constexpr size_t kNamesShownMax = 20;
    std::string text = names.empty() ? "none" : "";
    for (size_t i = 0; i < std::min(names.size(), kNamesShownMax); ++i) str_append(&text, i == 0 ? "" : ", ", names[i]);
    return names.size() > kNamesShownMax ? text + ", ..." : text;
}

std::string drop_command(const std::string& table) {
    return str_cat("`sandstore kv drop ", is_service_table(table) ? "--force " : "", table, "`");
}

std::string interrupted_restore_advice(const TableRestore& restore, const std::string& table) {
    return str_cat("another restore into it was interrupted; resume that with --backup=",
                   one_line(restore.foreign_backup()), ", or discard it with ", drop_command(table));
}

std::string bucket_id_in(const std::string& table) {
    return table.substr(table.rfind('.') + 1);
}

// A table is created first and marked afterwards. In between, only its ID says which restore it belongs to.
std::string id_prefix_for(const std::string& mark) {
    return str_format("%06x", crc32c(mark) & 0xffffff);
}

std::string new_bucket_id(const std::string& mark) {
    std::random_device random;
    return id_prefix_for(mark) + str_format("%02x%08x", random() & 0xff, random());
}

}  // namespace

// Earlier releases used the backup's ID alone, so their interrupted restores can be resumed too.
std::string RestoreJob::mark_of(const std::string& source, const std::string& table) const {
    return source == table ? backup_id_ : str_cat(backup_id_, " ", source);
}

TableRestore RestoreJob::table_restore(const std::string& source, const std::string& table) {
    return {client_, table, mark_of(source, table)};
}

// --- Planning --------------------------------------------------------------------------------------------------------

ClientStatus RestoreJob::plan(const std::vector<std::string>& tables) {
    if (ClientStatus status = check_selection(tables); !status.ok()) return status;
    const auto is_bucket = [this](const std::string& name) {
        return is_selected(name) && !bucket_of_table(name).empty();
    };
    if (std::ranges::any_of(tables, is_bucket) || (selection_.files && selection_.all_tables)) {
        const Result<std::vector<pb::Group>> groups = Table::list(client_);
        if (!groups.ok()) return groups.status();
        cluster_tables_ = table_names(*groups);
        if (has_name(cluster_tables_, kBucketsTable)) {
            const ClientStatus status = read_bucket_records(client_, &cluster_buckets_);
            if (!status.ok()) return failure_of("table", kBucketsTable, status);
        }
    }
    for (const std::string& source : tables) {
        if (!is_selected(source)) continue;
        if (ClientStatus status = is_bucket(source) ? plan_bucket(source) : plan_table(source); !status.ok()) {
            return status;
        }
    }
    if (ClientStatus status = plan_search(tables); !status.ok()) return status;
    if (ClientStatus status = plan_files(); !status.ok()) return status;
    if (ClientStatus status = check_conflicts(); !status.ok()) {
        if (selection_.files || !selection_.all_tables || !has_name(tables, kFeedTable)) return status;
        nothing_missing_ = status;
    }
    return prepare();
}

ClientStatus RestoreJob::check_selection(const std::vector<std::string>& tables) const {
    std::vector<std::string> plain;
    std::vector<std::string> buckets;
    std::vector<std::string> indices;
    for (const std::string& name : tables) {
        if (name.starts_with(kIndexEntryPrefix)) {
            indices.push_back(name.substr(kIndexEntryPrefix.size()));
        } else if (!bucket_of_table(name).empty()) {
            buckets.emplace_back(bucket_of_table(name));
        } else if (!is_object_table(name) && !is_search_table(name)) {
            plain.push_back(name);
        }
    }
    const auto check = [this](std::string_view kind, std::string_view kinds, const auto& wanted, const auto& found) {
        for (const std::string& name : wanted) {
            if (has_name(found, name)) continue;
            return ClientStatus(pb::STATUS_ENOENT, str_cat("backup ", backup_id_, " has no ", kind, " ", one_line(name),
                                                           "; its ", kinds, " are: ", names_for_message(found)));
        }
        return ClientStatus();
    };
    ClientStatus status = check("table", "tables", selection_.tables, plain);
    if (status.ok()) status = check("bucket", "buckets", selection_.buckets, buckets);
    return status.ok() ? check("index", "indices", selection_.indices, indices) : status;
}

bool RestoreJob::is_selected(const std::string& source) const {
    if (source == kBucketsTable) return false;  // Its rows are restored one by one, with their buckets.
    if (source == kFeedTable) return false;     // See finish_rules().
    if (is_search_table(source)) return false;  // See plan_search().
    return selection_.all_tables || has_name(selection_.tables, source) ||
           has_name(selection_.buckets, bucket_of_table(source));
}

ClientStatus RestoreJob::plan_table(const std::string& source) {
    Item item;
    item.table = selection_.new_name.empty() ? source : selection_.new_name;
    TableRestore restore = table_restore(source, item.table);
    const Result<RestoreState> state = restore.state();
    if (!state.ok()) return failure_of("table", item.table, state.status());
    if (*state == RestoreState::kForeign) {
        return ClientStatus(pb::STATUS_EEXIST,
                            str_cat("table ", item.table, ": ", interrupted_restore_advice(restore, item.table)));
    }
    is_resumed_ |= *state == RestoreState::kBegun;
    if (*state != RestoreState::kInUse) {
        items_[source] = std::move(item);
    } else if (is_object_table(source)) {
        backup_says(str_cat("notice: the diagnostic table ", source, " is not restored: the cluster has its own"));
    } else if (is_service_table(source)) {  // Its service reads no table of another name.
        conflicts_["table " + item.table] = str_cat("restore it into a new cluster, or discard its current rows with ",
                                                    drop_command(item.table), " first");
    } else {
        conflicts_["table " + item.table] =
            str_cat("restore it under another name with --table=", source, " --as=NAME");
    }
    return {};
}

ClientStatus RestoreJob::plan_bucket(const std::string& source) {
    Item item;
    item.bucket = selection_.new_name.empty() ? bucket_of_table(source) : selection_.new_name;
    const auto record = cluster_buckets_.find(item.bucket);
    if (record != cluster_buckets_.end() && !record->second.settings.deleted()) {
        item.table = bucket_table(item.bucket, record->second.settings.id());
        const Result<RestoreState> state = table_restore(source, item.table).state();
        if (!state.ok()) return failure_of("bucket", item.bucket, state.status());
        if (*state != RestoreState::kAbsent && *state != RestoreState::kBegun) {
            conflicts_["bucket " + item.bucket] =
                str_cat("restore it under another name with --bucket=", bucket_of_table(source),
                        " --as=NAME, and copy back what you need");
            return {};
        }
        if (*state == RestoreState::kBegun) {
            // An earlier release wrote the records before the rows, and marked the table of buckets until the end.
            const Result<RestoreState> records = table_restore(kBucketsTable, kBucketsTable).state();
            if (!records.ok()) return failure_of("table", kBucketsTable, records.status());
            is_resumed_ = true;
            item.action = *records == RestoreState::kBegun ? Action::kFill : Action::kUnmark;
            item.replaced = record->second;
            items_[source] = std::move(item);
            return {};
        }
        item.replaced = record->second;
    }
    if (ClientStatus status = choose_bucket_table(source, &item); !status.ok()) {
        return failure_of("bucket", item.bucket, status);
    }
    items_[source] = std::move(item);
    return {};
}

// Gateways rely on a bucket's ID never being reused, so a bucket that is restored by name gets a new one. A restore of
// all tables keeps the IDs, because the files that are restored with them are named after those.
ClientStatus RestoreJob::choose_bucket_table(const std::string& source, Item* item) {
    const auto record = cluster_buckets_.find(item->bucket);
    const bool is_deleted = record != cluster_buckets_.end() && record->second.settings.deleted();
    const bool keeps_id = selection_.all_tables && (selection_.files || !item->replaced);
    const std::string mark = mark_of(source, "");
    item->table = keeps_id ? source : bucket_table(item->bucket, new_bucket_id(mark));
    for (const std::string& table : cluster_tables_) {
        if (bucket_of_table(table) != item->bucket || (keeps_id && table != source)) continue;
        if (is_deleted && table == bucket_table(item->bucket, record->second.settings.id())) continue;
        TableRestore restore = table_restore(source, table);
        const Result<RestoreState> state = restore.state();
        if (!state.ok()) return state.status();
        if (*state == RestoreState::kBegun) {
            is_resumed_ = true;
            item->table = table;
            return {};
        }
        if (*state == RestoreState::kEmpty && bucket_id_in(table).starts_with(id_prefix_for(mark))) item->table = table;
        if (*state == RestoreState::kInUse && keeps_id) item->action = Action::kAdopt;
        if (*state != RestoreState::kForeign) continue;
        const std::string advice = interrupted_restore_advice(restore, table);
        if (keeps_id) return ClientStatus(pb::STATUS_EEXIST, advice);
        backup_says(str_cat("notice: bucket ", item->bucket, ": ", advice));
    }
    return {};
}

ClientStatus RestoreJob::plan_search(const std::vector<std::string>& tables) {
    for (const std::string& entry : tables) {
        const bool is_index = entry.starts_with(kIndexEntryPrefix);
        const std::string source = is_index ? entry.substr(kIndexEntryPrefix.size()) : "";
        if (!is_search_table(entry) || (!selection_.all_indices && !has_name(selection_.indices, source))) continue;
        if (search_tools() == nullptr) {
            return ClientStatus(
                pb::STATUS_EOPNOTSUPP,
                str_cat("backup ", backup_id_, " has search indices or templates, but ", kBuiltWithoutSearch,
                        "; use a build that has search, or --only=files, --table and --bucket"));
        }
        if (indices_ == nullptr) indices_ = search_tools()->make_restore(client_.options(), backup_id_);
        search_entries_.insert(entry);
        if (!is_index) continue;
        const std::string& target = selection_.new_name.empty() ? source : selection_.new_name;
        const Result<IndexRestore::State> state = indices_->plan(source, target);
        if (!state.ok()) return failure_of("index", one_line(target), state.status());
        is_resumed_ |= *state == IndexRestore::State::kBegun;
        if (*state != IndexRestore::State::kInUse) continue;
        search_entries_.erase(entry);
        conflicts_["index " + one_line(target)] =
            str_cat("restore it under another name with --index=", one_line(source), " --as=NAME");
    }
    if (!selection_.indices.empty() && has_name(tables, kSearchMetadataEntry)) {
        backup_says(
            "notice: --index restores no templates, scripts, pipelines, lifecycle policies or cluster settings; "
            "--only=indices does");
    }
    if (!selection_.all_indices || selection_.all_tables || indices_ != nullptr) return {};
    return ClientStatus(pb::STATUS_ENOENT, str_cat("backup ", backup_id_, " has no search indices or templates"));
}

ClientStatus RestoreJob::plan_files() {
    if (!selection_.path.empty()) {
        const std::string tag = str_cat(backup_id_, str_format("-%08x", crc32c(selection_.path)));
        target_ = selection_.is_one_file ? RestoreTarget::for_file(client_, selection_.into, tag)
                                         : std::make_unique<RestoreTarget>(client_, selection_.into, tag);
    } else if (selection_.files) {
        target_ = std::make_unique<RestoreTarget>(client_, selection_.into, backup_id_);
    } else if (selection_.all_tables || !selection_.buckets.empty()) {
        std::string selection = selection_.new_name;
        for (const std::string& name : std::set(selection_.buckets.begin(), selection_.buckets.end())) {
            str_append(&selection, " ", name);
        }
        target_ = RestoreTarget::for_buckets(client_, str_cat(backup_id_, str_format("-%08x", crc32c(selection))));
    } else {
        return {};
    }
    std::map<std::string, std::string> directories;
    for (const auto& [source, item] : items_) {
        if (item.bucket.empty() || item.action != Action::kFill) continue;
        directories[base_name(blob_directory(source))] = base_name(blob_directory(item.table));
    }
    const bool needs_files = selection_.files || !directories.empty();
    // A caller that restores only key-value tables may have no permission for files.
    if (!target_->check() && needs_files) return ClientStatus(pb::STATUS_EEXIST, target_->error());
    is_resumed_ |= target_->only_to_be_moved();
    if (!selection_.files) selector_.emplace(std::move(directories));
    if (!needs_files && !target_->only_to_be_moved()) target_.reset();
    return {};
}

ClientStatus RestoreJob::check_conflicts() const {
    if (is_resumed_) return {};  // The interrupted run passed this check, and may have completed some tables.
    const bool only_tables = selection_.all_indices && !selection_.files;
    if (!conflicts_.empty() && (!only_tables || (items_.empty() && search_entries_.empty()))) {
        const auto& [what, advice] = *conflicts_.begin();
        const char* others = only_tables && !selection_.all_tables ? ", and so does every other index of the backup"
                             : only_tables      ? ", and so does every other table and bucket of the backup"
                             : selection_.files ? " (--only=tables restores just the missing tables and buckets)"
                                                : "";
        return ClientStatus(pb::STATUS_EEXIST, str_cat(what, " already exists", others, ": ", advice));
    }
    if (!selection_.all_tables || !selection_.files) return {};
    for (const auto& [name, record] : cluster_buckets_) {
        if (record.settings.deleted()) continue;
        return ClientStatus(pb::STATUS_EEXIST,
                            str_cat("the cluster is not empty: it has the bucket ", name,
                                    ". Use --table, --bucket or --into=/DIRECTORY to restore next to existing data"));
    }
    return {};
}

ClientStatus RestoreJob::prepare() {
    for (const auto& [what, advice] : conflicts_) {
        backup_says(str_cat("notice: ", what, " already exists and is left unchanged"));
    }
    for (const auto& [source, item] : items_) {
        const auto record = cluster_buckets_.find(item.bucket);
        if (record == cluster_buckets_.end() || !record->second.settings.deleted()) continue;
        const ClientStatus status = remove_deleted_bucket(client_, record->second);
        if (!status.ok()) return failure_of("bucket", item.bucket, status);
        cluster_buckets_.erase(record);
    }
    if (target_ == nullptr) return {};
    if (selector_) {
        const ClientStatus status = make_blob_directory(client_, std::string(kBlobsDirectory));
        if (!status.ok()) return ClientStatus(status.code, str_cat(kBlobsDirectory, ": ", status.text()));
    }
    return target_->prepare() ? ClientStatus() : ClientStatus(pb::STATUS_EIO, target_->error());
}

// --- Writing ---------------------------------------------------------------------------------------------------------

bool RestoreJob::wants_table(const std::string& name) const {
    if (is_search_table(name)) return search_entries_.contains(name);
    if (name == kFeedTable) return restores_rules() || selection_.files;
    if (name == kBucketsTable) {
        return std::ranges::any_of(items_, [](const auto& entry) { return !entry.second.bucket.empty(); });
    }
    const auto item = items_.find(name);
    return item != items_.end() && item->second.action == Action::kFill;
}

ClientStatus RestoreJob::begin_table(const std::string& name) {
    current_.reset();
    current_name_ = name;
    if (name == kBucketsTable || name == kFeedTable || is_search_table(name)) return {};
    Item& item = items_.at(name);
    SANDSTORE_CHECK(item.action == Action::kFill, "table ", item.table, " is not to be written");
    if (item.is_begun) return ClientStatus(pb::STATUS_CORRUPTED, "this table appears twice");
    current_.emplace(client_, item.table, mark_of(name, item.table));
    item.is_begun = true;
    return current_->begin(&item.is_new);
}

ClientStatus RestoreJob::add_rows(std::string_view piece) {
    if (is_search_table(current_name_)) return indices_->add(current_name_, piece);
    if (current_name_ == kFeedTable) return rules_.add(piece);
    return current_ ? current_->add(piece, &rows_) : read_settings(piece);
}

ClientStatus RestoreJob::read_settings(std::string_view piece) {
    pb::RowsRead rows;
    bool is_valid = rows.ParseFromArray(piece.data(), static_cast<int>(piece.size()));
    for (const pb::TableRow& row : rows.rows()) {
        pb::Bucket settings;
        is_valid = is_valid && settings.ParseFromString(row.value());
        const auto item = items_.find(bucket_table(settings.name(), settings.id()));
        if (item != items_.end()) item->second.settings = std::move(settings);
    }
    return is_valid ? ClientStatus() : ClientStatus(pb::STATUS_CORRUPTED, "a bucket's record cannot be read");
}

Result<bool> RestoreJob::select(pb::BackupEntry* entry) {
    return selector_ ? selector_->select(entry) : Result<bool>(true);
}

void RestoreJob::abandon() {
    has_ended_ = true;
    if (target_ != nullptr) target_->abandon();
    if (indices_ != nullptr) indices_->abandon();
    Client remover(unguarded_options(client_));
    for (const auto& [source, item] : items_) {
        if (!item.is_new) continue;
        SANDSTORE_CHECK(item.action == Action::kFill, "table ", item.table, " was there before the restore");
        (void)Table(remover, item.table).remove();
    }
}

// --- Finishing -------------------------------------------------------------------------------------------------------

// Suspended versioning is right both for a table with noncurrent versions and for one without.
void RestoreJob::replace_lost_settings() {
    std::set<std::string> named;
    for (const auto& [source, item] : items_) {
        if (item.settings) named.insert(item.bucket);
    }
    for (auto& [source, item] : items_) {
        if (item.bucket.empty() || !item.is_begun || !named.insert(item.bucket).second) continue;
        pb::Bucket& settings = item.settings.emplace();
        settings.set_name(item.bucket);
        settings.set_versioning(pb::VERSIONING_SUSPENDED);
        settings.set_ignore_public_acls(true);
        backup_says(
            str_cat("bucket ", item.bucket, ": its settings are lost; it is private now, with versioning suspended"));
    }
}

ClientStatus RestoreJob::finish(const pb::BackupHeader& header, const pb::BackupEntry& root) {
    if (has_unknown_losses_) replace_lost_settings();
    for (const std::string& bucket : selection_.buckets) {
        bool is_planned = false;
        bool has_record = false;
        for (const auto& [source, item] : items_) {
            is_planned |= bucket_of_table(source) == bucket;
            has_record |= bucket_of_table(source) == bucket && item.settings;
        }
        if (has_record || !is_planned) continue;
        abandon();
        return ClientStatus(pb::STATUS_ENOENT,
                            str_cat("backup ", backup_id_, " has only a leftover table of bucket ", bucket,
                                    ", which did not exist at that time; select another with --backup"));
    }
    if (target_ != nullptr && !target_->move_into_place(root)) return ClientStatus(pb::STATUS_EIO, target_->error());
    ClientStatus status = finish_tables(header);
    if (!status.ok() && status.code != pb::STATUS_ESTALE) return status;
    if (status.ok() && indices_ != nullptr) {
        // The target's marker must outlast those of the indices, or an interrupted run could not be resumed.
        status = indices_->finish();
        if (!status.ok()) return status;
    }
    if (target_ != nullptr && !target_->finish(root)) return ClientStatus(pb::STATUS_EIO, target_->error());
    has_ended_ = true;
    if (status.ok()) report_settings(header);
    return status;
}

ClientStatus RestoreJob::finish_rules() {
    if (!restores_rules()) {
        rules_.report_directory_rules(selection_.path);
        return {};
    }
    RuleRestore::Scope scope;
    scope.is_everything = selection_.all_tables;
    for (const auto& [source, item] : items_) {
        if (item.settings) scope.restored[bucket_id_in(source)] = {item.bucket, bucket_id_in(item.table)};
    }
    for (const auto& [name, record] : cluster_buckets_) {
        if (!record.settings.deleted()) scope.existing_ids.insert(record.settings.id());
    }
    const ClientStatus status = failure_of("table", kFeedTable, rules_.merge(scope));
    return !status.ok() || rules_.has_added() ? status : nothing_missing_;
}

// Only a restore of all buckets into a cluster without any may decide the dialect of later ones.
ClientStatus RestoreJob::finish_dialect(const pb::BackupHeader& header) {
    std::vector<const pb::Bucket*> buckets;
    for (const auto& [source, item] : items_) {
        if (item.settings) buckets.push_back(&*item.settings);
    }
    const std::string dialect = dialect_of_backup(header, buckets);
    if (dialect.empty() || (buckets.empty() && !(selection_.files && selection_.all_tables))) return {};
    const auto is_deleted = [](const auto& record) { return record.second.settings.deleted(); };
    const bool adopts = selection_.all_tables && std::ranges::all_of(cluster_buckets_, is_deleted);
    return failure_of("table", kBucketsTable, restore_dialect(client_, dialect, adopts));
}

// Fails with ESTALE if the files must be staged again.
ClientStatus RestoreJob::finish_tables(const pb::BackupHeader& header) {
    if (ClientStatus status = finish_dialect(header); !status.ok()) return status;
    size_t tables = 0;
    bool has_published = false;
    for (const auto& [source, item] : items_) {
        if (item.is_begun) ++tables;
        if (!item.settings || item.action == Action::kUnmark) continue;
        if (item.action == Action::kFill && !item.is_begun) continue;
        const ClientStatus status = finish_bucket(source, item, header);
        if (!status.ok()) {
            if (has_published) await_bucket_caches(client_);
            return failure_of("bucket", item.bucket, status);
        }
        has_published = true;
    }
    if (has_published) await_bucket_caches(client_);
    // The tables still have their markers, so a run that is interrupted here can be resumed.
    if (ClientStatus status = finish_rules(); !status.ok()) return status;
    for (const auto& [source, item] : items_) {
        if (!item.is_begun && item.action != Action::kUnmark) continue;
        // The source cluster had a leftover table of this bucket's name. Under a new ID it is of no use.
        const bool is_leftover = !item.bucket.empty() && !item.settings && item.is_begun && item.table != source;
        const auto record = cluster_buckets_.find(item.bucket);
        SANDSTORE_CHECK(!is_leftover || record == cluster_buckets_.end() ||
                            record->second.settings.id() != bucket_id_in(item.table),
                        "removing the table of the live bucket ", item.bucket);
        const ClientStatus status =
            is_leftover ? remove_bucket_storage(client_, item.table) : table_restore(source, item.table).finish();
        if (!status.ok()) return failure_of("table", item.table, status);
    }
    if (is_resumed_ && has_name(cluster_tables_, kBucketsTable)) {
        TableRestore records = table_restore(kBucketsTable, kBucketsTable);
        const Result<RestoreState> state = records.state();
        const ClientStatus status = state.ok() && *state == RestoreState::kBegun ? records.finish() : state.status();
        if (!status.ok()) return failure_of("table", kBucketsTable, status);
    }
    if (tables > 0 && (selection_.all_tables || !selection_.tables.empty())) {
        std::fputs(str_cat(tables, " tables, ", rows_, " rows restored\n").c_str(), stderr);
    }
    return {};
}

ClientStatus RestoreJob::finish_bucket(const std::string& source, const Item& item, const pb::BackupHeader& header) {
    const std::string directory = blob_directory(item.table);
    if (item.action == Action::kFill && target_->only_to_be_moved()) {
        ClientStatus found = client_.stat(directory).status();
        if (found.code == pb::STATUS_ENOENT)
            return ClientStatus(pb::STATUS_ESTALE, "the interrupted run did not include it; run the command once more");
        if (!found.ok()) return found;
    }
    ClientStatus status = make_blob_directory(client_, std::string(kBlobsDirectory));
    if (status.ok()) status = make_blob_directory(client_, directory);
    pb::Bucket settings = item.settings.value();
    if (status.ok()) status = rename_bucket(item.bucket, &settings);
    if (status.ok()) status = recover_dialect(client_, directory, &settings);  // For replace_lost_settings().
    // The cluster may have gateways of a release without dialects.
    if (settings.dialect() == pb::DIALECT_MINIO) settings.set_ignore_public_acls(true);
    if (status.ok() && !item.replaced) status = bind_restored_directory(client_, selection_.files, &settings);
    // The objects come from the backup, but the settings that the cluster still has are newer.
    if (item.replaced) settings = item.replaced->settings;
    settings.set_id(bucket_id_in(item.table));
    const int rules = disable_lifecycle(&settings);
    std::set<std::string> lost;
    for (const pb::BackupOmission& omission : header.omitted()) {
        if (omission.path().starts_with(blob_directory(source) + "/")) lost.insert(base_name(omission.path()));
    }
    for (const std::string& path : lost_blobs_) {
        if (path.starts_with(blob_directory(source) + "/")) lost.insert(base_name(path));
    }
    // An adopted table's objects are the cluster's own, whatever the backup lacks. fsck names those that are damaged.
    if (status.ok() && item.action == Action::kFill)
        status = remove_lost_objects(client_, settings, has_unknown_losses_ ? nullptr : &lost);
    if (status.ok()) status = publish_bucket(client_, settings, item.replaced ? item.replaced->version : 0);
    if (!status.ok()) return status;

    std::fputs(str_cat("bucket ", item.bucket, " restored\n").c_str(), stderr);
    const auto notice = [&item](const std::string& text) {
        backup_says(str_cat("notice: bucket ", item.bucket, ": ", text));
    };
    if (rules != 0) {
        notice(str_cat(rules, " lifecycle rules are disabled, because they could delete restored objects at once; ",
                       "review them, then enable them with PutBucketLifecycleConfiguration"));
    }
    if (item.action == Action::kAdopt) notice("the cluster still had its objects, so only its settings were restored");
    if (item.replaced && item.replaced->settings.id() != settings.id()) {
        notice(str_cat("it keeps its current settings; the content of its lost table remains in ",
                       blob_directory(bucket_table(item.bucket, item.replaced->settings.id()))));
    }
    if (item.bucket != bucket_of_table(source)) {
        notice(str_cat("policies of users and groups that name ", bucket_of_table(source), " do not apply to it"));
    }
    return {};
}

void RestoreJob::report_settings(const pb::BackupHeader& header) {
    pb::BackupHeader relevant = header;
    relevant.clear_omitted();
    for (const pb::BackupOmission& omission : header.omitted()) {
        const std::string& path = omission.path();
        const bool is_relevant =
            path.starts_with(kIndexEntryPrefix)
                ? selection_.all_indices || search_entries_.contains(path.substr(0, path.find('/')))
                : (selection_.files && (path + "/").starts_with(selection_.path + "/")) ||
                      (selection_.all_tables && path.starts_with(kBlobsDirectory));
        const auto is_of_table = [&path](const auto& item) {
            return path.starts_with(str_cat(kLostRowPrefix, item.first, "/")) ||
                   (!item.second.bucket.empty() && path.starts_with(blob_directory(item.first) + "/"));
        };
        if (!is_relevant && std::ranges::none_of(items_, is_of_table)) continue;
        *relevant.add_omitted() = omission;
        omitted_.push_back(path);
    }
    if (!selection_.files) relevant.clear_snapshots();
    if (!selection_.files) relevant.clear_trash_entries();
    if (!selection_.all_tables && selection_.tables.empty()) relevant.clear_leased_rows();
    report_exclusions(relevant);
    report_omissions(relevant);
    if (target_ == nullptr) return;
    if (dropped_coding_) report_dropped_coding(client_, *dropped_coding_);
    if (header.default_copies() == 0) {
        return backup_says(
            "notice: this backup is from an earlier release and has no replication factors or erasure coding "
            "settings; set them again with `sandstore fs setcopies` and `sandstore fs setcoding`");
    }
    const Result<pb::ClusterStatus> cluster = client_.cluster_status();
    if (!cluster.ok() || default_copies_of(*cluster) == header.default_copies()) return;
    backup_says(str_cat("notice: the default replication factor (--copies) was ", header.default_copies(),
                        " in the backed-up cluster and is ", default_copies_of(*cluster), " here"));
}

}  // namespace sandstore
