#include "apps/backup/cluster_tables.h"

#include "actors/objects/object_keys.h"
#include "messages/buckets.pb.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {
namespace {

google::protobuf::RepeatedPtrField<pb::TableRow> rows_in(const std::string& piece) {
    pb::RowsRead rows;
    const bool is_read = rows.ParseFromString(piece);
    SANDSTORE_CHECK(is_read, "rows that were just written cannot be read");
    return std::move(*rows.mutable_rows());
}

std::vector<std::string> blobs_in(const pb::TableRow& row) {
    const RowKind kind = kind_of(row.key());
    pb::ObjectVersion object;
    if (kind == RowKind::kPart) object.add_parts()->ParseFromString(row.value());
    if (kind == RowKind::kCurrent || kind == RowKind::kVersion) object.ParseFromString(row.value());
    std::vector<std::string> blobs;
    for (const pb::ObjectPart& part : object.parts()) blobs.push_back(part.blob());
    std::erase(blobs, "");
    return blobs;
}

bool has(const FileState& files, const std::string& path) {
    pb::Query query;
    query.mutable_stat()->mutable_at()->set_path(path);
    pb::QueryResult result;
    files.answer(query, &result);
    return result.status().code() == pb::STATUS_OK;
}

}  // namespace

ClientStatus ClusterTables::begin(Client& client, const Between& between) {
    const Result<std::vector<pb::Group>> groups = Table::list(client);
    if (!groups.ok()) return groups.status();
    names_ = table_names(*groups);
    if (std::erase(names_, kBucketsTable) == 0) return {};
    if (const ClientStatus status = keep(client, kBucketsTable, between); !status.ok()) return status;
    for (auto& [piece, count] : kept_[kBucketsTable]) {
        pb::RowsRead there;
        for (const pb::TableRow& row : rows_in(piece)) {
            pb::Bucket bucket;
            if (!bucket.ParseFromString(row.value()))
                return ClientStatus(pb::STATUS_CORRUPTED,
                                    str_cat(one_line(row.key()), " is not a valid bucket record"));
            const std::string table = bucket_table(bucket.name(), bucket.id());
            std::erase(names_, table);
            const ClientStatus status =
                bucket.deleted() ? ClientStatus(pb::STATUS_ENOENT) : keep(client, table, between);
            if (status.code == pb::STATUS_ENOENT) continue;
            if (!status.ok()) return status;
            *there.add_rows() = row;
        }
        piece = there.SerializeAsString();
        count = static_cast<uint64_t>(there.rows_size());
    }
    std::ranges::sort(names_);
    return {};
}

ClientStatus ClusterTables::keep(Client& client, const std::string& name, const Between& between) {
    Pieces pieces;
    const auto add = [&pieces](const std::string& piece, uint64_t rows) {
        pieces.emplace_back(piece, rows);
        return ClientStatus();
    };
    const auto take_back = [&pieces](size_t count) {
        pieces.resize(pieces.size() - count);
        return true;
    };
    const ClientStatus status = TableExport(client, name).run(add, take_back, between);
    if (!status.ok()) return status;
    kept_[name] = std::move(pieces);
    names_.push_back(name);
    return {};
}

ClientStatus ClusterTables::check_content(const FileState& files) const {
    const auto missing = [](const std::string& what) {
        return ClientStatus(pb::STATUS_ESTALE,
                            str_cat(what,
                                    " no longer exists. If it was deleted during the backup, try again; "
                                    "--s3-reclaim-delay must exceed the time needed to read the buckets"));
    };
    for (const auto& [table, pieces] : kept_) {
        if (table == kBucketsTable) continue;
        if (!has(files, blob_directory(table))) return missing(blob_directory(table));
        for (const auto& [piece, count] : pieces) {
            for (const pb::TableRow& row : rows_in(piece)) {
                const auto is_there = [&, &in = table](const std::string& blob) {
                    return has(files, blob_path(in, blob));
                };
                if (std::ranges::all_of(blobs_in(row), is_there)) continue;
                return missing(str_cat("the content of ", one_line(object_key_of(row.key())), " in ", table));
            }
        }
    }
    return {};
}

ClientStatus ClusterTables::give(Client& client, const std::string& name, const TableExport::Sink& sink,
                                 const TableExport::Rewind& rewind, const Between& between) const {
    const auto kept = kept_.find(name);
    if (kept == kept_.end()) return TableExport(client, name).run(sink, rewind, between);
    for (const auto& [piece, rows] : kept->second) {
        client.run_until([] { return true; }, 0);  // What the caller keeps up in the cluster.
        ClientStatus status = between();
        if (status.ok() && rows != 0) status = sink(piece, rows);
        if (!status.ok()) return status;
    }
    return {};
}

}  // namespace sandstore
