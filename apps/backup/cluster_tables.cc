#include "apps/backup/cluster_tables.h"

#include "actors/objects/bucket_name.h"
#include "actors/objects/object_keys.h"
#include "actors/table/search_tables.h"
#include "apps/backup/bucket_directory.h"
#include "apps/common/remote_path.h"
#include "messages/buckets.pb.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

uint64_t ClusterTables::blobs_inode() const {
    return sources_.snapshot.inodes().find_entry(kRootInode, kBlobsDirectory.substr(1));
}

uint64_t ClusterTables::directory_of(const std::string& table) const {
    return sources_.snapshot.inodes().find_entry(blobs_inode(), base_name(blob_directory(table)));
}

// A bucket's row is written after its table is created, so the list of tables is read second.
ClientStatus ClusterTables::begin() {
    if (const ClientStatus status = read_buckets(); !status.ok() && status.code != pb::STATUS_ENOENT) return status;
    const Result<std::vector<pb::Group>> groups = Table::list(sources_.client);
    if (!groups.ok()) return groups.status();
    names_ = table_names(*groups);
    for (const std::string& table : deleted_tables_) {
        std::erase(names_, table);
        sources_.edits.omitted.put(directory_of(table));
    }
    for (auto bucket = buckets_.begin(); bucket != buckets_.end();) {
        bool is_saved = false;
        if (const ClientStatus status = check_bucket(bucket->first, &is_saved); !status.ok()) return status;
        if (!is_saved) std::erase(names_, bucket->first);
        bucket = is_saved ? std::next(bucket) : buckets_.erase(bucket);
    }
    if (std::erase(names_, kBucketsTable) != 0) names_.emplace_back(kBucketsTable);
    const bool has_search =
        std::ranges::any_of(*groups, [](const pb::Group& one) { return is_search_table(one.name()); });
    return has_search ? begin_search() : ClientStatus();
}

ClientStatus ClusterTables::begin_search() {
    if (search_tools() == nullptr) {
        return ClientStatus(pb::STATUS_EOPNOTSUPP, str_cat("the cluster uses search, but ", kBuiltWithoutSearch,
                                                           "; back up with a build that has search"));
    }
    indices_ = search_tools()->make_export(sources_.client.options());
    const Result<std::vector<std::string>> entries = indices_->begin();
    if (entries.ok()) names_.insert(names_.end(), entries->begin(), entries->end());
    return entries.status();
}

ClientStatus ClusterTables::give_search(const std::string& name, const TableExport::Sink& sink,
                                        const TableExport::Rewind& rewind) {
    const auto omit = [this](const std::string& path, const std::string& reason, bool is_lost) {
        lacks_unreachable_shards_ |= !is_lost;
        return sources_.omissions.add(path, reason);
    };
    const auto take_back = [&rewind](size_t pieces) { return pieces == 0 || rewind(pieces); };
    return indices_->give(name, {sink, take_back, sources_.between, omit});
}

ClientStatus ClusterTables::read_buckets() {
    const auto add = [this](const std::string& piece, uint64_t) {
        pb::RowsRead rows;
        const bool is_read = rows.ParseFromString(piece);
        SANDSTORE_CHECK(is_read, "rows that were just written cannot be read");
        for (const pb::TableRow& row : rows.rows()) {
            pb::Bucket bucket;
            if (!bucket.ParseFromString(row.value())) {
                return ClientStatus(pb::STATUS_CORRUPTED,
                                    str_cat(one_line(row.key()), " is not a valid bucket record"));
            }
            const std::string table = bucket_table(bucket.name(), bucket.id());
            if (bucket.deleted()) {
                deleted_tables_.push_back(table);
            } else {
                buckets_[table] = row;
                if (bucket.has_directory())
                    buckets_[table].set_value(record_with_directory_path(bucket, sources_.snapshot.inodes()));
            }
        }
        return ClientStatus();
    };
    const auto restart = [this](size_t) {  // This table has one range.
        buckets_.clear();
        deleted_tables_.clear();
        return true;
    };
    return TableExport(sources_.client, kBucketsTable, sources_.omissions.recorder())
        .run(add, restart, sources_.between);
}

ClientStatus ClusterTables::check_bucket(const std::string& table, bool* is_saved) {
    const bool has_table = std::ranges::binary_search(names_, table);
    *is_saved = has_table && directory_of(table) != 0;
    if (*is_saved) return {};
    const Result<AddedFile> directory = sources_.live.read(blob_directory(table));
    if (directory.code() == pb::STATUS_ENOENT || directory.code() == pb::STATUS_EIO) {
        *is_saved = has_table;  // Its directory was lost, but small objects are stored in their rows.
        return {};
    }
    if (!directory.ok() && directory.code() != pb::STATUS_EISDIR) return directory.status();
    if (has_table) return {};  // It was created after the export of the namespace.
    return sources_.omissions.add(blob_directory(table),
                                  str_cat("the table of bucket ", bucket_of_table(table), " is missing"));
}

ClientStatus ClusterTables::give(const std::string& name, const TableExport::Sink& sink,
                                 const TableExport::Rewind& rewind) {
    if (name == kBucketsTable) return give_buckets(sink);
    if (is_search_table(name)) return give_search(name, sink, rewind);
    if (!buckets_.contains(name)) {
        TableExport rows(sources_.client, name, sources_.omissions.recorder());
        const ClientStatus status = rows.run(sink, rewind, sources_.between);
        leased_rows_ += rows.leased_rows();
        return status;
    }
    ObjectContent content(sources_, name, directory_of(name));
    const auto resolve = [&content](pb::RowsRead* batch, bool ends_inside_key) {
        return content.resolve(batch, ends_inside_key);
    };
    const ClientStatus status =
        TableExport(sources_.client, name, sources_.omissions.recorder(), resolve).run(sink, rewind, sources_.between);
    if (status.code == pb::STATUS_ENOENT) {
        buckets_.erase(name);
        sources_.edits.omitted.put(directory_of(name));
    }
    if (!status.ok()) return status;
    saved_directories_.put(directory_of(name));
    return content.finish();
}

ClientStatus ClusterTables::give_buckets(const TableExport::Sink& sink) const {
    std::vector<const pb::TableRow*> sorted;
    for (const auto& [table, row] : buckets_) sorted.push_back(&row);
    std::ranges::sort(sorted, {}, [](const pb::TableRow* row) { return std::string_view(row->key()); });
    pb::RowsRead batch;
    size_t bytes = 0;
    for (const pb::TableRow* row : sorted) {
        *batch.add_rows() = *row;
        bytes += row->key().size() + row->value().size();
        if (bytes < kTablePieceBytes && row != sorted.back()) continue;
        const ClientStatus status = sink(batch.SerializeAsString(), static_cast<uint64_t>(batch.rows_size()));
        if (!status.ok()) return status;
        batch.Clear();
        bytes = 0;
    }
    return {};
}

ClientStatus ClusterTables::finish() {
    return omit_deleted_entries(sources_, blobs_inode(), std::string(kBlobsDirectory), saved_directories_);
}

}  // namespace sandstore
