#include "apps/backup/directory_restore.h"

#include <algorithm>

#include "actors/objects/feed_table.h"
#include "actors/objects/object_keys.h"
#include "apps/backup/backup_tables.h"
#include "apps/backup/backup_tools.h"
#include "apps/backup/cluster_settings.h"
#include "apps/backup/object_content.h"
#include "apps/common/files.h"
#include "apps/common/table_errors.h"
#include "apps/terminal/progress_bar.h"
#include "runtime/one_line.h"

namespace sandstore {
namespace {

constexpr uint64_t kRestoredWriteBytes = uint64_t{8} << 20;

// Equal for a file and its unchanged clone.
std::string content_key_of(const pb::BackupEntry& entry) {
    pb::BackupEntry content;
    content.set_size(entry.size());
    content.set_copies(entry.copies());
    *content.mutable_extents() = entry.extents();
    *content.mutable_attributes() = entry.attributes();
    return content.SerializeAsString();
}

// Describes the first or the last row of a batch, for the message about its lost neighbour.
std::string edge_of(const std::string& table, const Payload& batch, bool is_last) {
    pb::RowsRead rows;
    if (!rows.ParseFromString(batch.to_string()) || rows.rows().empty()) return is_last ? "the start" : "the end";
    const std::string& key = rows.rows(is_last ? rows.rows_size() - 1 : 0).key();
    return is_bucket_table(table) ? describe_object(table, key) : str_cat("key ", one_line(key));
}

}  // namespace

// --- The manifest

bool DirectoryRestore::rewind() {
    error_.clear();
    contents_ = is_salvaged_ ? directory_.salvage_manifest(id_) : directory_.read_manifest(id_, &error_);
    if (contents_ != nullptr && !contents_->read_chunks(&chunks_)) error_ = contents_->problem();
    return error_.empty();
}

bool DirectoryRestore::next_entry(pb::BackupEntry* entry) {
    if (!contents_->next(entry)) return false;
    if (entry->parent() == 0) dropped_coding_ = drop_default_coding(contents_->header(), entry);
    return true;
}

bool DirectoryRestore::scan() {
    if (!rewind()) return false;
    for (pb::BackupEntry entry; next_entry(&entry);) {
        if (entry.parent() == 0) root_ = entry;
        if (path_ != nullptr) path_->select(&entry);
    }
    header_ = contents_->header();
    error_ = contents_->problem();
    return error_.empty();
}

bool DirectoryRestore::open() {
    if (!directory_.description_problem().empty()) backup_says("warning: " + directory_.description_problem());
    if (!scan()) {
        const std::string damage = error_;
        is_salvaged_ = true;
        if (!scan()) {
            error_ = damage + "; --backup selects another backup";
            return false;
        }
        report_loss(damage + "; what the damaged records describe is lost, and cannot be named");
    }
    if (path_ != nullptr && path_->is_found()) root_ = path_->root();
    return true;
}

std::vector<std::string> DirectoryRestore::table_names() const {
    return names_of(contents_->tables());
}

bool DirectoryRestore::select(RestoreJob& job, pb::BackupEntry* entry) {
    if (path_ != nullptr) return path_->select(entry);
    const Result<bool> selected = job.select(entry);
    if (!selected.ok()) error_ = selected.status().message;
    return selected.ok() && *selected;
}

// Empty if the chunk is lost.
Payload DirectoryRestore::take_chunk(ChunkQueue& queue) {
    Payload bytes;
    if (const std::string problem = queue.pop(&bytes); !problem.empty() && reported_.insert(problem).second)
        backup_says(problem);
    return bytes;
}

void DirectoryRestore::report_loss(const std::string& what) {
    has_losses_ = true;
    backup_says(what);
}

bool DirectoryRestore::stage(RestoreJob& job) {
    if (is_salvaged_) job.note_unknown_losses();
    job.note_dropped_coding(dropped_coding_);
    if (!restore_tables(job)) return false;
    RestoreTarget* target = job.target();
    if (target == nullptr) return true;
    // A run that was interrupted in its last step has not yet told the buckets, or the operator, what is lost.
    if (target->only_to_be_moved())
        return !target->has_losses() || (read_files(job, nullptr) && settle_files(job, nullptr));
    const bool is_staged = read_files(job, target) && target->finish_writing() && target->begin_comparing() &&
                           settle_files(job, target) && target->end_comparing() &&
                           (!has_losses_ || target->note_losses());
    if (!is_staged && error_.empty()) error_ = target->error();
    return is_staged;
}

// --- Tables

bool DirectoryRestore::restore_tables(RestoreJob& job) {
    ChunkQueue queue(directory_.chunks());
    for (const pb::BackupEntry& table : contents_->tables()) {
        if (!job.wants_table(table.name())) continue;
        for (const pb::BackupExtent& extent : table.extents()) queue.push(chunks_[extent.chunk()]);
    }
    for (const pb::BackupEntry& table : contents_->tables()) {
        const ClientStatus status = job.wants_table(table.name()) ? restore_table(table, job, queue) : ClientStatus();
        if (status.ok()) continue;
        error_ = str_cat(label_of_entry(table.name()), ": ", table_error_text(status));
        return false;
    }
    return true;
}

ClientStatus DirectoryRestore::restore_table(const pb::BackupEntry& table, RestoreJob& job, ChunkQueue& queue) {
    const std::string& name = table.name();
    const bool is_index = name.starts_with(kIndexEntryPrefix);
    Payload previous;
    uint64_t lost_bytes = 0;
    const auto end_gap = [&](const Payload& next) {
        if (lost_bytes == 0 || (name == kFeedTable && !job.restores_rules())) return;
        const std::string what =
            is_index ? "documents"
                     : str_cat("rows between ", edge_of(name, previous, true), " and ", edge_of(name, next, false));
        report_loss(str_cat(label_of_entry(name), ": ", std::exchange(lost_bytes, 0), " bytes of ", what, " are lost"));
        if (name == kBucketsTable) job.note_unknown_losses();
    };
    ClientStatus status = job.begin_table(name);
    for (int i = 0; i < table.extents_size() && status.ok(); ++i) {
        if (interrupted()) return ClientStatus(pb::STATUS_EINTR, "interrupted");
        const Payload batch = take_chunk(queue);
        if (batch.empty() && is_index && i == 0) {
            report_loss(str_cat(label_of_entry(name), " is not restored: its definition is lost"));
            while (++i < table.extents_size()) queue.skip();
        } else if (batch.empty()) {
            lost_bytes += table.extents(i).length();
        } else {
            end_gap(batch);
            status = job.add_rows(batch.flat_view());
            previous = batch;
        }
    }
    end_gap({});
    return status;
}

// --- Files

// Extents that follow each other are written together. Without a writer it only finds out what is lost.
void DirectoryRestore::read_file(const pb::BackupEntry& entry, ChunkQueue& queue, TreeWriter* writer) {
    Payload run;
    uint64_t run_offset = 0;
    uint64_t lost = 0;
    for (const pb::BackupExtent& extent : entry.extents()) {
        if (interrupted() || (writer != nullptr && !writer->failure().ok())) return;
        const Payload chunk = take_chunk(queue);
        if (chunk.empty()) lost += extent.length();
        for (uint64_t taken = 0; writer != nullptr && !chunk.empty() && taken < extent.length();) {
            if (run_offset + run.size() != extent.offset() + taken || run.size() >= kRestoredWriteBytes) {
                writer->write(run_offset, std::exchange(run, {}));
                run_offset = extent.offset() + taken;
            }
            const uint64_t length = std::min(extent.length() - taken, kRestoredWriteBytes - run.size());
            run.append(chunk.slice(extent.chunk_offset() + taken, length));
            taken += length;
        }
        on_progress_(extent.length());
    }
    if (lost != 0) lost_bytes_.put(entry.inode(), lost);
    if (writer == nullptr) return;
    writer->write(run_offset, std::move(run));
    writer->end_file();
}

// `target` may be null, here and below.
bool DirectoryRestore::read_files(RestoreJob& job, RestoreTarget* target) {
    if (!rewind()) return false;
    ProgressBar bar("restoring", header_.file_bytes());
    on_progress_ = [&bar, done = uint64_t{0}](uint64_t bytes) mutable { bar.update(done += bytes); };
    ChunkQueue queue(directory_.chunks());
    ScratchMap<std::string, uint64_t> originals;
    std::deque<Selected> ahead;
    for (; error_.empty() && !interrupted(); ahead.pop_front()) {
        for (pb::BackupEntry next;
             std::max(ahead.size(), queue.size()) < ChunkQueue::kLookAhead && next_entry(&next);) {
            if (!select(job, &next)) continue;
            const std::string key = TreeWriter::can_be_cloned(next) ? content_key_of(next) : "";
            const uint64_t same_as = key.empty() ? 0 : originals.find(key).value_or(0);
            if (!key.empty() && same_as == 0) originals.put(key, next.inode());
            for (int i = 0; same_as == 0 && i < next.extents_size(); ++i) queue.push(chunks_[next.extents(i).chunk()]);
            ahead.push_back({std::exchange(next, {}), same_as});
        }
        if (ahead.empty()) break;
        const auto& [entry, same_as] = ahead.front();
        const bool needs_data = target == nullptr || target->add(entry, same_as);
        if (same_as != 0) {
            if (const std::optional<uint64_t> lost = lost_bytes_.find(same_as)) lost_bytes_.put(entry.inode(), *lost);
        } else if (needs_data) {
            read_file(entry, queue, target == nullptr ? nullptr : &target->writer());
        } else {
            for (int i = 0; i < entry.extents_size(); ++i) queue.skip();
        }
        if (target != nullptr && (!target->error().empty() || !target->writer().failure().ok())) break;
    }
    on_progress_ = nullptr;
    if (error_.empty()) error_ = interrupted() ? "interrupted" : contents_->problem();
    return error_.empty();
}

// Compares the staged files with the backup, and names and removes the damaged ones.
bool DirectoryRestore::settle_files(RestoreJob& job, RestoreTarget* target) {
    if (!rewind()) return false;
    header_.clear_files();
    header_.clear_file_bytes();
    for (pb::BackupEntry entry; next_entry(&entry);) {
        if (!select(job, &entry)) continue;
        const std::optional<uint64_t> lost = lost_bytes_.find(entry.inode());
        if (!lost) {
            if (target != nullptr && !target->compare(entry)) return false;
            if (!entry.directory()) header_.set_files(header_.files() + 1);
            for (const pb::BackupExtent& extent : entry.extents())
                header_.set_file_bytes(header_.file_bytes() + extent.length());
            continue;
        }
        const std::string path = contents_->path_of(entry);
        const bool is_blob = path.starts_with(str_cat(kBlobsDirectory, "/"));
        const bool is_kept = keeps_partial_files_ && !is_blob;
        if (is_blob) job.note_lost_blob(path);
        report_loss(str_cat(one_line(path), is_kept ? " is restored with holes: " : " is not restored: ", *lost,
                            " of its bytes are lost"));
        if (target == nullptr) continue;
        target->pass_over(entry);
        if (!is_kept && !target->discard(entry)) return false;
    }
    error_ = contents_->problem();
    return error_.empty();
}

}  // namespace sandstore
