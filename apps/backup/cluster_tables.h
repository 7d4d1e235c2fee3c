// All tables of a cluster, for one backup. Rows are passed on in batches, so memory does not grow with them.
//
// The tables are read after the namespace and under the backup's hold. Reading a bucket changes which files the backup
// needs (object_content.h), so walk the namespace only after finish().
#pragma once

#include <map>

#include "apps/backup/object_content.h"
#include "apps/backup/table_export.h"
#include "apps/common/search_tools.h"

namespace sandstore {

class ClusterTables {
 public:
    explicit ClusterTables(ContentSources sources) : sources_(std::move(sources)) {}

    // Learns which tables, buckets and search indices exist. In a build without search, the latter make it fail.
    ClientStatus begin();
    // In order, except that the table of buckets and then search come last. That table lists only the buckets that
    // could be read.
    const std::vector<std::string>& names() const { return names_; }
    // Passes on the rows of one of names(). Fails with ENOENT if the table has been dropped since begin().
    ClientStatus give(const std::string& name, const TableExport::Sink& sink, const TableExport::Rewind& rewind);
    // Leaves out the content of buckets that were deleted during the backup.
    ClientStatus finish();

    uint64_t leased_rows() const { return leased_rows_; }  // That were left out.
    bool lacks_unreachable_shards() const { return lacks_unreachable_shards_; }

 private:
    ClientStatus read_buckets();
    ClientStatus begin_search();
    ClientStatus give_search(const std::string& name, const TableExport::Sink& sink, const TableExport::Rewind& rewind);
    ClientStatus check_bucket(const std::string& table, bool* is_saved);
    ClientStatus give_buckets(const TableExport::Sink& sink) const;
    uint64_t blobs_inode() const;
    uint64_t directory_of(const std::string& table) const;  // Its inode in the snapshot, or 0.

    const ContentSources sources_;
    std::vector<std::string> names_;
    std::map<std::string, pb::TableRow> buckets_;  // By the name of their table.
    std::vector<std::string> deleted_tables_;      // Of buckets whose deletion is in progress.
    ScratchMap<uint64_t> saved_directories_;
    uint64_t leased_rows_ = 0;
    std::unique_ptr<IndexExport> indices_;
    bool lacks_unreachable_shards_ = false;
};

}  // namespace sandstore
