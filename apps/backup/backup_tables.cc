#include "apps/backup/backup_tables.h"

#include <algorithm>

#include "actors/objects/object_keys.h"
#include "actors/state/state_hasher.h"
#include "actors/table/search_tables.h"
#include "apps/backup/table_export.h"
#include "apps/common/table_errors.h"
#include "runtime/one_line.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr size_t kSpareBytesMax = 2 * kTablePieceBytes;

// Nobody gave out its id: like content that stands in the namespace it is named after its bytes. So rows that have not
// changed since the last backup are there already.
pb::BackupChunk chunk_of(const std::string& piece) {
    pb::BackupChunk chunk;
    chunk.mutable_id()->set_number(StateHasher(StateHasher::Kind::kRow).add(piece).value());
    chunk.set_allocated_at_us(StateHasher(StateHasher::Kind::kRowRange).add(piece).value());
    chunk.set_length(piece.size());
    return chunk;
}

// The pieces of one table, in the directory and in the lists.
class TableSaver {
 public:
    TableSaver(ChunkSaver& store, std::vector<pb::BackupChunk>* chunks, std::vector<size_t>* added)
        : store_(store), chunks_(chunks), added_(added) {}

    ClientStatus add(const std::string& piece, uint64_t rows, bool is_vital) {
        pb::BackupChunk chunk = chunk_of(piece);
        if (!store_.reuse(&chunk)) {
            store_.add(&chunk, Payload::copy_of(piece));
            added_->push_back(chunks_->size());
        }
        if (is_vital && piece.size() <= kSpareBytesMax) chunk.set_spare(piece);
        pb::BackupExtent* extent = entry_.add_extents();
        extent->set_offset(bytes_);
        extent->set_length(piece.size());
        extent->set_chunk(chunks_->size());
        bytes_ += piece.size();
        rows_.push_back(rows);
        chunks_->push_back(std::move(chunk));
        return {};
    }
    // The files may stay: whoever collects garbage finds them.
    void take_back(size_t pieces) {
        for (; pieces > 0; --pieces) {
            bytes_ -= chunks_->back().length();
            chunks_->pop_back();
            entry_.mutable_extents()->RemoveLast();
            rows_.pop_back();
            if (!added_->empty() && added_->back() == chunks_->size()) added_->pop_back();
        }
    }
    size_t pieces() const { return rows_.size(); }
    pb::BackupEntry entry(const std::string& name) {
        uint64_t rows = 0;
        for (const uint64_t each : rows_) rows += each;
        entry_.set_name(name);
        entry_.set_size(rows);
        return std::move(entry_);
    }

 private:
    ChunkSaver& store_;
    std::vector<pb::BackupChunk>* chunks_;
    std::vector<size_t>* added_;
    pb::BackupEntry entry_;
    std::vector<uint64_t> rows_;  // Of each piece.
    uint64_t bytes_ = 0;
};

}  // namespace

ClientStatus save_tables(ChunkSaver& store, ClusterTables& source, ContentSampler& sampler,
                         std::vector<pb::BackupChunk>* chunks, std::vector<size_t>* added,
                         std::vector<pb::BackupEntry>* tables) {
    for (const std::string& name : source.names()) {
        TableSaver saver(store, chunks, added);
        const auto add = [&](const std::string& piece, uint64_t rows) {
            sampler.add_rows(name, piece);
            // Without its settings a bucket is lost, and so is an index without its definition.
            return saver.add(piece, rows, name == kBucketsTable || (is_search_table(name) && rows == 0));
        };
        const auto take_back = [&](size_t pieces) {
            sampler.take_back(pieces);
            saver.take_back(pieces);
            return true;
        };
        const ClientStatus status = source.give(name, add, take_back);
        if (status.code == pb::STATUS_ENOENT) {  // Somebody has dropped it.
            take_back(saver.pieces());
            continue;
        }
        if (!status.ok())
            return ClientStatus(status.code, str_cat(label_of_entry(name), ": ", table_error_text(status)));
        tables->push_back(saver.entry(name));
    }
    std::ranges::sort(*tables, {}, [](const pb::BackupEntry& table) { return std::string_view(table.name()); });
    return source.finish();
}

std::vector<std::string> names_of(const std::vector<pb::BackupEntry>& tables) {
    std::vector<std::string> names;
    for (const pb::BackupEntry& table : tables) names.push_back(table.name());
    return names;
}

uint32_t format_for(const std::vector<std::string>& tables) {
    if (std::ranges::any_of(tables, is_search_table)) return kBackupFormatWithSearch;
    return tables.empty() ? kBackupFormat : kBackupFormatWithTables;
}

std::string label_of_entry(std::string_view name) {
    if (name.starts_with(kIndexEntryPrefix)) return "index " + one_line(name.substr(kIndexEntryPrefix.size()));
    return name == kSearchMetadataEntry ? "search templates and settings" : str_cat("table ", name);
}

TableCounts count_tables(const std::vector<pb::BackupEntry>& tables) {
    TableCounts counts;
    for (const pb::BackupEntry& table : tables) {
        if (table.name().starts_with(kIndexEntryPrefix)) {
            ++counts.indices;
            counts.documents += table.size();
        } else if (!is_search_table(table.name())) {
            ++counts.tables;
            counts.rows += table.size();
        }
    }
    return counts;
}

}  // namespace sandstore
